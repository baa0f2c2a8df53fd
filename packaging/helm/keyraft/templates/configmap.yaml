apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "keyraft.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "keyraft.labels" . | nindent 4 }}
data:
  keyraft.yaml: |
    {{- include "keyraft.settings" . | nindent 4 }}
    peers:
    {{- range until (int .Values.replicas) }}
    - {{ include "keyraft.name" $ }}-{{ . }}.{{ include "keyraft.podDomain" $ }}:{{ include "keyraft.apiPort" $ }}
    {{- end }}
