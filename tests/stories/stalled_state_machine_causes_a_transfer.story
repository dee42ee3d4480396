# A leader with a hanging state machine transfers leadership. First it waits for an election timeout, so that the other
# nodes can report whether their state machines respond.

> silently nodes 1 2 3
> silently time_out 1
> silently run 200
> hold applies 1
> quietly propose 1 a
> quietly settle
    1 commits 2
    1 applies [2/1 a]
> machine 1 hangs
> quietly run 900
    2 commits 2
    2 applies [2/1 a]
    3 commits 2
    3 applies [2/1 a]
> state all
  1 is leader term=1 vote=1 ready last=2/1 durable=2 commit=2 applied=1
  2 is follower term=1 vote=1 leader=1 last=2/1 durable=2 commit=2 applied=2
  3 is follower term=1 vote=1 leader=1 last=2/1 durable=2 commit=2 applied=2
> quietly run 400
    2 is candidate term=2 vote=2
    1 is follower term=2 vote=2
    3 is follower term=2 vote=2
    2 is leader term=2 vote=2
    1 is follower term=2 vote=2 leader=2
    3 is follower term=2 vote=2 leader=2
    2 commits 3
    2 applies [3/2 noop]
    2 is leader term=2 vote=2 ready
    1 commits 3
    3 commits 3
    3 applies [3/2 noop]
> state all
  1 is follower term=2 vote=2 leader=2 last=3/2 durable=3 commit=3 applied=1
  2 is leader term=2 vote=2 ready last=3/2 durable=3 commit=3 applied=3
  3 is follower term=2 vote=2 leader=2 last=3/2 durable=3 commit=3 applied=3

# Node 1 does not campaign while its state machine hangs, not even as the target of a transfer.
> quietly transfer 2 1
> quietly run 2500
  2 responds to p2: proposal_timeout

# Its state machine responds again, so it may lead.
> silently release applies 1
> machine 1 responds
> silently run 200
> quietly transfer 2 1
> quietly run 300
    1 is candidate term=3 vote=1
    2 is follower term=3 vote=1
    3 is follower term=3 vote=1
    1 is leader term=3 vote=1
    2 is follower term=3 vote=1 leader=1
    2 responds to p3: success
    3 is follower term=3 vote=1 leader=1
    1 commits 4
    1 applies [4/3 noop]
    1 is leader term=3 vote=1 ready
    2 commits 4
    2 applies [4/3 noop]
    3 commits 4
    3 applies [4/3 noop]
> state all
  1 is leader term=3 vote=1 ready last=4/3 durable=4 commit=4 applied=4
  2 is follower term=3 vote=1 leader=1 last=4/3 durable=4 commit=4 applied=4
  3 is follower term=3 vote=1 leader=1 last=4/3 durable=4 commit=4 applied=4
