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
    {{- include "keyraft.peers" . | trim | nindent 4 }}
