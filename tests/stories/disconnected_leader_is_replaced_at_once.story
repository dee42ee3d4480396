# The leader's process dies, and both followers lose their connections to it. They elect a new leader without a timeout.

> silently nodes 1 2 3
> silently time_out 1
> silently run 2s
> silently crash 1
# Node 3 is first in turn. Node 2 has not noticed yet, and ignores it.
> disconnect 3 1
  3 is pre_candidate term=1 vote=1
  3->2 heartbeat_reply term=1 round=0
  3->1 pre_vote term=2 last=1/1
  3->2 pre_vote term=2 last=1/1
> settle
  3->2 heartbeat_reply
  3->1 pre_vote is lost
  3->2 pre_vote
# Now node 2 notices, and makes node 3 ask again.
> disconnect 2 1
  2->3 heartbeat_reply term=1 round=0
> deliver 2->3
  2->3 heartbeat_reply
    3->2 pre_vote term=2 last=1/1
> quietly settle
    3 is candidate term=2 vote=3
    2 is follower term=2 vote=3
    3 is leader term=2 vote=3
    2 is follower term=2 vote=3 leader=3
    3 commits 2
    3 applies [2/2 noop]
    3 is leader term=2 vote=3 ready
> state all
  1 is down
  2 is follower term=2 vote=3 leader=3 last=2/2 durable=2 commit=1 applied=1
  3 is leader term=2 vote=3 ready last=2/2 durable=2 commit=2 applied=2
