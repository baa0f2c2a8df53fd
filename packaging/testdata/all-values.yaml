# Values that switch on every optional part of the chart.
issuer: https://login.example.com
existingSecret: keys
replicas: 5
image: { repository: example.com/keyraft, digest: "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef" }
imagePullSecrets: [{ name: registry }]
config:
  tls: { request_client_cert: true }
  proxy: { trusted: [10.0.0.0/8] }
tls: { existingSecret: certificate }
service: { type: LoadBalancer, port: 8443, annotations: { a: b } }
ingress: { enabled: true, className: nginx, annotations: { a: b }, tlsSecret: public }
networkPolicy:
  enabled: true
  opsFrom: [{ namespaceSelector: { matchLabels: { name: monitoring } } }]
persistence: { size: 50Gi, storageClass: fast }
antiAffinity: required
resources: { requests: { cpu: 2 }, limits: { memory: 2Gi } }
serviceAccountName: keyraft
priorityClassName: high
podAnnotations: { a: b }
podLabels: { a: b }
nodeSelector: { a: b }
tolerations: [{ key: a, operator: Exists }]
topologySpreadConstraints: [{ maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule }]
extraEnv: [{ name: SSL_CERT_DIR, value: /ca }]
extraVolumes: [{ name: ca, configMap: { name: ca } }]
extraVolumeMounts: [{ name: ca, mountPath: /ca }]
