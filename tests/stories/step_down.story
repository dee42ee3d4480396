# A leader steps down on request. The outcome of waiting proposals is unknown, and the group elects a new leader. A
# follower rejects the request.

> silently nodes 1 2 3
> silently time_out 1
> silently run 200
> silently propose 1 a
> step_down 1
  1 is follower term=1 vote=1
  1 responds to p1: replication_failed index=2
  1 responds to p2: success
> step_down 2
  2 responds to p3: node_is_not_leader
> state 1
  1 is follower term=1 vote=1 last=2/1 durable=2 commit=1 applied=1
