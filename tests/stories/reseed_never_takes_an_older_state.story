# The leader's state machine is behind the follower's. Its snapshot would take an applied entry back, so the follower does not
# import it. The next snapshot is new enough.

> silently nodes 1 2 3
> silently time_out 1
> silently settle
> silently propose 1 ab
> silently settle
> silently run 200
> hold applies 1
> silently propose 1 cd
> silently run 200
> state all
  1 is leader term=1 vote=1 ready last=3/1 durable=3 commit=3 applied=2
  2 is follower term=1 vote=1 leader=1 last=3/1 durable=3 commit=3 applied=3
  3 is follower term=1 vote=1 leader=1 last=3/1 durable=3 commit=3 applied=3
> reseed 3
> advance 1 100
  1->2 heartbeat term=1 commit=3/1 round=6
  1->3 heartbeat term=1 commit=3/1 round=6
> settle
  1->2 heartbeat
    2->1 heartbeat_reply term=1 round=6
  1->3 heartbeat
    3->1 heartbeat_reply term=1 round=6 machine_hangs wants_snapshot
  2->1 heartbeat_reply
  3->1 heartbeat_reply
    1 exports for 3 from 0
    1->3 snapshot term=1 session=1 at=2/1 offset=0 data=ab last
  1->3 snapshot
    3->1 snapshot_reply term=1 session=1 installed=2
  3->1 snapshot_reply
    1 ends the snapshot for 3
> quietly release applies 1
  1 responds to p2: success index=3
> quietly run 300
    3 imports 3/1: "ab,cd"
> state 3
  3 is follower term=1 vote=1 leader=1 last=3/1 durable=3 commit=3 applied=3
