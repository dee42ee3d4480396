# The leader dies, and only the replica in a reseed has the last entry. Node 2 cannot win without its vote (Raft paper, section
# 5.4.1). So node 3 leads as a last resort, sends the entry, hands over, and gets the state of node 2.

> silently nodes 1 2 3
> silently time_out 1
> silently settle
> silently propose 1 ab
> silently settle
> silently run 200
> silently lose 1->2
> silently propose 1 cd
> silently settle
> crash 1
> silently reseed 3
> quietly run 15s
> state 2
> state 3
