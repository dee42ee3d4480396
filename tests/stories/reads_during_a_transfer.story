# A leader accepts no new reads during a transfer. Earlier reads are confirmed while it still leads.

> silently nodes 1 2 3
> silently time_out 1
> silently settle
> delay timeout_now
> ask 1
  1->2 heartbeat term=1 commit=1/1 round=2
  1->3 heartbeat term=1 commit=1/1 round=2
> transfer 1 2
  1->2 timeout_now term=1
> ask 1
  1 responds to p3: transfer_in_progress
> settle
  1->2 heartbeat
    2 commits 1
    2->1 heartbeat_reply term=1 round=2
    2 applies [1/1 noop]
  1->3 heartbeat
    3 commits 1
    3->1 heartbeat_reply term=1 round=2
    3 applies [1/1 noop]
  2->1 heartbeat_reply
    1 responds to p1: success index=1
  3->1 heartbeat_reply
> heal
> quietly settle
    2 is candidate term=2 vote=2
    1 is follower term=2 vote=2
    3 is follower term=2 vote=2
    2 is leader term=2 vote=2
    1 is follower term=2 vote=2 leader=2
    1 responds to p2: success
    3 is follower term=2 vote=2 leader=2
    2 commits 2
    2 applies [2/2 noop]
    2 is leader term=2 vote=2 ready
