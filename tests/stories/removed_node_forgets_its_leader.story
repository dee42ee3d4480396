# A removed node hears of no later leader. It forgets the last one after an election timeout, even without quiescence.
# Otherwise its node would send all requests for the partition there, even if that node is dead.

> silently nodes 1 2 3
> silently time_out 1
> silently run 200
> silently change 1 1,2
> silently settle
> state 3
  3 is follower term=1 vote=1 leader=1 last=2/1 durable=2 commit=2 applied=2
> silently advance 3 10s
> state 3
  3 is follower term=1 vote=1 last=2/1 durable=2 commit=2 applied=2

# It has sent no message, because no group needs waking without quiescence.
> messages

# A quarantined voter does not campaign either, and may be removed without its knowledge.
> silently change 1 1,2,3
> silently run 500
> silently crash 3
> silently damage 3 2
> silently restart 3
> silently hold writes 3
> silently run 200
> state 3
  3 is follower term=1 vote=1 leader=1 quarantined last=3/1 durable=1 commit=3 applied=3
> silently advance 3 10s
> state 3
  3 is follower term=1 vote=1 quarantined last=3/1 durable=1 commit=3 applied=3
