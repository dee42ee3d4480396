# A follower in a reseed gets a snapshot although it has all entries. It keeps its term, its vote and its log (design rule 1).
# It acknowledges further entries, so the leader commits without node 2. It applies them only after the import.

> silently nodes 1 2 3 snapshot_chunk=1
> silently time_out 1
> silently settle
> silently propose 1 ab
> silently settle
> silently run 200
> crash 2
> hold snapshots 3
> reseed 3
> advance 1 100
  1->2 heartbeat term=1 commit=2/1 round=4
  1->3 heartbeat term=1 commit=2/1 round=4
> settle
  1->2 heartbeat is lost
  1->3 heartbeat
    3->1 heartbeat_reply term=1 round=4 machine_hangs wants_snapshot
  3->1 heartbeat_reply
    1 exports for 3 from 0
    1->3 snapshot term=1 session=1 at=2/1 offset=0 data=a
  1->3 snapshot
    3 stores 0..1
> propose 1 cd
  1 writes #4: [3/1 cd]
  1->2 append term=1 prev=2/1 commit=2 [3/1 cd]
  1->3 append term=1 prev=2/1 commit=2 [3/1 cd]
> quietly settle
    1 commits 3
    1 applies [3/1 cd]
    1 responds to p2: success index=3
> quietly run 100
    3 commits 3
> state 3
  3 is follower term=1 vote=1 leader=1 last=3/1 durable=3 commit=3 applied=2
> release snapshots 3
  3->1 snapshot_reply term=1 session=1 wants=1
> quietly run 300
    3 imports 2/1: "ab"
    3 applies [3/1 cd]
> state 3
  3 is follower term=1 vote=1 leader=1 last=3/1 durable=3 commit=3 applied=3
> log 3
  3 has 3/1 cd
> peers 1
  1 sees 2: replicate match=2 next=4 inflight=1
  1 sees 3: replicate match=3 next=4 inflight=0
