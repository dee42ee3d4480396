# A learner never sends vote requests, so the quiescent group would not notice its restart. It calls the voters instead,
# and the leader responds.

> silently nodes 1 2 3 voters=1,2,3 learners=4 sleep_after=500
> silently nodes 4 voters=1,2,3 learners=4 sleep_after=500
> silently time_out 1
> silently run 2s
> silently crash 4
> state all
  1 is leader term=1 vote=1 ready quiesced last=1/1 durable=1 commit=1 applied=1
  2 is follower term=1 vote=1 leader=1 quiesced last=1/1 durable=1 commit=1 applied=1
  3 is follower term=1 vote=1 leader=1 quiesced last=1/1 durable=1 commit=1 applied=1
  4 is down
> silently restart 4
> advance 4 1500
> quietly run 4s
    1 is leader term=1 vote=1 ready
    2 is follower term=1 vote=1 leader=1
    3 is follower term=1 vote=1 leader=1
    4 is follower term=1 leader=1
    4 commits 1
    4 applies [1/1 noop]
    2 is follower term=1 vote=1 leader=1 quiesced
    3 is follower term=1 vote=1 leader=1 quiesced
    4 is follower term=1 leader=1 quiesced
    1 is leader term=1 vote=1 ready quiesced
> state all
  1 is leader term=1 vote=1 ready quiesced last=1/1 durable=1 commit=1 applied=1
  2 is follower term=1 vote=1 leader=1 quiesced last=1/1 durable=1 commit=1 applied=1
  3 is follower term=1 vote=1 leader=1 quiesced last=1/1 durable=1 commit=1 applied=1
  4 is follower term=1 leader=1 quiesced last=1/1 durable=1 commit=1 applied=1
