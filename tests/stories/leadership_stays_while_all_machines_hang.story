# All state machines hang alike, for example at a slow entry. The leader continues to lead.

> silently nodes 1 2 3
> silently time_out 1
> silently run 200
> hold applies 1
> hold applies 2
> hold applies 3
> quietly propose 1 a
> quietly settle
    1 commits 2
    1 applies [2/1 a]
> machine 1 hangs
> machine 2 hangs
> machine 3 hangs
> quietly run 20s
    2 commits 2
    2 applies [2/1 a]
    3 commits 2
    3 applies [2/1 a]
  1 responds to p1: proposal_timeout index=2
> state all
  1 is leader term=1 vote=1 ready last=2/1 durable=2 commit=2 applied=1
  2 is follower term=1 vote=1 leader=1 last=2/1 durable=2 commit=2 applied=1
  3 is follower term=1 vote=1 leader=1 last=2/1 durable=2 commit=2 applied=1

# One state machine responds before the others. The leadership moves to its node.
> silently release applies 3
> machine 3 responds
> quietly run 500
    3 is candidate term=2 vote=3
    1 is follower term=2 vote=3
    2 is follower term=2 vote=3
    3 is leader term=2 vote=3
    1 is follower term=2 vote=3 leader=3
    2 is follower term=2 vote=3 leader=3
    3 commits 3
    3 applies [3/2 noop]
    3 is leader term=2 vote=3 ready
    1 commits 3
    2 commits 3
> state all
  1 is follower term=2 vote=3 leader=3 last=3/2 durable=3 commit=3 applied=1
  2 is follower term=2 vote=3 leader=3 last=3/2 durable=3 commit=3 applied=1
  3 is leader term=2 vote=3 ready last=3/2 durable=3 commit=3 applied=3
