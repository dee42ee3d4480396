# The leader of a quiesced group restarts at once. Its followers wait for neither the failure detector nor a timeout.

> silently nodes 1 2 3 sleep_after=500
> silently time_out 1
> silently run 2s
> silently crash 1
> silently restart 1
> quietly disconnect 2 1
  2 is follower term=1 vote=1 leader=1
> quietly disconnect 3 1
  3 is pre_candidate term=1 vote=1
> quietly settle
    3 is candidate term=2 vote=3
    1 is follower term=2 vote=3
    2 is follower term=2 vote=3
    3 is leader term=2 vote=3
    1 is follower term=2 vote=3 leader=3
    2 is follower term=2 vote=3 leader=3
    1 commits 1
    1 applies [1/1 noop]
    3 commits 2
    3 applies [2/2 noop]
    3 is leader term=2 vote=3 ready
> state all
  1 is follower term=2 vote=3 leader=3 last=2/2 durable=2 commit=1 applied=1
  2 is follower term=2 vote=3 leader=3 last=2/2 durable=2 commit=1 applied=1
  3 is leader term=2 vote=3 ready last=2/2 durable=2 commit=2 applied=2
