# A transfer without a target goes to a voter that responds now. Node 2 has just died, and its log looks as complete as
# that of node 3. The leader accepts proposals until node 3 has responded.

> silently nodes 1 2 3
> silently time_out 1
> silently run 200
> crash 2
> transfer 1
  1->2 heartbeat term=1 commit=1/1 round=4
  1->3 heartbeat term=1 commit=1/1 round=4
> propose 1 a
  1 writes #3: [2/1 a]
  1->2 append term=1 prev=1/1 commit=1 [2/1 a]
  1->3 append term=1 prev=1/1 commit=1 [2/1 a]
> settle
  1->2 heartbeat is lost
  1->3 heartbeat
    3->1 heartbeat_reply term=1 round=4
  1->2 append is lost
  1->3 append
    3 writes #3: [2/1 a]
    3->1 append_reply term=1 accepted=2
  3->1 heartbeat_reply
    1->3 append term=1 prev=2/1 commit=1 []
  3->1 append_reply
    1 commits 2
    1->3 timeout_now term=1
    1 applies [2/1 a]
    1 responds to p2: success index=2
  1->3 append
    3->1 append_reply term=1 accepted=2
  1->3 timeout_now
    3 is candidate term=2 vote=3
    3 writes #4: term=2 vote=3
    3->1 vote term=2 last=2/1 transfer
    3->2 vote term=2 last=2/1 transfer
  3->1 append_reply
  3->1 vote
    1 is follower term=2 vote=3
    1 writes #4: term=2 vote=3
    1->3 vote_reply term=2 granted
  3->2 vote is lost
  1->3 vote_reply
    3 is leader term=2 vote=3
    3 writes #5: [3/2 noop]
    3->1 heartbeat term=2 commit=0/0 round=1
    3->2 heartbeat term=2 commit=0/0 round=1
    3->1 append term=2 prev=2/1 commit=1 [3/2 noop]
    3->2 append term=2 prev=2/1 commit=1 [3/2 noop]
  3->1 heartbeat
    1 is follower term=2 vote=3 leader=3
    1->3 heartbeat_reply term=2 round=1
    1 responds to p1: success
  3->2 heartbeat is lost
  3->1 append
    1 writes #5: [3/2 noop]
    1->3 append_reply term=2 accepted=2
    1->3 append_reply term=2 accepted=3
  3->2 append is lost
  1->3 heartbeat_reply
    3->1 append term=2 prev=2/1 commit=1 [3/2 noop]
  1->3 append_reply
  1->3 append_reply
    3 commits 3
    3 applies [2/1 a, 3/2 noop]
    3 is leader term=2 vote=3 ready
  3->1 append
    1->3 append_reply term=2 accepted=3
  1->3 append_reply
> quietly run 200
    1 commits 3
    1 applies [3/2 noop]
