# Clients use this Service. It leads only to ready pods.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "keyraft.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "keyraft.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "keyraft.selector" . | nindent 4 }}
  ports:
    - name: {{ include "keyraft.scheme" . }}
      port: {{ include "keyraft.servicePort" . }}
      targetPort: api
---
# This Service gives each pod its DNS name. Pods must find each other before they can become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "keyraft.name" . }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "keyraft.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "keyraft.selector" . | nindent 4 }}
  ports:
    - { name: api, port: {{ include "keyraft.apiPort" . }}, targetPort: api }
    - { name: cluster, port: 9764, targetPort: cluster }
    - { name: ops, port: 9767, targetPort: ops }
