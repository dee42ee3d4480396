# The disk of node 3 is copied in term 1. Node 3 then elects node 2 in term 2, which node 1 misses. The copy would follow
# node 1 in term 1, and commit other entries with it. It takes the term of node 2 first, and gives no vote in that term.
> silently nodes 1 2 3
> silently time_out 1
> silently settle
> silently run 200
> silently copy_disk 3
> silently isolate 1
> silently advance 3 1s
> silently time_out 2
> silently settle
> state 2
  2 is leader term=2 vote=2 ready last=2/2 durable=2 commit=2 applied=2
> silently crash 3
> silently use_copy 3
> silently restart 3
> silently heal
> silently propose 1 stale
> deliver 1->3 append
  1->3 append
> advance 3 100
  3->1 catch_up term=1 last=1
  3->2 catch_up term=1 last=1
> deliver 3->2 catch_up
  3->2 catch_up
    2->3 catch_up_reply term=2 last=2 leads counted=2
    2->3 append term=2 prev=1/1 commit=2 [2/2 noop]
> deliver 3->1 catch_up
  3->1 catch_up
    1->3 catch_up_reply term=1 last=2 leads counted=1
> deliver 1->3 catch_up_reply
  1->3 catch_up_reply
> deliver 2->3 catch_up_reply
  2->3 catch_up_reply
    3 is follower term=2 vote=3
    3 writes #1: term=2 vote=3
> silently run 5s
> log all
  1 has 1/1 noop, 2/2 noop
  2 has 1/1 noop, 2/2 noop
  3 has 1/1 noop, 2/2 noop
