# All nodes share a disk, and it stalls. The successor cannot campaign yet. It does so when its disk is fast again.

> silently nodes 1 2 3
> silently time_out 1
> silently run 200
> disk 2 stalled
> disk 3 stalled
> disk 1 stalled
  1->2 timeout_now term=1
> settle
  1->2 timeout_now
> disk 3 well
> disk 2 well
  2 is candidate term=2 vote=2
  2 writes #3: term=2 vote=2
  2->1 vote term=2 last=1/1 transfer
  2->3 vote term=2 last=1/1 transfer
> quietly settle
    1 is follower term=2 vote=2
    3 is follower term=2 vote=2
    2 is leader term=2 vote=2
    1 is follower term=2 vote=2 leader=2
    3 is follower term=2 vote=2 leader=2
    2 commits 2
    2 applies [2/2 noop]
    2 is leader term=2 vote=2 ready

# The request expires, because the leader does not wait forever.
> disk 3 stalled
> transfer 2 3
  2->3 timeout_now term=2
> settle
  2->3 timeout_now
> silently run 1000
> disk 3 well
> quietly run 2s
  2 responds to p1: proposal_timeout

# New entries cancel the request as well: the leader has ended the transfer.
> disk 3 stalled
> send 2->3 timeout_now term=2
  2->3 timeout_now
> silently propose 2 a
> silently settle
> disk 3 well
> state all
  1 is follower term=2 vote=2 leader=2 last=3/2 durable=3 commit=2 applied=2
  2 is leader term=2 vote=2 ready last=3/2 durable=3 commit=3 applied=3
  3 is follower term=2 vote=2 leader=2 last=3/2 durable=3 commit=2 applied=2
