# A quiescent leader transfers leadership as quickly as an active one: it wakes its group, and the first heartbeat round
# finds the successor.

> silently nodes 1 2 3 sleep_after=500
> silently time_out 1
> silently run 2s
> state all
  1 is leader term=1 vote=1 ready quiesced last=1/1 durable=1 commit=1 applied=1
  2 is follower term=1 vote=1 leader=1 quiesced last=1/1 durable=1 commit=1 applied=1
  3 is follower term=1 vote=1 leader=1 quiesced last=1/1 durable=1 commit=1 applied=1
> transfer 1
  1 is leader term=1 vote=1 ready
  1->2 heartbeat term=1 commit=1/1 round=8
  1->3 heartbeat term=1 commit=1/1 round=8
  1->2 heartbeat term=1 commit=1/1 round=9
  1->3 heartbeat term=1 commit=1/1 round=9
> quietly settle
    2 is follower term=1 vote=1 leader=1
    3 is follower term=1 vote=1 leader=1
    2 is candidate term=2 vote=2
    1 is follower term=2 vote=2
    3 is follower term=2 vote=2
    2 is leader term=2 vote=2
    1 is follower term=2 vote=2 leader=2
    1 responds to p1: success
    3 is follower term=2 vote=2 leader=2
    2 commits 2
    2 applies [2/2 noop]
    2 is leader term=2 vote=2 ready
