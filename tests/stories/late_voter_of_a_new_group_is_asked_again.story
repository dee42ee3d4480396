# The first voter of a new group campaigns before the others have started. Each of them reports its start, and then
# receives the vote request again without a timeout.

> nodes 2 voters=1,2,3
  2 is follower term=0
> advance 2 50
  2 is pre_candidate term=0
  2->1 pre_vote term=1 last=0/0
  2->3 pre_vote term=1 last=0/0
> settle
  2->1 pre_vote is lost
  2->3 pre_vote is lost
> nodes 3 voters=1,2,3
  3 is follower term=0
> advance 3 50
  3->2 heartbeat_reply term=0 round=0
> settle
  3->2 heartbeat_reply
    2->3 pre_vote term=1 last=0/0
  2->3 pre_vote
    3->2 pre_vote_reply term=1 granted
  3->2 pre_vote_reply
    2 is candidate term=1 vote=2
    2 writes #1: term=1 vote=2
    2->1 vote term=1 last=0/0
    2->3 vote term=1 last=0/0
  2->1 vote is lost
  2->3 vote
    3 is follower term=1 vote=2
    3 writes #1: term=1 vote=2
    3->2 vote_reply term=1 granted
  3->2 vote_reply
    2 is leader term=1 vote=2
    2 writes #2: [1/1 noop]
    2->1 heartbeat term=1 commit=0/0 round=1
    2->3 heartbeat term=1 commit=0/0 round=1
    2->1 append term=1 prev=0/0 commit=0 [1/1 noop]
    2->3 append term=1 prev=0/0 commit=0 [1/1 noop]
  2->1 heartbeat is lost
  2->3 heartbeat
    3 is follower term=1 vote=2 leader=2
    3->2 heartbeat_reply term=1 round=1
  2->1 append is lost
  2->3 append
    3 writes #2: [1/1 noop]
    3->2 append_reply term=1 accepted=1
  3->2 heartbeat_reply
    2->3 append term=1 prev=0/0 commit=0 [1/1 noop]
  3->2 append_reply
    2 commits 1
    2 applies [1/1 noop]
    2 is leader term=1 vote=2 ready
  2->3 append
    3->2 append_reply term=1 accepted=1
  3->2 append_reply
> state all
  2 is leader term=1 vote=2 ready last=1/1 durable=1 commit=1 applied=1
  3 is follower term=1 vote=2 leader=2 last=1/1 durable=1 commit=0 applied=0
