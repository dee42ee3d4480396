# The leader of a quiescent group dies. The failure detectors of the other nodes suspect it, and a new leader is
# elected.

> silently nodes 1 2 3 sleep_after=500
> silently time_out 1
> silently run 2s
> silently crash 1
> quietly run 10s
> state all
  1 is down
  2 is follower term=1 vote=1 leader=1 quiesced last=1/1 durable=1 commit=1 applied=1
  3 is follower term=1 vote=1 leader=1 quiesced last=1/1 durable=1 commit=1 applied=1
> suspect 2 1
  2 is follower term=1 vote=1 leader=1
  2->1 heartbeat_reply term=1 round=0
> suspect 3 1
  3 is follower term=1 vote=1 leader=1
  3->1 heartbeat_reply term=1 round=0
> quietly run 3s
  2 is pre_candidate term=1 vote=1
  3 is pre_candidate term=1 vote=1
    2 is candidate term=2 vote=2
    3 is candidate term=2 vote=3
  3 is pre_candidate term=2 vote=3
    3 is candidate term=3 vote=3
    2 is follower term=3 vote=3
    3 is leader term=3 vote=3
    2 is follower term=3 vote=3 leader=3
    3 commits 2
    3 applies [2/3 noop]
    3 is leader term=3 vote=3 ready
    2 commits 2
    2 applies [2/3 noop]
> state all
  1 is down
  2 is follower term=3 vote=3 leader=3 last=2/3 durable=2 commit=2 applied=2
  3 is leader term=3 vote=3 ready last=2/3 durable=2 commit=2 applied=2
