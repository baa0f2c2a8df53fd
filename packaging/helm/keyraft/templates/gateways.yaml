{{- if .Values.gateways.enabled }}
{{- $g := .Values.gateways }}
{{- $name := printf "%s-gateway" (include "keyraft.name" .) }}
{{- $secret := required "set gateways.existingSecret to the name of a Secret with the key credential" $g.existingSecret }}
{{- $selector := include "keyraft.gatewaySelector" . | fromYaml }}
{{- $labels := merge (dict) $selector (include "keyraft.labels" . | fromYaml) }}
{{- $metadata := dict "metadata" (dict "name" $name "namespace" .Release.Namespace "labels" $labels) | toYaml }}
{{- $settings := include "keyraft.gatewaySettings" . | fromYaml }}
{{- $ports := dict }}
{{- range $port, $key := dict "validate" "listen" "http-ext-authz" "ext_authz_listen" "grpc-ext-authz" "ext_authz_grpc_listen" "proxy" "proxy_listen" }}
{{- with get $settings $key }}
{{- if not (regexMatch "^(0\\.0\\.0\\.0|\\[::\\])?:[1-9][0-9]*$" (toString .)) }}{{ fail (printf "write gateways.config.%s as \":PORT\"" $key) }}{{ end }}
{{- $_ := set $ports $port (splitList ":" . | last) }}
{{- end }}
{{- end }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty $settings.tls) }}
apiVersion: v1
kind: ConfigMap
{{ $metadata }}
data:
  gateway.yaml: |
    {{- toYaml $settings | nindent 4 }}
    nodes:
    {{- range include "keyraft.peers" . | fromYamlArray }}
    - {{ include "keyraft.scheme" $ }}://{{ . }}
    {{- end }}
---
apiVersion: v1
kind: Service
{{ $metadata }}
  {{- with $g.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  selector:
    {{- toYaml $selector | nindent 4 }}
  ports:
    {{- range $port, $number := $ports }}
    - { name: {{ $port }}, port: {{ $number }}, targetPort: {{ $port }} }
    {{- end }}
---
apiVersion: apps/v1
kind: Deployment
{{ $metadata }}
spec:
  replicas: {{ $g.replicas }}
  strategy:
    rollingUpdate: { maxUnavailable: 0 }
  selector:
    matchLabels:
      {{- toYaml $selector | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (dict) $labels $g.podLabels | toYaml | nindent 8 }}
      annotations:
        checksum/settings: {{ include "keyraft.checksum" $settings }}
        {{- with $g.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      {{- /* With "required", an update would need a spare machine. */}}
      {{- $pod := merge (dict "antiAffinity" "preferred") $g }}
      {{- include "keyraft.podSpec" (dict "Values" .Values "pod" $pod "selector" $selector) | nindent 6 }}
      containers:
        - name: gateway
          {{- include "keyraft.container" . | nindent 10 }}
          args: [gateway, --config, /etc/keyraft/config/gateway.yaml]
          {{- with $g.extraEnv }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            {{- range $port, $number := $ports }}
            - { name: {{ $port }}, containerPort: {{ $number }} }
            {{- end }}
          {{- /* No preStop: during shutdown_delay, the gateway itself is not ready, serves, and closes the connections that it answers on. */}}
          livenessProbe:
            httpGet: { path: /livez, port: validate, scheme: {{ $scheme }} }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: {{ include "keyraft.readyPath" . }}, port: validate, scheme: {{ $scheme }} }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          resources:
            {{- toYaml $g.resources | nindent 12 }}
          volumeMounts:
            - { name: cache, mountPath: /var/lib/keyraft }
            - { name: config, mountPath: /etc/keyraft/config, readOnly: true }
            - { name: secret, mountPath: /etc/keyraft/secret, readOnly: true }
            {{- if $g.caSecret }}
            - { name: nodes-ca, mountPath: /etc/keyraft/ca, readOnly: true }
            {{- end }}
            {{- with $g.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: cache
          emptyDir: {}
        - name: config
          configMap: { name: {{ $name }} }
        - name: secret
          secret: { secretName: {{ $secret | quote }}, defaultMode: 288, items: [{ key: credential, path: credential }] }
        {{- with $g.caSecret }}
        - name: nodes-ca
          secret: { secretName: {{ . | quote }}, defaultMode: 288, items: [{ key: ca.crt, path: ca.crt }] }
        {{- end }}
        {{- with $g.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- with $g.ingress }}
{{- if .enabled }}
{{- if not .hosts }}{{ fail "set gateways.ingress.hosts to the hosts of your APIs, such as [api.example.com]" }}{{ end }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
{{ $metadata }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .className }}
  ingressClassName: {{ . | quote }}
  {{- end }}
  {{- if .tlsSecret }}
  tls:
    - hosts: {{ toJson .hosts }}
      secretName: {{ .tlsSecret | quote }}
  {{- end }}
  rules:
    {{- range .hosts }}
    - host: {{ . | quote }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ $name }}
                port: { name: proxy }
    {{- end }}
{{- end }}
{{- end }}
{{- with .Values.networkPolicy }}
{{- if .enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ $metadata }}
spec:
  podSelector:
    matchLabels:
      {{- toYaml $selector | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    {{- if $ports.proxy }}
    - ports: [{ port: proxy }]
      {{- with .gatewayProxyFrom }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
    {{- with .gatewayChecksFrom }}
    - ports:
        {{- range $port, $_ := omit $ports "proxy" }}
        - { port: {{ $port }} }
        {{- end }}
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
    {{- with .opsFrom }}
    - ports: [{ port: validate }]
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
    {{- if $settings.gossip_addr }}
    - from:
        - podSelector: { matchLabels: {{ include "keyraft.selector" $ | fromYaml | toJson }} }
        - podSelector: { matchLabels: {{ toJson $selector }} }
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
