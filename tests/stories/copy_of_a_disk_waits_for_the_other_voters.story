# Node 1 leads, and its disk is copied. The old process commits entry 2 with node 2. The copy starts and reaches only
# node 3. Both lack the entry, and would elect a leader. The copy takes no part until node 2 has responded too.
> silently nodes 1 2 3
> silently time_out 1
> silently settle
> silently run 200
> silently copy_disk 1
> silently lose 1->3 append
> silently propose 1 a
> silently settle
> state 1
  1 is leader term=1 vote=1 ready last=2/1 durable=2 commit=2 applied=2
> silently crash 1
> silently crash 2
> silently use_copy 1
> silently restart 1
> silently heal
> silently run 5s
> state 1
  1 is follower term=1 vote=1 last=1/1 durable=1 commit=0 applied=0
> state 3
  3 is pre_candidate term=1 vote=1 last=1/1 durable=1 commit=1 applied=1
# Node 2 responds and fails again. The copy knows the end of its log now, and gives node 3 no vote.
> silently restart 2
> silently run 200
> silently crash 2
> silently run 5s
> state 1
  1 is follower term=1 vote=1 last=1/1 durable=1 commit=0 applied=0
> state 3
  3 is pre_candidate term=1 vote=1 last=1/1 durable=1 commit=1 applied=1
> silently restart 2
> silently run 5s
> log all
  1 has 1/1 noop, 2/1 a, 3/2 noop
  2 has 1/1 noop, 2/1 a, 3/2 noop
  3 has 1/1 noop, 2/1 a, 3/2 noop
