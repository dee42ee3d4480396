# The leader exports nothing. The follower withdraws its wish, and applies the entries that have waited.

> silently nodes 1 2 3
> silently time_out 1
> silently settle
> silently propose 1 ab
> silently settle
> silently run 200
> exports 1 off
> reseed 3
> silently propose 1 cd
> quietly run 300
> reseed 3 off
> quietly run 200
> peers 1
