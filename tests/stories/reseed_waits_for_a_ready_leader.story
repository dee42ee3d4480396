# A new leader has applied nothing until its no-op is committed, so it has no state for a follower in a reseed. It starts
# no export before that, which would fail and delay the next one.

> silently nodes 1 2 3
> silently reseed 3
> hold writes 2
> hold writes 3
> silently time_out 1
> silently settle
> silently written 3
> silently settle
> silently advance 1 100
> silently deliver 1->3
> deliver 3->1
  3->1 heartbeat_reply
    1->3 append term=1 prev=0/0 commit=0 [1/1 noop]
> silently release writes all
> quietly run 200
    1 commits 1
    1 applies [1/1 noop]
    1 is leader term=1 vote=1 ready
    2 commits 1
    2 applies [1/1 noop]
    3 commits 1
    3 imports 1/1: ""
