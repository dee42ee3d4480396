# A leader sends no more entries than a write queue holds, and continues with the next acknowledgement. If the follower
# had to reject them, it would get one queue of entries per heartbeat, and catch up more slowly than clients write.

> silently nodes 1 2 3 wal_queue=2
> silently time_out 1
> silently run 200
> hold writes 2
> silently propose 1 a
> silently settle
> silently propose 1 b
> silently settle
> propose 1 c
  1 writes #5: [4/1 c]
  1->3 append term=1 prev=3/1 commit=3 [4/1 c]
> silently settle
> peers 1
  1 sees 2: replicate match=1 next=4 inflight=2
  1 sees 3: replicate match=4 next=5 inflight=0

# No heartbeat is needed.
> release writes 2
  2->1 append_reply term=1 accepted=2
  2->1 append_reply term=1 accepted=3
> settle
  2->1 append_reply
    1->2 append term=1 prev=3/1 commit=4 [4/1 c]
  2->1 append_reply
  1->2 append
    2 commits 4
    2 writes #5: [4/1 c]
    2 applies [3/1 b, 4/1 c]
    2->1 append_reply term=1 accepted=4
  2->1 append_reply
> peers 1
  1 sees 2: replicate match=4 next=5 inflight=0
  1 sees 3: replicate match=4 next=5 inflight=0
