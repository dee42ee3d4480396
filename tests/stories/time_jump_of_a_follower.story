# A follower's process is stopped for a minute. When it continues, it waits for a full election timeout before it
# campaigns, because the leader's messages are still in its sockets.

> silently nodes 1 2 3
> silently time_out 1
> silently run 200
> jump 3 60s
> quietly run 300
> state 3
  3 is follower term=1 vote=1 leader=1 last=1/1 durable=1 commit=1 applied=1

# The leader is dead, so the follower campaigns after the usual time.
> crash 1
> jump 3 60s
> quietly advance 3 900
> time_out 3
  3 is pre_candidate term=1 vote=1
  3->1 pre_vote term=2 last=1/1
  3->2 pre_vote term=2 last=1/1
