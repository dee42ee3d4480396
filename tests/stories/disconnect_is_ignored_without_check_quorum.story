# Without check-quorum, a live leader would grant the pre-vote. So one broken link must not start a campaign.

> silently nodes 1 2 3 check_quorum=off
> silently time_out 1
> silently run 2s
> disconnect 3 1
> quietly run 3s
> state all
  1 is leader term=1 vote=1 ready last=1/1 durable=1 commit=1 applied=1
  2 is follower term=1 vote=1 leader=1 last=1/1 durable=1 commit=1 applied=1
  3 is follower term=1 vote=1 leader=1 last=1/1 durable=1 commit=1 applied=1
