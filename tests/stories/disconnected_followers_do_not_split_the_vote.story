# Messages are so slow that all followers campaign at once. All but one withdraw before the term rises.

> silently nodes 1 2 3 4 5
> silently time_out 1
> silently run 2s
> silently crash 1
> quietly disconnect 2 1
> quietly disconnect 3 1
  3 is pre_candidate term=1 vote=1
> quietly disconnect 4 1
> quietly disconnect 5 1
> quietly advance all 50
  2 is pre_candidate term=1 vote=1
  4 is pre_candidate term=1 vote=1
  5 is pre_candidate term=1 vote=1
> quietly settle
    4 is follower term=1 vote=1
    5 is follower term=1 vote=1
    3 is follower term=1 vote=1
    2 is candidate term=2 vote=2
    3 is follower term=2 vote=2
    4 is follower term=2 vote=2
    5 is follower term=2 vote=2
    2 is leader term=2 vote=2
    3 is follower term=2 vote=2 leader=2
    4 is follower term=2 vote=2 leader=2
    5 is follower term=2 vote=2 leader=2
    2 commits 2
    2 applies [2/2 noop]
    2 is leader term=2 vote=2 ready
> state all
  1 is down
  2 is leader term=2 vote=2 ready last=2/2 durable=2 commit=2 applied=2
  3 is follower term=2 vote=2 leader=2 last=2/2 durable=2 commit=1 applied=1
  4 is follower term=2 vote=2 leader=2 last=2/2 durable=2 commit=1 applied=1
  5 is follower term=2 vote=2 leader=2 last=2/2 durable=2 commit=1 applied=1
