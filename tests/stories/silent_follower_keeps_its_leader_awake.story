# A follower with all entries dies before the group is quiescent. The leader continues with heartbeats, so the other
# follower notices by itself if the leader dies as well.

> silently nodes 1 2 3 sleep_after=500
> silently time_out 1
> silently run 200
> silently crash 3
> quietly run 3s
    2 is follower term=1 vote=1 leader=1 quiesced
    2 is follower term=1 vote=1 leader=1
> state all
  1 is leader term=1 vote=1 ready last=1/1 durable=1 commit=1 applied=1
  2 is follower term=1 vote=1 leader=1 last=1/1 durable=1 commit=1 applied=1
  3 is down
