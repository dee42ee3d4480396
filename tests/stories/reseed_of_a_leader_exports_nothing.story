# Both survivors are in a reseed, and one of them leads as a last resort. It sends no snapshot, because its own state is wrong.

> silently nodes 1 2 3
> silently time_out 1
> silently settle
> silently propose 1 ab
> silently settle
> silently run 200
> crash 1
> silently reseed 2
> silently reseed 3
> quietly run 15s
  2 is pre_candidate term=1 vote=1
  3 is pre_candidate term=1 vote=1
    2 is candidate term=2 vote=2
    3 is candidate term=2 vote=3
  2 is pre_candidate term=2 vote=2
    2 is candidate term=3 vote=2
    3 is follower term=3 vote=2
    2 is leader term=3 vote=2
    3 is follower term=3 vote=2 leader=2
    2 commits 3
    3 commits 3
> advance all 100
  2->1 heartbeat term=3 commit=0/0 round=60
  2->3 heartbeat term=3 commit=3/3 round=60
> settle
  2->1 heartbeat is lost
  2->3 heartbeat
    3->2 heartbeat_reply term=3 round=60 machine_hangs wants_snapshot
  3->2 heartbeat_reply
