# Values that switch on every object for the Gateway API.
httpRoute:
  enabled: true
  parentRefs: [{ name: public, namespace: infra, sectionName: login }]
  tenantHostnames: [login.acme.example]
  annotations: { a: b }
  backendTLS: { caCertificateRefs: [{ name: ca }] }
tls: { existingSecret: certificate }
gateways:
  enabled: true
  existingSecret: edge
  config: { tls: { cert_file: /tls/tls.crt, key_file: /tls/tls.key } }
  httpRoute:
    enabled: true
    parentRefs: [{ name: public, namespace: infra, sectionName: apis }]
    hostnames: ["*.mcp.example.com", api.example.com]
    backendTLS: { caCertificateRefs: [{ name: ca }] }
    envoyGatewayPolicy: true
