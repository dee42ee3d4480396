# Alarms for Prometheus. handbook/alarms.md names the remedy for each.
groups:
  - name: kommander
    rules:
      - alert: KommanderCritical
        expr: max by (code) (kommander_findings{severity="critical"}) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "finding {{ $labels.code }}: kommanderctl health names the cause and the remedy"
      - alert: KommanderWarning
        expr: max by (code) (kommander_findings{severity="warning"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "finding {{ $labels.code }}: kommanderctl health names the cause and the remedy"
      - alert: KommanderNoticeLasts
        expr: max by (code) (kommander_findings{severity="notice"}) > 0
        for: 12h
        labels: {severity: warning}
        annotations:
          summary: "finding {{ $labels.code }} has lasted for half a day"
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
