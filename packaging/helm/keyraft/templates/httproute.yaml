{{- if .Values.httpRoute.enabled }}
{{- $route := .Values.httpRoute }}
{{- $name := include "keyraft.name" . }}
{{- $issuer := urlParse .Values.issuer }}
{{- $rule := dict "service" $name "port" (include "keyraft.servicePort" .) }}
{{- $shared := dict "root" . "key" "httpRoute" "route" $route }}
{{- /* An issuer with a path leaves the rest of its host to others. Only the metadata of RFC 8414 lies outside that path. */}}
{{- $matches := list }}
{{- with trimSuffix "/" $issuer.path }}
{{- range list . (print "/.well-known/oauth-authorization-server" .) }}
{{- $matches = append $matches (dict "path" (dict "type" "PathPrefix" "value" .)) }}
{{- end }}
{{- end }}
{{- $rules := list (merge (dict "matches" $matches) $rule) }}
{{ include "keyraft.httpRoute" (merge (dict "name" $name "hostnames" (list (lower $issuer.hostname)) "rules" $rules) $shared) }}
{{- with $route.tenantHostnames }}
---
{{ include "keyraft.httpRoute" (merge (dict "name" (print $name "-tenants") "hostnames" . "rules" (list $rule)) $shared) }}
{{- end }}
{{- if .Values.tls.existingSecret }}
---
{{ include "keyraft.backendTLSPolicy" (dict "root" . "service" $name "port" "https" "hostname" (lower $issuer.hostname) "tls" $route.backendTLS) }}
{{- end }}
{{- end }}
