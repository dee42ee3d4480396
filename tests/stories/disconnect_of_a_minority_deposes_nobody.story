# Links fail one at a time. A majority always hears the leader, so the term stays (thesis, section 9.6).

> silently nodes 1 2 3 sleep_after=500
> silently time_out 1
> silently run 2s
# A disconnect from a follower means nothing.
> disconnect 1 3
> disconnect 2 3
> lose 1->3
> lose 3->1
> quietly disconnect 3 1
  3 is pre_candidate term=1 vote=1
> quietly run 5s
    2 is follower term=1 vote=1 leader=1
    1 is leader term=1 vote=1 ready
> heal
> quietly run 100
    3 is follower term=1 vote=1 leader=1
# A heartbeat ends the suspicion of node 2, so it does not support node 3 afterwards.
> quietly disconnect 2 1
> silently advance 1 100
> quietly settle
> quietly disconnect 3 1
  3 is pre_candidate term=1 vote=1
> quietly run 3s
    3 is follower term=1 vote=1 leader=1
    2 is follower term=1 vote=1 leader=1 quiesced
    3 is follower term=1 vote=1 leader=1 quiesced
    1 is leader term=1 vote=1 ready quiesced
> state all
  1 is leader term=1 vote=1 ready quiesced last=1/1 durable=1 commit=1 applied=1
  2 is follower term=1 vote=1 leader=1 quiesced last=1/1 durable=1 commit=1 applied=1
  3 is follower term=1 vote=1 leader=1 quiesced last=1/1 durable=1 commit=1 applied=1
