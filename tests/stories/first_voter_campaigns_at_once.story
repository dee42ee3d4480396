# A new group does not wait for a timeout. Its voters campaign in turn, one per heartbeat interval (here 100 ms), and
# the first one at once. In partition 1, the second voter is the first.
# The usual rules apply: pre-vote (thesis, section 9.6), then a durable vote (Raft paper, section 5.2).

> nodes 1 2 3
  1 is follower term=0
  2 is follower term=0
  3 is follower term=0
> advance 2 50
  2 is pre_candidate term=0
  2->1 pre_vote term=1 last=0/0
  2->3 pre_vote term=1 last=0/0
> quietly settle
    2 is candidate term=1 vote=2
    1 is follower term=1 vote=2
    3 is follower term=1 vote=2
    2 is leader term=1 vote=2
    1 is follower term=1 vote=2 leader=2
    3 is follower term=1 vote=2 leader=2
    2 commits 1
    2 applies [1/1 noop]
    2 is leader term=1 vote=2 ready
> state all
  1 is follower term=1 vote=2 leader=2 last=1/1 durable=1 commit=0 applied=0
  2 is leader term=1 vote=2 ready last=1/1 durable=1 commit=1 applied=1
  3 is follower term=1 vote=2 leader=2 last=1/1 durable=1 commit=0 applied=0
