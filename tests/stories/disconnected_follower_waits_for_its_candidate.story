# A follower that has granted a pre-vote gives up its turn, because a busy candidate may be slow to start its election.

> silently nodes 1 2 3
> silently time_out 1
> silently run 2s
> silently crash 1
> quietly disconnect 2 1
> quietly disconnect 3 1
  3 is pre_candidate term=1 vote=1
> deliver 3->2
  3->2 heartbeat_reply
  3->2 pre_vote
    2->3 pre_vote_reply term=2 granted
> advance 2 500
# The candidate never returns, so the election timeout applies.
> time_out 2
  2 is pre_candidate term=1 vote=1
  2->1 pre_vote term=2 last=1/1
  2->3 pre_vote term=2 last=1/1
