# The first follower in turn lacks a committed entry, and cannot win (Raft paper, section 5.4.1). The next one follows soon.

> silently nodes 1 2 3
> silently time_out 1
> silently run 2s
> lose 1->3
> silently propose 1 a
> silently settle
> silently crash 1
> quietly disconnect 2 1
> quietly disconnect 3 1
  3 is pre_candidate term=1 vote=1
> settle
  2->3 heartbeat_reply
    3->2 pre_vote term=2 last=1/1
  3->2 heartbeat_reply
  3->1 pre_vote is lost
  3->2 pre_vote
    2->3 pre_vote_reply term=1 rejected
  3->2 pre_vote
    2->3 pre_vote_reply term=1 rejected
  2->3 pre_vote_reply
  2->3 pre_vote_reply
> quietly run 50
  2 is pre_candidate term=1 vote=1
    3 is follower term=1 vote=1
    2 is candidate term=2 vote=2
    3 is follower term=2 vote=2
    2 is leader term=2 vote=2
    3 is follower term=2 vote=2 leader=2
    2 commits 3
    2 applies [2/1 a, 3/2 noop]
    2 is leader term=2 vote=2 ready
> state all
  1 is down
  2 is leader term=2 vote=2 ready last=3/2 durable=3 commit=3 applied=3
  3 is follower term=2 vote=2 leader=2 last=3/2 durable=3 commit=1 applied=1
