# promtool test rules docs/prometheus/backup_test.yaml
rule_files: [recording.yaml, alerts.yaml]
evaluation_interval: 5m

tests:
  - name: the backup alert allows two intervals, also for a new cluster
    interval: 5m
    input_series:
      - {series: 'keyraft_backup_age_seconds{job="keyraft", cluster="never", instance="n1"}', values: '0+300x800'}
      - {series: 'keyraft_backup_age_seconds{job="keyraft", cluster="daily", instance="n1"}', values: '0+300x287 0+300x287 0+300x224'}
      - {series: 'keyraft_backup_age_seconds{job="keyraft", cluster="daily", instance="cut-off"}', values: '0+300x800'}
      - {series: 'keyraft_backup_age_seconds{job="keyraft", cluster="young", instance="n1"}', values: '_x600 0+300x200'}
      - {series: 'keyraft_backup_age_seconds{job="keyraft", cluster="hourly", instance="n1"}', values: '_x600 0+300x200'}
      - {series: 'keyraft_backup_interval_seconds{job="keyraft", cluster="never", instance="n1"}', values: '86400x800'}
      - {series: 'keyraft_backup_interval_seconds{job="keyraft", cluster="daily", instance="n1"}', values: '86400x800'}
      - {series: 'keyraft_backup_interval_seconds{job="keyraft", cluster="young", instance="n1"}', values: '86400x800'}
      - {series: 'keyraft_backup_interval_seconds{job="keyraft", cluster="hourly", instance="n1"}', values: '3600x800'}
    promql_expr_test:
      - expr: 'ALERTS{alertname="KeyraftNoBackup", alertstate="firing"}'
        eval_time: 60h
        exp_samples:
          - {labels: 'ALERTS{alertname="KeyraftNoBackup", alertstate="firing", cluster="never", job="keyraft", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="KeyraftNoBackup", alertstate="firing", cluster="hourly", job="keyraft", severity="warning"}', value: 1}

  - name: a copy alerts once, until it is resumed
    interval: 5m
    input_series:
      - {series: 'keyraft_silent_copy{job="keyraft", cluster="silent", instance="n1"}', values: '1x12'}
      - {series: 'keyraft_silent_copy{job="keyraft", cluster="silent", instance="n2"}', values: '1x12'}
      - {series: 'keyraft_silent_copy{job="keyraft", cluster="resumed", instance="n1"}', values: '1x5 0x7'}
    promql_expr_test:
      - expr: 'ALERTS{alertname="KeyraftSilentCopy", alertstate="firing"}'
        eval_time: 1h
        exp_samples:
          - {labels: 'ALERTS{alertname="KeyraftSilentCopy", alertstate="firing", cluster="silent", job="keyraft", severity="warning"}', value: 1}
