# Node 2 ignores disconnects. Node 3 keeps asking, and wins after the minimum election timeout.

> silently nodes 1 2 3
> silently time_out 1
> silently run 2s
> silently crash 1
> quietly disconnect 3 1
  3 is pre_candidate term=1 vote=1
> quietly run 800
> quietly run 300
    3 is candidate term=2 vote=3
    2 is follower term=2 vote=3
    3 is leader term=2 vote=3
    2 is follower term=2 vote=3 leader=3
    3 commits 2
    3 applies [2/2 noop]
    3 is leader term=2 vote=3 ready
    2 commits 2
    2 applies [2/2 noop]
> state all
  1 is down
  2 is follower term=2 vote=3 leader=3 last=2/2 durable=2 commit=2 applied=2
  3 is leader term=2 vote=3 ready last=2/2 durable=2 commit=2 applied=2
