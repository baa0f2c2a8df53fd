{{- if .Values.podDisruptionBudget.enabled }}
{{- /* Each kind of pod has its own budget, so that a missing non-voter does not hold a voter back. */}}
{{- $groups := include "keyraft.nodeGroups" . | fromYamlArray }}
{{- if .Values.gateways.enabled }}
{{- $groups = append $groups (dict "name" (printf "%s-gateway" (include "keyraft.name" .)) "selector" (include "keyraft.gatewaySelector" . | fromYaml)) }}
{{- end }}
{{- range $groups }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "keyraft.labels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- toYaml .selector | nindent 6 }}
{{- end }}
{{- end }}
