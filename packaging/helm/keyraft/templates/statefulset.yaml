{{- $secret := required "set existingSecret to the name of a Secret with the keys join-secret and seal-key" .Values.existingSecret -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "keyraft.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "keyraft.labels" . | nindent 4 }}
spec:
  serviceName: {{ include "keyraft.name" . }}-nodes
  replicas: {{ .Values.replicas }}
  # No pod is ready without a majority, so the pods must not wait for each other. Updates still go one by one.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "keyraft.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "keyraft.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        checksum/settings: {{ include "keyraft.settings" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      # Service links would add variables such as KEYRAFT_PORT, which look like settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ add .Values.drain.delaySeconds .Values.drain.timeoutSeconds 10 }}
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- range $key := list "serviceAccountName" "priorityClassName" "imagePullSecrets" "nodeSelector" "tolerations" }}
      {{- with get $.Values $key }}
      {{- dict $key . | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      # A constraint without a labelSelector would match no pod, and spread nothing.
      topologySpreadConstraints:
        {{- $own := dict "labelSelector" (dict "matchLabels" (include "keyraft.selector" $ | fromYaml)) }}
        {{- range . }}
        {{- list (ternary . (merge (deepCopy .) $own) (hasKey . "labelSelector")) | toYaml | nindent 8 }}
        {{- end }}
      {{- end }}
      affinity:
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else }}
        {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "keyraft.selector" . | fromYaml)) }}
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            {{- list $term | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- list (dict "weight" 100 "podAffinityTerm" $term) | toYaml | nindent 12 }}
          {{- end }}
        {{- end }}
      containers:
        - name: keyraft
          {{- with .Values.image }}
          image: "{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}"
          imagePullPolicy: {{ .pullPolicy }}
          {{- end }}
          args: [server, --config, /etc/keyraft/config/keyraft.yaml]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - name: SEALING_KEY
              valueFrom: { secretKeyRef: { name: {{ $secret | quote }}, key: seal-key } }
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
            httpGet: { path: /readyz, port: ops }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            preStop:
              sleep: { seconds: {{ .Values.drain.delaySeconds }} }
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/keyraft }
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/keyraft/config, readOnly: true }
            - { name: secret, mountPath: /etc/keyraft/secret, readOnly: true }
            {{- if .Values.tls.existingSecret }}
            - { name: tls, mountPath: /etc/keyraft/tls, readOnly: true }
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
