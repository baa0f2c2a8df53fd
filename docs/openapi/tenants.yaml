# Tenants, their settings and their admin tokens.

# Headers and errors for the operations below. OpenAPI has no $ref to a set of them, so each file has its own.
x-headers:
  no-store: &no-store
    X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
    Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
  location: &location
    <<: *no-store
    Location: {$ref: 'common.yaml#/components/headers/Location'}
  etag: &etag
    <<: *no-store
    ETag: {$ref: 'common.yaml#/components/headers/ETag'}
  etag-and-location: &etag-and-location
    <<: *location
    ETag: {$ref: 'common.yaml#/components/headers/ETag'}
  index: &index
    <<: *no-store
    X-Keyraft-Applied-Index: {$ref: 'common.yaml#/components/headers/AppliedIndex'}
  etag-and-index: &etag-and-index
    <<: *etag
    X-Keyraft-Applied-Index: {$ref: 'common.yaml#/components/headers/AppliedIndex'}
x-errors:
  read-problems: &read-problems
    '400': {$ref: 'common.yaml#/components/responses/P400'}
    '401': {$ref: 'common.yaml#/components/responses/P401'}
    '403': {$ref: 'common.yaml#/components/responses/P403'}
    '404': {$ref: 'common.yaml#/components/responses/P404'}
    '500': {$ref: 'common.yaml#/components/responses/P500'}
    '503': {$ref: 'common.yaml#/components/responses/P503'}
  create-problems: &create-problems
    <<: *read-problems
    '409': {$ref: 'common.yaml#/components/responses/P409'}
    '413': {$ref: 'common.yaml#/components/responses/P413'}
    '415': {$ref: 'common.yaml#/components/responses/P415'}
    '422': {$ref: 'common.yaml#/components/responses/P422'}
  update-problems: &update-problems
    <<: *create-problems
    '412': {$ref: 'common.yaml#/components/responses/P412'}
  action-problems: &action-problems
    <<: *read-problems
    '409': {$ref: 'common.yaml#/components/responses/P409'}
    '422': {$ref: 'common.yaml#/components/responses/P422'}
  delete-problems: &delete-problems
    <<: *action-problems
    '412': {$ref: 'common.yaml#/components/responses/P412'}
