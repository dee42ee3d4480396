# A single voter cannot be replaced, so it continues to lead after a pause.

> silently nodes 1
> silently time_out 1
> jump 1 60s
> quietly propose 1 a
  1 commits 2
  1 applies [2/1 a]
  1 responds to p1: success index=2
