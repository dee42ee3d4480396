# All nodes start on copies of their disks. They respond to each other, and elect the most complete log without an
# operator.
> silently nodes 1 2 3
> silently time_out 1
> silently settle
> silently lose 1->3 append
> silently propose 1 a
> silently settle
> silently crash 1
> silently copy_disk 1
> silently use_copy 1
> silently crash 2
> silently copy_disk 2
> silently use_copy 2
> silently crash 3
> silently copy_disk 3
> silently use_copy 3
> silently heal
> silently restart 1
> silently restart 2
> silently restart 3
> silently run 5s
> log all
  1 has 1/1 noop, 2/1 a, 3/2 noop
  2 has 1/1 noop, 2/1 a, 3/2 noop
  3 has 1/1 noop, 2/1 a, 3/2 noop
