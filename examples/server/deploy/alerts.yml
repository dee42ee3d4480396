# Prometheus alerting rules. docs/operations/alerts.md gives the remedy for each.
# Job names must start with "kommander". The job and cluster labels keep several clusters apart.
groups:
  - name: kommander
    rules:
      # If all nodes are down, none reports a finding, and service discovery also drops their `up` series.
      - alert: KommanderClusterDown
        expr: >-
          count by (job, cluster) (max_over_time(up{job=~"kommander.*"}[1d]))
          unless count by (job, cluster) (up{job=~"kommander.*"} == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "no node of the cluster {{ $labels.cluster }} sends metrics"
      - alert: KommanderNotScraped
        expr: absent(up{job=~"kommander.*"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "no job whose name starts with kommander has a target"
      - alert: KommanderSplitCluster
        expr: count by (job, cluster) (count by (job, cluster, id) (kommander_cluster_info)) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the nodes of {{ $labels.cluster }} belong to {{ $value }} different clusters"
      - alert: KommanderCritical
        expr: max by (job, cluster, code) (kommander_findings{severity="critical"}) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "finding {{ $labels.code }} in {{ $labels.cluster }}: kommanderctl health shows the cause and the remedy"
      - alert: KommanderWarning
        expr: max by (job, cluster, code) (kommander_findings{severity="warning"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "finding {{ $labels.code }} in {{ $labels.cluster }}: kommanderctl health shows the cause and the remedy"
      - alert: KommanderPersistentNotice
        expr: max by (job, cluster, code) (kommander_findings{severity="notice"}) > 0
        for: 12h
        labels: {severity: warning}
        annotations:
          summary: "finding {{ $labels.code }} in {{ $labels.cluster }} has persisted for 12 hours"
      - alert: KommanderMemberLost
        expr: >-
          max by (job, cluster) (quantile_over_time(0.9, kommander_members{state="all"}[1d]))
          - max by (job, cluster) (kommander_members{state="all"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the cluster {{ $labels.cluster }} has lost {{ $value }} members since yesterday"
      - alert: KommanderNodeUnreachable
        expr: up{job=~"kommander.*"} == 0 and on (job, cluster) up == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} sends no metrics"
      # A node forgets the time when it restarts, so the rule looks back.
      - alert: KommanderBackupOverdue
        expr: time() - max by (job, cluster) (max_over_time(kommander_last_backup_timestamp_seconds[2d])) > 26 * 3600
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} has no backup from the last 26 hours"
      - alert: KommanderSlowDisk
        expr: histogram_quantile(0.99, rate(kommander_wal_write_seconds_bucket[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "WAL writes on {{ $labels.instance }} take {{ $value | humanizeDuration }}"
      - alert: KommanderWriteStalls
        expr: rate(kommander_rocksdb_stall_seconds_total[5m]) > 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "RocksDB keeps delaying writes to the {{ $labels.database }} on {{ $labels.instance }}"
      - alert: KommanderManyElections
        expr: rate(kommander_elections_total[10m]) * 600 > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has campaigned {{ $value | humanize }} times in ten minutes"
      - alert: KommanderProposalsNotApplied
        expr: rate(kommander_proposals_total{outcome="not_applied"}[5m]) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} rejects {{ $value | humanize }} entries per second"
      - alert: KommanderAccessDenied
        expr: rate(kommander_access_rejections_total[5m]) * 60 > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} rejects {{ $value | humanize }} requests per minute: the audit lines identify the callers"
