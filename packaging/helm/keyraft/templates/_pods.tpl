{{/* What the pods of nodes and gateways share. It takes Values, the selector, and as pod the values that place them. */}}
{{- define "keyraft.podSpec" -}}
# Service links would add variables such as KEYRAFT_PORT, which look like settings.
enableServiceLinks: false
terminationGracePeriodSeconds: {{ add .Values.drain.delaySeconds .Values.drain.timeoutSeconds 10 }}
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- $pod := merge (pick .Values "imagePullSecrets") .pod }}
{{- range $key := list "serviceAccountName" "priorityClassName" "imagePullSecrets" "nodeSelector" "tolerations" }}
{{- with get $pod $key }}
{{- dict $key . | toYaml | nindent 0 }}
{{- end }}
{{- end }}
{{- with .pod.topologySpreadConstraints }}
# A constraint without a labelSelector would match no pod, and spread nothing.
topologySpreadConstraints:
  {{- $own := dict "labelSelector" (dict "matchLabels" $.selector) }}
  {{- range . }}
  {{- list (ternary . (merge (deepCopy .) $own) (hasKey . "labelSelector")) | toYaml | nindent 2 }}
  {{- end }}
{{- end }}
affinity:
  {{- if .pod.affinity }}
  {{- toYaml .pod.affinity | nindent 2 }}
  {{- else }}
  {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $.selector) }}
  podAntiAffinity:
    {{- if eq .pod.antiAffinity "required" }}
    requiredDuringSchedulingIgnoredDuringExecution:
      {{- list $term | toYaml | nindent 6 }}
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution:
      {{- list (dict "weight" 100 "podAffinityTerm" $term) | toYaml | nindent 6 }}
    {{- end }}
  {{- end }}
{{- end }}

{{/* What their containers share. */}}
{{- define "keyraft.container" -}}
{{- with .Values.image -}}
image: "{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}"
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  {{- toYaml .Values.securityContext | nindent 2 }}
{{- end }}

{{- define "keyraft.readyPath" -}}
"/readyz{{ if .Values.readyInOutage }}?allow=outage{{ end }}"
{{- end }}

{{/* A checksum of the settings that need a restart. */}}
{{- define "keyraft.checksum" -}}
{{ omit . "log_level" | toYaml | sha256sum | quote }}
{{- end }}

{{/* The StatefulSets: the voters, and the non-voters if there are any. Those inherit the values that they leave empty. */}}
{{- define "keyraft.nodeGroups" -}}
{{- $name := include "keyraft.name" . -}}
{{- $selector := include "keyraft.selector" . | fromYaml -}}
- name: {{ $name }}
  nonVoter: false
  selector: {{ set $selector "app.kubernetes.io/component" "voter" | toJson }}
  pod: {{ toJson .Values }}
{{- if .Values.nonVoters.replicas }}
{{- $pod := deepCopy .Values }}
{{- range $key, $value := .Values.nonVoters }}{{ if $value }}{{ $_ := set $pod $key $value }}{{ end }}{{ end }}
- name: {{ trunc 43 $name | trimSuffix "-" }}-nonvoter
  nonVoter: true
  selector: {{ set $selector "app.kubernetes.io/component" "nonvoter" | toJson }}
  pod: {{ toJson $pod }}
{{- end }}
{{- end }}

{{/* The API addresses of all nodes, voters first. */}}
{{- define "keyraft.peers" -}}
{{- range $group := include "keyraft.nodeGroups" . | fromYamlArray }}
{{- range until (int $group.pod.replicas) }}
- {{ $group.name }}-{{ . }}.{{ include "keyraft.podDomain" $ }}:{{ include "keyraft.apiPort" $ }}
{{- end }}
{{- end }}
{{- end }}
