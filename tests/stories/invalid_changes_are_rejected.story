# A change without voters, with a duplicate node, or to the current configuration appends nothing.

> silently nodes 1 2 3
> silently time_out 1
> silently run 200
> change 1 -
  1 responds to p1: insufficient_voters
> change 1 1,2,2
  1 responds to p2: invalid_argument
> change 1 1,2,3 3
  1 responds to p3: invalid_argument
> change 1 0,1
  1 responds to p4: invalid_argument
> change 1 3,2,1
  1 responds to p5: success
> log 1
  1 has 1/1 noop
