# Cases for `promtool test rules`. One Prometheus watches the clusters shop and bank.
rule_files: [../../../examples/server/deploy/alerts.yml]
evaluation_interval: 1m
tests:
  - name: all nodes of one cluster are down, and one node of the other
    interval: 1m
    input_series:
      - {series: 'up{job="kommander", cluster="shop", instance="s1"}', values: "1x4 0x10"}
      - {series: 'up{job="kommander", cluster="shop", instance="s2"}', values: "1x4 0x10"}
      - {series: 'up{job="kommander", cluster="bank", instance="b1"}', values: "1x15"}
      - {series: 'up{job="kommander", cluster="bank", instance="b2"}', values: "1x4 0x10"}
      - {series: 'up{job="mail", cluster="shop", instance="m1"}', values: "1x15"}
    alert_rule_test:
      - {eval_time: 4m, alertname: KommanderClusterDown}
      - eval_time: 7m
        alertname: KommanderClusterDown
        exp_alerts:
          - exp_labels: {severity: critical, job: kommander, cluster: shop}
            exp_annotations: {summary: no node of the cluster shop sends metrics}
      - eval_time: 7m
        alertname: KommanderNodeUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, job: kommander, cluster: bank, instance: b2}
            exp_annotations: {summary: b2 sends no metrics}
      - {eval_time: 14m, alertname: KommanderNotScraped}

  - name: service discovery drops all targets of one cluster
    interval: 1m
    input_series:
      - {series: 'up{job="kommander-shop", cluster="shop", instance="s1"}', values: "1x4 stale"}
      - {series: 'up{job="kommander-bank", cluster="bank", instance="b1"}', values: "1x60"}
    alert_rule_test:
      - eval_time: 1h
        alertname: KommanderClusterDown
        exp_alerts:
          - exp_labels: {severity: critical, job: kommander-shop, cluster: shop}
            exp_annotations: {summary: no node of the cluster shop sends metrics}

  - name: the job has another name
    interval: 1m
    input_series:
      - {series: 'up{job="raft", cluster="shop", instance="s1"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 6m
        alertname: KommanderNotScraped
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: no job whose name starts with kommander has a target}

  - name: a finding has one alert per cluster
    interval: 1m
    input_series:
      - {series: 'kommander_findings{job="kommander", cluster="shop", instance="s1", code="disk_full", severity="critical"}', values: "1x10"}
      - {series: 'kommander_findings{job="kommander", cluster="shop", instance="s2", code="disk_full", severity="critical"}', values: "1x10"}
      - {series: 'kommander_findings{job="kommander", cluster="bank", instance="b1", code="disk_full", severity="critical"}', values: "1x10"}
      - {series: 'kommander_findings{job="kommander", cluster="shop", instance="s1", code="member_down", severity="warning"}', values: "0x10"}
      - {series: 'kommander_findings{job="kommander", cluster="bank", instance="b1", code="member_down", severity="warning"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 2m
        alertname: KommanderCritical
        exp_alerts:
          - exp_labels: {severity: critical, job: kommander, cluster: shop, code: disk_full}
            exp_annotations: {summary: "finding disk_full in shop: kommanderctl health shows the cause and the remedy"}
          - exp_labels: {severity: critical, job: kommander, cluster: bank, code: disk_full}
            exp_annotations: {summary: "finding disk_full in bank: kommanderctl health shows the cause and the remedy"}
      - {eval_time: 2m, alertname: KommanderWarning}
      - eval_time: 6m
        alertname: KommanderWarning
        exp_alerts:
          - exp_labels: {severity: warning, job: kommander, cluster: bank, code: member_down}
            exp_annotations: {summary: "finding member_down in bank: kommanderctl health shows the cause and the remedy"}

  - name: nodes with different cluster ids page someone
    interval: 1m
    input_series:
      - {series: 'kommander_cluster_info{job="kommander", cluster="shop", instance="s1", id="a"}', values: "1x10"}
      - {series: 'kommander_cluster_info{job="kommander", cluster="shop", instance="s2", id="b"}', values: "1x10"}
      - {series: 'kommander_cluster_info{job="kommander", cluster="bank", instance="b1", id="c"}', values: "1x10"}
      - {series: 'kommander_cluster_info{job="kommander", cluster="bank", instance="b2", id="c"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 2m
        alertname: KommanderSplitCluster
        exp_alerts:
          - exp_labels: {severity: critical, job: kommander, cluster: shop}
            exp_annotations: {summary: the nodes of shop belong to 2 different clusters}

  - name: a larger cluster does not hide the lost member of a smaller one
    interval: 1m
    input_series:
      - {series: 'kommander_members{job="kommander", cluster="shop", instance="s1", state="all"}', values: "3x30 2x5"}
      - {series: 'kommander_members{job="kommander", cluster="bank", instance="b1", state="all"}', values: "5x36"}
    alert_rule_test:
      - {eval_time: 30m, alertname: KommanderMemberLost}
      - eval_time: 34m
        alertname: KommanderMemberLost
        exp_alerts:
          - exp_labels: {severity: warning, job: kommander, cluster: shop}
            exp_annotations: {summary: the cluster shop has lost 1 members since yesterday}

  - name: only sustained rejections fire an alert
    interval: 1m
    input_series:
      - {series: 'kommander_access_rejections_total{cluster="shop", instance="s1", port="http", reason="unknown"}', values: "0+4x20"}
      - {series: 'kommander_access_rejections_total{cluster="shop", instance="s2", port="http", reason="unknown"}', values: "0x9 50x10"}
    alert_rule_test:
      - eval_time: 18m
        alertname: KommanderAccessDenied
        exp_alerts:
          - exp_labels: {severity: warning, cluster: shop, instance: s1, port: http, reason: unknown}
            exp_annotations: {summary: "s1 rejects 4 requests per minute: the audit lines identify the callers"}

  - name: only sustained write stalls fire an alert
    interval: 1m
    input_series:
      - {series: 'kommander_rocksdb_stall_seconds_total{instance="s1", database="store"}', values: "0+20x20"}
      - {series: 'kommander_rocksdb_stall_seconds_total{instance="s2", database="log"}', values: "0x15 60x5"}
    alert_rule_test:
      - eval_time: 19m
        alertname: KommanderWriteStalls
        exp_alerts:
          - exp_labels: {severity: warning, instance: s1, database: store}
            exp_annotations: {summary: "RocksDB keeps delaying writes to the store on s1"}

  - name: the backups of one cluster stop, and its node restarts
    interval: 1h
    input_series:
      - {series: 'kommander_last_backup_timestamp_seconds{job="kommander", cluster="shop", instance="s1"}', values: "1x3 0x30"}
      - {series: 'kommander_last_backup_timestamp_seconds{job="kommander", cluster="bank", instance="b1"}', values: "1x23 86400x10"}
    alert_rule_test:
      - {eval_time: 25h, alertname: KommanderBackupOverdue}
      - eval_time: 27h
        alertname: KommanderBackupOverdue
        exp_alerts:
          - exp_labels: {severity: warning, job: kommander, cluster: shop}
            exp_annotations: {summary: shop has no backup from the last 26 hours}
