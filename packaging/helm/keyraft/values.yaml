# The guide is docs/operate/packages.md in Keyraft's repository.

# Required. The URL at which clients reach Keyraft, such as https://login.example.com.
issuer: ""

# Required. The name of a Secret with two keys:
#   join-secret  At least 22 random characters. They let a pod of this release join, and can do nothing else.
#   seal-key     The sealing key, unless "seal" names another source. Keep a copy: a backup is useless without it.
# A new pod gets its join token by proving that it has both. It never sends them. Give each cluster its own.
# The chart does not generate these, because a second rendering would replace them.
existingSecret: ""

# Takes the sealing key from outside Kubernetes. Set at most one.
seal:
  keyFile: "" # a file that a CSI driver, an agent or an init container provides
  keyExec: [] # a static program and its arguments; it prints the key

# Number of voters. Three survive one failure, and five survive two.
replicas: 3

# The node settings of the same names.
region: ""
timing: "" # safe (the default), lan or wan

# Further nodes that serve requests but do not vote. Empty values are those of the voters.
nonVoters:
  replicas: 0
  region: ""
  resources: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []

# Keeps pods in their Service while they have no leader but still serve keys, discovery or a tenant in outage mode.
# A pod that has not rejoined since its start is ready only while it serves such a tenant.
readyInOutage: true

# The leader stores verified backups. See docs/operate/back-up.md.
backup:
  to: "" # s3://BUCKET/PATH, or a folder such as /backups
  every: 24h
  keep: 14
  existingSecret: "" # for S3: variables such as AWS_ACCESS_KEY_ID; not needed if serviceAccountName has a role
  existingClaim: "" # for a folder: a ReadWriteMany claim, which is mounted there

gateways:
  enabled: false
  replicas: 2
  existingSecret: "" # its key "credential" comes from "keyraft gateway register"
  caSecret: "" # its key "ca.crt" verifies the nodes, if a private CA has signed their certificate
  region: "" # the default is that of the voters
  # Further gateway settings. A listener, such as 'proxy_listen: ":8080"', also becomes a port of the Service.
  config:
    log_format: json
  # Either of the next two leads to the gateways' reverse proxy. It switches that on at port 8080, and sets trusted_hops to 2: the
  # controller and the gateway. Raise config.trusted_hops by one for each load balancer whose X-Forwarded-For the controller passes on.
  httpRoute:
    enabled: false
    parentRefs: [] # your Gateway, such as [{name: public, namespace: infra, sectionName: apis}]
    hostnames: [] # such as [api.example.com]
    annotations: {}
    timeout: 0s # none, because each API has its backend_timeout and a stream has no limit; "" leaves it to the controller
    # How the Gateway verifies gateways that have config.tls.
    backendTLS:
      hostname: "" # a name in their certificate; the default is the first of hostnames without a wildcard
      caCertificateRefs: [] # as for the nodes
    # Makes Envoy Gateway pass on %2F, double slashes and headers with underscores, which it otherwise changes or refuses.
    # That holds for all routes of the listeners in parentRefs, so give the APIs a listener of their own.
    envoyGatewayPolicy: false
  ingress:
    enabled: false
    hosts: [] # such as [api.example.com]
    className: ""
    annotations: {} # what your controller needs for long calls, large bodies and pods with TLS
    tlsSecret: ""
  service:
    annotations: {} # some controllers read here how to reach the pods
  resources:
    requests:
      cpu: 100m
      memory: 128Mi
  serviceAccountName: ""
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

serviceMonitor:
  enabled: false # needs the Prometheus Operator
  interval: 15s
  labels: {} # those by which your Prometheus selects ServiceMonitors
  cluster: "" # the label "cluster" of all series; the default is NAMESPACE/RELEASE
  gatewayTLSConfig: {} # how Prometheus verifies gateways that have a certificate

image:
  repository: ghcr.io/keyraft/keyraft
  tag: "" # the default is the chart's appVersion
  digest: "" # sha256:..., used instead of the tag
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Further settings of docs/reference/configuration.md, such as "proxy: {trusted: [10.0.0.0/8]}".
# Nodes call a server in a private network, such as your Keycloak, only if outbound_allow has that network.
# The chart sets the addresses, the data folder and the files of the Secrets itself.
config:
  log_format: json

tls:
  # The name of a Secret of type kubernetes.io/tls. Without it, the API uses plain HTTP, for which a new cluster needs
  # config.proxy.trusted or config.plain_http.
  existingSecret: ""

service:
  type: ClusterIP
  port: null # the default is 443 with TLS, and 80 without
  annotations: {}

# Serves the issuer's URL through the Gateway API.
httpRoute:
  enabled: false
  parentRefs: [] # your Gateway, such as [{name: public, namespace: infra, sectionName: login}]
  tenantHostnames: [] # the hosts that tenants have of their own
  annotations: {}
  timeout: 0s # none, because long polls, live events, backups and restores outlast the usual 15 s; "" leaves it to the controller
  # How the Gateway verifies nodes that have tls.existingSecret.
  backendTLS:
    hostname: "" # a name in their certificate; the default is the issuer's host
    caCertificateRefs: [] # ConfigMaps with the key ca.crt, such as [{name: ca}]; the default is the system's CAs

ingress:
  enabled: false # serves the host of the issuer
  className: ""
  annotations: {} # what your controller needs for long requests, large bodies and headers, and pods with TLS
  tlsSecret: ""

networkPolicy:
  enabled: false # lets only Keyraft's own pods reach the ports between nodes, and closes those of the gateways
  # The lists hold NetworkPolicy peers.
  # Who may reach the metrics. Their port also serves pprof at a node, and /validate at a gateway.
  opsFrom: []
  # Your proxies, which may ask the gateways at /validate or by ext_authz.
  gatewayChecksFrom: []
  # Who may reach the gateways' reverse proxy; if empty, everybody. Name the ingress controller, or other pods can claim any address.
  gatewayProxyFrom: []

# Kubernetes refuses a later change of these values. The guide shows how to enlarge the disks.
persistence:
  size: 10Gi # holds a million users, but not their audit log of a year; see docs/operate/size.md
  storageClass: "" # must be block storage; a node refuses a network file system

drain:
  # A stopping pod keeps serving this long, until the proxies have stopped sending requests to it. It is the setting shutdown_delay.
  delaySeconds: 5
  # Then it has this long to finish its requests and to transfer leadership.
  timeoutSeconds: 15

podDisruptionBudget:
  enabled: true # lets Kubernetes evict one pod at a time

# "required" puts each pod on another machine. "preferred" also works with fewer machines than pods.
antiAffinity: preferred

# Set no CPU limit: throttling can cause elections.
resources:
  requests:
    cpu: 250m
    memory: 256Mi

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

clusterDomain: cluster.local
fullnameOverride: ""
serviceAccountName: ""
automountServiceAccountToken: false # an agent that fetches the sealing key may need it
initContainers: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {} # replaces antiAffinity
topologySpreadConstraints: [] # without a labelSelector, a constraint applies to Keyraft's pods
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
