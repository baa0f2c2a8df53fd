# These alert rules depend on recording.yaml, so load both files.
# docs/operate/monitor.md describes the labels that the targets need.
#
# A critical alert should page someone: users are affected now, or will be after one more failure.
# A warning should be investigated on the same day.
groups:
  - name: keyraft-nodes
    rules:
      - alert: KeyraftNodeDown
        expr: up{job="keyraft"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Keyraft node {{ $labels.instance }} cannot be scraped"
          description: "Prometheus has been unable to reach {{ $labels.instance }} for two minutes. The cluster keeps working while a majority of voters is available."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftNodeDown.md

      - alert: KeyraftNodeNotReady
        expr: keyraft_ready == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Keyraft node {{ $labels.instance }} is not ready"
          description: "Node {{ $labels.instance }} has been unable to serve requests for two minutes. Its /readyz endpoint reports the reason."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftNodeNotReady.md

      - alert: KeyraftNodeBehind
        expr: keyraft_proof_age_seconds > 2
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Keyraft node {{ $labels.instance }} is falling behind the leader"
          description: "The node last confirmed that its data is current {{ $value | humanizeDuration }} ago. It stops issuing tokens after staleness_bound (default 5 s)."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftNodeBehind.md

      - alert: KeyraftNoLeader
        # The alert also fires if Prometheus cannot scrape any node of the cluster.
        expr: (sum by (cluster, job) (keyraft_leader) or 0 * count by (cluster, job) (up{job="keyraft"})) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Keyraft cluster {{ $labels.cluster }} has no leader"
          description: "The cluster has had no leader for 30 seconds. Writes, introspection, revocation and token requests fail with status 503."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftNoLeader.md

      - alert: KeyraftNoSpareVoter
        # With even fewer ready voters, KeyraftNoLeader fires instead. A cluster of two voters always needs both.
        expr: |
          cluster:keyraft_voters_ready:sum == floor(max by (cluster, job) (keyraft_voters) / 2) + 1
            and max by (cluster, job) (keyraft_voters) >= 2
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Keyraft cluster {{ $labels.cluster }} cannot survive another voter failure"
          description: "Only {{ $value }} voters are ready. If another voter fails, the cluster loses its quorum and stops accepting writes."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftNoSpareVoter.md

      - alert: KeyraftLeaderFlapping
        expr: max by (cluster, job) (max_over_time(keyraft_raft_term[15m]) - min_over_time(keyraft_raft_term[15m])) > 3
        labels: {severity: warning}
        annotations:
          summary: "Keyraft cluster {{ $labels.cluster }} keeps changing leaders"
          description: "The cluster held {{ $value }} elections in 15 minutes. Each election pauses writes for up to two seconds."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftLeaderFlapping.md

      - alert: KeyraftRestarts
        expr: changes(process_start_time_seconds{job=~"keyraft|keyraft-gateway"}[30m]) > 2
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps restarting"
          description: "The process restarted {{ $value }} times in 30 minutes. Read the last log line before each restart to find the reason."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftRestarts.md

  - name: keyraft-service
    rules:
      # These two rules fire if the error budget for 99.9% would last only two days or five days.
      - alert: KeyraftErrorBudgetBurn
        expr: |
          cluster:keyraft_oauth_failures:ratio_rate1h > 14.4 * 0.001
            and cluster:keyraft_oauth_failures:ratio_rate5m > 14.4 * 0.001
            and sum by (cluster, job) (increase(keyraft_http_requests_total{route=~"/oauth2/(token|introspect|revoke)", status=~"5.."}[1h])) > 10
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Keyraft cluster {{ $labels.cluster }} fails {{ $value | humanizePercentage }} of its OAuth requests"
          description: "The error rate was high over the last hour and is still high. At this rate, the monthly error budget for 99.9% availability lasts two days at most."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftErrorBudgetBurn.md

      - alert: KeyraftErrorBudgetBurn
        expr: |
          cluster:keyraft_oauth_failures:ratio_rate6h > 6 * 0.001
            and cluster:keyraft_oauth_failures:ratio_rate30m > 6 * 0.001
            and sum by (cluster, job) (increase(keyraft_http_requests_total{route=~"/oauth2/(token|introspect|revoke)", status=~"5.."}[6h])) > 10
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Keyraft cluster {{ $labels.cluster }} fails {{ $value | humanizePercentage }} of its OAuth requests"
          description: "The error rate was high over the last six hours and is still high. At this rate, the monthly error budget for 99.9% availability lasts five days at most."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftErrorBudgetBurn.md

      - alert: KeyraftTokensSlow
        expr: cluster:keyraft_http_request_seconds:p99_rate5m{route="/oauth2/token"} > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Keyraft cluster {{ $labels.cluster }} issues tokens slowly"
          description: "The 99th percentile of token request latency is {{ $value | humanizeDuration }}."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftTokensSlow.md

      - alert: KeyraftRefreshesFail
        # Some always fail, since tokens expire and users sign out. The second condition keeps a quiet cluster from firing.
        expr: |
          sum by (cluster, job) (rate(keyraft_token_requests_total{grant="refresh_token", result!="ok"}[5m]))
              / sum by (cluster, job) (rate(keyraft_token_requests_total{grant="refresh_token"}[5m])) > 0.25
            and sum by (cluster, job) (increase(keyraft_token_requests_total{grant="refresh_token", result!="ok"}[5m])) > 30
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Many refreshes fail in Keyraft cluster {{ $labels.cluster }}"
          description: "{{ $value | humanizePercentage }} of the refreshes fail, so users are signed out or must wait."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftRefreshesFail.md

      - alert: KeyraftProviderFailing
        expr: |
          sum by (cluster, job, tenant, provider) (rate(keyraft_provider_logins_total{result="failed"}[10m]))
              / sum by (cluster, job, tenant, provider) (rate(keyraft_provider_logins_total[10m])) > 0.25
            and sum by (cluster, job, tenant, provider) (increase(keyraft_provider_logins_total{result="failed"}[10m])) > 5
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Logins at the identity provider {{ $labels.tenant }}/{{ $labels.provider }} are failing"
          description: "{{ $value | humanizePercentage }} of its logins fail, because it is out of reach or its answers are not accepted."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftProviderFailing.md

      - alert: KeyraftWritesGivenUp
        expr: sum by (cluster, job, outcome) (rate(keyraft_writes_given_up_total[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Writes are timing out in Keyraft cluster {{ $labels.cluster }} ({{ $labels.outcome }})"
          description: "{{ $value | humanize }} writes per second exceed write_timeout, which affects revocations, opaque tokens and registrations. Writes with outcome=unknown may still be committed."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftWritesGivenUp.md

      - alert: KeyraftApplySlow
        # A percentile would hide a few slow entries among thousands of quick ones.
        expr: increase(keyraft_apply_seconds_count[15m]) - ignoring (le) increase(keyraft_apply_seconds_bucket{le="0.8192"}[15m]) > 2.5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Single changes hold up all writes at Keyraft node {{ $labels.instance }}"
          description: "{{ $value | humanize }} entries of the Raft log took more than 0.8 s each to apply in the last 15 minutes. The writes of all tenants wait meanwhile."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftApplySlow.md

      - alert: KeyraftSigningKeyOverdue
        expr: max by (cluster, job, alg) (keyraft_signing_key_overdue_seconds) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The rotation of {{ $labels.alg }} signing keys is overdue in Keyraft cluster {{ $labels.cluster }}"
          description: "The leader should have created or activated a new signing key {{ $value | humanizeDuration }} ago."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftSigningKeyOverdue.md

      - alert: KeyraftSignerDown
        expr: keyraft_signer_up == 0 or sum without (result) (rate(keyraft_signer_signatures_total{result="failed"}[1m])) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The signer {{ $labels.signer }} fails on Keyraft node {{ $labels.instance }}"
          description: "Requests that need a key in this signer's device get status 503. If the signer is OpenSSL, the node signs itself and needs more CPU time."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftSignerDown.md

  - name: keyraft-machines
    rules:
      - alert: KeyraftDiskSlow
        expr: instance:keyraft_log_store_sync_seconds:p999_rate5m > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of Keyraft node {{ $labels.instance }} is slow"
          description: "The 99.9th percentile of the Raft log sync time is {{ $value | humanizeDuration }}. Syncs that exceed a tenth of raft.heartbeat_timeout can trigger elections."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftDiskSlow.md

      - alert: KeyraftDiskFull
        # The prediction applies only to nodes with at least five hours of data.
        expr: |
          keyraft_disk_free_bytes / keyraft_disk_size_bytes < 0.15
            or (keyraft_disk_free_bytes / keyraft_disk_size_bytes < 0.5
              and predict_linear(keyraft_disk_free_bytes[6h], 24 * 3600) < 0
              and keyraft_disk_free_bytes offset 5h)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The disk of Keyraft node {{ $labels.instance }} is filling up"
          description: "The disk has {{ $value | humanizePercentage }} free space. Free space is below 15%, or the last six hours predict a full disk within a day."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftDiskFull.md

      - alert: KeyraftDiskFull
        expr: keyraft_disk_free_bytes / keyraft_disk_size_bytes < 0.05
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of Keyraft node {{ $labels.instance }} is nearly full"
          description: "The disk has {{ $value | humanizePercentage }} free space. The node exits if a disk write fails."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftDiskFull.md

      - alert: KeyraftDiskReserve
        expr: keyraft_disk_watermark > 0 and keyraft_disk_quorum_watermark == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Keyraft node {{ $labels.instance }} refuses writes for lack of disk space"
          description: "The node's disk is at watermark {{ $value }} of 2. The other nodes still accept writes."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftDiskReserve.md

      - alert: KeyraftDiskReserve
        expr: max by (cluster, job) (keyraft_disk_quorum_watermark) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Keyraft cluster {{ $labels.cluster }} refuses writes for lack of disk space"
          description: "The disks that a commit needs are at watermark {{ $value }} of 2. Logins fail, and at watermark 2 revocations fail too."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftDiskReserve.md

      - alert: KeyraftOutageMode
        # The last part finds a node whose leader answers, but too slowly for its requests.
        expr: >-
          keyraft_outage_tenants > 0 or keyraft_gateway_outage_tenants > 0
          or (increase(keyraft_outage_requests_total[1m]) > 0 and increase(keyraft_outage_requests_total[1m] offset 1m) > 0)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} serves in outage mode"
          description: "It reaches no leader in time, and can miss revocations. It stops when the tenants' bounds end."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftOutageMode.md

      - alert: KeyraftHistoryLost
        expr: max by (cluster, job) (keyraft_history_lost) > 0
        labels: {severity: critical}
        annotations:
          summary: "Keyraft cluster {{ $labels.cluster }} has lost acknowledged writes"
          description: "A gateway knew events that the cluster lacks. Revoked tokens may be active again."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftHistoryLost.md

      - alert: KeyraftTwoClusters
        expr: count by (cluster, job) (count by (cluster, job, cluster_id) (keyraft_cluster_info)) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The nodes of Keyraft cluster {{ $labels.cluster }} form more than one cluster"
          description: "A node has probably lost its data folder, and has created a new cluster."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftTwoClusters.md

      - alert: KeyraftDataSetAside
        expr: keyraft_set_aside_folders > 0
        labels: {severity: warning}
        annotations:
          summary: "Keyraft node {{ $labels.instance }} has set its data aside"
          description: "The node's data was damaged or differed from the cluster's. Check whether the cluster has lost writes."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftDataSetAside.md

      - alert: KeyraftUnreadableRow
        expr: keyraft_unreadable_rows_total > 0
        labels: {severity: critical}
        annotations:
          summary: "Keyraft node {{ $labels.instance }} has a row that it cannot read"
          description: "Every request that needs this row fails at this node."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftUnreadableRow.md

      - alert: KeyraftDamageRepaired
        expr: increase(keyraft_scrub_repairs_total[6h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Keyraft node {{ $labels.instance }} has replaced a damaged or deleted file"
          description: "The node works, but its disk may be failing, or something deletes files in its data folder."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftDamageRepaired.md

      - alert: KeyraftDataNotCompared
        # The largest clusters compare every 16 hours, so this allows one comparison to be missed.
        expr: keyraft_scrub_comparison_delay_seconds > 24 * 3600
        labels: {severity: warning}
        annotations:
          summary: "Keyraft node {{ $labels.instance }} has not compared its data with the voters"
          description: "A comparison has been due for {{ $value | humanizeDuration }}, so a row that differs would go unnoticed."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftDataNotCompared.md

      - alert: KeyraftSnapshotsFail
        # A snapshot is due at raft.snapshot_log (16 MiB), and below feature level 3 at half the state size if that is more.
        expr: |
          keyraft_log_since_snapshot_bytes > 268435456
            and (keyraft_log_since_snapshot_bytes > 2 * keyraft_store_disk_bytes or keyraft_feature_level >= 3)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Keyraft node {{ $labels.instance }} is not taking snapshots"
          description: "The Raft log has grown by {{ $value | humanize1024 }}B since the last snapshot. The log keeps growing until a snapshot succeeds."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftSnapshotsFail.md

      - alert: KeyraftClockJump
        expr: max by (cluster, job) (increase(keyraft_clock_clamped_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "The time jumped forward in Keyraft cluster {{ $labels.cluster }}"
          description: "In the last 15 minutes, {{ $value | humanize }} Raft log entries had a timestamp too far in the future. Check the clocks of the voters."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftClockJump.md

      - alert: KeyraftClockWrong
        expr: keyraft_clock_wrong == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The time is wrong on Keyraft node {{ $labels.instance }}"
          description: "The node serves no requests, because its clock or the cluster time differs from the clocks of most voters."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftClockWrong.md

      - alert: KeyraftCertificateExpires
        expr: keyraft_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires soon"
          description: "The certificate expires in {{ $value | humanizeDuration }}."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftCertificateExpires.md

      - alert: KeyraftNoBackup
        expr: min by (cluster, job) (keyraft_backup_age_seconds) > 2 * max by (cluster, job) (keyraft_backup_interval_seconds)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Keyraft cluster {{ $labels.cluster }} has no recent backup"
          description: "No backup was stored and verified for {{ $value | humanizeDuration }}."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftNoBackup.md

      - alert: KeyraftSilentCopy
        expr: max by (cluster, job) (keyraft_silent_copy) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Keyraft cluster {{ $labels.cluster }} is a silent copy"
          description: "It was restored from another cluster's backup, and neither sends webhooks nor reads signals."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftSilentCopy.md

  - name: keyraft-gateways
    rules:
      - alert: KeyraftGatewayDown
        expr: up{job="keyraft-gateway"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Keyraft gateway {{ $labels.instance }} cannot be scraped"
          description: "Prometheus has been unable to reach the gateway for two minutes. Proxies that use this gateway may be unable to validate tokens."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftGatewayDown.md

      - alert: KeyraftGatewayRefusing
        expr: keyraft_gateway_refusing == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Keyraft gateway {{ $labels.instance }} is rejecting every token"
          description: "The gateway is failing closed. Its revocation data is older than max_staleness, or it has never synchronized."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftGatewayRefusing.md

      - alert: KeyraftGatewayFailsOpen
        expr: increase(keyraft_gateway_stale_decisions_total[5m]) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Keyraft gateway {{ $labels.instance }} may be accepting revoked tokens"
          description: "In the last 5 minutes, the gateway validated {{ $value | humanize }} tokens with outdated revocation data (fail_mode: open)."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftGatewayFailsOpen.md

      - alert: KeyraftGatewayBehind
        # A gateway polls several times per second, so this age means that many polls have failed.
        # The rule has no "for" clause, so that it fires before KeyraftGatewayRefusing.
        expr: keyraft_gateway_head_age_seconds > keyraft_gateway_max_staleness_seconds / 2
        labels: {severity: warning}
        annotations:
          summary: "Keyraft gateway {{ $labels.instance }} is not receiving updates"
          description: "The gateway's revocation data is {{ $value | humanizeDuration }} old. The gateway applies its fail_mode when the age reaches max_staleness."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftGatewayBehind.md

      - alert: KeyraftBackendFailing
        # Each gateway counts by itself, since one may be cut off from a backend that the others reach.
        # The second condition keeps a few failures of a quiet API from firing.
        expr: |
          rate(keyraft_gateway_backend_failures_total[5m]) / rate(keyraft_gateway_backend_seconds_count[5m]) > 0.1
            and increase(keyraft_gateway_backend_failures_total[5m]) > 3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The backend of the API {{ $labels.tenant }}/{{ $labels.api }} is failing"
          description: "{{ $value | humanizePercentage }} of the calls that the gateway {{ $labels.instance }} passes to it get a 5xx, or no complete answer."
          runbook_url: https://github.com/keyraft/keyraft/blob/main/docs/operate/runbooks/KeyraftBackendFailing.md
