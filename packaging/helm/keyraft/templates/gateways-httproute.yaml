{{- if and .Values.gateways.enabled .Values.gateways.httpRoute.enabled }}
{{- $route := .Values.gateways.httpRoute }}
{{- if not $route.hostnames }}{{ fail "set gateways.httpRoute.hostnames to the hosts of your APIs, such as [api.example.com]" }}{{ end }}
{{- $name := printf "%s-gateway" (include "keyraft.name" .) }}
{{- $settings := include "keyraft.gatewaySettings" . | fromYaml }}
{{- $port := required "remove gateways.config.proxy_listen, or write it as \":PORT\"" $settings.proxy_listen | toString | splitList ":" | last }}
{{- $rules := list (dict "service" $name "port" $port) }}
{{- if $settings.tls }}
{{- /* With TLS, a Gateway speaks HTTP/2 to the pods, as gRPC needs. WebSockets need HTTP/1.1, so they get a Service that says so. */}}
{{- $sockets := print $name "-ws" }}
{{- $handshake := dict "headers" (list (dict "name" "Sec-WebSocket-Version" "value" "13")) }}
{{- $rules = prepend $rules (dict "service" $sockets "port" $port "matches" (list $handshake)) }}
{{- $hostname := $route.backendTLS.hostname }}
{{- range $route.hostnames }}{{ if not (or $hostname (hasPrefix "*" .)) }}{{ $hostname = . }}{{ end }}{{ end }}
{{- if not $hostname }}{{ fail "set gateways.httpRoute.backendTLS.hostname to a name in the gateways' certificate" }}{{ end }}
apiVersion: v1
kind: Service
{{ include "keyraft.routeMetadata" (dict "root" . "name" $sockets) }}
spec:
  selector:
    {{- include "keyraft.gatewaySelector" . | nindent 4 }}
  ports:
    - { name: proxy, port: {{ $port }}, targetPort: proxy, appProtocol: kubernetes.io/wss }
{{- range list $name $sockets }}
---
{{ include "keyraft.backendTLSPolicy" (dict "root" $ "service" . "port" "proxy" "hostname" $hostname "tls" $route.backendTLS) }}
{{- end }}
---
{{- end }}
{{ include "keyraft.httpRoute" (dict "root" . "key" "gateways.httpRoute" "route" $route "name" $name "hostnames" $route.hostnames "rules" $rules) }}
{{- if $route.envoyGatewayPolicy }}
{{- /* A policy must lie in the namespace of its targets. */}}
{{- $targets := dict }}
{{- range $route.parentRefs }}
{{- $namespace := .namespace | default $.Release.Namespace }}
{{- $target := merge (pick . "group" "kind" "name" "sectionName") (dict "group" "gateway.networking.k8s.io" "kind" "Gateway") }}
{{- $_ := set $targets $namespace (append (get $targets $namespace | default list) $target | uniq) }}
{{- end }}
{{- range $namespace, $refs := $targets }}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
{{ include "keyraft.routeMetadata" (dict "root" $ "name" (printf "%s.%s" $name $.Release.Namespace) "namespace" $namespace) }}
spec:
  targetRefs:
    {{- toYaml $refs | nindent 4 }}
  # The gateways themselves refuse a path or a header that is ambiguous.
  path:
    escapedSlashesAction: KeepUnchanged
    disableMergeSlashes: true
  headers:
    withUnderscoresAction: Allow
{{- end }}
{{- end }}
{{- end }}
