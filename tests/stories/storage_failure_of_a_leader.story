# A leader with a failed disk responds to its callers and stops. The others elect a new leader.
# The result of a failed write is unknown, so the partition stops. The process continues.

> silently nodes 1 2 3
> silently time_out 1
> silently run 200
> hold writes 1
> silently propose 1 a
> fail_storage 1
  1 is failed: the log could not be written: the disk is gone
  1 responds to p1: storage_failed index=2
> propose 1 b
  1 responds to p2: errored
> transfer 1
  1 responds to p3: node_is_not_leader
> step_down 1
  1 responds to p4: node_is_not_leader
> send 2->1 append term=9 prev=0/0 commit=0 []
  2->1 append
> advance 1 5s
> silently drop
> silently advance 3 1s
> quietly time_out 2
  2 is pre_candidate term=1 vote=1
> quietly settle
    2 is candidate term=2 vote=2
    3 is follower term=2 vote=2
    2 is leader term=2 vote=2
    3 is follower term=2 vote=2 leader=2
    2 commits 2
    2 applies [2/2 noop]
    2 is leader term=2 vote=2 ready
