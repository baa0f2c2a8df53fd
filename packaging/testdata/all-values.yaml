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
ingress: { enabled: true, className: traefik, annotations: { a: b }, tlsSecret: public }
networkPolicy:
  enabled: true
  opsFrom: [{ namespaceSelector: { matchLabels: { name: monitoring } } }]
  gatewayChecksFrom: [{ namespaceSelector: { matchLabels: { name: envoy } } }]
  gatewayProxyFrom: [{ namespaceSelector: { matchLabels: { name: ingress } } }]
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
region: eu
timing: wan
seal: { keyExec: [/tools/unseal, keyraft] }
initContainers: [{ name: tools, image: example.com/unseal }]
nonVoters: { replicas: 2, region: us, nodeSelector: { far: away } }
backup: { to: "s3://backups/keyraft?region=eu-west-1", every: 6h, keep: 0, existingSecret: aws }
gateways:
  enabled: true
  existingSecret: edge
  caSecret: certificate
  ingress: { enabled: true, hosts: [api.example.com, "*.mcp.example.com"], className: traefik, annotations: { a: b }, tlsSecret: apis }
  service: { annotations: { for: gateways } }
  config: { ext_authz_grpc_listen: ":9770", tls: { cert_file: /tls/tls.crt, key_file: /tls/tls.key } }
  podAnnotations: { a: b }
  topologySpreadConstraints: [{ maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule }]
  extraEnv: [{ name: a, value: b }]
  extraVolumes: [{ name: tls, secret: { secretName: edge-tls } }]
  extraVolumeMounts: [{ name: tls, mountPath: /tls }]
serviceMonitor: { enabled: true, labels: { release: prometheus }, gatewayTLSConfig: { serverName: edge.example.com } }
