# Together with examples/apply, this file has every kind. Many values are not in the form that the server shows.
kind: Tenant
name: default
spec: {refresh_grace: 0, refresh_token_rotation: false, password_refused: [keyraft-shop]}
---
kind: Tenant
name: paused
spec: {enabled: false, hosts: [Login.Paused.Example]}
---
kind: Role
name: a role/with ~odd% characters
tenant: paused
---
kind: KeyManager
name: resident
tenant: shop
spec: {display_name: Shop login, out_of_band: false}
---
kind: KeyManager
name: okta
spec:
  type: okta
  global: true
  issuer: https://okta.example/oauth2/default
  certificates: {kind: jwks, value: "https://okta.example/keys"}
  endpoints: {token: "https://okta.example/token", introspect: "https://okta.example/introspect", register: "https://okta.example/oauth2/v1/clients"}
  token_handling: [{kind: reference, value: okta_}]
  self_validate_jwt: false
  connection:
    client_id: keyraft
    client_secret: {env: OKTA_SECRET}
    apiKey: {file: okta.key}
---
kind: Application
name: Partner
tenant: shop
spec:
  attributes: {team: "123"}
  tenants: [default]
---
kind: API
name: stock
tenant: shop
spec:
  version: "1.0"
  audience: stock
  key_managers: [okta, resident]
  api_keys: false
  subscription: self_service
  subscription_role: developer
  sandbox: true
  owner: client backend
  operations: [{method: "*", path: /*}]
---
kind: Plan
name: free
spec: {rate: {limit: 5, per: minute}, quota: {limit: 1000, per: day}}
---
kind: API
name: closed
spec: {audience: closed, subscription: open, owner: alice, plans: [free]}
---
kind: API
name: shared
spec: {audience: shared}
---
kind: Subscription
tenant: shop
spec: {api: stock, application: Partner, key_type: SANDBOX}
---
kind: Subscription
tenant: shop
spec: {api: stock, client_id: a/b, key_manager: okta}
---
kind: Subscription
spec: {api: shared, application: shop/Partner}
---
kind: Subscription
spec: {api: closed, client_id: "https://app.example/client.json", state: blocked}
---
kind: Client
name: editor
spec: {refresh_grace: 0, skip_consent: false, enabled: null, access_token_lifetime: 1h, client_name: "yes"}
---
kind: Client
name: unapproved
spec: {approved: false, enabled: false}
---
kind: Agent
name: helper
spec: {name: Helper, owner: alice, purpose: Sorts mail, expires_at: 2100-01-01T00:00:00Z}
---
kind: KerberosRealm
name: REALM
spec:
  services: [HTTP/localhost]
  keytab: {file: http.keytab, base64: true}
  clock_skew: 2m
  trusted_realms: [ZZ.EXAMPLE]
---
kind: KerberosRealm
name: ZZ.EXAMPLE
---
kind: IdentityProvider
name: public
spec: {issuer: "https://127.0.0.1:2", client_id: keyraft}
---
kind: IdentityProvider
name: corp
spec:
  issuer: https://127.0.0.1:1
  client_id: keyraft
  client_secret: {env: CORP_SECRET}
  keep_accounts: true
---
kind: ServiceProvider
name: urn:wiki
spec:
  metadata: |
    <EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="urn:wiki">
      <SPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol">
        <AssertionConsumerService index="0" Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST" Location="https://wiki.example/acs"/>
      </SPSSODescriptor>
    </EntityDescriptor>
---
kind: TrustedIssuer
name: https://ci.example/a
spec:
  jwks_uri: https://ci.example/keys
  max_lifetime: 10m
  client_id: editor
  bound_claims: {repository: shop/*, run_attempt: 1}
---
kind: TrustedIssuer
name: east
spec:
  issuer: https://kubernetes.default.svc.cluster.local
  jwks_uri: https://east.example:6443/openid/v1/jwks
  bearer_token: {file: okta.key}
---
kind: CrossAppRule
name: chat
spec: {client_id: editor, audience: "https://auth.chat.example", all_users: true}
---
kind: Webhook
name: crm
spec: {url: "https://crm.example/keyraft", events: [quota.*, "!login.*"]}
---
kind: Gateway
name: orders
spec: {revocations_only: true, tenants: [shop], certificate_name: orders.example.com}
