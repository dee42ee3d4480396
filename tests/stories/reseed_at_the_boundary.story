# The snapshot of a reseed ends exactly at the boundary of the follower's log. The log stays as it is. The group was
# quiescent before, and becomes quiescent again.

> silently nodes 1 2 3 sleep_after=500
> silently time_out 1
> silently settle
> silently propose 1 ab
> silently settle
> silently run 200
> compact 3 2
  3 compacts up to 2/1
> quietly run 1000
    2 is follower term=1 vote=1 leader=1 quiesced
    3 is follower term=1 vote=1 leader=1 quiesced
    1 is leader term=1 vote=1 ready quiesced
> state 3
  3 is follower term=1 vote=1 leader=1 quiesced last=2/1 durable=2 commit=2 applied=2
> reseed 3
  3 is follower term=1 vote=1 leader=1
  3->1 heartbeat_reply term=1 round=0
> settle
  3->1 heartbeat_reply
    1 is leader term=1 vote=1 ready
    1->2 heartbeat term=1 commit=2/1 round=8
    1->3 heartbeat term=1 commit=2/1 round=8
  1->2 heartbeat
    2 is follower term=1 vote=1 leader=1
    2->1 heartbeat_reply term=1 round=8
  1->3 heartbeat
    3->1 heartbeat_reply term=1 round=8 machine_hangs wants_snapshot
  2->1 heartbeat_reply
  3->1 heartbeat_reply
    1 exports for 3 from 0
    1->3 snapshot term=1 session=1 at=2/1 offset=0 data=ab last
  1->3 snapshot
    3 stores 0..2 last
    3 imports 2/1: "ab"
    3 writes #4: term=1 vote=1
    3->1 snapshot_reply term=1 session=1 installed=2
  3->1 snapshot_reply
    1 ends the snapshot for 3
> advance 1 100
  1->2 heartbeat term=1 commit=2/1 round=9
  1->3 heartbeat term=1 commit=2/1 round=9
> settle
  1->2 heartbeat
    2->1 heartbeat_reply term=1 round=9
  1->3 heartbeat
    3->1 heartbeat_reply term=1 round=9
  2->1 heartbeat_reply
  3->1 heartbeat_reply
> quietly run 1000
    2 is follower term=1 vote=1 leader=1 quiesced
    3 is follower term=1 vote=1 leader=1 quiesced
    1 is leader term=1 vote=1 ready quiesced
> state all
  1 is leader term=1 vote=1 ready quiesced last=2/1 durable=2 commit=2 applied=2
  2 is follower term=1 vote=1 leader=1 quiesced last=2/1 durable=2 commit=2 applied=2
  3 is follower term=1 vote=1 leader=1 quiesced last=2/1 durable=2 commit=2 applied=2
