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
> settle
> propose 1 cd
> quietly settle
> quietly run 100
> state 3
> release snapshots 3
> quietly run 300
> state 3
> log 3
> peers 1
