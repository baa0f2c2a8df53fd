# The smallest installation with each kind of pod.
replicas: 1
region: eu
timing: wan
config: { storage: { ballast: 0 } }
tls: { existingSecret: certificate }
seal: { keyFile: /vault/key }
extraVolumes: [{ name: vault, secret: { secretName: vault, defaultMode: 288 } }]
extraVolumeMounts: [{ name: vault, mountPath: /vault, readOnly: true }]
backup: { to: /backups, existingClaim: backups }
nonVoters: { replicas: 1, region: us }
gateways: { enabled: true, replicas: 1, existingSecret: edge, caSecret: certificate }
