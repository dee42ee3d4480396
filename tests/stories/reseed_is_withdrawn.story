# The leader exports nothing. The follower withdraws its reseed request and applies the waiting entries.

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
    1 commits 3
    1 applies [3/1 cd]
    1 responds to p2: success index=3
    2 commits 3
    2 applies [3/1 cd]
    3 commits 3
> reseed 3 off
  3 applies [3/1 cd]
> quietly run 200
> peers 1
  1 sees 2: replicate match=3 next=4 inflight=0
  1 sees 3: replicate match=3 next=4 inflight=0
