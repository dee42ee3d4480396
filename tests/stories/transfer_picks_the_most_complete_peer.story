# Without a target, leadership goes to a follower with all committed entries, even if another one responds first.

> silently nodes 1 2 3
> silently time_out 1
> silently run 200
> lose 1->2 append
> silently propose 1 a
> silently settle
> transfer 1
  1->2 heartbeat term=1 commit=1/1 round=4
  1->3 heartbeat term=1 commit=2/1 round=4
> deliver 1->2 heartbeat
  1->2 heartbeat
    2->1 heartbeat_reply term=1 round=4
> deliver 2->1
  2->1 heartbeat_reply
    1->2 append term=1 prev=2/1 commit=2 []
> deliver 1->3 heartbeat
  1->3 heartbeat
    3 commits 2
    3->1 heartbeat_reply term=1 round=4
    3 applies [2/1 a]
> deliver 3->1
  3->1 heartbeat_reply
    1->3 timeout_now term=1
