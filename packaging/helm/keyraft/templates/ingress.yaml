{{- if .Values.ingress.enabled }}
{{- $host := (urlParse .Values.issuer).hostname }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "keyraft.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "keyraft.labels" . | nindent 4 }}
  {{- /* By default, ingress-nginx refuses a restore of over 1 MiB, ends it after 60 s of silence, and has no room for a login's headers. */}}
  {{- $defaults := dict "proxy-body-size" "0" "proxy-request-buffering" "off" "proxy-read-timeout" "660" "proxy-buffer-size" "16k" "proxy-busy-buffers-size" "32k" }}
  {{- if .Values.tls.existingSecret }}
  {{- $_ := set $defaults "backend-protocol" "HTTPS" }}
  {{- end }}
  {{- $annotations := dict }}
  {{- range $key, $value := $defaults }}
  {{- $_ := set $annotations (print "nginx.ingress.kubernetes.io/" $key) $value }}
  {{- end }}
  annotations:
    {{- mergeOverwrite $annotations .Values.ingress.annotations | toYaml | nindent 4 }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . | quote }}
  {{- end }}
  {{- with .Values.ingress.tlsSecret }}
  tls:
    - hosts: [{{ $host | quote }}]
      secretName: {{ . | quote }}
  {{- end }}
  rules:
    - host: {{ $host | quote }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ include "keyraft.name" . }}
                port: { name: {{ include "keyraft.scheme" . }} }
{{- end }}
