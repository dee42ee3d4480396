# A heartbeat round proves the leadership at its start. A read that arrives during a round waits for the next one.
# Responses of an earlier term prove nothing.

> nodes 1 2 3
  1 is follower term=0
  2 is follower term=0
  3 is follower term=0
> silently time_out 1
> silently settle
> silently advance 1 100
> silently deliver 1->2
> silently deliver 1->3
> ask 1
  1->2 heartbeat term=1 commit=1/1 round=3
  1->3 heartbeat term=1 commit=1/1 round=3
> deliver 2->1
  2->1 heartbeat_reply
  2->1 heartbeat_reply
> deliver 3->1
  3->1 heartbeat_reply
  3->1 heartbeat_reply
> send 2->1 heartbeat_reply term=0 round=50
  2->1 heartbeat_reply
> settle
  1->2 heartbeat
    2->1 heartbeat_reply term=1 round=3
  1->3 heartbeat
    3->1 heartbeat_reply term=1 round=3
  2->1 heartbeat_reply
    1 responds to p1: success index=1
  3->1 heartbeat_reply
