# The first voter of a new group never starts. The next one campaigns after a heartbeat interval, not after an election
# timeout (here one to two seconds).

> nodes 1 3 voters=1,2,3
  1 is follower term=0
  3 is follower term=0
> quietly run 150
  3 is pre_candidate term=0
    3 is candidate term=1 vote=3
    1 is follower term=1 vote=3
    3 is leader term=1 vote=3
    1 is follower term=1 vote=3 leader=3
    3 commits 1
    3 applies [1/1 noop]
    3 is leader term=1 vote=3 ready
> quietly run 100
    1 commits 1
    1 applies [1/1 noop]
