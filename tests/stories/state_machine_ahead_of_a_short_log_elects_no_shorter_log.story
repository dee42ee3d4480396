# Nodes 1 and 2 commit two entries, and the log of node 2 loses them without a trace. Only its state machine shows the loss.
# Node 2 neither leads nor votes for node 3, until node 1 brings the entries back.
> silently nodes 1 2 3
> silently lose 1->3 append
> silently time_out 1
> silently settle
> silently propose 1 a
> silently propose 1 b
> silently settle
> silently run 200
> silently crash 1
> silently crash 2
> silently roll_back 2 1
> silently restart 2 3
> silently run 5s
> state 2
  2 is follower term=1 vote=1 last=0/0 durable=0 commit=0 applied=3
> state 3
  3 is pre_candidate term=1 vote=1 last=0/0 durable=0 commit=0 applied=0
> silently restart 1
> silently heal
> silently run 5s
> log all
  1 has 1/1 noop, 2/1 a, 3/1 b, 4/2 noop
  2 has 1/1 noop, 2/1 a, 3/1 b, 4/2 noop
  3 has 1/1 noop, 2/1 a, 3/1 b, 4/2 noop
