# The leader cannot export, and waits before its next attempt. It does not ask the idle group to become quiescent meanwhile,
# because only a heartbeat begins the next snapshot.

> silently nodes 1 2 3 sleep_after=500 snapshot_timeout=2s
> silently time_out 1
> silently settle
> silently propose 1 ab
> silently settle
> exports 1 off
> reseed 3
> quietly run 1500
    2 commits 2
    2 applies [2/1 ab]
    3 commits 2
> exports 1 on
> quietly run 2000
    3 imports 2/1: "ab"
    2 is follower term=1 vote=1 leader=1 quiesced
    3 is follower term=1 vote=1 leader=1 quiesced
    1 is leader term=1 vote=1 ready quiesced
