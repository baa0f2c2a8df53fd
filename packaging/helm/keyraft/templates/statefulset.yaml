{{- $secret := required "set existingSecret to the name of a Secret with the keys join-secret and seal-key" .Values.existingSecret }}
{{- range $group := include "keyraft.nodeGroups" . | fromYamlArray }}
{{- with $ }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $group.name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "keyraft.labels" . | nindent 4 }}
spec:
  serviceName: {{ include "keyraft.name" . }}-nodes
  replicas: {{ $group.pod.replicas }}
  # No pod is ready without a majority, so the pods must not wait for each other. Updates still go one by one.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- toYaml $group.selector | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (dict) $group.selector (include "keyraft.labels" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        checksum/settings: {{ include "keyraft.settings" . | fromYaml | include "keyraft.checksum" }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      automountServiceAccountToken: {{ .Values.automountServiceAccountToken }}
      {{- include "keyraft.podSpec" (dict "Values" .Values "pod" $group.pod "selector" $group.selector) | nindent 6 }}
      {{- with .Values.initContainers }}
      initContainers:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: keyraft
          {{- include "keyraft.container" . | nindent 10 }}
          args: [server, --config, /etc/keyraft/config/keyraft.yaml]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            {{- if not (or .Values.seal.keyFile .Values.seal.keyExec) }}
            - name: SEALING_KEY
              valueFrom: { secretKeyRef: { name: {{ $secret | quote }}, key: seal-key } }
            {{- end }}
            {{- if $group.nonVoter }}
            - name: KEYRAFT_NON_VOTER
              value: "true"
            {{- with .Values.nonVoters.region }}
            - name: KEYRAFT_REGION
              value: {{ . | quote }}
            {{- end }}
            {{- end }}
            - name: KEYRAFT_NODE_ID
              value: $(POD_NAME)
            - name: KEYRAFT_API_ADVERTISE_ADDR
              value: $(POD_NAME).{{ include "keyraft.podDomain" . }}:{{ include "keyraft.apiPort" . }}
            - name: KEYRAFT_CLUSTER_ADVERTISE_ADDR
              value: $(POD_NAME).{{ include "keyraft.podDomain" . }}:9764
            # Gossip resolves a name only once, and DNS may still have the pod's previous address at that time.
            - name: KEYRAFT_GOSSIP_ADVERTISE_ADDR
              value: "[$(POD_IP)]:9765"
            - name: KEYRAFT_GATEWAY_GOSSIP_ADVERTISE_ADDR
              value: "[$(POD_IP)]:9766"
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- /* A non-voter never leads, so it gets no access to the backups. */}}
          {{- $backup := ternary (dict) .Values.backup $group.nonVoter }}
          {{- with $backup.existingSecret }}
          envFrom:
            - secretRef: { name: {{ . | quote }} }
          {{- end }}
          ports:
            - { name: api, containerPort: {{ include "keyraft.apiPort" . }} }
            - { name: cluster, containerPort: 9764 }
            - { name: gossip-tcp, containerPort: 9765 }
            - { name: gossip-udp, containerPort: 9765, protocol: UDP }
            - { name: gateways-tcp, containerPort: 9766 }
            - { name: gateways-udp, containerPort: 9766, protocol: UDP }
            - { name: ops, containerPort: 9767 }
          # A node answers only after it has found its peers and opened its data. Allow 30 minutes for that.
          startupProbe:
            httpGet: { path: /livez, port: ops }
            periodSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: { path: /livez, port: ops }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: {{ include "keyraft.readyPath" . }}, port: ops }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          resources:
            {{- toYaml $group.pod.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/keyraft }
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/keyraft/config, readOnly: true }
            - { name: secret, mountPath: /etc/keyraft/secret, readOnly: true }
            {{- if .Values.tls.existingSecret }}
            - { name: tls, mountPath: /etc/keyraft/tls, readOnly: true }
            {{- end }}
            {{- if $backup.existingClaim }}
            - { name: backups, mountPath: {{ $backup.to | quote }} }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: config
          configMap: { name: {{ include "keyraft.name" . }} }
        - name: secret
          secret:
            secretName: {{ $secret | quote }}
            defaultMode: 288 # 0440
            items: [{ key: join-secret, path: join-secret }]
        {{- with .Values.tls.existingSecret }}
        - name: tls
          secret: { secretName: {{ . | quote }}, defaultMode: 288 }
        {{- end }}
        {{- with $backup.existingClaim }}
        - name: backups
          persistentVolumeClaim: { claimName: {{ . | quote }} }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size | quote }}
{{- end }}
{{- end }}
