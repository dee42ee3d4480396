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
> reseed 3
> advance 1 100
> settle
> quietly release applies 1
> quietly run 300
> state 3
