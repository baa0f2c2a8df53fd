{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "keyraft.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "keyraft.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "keyraft.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # Clients and gateways.
    - ports:
        - { port: api }
        - { port: 9766 }
        - { port: 9766, protocol: UDP }
    - from:
        - podSelector:
            matchLabels:
              {{- include "keyraft.selector" . | nindent 14 }}
    {{- with .Values.networkPolicy.opsFrom }}
    - ports: [{ port: ops }]
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
