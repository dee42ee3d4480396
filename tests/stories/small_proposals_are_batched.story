# During a write, further proposals are collected. They go to the disk and to the followers together, after the write or
# with the next tick. Commits and responses do not wait.
# Thesis, section 10.2.2 (batching).

> silently nodes 1 2 3 gather=on
> silently time_out 1
> silently run 200
> hold writes 1
> propose 1 a
  1 writes #3: [2/1 a]
  1->2 append term=1 prev=1/1 commit=1 [2/1 a]
  1->3 append term=1 prev=1/1 commit=1 [2/1 a]
> propose 1 b
> propose 1 c
> settle
  1->2 append
    2 writes #3: [2/1 a]
    2->1 append_reply term=1 accepted=2
  1->3 append
    3 writes #3: [2/1 a]
    3->1 append_reply term=1 accepted=2
  2->1 append_reply
  3->1 append_reply
    1 commits 2
    1 applies [2/1 a]
    1 responds to p1: success index=2
> written 1
  1 writes #4: [3/1 b, 4/1 c]
  1->2 append term=1 prev=2/1 commit=2 [3/1 b, 4/1 c]
  1->3 append term=1 prev=2/1 commit=2 [3/1 b, 4/1 c]
> propose 1 d
> propose 1 e

# The write takes longer. Proposals wait at most until the next tick.
> advance 1 50
  1 writes #5: [5/1 d, 6/1 e]
  1->2 append term=1 prev=4/1 commit=2 [5/1 d, 6/1 e]
  1->3 append term=1 prev=4/1 commit=2 [5/1 d, 6/1 e]
> release writes 1
> quietly settle
    2 commits 2
    2 applies [2/1 a]
    3 commits 2
    3 applies [2/1 a]
    1 commits 4
    1 applies [3/1 b, 4/1 c]
    1 responds to p2: success index=3
    1 responds to p3: success index=4
    1 commits 6
    1 applies [5/1 d, 6/1 e]
    1 responds to p4: success index=5
    1 responds to p5: success index=6