paths:
  /admin/v1/traffic:
    get:
      operationId: getTraffic
      tags: [Tenants]
      summary: Count a tenant's tokens and refusals of the last 24 hours
      description: |-
        The counts of all nodes, in intervals of five minutes. A node forgets its counts when it stops.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: The counts
          headers: *no-store
          content:
            application/json:
              schema: {$ref: 'clients.yaml#/components/schemas/Traffic'}
        <<: *read-problems
  /admin/v1/admin-tokens:
    post:
      operationId: createOperatorToken
      tags: [Tenants]
      summary: Create a cluster admin token
      description: |-
        The token allows every operation in every tenant, unless it is `backup_only`, `read_only` or `revoke_only`.
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TenantTokenRequest'}
      responses:
        '201':
          description: Created. The token is shown only once
          headers: *location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TenantTokenMade'}
        <<: *create-problems
    get:
      operationId: listOperatorTokens
      tags: [Tenants]
      summary: List cluster admin tokens, without their secret values
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
      responses:
        '200':
          description: The complete list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TenantTokenList'}
        <<: *read-problems
  /admin/v1/admin-tokens/{token}:
    delete:
      operationId: deleteOperatorToken
      tags: [Tenants]
      summary: Revoke a cluster admin token
      description: |-
        The last token without an expiry cannot be revoked. `bootstrap` is the cluster's initial admin token.
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - {name: token, in: path, required: true, schema: {type: string, minLength: 1}, description: ID of the item to remove}
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *action-problems
  /admin/v1/tenants:
    get:
      operationId: listTenants
      tags: [Tenants]
      summary: List tenants
      description: |-
        The response includes the settings of each tenant.
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Search'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TenantList'}
        <<: *read-problems
    post:
      operationId: createTenant
      tags: [Tenants]
      summary: Create a tenant
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TenantCreation'}
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
        '201':
          description: Created. The tenant's signing key is ready
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Tenant'}
        <<: *create-problems
  /admin/v1/tenants/{id}:
    get:
      operationId: getTenant
      tags: [Tenants]
      summary: Get a tenant
      description: |-
        While the tenant is being deleted, `deletion` shows the progress. A tenant admin token can read its own tenant
        under `/t/{id}`.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: The tenant
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Tenant'}
        <<: *read-problems
    put:
      operationId: putTenant
      tags: [Tenants]
      summary: Replace a tenant's configuration
      description: |-
        Omitted fields are reset to their defaults, except `enabled`. The registration policy does not change.
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: '#/components/parameters/ConfirmOperatorLockout'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TenantChange'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Tenant'}
        <<: *update-problems
    patch:
      operationId: patchTenant
      tags: [Tenants]
      summary: Update a tenant (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field other than `enabled` to its default. A tenant admin token can update its own
        tenant under `/t/{id}`. Only cluster operators can set `enabled`, `hosts`, `allow_never_expires` and
        `operates_cluster`.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: '#/components/parameters/ConfirmOperatorLockout'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TenantChange'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/TenantChange'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Tenant'}
        <<: *update-problems
    delete:
      operationId: deleteTenant
      tags: [Tenants]
      summary: Delete a tenant
      description: |-
        A tenant that is not empty can be deleted only with `force`. Its rows are removed in steps. GET shows the
        progress until it returns 404, and only then can the ID be reused.

        Keyraft first deletes the clients that the tenant's applications have at third-party key managers. `deletion`
        lists the pending changes. After seven days, or with `abandon`, the remaining clients are left at the key
        managers. The cluster's audit log records each of them. You can also send `abandon` in a later request.
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - {name: force, in: query, schema: {type: boolean}, description: Also delete all data in the tenant}
        - {name: abandon, in: query, schema: {type: boolean}, description: Leave clients at third-party key managers that do not respond}
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
      responses:
        '200':
          description: With `wait`, deletion has started, and the receipt says who may still accept the tenant's tokens
          headers: *no-store
          content:
            application/json:
              schema: {$ref: 'revocations.yaml#/components/schemas/Revocation'}
        '202':
          description: Deletion has started, and the tenant's tokens are revoked
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Tenant'}
        '204':
          description: The tenant was empty and is deleted
          headers: *no-store
        <<: *delete-problems
  /admin/v1/tenants/{id}/suspend:
    post:
      operationId: suspendTenant
      tags: [Tenants]
      summary: Suspend a tenant and reject its tokens until it is resumed
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: '#/components/parameters/ConfirmOperatorLockout'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: The tenant
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Tenant'}
        <<: *update-problems
  /admin/v1/tenants/{id}/resume:
    post:
      operationId: resumeTenant
      tags: [Tenants]
      summary: Resume a suspended tenant
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: The tenant
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Tenant'}
        <<: *update-problems
  /admin/v1/tenants/{id}/admin-tokens:
    post:
      operationId: createTenantToken
      tags: [Tenants]
      summary: Create a tenant admin token
      description: |-
        The token is valid only under `/t/{id}/admin/v1` and `/t/{id}/devportal/v1`.
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TenantTokenRequest'}
      responses:
        '201':
          description: Created. The token is shown only once
          headers: *location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TenantTokenMade'}
        <<: *create-problems
    get:
      operationId: listTenantTokens
      tags: [Tenants]
      summary: List a tenant's admin tokens
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TenantTokenList'}
        <<: *read-problems
  /admin/v1/tenants/{id}/admin-tokens/{token}:
    delete:
      operationId: deleteTenantToken
      tags: [Tenants]
      summary: Revoke a tenant admin token
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - {name: token, in: path, required: true, schema: {type: string, minLength: 1}, description: ID of the item to remove}
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *action-problems
components:
  parameters:
    ConfirmOperatorLockout: {name: confirm_lockout, in: query, description: Confirms that the caller accepts losing their own rights to operate the cluster, schema: {type: boolean}}
  schemas:
    ClientDocumentPolicy:
      description: 'The hosts from which the tenant accepts Client ID Metadata Documents: `off` (the default), `all`, or a list such as `["app.example", "*.partner.example"]`. Removing a host revokes the tokens of its clients'
      nullable: true
      oneOf:
        - {type: string, enum: ['off', all]}
        - {type: array, maxItems: 64, items: {type: string}}
    Branding:
      type: object
      nullable: true
      description: The appearance of the tenant's pages
      additionalProperties: false
      properties:
        name: {type: string, nullable: true, maxLength: 100, description: Defaults to the tenant's display name}
        logo_uri: {type: string, nullable: true, maxLength: 1024, description: HTTPS URL of an image}
        accent: {type: string, nullable: true, pattern: '^#[0-9a-fA-F]{6}$', description: Colour of buttons and links}
        background: {type: string, nullable: true, pattern: '^#[0-9a-fA-F]{6}$'}
    TenantSettings:
      type: object
      additionalProperties: false
      properties: &setting-fields
        access_token_lifetime: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default. -1 means no expiry and requires `allow_never_expires`'}
        user_access_token_lifetime: {nullable: true, description: 'Lifetime of access tokens that a user authorized, in seconds or as a duration such as `24h`. null selects access_token_lifetime. -1 means no expiry and requires `allow_never_expires`'}
        refresh_token_lifetime: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default. -1 means no expiry and requires `allow_never_expires`'}
        refresh_idle_lifetime: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default'}
        session_lifetime: {nullable: true, description: 'How long a new login session lasts at most, and with it a refresh token without `offline_access`. Seconds, or a duration such as `24h`. null selects the default'}
        session_idle_lifetime: {nullable: true, description: 'How long a browser stays signed in without a visit or a refresh. Seconds, or a duration such as `24h`. null selects the default'}
        outage_bound: {nullable: true, description: 'How long nodes and gateways that are cut off keep serving the tenant, in seconds or as a duration of at most `24h`. null turns outage mode off'}
        former_keys: {nullable: true, description: 'The public keys of the server that had this issuer before, as a JWK set or as PEM text. Its access tokens count until `former_keys_until`. null ends that at once'}
        former_keys_until: {nullable: true, description: 'A time within two years, in seconds since 1970, as in RFC 3339, or as a date'}
        former_token_endpoint: {type: string, nullable: true, maxLength: 500, description: "The URL of the former server's token endpoint, which DPoP proofs and client assertions may name in place of Keyraft's"}
        former_userinfo_endpoint: {type: string, nullable: true, maxLength: 500, description: "The URL of the former server's userinfo endpoint, which DPoP proofs may name in place of Keyraft's"}
        id_token_lifetime: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default'}
        refresh_grace: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default'}
        narrow_scopes: {type: boolean, nullable: true, description: 'Drops scopes that the client or user cannot have, instead of rejecting the request'}
        default_audience: {type: string, nullable: true, maxLength: 2048, description: 'The aud of access tokens if the request, the client and its application name none. Defaults to the issuer'}
        narrow_user_scopes: {type: boolean, nullable: true, description: 'Drops scopes for which the user lacks a role, instead of rejecting the login. The default is true'}
        refuse_unknown_scopes: {type: boolean, nullable: true, description: 'Limits tokens, API keys and rules to scopes that are registered, are built in, or match `scope_patterns`. The default is true'}
        max_applications: {type: integer, minimum: 0, nullable: true, description: Maximum number of applications that one user can own. null or 0 means 200}
        max_apis: {type: integer, minimum: 0, nullable: true, description: Maximum number of APIs that one API developer can own. null or 0 means 100}
        max_application_keys: {type: integer, minimum: 0, maximum: 200, nullable: true, description: 'Maximum number of keys per application, across all key types and key managers. null or 0 means 50'}
        allow_never_expires: {type: boolean, nullable: true, description: Allows the lifetime -1 (no expiry) for access and refresh tokens. Only operators can set this field}
        refresh_token_rotation: {type: boolean, nullable: true, description: 'Replaces refresh tokens on each use, unless the client has its own setting. By default, only clients without DPoP, mutual TLS or private_key_jwt get new refresh tokens'}
        require_pushed_authorization_requests: {type: boolean, nullable: true, description: Applies to all clients of the tenant}
        require_pkce: {type: boolean, nullable: true, description: Applies to all clients of the tenant}
        require_signed_request_object: {type: boolean, nullable: true, description: Applies to all clients of the tenant}
        dpop_bound_access_tokens: {type: boolean, nullable: true, description: 'Requires DPoP from all clients, except clients that bind their tokens to a certificate'}
        wso2_compatibility: {type: boolean, nullable: true, description: 'Enables features that only WSO2 clients need, such as old paths, revocation headers and `aut` in introspection. docs/guides/migrate/from-wso2.md lists them'}
        session_management: {type: boolean, nullable: true, description: 'Enables `session_state` and the `check_session_iframe` of OpenID Connect Session Management'}
        wso2_gateways: {type: boolean, nullable: true, description: "Preview. Lets WSO2's own gateways load the tenant's lists under `/internal/data/v1`"}
        id_jag: {type: boolean, nullable: true, description: Preview. Lets the tenant issue and accept ID-JAGs}
        remember_me: {type: string, nullable: true, description: 'Whether a user stays signed in after she has closed her browser: `off` (the default), `ask` with a checkbox, or `always`'}
        client_id_metadata_documents: {$ref: '#/components/schemas/ClientDocumentPolicy'}
        operates_cluster: {type: boolean, nullable: true, description: "Lets the tenant's administrators operate the whole cluster with the scope `keyraft:cluster`. Applies only to the default tenant. Only operators can change it"}
        claim_rules: {type: array, nullable: true, maxItems: 100, items: {$ref: 'clients.yaml#/components/schemas/ClaimRule'}}
        redirect_schemes: {type: array, nullable: true, maxItems: 64, items: {type: string}, description: 'Schemes without a dot that redirect URIs may have, such as cursor'}
        scope_patterns: {type: array, nullable: true, maxItems: 50, items: {type: string, maxLength: 200}, description: RE2 patterns for the whole names of scopes that need no registration}
        authorization_details_types: {type: array, nullable: true, maxItems: 50, items: {type: string, maxLength: 200}, description: The authorization_details types (RFC 9396) that the tenant's resources support. Each client also lists its own types}
        grant_types: {type: array, nullable: true, maxItems: 50, items: {type: string, maxLength: 100}, description: 'Allowed grant types. If omitted, the default grant types are allowed'}
        password_min_length: {type: integer, nullable: true, minimum: 8, maximum: 128, description: Minimum number of characters in a new password. Defaults to 10}
        password_max_length: {type: integer, nullable: true, minimum: 64, maximum: 1024, description: Maximum number of characters in a new password. Defaults to 1024}
        password_refused: {type: array, nullable: true, maxItems: 1000, items: {type: string, maxLength: 128}, description: Passwords to reject in addition to the most common passwords. They are compared after normalization}
        lockout_failures: {type: integer, nullable: true, minimum: 3, maximum: 1000, description: Number of wrong passwords within lockout_window that locks an account. Defaults to 10}
        lockout_window: {nullable: true, description: 'Seconds, or a duration such as `15m`, from one minute to one day. null means 15 minutes'}
        lockout_time: {nullable: true, description: 'How long an account stays locked. Has the same format, range and default as lockout_window'}
        password_help_url: {type: string, nullable: true, maxLength: 500, description: An https or mailto URL that helps users with a forgotten password}
        password_help_text: {type: string, nullable: true, maxLength: 500, description: A text that helps users with a forgotten password}
        disable_forgot_password: {type: boolean, nullable: true, description: Stops users from asking for a password reset mail themselves}
        sign_up: {type: string, nullable: true, description: 'Whether partners can create their own accounts: `off` (the default), `open`, or `approval`, where an administrator must give them a role'}
        sign_up_domains: {type: array, nullable: true, maxItems: 100, items: {type: string}, description: 'The domains of the addresses that can sign up. If omitted, all can'}
        sign_up_notify: {type: string, nullable: true, description: The e-mail address that is told of each new account}
        sign_up_limit: {type: integer, nullable: true, minimum: 0, maximum: 1000, description: 'Sign-ups in an hour from one network address. If omitted or 0, it is 50'}
        access_token_signed_response_alg: {type: string, nullable: true, enum: [ES256, EdDSA, PS256, RS256, ML-DSA-44, ML-DSA-65, ML-DSA-87, null], description: 'Signing algorithm for access tokens, unless the client has its own setting. Defaults to ES256. A change waits until verifiers can have fetched the new key. Clients may choose ML-DSA only if the tenant has'}
    TenantChange:
      type: object
      description: Settings can be nested under `settings` or given at the top level
      additionalProperties: false
      properties:
        <<: &tenant-fields
          <<: *setting-fields
          display_name: {type: string, nullable: true, maxLength: 100, description: The name shown to users. Defaults to the ID}
          enabled: {type: boolean, nullable: true, description: 'If false, the tenant is suspended'}
          hosts: {type: array, nullable: true, maxItems: 16, items: {type: string, maxLength: 253}, description: DNS names that serve the tenant at the root path. Each name belongs to one tenant}
          branding: {$ref: '#/components/schemas/Branding'}
          settings: {allOf: [{$ref: '#/components/schemas/TenantSettings'}], nullable: true}
        id: {type: string, description: The current value}
        state: {$ref: 'common.yaml#/x-properties/read-only'}
        issuer: {$ref: 'common.yaml#/x-properties/read-only'}
        created_at: {$ref: 'common.yaml#/x-properties/read-only'}
        generation: {$ref: 'common.yaml#/x-properties/read-only'}
        deletion: {$ref: 'common.yaml#/x-properties/read-only'}
        defaults: {$ref: 'common.yaml#/x-properties/read-only'}
        warnings: {$ref: 'common.yaml#/x-properties/read-only'}
    TenantCreation:
      type: object
      description: Settings can be nested under `settings` or given at the top level
      required: [id]
      additionalProperties: false
      properties:
        <<: *tenant-fields
        id: {type: string, pattern: '^[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?$', description: Appears in the tenant's paths and issuer. It cannot be changed}
    TenantSettingsNow:
      type: object
      properties: &current-setting-fields
        access_token_lifetime: {type: integer, format: int64, minimum: -1, description: In seconds. Omitted if the default applies. -1 means no expiry}
        user_access_token_lifetime: {type: integer, format: int64, minimum: -1, description: In seconds. Omitted if the default applies. -1 means no expiry}
        refresh_token_lifetime: {type: integer, format: int64, minimum: -1, description: In seconds. Omitted if the default applies. -1 means no expiry}
        refresh_idle_lifetime: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if the default applies}
        session_lifetime: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if the default applies}
        session_idle_lifetime: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if the default applies}
        outage_bound: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if outage mode is off}
        former_keys: {type: object, description: The JWK set of the server that had this issuer before}
        former_keys_until: {type: integer, format: int64, description: 'When `former_keys` stop counting, in seconds since 1970'}
        former_token_endpoint: {type: string, description: The URL at which the former server had its token endpoint}
        former_userinfo_endpoint: {type: string, description: The URL at which the former server had its userinfo endpoint}
        id_token_lifetime: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if the default applies}
        refresh_grace: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if the default applies}
        narrow_scopes: {type: boolean}
        narrow_user_scopes: {type: boolean}
        default_audience: {type: string, maxLength: 2048, description: 'The aud of access tokens if the request, the client and its application name none. Defaults to the issuer'}
        authorization_details_types: {type: array, items: {type: string}}
        refuse_unknown_scopes: {type: boolean}
        max_applications: {type: integer, description: Omitted if the default of 200 applies}
        max_apis: {type: integer, description: Omitted if the default of 100 applies}
        max_application_keys: {type: integer, description: Omitted if the default of 50 applies}
        allow_never_expires: {type: boolean}
        refresh_token_rotation: {type: boolean}
        require_pushed_authorization_requests: {type: boolean}
        require_pkce: {type: boolean}
        require_signed_request_object: {type: boolean}
        dpop_bound_access_tokens: {type: boolean}
        wso2_compatibility: {type: boolean}
        session_management: {type: boolean}
        wso2_gateways: {type: boolean}
        id_jag: {type: boolean}
        remember_me: {type: string, description: 'Whether a user stays signed in after she has closed her browser: `off` (the default), `ask` with a checkbox, or `always`'}
        client_id_metadata_documents: {$ref: '#/components/schemas/ClientDocumentPolicy'}
        operates_cluster: {type: boolean}
        claim_rules: {$ref: 'clients.yaml#/components/schemas/ClientRegistration/properties/claim_rules'}
        redirect_schemes: {type: array, items: {type: string}}
        scope_patterns: {type: array, items: {type: string}}
        grant_types: {type: array, items: {type: string}}
        password_min_length: {type: integer, description: In characters. Omitted if the default applies}
        password_max_length: {type: integer, description: In characters. Omitted if the default applies}
        password_refused: {type: array, items: {type: string}}
        lockout_failures: {type: integer, description: Omitted if the default applies}
        lockout_window: {type: integer, format: int64, description: In seconds. Omitted if the default applies}
        lockout_time: {type: integer, format: int64, description: In seconds. Omitted if the default applies}
        password_help_url: {type: string, maxLength: 500, description: An https or mailto URL that helps users with a forgotten password}
        password_help_text: {type: string, maxLength: 500, description: A text that helps users with a forgotten password}
        disable_forgot_password: {type: boolean, description: Stops users from asking for a password reset mail themselves}
        sign_up: {type: string, description: 'Whether partners can create their own accounts: `off` (the default), `open`, or `approval`, where an administrator must give them a role'}
        sign_up_domains: {type: array, maxItems: 100, items: {type: string}, description: 'The domains of the addresses that can sign up. If omitted, all can'}
        sign_up_notify: {type: string, description: The e-mail address that is told of each new account}
        sign_up_limit: {type: integer, minimum: 0, maximum: 1000, description: 'Sign-ups in an hour from one network address. If omitted or 0, it is 50'}
        access_token_signed_response_alg: {type: string}
    Tenant:
      type: object
      required: [id, display_name, enabled, state, issuer, hosts, created_at, settings]
      properties:
        <<: *current-setting-fields
        id: {type: string}
        display_name: {type: string}
        enabled: {type: boolean}
        state: {type: string, enum: [active, suspended, deleting]}
        issuer: {type: string}
        hosts: {type: array, items: {type: string}}
        branding: {$ref: '#/components/schemas/Branding'}
        created_at: {type: integer, format: int64}
        generation: {$ref: 'common.yaml#/x-properties/generation'}
        deletion:
          type: object
          required: [began_at, removed, remaining, pending_deletions]
          properties:
            began_at: {type: integer, format: int64}
            removed: {type: integer, format: int64, description: Number of rows removed so far}
            remaining: {type: object, additionalProperties: {type: integer}, description: 'Number of remaining objects by kind, each counted up to 10,000'}
            pending_deletions: {type: integer, description: Number of clients that still need to be deleted at third-party key managers}
            pending_changes: {type: array, items: {$ref: 'key-managers.yaml#/components/schemas/PendingChange'}, description: 'The first ten pending deletions, each with its last error'}
        settings: {$ref: '#/components/schemas/TenantSettingsNow'}
        warnings: {type: array, readOnly: true, items: {type: string}, description: Settings that are not in force yet. Not included in list responses}
        defaults:
          type: object
          readOnly: true
          description: The default values for omitted settings. Not included in list responses
          required: [access_token_lifetime, refresh_token_lifetime, refresh_grace, id_token_lifetime, session_lifetime, session_idle_lifetime, password_min_length, password_max_length, lockout_failures, lockout_window, lockout_time]
          properties:
            access_token_lifetime: {type: integer, format: int64, description: 'In seconds, like all default durations'}
            refresh_token_lifetime: {type: integer, format: int64}
            refresh_grace: {type: integer, format: int64}
            id_token_lifetime: {type: integer, format: int64}
            session_lifetime: {type: integer, format: int64}
            session_idle_lifetime: {type: integer, format: int64}
            password_min_length: {type: integer}
            password_max_length: {type: integer}
            lockout_failures: {type: integer}
            lockout_window: {type: integer, format: int64}
            lockout_time: {type: integer, format: int64}
          additionalProperties: false
    TenantTokenRequest:
      type: object
      additionalProperties: false
      properties:
        name: {type: string, maxLength: 100, description: A name that describes the token's purpose}
        ttl: {$ref: 'common.yaml#/components/schemas/Duration'}
        backup_only: {type: boolean, description: The token may only take backups. Not for the tokens of a tenant}
        read_only: {type: boolean, description: 'The token sees what an administrator sees and may make dry runs, but gets no secret and changes nothing'}
        revoke_only: {type: boolean, description: The token may only revoke people by `subject` and read receipts. Needs feature level 3}
    TenantToken:
      type: object
      required: [id, name, created_at]
      properties: &admin-token-fields
        id: {type: string}
        name: {type: string}
        created_at: {type: integer, format: int64}
        expires_at: {type: integer, format: int64, description: Omitted if the token never expires}
        backup_only: {$ref: '#/components/schemas/TenantTokenRequest/properties/backup_only'}
        read_only: {$ref: '#/components/schemas/TenantTokenRequest/properties/read_only'}
        revoke_only: {$ref: '#/components/schemas/TenantTokenRequest/properties/revoke_only'}
    TenantTokenMade:
      type: object
      required: [id, name, token, created_at]
      properties:
        <<: *admin-token-fields
        token: {type: string, format: password}
    TenantTokenList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/TenantToken'}}
        next_cursor: {type: string}
    TenantList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Tenant'}}
        next_cursor: {type: string}
