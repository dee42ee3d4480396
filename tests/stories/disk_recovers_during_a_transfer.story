# The successor was told to campaign, but its own disk is stalled as well. When the leader's disk is fast again, the
# leader waits a little longer, and then continues to lead. It must not reject proposals permanently.

> silently nodes 1 2 3
> silently time_out 1
> silently run 200
> disk 2 stalled
> disk 3 stalled
> disk 1 stalled
  1->2 timeout_now term=1
> silently settle
> propose 1 rejected
  1 responds to p1: transfer_in_progress
> disk 1 well
> propose 1 too_early
  1 responds to p2: transfer_in_progress
> silently run 5000
> quietly propose 1 a
> quietly run 500
    1 commits 2
    1 applies [2/1 a]
    1 responds to p3: success index=2
    2 commits 2
    2 applies [2/1 a]
    3 commits 2
    3 applies [2/1 a]
> state 1
  1 is leader term=1 vote=1 ready last=2/1 durable=2 commit=2 applied=2
