# A read of entries to apply fails. It is retried with the next tick, not at once.

> silently nodes 1 log=1x3 commit=3 term=1 voters=1
> crash 1
> hold reads 1
> restart 1
  1 is follower term=1
  1 reads 1..3 for itself
> fail_reads 1
> release reads 1
> advance 1 50
  1 is candidate term=2 vote=1
  1 writes #1: term=2 vote=1
  1 reads 1..3 for itself
  1 is leader term=2 vote=1
  1 writes #2: [4/2 noop]
  1 applies [1/1 e1, 2/1 e2, 3/1 e3]
  1 commits 4
  1 applies [4/2 noop]
  1 is leader term=2 vote=1 ready
