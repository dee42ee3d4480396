# A restarted node asks its leader whether its log lacks entries. The response arrives after the node has begun to
# campaign, and has no effect. The node asks again when it follows the leader again. Otherwise, the leader would not
# count this node's responses, and the group would not quiesce until the next write.
> nodes 1 2 3 verify=on
  1 is follower term=0
  2 is follower term=0
  3 is follower term=0
> silently time_out 1
> silently settle
> silently advance all 100
> silently settle
> silently propose 1 a
> silently settle
> silently run 200
> silently crash 2
> silently restart 2
> silently advance 1 100
> silently deliver 1->2 heartbeat
> advance 2 100
  2->1 catch_up term=1 last=2
> deliver 2->1 catch_up
  2->1 catch_up
    1->2 catch_up_reply term=1 last=2 leads counted=2
> silently time_out 2
> deliver 1->2 catch_up_reply
  1->2 catch_up_reply
> state 2
  2 is pre_candidate term=1 vote=1 last=2/1 durable=2 commit=2 applied=2
> silently settle
> advance 1 100
  1->2 heartbeat term=1 commit=2/1 round=6
  1->3 heartbeat term=1 commit=2/1 round=6
> deliver 1->2 heartbeat
  1->2 heartbeat
    2 is follower term=1 vote=1 leader=1
    2->1 heartbeat_reply term=1 round=6 quarantined
> advance 2 100
  2->1 catch_up term=1 last=2
> silently settle
> advance 1 100
  1->2 heartbeat term=1 commit=2/1 round=7
  1->3 heartbeat term=1 commit=2/1 round=7
> deliver 1->2 heartbeat
  1->2 heartbeat
    2->1 heartbeat_reply term=1 round=7
