# The leader of a quiescent group restarts with a damaged log, so it can neither lead nor campaign. Its calls wake the
# others.

> silently nodes 1 2 3 sleep_after=500
> silently time_out 1
> silently run 2s
> silently crash 1
> silently damage 1 1
> quietly restart 1
  1 is follower term=1 vote=1 quarantined
> quietly run 6s
    2 is follower term=1 vote=1 leader=1
    3 is follower term=1 vote=1 leader=1
  2 is pre_candidate term=1 vote=1
  3 is pre_candidate term=1 vote=1
    2 is candidate term=2 vote=2
    3 is candidate term=2 vote=3
    1 is follower term=2 quarantined
    2 is follower term=2 vote=2
    3 is follower term=2 vote=3
  2 is pre_candidate term=2 vote=2
    2 is candidate term=3 vote=2
    1 is follower term=3 quarantined
    3 is follower term=3 vote=2
    2 is leader term=3 vote=2
    1 is follower term=3 leader=2 quarantined
    3 is follower term=3 vote=2 leader=2
    2 commits 2
    2 applies [2/3 noop]
    2 is leader term=3 vote=2 ready
    1 commits 1
    1 applies [1/1 noop]
    1 commits 2
    1 applies [2/3 noop]
    3 commits 2
    3 applies [2/3 noop]
    1 is follower term=3 leader=2
    1 is follower term=3 leader=2 quiesced
    3 is follower term=3 vote=2 leader=2 quiesced
    2 is leader term=3 vote=2 ready quiesced
> state all
  1 is follower term=3 leader=2 quiesced last=2/3 durable=2 commit=2 applied=2
  2 is leader term=3 vote=2 ready quiesced last=2/3 durable=2 commit=2 applied=2
  3 is follower term=3 vote=2 leader=2 quiesced last=2/3 durable=2 commit=2 applied=2
