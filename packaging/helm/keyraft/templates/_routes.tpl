{{/* The metadata of an object of a route. It takes root, a name, and optionally annotations and another namespace. */}}
{{- define "keyraft.routeMetadata" -}}
metadata:
  name: {{ .name }}
  namespace: {{ .namespace | default .root.Release.Namespace | quote }}
  labels:
    {{- include "keyraft.labels" .root | nindent 4 }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}

{{/* An HTTPRoute. It takes root, a name, hostnames, rules with their matches and backend, and as route its values, which stand at key. */}}
{{- define "keyraft.httpRoute" -}}
{{- if not .route.parentRefs }}{{ fail (printf "set %s.parentRefs to your Gateway, such as [{name: public, namespace: infra}]" .key) }}{{ end -}}
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
{{ include "keyraft.routeMetadata" (dict "root" .root "name" .name "annotations" .route.annotations) }}
spec:
  parentRefs:
    {{- toYaml .route.parentRefs | nindent 4 }}
  hostnames: {{ toJson .hostnames }}
  rules:
    {{- range .rules }}
    - matches:
        {{- .matches | default (list (dict "path" (dict "type" "PathPrefix" "value" "/"))) | toYaml | nindent 8 }}
      backendRefs:
        - { name: {{ .service }}, port: {{ .port }} }
      {{- with $.route.timeout }}
      timeouts: { request: {{ quote . }} }
      {{- end }}
    {{- end }}
{{- end }}

{{/* A BackendTLSPolicy. It takes root, a service and the name of its port, the default hostname, and as tls the values of backendTLS. */}}
{{- define "keyraft.backendTLSPolicy" -}}
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
{{ include "keyraft.routeMetadata" (dict "root" .root "name" .service) }}
spec:
  targetRefs:
    - { group: "", kind: Service, name: {{ .service }}, sectionName: {{ .port }} }
  validation:
    hostname: {{ .tls.hostname | default .hostname | quote }}
    {{- with .tls.caCertificateRefs }}
    caCertificateRefs:
      {{- range . }}
      - {{ merge (deepCopy .) (dict "group" "" "kind" "ConfigMap") | toJson }}
      {{- end }}
    {{- else }}
    wellKnownCACertificates: System
    {{- end }}
{{- end }}
