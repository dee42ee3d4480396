# A follower crashes between the import of a reseed and the write of the boundary. It restarts with the new state and its whole
# log, and has not forgotten its vote.

> silently nodes 1 2 3
> silently time_out 1
> silently settle
> silently propose 1 ab
> silently settle
> silently run 200
> hold writes 3
> reseed 3
> quietly run 200
> crash 3
> restart 3
> state 3
> log 3
> quietly release writes 3
> silently propose 1 cd
> quietly run 300
