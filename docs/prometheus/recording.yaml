# Both alerts.yaml and the dashboard depend on these recording rules.
# Use the job label "keyraft" for nodes and "keyraft-gateway" for gateways.
# If you run several clusters, also give each target a "cluster" label (docs/operate/monitor.md).
groups:
  - name: keyraft-recording
    rules:
      # These rules record the share of OAuth requests that failed with a 5xx status, including 503.
      - record: cluster:keyraft_oauth_failures:ratio_rate5m
        expr: |
          sum by (cluster, job) (rate(keyraft_http_requests_total{route=~"/oauth2/(token|introspect|revoke)", status=~"5.."}[5m]))
            / sum by (cluster, job) (rate(keyraft_http_requests_total{route=~"/oauth2/(token|introspect|revoke)"}[5m]))
      - record: cluster:keyraft_oauth_failures:ratio_rate30m
        expr: |
          sum by (cluster, job) (rate(keyraft_http_requests_total{route=~"/oauth2/(token|introspect|revoke)", status=~"5.."}[30m]))
            / sum by (cluster, job) (rate(keyraft_http_requests_total{route=~"/oauth2/(token|introspect|revoke)"}[30m]))
      - record: cluster:keyraft_oauth_failures:ratio_rate1h
        expr: |
          sum by (cluster, job) (rate(keyraft_http_requests_total{route=~"/oauth2/(token|introspect|revoke)", status=~"5.."}[1h]))
            / sum by (cluster, job) (rate(keyraft_http_requests_total{route=~"/oauth2/(token|introspect|revoke)"}[1h]))
      - record: cluster:keyraft_oauth_failures:ratio_rate6h
        expr: |
          sum by (cluster, job) (rate(keyraft_http_requests_total{route=~"/oauth2/(token|introspect|revoke)", status=~"5.."}[6h]))
            / sum by (cluster, job) (rate(keyraft_http_requests_total{route=~"/oauth2/(token|introspect|revoke)"}[6h]))

      - record: cluster:keyraft_http_request_seconds:p50_rate5m
        expr: histogram_quantile(0.5, sum by (cluster, job, route, le) (rate(keyraft_http_request_seconds_bucket[5m])))
      - record: cluster:keyraft_http_request_seconds:p99_rate5m
        expr: histogram_quantile(0.99, sum by (cluster, job, route, le) (rate(keyraft_http_request_seconds_bucket[5m])))

      - record: cluster:keyraft_raft_commit_seconds:p50_rate5m
        expr: histogram_quantile(0.5, sum by (cluster, job, le) (rate(keyraft_raft_commit_seconds_bucket[5m])))
      - record: cluster:keyraft_raft_commit_seconds:p99_rate5m
        expr: histogram_quantile(0.99, sum by (cluster, job, le) (rate(keyraft_raft_commit_seconds_bucket[5m])))

      # Every commit waits for a disk sync of the Raft log.
      - record: instance:keyraft_log_store_sync_seconds:p999_rate5m
        expr: histogram_quantile(0.999, sum by (cluster, job, instance, le) (rate(keyraft_log_store_seconds_bucket{op="store_logs"}[5m])))

      - record: cluster:keyraft_voters_ready:sum
        expr: sum by (cluster, job) (keyraft_ready * keyraft_voter)

      # This rule records the hit ratio of each gateway's decision cache.
      - record: instance:keyraft_gateway_cache_hits:ratio_rate5m
        expr: |
          1 - rate(keyraft_gateway_cache_misses_total[5m])
            / (rate(keyraft_gateway_accepted_total[5m])
              + sum without (reason) (rate(keyraft_gateway_refused_total{reason!~"no_token|bad_scheme|not_synced|stale|unknown_api"}[5m])))
