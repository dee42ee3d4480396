# The snapshot of a reseed ends exactly at the boundary of the follower's log. The log stays as it is. The group was
# quiescent before, and becomes quiescent again.

> silently nodes 1 2 3 sleep_after=500
> silently time_out 1
> silently settle
> silently propose 1 ab
> silently settle
> silently run 200
> compact 3 2
> quietly run 1000
> state 3
> reseed 3
> settle
> advance 1 100
> settle
> quietly run 1000
> state all
