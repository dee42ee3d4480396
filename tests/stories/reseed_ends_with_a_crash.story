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
    3 imports 2/1: "ab"
> crash 3
> restart 3
  3 is follower term=1 vote=1
> state 3
  3 is follower term=1 vote=1 last=2/1 durable=2 commit=1 applied=2
> log 3
  3 has 1/1 noop, 2/1 ab
> quietly release writes 3
> silently propose 1 cd
> quietly run 300
    3 is follower term=1 vote=1 leader=1
    3 commits 2
    1 commits 3
    1 applies [3/1 cd]
    1 responds to p2: success index=3
    2 commits 3
    2 applies [3/1 cd]
    3 commits 3
    3 applies [3/1 cd]
