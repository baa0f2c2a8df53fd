{{- if .Values.ingress.enabled }}
{{- $host := (urlParse .Values.issuer).hostname }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "keyraft.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "keyraft.labels" . | nindent 4 }}
  {{- with .Values.ingress.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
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
