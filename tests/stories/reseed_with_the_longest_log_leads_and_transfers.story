# The leader dies, and only the replica in a reseed has the last entry. Node 2 cannot win without its vote (Raft paper,
# section 5.4.1). So node 3 leads as a last resort, sends the entry, transfers leadership, and gets the state of node 2.

> silently nodes 1 2 3
> silently time_out 1
> silently settle
> silently propose 1 ab
> silently settle
> silently run 200
> silently lose 1->2
> silently propose 1 cd
> silently settle
> crash 1
> silently reseed 3
> quietly run 15s
  2 is pre_candidate term=1 vote=1
  3 is pre_candidate term=1 vote=1
    3 is candidate term=2 vote=3
    2 is follower term=2 vote=3
    3 is leader term=2 vote=3
    2 is follower term=2 vote=3 leader=3
    3 commits 4
    2 is candidate term=3 vote=2
    3 is follower term=3 vote=2
    2 is leader term=3 vote=2
    3 is follower term=3 vote=2 leader=2
    2 commits 5
    2 applies [3/1 cd, 4/2 noop, 5/3 noop]
    2 is leader term=3 vote=2 ready
    3 commits 5
    3 imports 5/3: "ab,cd"
> state 2
  2 is leader term=3 vote=2 ready last=5/3 durable=5 commit=5 applied=5
> state 3
  3 is follower term=3 vote=2 leader=2 last=5/3 durable=5 commit=5 applied=5
