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

{{- define "keyraft.gatewaySelector" -}}
app.kubernetes.io/name: keyraft-gateway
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

{{- define "keyraft.servicePort" -}}
{{ .Values.service.port | default (ternary 80 443 (empty .Values.tls.existingSecret)) }}
{{- end }}

{{- define "keyraft.scheme" -}}
{{ if .Values.tls.existingSecret }}https{{ else }}http{{ end }}
{{- end }}

{{/* The settings that all nodes share, without the peers. */}}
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
  "shutdown_delay" (printf "%ds" (int .Values.drain.delaySeconds))
  "shutdown_timeout" (printf "%ds" (int .Values.drain.timeoutSeconds))
  "seal" (dict "key_env" "SEALING_KEY") -}}
{{- with .Values.seal -}}
{{- if and .keyFile .keyExec }}{{ fail "set only one of seal.keyFile and seal.keyExec" }}{{ end -}}
{{- with .keyFile }}{{ $_ := set $own "seal" (dict "key_file" .) }}{{ end -}}
{{- with .keyExec }}{{ $_ := set $own "seal" (dict "key_exec" .) }}{{ end -}}
{{- end -}}
{{- range $key, $value := pick .Values "region" "timing" }}{{ if $value }}{{ $_ := set $own $key $value }}{{ end }}{{ end -}}
{{- with .Values.backup -}}
{{- if and .existingClaim (not (hasPrefix "/" .to)) }}{{ fail "set backup.to to the folder at which backup.existingClaim is mounted, such as /backups" }}{{ end -}}
{{- if and (hasPrefix "/" .to) (not (or .existingClaim $.Values.extraVolumeMounts)) }}{{ fail "set backup.existingClaim, because a folder needs a volume" }}{{ end -}}
{{- if and .existingSecret (not .to) }}{{ fail "set backup.to, such as s3://BUCKET/PATH" }}{{ end -}}
{{- $_ := set $own "backup" (pick . "to" "every" "keep") -}}
{{- end -}}
{{- range concat (keys $own) (list "peers" "bootstrap" "join" "dev" "node_id" "non_voter") -}}
{{- if hasKey $.Values.config . }}{{ fail (printf "remove config.%s, because the chart decides this setting" .) }}{{ end -}}
{{- end -}}
{{- if .Values.tls.existingSecret -}}
{{- $_ := set $own "tls" (dict "cert_file" "/etc/keyraft/tls/tls.crt" "key_file" "/etc/keyraft/tls/tls.key") -}}
{{- end -}}
{{- mergeOverwrite (deepCopy .Values.config) $own | toYaml -}}
{{- end }}

{{/* The settings of the gateways, without the nodes. */}}
{{- define "keyraft.gatewaySettings" -}}
{{- $g := .Values.gateways -}}
{{- $own := dict
  "listen" ":9768"
  "credential_file" "/etc/keyraft/secret/credential"
  "cache_file" "/var/lib/keyraft/cache"
  "shutdown_delay" (printf "%ds" (int .Values.drain.delaySeconds))
  "shutdown_timeout" (printf "%ds" (int .Values.drain.timeoutSeconds)) -}}
{{- if $g.caSecret }}{{ $_ := set $own "cacert" "/etc/keyraft/ca/ca.crt" }}{{ end -}}
{{- with $g.region | default .Values.region }}{{ $_ := set $own "region" . }}{{ end -}}
{{- range concat (keys $own) (list "nodes" "name") -}}
{{- if hasKey $g.config . }}{{ fail (printf "remove gateways.config.%s, because the chart decides this setting" .) }}{{ end -}}
{{- end -}}
{{- $defaults := ternary (dict "proxy_listen" ":8080" "trusted_hops" 2) (dict) (or $g.httpRoute.enabled $g.ingress.enabled) -}}
{{- mergeOverwrite $defaults (deepCopy $g.config) $own | toYaml -}}
{{- end }}
