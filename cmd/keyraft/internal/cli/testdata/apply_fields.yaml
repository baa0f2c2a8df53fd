# For TestApplyNoticesAChangeByHandToEveryField. It guesses a value for each field from the field's schema and from "samples".
# A field needs an entry in "changes" only if the server refuses all guesses.
samples: [other, "https://other.example/x", other@other.example, /other, other.example, X-Other, "#112233", $CERTIFICATE, "dc=other", "(cn=other)"]

# What the samples can name.
needs:
  - {kind: Tenant, name: other}
  - {kind: Role, name: other}
  - {kind: Group, name: other}
  - {kind: Scope, name: other}
  - {kind: Plan, name: other}
  - {kind: API, name: other, spec: {audience: other, sandbox: true, plans: [other, second], operations: [{path: /*, scopes: [other]}]}}
  - {kind: Plan, name: second}
  - kind: Client
    name: other
    spec:
      jwks: &keys {keys: [{kty: EC, crv: P-256, use: enc, x: axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY, y: T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU}]}
  - {kind: UserStore, name: other, spec: {type: ldap, urls: ["ldaps://other.example"], user_base: dc=other}}
  - {kind: KeyManager, name: outside, spec: {type: oidc, issuer: "https://outside.example", endpoints: {jwks: "https://outside.example/k"}}}
  - {kind: KerberosRealm, name: OTHER.EXAMPLE}
  - {kind: IdentityProvider, name: other, spec: {issuer: "https://127.0.0.1:3", client_id: keyraft}}
  - {kind: TrustedIssuer, name: "https://other.example/x", spec: {jwks_uri: "https://other.example/keys"}}

# Requests that change the field of this name, in any kind.
changes:
  openapi.digest: &document {openapi: {text: '{"openapi": "3.0.3", "info": {"title": "Other"}, "paths": {"/x": {"get": {}}}}', schemes: {key: other}}}
  openapi.schemes: *document
  claim_rules: {claim_rules: [{claim: other, value: 1}]}
  client_certificate: {client_certificate: $CERTIFICATE, client_key: $KEY}
  jwks: {jwks: &signing {keys: [{kty: EC, crv: P-256, x: axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY, y: T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU}]}, jwks_uri: null}
  access_token_encrypted_response_alg: &encrypted
    jwks: *keys
    access_token_encrypted_response_alg: ECDH-ES
    access_token_encrypted_response_enc: A128GCM
    id_token_encrypted_response_alg: ECDH-ES
    id_token_encrypted_response_enc: A128GCM
    userinfo_encrypted_response_alg: ECDH-ES
    userinfo_encrypted_response_enc: A128GCM
  access_token_encrypted_response_enc: *encrypted
  id_token_encrypted_response_alg: *encrypted
  id_token_encrypted_response_enc: *encrypted
  userinfo_encrypted_response_alg: *encrypted
  userinfo_encrypted_response_enc: *encrypted
  access_token_encrypted_for: {access_token_encrypted_for: other, access_token_encrypted_response_alg: ECDH-ES}
  allowed_origins: {allowed_origins: ["https://other.example"]}
  public_docs: {public_docs: true, partners: true}
  grant_types: {grant_types: [client_credentials, password]}
  role_mapping: {roles_claim: roles, role_mapping: [{remote: a, local: other}]}
  roles_by_name: {roles_claim: roles, roles_by_name: true}
  signals.client_id: &signals {signals: {delivery: poll, client_id: other, client_secret: other}}
  signals.delivery: *signals
  assertion_audience_token_endpoint: &asserting
    jwks: *signing
    token_endpoint_auth_method: private_key_jwt
    token_endpoint_auth_signing_alg: ES256
    assertion_audience_token_endpoint: true
    request_object_signing_alg: ES256
    require_signed_request_object: true
  token_endpoint_auth_signing_alg: *asserting
  request_object_signing_alg: *asserting
  require_signed_request_object: *asserting
  backchannel_token_delivery_mode: &backchannel
    jwks: *signing
    grant_types: ["urn:openid:params:grant-type:ciba"]
    backchannel_token_delivery_mode: poll
    backchannel_authentication_request_signing_alg: ES256
  backchannel_authentication_request_signing_alg: *backchannel
  response_types: &browser
    grant_types: [authorization_code, implicit]
    response_types: [code id_token]
    redirect_uris: ["https://other.example/x"]
    frontchannel_logout_uri: https://other.example/out
    frontchannel_logout_session_required: true
    backchannel_logout_uri: https://other.example/out
    backchannel_logout_session_required: true
  frontchannel_logout_uri: *browser
  frontchannel_logout_session_required: *browser
  backchannel_logout_session_required: *browser
  extra_audiences: &exchanging
    grant_types: ["urn:ietf:params:oauth:grant-type:token-exchange"]
    resources: ["https://other.example/x"]
    extra_audiences: ["https://other.example/x"]
    token_exchange_audiences: ["https://other.example/x"]
    token_exchange_subjects: [other]
    token_exchange_impersonation: true
  token_exchange_audiences: *exchanging
  token_exchange_subjects: *exchanging
  token_exchange_impersonation: *exchanging
  hops: {hops: [{from: other, to: other, from_api: other, to_api: other}]}
  tls_client_auth_san_dns: {token_endpoint_auth_method: tls_client_auth, tls_client_auth_san_dns: other.example}
  tls_client_auth_san_email: {token_endpoint_auth_method: tls_client_auth, tls_client_auth_san_email: other@other.example}
  tls_client_auth_san_ip: {token_endpoint_auth_method: tls_client_auth, tls_client_auth_san_ip: 192.0.2.1}
  tls_client_auth_san_uri: {token_endpoint_auth_method: tls_client_auth, tls_client_auth_san_uri: "https://other.example/x"}
  tls_client_auth_subject_dn: {token_endpoint_auth_method: tls_client_auth, tls_client_auth_subject_dn: CN=other}

# objects: the files. The test changes a field in the first object that allows it.
# staying: the fields that apply shows but does not undo, unless the file names them. So does "enabled" in every kind.
# fixed: the fields that no request changes.
kinds:
  Tenant:
    path: /admin/v1/tenants
    objects: [{name: shop}, {name: default}]
    fixed: [id]
    changes:
      former_keys: {former_keys: *signing, former_keys_until: "$NEXT_YEAR"}
      former_keys_until: {former_keys: *signing, former_keys_until: "$NEXT_YEAR"}
      former_token_endpoint: {former_token_endpoint: "https://id.example/token"}
      former_userinfo_endpoint: {former_userinfo_endpoint: "https://id.example/me"}
  Role: {path: /admin/v1/roles, objects: [{name: clerk}], fixed: [name]}
  Group: {path: /admin/v1/groups, objects: [{name: staff}], fixed: [name]}
  Scope: {path: /admin/v1/scopes, objects: [{name: read}], fixed: [name]}
  RegistrationPolicy:
    path: /admin/v1/registration-policy
    objects: [{}]
    changes:
      grant_types: {grant_types: [client_credentials]}
      statement_issuers: &statements {statement_issuers: [{issuer: other, jwks: *signing}], require_software_statement: true}
      require_software_statement: *statements
  KeyManager:
    path: /admin/v1/key-managers
    objects:
      - name: partner
        spec: {type: oidc, issuer: "https://partner.example", endpoints: {token: "https://partner.example/t", jwks: "https://partner.example/k"}}
      - name: full
        spec:
          type: oidc
          issuer: https://full.example
          endpoints: {token: "https://full.example/t", jwks: "https://full.example/k", introspect: "https://full.example/i", register: "https://full.example/r"}
          connection: {client_id: keyraft, client_secret: {env: OKTA_SECRET}}
    fixed: [name, type, global]
    staying: [
      further_issuers, jwts_without_iss, well_known_url, endpoints, grant_types, self_validate_jwt, token_handling,
      max_token_lifetime, fixed_token_lifetime, client_claims, user_claims, subject_claim, scope_claims, user_marks, client_marks,
      access_token_marks, default_audience, signing_alg,
    ]
    changes:
      connection: {connection: {client_id: other}}
      signing_alg: {signing_alg: RS512}
      certificates.kind: &pem {certificates: {kind: pem, value: $CERTIFICATE}}
      certificates.value: *pem
      constraints: {constraints: {application_type: {kind: enum, values: [web]}}}
      permissions.kind: &permitted {permissions: {kind: allow, roles: [other]}}
      permissions.roles: *permitted
      token_handling: {token_handling: [{kind: reference, value: other_}]}
  Application:
    path: /devportal/v1/applications
    objects: [{name: Shop}]
    fixed: [name, owner] # with another name or an owner it is another object, as TestPruneFindsObjectsWhoseNamesHaveChanged shows
  Plan:
    path: /admin/v1/plans
    objects:
      - {name: free}
      - {name: gold, spec: {per_user: true, rate: {limit: 1, per: second}, quota: {limit: 1, per: day}, model_tokens: {limit: 1, per: day},
          model_token_rate: {limit: 1, per: minute}, models: [small]}}
    fixed: [name, model_token_rate.per] # the only period is a minute
    changes:
      rate.limit: {rate: {limit: 5, per: minute}}
  API:
    path: /admin/v1/apis
    objects:
      - {name: stock}
      - {name: orders, spec: {context: /orders, audience: orders, backend: "https://orders.example", plans: [second, other], sandbox: true}}
      - {name: tools, spec: {kind: mcp, audience: "https://tools.example/mcp"}}
    fixed: [openapi.text, name, left_out] # Keep documents stand for left_out
    changes:
      owner: {owner: user-other}
      operations: {operations: [{method: GET, path: /*, public: true, rate_per_address: {limit: 5, per: minute}}]}
      key_managers: {key_managers: [resident]}
      open_to: {subscription: open, open_to: [outside], audience: named}
      any_audience: {subscription: open, open_to: [outside], any_audience: true, audience: null}
      subscription_role: {subscription: self_service, subscription_role: other}
      sunset_at: {deprecated: true, sunset_at: 4102444800}
      visible_roles: {visibility: roles, visible_roles: [other]}
  Client:
    path: /admin/v1/clients
    objects:
      - {name: job}
    fixed: [client_id, client_secret_expires_at] # the end of a secret belongs to it
    staying: [approved]
  Agent:
    path: /admin/v1/agents
    objects:
      - {name: bot, spec: {owner: user-alice, purpose: Reads, expires_at: 4102444800, scope: openid}}
    # A stop has its own request, name stands for client_name, and an agent can have no hops.
    fixed: [client_id, client_secret_expires_at, enabled, client_name, hops]
    staying: [approved]
    changes:
      owner: {owner: user-other}
      expires_at: {expires_at: 4102444000}
  Subscription:
    path: /admin/v1/subscriptions
    objects: [{spec: {api: other, application: Shop}}]
    fixed: [api, application, application_name, client_id, key_manager, except_versions] # the last is not stored
    staying: [state]
    changes:
      state: {state: blocked}
      all_scopes: {scopes: [other]}
      scopes: {scopes: []}
  UserStore:
    path: /admin/v1/user-stores
    objects: [{name: CORP, spec: {type: ldap, urls: ["ldaps://corp.example"], user_base: dc=corp}}]
    fixed: [name]
    changes:
      bind_dn: {bind_dn: cn=other, bind_password: other}
      urls: {urls: ["ldaps://other.example"]}
      role_mapping: {group_base: dc=other, role_mapping: [{remote: a, local: other}]}
  KerberosRealm:
    path: /admin/v1/kerberos-realms
    objects: [{name: $REALM, spec: {services: [HTTP/localhost], keytab: {env: KEYTAB}}}]
    fixed: [name]
    changes:
      domain_sid: &domain {domain_sid: S-1-5-21-1-2-3, role_mapping: [{remote: S-1-5-21-1-2-3-512, local: other}]}
      role_mapping: *domain
      trusted_realms: {trusted_realms: [OTHER.EXAMPLE]}
  IdentityProvider:
    path: /admin/v1/identity-providers
    objects:
      - {name: social, spec: {issuer: "https://127.0.0.1:1", client_id: keyraft, keep_accounts: true}}
      - {name: keyed, spec: {issuer: "https://127.0.0.1:2", client_id: keyraft, private_key: {env: PROVIDER_KEY}, assertion_audience: issuer}}
    fixed: [name, signals.logout_audiences] # only key managers have those
    changes:
      kind: &saml {kind: saml, metadata: $IDP_METADATA, issuer: null, client_id: null, scope: null, keep_accounts: true}
      metadata: *saml
      scope: {scope: openid}
      signing_alg: {signing_alg: RS512}
  ServiceProvider:
    path: /admin/v1/service-providers
    objects: [{name: "https://wiki.example", spec: {metadata: $SP_METADATA}}]
    fixed: [entity_id]
    changes:
      metadata: {metadata: $ENCRYPTING_SP_METADATA}
      encrypt_assertions: {metadata: $ENCRYPTING_SP_METADATA, encrypt_assertions: true}
  TrustedIssuer:
    path: /admin/v1/trusted-issuers
    objects:
      - {name: "https://ci.example", spec: {jwks_uri: "https://ci.example/keys"}}
      - {name: "https://wiki.example", spec: {kind: saml, metadata: $IDP_METADATA}}
    fixed: [name, issuer]
    changes:
      certificates: &certified {kind: saml, certificates: [$CERTIFICATE], jwks_uri: null, one_time: null}
      kind: *certified
      metadata: {metadata: "https://wiki.example/metadata", certificates: null}
      pem: {pem: $CERTIFICATE, jwks_uri: null}
      client_mapping: {client_mapping: [{client_id: other, bound_claims: {sub: other}}]}
      bearer_token_file: {bearer_token_file: /run/token}
  CrossAppRule:
    path: /admin/v1/cross-app-rules
    objects: [{name: chat, spec: {client_id: job, audience: "https://chat.example", all_users: true}}]
    fixed: [name]
    changes:
      all_users: &some {all_users: false, roles: [other], groups: [other]}
      roles: *some
      groups: *some
  Webhook:
    path: /admin/v1/webhooks
    objects: [{name: crm, spec: {url: "https://crm.example"}}]
    fixed: [name]
  Gateway:
    path: /admin/v1/gateways
    fixed: [name, tenants, certificate_name, revocations_only]
