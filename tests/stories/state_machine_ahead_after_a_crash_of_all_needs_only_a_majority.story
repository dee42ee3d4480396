# After a crash of all nodes, the state machine of node 2 has an entry that its own disk had not synced. Node 1 never returns.
# Node 2 votes for node 3, which has the entry, so the group needs no operator.
> silently nodes 1 2 3
> silently time_out 1
> silently settle
> silently run 200
> silently propose 1 a
> silently settle
> silently run 200
> silently crash 1
> silently crash 2
> silently crash 3
> silently roll_back 2 2
> silently restart 2 2
> silently restart 3
> silently run 5s
> state 3
  3 is leader term=2 vote=3 ready last=3/2 durable=3 commit=3 applied=3
> log 2
  2 has 1/1 noop, 2/1 a, 3/2 noop
