{{- if .Values.serviceMonitor.enabled }}
{{- $monitor := .Values.serviceMonitor }}
{{- if and .Values.networkPolicy.enabled (not .Values.networkPolicy.opsFrom) }}
{{- fail "name Prometheus in networkPolicy.opsFrom, or it cannot reach the metrics" }}
{{- end }}
{{- $jobs := dict "" (dict "port" "ops" "selector" (include "keyraft.selector" .)) }}
{{- if .Values.gateways.enabled }}
{{- $_ := set $jobs "-gateway" (dict "port" "validate" "selector" (include "keyraft.gatewaySelector" .) "tls" .Values.gateways.config.tls) }}
{{- end }}
{{- range $suffix, $job := $jobs }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "keyraft.name" $ }}{{ $suffix }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- merge (dict) $monitor.labels (include "keyraft.labels" $ | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- $job.selector | nindent 6 }}
  endpoints:
    - port: {{ $job.port }}
      interval: {{ $monitor.interval }}
      {{- if $job.tls }}
      scheme: https
      tlsConfig: {{ toJson $monitor.gatewayTLSConfig }}
      {{- end }}
      # Keyraft's alerts and dashboard rely on these labels.
      relabelings:
        - { action: replace, targetLabel: job, replacement: keyraft{{ $suffix }} }
        - { action: replace, targetLabel: cluster, replacement: {{ $monitor.cluster | default (printf "%s/%s" $.Release.Namespace $.Release.Name) | quote }} }
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- end }}
{{- end }}
