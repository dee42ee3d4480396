# A log is damaged from its first entry on, and the missing entries are compacted. The quarantined node catches up by a
# snapshot, and then votes again.

> silently nodes 1 2 3 snapshot_chunk=4
> silently time_out 1
> silently settle
> silently propose 1 ab
> silently propose 1 cd
> silently run 200
> compact 1 3
  1 compacts up to 3/1
> silently crash 3
> silently damage 3 1
> restart 3
  3 is follower term=1 vote=1 quarantined
  3 writes #1: term=1 vote=1 incomplete cut=1
> quietly run 1000
    3 is follower term=1 vote=1 leader=1 quarantined
    3 imports 3/1: "ab,cd"
    3 commits 3
    3 is follower term=1 vote=1 leader=1
> state 3
  3 is follower term=1 vote=1 leader=1 last=3/1 durable=3 commit=3 applied=3
