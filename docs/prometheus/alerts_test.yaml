# promtool test rules docs/prometheus/alerts_test.yaml
# Tests that span several days are in backup_test.yaml, which uses a longer evaluation interval.
rule_files: [recording.yaml, alerts.yaml]
evaluation_interval: 30s

tests:
  - name: three healthy nodes and a gateway trigger no alerts
    interval: 15s
    input_series:
      - {series: 'up{job="keyraft", instance="n1"}', values: '1x240'}
      - {series: 'up{job="keyraft", instance="n2"}', values: '1x240'}
      - {series: 'up{job="keyraft", instance="n3"}', values: '1x240'}
      - {series: 'up{job="keyraft-gateway", instance="g1"}', values: '1x240'}
      - {series: 'keyraft_ready{job="keyraft", instance="n1"}', values: '1x240'}
      - {series: 'keyraft_ready{job="keyraft", instance="n2"}', values: '1x240'}
      - {series: 'keyraft_ready{job="keyraft", instance="n3"}', values: '1x240'}
      - {series: 'keyraft_voter{job="keyraft", instance="n1"}', values: '1x240'}
      - {series: 'keyraft_voter{job="keyraft", instance="n2"}', values: '1x240'}
      - {series: 'keyraft_voter{job="keyraft", instance="n3"}', values: '1x240'}
      - {series: 'keyraft_voters{job="keyraft", instance="n1"}', values: '3x240'}
      - {series: 'keyraft_leader{job="keyraft", instance="n1"}', values: '1x120 0x119'}
      - {series: 'keyraft_leader{job="keyraft", instance="n2"}', values: '0x120 1x119'}
      - {series: 'keyraft_raft_term{job="keyraft", instance="n1"}', values: '7x120 8x119'}
      - {series: 'keyraft_proof_age_seconds{job="keyraft", instance="n1"}', values: '0.4x240'}
      - {series: 'keyraft_http_requests_total{job="keyraft", instance="n1", route="/oauth2/token", method="POST", status="200"}', values: '0+1500x240'}
      - {series: 'keyraft_http_requests_total{job="keyraft", instance="n1", route="/oauth2/token", method="POST", status="401"}', values: '0+900x240'}
      - {series: 'keyraft_http_requests_total{job="keyraft", instance="n1", route="/oauth2/token", method="POST", status="503"}', values: '0+1x240'}
      - {series: 'keyraft_http_request_seconds_bucket{job="keyraft", instance="n1", route="/oauth2/token", method="POST", le="0.001"}', values: '0+2399x240'}
      - {series: 'keyraft_http_request_seconds_bucket{job="keyraft", instance="n1", route="/oauth2/token", method="POST", le="+Inf"}', values: '0+2401x240'}
      - {series: 'keyraft_writes_given_up_total{job="keyraft", instance="n1", outcome="not_done"}', values: '4x240'}
      - {series: 'keyraft_clock_clamped_total{job="keyraft", instance="n1"}', values: '2x240'}
      - {series: 'keyraft_signing_key_overdue_seconds{job="keyraft", instance="n1", alg="ES256"}', values: '0x240'}
      - {series: 'keyraft_disk_size_bytes{job="keyraft", instance="n1"}', values: '100e9x240'}
      - {series: 'keyraft_disk_free_bytes{job="keyraft", instance="n1"}', values: '40e9-1e3x240'}
      - {series: 'keyraft_log_since_snapshot_bytes{job="keyraft", instance="n1"}', values: '60e6x240'}
      - {series: 'keyraft_store_disk_bytes{job="keyraft", instance="n1"}', values: '1e9x240'}
      - {series: 'keyraft_certificate_expiry_timestamp_seconds{job="keyraft", instance="n1", certificate="node"}', values: '5184000x240'}
      - {series: 'keyraft_backup_age_seconds{job="keyraft", instance="n1"}', values: '0+15x240'}
      - {series: 'keyraft_backup_interval_seconds{job="keyraft", instance="n1"}', values: '86400x240'}
      - {series: 'process_start_time_seconds{job="keyraft", instance="n1"}', values: '100x120 1900x119'}
      - {series: 'keyraft_gateway_refusing{job="keyraft-gateway", instance="g1"}', values: '0x240'}
      - {series: 'keyraft_gateway_head_age_seconds{job="keyraft-gateway", instance="g1"}', values: '0.3x240'}
      - {series: 'keyraft_gateway_max_staleness_seconds{job="keyraft-gateway", instance="g1"}', values: '30x240'}
      - {series: 'keyraft_gateway_stale_decisions_total{job="keyraft-gateway", instance="g1"}', values: '0x240'}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: []}
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 59m, exp_samples: []}

  - name: the leader fails and is replaced, then a second voter fails
    interval: 15s
    input_series:
      - {series: 'up{job="keyraft", instance="n1"}', values: '1x8 0x60'}
      - {series: 'up{job="keyraft", instance="n2"}', values: '1x68'}
      - {series: 'up{job="keyraft", instance="n3"}', values: '1x40 0x28'}
      - {series: 'keyraft_ready{job="keyraft", instance="n1"}', values: '1x8 stale'}
      - {series: 'keyraft_ready{job="keyraft", instance="n2"}', values: '1x44 0x24'}
      - {series: 'keyraft_ready{job="keyraft", instance="n3"}', values: '1x40 stale'}
      - {series: 'keyraft_voter{job="keyraft", instance="n1"}', values: '1x8 stale'}
      - {series: 'keyraft_voter{job="keyraft", instance="n2"}', values: '1x68'}
      - {series: 'keyraft_voter{job="keyraft", instance="n3"}', values: '1x40 stale'}
      - {series: 'keyraft_voters{job="keyraft", instance="n2"}', values: '3x68'}
      - {series: 'keyraft_leader{job="keyraft", instance="n1"}', values: '1x8 stale'}
      - {series: 'keyraft_leader{job="keyraft", instance="n2"}', values: '0x8 1x32 0x28'}
    alert_rule_test:
      - alertname: KeyraftNodeDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: keyraft, instance: n1}
            exp_annotations:
              summary: "Keyraft node n1 cannot be scraped"
              description: "Prometheus has been unable to reach n1 for two minutes. The cluster keeps working while a majority of voters is available."
              runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftNodeDown.md
      - {alertname: KeyraftNoLeader, eval_time: 5m, exp_alerts: []}
      - {alertname: KeyraftNoSpareVoter, eval_time: 6m, exp_alerts: []}
      - alertname: KeyraftNoSpareVoter
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: critical, job: keyraft}
            exp_annotations:
              summary: "Keyraft cluster  cannot survive another voter failure"
              description: "Only 2 voters are ready. If another voter fails, the cluster loses its quorum and stops accepting writes."
              runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftNoSpareVoter.md
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="KeyraftNodeDown", instance="n1"}', value: 1}
          - {labels: '{alertname="KeyraftNodeDown", instance="n3"}', value: 1}
          - {labels: '{alertname="KeyraftNodeNotReady", instance="n2"}', value: 1}
          - {labels: '{alertname="KeyraftNoLeader"}', value: 1}

  - name: an unreachable cluster triggers the leader alert for that cluster only
    interval: 15s
    input_series:
      - {series: 'up{job="keyraft", cluster="east", instance="n1"}', values: '0x20'}
      - {series: 'up{job="keyraft", cluster="west", instance="n1"}', values: '1x20'}
      - {series: 'keyraft_leader{job="keyraft", cluster="west", instance="n1"}', values: '1x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertname="KeyraftNoLeader", alertstate="firing"}'
        eval_time: 2m
        exp_samples:
          - {labels: 'ALERTS{alertname="KeyraftNoLeader", alertstate="firing", cluster="east", job="keyraft", severity="critical"}', value: 1}

  - name: a single voter does not trigger the spare voter alert
    interval: 15s
    input_series:
      - {series: 'keyraft_ready{job="keyraft", instance="n1"}', values: '1x60'}
      - {series: 'keyraft_voter{job="keyraft", instance="n1"}', values: '1x60'}
      - {series: 'keyraft_voters{job="keyraft", instance="n1"}', values: '1x60'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m, exp_samples: []}

  - name: a cluster of two voters has no spare voter
    interval: 15s
    input_series:
      - {series: 'keyraft_ready{job="keyraft", instance="n1"}', values: '1x60'}
      - {series: 'keyraft_ready{job="keyraft", instance="n2"}', values: '1x60'}
      - {series: 'keyraft_voter{job="keyraft", instance="n1"}', values: '1x60'}
      - {series: 'keyraft_voter{job="keyraft", instance="n2"}', values: '1x60'}
      - {series: 'keyraft_voters{job="keyraft", instance="n1"}', values: '2x60'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 14m
        exp_samples:
          - {labels: 'ALERTS{alertname="KeyraftNoSpareVoter", alertstate="firing", job="keyraft", severity="critical"}', value: 1}

  - name: non-voters do not count as spare voters
    interval: 15s
    input_series:
      - {series: 'keyraft_ready{job="keyraft", instance="n1"}', values: '1x60'}
      - {series: 'keyraft_ready{job="keyraft", instance="n2"}', values: '1x60'}
      - {series: 'keyraft_ready{job="keyraft", instance="x1"}', values: '1x60'}
      - {series: 'keyraft_voter{job="keyraft", instance="n1"}', values: '1x60'}
      - {series: 'keyraft_voter{job="keyraft", instance="n2"}', values: '1x60'}
      - {series: 'keyraft_voter{job="keyraft", instance="x1"}', values: '0x60'}
      - {series: 'keyraft_voters{job="keyraft", instance="n1"}', values: '3x60'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 14m
        exp_samples:
          - {labels: 'ALERTS{alertname="KeyraftNoSpareVoter", alertstate="firing", job="keyraft", severity="critical"}', value: 1}

  - name: ten percent of requests fail
    interval: 15s
    input_series:
      - {series: 'keyraft_http_requests_total{job="keyraft", instance="n1", route="/oauth2/token", method="POST", status="200"}', values: '0+900x1440'}
      - {series: 'keyraft_http_requests_total{job="keyraft", instance="n2", route="/oauth2/introspect", method="POST", status="503"}', values: '0+100x1440'}
    alert_rule_test:
      - alertname: KeyraftErrorBudgetBurn
        eval_time: 1h
        exp_alerts:
          - exp_labels: {severity: critical, job: keyraft}
            exp_annotations:
              summary: "Keyraft cluster  fails 10% of its OAuth requests"
              description: "The error rate was high over the last hour and is still high. At this rate, the monthly error budget for 99.9% availability lasts two days at most."
              runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftErrorBudgetBurn.md
          - exp_labels: {severity: warning, job: keyraft}
            exp_annotations:
              summary: "Keyraft cluster  fails 10% of its OAuth requests"
              description: "The error rate was high over the last six hours and is still high. At this rate, the monthly error budget for 99.9% availability lasts five days at most."
              runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftErrorBudgetBurn.md

  - name: client errors and a few isolated failures do not trigger the error budget alert
    interval: 15s
    input_series:
      - {series: 'keyraft_http_requests_total{job="keyraft", instance="n1", route="/oauth2/token", method="POST", status="401"}', values: '0+900x1440'}
      - {series: 'keyraft_http_requests_total{job="keyraft", cluster="night", instance="n1", route="/oauth2/token", method="POST", status="503"}', values: '0+1x3 3x1436'}
      - {series: 'keyraft_http_requests_total{job="keyraft", instance="n1", route="/admin/v1/clients", method="GET", status="503"}', values: '0+900x1440'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 5h, exp_samples: []}

  - name: the cluster holds repeated elections
    interval: 15s
    input_series:
      - {series: 'keyraft_raft_term{job="keyraft", instance="n1"}', values: '3x10 4x10 5x10 6x10 7x30'}
    alert_rule_test:
      - {alertname: KeyraftLeaderFlapping, eval_time: 9m, exp_alerts: []}
      - alertname: KeyraftLeaderFlapping
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, job: keyraft}
            exp_annotations:
              summary: "Keyraft cluster  keeps changing leaders"
              description: "The cluster held 4 elections in 15 minutes. Each election pauses writes for up to two seconds."
              runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftLeaderFlapping.md

  - name: a process restarts repeatedly
    interval: 15s
    input_series:
      - {series: 'process_start_time_seconds{job="keyraft-gateway", instance="g1"}', values: '100x20 400x20 700x20 1000x20'}
      - {series: 'process_start_time_seconds{job="other", instance="g1"}', values: '100x20 400x20 700x20 1000x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 18m
        exp_samples:
          - {labels: 'ALERTS{alertname="KeyraftRestarts", alertstate="firing", job="keyraft-gateway", instance="g1", severity="warning"}', value: 1}

  - name: slow tokens, a slow disk, write timeouts and a lagging node trigger alerts
    interval: 15s
    input_series:
      - {series: 'keyraft_http_request_seconds_bucket{job="keyraft", instance="n1", route="/oauth2/token", method="POST", le="0.25"}', values: '0+90x120'}
      - {series: 'keyraft_http_request_seconds_bucket{job="keyraft", instance="n1", route="/oauth2/token", method="POST", le="0.5"}', values: '0+100x120'}
      - {series: 'keyraft_http_request_seconds_bucket{job="keyraft", instance="n1", route="/oauth2/token", method="POST", le="+Inf"}', values: '0+100x120'}
      - {series: 'keyraft_log_store_seconds_bucket{job="keyraft", instance="n1", op="store_logs", le="0.1024"}', values: '0+90x120'}
      - {series: 'keyraft_log_store_seconds_bucket{job="keyraft", instance="n1", op="store_logs", le="0.2048"}', values: '0+100x120'}
      - {series: 'keyraft_log_store_seconds_bucket{job="keyraft", instance="n1", op="store_logs", le="+Inf"}', values: '0+100x120'}
      - {series: 'keyraft_log_store_seconds_bucket{job="keyraft", instance="n2", op="get_log", le="0.1024"}', values: '0+90x120'}
      - {series: 'keyraft_log_store_seconds_bucket{job="keyraft", instance="n2", op="get_log", le="+Inf"}', values: '0+100x120'}
      - {series: 'keyraft_writes_given_up_total{job="keyraft", instance="n1", outcome="unknown"}', values: '0+3x120'}
      - {series: 'keyraft_proof_age_seconds{job="keyraft", instance="n3"}', values: '3.2x120'}
      - {series: 'keyraft_proof_age_seconds{job="keyraft", instance="n4"}', values: '-1x120'}
    promql_expr_test:
      - expr: 'count by (alertname, instance, outcome) (ALERTS{alertstate="firing"})'
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="KeyraftTokensSlow"}', value: 1}
          - {labels: '{alertname="KeyraftDiskSlow", instance="n1"}', value: 1}
          - {labels: '{alertname="KeyraftWritesGivenUp", outcome="unknown"}', value: 1}
          - {labels: '{alertname="KeyraftNodeBehind", instance="n3"}', value: 1}

  - name: three slow entries among many quick ones trigger an alert, but a single one does not
    interval: 1m
    input_series:
      - {series: 'keyraft_apply_seconds_count{job="keyraft", instance="n1"}', values: '0+1000x19 20001 21002 22003+1000x30'}
      - {series: 'keyraft_apply_seconds_bucket{job="keyraft", instance="n1", le="0.8192"}', values: '0+1000x52'}
      - {series: 'keyraft_apply_seconds_count{job="keyraft", instance="n2"}', values: '0+1000x19 20001+1000x32'}
      - {series: 'keyraft_apply_seconds_bucket{job="keyraft", instance="n2", le="0.8192"}', values: '0+1000x52'}
    promql_expr_test:
      - expr: 'count by (instance) (ALERTS{alertname="KeyraftApplySlow", alertstate="firing"})'
        eval_time: 25m
        exp_samples:
          - {labels: '{instance="n1"}', value: 1}
      - expr: 'count by (instance) (ALERTS{alertname="KeyraftApplySlow", alertstate="firing"})'
        eval_time: 45m
        exp_samples: []

  - name: only full or steadily filling disks trigger the disk alert
    interval: 1m
    input_series:
      - {series: 'keyraft_disk_size_bytes{job="keyraft", instance="full"}', values: '100e9x480'}
      - {series: 'keyraft_disk_free_bytes{job="keyraft", instance="full"}', values: '4e9x480'}
      - {series: 'keyraft_disk_size_bytes{job="keyraft", instance="filling"}', values: '100e9x480'}
      - {series: 'keyraft_disk_free_bytes{job="keyraft", instance="filling"}', values: '45e9-40e6x480'}
      - {series: 'keyraft_disk_size_bytes{job="keyraft", instance="new"}', values: '100e9x480'}
      - {series: 'keyraft_disk_free_bytes{job="keyraft", instance="new"}', values: '_x360 40e9-100e6x120'}
      - {series: 'keyraft_disk_size_bytes{job="keyraft", instance="roomy"}', values: '100e9x480'}
      - {series: 'keyraft_disk_free_bytes{job="keyraft", instance="roomy"}', values: '95e9-90e6x480'}
    promql_expr_test:
      - expr: 'count by (instance, severity) (ALERTS{alertname="KeyraftDiskFull", alertstate="firing"})'
        eval_time: 7h
        exp_samples:
          - {labels: '{instance="full", severity="critical"}', value: 1}
          - {labels: '{instance="full", severity="warning"}', value: 1}
          - {labels: '{instance="filling", severity="warning"}', value: 1}

  - name: failing snapshots trigger an alert, but a large state alone does not
    interval: 1m
    input_series:
      - {series: 'keyraft_log_since_snapshot_bytes{job="keyraft", instance="n1"}', values: '300e6x60'}
      - {series: 'keyraft_store_disk_bytes{job="keyraft", instance="n1"}', values: '50e6x60'}
      - {series: 'keyraft_log_since_snapshot_bytes{job="keyraft", instance="n2"}', values: '300e6x60'}
      - {series: 'keyraft_store_disk_bytes{job="keyraft", instance="n2"}', values: '900e6x60'}
    alert_rule_test:
      - alertname: KeyraftSnapshotsFail
        eval_time: 45m
        exp_alerts:
          - exp_labels: {severity: warning, job: keyraft, instance: n1}
            exp_annotations:
              summary: "Keyraft node n1 is not taking snapshots"
              description: "The Raft log has grown by 286.1MiB since the last snapshot. The log keeps growing until a snapshot succeeds."
              runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftSnapshotsFail.md

  - name: one disk at a watermark is a warning, and a majority is critical
    interval: 1m
    input_series:
      - {series: 'keyraft_disk_watermark{job="keyraft", instance="n1"}', values: '0x4 1x15'}
      - {series: 'keyraft_disk_quorum_watermark{job="keyraft", instance="n1"}', values: '0x9 1x10'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="KeyraftDiskReserve", severity="warning"}', value: 1}
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="KeyraftDiskReserve", severity="critical"}', value: 1}

  - name: an unreadable row triggers an alert, also if it was met before the first scrape
    interval: 1m
    input_series:
      - {series: 'keyraft_unreadable_rows_total{job="keyraft", instance="n1"}', values: '1x10'}
      - {series: 'keyraft_unreadable_rows_total{job="keyraft", instance="n2"}', values: '0x10'}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="KeyraftUnreadableRow", instance="n1"}', value: 1}

  - name: a repaired file triggers an alert
    interval: 1m
    input_series:
      - {series: 'keyraft_scrub_repairs_total{job="keyraft", instance="n1"}', values: '0x5 1x5'}
      - {series: 'keyraft_scrub_repairs_total{job="keyraft", instance="n2"}', values: '0x10'}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="KeyraftDamageRepaired", instance="n1"}', value: 1}

  - name: a lost history triggers one alert
    interval: 1m
    input_series:
      - {series: 'keyraft_history_lost{cluster="eu", job="keyraft", instance="n1"}', values: '0x5 1x5'}
      - {series: 'keyraft_history_lost{cluster="eu", job="keyraft", instance="n2"}', values: '0x5 1x5'}
    alert_rule_test:
      - alertname: KeyraftHistoryLost
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: eu, job: keyraft}
            exp_annotations:
              summary: "Keyraft cluster eu has lost acknowledged writes"
              description: "A gateway knew events that the cluster lacks. Revoked tokens may be active again."
              runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftHistoryLost.md

  - name: nodes of two clusters trigger an alert
    interval: 1m
    input_series:
      - {series: 'keyraft_cluster_info{cluster="eu", job="keyraft", instance="n1", cluster_id="a"}', values: '1x4 stale'}
      - {series: 'keyraft_cluster_info{cluster="eu", job="keyraft", instance="n1", cluster_id="b"}', values: '_x5 1x5'}
      - {series: 'keyraft_cluster_info{cluster="eu", job="keyraft", instance="n2", cluster_id="a"}', values: '1x10'}
      - {series: 'keyraft_cluster_info{cluster="us", job="keyraft", instance="n3", cluster_id="c"}', values: '1x10'}
    alert_rule_test:
      - alertname: KeyraftTwoClusters
        eval_time: 4m
      - alertname: KeyraftTwoClusters
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: eu, job: keyraft}
            exp_annotations:
              summary: "The nodes of Keyraft cluster eu form more than one cluster"
              description: "A node has probably lost its data folder, and has created a new cluster."
              runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftTwoClusters.md

  - name: data that was set aside triggers an alert
    interval: 1m
    input_series:
      - {series: 'keyraft_set_aside_folders{job="keyraft", instance="n1"}', values: '0x5 1x5'}
      - {series: 'keyraft_set_aside_folders{job="keyraft", instance="n2"}', values: '0x10'}
    alert_rule_test:
      - alertname: KeyraftDataSetAside
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, job: keyraft, instance: n1}
            exp_annotations:
              summary: "Keyraft node n1 has set its data aside"
              description: "The node's data was damaged or differed from the cluster's. Check whether the cluster has lost writes."
              runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftDataSetAside.md

  - name: a clock jump, an overdue rotation and an expiring certificate trigger alerts
    interval: 1m
    input_series:
      - {series: 'keyraft_clock_clamped_total{job="keyraft", instance="n1"}', values: '0x60 5x60'}
      - {series: 'keyraft_clock_clamped_total{job="keyraft", instance="n2"}', values: '0x60 5x60'}
      - {series: 'keyraft_clock_wrong{job="keyraft", instance="n1"}', values: '0x48 1 0x10 1x60'}
      - {series: 'keyraft_signing_key_overdue_seconds{job="keyraft", instance="n1", alg="ES256"}', values: '0x50 600+60x70'}
      - {series: 'keyraft_signing_key_overdue_seconds{job="keyraft", instance="n2", alg="ES256"}', values: '0x50 600+60x70'}
      - {series: 'keyraft_certificate_expiry_timestamp_seconds{job="keyraft", instance="n1", certificate="api"}', values: '864000x120'}
      - {series: 'keyraft_certificate_expiry_timestamp_seconds{job="keyraft", instance="n1", certificate="node"}', values: '6048000x120'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 49m, exp_samples: []}
      - expr: 'count by (alertname, alg, certificate) (ALERTS{alertstate="firing"})'
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="KeyraftClockJump"}', value: 1}
          - {labels: '{alertname="KeyraftClockWrong"}', value: 1}
          - {labels: '{alertname="KeyraftSigningKeyOverdue", alg="ES256"}', value: 1}
          - {labels: '{alertname="KeyraftCertificateExpires", certificate="api"}', value: 1}

  - name: a signer that is down or has lost a key triggers an alert, and a restart does not
    interval: 15s
    input_series:
      - {series: 'keyraft_signer_up{job="keyraft", instance="down", signer="hsm"}', values: '1x8 0x32'}
      - {series: 'keyraft_signer_up{job="keyraft", instance="restarted", signer="hsm"}', values: '1x18 0 1x20'}
      - {series: 'keyraft_signer_signatures_total{job="keyraft", instance="restarted", signer="hsm", result="failed"}', values: '0x18 9x21'}
      - {series: 'keyraft_signer_up{job="keyraft", instance="lost", signer="hsm"}', values: '1x40'}
      - {series: 'keyraft_signer_signatures_total{job="keyraft", instance="lost", signer="hsm", result="failed"}', values: '0x8 0+5x32'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 3m, exp_samples: []}
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="KeyraftSignerDown", instance="down"}', value: 1}
          - {labels: '{alertname="KeyraftSignerDown", instance="lost"}', value: 1}

  - name: outage mode lasts longer than an election
    interval: 5s
    input_series:
      - {series: 'keyraft_outage_tenants{job="keyraft", instance="far"}', values: '0x12 2x24'}
      - {series: 'keyraft_outage_tenants{job="keyraft", instance="electing"}', values: '0x22 2x1 0x12'}
      - {series: 'keyraft_gateway_outage_tenants{job="keyraft-gateway", instance="edge"}', values: '0x12 1x24'}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="KeyraftOutageMode", instance="far"}', value: 1}
          - {labels: '{alertname="KeyraftOutageMode", instance="edge"}', value: 1}

  - name: a slow leader keeps sending requests into outage mode
    interval: 5s
    input_series:
      - {series: 'keyraft_outage_requests_total{job="keyraft", instance="waiting"}', values: '0+3x36'}
      - {series: 'keyraft_outage_requests_total{job="keyraft", instance="electing"}', values: '0x22 9x14'}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 150s
        exp_samples:
          - {labels: '{alertname="KeyraftOutageMode", instance="waiting"}', value: 1}

  - name: gateways receive no updates
    interval: 5s
    input_series:
      - {series: 'up{job="keyraft-gateway", instance="gone"}', values: '0x60'}
      - {series: 'keyraft_gateway_max_staleness_seconds{job="keyraft-gateway", instance="closed"}', values: '30x60'}
      - {series: 'keyraft_gateway_head_age_seconds{job="keyraft-gateway", instance="closed"}', values: '0.3x12 0+5x47'}
      - {series: 'keyraft_gateway_refusing{job="keyraft-gateway", instance="closed"}', values: '0x18 1x41'}
      - {series: 'keyraft_gateway_max_staleness_seconds{job="keyraft-gateway", instance="open"}', values: '30x60'}
      - {series: 'keyraft_gateway_head_age_seconds{job="keyraft-gateway", instance="open"}', values: '0.3x12 0+5x47'}
      - {series: 'keyraft_gateway_refusing{job="keyraft-gateway", instance="open"}', values: '0x60'}
      - {series: 'keyraft_gateway_stale_decisions_total{job="keyraft-gateway", instance="open"}', values: '0x18 0+40x41'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 1m, exp_samples: []}
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="KeyraftGatewayDown", instance="gone"}', value: 1}
          - {labels: '{alertname="KeyraftGatewayBehind", instance="closed"}', value: 1}
          - {labels: '{alertname="KeyraftGatewayBehind", instance="open"}', value: 1}
          - {labels: '{alertname="KeyraftGatewayRefusing", instance="closed"}', value: 1}
          - {labels: '{alertname="KeyraftGatewayFailsOpen", instance="open"}', value: 1}

  - name: refreshes fail in one cluster, and only a few in the others
    interval: 15s
    input_series:
      - {series: 'keyraft_token_requests_total{job="keyraft", cluster="down", instance="a", grant="refresh_token", result="ok"}', values: '0+100x8 800x71'}
      - {series: 'keyraft_token_requests_total{job="keyraft", cluster="down", instance="a", grant="refresh_token", result="invalid_grant"}', values: '0x8 0+100x71'}
      - {series: 'keyraft_token_requests_total{job="keyraft", cluster="usual", instance="b", grant="refresh_token", result="ok"}', values: '0+100x80'}
      - {series: 'keyraft_token_requests_total{job="keyraft", cluster="usual", instance="b", grant="refresh_token", result="invalid_grant"}', values: '0+10x80'}
      - {series: 'keyraft_token_requests_total{job="keyraft", cluster="quiet", instance="c", grant="refresh_token", result="invalid_grant"}', values: '0+1x80'}
    promql_expr_test:
      - expr: 'count by (alertname, cluster) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="KeyraftRefreshesFail", cluster="down"}', value: 1}

  - name: one provider fails, and others only now and then
    interval: 15s
    input_series:
      - {series: 'keyraft_provider_logins_total{job="keyraft", instance="a", tenant="default", provider="down", result="ok"}', values: '50x80'}
      - {series: 'keyraft_provider_logins_total{job="keyraft", instance="a", tenant="default", provider="down", result="failed"}', values: '0+1x80'}
      - {series: 'keyraft_provider_logins_total{job="keyraft", instance="a", tenant="default", provider="usual", result="ok"}', values: '0+20x80'}
      - {series: 'keyraft_provider_logins_total{job="keyraft", instance="a", tenant="default", provider="usual", result="failed"}', values: '0+1x80'}
      - {series: 'keyraft_provider_logins_total{job="keyraft", instance="a", tenant="default", provider="quiet", result="ok"}', values: '0x80'}
      - {series: 'keyraft_provider_logins_total{job="keyraft", instance="a", tenant="default", provider="quiet", result="failed"}', values: '0x10 2x69'}
    promql_expr_test:
      - expr: 'count by (alertname, provider) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="KeyraftProviderFailing", provider="down"}', value: 1}

  - name: a comparison is overdue, and another is under way
    interval: 1m
    input_series:
      - {series: 'keyraft_scrub_comparison_delay_seconds{job="keyraft", instance="late"}', values: '86000+60x20'}
      - {series: 'keyraft_scrub_comparison_delay_seconds{job="keyraft", instance="reading"}', values: '14400+60x20'}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="KeyraftDataNotCompared", instance="late"}', value: 1}

  - name: one backend fails, and others only now and then
    interval: 15s
    input_series:
      - {series: 'keyraft_gateway_backend_seconds_count{job="keyraft-gateway", instance="edge", tenant="default", api="down"}', values: '0+30x80'}
      - {series: 'keyraft_gateway_backend_failures_total{job="keyraft-gateway", instance="edge", tenant="default", api="down"}', values: '0x8 0+30x71'}
      - {series: 'keyraft_gateway_backend_seconds_count{job="keyraft-gateway", instance="edge", tenant="default", api="flaky"}', values: '0+30x80'}
      - {series: 'keyraft_gateway_backend_failures_total{job="keyraft-gateway", instance="edge", tenant="default", api="flaky"}', values: '0+1x80'}
      - {series: 'keyraft_gateway_backend_seconds_count{job="keyraft-gateway", instance="edge", tenant="default", api="quiet"}', values: '0x20 2x59'}
      - {series: 'keyraft_gateway_backend_failures_total{job="keyraft-gateway", instance="edge", tenant="default", api="quiet"}', values: '0x20 2x59'}
      - {series: 'keyraft_gateway_backend_seconds_count{job="keyraft-gateway", instance="edge", tenant="default", api="idle"}', values: '7x80'}
      - {series: 'keyraft_gateway_backend_failures_total{job="keyraft-gateway", instance="edge", tenant="default", api="idle"}', values: '7x80'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 6m, exp_samples: []}
      - expr: 'count by (alertname, api) (ALERTS)'
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="KeyraftBackendFailing", api="down"}', value: 1}
    alert_rule_test:
      - alertname: KeyraftBackendFailing
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: keyraft-gateway, instance: edge, tenant: default, api: down}
            exp_annotations:
              summary: The backend of the API default/down is failing
              description: 100% of the calls that the gateway edge passes to it get a 5xx, or no complete answer.
              runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftBackendFailing.md
