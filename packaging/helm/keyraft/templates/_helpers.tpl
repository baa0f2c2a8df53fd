{{/* The name of all objects. A pod's name is its node ID, so the name has no dot and leaves room for suffixes. */}}
{{- define "keyraft.name" -}}
{{- $name := ternary .Release.Name (printf "%s-keyraft" .Release.Name) (contains "keyraft" .Release.Name) -}}
{{- if regexMatch "^[0-9]" $name }}{{ $name = printf "keyraft-%s" .Release.Name }}{{ end -}}{{/* a Service's name starts with a letter */}}
{{- default $name .Values.fullnameOverride | replace "." "-" | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "keyraft.selector" -}}
app.kubernetes.io/name: keyraft
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "keyraft.labels" -}}
{{ include "keyraft.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The DNS domain in which each pod has its own name. */}}
{{- define "keyraft.podDomain" -}}
{{ include "keyraft.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "keyraft.apiPort" -}}
{{ if .Values.tls.existingSecret }}9443{{ else }}9763{{ end }}
{{- end }}

{{- define "keyraft.scheme" -}}
{{ if .Values.tls.existingSecret }}https{{ else }}http{{ end }}
{{- end }}

{{/* The settings that all pods share, without the peers. A change restarts the pods. */}}
{{- define "keyraft.settings" -}}
{{- $own := dict
  "issuer" (required "set issuer to the URL at which clients reach Keyraft, such as https://login.example.com" .Values.issuer)
  "data_dir" "/var/lib/keyraft/data"
  "admin_token_file" "/var/lib/keyraft/admin.token"
  "join_secret_file" "/etc/keyraft/secret/join-secret"
  "api_addr" (printf ":%s" (include "keyraft.apiPort" .))
  "cluster_addr" ":9764"
  "gossip_addr" "0.0.0.0:9765"
  "gateway_gossip_addr" "0.0.0.0:9766"
  "ops_addr" ":9767"
  "shutdown_timeout" (printf "%ds" (int .Values.drain.timeoutSeconds))
  "seal" (dict "key_env" "SEALING_KEY") -}}
{{- range concat (keys $own) (list "peers" "bootstrap" "join" "dev" "node_id") -}}
{{- if hasKey $.Values.config . }}{{ fail (printf "remove config.%s, because the chart decides this setting" .) }}{{ end -}}
{{- end -}}
{{- if .Values.tls.existingSecret -}}
{{- $_ := set $own "tls" (dict "cert_file" "/etc/keyraft/tls/tls.crt" "key_file" "/etc/keyraft/tls/tls.key") -}}
{{- end -}}
{{- mergeOverwrite (deepCopy .Values.config) $own | toYaml -}}
{{- end }}
