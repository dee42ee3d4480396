# A transfer to an unknown node, to the leader itself, from a follower, or during another transfer has no effect.

> silently nodes 1 2 3
> silently time_out 1
> silently run 200
> transfer 1 9
  1 responds to p1: member_not_found
> transfer 1 1
  1 responds to p2: success
> transfer 2 3
  2 responds to p3: node_is_not_leader
> lose 1->3
> transfer 1 3
  1->3 timeout_now term=1
> transfer 1 2
  1 responds to p5: active_proposal
> quietly propose 1 a
  1 responds to p6: transfer_in_progress
