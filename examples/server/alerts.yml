# Alarms for Prometheus. README.md names the remedy for each.
groups:
  - name: kommander
    rules:
      - alert: KommanderPartitionWithoutLeader
        expr: max(kommander_partitions{state="leaderless"}) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader and accept no writes"
      - alert: KommanderPartitionFailed
        expr: kommander_partitions{state="failed"} > 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have stopped on {{ $labels.instance }}"
      - alert: KommanderMemberDead
        expr: max(kommander_members{state="dead"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} members of the cluster do not answer"
      - alert: KommanderMemberLost
        expr: max(quantile_over_time(0.9, kommander_members{state="all"}[1d])) - max(kommander_members{state="all"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the cluster has lost {{ $value }} members since yesterday"
      - alert: KommanderNodeUnreachable
        expr: up{job="kommander"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} sends no metrics"
      - alert: KommanderFollowerBehind
        expr: kommander_follower_lag_entries > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} lacks {{ $value }} entries of a partition"
      - alert: KommanderSlowDisk
        expr: histogram_quantile(0.99, rate(kommander_wal_write_seconds_bucket[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "writes to the log on {{ $labels.instance }} take {{ $value }} s"
      - alert: KommanderManyElections
        expr: rate(kommander_elections_total[10m]) * 600 > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has campaigned {{ $value }} times in ten minutes"
      - alert: KommanderProposalsRefused
        expr: rate(kommander_proposals_total{outcome="not_applied"}[5m]) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $value }} entries per second"
