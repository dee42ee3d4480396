# A leader lost its leadership before it was ready. In its next term, the applied entries of the earlier term do not
# make it ready.

> silently nodes 1 2 3
> hold applies 1
> silently time_out 1
> silently settle
> state 1
  1 is leader term=1 vote=1 last=1/1 durable=1 commit=1 applied=0
> step_down 1
  1 is follower term=1 vote=1
  1 responds to p1: success
> silently advance 2 1s
> silently advance 3 1s
> silently time_out 1
> quietly settle
    1 is candidate term=2 vote=1
    2 is follower term=2 vote=1
    3 is follower term=2 vote=1
    1 is leader term=2 vote=1
    2 is follower term=2 vote=1 leader=1
    3 is follower term=2 vote=1 leader=1
    2 commits 1
    2 applies [1/1 noop]
    3 commits 1
    3 applies [1/1 noop]
    1 commits 2

# The no-op of the earlier term:
> applied 1
  1 applies [2/2 noop]
> propose 1 a
  1 responds to p2: node_is_not_leader

# The no-op of the current term:
> applied 1
  1 is leader term=2 vote=1 ready
