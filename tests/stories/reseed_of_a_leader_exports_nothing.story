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
> advance all 100
> settle
