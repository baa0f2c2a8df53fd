openapi: 3.0.3
info:
  title: Keyraft
  version: '1'
  description: |-
    This document describes every route of a Keyraft node. The test `TestOpenAPI` sends valid and invalid requests
    to each operation and validates the responses against this document. It also fails if the server and this
    document list different routes.

    **Tenants.** An operation marked `x-keyraft-tenanted` is also served for each tenant under `/t/{tenant}`. The
    tenant `default` is served only at the root.

    **Request validation.** Paths must match exactly, without a trailing slash. The server returns 400 for header
    names with an underscore, folded header lines, and a repeated `Host`, `Authorization` or `Content-Length`
    header. It also returns 400 if a request has both `Content-Length` and `Transfer-Encoding`. A body larger than
    `limits.body` gets 413, except that an API can have 4 MiB and its import 32 MiB.
    Headers larger than `limits.header` get 431, and the server closes the connection. Every
    `GET` route also accepts `HEAD`. An unsupported method gets 405 with an `Allow` header.

    **Errors.** OAuth endpoints return errors as defined in RFC 6749 §5.2. Browser endpoints return an HTML page.
    All other endpoints return a problem document (RFC 9457) that names the invalid field. After 503 with
    `Retry-After`, retry on this node or another node. `temporarily_unavailable` means that the request had no
    effect. `outcome_unknown` means that it may have taken effect. A retry with the same `Idempotency-Key` is not
    executed twice.

    **Read-only members.** A `PUT` or `PATCH` may send back the response of a `GET`. Read-only members such as
    `created_at` are ignored if they are unchanged. A changed read-only member gets 400.

    **Imports.** An administrator may add `?once=NAME` to the creation of a user, client, role, group, scope, identity
    provider, plan, API, subscription, application or API key, to an API's import and to the mapping of a key. Such an
    application has no owner unless it names one. Once the record has been created or found to exist, that name gets 409 `exists` in that collection, even
    after a deletion. So does a role, group or scope that was deleted in the last 90 days and that somebody still has.

    **Units.** Timestamps are seconds since 1970 UTC and durations are seconds, unless the field name ends in `_ms`.
servers:
  - url: /
security: []
tags:
  - name: OAuth
  - name: Login
    description: Pages for browsers. They work without JavaScript and are available in English and German.
  - name: Portal
    description: The HTML page and the session of the web portal. The portal uses the APIs below for everything else.
  - name: Gateway
    description: Endpoints that gateways call with their credential as a bearer token. With `--dev`, an admin token also works.
  - name: Operations
  - name: Clients
  - name: Agents
    description: Clients that act for people. Each has an owner, a purpose and an end, and can be stopped with everything that it started.
  - name: Users
  - name: Directories
    description: LDAP directories and Kerberos realms that provide users for a tenant.
  - name: SCIM sources
    description: Systems that provision users and groups, and their tokens.
  - name: SCIM
    description: SCIM 2.0 (RFC 7644). `/scim/v2/Schemas` describes the attributes.
  - name: Tokens
  - name: Gateways
  - name: Keys
  - name: Subscriptions
    description: Who may call an API.
  - name: Plans
    description: How much a subscriber may call an API, and how much it has.
  - name: Scopes
    description: Registered scopes, and the roles and groups that grant them to users.
  - name: APIs
    description: The APIs that gateways protect, and the key managers whose tokens each API accepts.
  - name: Bin
    description: Deleted applications, clients, users, APIs, key managers and identity providers, which can be undeleted.
  - name: Identity providers
    description: External servers where users sign in, and SAML applications whose users sign in at Keyraft.
  - name: Trusted issuers
    description: External issuers whose assertions about subjects a tenant trusts.
  - name: Cross-app access
    description: Rules that say which clients and users may get an ID-JAG for another authorization server.
  - name: Webhooks
    description: Receivers to which the events of a tenant's audit log are posted.
  - name: Configuration files
    description: The records that say which folder of `keyraft apply` manages an object.
  - name: Key managers
    description: Built-in and third-party authorization servers whose tokens a tenant accepts, and their types.
  - name: Applications
    description: Applications and their keys at key managers. Developers call these endpoints with a token that has the scope `keyraft:applications`. Their writes have an hourly limit, above which they get 429. Revocations and deletions count apart, and so do new API keys.
  - name: Tenants
  - name: Audit
    description: A tamper-evident log of changes, with the author and source address of each change.
  - name: Cluster
# OpenAPI's $ref can share one response or header, but not a set of them. These sets are YAML anchors, which a parser
# expands. A node serves the expanded document at /openapi.json.
x-keyraft-sets:
  headers:
    - &request-id
      X-Request-Id: {$ref: '#/components/headers/RequestId'}
    - &cacheable
      <<: *request-id
      Cache-Control: {$ref: '#/components/headers/MaxAge'}
    - &no-store
      <<: *request-id
      Cache-Control: {$ref: '#/components/headers/NoStore'}
    - &page
      <<: *no-store
      Content-Security-Policy: {$ref: '#/components/headers/PagePolicy'}
    - &location
      <<: *no-store
      Location: {$ref: '#/components/headers/Location'}
    - &etag
      <<: *no-store
      ETag: {$ref: '#/components/headers/ETag'}
    - &etag-and-location
      <<: *etag
      Location: {$ref: '#/components/headers/Location'}
    - &index
      <<: *no-store
      X-Keyraft-Applied-Index: {$ref: '#/components/headers/AppliedIndex'}
    - &etag-and-index
      <<: *etag
      X-Keyraft-Applied-Index: {$ref: '#/components/headers/AppliedIndex'}
  errors:
    # Any operation that returns problem documents.
    - &problems
      '400': {$ref: '#/components/responses/P400'}
      '401': {$ref: '#/components/responses/P401'}
      '403': {$ref: '#/components/responses/P403'}
      '500': {$ref: '#/components/responses/P500'}
      '503': {$ref: '#/components/responses/P503'}
    # It names a tenant or a record.
    - &read-problems
      <<: *problems
      '404': {$ref: '#/components/responses/P404'}
    # It also has a body.
    - &body-problems
      <<: *read-problems
      '413': {$ref: '#/components/responses/P413'}
      '415': {$ref: '#/components/responses/P415'}
    # It also changes something, and takes an Idempotency-Key.
    - &create-problems
      <<: *body-problems
      '409': {$ref: '#/components/responses/P409'}
      '422': {$ref: '#/components/responses/P422'}
    # It also takes If-Match.
    - &update-problems
      <<: *create-problems
      '412': {$ref: '#/components/responses/P412'}
    # A change without a body.
    - &action-problems
      <<: *read-problems
      '409': {$ref: '#/components/responses/P409'}
      '422': {$ref: '#/components/responses/P422'}
    # A change without a body that takes If-Match.
    - &delete-problems
      <<: *action-problems
      '412': {$ref: '#/components/responses/P412'}
    # A public OAuth endpoint.
    - &oauth-errors
      '400': {$ref: '#/components/responses/O400'}
      '404': {$ref: '#/components/responses/O404'}
      '500': {$ref: '#/components/responses/O500'}
      '503': {$ref: '#/components/responses/O503'}
    # The caller authenticates.
    - &oauth-client-errors
      <<: *oauth-errors
      '401': {$ref: '#/components/responses/O401'}
      '405': {$ref: '#/components/responses/O405'}
    # It also sends a body.
    - &oauth-body-errors
      <<: *oauth-client-errors
      '413': {$ref: '#/components/responses/O413'}
      '415': {$ref: '#/components/responses/O415'}
    # A page for browsers.
    - &page-errors
      '400': {$ref: '#/components/responses/H400'}
      '403': {$ref: '#/components/responses/H403'}
      '404': {$ref: '#/components/responses/H404'}
      '405': {$ref: '#/components/responses/H405'}
      '500': {$ref: '#/components/responses/H500'}
      '503': {$ref: '#/components/responses/H503'}
    # The target of a form.
    - &form-errors
      <<: *page-errors
      '413': {$ref: '#/components/responses/H413'}
      '415': {$ref: '#/components/responses/H415'}
paths:
  /oauth2/token:
    post:
      operationId: token
      tags: [OAuth]
      summary: Get an access token (RFC 6749 §3.2)
      description: |-
        The discovery document lists the supported grant types. The client authenticates with its registered method,
        such as `client_secret_basic`, `client_secret_post` or `private_key_jwt`. A request must use only one method.
        Only the parameters `resource` and `audience` may be repeated. The node uses its local state, which must have
        been confirmed as current within `staleness_bound`.

        If the request has a DPoP proof, the tokens are bound to the proof's key (RFC 9449) and `token_type` is `DPoP`.
        A client with `dpop_bound_access_tokens` gets only DPoP-bound tokens. A proof without a valid nonce gets 400
        `use_dpop_nonce` and a new nonce in the DPoP-Nonce header. A client with
        `tls_client_certificate_bound_access_tokens` gets only tokens that are bound to its TLS client certificate (RFC
        8705).
      x-keyraft-tenanted: true
      security: [{clientBasic: []}, {}]
      parameters: [{$ref: '#/components/parameters/DPoP'}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema: {$ref: '#/components/schemas/TokenRequest'}
      responses:
        '200':
          description: The token
          headers:
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Cache-Control: {$ref: '#/components/headers/NoStore'}
            Pragma: {$ref: '#/components/headers/NoCache'}
            DPoP-Nonce: {$ref: '#/components/headers/DPoPNonce'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TokenResponse'}
        <<: *oauth-body-errors
  /token:
    post:
      operationId: tokenAtOldPath
      tags: [OAuth]
      summary: Get an access token (path of older WSO2 gateways)
      description: Available only in tenants with `wso2_compatibility`. Other tenants return 404.
      x-keyraft-tenanted: true
      security: [{clientBasic: []}, {}]
      parameters: [{$ref: '#/components/parameters/DPoP'}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema: {$ref: '#/components/schemas/TokenRequest'}
      responses:
        '200':
          description: The token
          headers:
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Cache-Control: {$ref: '#/components/headers/NoStore'}
            Pragma: {$ref: '#/components/headers/NoCache'}
            DPoP-Nonce: {$ref: '#/components/headers/DPoPNonce'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TokenResponse'}
        <<: *oauth-body-errors
  /oauth2/introspect:
    post:
      operationId: introspect
      tags: [OAuth]
      summary: Check whether a token is active (RFC 7662)
      description: |-
        The response is linearizable: a token that was revoked before the request is never active.

        A client can introspect tokens that were issued to it or whose `aud` contains its `client_id`. The client's
        `introspection` field extends this to tokens for its resources (`audience`) or to all tokens of its tenant
        (`any`). A caller with a gateway credential or admin token as bearer token can introspect all tokens and gets
        additional fields. For other callers and for invalid tokens, the response is `{"active":false}`.

        With `Accept: application/token-introspection+jwt`, a client gets a signed response (RFC 9701) with the result
        in `token_introspection`. A client that sends thousands of tokens that Keyraft never issued gets 429 for such
        tokens for one minute.
      x-keyraft-tenanted: true
      security: [{clientBasic: []}, {gatewayCredential: []}, {adminToken: []}, {}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema: {$ref: '#/components/schemas/IntrospectRequest'}
      responses:
        '200':
          description: The state and claims of the token
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Introspection'}
            application/token-introspection+jwt:
              schema: {type: string}
        <<: *oauth-body-errors
        '429': {$ref: '#/components/responses/O429'}
  /oauth2/revoke:
    post:
      operationId: revoke
      tags: [OAuth]
      summary: Revoke a token (RFC 7009)
      description: |-
        Returns 200 after the revocation is committed and applied on this node. Also returns 200 for an unknown,
        malformed or expired token. A request to revoke another client's token is rejected, and an ID-JAG gets
        `unsupported_token_type`. A revoked ID token can no longer be exchanged, and what was exchanged from it ends.
      x-keyraft-tenanted: true
      security: [{clientBasic: []}, {}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema: {$ref: '#/components/schemas/RevokeRequest'}
      responses:
        '200':
          description: Revoked, or there was nothing to revoke. The body is empty, and its type is application/json
          headers:
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Cache-Control: {$ref: '#/components/headers/NoStore'}
            RevokedAccessToken: {$ref: '#/components/headers/Revoked'}
            RevokedRefreshToken: {$ref: '#/components/headers/Revoked'}
            AuthorizedUser: {$ref: '#/components/headers/AuthorizedUser'}
        <<: *oauth-body-errors
        '429': {$ref: '#/components/responses/O429'}
  /revoke:
    post:
      operationId: revokeAtOldPath
      tags: [OAuth]
      summary: Revoke a token (path of older WSO2 gateways)
      description: Available only in tenants with `wso2_compatibility`. Other tenants return 404.
      x-keyraft-tenanted: true
      security: [{clientBasic: []}, {}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema: {$ref: '#/components/schemas/RevokeRequest'}
      responses:
        '200':
          description: Revoked, or there was nothing to revoke. The body is empty, and its type is application/json
          headers:
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Cache-Control: {$ref: '#/components/headers/NoStore'}
            RevokedAccessToken: {$ref: '#/components/headers/Revoked'}
            RevokedRefreshToken: {$ref: '#/components/headers/Revoked'}
            AuthorizedUser: {$ref: '#/components/headers/AuthorizedUser'}
        <<: *oauth-body-errors
        '429': {$ref: '#/components/responses/O429'}
  /oauth2/register:
    post:
      operationId: registerClient
      tags: [OAuth]
      summary: Register a client (RFC 7591)
      description: |-
        Requires an initial access token, unless the tenant's registration policy is `open`. The server ignores unknown
        fields and rejects values that the policy does not allow. The response contains the registered values. If
        `sector_identifier_uri` is set, the server fetches it, and it must list every redirect URI.
      x-keyraft-tenanted: true
      security: [{initialAccessToken: []}, {}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ClientMetadata'}
      responses:
        '201':
          description: Registered
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SelfRegisteredClient'}
        <<: *oauth-client-errors
        '413': {$ref: '#/components/responses/O413'}
        '429': {$ref: '#/components/responses/O429'}
  /oauth2/register/{client_id}:
    get:
      operationId: readRegistration
      tags: [OAuth]
      summary: Get the calling client's registration (RFC 7592)
      x-keyraft-tenanted: true
      security: [{registrationAccessToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientId'
      responses:
        '200':
          description: The registration
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SelfRegisteredClient'}
        <<: *oauth-client-errors
    put:
      operationId: updateRegistration
      tags: [OAuth]
      summary: Replace the calling client's registration (RFC 7592)
      description: |-
        `client_id` is required. The response contains a new registration access token, and the old token becomes
        invalid.
      x-keyraft-tenanted: true
      security: [{registrationAccessToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientId'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ClientMetadata'}
      responses:
        '200':
          description: Updated
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SelfRegisteredClient'}
        <<: *oauth-client-errors
        '413': {$ref: '#/components/responses/O413'}
        '429': {$ref: '#/components/responses/O429'}
    delete:
      operationId: deleteRegistration
      tags: [OAuth]
      summary: Delete the calling client and revoke its tokens (RFC 7592)
      x-keyraft-tenanted: true
      security: [{registrationAccessToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientId'
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *oauth-client-errors
  /api/identity/oauth2/dcr/v1.1/register:
    post:
      operationId: registerClientDCR
      tags: [OAuth]
      summary: Register a client (WSO2 Identity Server format)
      description: |-
        The request and response have the fields of `/oauth2/register` plus WSO2's fields. The token may be sent as the
        password of Basic authentication, where WSO2 clients send a user's password.
      x-keyraft-tenanted: true
      security: [{initialAccessToken: []}, {userAndToken: []}, {}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2ClientMetadata'}
      responses:
        '201':
          description: Registered
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Client'}
        <<: *oauth-client-errors
        '413': {$ref: '#/components/responses/O413'}
        '429': {$ref: '#/components/responses/O429'}
  /api/identity/oauth2/dcr/v1.1/register/{client_id}:
    get:
      operationId: readRegistrationDCR
      tags: [OAuth]
      summary: Get the calling client's registration (RFC 7592)
      x-keyraft-tenanted: true
      security: [{registrationAccessToken: []}, {userAndToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientId'
      responses:
        '200':
          description: The registration
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Client'}
        <<: *oauth-client-errors
    put:
      operationId: updateRegistrationDCR
      tags: [OAuth]
      summary: Replace the calling client's registration (RFC 7592)
      description: |-
        `client_id` is optional. The response contains a new registration access token, and the old token becomes
        invalid.
      x-keyraft-tenanted: true
      security: [{registrationAccessToken: []}, {userAndToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientId'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2ClientMetadata'}
      responses:
        '200':
          description: Updated
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Client'}
        <<: *oauth-client-errors
        '413': {$ref: '#/components/responses/O413'}
        '429': {$ref: '#/components/responses/O429'}
    delete:
      operationId: deleteRegistrationDCR
      tags: [OAuth]
      summary: Delete the calling client and revoke its tokens (RFC 7592)
      x-keyraft-tenanted: true
      security: [{registrationAccessToken: []}, {userAndToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientId'
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *oauth-client-errors
  /client-registration/v0.17/register:
    post:
      operationId: registerClient017
      tags: [OAuth]
      summary: Register a client (format of older WSO2 products)
      description: |-
        Works like `/oauth2/register`, with the field names of version 0.17. Tenants without `wso2_compatibility` return
        404. A caller with an administrator's user name and password can register anything that an administrator can.
        The token may be sent in place of the password. The response has no registration access token, so the client
        cannot update or delete itself.
      x-keyraft-tenanted: true
      security: [{initialAccessToken: []}, {userAndToken: []}, {}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2Registration'}
      responses:
        '200':
          description: Registered
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Registered'}
        <<: *oauth-client-errors
        '403': {$ref: '#/components/responses/O403'}
        '413': {$ref: '#/components/responses/O413'}
        '429': {$ref: '#/components/responses/O429'}
  /oauth2/par:
    post:
      operationId: pushAuthorizationRequest
      tags: [OAuth]
      summary: Push an authorization request (RFC 9126)
      description: |-
        Accepts the parameters of `/oauth2/authorize`, except `request_uri`. The client authenticates as it does at the
        token endpoint. Only this client can use the returned `request_uri`, once, within `expires_in` seconds. With a
        DPoP proof, the authorization code is bound to the proof's key (RFC 9449 §10.1). The `request_uri` contains the
        whole request. The server returns 413 if the browser's URL would be longer than 8 KiB.
      x-keyraft-tenanted: true
      security: [{clientBasic: []}, {}]
      parameters: [{$ref: '#/components/parameters/DPoP'}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                client_id: {type: string}
                response_type: {type: string, description: '`code`. If the tenant allows the implicit grant, also `id_token`, `id_token token` and the hybrid types that start with `code`'}
                redirect_uri: {type: string, description: Must match a registered redirect URI exactly. The loopback address of a native application may use any port}
                scope: {type: string}
                state: {type: string, maxLength: 2048}
                nonce: {type: string, maxLength: 512}
                code_challenge: {type: string, description: PKCE challenge (S256). Required for public clients}
                code_challenge_method: {type: string, description: '`S256`'}
                response_mode: {type: string, description: '`query`, `fragment` or `form_post`. Append `.jwt`, or use `jwt` alone, to get a signed response (JARM)'}
                prompt: {type: string, description: '`none`, or any combination of `login`, `consent` and `select_account`'}
                max_age: {type: string, description: In seconds}
                login_hint: {type: string}
                ui_locales: {type: string}
                acr_values: {type: string}
                id_token_hint: {type: string}
                claims: {type: string, description: 'JSON (OpenID Connect Core §5.5)'}
                resource: {type: array, items: {type: string}}
                dpop_jkt: {type: string}
                authorization_details: {type: string, description: 'JSON array of objects with a type (RFC 9396)'}
                request: {type: string, description: A signed request object (RFC 9101). Parameters outside the object are ignored}
                client_secret: {type: string, format: password}
                client_assertion: {type: string}
                client_assertion_type: {type: string}
      responses:
        '201':
          description: The request was accepted
          headers:
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Cache-Control: {$ref: '#/components/headers/NoStore'}
            DPoP-Nonce: {$ref: '#/components/headers/DPoPNonce'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Pushed'}
        <<: *oauth-body-errors
        '429': {$ref: '#/components/responses/O429'}
  /oauth2/device_authorization:
    post:
      operationId: authorizeDevice
      tags: [OAuth]
      summary: Start a login on a device without a browser (RFC 8628)
      description: |-
        The device displays `user_code` and `verification_uri`. It then polls the token endpoint with `device_code`
        every `interval` seconds. Each `slow_down` error adds five seconds to the interval. With `dpop_jkt`, the tokens
        are issued only for that key.
      x-keyraft-tenanted: true
      security: [{clientBasic: []}, {}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                scope: {type: string}
                resource: {type: array, items: {type: string}}
                authorization_details: {type: string, description: 'JSON (RFC 9396)'}
                dpop_jkt: {type: string}
                client_id: {type: string}
                client_secret: {type: string, format: password}
                client_assertion: {type: string}
                client_assertion_type: {type: string}
      responses:
        '200':
          description: The user code to display and the device code to poll with
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/DeviceAuthorization'}
        <<: *oauth-body-errors
        '429': {$ref: '#/components/responses/O429'}
  /oauth2/device_authorize:
    post:
      operationId: authorizeDeviceAlias
      tags: [OAuth]
      summary: Start a device login (WSO2 path)
      x-keyraft-tenanted: true
      security: [{clientBasic: []}, {}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                scope: {type: string}
                resource: {type: array, items: {type: string}}
                authorization_details: {type: string, description: 'JSON (RFC 9396)'}
                dpop_jkt: {type: string}
                client_id: {type: string}
                client_secret: {type: string, format: password}
                client_assertion: {type: string}
                client_assertion_type: {type: string}
      responses:
        '200':
          description: The user code to display and the device code to poll with
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/DeviceAuthorization'}
        <<: *oauth-body-errors
        '429': {$ref: '#/components/responses/O429'}
  /oauth2/bc-authorize:
    post:
      operationId: authorizeBackchannel
      tags: [OAuth]
      summary: Start a backchannel authentication (OpenID Connect CIBA, poll mode)
      description: |-
        Requires client authentication. The user sees the request and its `binding_message` at `/requests`. The client
        polls the token endpoint with `auth_req_id`.
      x-keyraft-tenanted: true
      security: [{clientBasic: []}, {}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                scope: {type: string, description: Must include `openid`}
                login_hint: {type: string, description: A user name. Send either `login_hint` or `id_token_hint`}
                id_token_hint: {type: string, description: An ID token that Keyraft issued to the client. It may be expired}
                request: {type: string, description: 'A JWT that the client signed (CIBA Core §7.1.1). It holds all parameters except the client authentication'}
                binding_message: {type: string, description: 'Up to 64 printable characters on one line'}
                requested_expiry: {type: string, description: 'In seconds, from 30 to 600. Defaults to 300'}
                acr_values: {type: string, maxLength: 512}
                authorization_details: {type: string, description: 'JSON (RFC 9396)'}
                resource: {type: array, items: {type: string}}
                client_id: {type: string}
                client_secret: {type: string, format: password}
                client_assertion: {type: string}
                client_assertion_type: {type: string}
      responses:
        '200':
          description: The request ID to poll with
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/BackchannelAuthentication'}
        <<: *oauth-body-errors
        '403': {description: The user has too many pending requests, headers: *no-store, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
  /device:
    get:
      operationId: device
      tags: [Login]
      summary: Show the form for entering a device's user code
      description: A code in the query prefills the form. The server looks up the code only after the user has signed in.
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: user_code, in: query, schema: {type: string}}
      responses:
        '200':
          description: The form
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '400': {$ref: '#/components/responses/H400'}
        '404': {$ref: '#/components/responses/H404'}
        '405': {$ref: '#/components/responses/H405'}
        '500': {$ref: '#/components/responses/H500'}
        '503': {$ref: '#/components/responses/H503'}
    post:
      operationId: decideDevice
      tags: [Login]
      summary: Submit a user code, and then the user's decision
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                user_code: {type: string, description: Case and punctuation are ignored}
                flow: {type: string, description: 'The device request, sealed and bound to this browser'}
                decision: {type: string, description: '`allow` approves the request. Any other value denies it'}
      responses:
        '200':
          description: 'The next page: the form again, the login page, the approval page or a confirmation'
          headers: *page
          content:
            text/html: {schema: {type: string}}
        <<: *form-errors
  /oauth2/device:
    get:
      operationId: deviceBesideOAuth
      tags: [Login]
      summary: Show the user code form (alias of /device)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: user_code, in: query, schema: {type: string}}
      responses:
        '200':
          description: The form
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '400': {$ref: '#/components/responses/H400'}
        '404': {$ref: '#/components/responses/H404'}
        '405': {$ref: '#/components/responses/H405'}
        '500': {$ref: '#/components/responses/H500'}
        '503': {$ref: '#/components/responses/H503'}
  /requests:
    get:
      operationId: requests
      tags: [Login]
      summary: Show the pending requests of the signed-in user (OpenID Connect CIBA)
      x-keyraft-tenanted: true
      security: []
      responses:
        '200':
          description: The list of requests, or the login page
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '400': {$ref: '#/components/responses/H400'}
        '404': {$ref: '#/components/responses/H404'}
        '405': {$ref: '#/components/responses/H405'}
        '500': {$ref: '#/components/responses/H500'}
        '503': {$ref: '#/components/responses/H503'}
    post:
      operationId: decideRequest
      tags: [Login]
      summary: Approve or deny a pending request
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [flow]
              properties:
                flow: {type: string}
                decision: {type: string, description: '`allow` approves the request. Any other value denies it'}
      responses:
        '200':
          description: A confirmation, or the login page
          headers: *page
          content:
            text/html: {schema: {type: string}}
        <<: *form-errors
  /oauth2/authorize:
    get:
      operationId: authorize
      tags: [Login]
      summary: Start an authorization request (RFC 6749 §3.1, OpenID Connect Core §3.1.2)
      description: |-
        If the client or redirect URI is invalid, the user sees an error page with status 400. All other errors are sent
        to the redirect URI as `error`, with `state` and `iss` (RFC 9207). A user who is signed in and has consented is
        redirected immediately with an authorization code. The code can be used once, within one minute. OpenID Connect
        Core §3.1.2.1 describes `claims`, `prompt`, `max_age`, `acr_values` and `id_token_hint`.
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: client_id, in: query, schema: {type: string}}
        - {name: response_type, in: query, schema: {type: string}}
        - {name: redirect_uri, in: query, schema: {type: string}}
        - {name: scope, in: query, schema: {type: string}}
        - {name: state, in: query, schema: {type: string, maxLength: 2048}}
        - {name: nonce, in: query, schema: {type: string, maxLength: 512}}
        - {name: code_challenge, in: query, schema: {type: string}}
        - {name: code_challenge_method, in: query, schema: {type: string}}
        - {name: response_mode, in: query, schema: {type: string}}
        - {name: prompt, in: query, schema: {type: string}}
        - {name: max_age, in: query, schema: {type: string}}
        - {name: login_hint, in: query, schema: {type: string}}
        - $ref: '#/components/parameters/UILocales'
        - {name: acr_values, in: query, schema: {type: string}}
        - {name: id_token_hint, in: query, schema: {type: string}}
        - {name: claims, in: query, schema: {type: string}}
        - {name: resource, in: query, schema: {type: array, items: {type: string}}}
        - {name: dpop_jkt, in: query, schema: {type: string}}
        - {name: authorization_details, in: query, schema: {type: string}}
        - {name: request, in: query, schema: {type: string}}
        - {name: request_uri, in: query, schema: {type: string}}
      responses:
        '200':
          description: The login page, the consent page, or the authorization response if `response_mode=form_post`
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the client with the authorization response
          headers: *location
        <<: *page-errors
    post:
      operationId: authorizeByForm
      tags: [Login]
      summary: Send the GET parameters as a form, also from another site
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                client_id: {type: string}
                response_type: {type: string, description: '`code`. If the tenant allows the implicit grant, also `id_token`, `id_token token` and the hybrid types that start with `code`'}
                redirect_uri: {type: string, description: Must match a registered redirect URI exactly. The loopback address of a native application may use any port}
                scope: {type: string}
                state: {type: string, maxLength: 2048}
                nonce: {type: string, maxLength: 512}
                code_challenge: {type: string, description: PKCE challenge (S256). Required for public clients}
                code_challenge_method: {type: string, description: '`S256`'}
                response_mode: {type: string, description: '`query`, `fragment` or `form_post`. Append `.jwt`, or use `jwt` alone, to get a signed response (JARM)'}
                prompt: {type: string, description: '`none`, or any combination of `login`, `consent` and `select_account`'}
                max_age: {type: string, description: In seconds}
                login_hint: {type: string}
                ui_locales: {type: string}
                acr_values: {type: string}
                id_token_hint: {type: string}
                claims: {type: string, description: 'JSON (OpenID Connect Core §5.5)'}
                resource: {type: array, items: {type: string}}
                dpop_jkt: {type: string}
                authorization_details: {type: string, description: 'JSON array of objects with a type (RFC 9396)'}
                request: {type: string, description: A signed request object (RFC 9101). Parameters outside the object are ignored}
                request_uri: {type: string, description: URI of a pushed request. All other parameters except client_id are ignored}
      responses:
        '200':
          description: Same response as for GET
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the client. A cross-site form is redirected to the equivalent GET request, so that the browser sends Keyraft's cookies
          headers: *location
        <<: *form-errors
  /login/provider:
    get:
      operationId: leaveForProvider
      tags: [Login]
      summary: Start a login at an external identity provider
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: provider, in: query, schema: {type: string}}
        - {name: flow, in: query, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/NextPage'}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *page-errors
  /login/callback/{provider}:
    get:
      operationId: returnFromProvider
      tags: [Login]
      summary: Receive the login callback from an OpenID Connect provider
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: provider, in: path, required: true, schema: {type: string}}
        - {name: state, in: query, schema: {type: string}}
        - {name: code, in: query, schema: {type: string}}
        - {name: iss, in: query, schema: {type: string}}
        - {name: error, in: query, schema: {type: string}}
        - {name: error_description, in: query, schema: {type: string}}
        - {name: session_state, in: query, schema: {type: string}}
        - {name: scope, in: query, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/NextPage'}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *page-errors
  /login/ended/{provider}:
    post:
      operationId: loginEndedElsewhere
      tags: [Login]
      summary: Receive a logout request from an OpenID Connect provider (Back-Channel Logout §2.5)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: provider, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                logout_token: {type: string}
      responses:
        '200':
          description: The sessions that came from the external login have ended
          headers: *request-id
        <<: *oauth-errors
        '405': {$ref: '#/components/responses/O405'}
        '413': {$ref: '#/components/responses/O413'}
        '415': {$ref: '#/components/responses/O415'}
  /signals/key-managers/{name}/logout:
    post:
      operationId: receiveKeyManagerLogout
      tags: [Login]
      summary: Receive a logout request from a key manager (Back-Channel Logout §2.5)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: name, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                logout_token: {type: string}
      responses:
        '200':
          description: The tokens of the session or user are revoked
          headers: *request-id
        <<: *oauth-errors
        '405': {$ref: '#/components/responses/O405'}
        '413': {$ref: '#/components/responses/O413'}
        '415': {$ref: '#/components/responses/O415'}
  /signals/key-managers/{name}/events:
    post:
      operationId: receiveKeyManagerEvent
      tags: [Login]
      summary: Receive a Shared Signals event from a key manager (RFC 8935)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: name, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/secevent+jwt:
            schema: {type: string}
      responses:
        '202':
          description: The event has taken effect
          headers: *request-id
        '400':
          description: The event is refused for good. After a 503, send it again
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SignalRefusal'}
        '404': {$ref: '#/components/responses/O404'}
        '405': {$ref: '#/components/responses/O405'}
        '413': {$ref: '#/components/responses/O413'}
        '500': {$ref: '#/components/responses/O500'}
        '503': {$ref: '#/components/responses/O503'}
  /signals/identity-providers/{name}/events:
    post:
      operationId: receiveIdentityProviderEvent
      tags: [Login]
      summary: Receive a Shared Signals event from an identity provider (RFC 8935)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: name, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/secevent+jwt:
            schema: {type: string}
      responses:
        '202':
          description: The event has taken effect
          headers: *request-id
        '400':
          description: The event is refused for good. After a 503, send it again
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SignalRefusal'}
        '404': {$ref: '#/components/responses/O404'}
        '405': {$ref: '#/components/responses/O405'}
        '413': {$ref: '#/components/responses/O413'}
        '500': {$ref: '#/components/responses/O500'}
        '503': {$ref: '#/components/responses/O503'}
  /login/left:
    get:
      operationId: returnFromLogout
      tags: [Login]
      summary: Receive a user who returns from logout at an OpenID Connect provider
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: state, in: query, schema: {type: string}}
      responses:
        '200':
          description: The next page
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToNextStep'}
        '400': {$ref: '#/components/responses/H400'}
        '404': {$ref: '#/components/responses/H404'}
        '405': {$ref: '#/components/responses/H405'}
        '500': {$ref: '#/components/responses/H500'}
        '503': {$ref: '#/components/responses/H503'}
  /account/connect:
    get:
      operationId: connectAccount
      tags: [Login]
      summary: Ask the user to connect an external account, and redirect to its provider
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: provider, in: query, schema: {type: string}}
        - {name: token, in: query, description: Token from the confirmation page, schema: {type: string}}
      responses:
        '200':
          description: The next page
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToNextStep'}
        '400': {$ref: '#/components/responses/H400'}
        '404': {$ref: '#/components/responses/H404'}
        '405': {$ref: '#/components/responses/H405'}
        '500': {$ref: '#/components/responses/H500'}
        '503': {$ref: '#/components/responses/H503'}
    post:
      operationId: disconnectAccount
      tags: [Login]
      summary: Disconnect an external account
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {type: string}
                remove: {type: string, description: ID of the connected account}
      responses:
        '200':
          description: The next page
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *form-errors
  /saml/metadata:
    get:
      operationId: samlMetadata
      tags: [Login]
      summary: Get the tenant's SAML 2.0 metadata for both roles (its URL is the entity ID)
      x-keyraft-tenanted: true
      security: []
      responses:
        '200':
          description: The metadata
          headers: *page
          content:
            application/samlmetadata+xml: {schema: {type: string}}
        <<: *page-errors
  /saml/acs:
    post:
      operationId: consumeSamlResponse
      tags: [Login]
      summary: Receive the login response from a SAML identity provider
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                SAMLResponse: {type: string}
                RelayState: {type: string}
                again: {type: string}
      responses:
        '200': {$ref: '#/components/responses/NextPage'}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *form-errors
  /saml/sso:
    get:
      operationId: samlLogin
      tags: [Login]
      summary: Receive a login request from a SAML application
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: SAMLRequest, in: query, schema: {type: string}}
        - {name: RelayState, in: query, schema: {type: string}}
        - {name: SigAlg, in: query, schema: {type: string}}
        - {name: Signature, in: query, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/NextPage'}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *page-errors
    post:
      operationId: samlLoginByPost
      tags: [Login]
      summary: Receive the SAML message through the POST binding
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                SAMLRequest: {type: string}
                RelayState: {type: string}
                again: {type: string}
      responses:
        '200': {$ref: '#/components/responses/NextPage'}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *form-errors
  /saml/continue:
    get:
      operationId: samlVouch
      tags: [Login]
      summary: Complete a login for a SAML application
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: request, in: query, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/NextPage'}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *page-errors
  /saml/slo:
    get:
      operationId: samlLogout
      tags: [Login]
      summary: Receive a SAML logout request or response
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: SAMLRequest, in: query, schema: {type: string}}
        - {name: SAMLResponse, in: query, schema: {type: string}}
        - {name: RelayState, in: query, schema: {type: string}}
        - {name: SigAlg, in: query, schema: {type: string}}
        - {name: Signature, in: query, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/NextPage'}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *page-errors
    post:
      operationId: samlLogoutByPost
      tags: [Login]
      summary: Receive the SAML message through the POST binding
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                SAMLRequest: {type: string}
                SAMLResponse: {type: string}
                RelayState: {type: string}
                again: {type: string}
      responses:
        '200': {$ref: '#/components/responses/NextPage'}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *form-errors
  /login:
    post:
      operationId: login
      tags: [Login]
      summary: Submit the login form
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [flow]
              properties:
                flow: {type: string, description: 'The request in progress, sealed and bound to this browser'}
                username: {type: string}
                password: {type: string, format: password}
                cancel: {type: string}
                retry: {type: string, description: Set by the page after a failure; the next message then mentions the lockout}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303': {$ref: '#/components/responses/ToClientOrNextPage'}
        <<: *form-errors
  /login/password:
    post:
      operationId: newPassword
      tags: [Login]
      summary: Submit a required password change
      description: |-
        A single write sets the password, clears `must_change_password` and ends all earlier sessions. The login then
        continues.
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [flow]
              properties:
                flow: {type: string}
                new: {type: string, format: password}
                again: {type: string, format: password, description: 'The new password, repeated'}
                cancel: {type: string}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303': {$ref: '#/components/responses/ToClientOrNextPage'}
        <<: *form-errors
  /login/negotiate:
    get:
      operationId: negotiate
      tags: [Login]
      summary: Sign in with a Kerberos ticket (SPNEGO, RFC 4559)
      description: |-
        The authorization endpoint redirects browsers here if the tenant has a SPNEGO realm. The server requests a
        ticket once. The same response contains the login form for browsers without a ticket.
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: flow, in: query, required: true, schema: {type: string}, description: 'The request in progress, sealed and bound to this browser'}
      responses:
        '200':
          description: The page
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the client with the authorization response
          headers: *location
        <<: *page-errors
        '401':
          description: A ticket is required. The body has the login form for browsers without a ticket
          headers: *page
          content:
            text/html: {schema: {type: string}}
  /continue:
    get:
      operationId: continueFlow
      tags: [Login]
      summary: Show the next page of a login flow
      description: |-
        Login and consent forms redirect here, so that a reload does not submit them again. The URL works in only one
        browser.
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: flow, in: query, required: true, schema: {type: string}, description: 'The request in progress, sealed and bound to this browser'}
      responses:
        '200':
          description: The page
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the client with the authorization response
          headers: *location
        <<: *page-errors
  /reset:
    get:
      operationId: resetLink
      tags: [Login]
      summary: Open a password reset link
      description: |-
        A request with `token` is redirected to a URL without the token, which works in only one browser. The request
        changes nothing.
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: token, in: query, schema: {type: string}, description: Token from the reset link}
        - {name: page, in: query, schema: {type: string}, description: 'The token, sealed and bound to this browser'}
        - {name: done, in: query, schema: {type: string}}
      responses:
        '200':
          description: The form, or a confirmation that the password is set
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: The form
          headers: *location
        <<: *page-errors
    post:
      operationId: setPasswordByLink
      tags: [Login]
      summary: Submit the password reset form
      description: |-
        A single write sets the password, invalidates the link and ends all earlier sessions. It does not sign the user
        in.
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [page]
              properties:
                page: {type: string}
                new: {type: string, format: password}
                again: {type: string, format: password, description: 'The new password, repeated'}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303':
          description: The password is set
          headers: *location
        <<: *form-errors
  /consent:
    post:
      operationId: consent
      tags: [Login]
      summary: Submit the consent form
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [flow]
              properties:
                flow: {type: string}
                decision: {type: string, description: '`allow` approves the request. Any other value denies it'}
      responses:
        '200':
          description: A page that the user must complete first
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToClientOrNextPage'}
        <<: *form-errors
  /passkey:
    post:
      operationId: passkeyLogin
      tags: [Login]
      summary: Sign in with a passkey, which counts as two factors
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [flow]
              properties:
                flow: {type: string, description: 'The request in progress, sealed and bound to this browser'}
                ceremony: {type: string, description: 'The WebAuthn challenge, sealed and bound to this browser. It can be used once'}
                answer: {type: string, description: "The browser's response as JSON (WebAuthn Level 3, section 5.1.8 or 5.1.9)"}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303': {$ref: '#/components/responses/ToClientOrNextPage'}
        <<: *form-errors
  /factor:
    post:
      operationId: secondFactor
      tags: [Login]
      summary: Submit the second factor
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [flow]
              properties:
                flow: {type: string, description: 'The request in progress, sealed and bound to this browser'}
                code: {type: string, description: 'A six-digit authenticator code, or a recovery code'}
                ceremony: {type: string, description: 'The WebAuthn challenge, sealed and bound to this browser. It can be used once'}
                answer: {type: string, description: "The browser's response as JSON (WebAuthn Level 3, section 5.1.8 or 5.1.9)"}
                cancel: {type: string}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303': {$ref: '#/components/responses/ToClientOrNextPage'}
        <<: *form-errors
  /factor/setup:
    post:
      operationId: setUpFactor
      tags: [Login]
      summary: Set up a second factor during a login that requires it
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [flow]
              properties:
                flow: {type: string, description: 'The request in progress, sealed and bound to this browser'}
                enrolment: {type: string, description: 'The new authenticator, sealed and bound to this browser'}
                code: {type: string, description: The six-digit code from the authenticator}
                ceremony: {type: string, description: 'The WebAuthn challenge for a new passkey, sealed and bound to this browser. It can be used once'}
                answer: {type: string, description: "The browser's response as JSON (WebAuthn Level 3, section 5.1.8)"}
                cancel: {type: string}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303': {$ref: '#/components/responses/ToClientOrNextPage'}
        <<: *form-errors
  /:
    get:
      operationId: portalEntry
      tags: [Portal]
      summary: Go to the web portal
      x-keyraft-tenanted: true
      security: []
      responses:
        '303':
          description: Redirect to the portal
          headers: *location
        <<: *page-errors
  /portal:
    get:
      operationId: portal
      tags: [Portal]
      summary: Open the web portal
      x-keyraft-tenanted: true
      security: []
      responses:
        '200': {$ref: '#/components/responses/PortalPage'}
        <<: *page-errors
  /portal/{a}:
    get:
      operationId: portal1
      tags: [Portal]
      summary: Open a portal page (all pages share one HTML document)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: a, in: path, required: true, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/PortalPage'}
        <<: *page-errors
  /portal/{a}/{b}:
    get:
      operationId: portal2
      tags: [Portal]
      summary: Open a portal page (all pages share one HTML document)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: a, in: path, required: true, schema: {type: string}}
        - {name: b, in: path, required: true, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/PortalPage'}
        <<: *page-errors
  /portal/{a}/{b}/{c}:
    get:
      operationId: portal3
      tags: [Portal]
      summary: Open a portal page (all pages share one HTML document)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: a, in: path, required: true, schema: {type: string}}
        - {name: b, in: path, required: true, schema: {type: string}}
        - {name: c, in: path, required: true, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/PortalPage'}
        <<: *page-errors
  /portal/{a}/{b}/{c}/{d}:
    get:
      operationId: portal4
      tags: [Portal]
      summary: Open a portal page (all pages share one HTML document)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: a, in: path, required: true, schema: {type: string}}
        - {name: b, in: path, required: true, schema: {type: string}}
        - {name: c, in: path, required: true, schema: {type: string}}
        - {name: d, in: path, required: true, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/PortalPage'}
        <<: *page-errors
  /portal/assets/{build}/{name}:
    get:
      operationId: portalAsset
      tags: [Portal]
      summary: Get a script, style sheet or image of the portal
      x-keyraft-tenanted: false
      security: []
      parameters:
        - {name: build, in: path, required: true, schema: {type: string}, description: A hash of all the portal's files}
        - {name: name, in: path, required: true, schema: {type: string}}
      responses:
        '200':
          description: The file
          headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Cache-Control: {$ref: '#/components/headers/Immutable'}}
          content:
            text/javascript: {schema: {type: string}}
            text/css: {schema: {type: string}}
            image/svg+xml: {schema: {type: string}}
        <<: *page-errors
  /portal/viewer:
    get:
      operationId: portalViewer
      tags: [Portal]
      summary: Get the sandboxed frame in which the portal shows an API's document
      x-keyraft-tenanted: false
      security: []
      responses:
        '200':
          description: The frame, which gets the document from the portal's page
          content:
            text/html: {schema: {type: string}}
        <<: *page-errors
  /openapi.json:
    get:
      operationId: openapi
      tags: [Portal]
      summary: Get this OpenAPI document as JSON
      x-keyraft-tenanted: false
      security: []
      responses:
        '200':
          description: The OpenAPI document with all routes of this node
          headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Cache-Control: {schema: {type: string, enum: ['public, max-age=300']}}}
          content:
            application/json: {schema: {type: object, required: [openapi, paths], additionalProperties: true}}
        '400': {$ref: '#/components/responses/H400'}
        '403': {$ref: '#/components/responses/H403'}
        '405': {$ref: '#/components/responses/H405'}
        '500': {$ref: '#/components/responses/H500'}
        '503': {$ref: '#/components/responses/H503'}
  /portal/login:
    get:
      operationId: portalLogin
      tags: [Portal]
      summary: Sign in to the portal through the normal login flow
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: to, in: query, schema: {type: string}, description: Portal page to open after the login}
        - {name: again, in: query, schema: {type: string}, description: Require the user to authenticate again}
        - {name: locale, in: query, schema: {type: string}}
        - {name: moved, in: query, schema: {type: string}}
      responses:
        '303':
          description: Redirect to the authorization endpoint
          headers: *location
        <<: *page-errors
  /portal/cli-login:
    get:
      operationId: portalCLILogin
      tags: [Portal]
      summary: Tell `keyraft login` where to send the browser
      description: The first call registers the public client `keyraft-cli`. The answer is 403 while that is disabled.
      x-keyraft-tenanted: true
      security: []
      responses:
        '200':
          description: The tenant's issuer and its authorization endpoint
          content:
            application/json:
              schema:
                type: object
                required: [issuer, authorization_endpoint]
                properties:
                  issuer: {type: string}
                  authorization_endpoint: {type: string}
        <<: *problems
  /portal/callback:
    get:
      operationId: portalCallback
      tags: [Portal]
      summary: Receive the portal's login callback
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: code, in: query, schema: {type: string}}
        - {name: state, in: query, schema: {type: string}}
        - {name: iss, in: query, schema: {type: string}}
        - {name: error, in: query, schema: {type: string}}
        - {name: error_description, in: query, schema: {type: string}}
      responses:
        '303':
          description: Redirect to the portal, with a session or an error
          headers: *location
        <<: *page-errors
  /portal/session:
    get:
      operationId: portalSession
      tags: [Portal]
      summary: The portal session of this browser
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/PortalMark'
      responses:
        '200':
          description: The portal session of this browser
          headers: *no-store
          content:
            application/json: {schema: {$ref: '#/components/schemas/PortalSession'}}
        <<: *problems
    post:
      operationId: renewPortalSession
      tags: [Portal]
      summary: Get a new access token for the session
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/PortalMark'
      responses:
        '200':
          description: The portal session of this browser
          headers: *no-store
          content:
            application/json: {schema: {$ref: '#/components/schemas/PortalSession'}}
        <<: *problems
  /portal/session/token:
    post:
      operationId: portalSessionByToken
      tags: [Portal]
      summary: Sign in to the portal with an admin token
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/PortalMark'
      requestBody:
        required: true
        content:
          application/json: {schema: {type: object, required: [token], additionalProperties: false, properties: {token: {type: string, format: password}}}}
      responses:
        '200':
          description: The portal session of this browser
          headers: *no-store
          content:
            application/json: {schema: {$ref: '#/components/schemas/PortalSession'}}
        <<: *problems
  /portal/session/end:
    post:
      operationId: endPortalSession
      tags: [Portal]
      summary: End the session and revoke its tokens
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/PortalMark'
      responses:
        '200':
          description: The portal session of this browser
          headers: *no-store
          content:
            application/json: {schema: {$ref: '#/components/schemas/PortalSessionEnd'}}
        <<: *problems
  /account:
    get:
      operationId: account
      tags: [Login]
      summary: Show the user's account page with sessions, applications and second factors
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/UILocales'
        - {name: done, in: query, schema: {type: string}}
        - {name: sessions_after, in: query, schema: {type: string}, description: 'Cursor for the list of sessions, taken from a link on the page'}
        - {name: consents_after, in: query, schema: {type: string}, description: Cursor for the list of applications}
        - {name: agents_after, in: query, schema: {type: string}, description: Cursor for the list of agents}
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        <<: *page-errors
  /account/sessions:
    post:
      operationId: accountSessions
      tags: [Login]
      summary: End one of the user's sessions, or all other sessions
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {type: string, description: Binds the form to the session and browser that displayed it}
                end: {type: string, description: ID of the item to remove}
                others: {type: string}
      responses:
        '200':
          description: A confirmation if the current session ended. Otherwise the same response as for GET /account
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
  /account/consents:
    post:
      operationId: accountConsents
      tags: [Login]
      summary: Revoke the consent given to an application
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {type: string, description: Binds the form to the session and browser that displayed it}
                client: {type: string}
      responses:
        '200':
          description: Same response as for GET /account
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
  /account/authenticator:
    get:
      operationId: accountAuthenticator
      tags: [Login]
      summary: Show the setup page and secret for a new authenticator app
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        <<: *page-errors
    post:
      operationId: setAuthenticator
      tags: [Login]
      summary: Confirm a new authenticator with its first code
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {type: string, description: Binds the form to the session and browser that displayed it}
                enrolment: {type: string, description: 'The new authenticator, sealed and bound to this browser'}
                code: {type: string, description: 'A six-digit authenticator code, or a recovery code'}
      responses:
        '200':
          description: The same page, if the code is wrong
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the account page, or to the setup page with a new secret if the setup expired
          headers: *location
        <<: *form-errors
  /account/passkey:
    get:
      operationId: accountPasskey
      tags: [Login]
      summary: Show the page for creating a passkey
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        <<: *page-errors
    post:
      operationId: addPasskey
      tags: [Login]
      summary: Store a passkey
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {type: string, description: Binds the form to the session and browser that displayed it}
                ceremony: {type: string, description: 'The WebAuthn challenge, sealed and bound to this browser. It can be used once'}
                answer: {type: string, description: "The browser's response as JSON (WebAuthn Level 3, section 5.1.8 or 5.1.9)"}
                name: {type: string}
      responses:
        '200':
          description: The same page, if the browser's response is invalid
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
  /account/recovery:
    get:
      operationId: accountRecovery
      tags: [Login]
      summary: Show the confirmation page for creating recovery codes
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *page-errors
    post:
      operationId: makeRecoveryCodes
      tags: [Login]
      summary: Create recovery codes that replace the old codes
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {type: string, description: Binds the form to the session and browser that displayed it}
      responses:
        '200':
          description: The codes, shown only once
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
  /account/remove:
    get:
      operationId: accountRemove
      tags: [Login]
      summary: Show the confirmation page for removing a second factor
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/UILocales'
        - {name: id, in: query, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *page-errors
    post:
      operationId: removeFactor
      tags: [Login]
      summary: Remove a second factor
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {type: string, description: Binds the form to the session and browser that displayed it}
                id: {type: string}
      responses:
        '200':
          description: Same response as for GET /account/remove
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
  /forgot:
    get:
      operationId: forgotPassword
      tags: [Login]
      summary: Show the page for forgotten passwords
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: flow, in: query, schema: {type: string}}
        - {name: sent, in: query, schema: {type: string}}
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200':
          description: The requested page
          headers: *page
          content:
            text/html: {schema: {type: string}}
        <<: *page-errors
    post:
      operationId: requestPasswordReset
      tags: [Login]
      summary: Ask for a password reset mail
      description: The response is the same whether or not the account exists.
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                username: {type: string}
                flow: {type: string}
                ui_locales: {type: string}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303':
          description: The request was accepted
          headers: *location
        <<: *form-errors
  /sign-up:
    get:
      operationId: signUpPage
      tags: [Login]
      summary: Show the page on which a partner asks for an account
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: to, in: query, schema: {type: string}}
        - {name: sent, in: query, schema: {type: string}}
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        <<: *page-errors
    post:
      operationId: requestSignUp
      tags: [Login]
      summary: Ask for the mail that creates an account
      description: The response is the same whether or not the address has an account.
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                email: {type: string}
                to: {type: string}
                ui_locales: {type: string}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303':
          description: The request was accepted
          headers: *location
        <<: *form-errors
  /sign-up/account:
    get:
      operationId: newAccountPage
      tags: [Login]
      summary: Show the page that the link in a sign-up mail opens
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: link, in: query, schema: {type: string}}
        - {name: done, in: query, schema: {type: string}}
        - {name: to, in: query, schema: {type: string}}
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        <<: *page-errors
    post:
      operationId: createAccount
      tags: [Login]
      summary: Create the account of a sign-up link
      description: The account has the verified address as its user name. The call signs nobody in.
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                link: {type: string}
                name: {type: string}
                new: {type: string}
                again: {type: string}
                ui_locales: {type: string}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303':
          description: The request was accepted
          headers: *location
        <<: *form-errors
  /account/email:
    get:
      operationId: accountEmail
      tags: [Login]
      summary: Show the form for a new e-mail address
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *page-errors
    post:
      operationId: requestVerification
      tags: [Login]
      summary: Send a verification link to an address
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {type: string}
                email: {type: string}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
  /account/verify:
    get:
      operationId: openVerificationLink
      tags: [Login]
      summary: Open a verification link
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: link, in: query, schema: {type: string}}
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        <<: *page-errors
    post:
      operationId: verifyAddress
      tags: [Login]
      summary: Store the address of a verification link as verified
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {type: string}
                link: {type: string}
      responses:
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
  /account/password:
    get:
      operationId: accountPassword
      tags: [Login]
      summary: Show the password change page
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        <<: *page-errors
    post:
      operationId: changePassword
      tags: [Login]
      summary: Change the user's password and end all other sessions
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {type: string, description: Binds the form to the session and browser that displayed it}
                current: {type: string, format: password}
                retry: {type: string, description: Set by the page after a failure; the next message then mentions the lockout}
                new: {type: string, format: password}
                again: {type: string, format: password}
      responses:
        '200':
          description: The same page, if the password is wrong or weak
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
  /oauth2/logout:
    get:
      operationId: logout
      tags: [Login]
      summary: Sign a user out (OpenID Connect RP-Initiated Logout)
      description: |-
        If `id_token_hint` belongs to the current session, the user is signed out immediately. Otherwise the user must
        confirm. `post_logout_redirect_uri` must be registered for the client that `client_id` or the hint identifies.
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: id_token_hint, in: query, schema: {type: string}}
        - {name: post_logout_redirect_uri, in: query, schema: {type: string}}
        - {name: portal, in: query, schema: {type: string}, description: 'Ticket from the portal. A valid ticket replaces the confirmation, and the browser returns to the portal'}
        - {name: client_id, in: query, schema: {type: string}}
        - {name: state, in: query, schema: {type: string}}
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200':
          description: A page that asks for confirmation or reports that the user is signed out
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the client, with `state`
          headers: *location
        <<: *page-errors
    post:
      operationId: logoutByForm
      tags: [Login]
      summary: Send the GET parameters as a form, also from another site
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                id_token_hint: {type: string}
                post_logout_redirect_uri: {type: string}
                portal: {type: string}
                client_id: {type: string}
                state: {type: string}
                ui_locales: {type: string}
                confirm: {type: string}
                browser: {type: string}
      responses:
        '200':
          description: A page that asks for confirmation or reports that the user is signed out
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the client. A cross-site form, or a client's own POST with a hint, is redirected to the equivalent GET request for the browser
          headers: *location
        <<: *form-errors
  /oidc/logout:
    get:
      operationId: logoutAlias
      tags: [Login]
      summary: Sign a user out (WSO2 path for /oauth2/logout)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: id_token_hint, in: query, schema: {type: string}}
        - {name: post_logout_redirect_uri, in: query, schema: {type: string}}
        - {name: portal, in: query, schema: {type: string}, description: 'Ticket from the portal. A valid ticket replaces the confirmation, and the browser returns to the portal'}
        - {name: client_id, in: query, schema: {type: string}}
        - {name: state, in: query, schema: {type: string}}
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200':
          description: A page that asks for confirmation or reports that the user is signed out
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the client, with `state`
          headers: *location
        <<: *page-errors
    post:
      operationId: logoutByFormAlias
      tags: [Login]
      summary: Send the GET parameters as a form, also from another site
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                id_token_hint: {type: string}
                post_logout_redirect_uri: {type: string}
                portal: {type: string}
                client_id: {type: string}
                state: {type: string}
                ui_locales: {type: string}
                confirm: {type: string}
                browser: {type: string}
      responses:
        '200':
          description: A page that asks for confirmation or reports that the user is signed out
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the client. A cross-site form is redirected to the equivalent GET request
          headers: *location
        <<: *form-errors
  /assets/{name}:
    get:
      operationId: asset
      tags: [Login]
      summary: Get a static file of the login pages
      security: []
      parameters: [{name: name, in: path, required: true, schema: {type: string, minLength: 1}}]
      responses:
        '200':
          description: The file; its name changes with its content
          headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Cache-Control: {$ref: '#/components/headers/Immutable'}}
          content:
            text/css: {schema: {type: string}}
            text/javascript: {schema: {type: string}}
        '400': {$ref: '#/components/responses/H400'}
        '404': {$ref: '#/components/responses/H404'}
        '405': {$ref: '#/components/responses/H405'}
        '500': {$ref: '#/components/responses/H500'}
  /oauth2/check_session:
    get:
      operationId: checkSessionFrame
      tags: [Login]
      summary: Get the frame that checks sessions (OpenID Connect Session Management §3.2)
      description: Any site may embed this page. Tenants without `session_management` return 404.
      x-keyraft-tenanted: true
      security: []
      responses:
        '200':
          description: A page with a script and no content
          headers: *no-store
          content:
            text/html: {schema: {type: string}}
        '400': {$ref: '#/components/responses/H400'}
        '404': {$ref: '#/components/responses/H404'}
        '405': {$ref: '#/components/responses/H405'}
        '500': {$ref: '#/components/responses/H500'}
    post:
      operationId: checkSession
      tags: [Login]
      summary: Check whether the session of a `session_state` is still active
      description: The frame's script calls this operation. Tenants without `session_management` return 404.
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                message: {type: string, description: 'The client ID, a space and the `session_state`'}
                origin: {type: string, description: The origin of the page that sent the message}
      responses:
        '200':
          description: The result for the application
          headers: *no-store
          content:
            text/plain: {schema: {type: string, enum: [unchanged, changed, error]}}
        <<: *form-errors
  /branding.css:
    get:
      operationId: branding
      tags: [Login]
      summary: Get the style sheet with the tenant's colours
      description: |-
        Pages add `?v=` and the hash of the content to the URL. The response to such a URL may be cached forever.
      x-keyraft-tenanted: true
      security: []
      parameters: [{name: v, in: query, schema: {type: string}}]
      responses:
        '200':
          description: The style sheet. It is empty if the tenant has no custom colours
          headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Cache-Control: {required: true, schema: {type: string, enum: [no-store, 'public, max-age=31536000, immutable']}}}
          content:
            text/css: {schema: {type: string}}
        '400': {$ref: '#/components/responses/H400'}
        '404': {$ref: '#/components/responses/H404'}
        '405': {$ref: '#/components/responses/H405'}
        '500': {$ref: '#/components/responses/H500'}
  /branding.svg:
    get:
      operationId: monogram
      tags: [Login]
      summary: Get the image that stands in for a tenant's logo
      description: |-
        Pages add `?v=` and the hash of the content to the URL. The response to such a URL may be cached forever.
      x-keyraft-tenanted: true
      security: []
      parameters: [{name: v, in: query, schema: {type: string}}]
      responses:
        '200':
          description: The first letter of the tenant's name, on its colour
          headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Cache-Control: {required: true, schema: {type: string, enum: [no-store, 'public, max-age=31536000, immutable']}}}
          content:
            image/svg+xml: {schema: {type: string}}
        '400': {$ref: '#/components/responses/H400'}
        '404': {$ref: '#/components/responses/H404'}
        '405': {$ref: '#/components/responses/H405'}
        '500': {$ref: '#/components/responses/H500'}
  /oauth2/userinfo:
    get:
      operationId: userinfo
      tags: [OAuth]
      summary: Get the claims about an access token's user (OpenID Connect Core §5.3)
      description: |-
        The token needs the scope `openid`. `sub` is the same as in the ID token. The other claims depend on the token's
        scopes and on the client's `claims` parameter. The response is linearizable: it never has claims about a user
        who was disabled or deleted before the request. A DPoP-bound token requires the DPoP scheme and a proof. A
        certificate-bound token requires a connection with that certificate. Otherwise the server returns 401.
      x-keyraft-tenanted: true
      security: [{accessToken: []}]
      parameters: [{$ref: '#/components/parameters/DPoP'}]
      responses:
        '200':
          description: JSON, or a signed or encrypted JWT if the client is registered for that format
          headers:
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Cache-Control: {$ref: '#/components/headers/NoStore'}
            DPoP-Nonce: {$ref: '#/components/headers/DPoPNonce'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Userinfo'}
            application/jwt:
              schema: {type: string}
        <<: *oauth-client-errors
        '403': {$ref: '#/components/responses/O403'}
    post:
      operationId: userinfoByForm
      tags: [OAuth]
      summary: Get the user's claims, with the token in the header or the form
      x-keyraft-tenanted: true
      security: [{accessToken: []}, {}]
      parameters: [{$ref: '#/components/parameters/DPoP'}]
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                access_token: {type: string, format: password, description: Alternative to the Authorization header. Do not send both (RFC 6750 §2.2)}
      responses:
        '200':
          description: JSON, or a signed or encrypted JWT if the client is registered for that format
          headers:
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Cache-Control: {$ref: '#/components/headers/NoStore'}
            DPoP-Nonce: {$ref: '#/components/headers/DPoPNonce'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Userinfo'}
            application/jwt:
              schema: {type: string}
        <<: *oauth-body-errors
        '403': {$ref: '#/components/responses/O403'}
  /oauth2/jwks:
    get:
      operationId: jwks
      tags: [OAuth]
      summary: Get the public signing keys (RFC 7517)
      x-keyraft-tenanted: true
      security: []
      responses:
        '200':
          description: The active, next and retired keys of the algorithms in use, with those for access tokens first
          headers: *cacheable
          content:
            application/jwk-set+json:
              schema: {$ref: '#/components/schemas/JWKSet'}
        <<: *oauth-errors
  /.well-known/jwks.json:
    get:
      operationId: wellKnownJwks
      tags: [OAuth]
      summary: Get the public signing keys (RFC 7517)
      x-keyraft-tenanted: true
      security: []
      responses:
        '200':
          description: The active, next and retired keys of the algorithms in use, with those for access tokens first
          headers: *cacheable
          content:
            application/jwk-set+json:
              schema: {$ref: '#/components/schemas/JWKSet'}
        <<: *oauth-errors
  /.well-known/oauth-authorization-server:
    get:
      operationId: metadata
      tags: [OAuth]
      summary: Get the server metadata (RFC 8414)
      x-keyraft-tenanted: true
      security: []
      responses:
        '200': {$ref: '#/components/responses/ServerMetadata'}
        <<: *oauth-errors
  /.well-known/oauth-authorization-server/t/{tenant}:
    get:
      operationId: tenantMetadata
      tags: [OAuth]
      summary: Get a tenant's server metadata (path from RFC 8414 §3.1)
      security: []
      parameters:
        - $ref: '#/components/parameters/Tenant'
      responses:
        '200': {$ref: '#/components/responses/ServerMetadata'}
        <<: *oauth-errors
  /.well-known/openid-configuration:
    get:
      operationId: openidConfiguration
      tags: [OAuth]
      summary: Get the server metadata (OpenID Connect discovery path)
      x-keyraft-tenanted: true
      security: []
      responses:
        '200': {$ref: '#/components/responses/ServerMetadata'}
        <<: *oauth-errors
  /.well-known/openid-configuration/t/{tenant}:
    get:
      operationId: tenantOpenIDConfiguration
      tags: [OAuth]
      summary: Get a tenant's server metadata (OpenID Connect path from RFC 8414 §5)
      security: []
      parameters:
        - $ref: '#/components/parameters/Tenant'
      responses:
        '200': {$ref: '#/components/responses/ServerMetadata'}
        <<: *oauth-errors
  /oauth2/token/.well-known/openid-configuration:
    get:
      operationId: openidConfigurationOfToken
      tags: [OAuth]
      summary: Get the server metadata (WSO2 path)
      x-keyraft-tenanted: true
      security: []
      responses:
        '200': {$ref: '#/components/responses/ServerMetadata'}
        <<: *oauth-errors
  /oauth2/oidcdiscovery/.well-known/openid-configuration:
    get:
      operationId: openidConfigurationOfDiscovery
      tags: [OAuth]
      summary: Get the server metadata (WSO2 path)
      x-keyraft-tenanted: true
      security: []
      responses:
        '200': {$ref: '#/components/responses/ServerMetadata'}
        <<: *oauth-errors
  /gateway/v1/feed:
    get:
      operationId: followFeed
      tags: [Gateway]
      summary: Follow the revocations of Keyraft's own JWTs
      description: |-
        A service that verifies signatures by itself repeats this request. docs/reference/revocation-feed.md has the rules.
      security: [{gatewayCredential: []}]
      parameters:
        - {name: instance, in: query, required: true, description: The verifier's name on receipts, schema: {type: string, pattern: '^[A-Za-z0-9_.-]{1,64}$'}}
        - {name: process, in: query, required: true, description: A random ID for this copy of the data, schema: {type: string, pattern: '^[A-Za-z0-9_.-]{16,64}$'}}
        - {name: kinds, in: query, required: true, description: 'The kinds of revocation that it enforces, separated by commas', schema: {type: string}}
        - {name: bound_ms, in: query, required: true, description: The age of its data at which it refuses all tokens, schema: {type: integer, minimum: 1000, maximum: 86400000}}
        - {name: linger_ms, in: query, description: 'For how many milliseconds an open connection outlives its check, or `unbounded`', schema: {type: string}}
        - {name: cursor, in: query, description: 'That of the last response, which it confirms. Without it, the snapshot begins', schema: {type: string}}
      responses:
        '200':
          description: The next page
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/FeedPage'}
        '400': {$ref: '#/components/responses/P400'}
        '401': {$ref: '#/components/responses/P401'}
        '409': {$ref: '#/components/responses/P409'}
        '429': {$ref: '#/components/responses/P429'}
        '500': {$ref: '#/components/responses/P500'}
        '503': {$ref: '#/components/responses/P503'}
    delete:
      operationId: leaveFeed
      tags: [Gateway]
      summary: Tell the cluster that a verifier has stopped accepting tokens
      security: [{gatewayCredential: []}]
      parameters:
        - {name: instance, in: query, required: true, description: The verifier's name on receipts, schema: {type: string, pattern: '^[A-Za-z0-9_.-]{1,64}$'}}
        - {name: process, in: query, required: true, description: A random ID for this copy of the data, schema: {type: string, pattern: '^[A-Za-z0-9_.-]{16,64}$'}}
      responses:
        '204':
          description: The process has signed off
          headers: *no-store
        '400': {$ref: '#/components/responses/P400'}
        '401': {$ref: '#/components/responses/P401'}
        '429': {$ref: '#/components/responses/P429'}
        '500': {$ref: '#/components/responses/P500'}
        '503': {$ref: '#/components/responses/P503'}
  /gateway/v1/revocations:
    get:
      operationId: pollRevocations
      tags: [Gateway]
      summary: Poll for revocations and changes of signing keys
      description: |-
        A poll with `since` acknowledges all events up to that position. Receipts are based on these acknowledgements.
        The first poll of a process records it in the cluster, and it must accept no token before a poll has succeeded.
        If the node cannot serve that position, it returns 409 or 410 with an error code, never an empty list. Send
        `Accept: application/x-protobuf` for the compact format.
      security: [{gatewayCredential: []}]
      parameters:
        - $ref: '#/components/parameters/Since'
        - {name: confirmed, in: query, description: 'Acknowledges only the events up to this position, which is at most `since`. Send it while later events are not yet saved, or their streams have not yet stopped', schema: {type: integer, format: int64, minimum: 0}}
        - $ref: '#/components/parameters/Epoch'
        - $ref: '#/components/parameters/PositionHash'
        - $ref: '#/components/parameters/Wait'
        - $ref: '#/components/parameters/Instance'
        - $ref: '#/components/parameters/Kinds'
        - $ref: '#/components/parameters/Also'
        - $ref: '#/components/parameters/FailMode'
        - $ref: '#/components/parameters/Bound'
        - $ref: '#/components/parameters/Process'
        - $ref: '#/components/parameters/Start'
        - {name: X-Keyraft-Kinds, in: header, description: 'The kinds of revocation that the gateway enforces, separated by commas. The default is `kinds`, or else all', schema: {type: string}}
      responses:
        '200':
          description: The events after `since`. The server waits up to `wait` for new events
          headers:
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            X-Keyraft-Also: {$ref: '#/components/headers/Also'}
            X-Keyraft-Age-Ms: {$ref: '#/components/headers/Age'}
            X-Keyraft-Spread-Ms: {$ref: '#/components/headers/Spread'}
            Cache-Control: {$ref: '#/components/headers/NoStore'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Delta'}
            application/x-protobuf:
              schema: {type: string, format: binary, description: The Delta message from sdk/gateway/wire/delta.proto}
        <<: *problems
        '409': {$ref: '#/components/responses/P409'}
        '410': {$ref: '#/components/responses/P410'}
        '429': {$ref: '#/components/responses/P429'}
  /gateway/v1/events:
    get:
      operationId: pollEvents
      tags: [Gateway]
      summary: Read the full event log
      description: |-
        This request does not acknowledge any events.
      security: [{gatewayCredential: []}]
      parameters:
        - $ref: '#/components/parameters/Since'
        - $ref: '#/components/parameters/Epoch'
        - $ref: '#/components/parameters/PositionHash'
        - $ref: '#/components/parameters/Wait'
        - $ref: '#/components/parameters/Instance'
        - $ref: '#/components/parameters/Kinds'
        - $ref: '#/components/parameters/Also'
        - $ref: '#/components/parameters/FailMode'
        - $ref: '#/components/parameters/Bound'
      responses:
        '200':
          description: The events after `since`. The server waits up to `wait` for new events
          headers:
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            X-Keyraft-Also: {$ref: '#/components/headers/Also'}
            X-Keyraft-Age-Ms: {$ref: '#/components/headers/Age'}
            X-Keyraft-Spread-Ms: {$ref: '#/components/headers/Spread'}
            Cache-Control: {$ref: '#/components/headers/NoStore'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Delta'}
            application/x-protobuf:
              schema: {type: string, format: binary, description: The Delta message from sdk/gateway/wire/delta.proto}
        <<: *problems
        '409': {$ref: '#/components/responses/P409'}
        '410': {$ref: '#/components/responses/P410'}
        '429': {$ref: '#/components/responses/P429'}
  /gateway/v1/revocations/snapshot:
    get:
      operationId: revocationSnapshot
      tags: [Gateway]
      summary: Download all active revocations as one stream
      description: |-
        The stream is one zstd frame, sorted by seq, and ends with a count and a SHA-256 checksum.
        `sdk/gateway/wire/snapshot.go` describes the format. With `Accept: application/json`, it is one poll response.
        With `Cache-Control: max-stale`, the stream may be up to a minute old; polls from its position bring the rest.
      security: [{gatewayCredential: []}]
      parameters:
        - $ref: '#/components/parameters/Also'
      responses:
        '200':
          description: The stream
          headers:
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            X-Keyraft-Also: {$ref: '#/components/headers/Also'}
            X-Keyraft-Clock: {$ref: '#/components/headers/Clock'}
            X-Keyraft-Hash: {description: The hash of the snapshot's position, schema: {type: string}}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Delta'}
            application/vnd.keyraft.revocations:
              schema: {type: string, format: binary}
        <<: *problems
        '429': {$ref: '#/components/responses/P429'}
  /gateway/v1/jwks:
    get:
      operationId: gatewayKeys
      tags: [Gateway]
      summary: List the issuers and public keys that a gateway needs to validate tokens
      security: [{gatewayCredential: []}]
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GatewayKeys'}
        '400': {$ref: '#/components/responses/P400'}
        '401': {$ref: '#/components/responses/P401'}
        '500': {$ref: '#/components/responses/P500'}
        '503': {$ref: '#/components/responses/P503'}
  /gateway/v1/instances:
    delete:
      operationId: gatewayDeregister
      tags: [Gateway]
      summary: Tell the cluster that a gateway process has stopped
      description: |-
        Revocation receipts no longer wait for the process. Call this only after it has stopped accepting tokens. A
        process that sends `X-Keyraft-Start` can sign off even after its credential was deleted.
      security: [{gatewayCredential: []}]
      parameters:
        - {name: instance, in: query, required: true, description: The name that the process used in its polls, schema: {type: string, minLength: 1, maxLength: 64}}
        - $ref: '#/components/parameters/Process'
        - $ref: '#/components/parameters/Start'
      responses:
        '204':
          description: The process has signed off
          headers: *no-store
        '400': {$ref: '#/components/responses/P400'}
        '401': {$ref: '#/components/responses/P401'}
        '500': {$ref: '#/components/responses/P500'}
        '503': {$ref: '#/components/responses/P503'}
  /gateway/v1/members:
    get:
      operationId: gatewayMembers
      tags: [Gateway]
      summary: List the nodes that a gateway can poll
      security: [{gatewayCredential: []}]
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GatewayMembers'}
        '400': {$ref: '#/components/responses/P400'}
        '401': {$ref: '#/components/responses/P401'}
        '500': {$ref: '#/components/responses/P500'}
        '503': {$ref: '#/components/responses/P503'}
  /gateway/v1/key-managers:
    get:
      operationId: gatewayKeyManagers
      tags: [Gateway]
      summary: List each tenant's built-in key manager, then the third-party key managers
      description: |-
        The response has the settings for validating tokens, but no management settings.
      security: [{gatewayCredential: []}]
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GatewayKeyManagers'}
        <<: *problems
  /gateway/v1/apis:
    get:
      operationId: gatewayAPIs
      tags: [Gateway]
      summary: List registered APIs
      description: |-
        A gateway that polls events with `also=manager,api` does not need to request the lists of APIs and key managers.
      security: [{gatewayCredential: []}]
      parameters:
        - $ref: '#/components/parameters/Cursor'
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GatewayAPIs'}
        <<: *problems
  /gateway/v1/introspect:
    post:
      operationId: gatewayIntrospect
      tags: [Gateway]
      summary: Introspect a token at a third-party key manager
      description: |-
        Use this for tokens that only their issuer can read. The node calls the issuer with the key manager's
        credential, which gateways do not have. The response uses the same field names as for Keyraft's own tokens (RFC
        7662 §2.2).
      security: [{gatewayCredential: []}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema: {$ref: '#/components/schemas/GatewayIntrospection'}
      responses:
        '200':
          description: The introspection result from the key manager
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ForeignToken'}
        <<: *body-problems
        '429': {$ref: '#/components/responses/P429'}
        '502': {$ref: '#/components/responses/P502'}
  /gateway/v1/names:
    post:
      operationId: gatewayGetNames
      tags: [Gateway]
      summary: Get the names of a caller, for the backend's JWT in WSO2's form
      description: Tenants without `wso2_compatibility` return 404. What is unknown is left out.
      security: [{gatewayCredential: []}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [tenant]
              properties:
                tenant: {type: string}
                user: {type: string, description: The subject of a user's token}
                holder: {type: string, description: 'The application, as in `app/ID`'}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema:
                type: object
                properties:
                  user: {type: string}
                  application: {type: string}
                  owner: {type: string, description: The user name of the application's owner}
                  attributes: {type: object, additionalProperties: {type: string}}
        <<: *body-problems
  /gateway/v1/counts:
    post:
      operationId: gatewayExchangeCounts
      tags: [Gateway]
      summary: Report calls, and get the totals of all gateways
      description: |-
        The cluster adds each numbered report once. It skips items that are malformed, or are of an unknown API or of a tenant
        that the gateway does not serve.
      security: [{gatewayCredential: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/GatewayCountReport'}
      responses:
        '200':
          description: The totals
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GatewayTotals'}
        <<: *problems
        '413': {$ref: '#/components/responses/P413'}
        '429': {$ref: '#/components/responses/P429'}
  /gateway/v1/usage:
    post:
      operationId: gatewayReportUsage
      tags: [Gateway]
      summary: Report when API keys were last accepted
      description: Unknown API keys, and those of tenants that the gateway does not serve, are skipped.
      security: [{gatewayCredential: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/GatewayUsage'}
      responses:
        '204':
          description: Noted
          headers: *request-id
        <<: *problems
        '413': {$ref: '#/components/responses/P413'}
        '415': {$ref: '#/components/responses/P415'}
        '429': {$ref: '#/components/responses/P429'}
  /gateway/v1/refusals:
    post:
      operationId: gatewayReportRefusals
      tags: [Gateway]
      summary: Report refused requests, so that administrators find them by their IDs
      description: |-
        The node keeps them in its memory under the name of the caller's credential, and needs no leader for that. A
        refusal can belong only to a tenant that the gateway serves.
      security: [{gatewayCredential: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/GatewayRefusals'}
      responses:
        '204':
          description: Noted
          headers: *request-id
        <<: *problems
        '413': {$ref: '#/components/responses/P413'}
        '415': {$ref: '#/components/responses/P415'}
        '429': {$ref: '#/components/responses/P429'}
  /gateway/v1/key-managers/refresh:
    post:
      operationId: gatewayRefreshKeys
      tags: [Gateway]
      summary: Reload a third-party key manager's keys after a token with an unknown kid
      description: |-
        The leader fetches the keys at most once every 30 seconds, across all callers. The response is an event with the
        current state of the key manager, even if its keys did not change.
      security: [{gatewayCredential: []}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema: {$ref: '#/components/schemas/GatewayRefresh'}
      responses:
        '200':
          description: The key manager as one event
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Delta'}
        <<: *body-problems
        '429': {$ref: '#/components/responses/P429'}
  /internal/data/v1/keymanagers:
    get:
      operationId: wso2KeyManagers
      tags: [Gateway]
      summary: List key managers without their credentials (WSO2 gateway format)
      description: Covers only tenants with `wso2_gateways`.
      security: [{gatewayCredential: []}, {userAndGateway: []}]
      parameters:
        - $ref: '#/components/parameters/WSO2Tenant'
        - $ref: '#/components/parameters/WSO2Domain'
      responses:
        '200':
          description: The list
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2KeyManagers'}
        <<: *read-problems
        '429': {$ref: '#/components/responses/P429'}
  /internal/data/v1/revokedjwt:
    get:
      operationId: wso2RevokedTokens
      tags: [Gateway]
      summary: List active revocations of tokens, users and clients (WSO2 gateway format)
      description: |-
        Without a tenant, it covers all of the credential's tenants that have `wso2_gateways`. The end of an application, or of all
        tokens, is listed for each client. The server streams the whole list, with no size limit. It sends at most 16 of these responses at the same time.
      security: [{gatewayCredential: []}, {userAndGateway: []}]
      parameters:
        - $ref: '#/components/parameters/WSO2Tenant'
        - $ref: '#/components/parameters/WSO2Domain'
      responses:
        '200':
          description: The list
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Revoked'}
        <<: *read-problems
        '429': {$ref: '#/components/responses/P429'}
  /internal/data/v1/apis:
    get:
      operationId: wso2APIs
      tags: [Gateway]
      summary: List up to 10,000 registered APIs (WSO2 gateway format)
      description: Covers only tenants with `wso2_gateways`.
      security: [{gatewayCredential: []}, {userAndGateway: []}]
      parameters:
        - $ref: '#/components/parameters/WSO2Tenant'
        - $ref: '#/components/parameters/WSO2Domain'
      responses:
        '200':
          description: The list
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2APIs'}
        <<: *read-problems
        '429': {$ref: '#/components/responses/P429'}
  /internal/data/v1/scopes:
    get:
      operationId: wso2Scopes
      tags: [Gateway]
      summary: List scopes and their roles (WSO2 gateway format)
      description: Covers only tenants with `wso2_gateways`.
      security: [{gatewayCredential: []}, {userAndGateway: []}]
      parameters:
        - $ref: '#/components/parameters/WSO2Tenant'
        - $ref: '#/components/parameters/WSO2Domain'
      responses:
        '200':
          description: The list
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Scopes'}
        <<: *read-problems
        '429': {$ref: '#/components/responses/P429'}
  /internal/data/v1/notify:
    post:
      operationId: wso2Notify
      tags: [Gateway]
      summary: Report a revocation from a key manager (WSO2 notifier format)
      description: |-
        Requires the credential of one key manager, sent as a bearer token or as the password of Basic authentication.
        `createNotifyCredential` creates the credential. The request revokes only tokens of that key manager. The server
        responds when the revocation is committed, and gateways enforce it shortly afterwards. Repeating the request has
        no effect.
      security: [{notifyCredential: []}, {userAndNotifier: []}]
      parameters:
        - {name: X-WSO2-KEY-MANAGER, in: header, description: 'Ignored, like the tenantDomain in the body. The credential says who reports', schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2Notice'}
      responses:
        '200':
          description: Keyraft has stored the revocation
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Noted'}
        <<: *body-problems
        '429': {$ref: '#/components/responses/P429'}
  /livez:
    get:
      operationId: livez
      tags: [Operations]
      summary: Check that the process is running
      security: []
      responses:
        '200':
          description: The process is running
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Health'}
        '400': {$ref: '#/components/responses/P400'}
  /readyz:
    get:
      operationId: readyz
      tags: [Operations]
      summary: Check that this node is ready to serve requests
      description: |-
        A 503 response gives the reason. A node that was removed from the cluster has the status `removed`.
      security: []
      parameters:
        - $ref: '#/components/parameters/Require'
        - {name: allow, in: query, description: 'With `outage`, a node that has lost its leader counts as ready while it still serves public keys or a tenant in outage mode', schema: {type: string, enum: [outage]}}
        - $ref: '#/components/parameters/Verbose'
      responses:
        '200':
          description: Ready
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Health'}
        '503':
          description: Not ready. `reason` explains what the node is waiting for
          headers:
            X-Request-Id: {$ref: '#/components/headers/RequestId'}
            Retry-After: {$ref: '#/components/headers/RetryAfter'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Health'}
        '400': {$ref: '#/components/responses/P400'}
  /cluster/v1/port:
    get:
      operationId: clusterPort
      tags: [Operations]
      summary: Get this node's cluster address before joining
      description: The caller must identify the cluster's certificate authority (CA). The join token contains the required value.
      security: []
      parameters:
        - {name: ca, in: query, required: true, description: 'SHA-256 of the CA certificate, in hex', schema: {type: string, pattern: '^[0-9a-fA-F]{64}$'}}
      responses:
        '200':
          description: The address
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClusterPort'}
        '400': {$ref: '#/components/responses/P400'}
        '404': {$ref: '#/components/responses/P404'}
  /cluster/v1/peers:
    post:
      operationId: askPeer
      tags: [Operations]
      summary: Ask this node for its state or for a join token, as one of its peers
      description: |-
        Only nodes with the setting `peers` call this. The request and the response are encrypted with the sealing key and the join secret. A node without that setting answers 404.
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/PeerEnvelope'}
      responses:
        '200':
          description: The encrypted answer
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PeerEnvelope'}
        '400': {$ref: '#/components/responses/P400'}
        '401': {$ref: '#/components/responses/P401'}
        '404': {$ref: '#/components/responses/P404'}
        '413': {$ref: '#/components/responses/P413'}
        '415': {$ref: '#/components/responses/P415'}
        '500': {$ref: '#/components/responses/P500'}
        '503': {$ref: '#/components/responses/P503'}
  /metrics:
    get:
      operationId: metrics
      tags: [Operations]
      summary: Get Prometheus metrics
      description: |-
        Metrics are served on `ops_addr`, together with pprof. The API address serves them only with `--dev`.
      security: []
      responses:
        '200':
          description: Text exposition format
          headers: *request-id
          content:
            text/plain:
              schema: {type: string}
        '400': {$ref: '#/components/responses/P400'}
  /admin/v1/agents:
    post:
      operationId: createAgent
      tags: [Agents]
      summary: Create an agent, or make a client an agent
      description: |-
        An agent is a client with an owner, a purpose and an end. `name`, `owner`, `purpose` and `expires_at` are enough.
        The agent then has a secret, and the grants client credentials and token exchange. The body also accepts the
        fields of a client. If `client_id` names a client, that client becomes the agent, and its tokens are revoked.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AgentRequest'}
      responses:
        '201':
          description: Created
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Agent'}
        <<: *update-problems
    get:
      operationId: listAgents
      tags: [Agents]
      summary: List agents by ID
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
        - {name: owner, in: query, description: Lists only the agents of the user with this ID or name, schema: {type: string}}
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AgentList'}
        <<: *read-problems
  /admin/v1/agents/{id}:
    get:
      operationId: getAgent
      tags: [Agents]
      summary: Get an agent
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The agent
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Agent'}
        <<: *read-problems
    patch:
      operationId: patchAgent
      tags: [Agents]
      summary: Update fields of an agent (RFC 7396)
      description: |-
        A new owner, or an earlier end that a token could outlive, revokes the agent's tokens. Both pass on to its
        descendants. A child that now has more rights than its parent is stopped.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AgentPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/AgentPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Agent'}
        <<: *update-problems
    delete:
      operationId: deleteAgent
      tags: [Agents]
      summary: Delete an agent and its descendants, and revoke their tokens
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *update-problems
  /admin/v1/agents/{id}/tree:
    get:
      operationId: getAgentTree
      tags: [Agents]
      summary: Get an agent with its descendants and their latest tokens
      description: |-
        The list of agents is complete. The list of tokens is not, because JWTs are not stored. Each node remembers the
        last 50 tokens of each agent in memory, until it restarts. The response has at most 500 tokens.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The tree
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AgentTree'}
        <<: *read-problems
  /admin/v1/agents/{id}/stop:
    post:
      operationId: stopAgent
      tags: [Agents]
      summary: Stop an agent and its descendants
      description: |-
        One write disables these agents and revokes their tokens, and all tokens that were derived from those. The
        response is that of `POST /admin/v1/revocations`.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: Stopped
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Revocation'}
            text/event-stream: {schema: {type: string}}
        <<: *update-problems
  /admin/v1/agents/{id}/resume:
    post:
      operationId: resumeAgent
      tags: [Agents]
      summary: Let a stopped agent get tokens again
      description: |-
        Its earlier tokens stay revoked, and its descendants stay stopped. 409 means that the agent has ended, that its
        owner is disabled, or that its parent is stopped.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: Resumed
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Agent'}
        <<: *update-problems
  /admin/v1/stops:
    post:
      operationId: createStop
      tags: [Agents]
      summary: Stop everything that a person started, or a tree of tokens
      description: |-
        The request must have exactly one target. The stop is one write. The response is that of
        `POST /admin/v1/revocations`.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/StopRequest'}
      responses:
        '200':
          description: Stopped
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Revocation'}
            text/event-stream: {schema: {type: string}}
        <<: *update-problems
  /oauth2/agents:
    post:
      operationId: startChildAgent
      tags: [Agents]
      summary: Start an agent below the calling agent
      description: |-
        The caller is an agent, and authenticates as at the token endpoint. The child has the same owner, no more rights
        and no later end. It may exchange its parent's tokens. An omitted parameter has the value of the caller.
      x-keyraft-tenanted: true
      security: [{clientBasic: []}, {}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                name: {type: string}
                purpose: {type: string}
                scope: {type: string, description: Some of the caller's scopes. The scopes of Keyraft's own APIs are never passed on}
                resource: {type: array, items: {type: string}, description: Some of the caller's resources}
                audience: {type: array, items: {type: string}, description: The same as resource}
                expires_in: {type: string, description: Seconds until the child ends. It never ends later than the caller}
                client_id: {type: string}
                client_secret: {type: string, format: password}
                client_assertion: {type: string}
                client_assertion_type: {type: string}
      responses:
        '201':
          description: Started
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ChildAgent'}
        <<: *oauth-body-errors
        '429': {$ref: '#/components/responses/O429'}
  /oauth2/agents/stop:
    post:
      operationId: stopChildAgent
      tags: [Agents]
      summary: Stop the calling agent, or an agent below it
      x-keyraft-tenanted: true
      security: [{clientBasic: []}, {}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                agent_id: {type: string, description: The client_id of the agent to stop}
                client_id: {type: string}
                client_secret: {type: string, format: password}
                client_assertion: {type: string}
                client_assertion_type: {type: string}
      responses:
        '200':
          description: Stopped
          headers: *no-store
        <<: *oauth-body-errors
  /account/agents:
    post:
      operationId: accountAgents
      tags: [Login]
      summary: Stop one of the user's own agents
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {type: string, description: Binds the form to the session and browser that displayed it}
                stop: {type: string, description: The ID of the agent}
      responses:
        '200':
          description: Same response as for GET /account
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
  /admin/v1/clients:
    post:
      operationId: createClient
      tags: [Clients]
      summary: Register a client
      description: |-
        Field names follow RFC 7591. Only this response contains `client_secret`. The server generates `client_id` if it
        is omitted. A client that migrates from another server can keep its ID and secret, so that its application needs
        no change.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ClientRegistration'}
      responses:
        '201':
          description: Registered
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClientWithSecret'}
        <<: *create-problems
    get:
      operationId: listClients
      tags: [Clients]
      summary: List clients by ID
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClientList'}
        <<: *read-problems
  /admin/v1/clients/{id}:
    get:
      operationId: getClient
      tags: [Clients]
      summary: Get a client
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The client
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Client'}
        <<: *read-problems
    put:
      operationId: replaceClient
      tags: [Clients]
      summary: Replace a client
      description: |-
        Omitted fields are reset to their defaults, except `enabled`. Disabling a client also revokes its tokens in the same change.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ClientRegistration'}
      responses:
        '200':
          description: Updated. The response has a secret if the new authentication method requires a secret and the client had none
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClientWithSecret'}
        <<: *update-problems
    patch:
      operationId: patchClient
      tags: [Clients]
      summary: Update fields of a client (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field other than `enabled` to its default.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ClientPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/ClientPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClientWithSecret'}
        <<: *update-problems
    delete:
      operationId: deleteClient
      tags: [Clients]
      summary: Delete a client and revoke its tokens
      description: |-
        Trusted issuers that name the client show `deleted/ID` instead, and cross-app rules that name it are disabled, so that
        the next client with its ID inherits neither. A client by document keeps both, since it is the same one when it returns.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
        - $ref: '#/components/parameters/Purge'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      responses:
        '200': {$ref: '#/components/responses/AccessChanged'}
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/clients/{id}/undelete:
    post:
      operationId: undeleteClient
      tags: [Clients]
      summary: Bring a client back from the bin, disabled
      description: |-
        It has its secrets, subscriptions and blocks, and its place in trusted issuers.
        Earlier tokens stay revoked. The answer is 404 if the caller has no such record in the bin, and 409 if another one is in its way.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: Undeleted
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Client'}
        <<: *action-problems
  /admin/v1/dry-runs:
    post:
      operationId: createDryRun
      tags: [Configuration files]
      summary: Start a dry run
      description: |-
        The node makes a private copy of the state. Your requests to this node with `?dry_run_id=ID` read and change
        that copy, and pass the same checks as real ones. This works for users, for new keys, for imports, and for all
        that `keyraft apply` manages; other calls refuse the parameter. A dry run ends after two minutes without a
        request, or after an hour. Its requests then get 410 `dry_run_unknown`. When the node has no more memory for
        dry runs, they get 429 `dry_run_too_large`.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      responses:
        '201':
          description: The dry run has started
          headers: *no-store
          content:
            application/json:
              schema: {type: object, required: [id], properties: {id: {type: string}}}
        <<: *read-problems
  /admin/v1/dry-runs/{id}:
    delete:
      operationId: deleteDryRun
      tags: [Configuration files]
      summary: End a dry run and discard its changes
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - {$ref: '#/components/parameters/Id'}
      responses:
        '204':
          description: The dry run has ended
          headers: *no-store
        <<: *read-problems
  /admin/v1/dry-runs/{id}/access-changes:
    get:
      operationId: getAccessChanges
      tags: [Configuration files]
      summary: List who loses or gains an API by a dry run
      description: |-
        It compares the dry run with the state from which it began, for all its writes to APIs, subscriptions, scopes and
        key managers together. A node that does not have the dry run answers 410 `dry_run_unknown`.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - {$ref: '#/components/parameters/Id'}
      responses:
        '200':
          description: The changes
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/DryRunResult'}
        '410': {description: '`dry_run_unknown`: this node has no such dry run', headers: *request-id, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
        <<: *read-problems
  /admin/v1/registrations/preview:
    post:
      operationId: previewClient
      tags: [Clients]
      summary: Validate a client without registering it
      description: |-
        Accepts the same body as a registration and changes nothing. The response lists all problems, so forms can
        validate input while the user types.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ClientRegistration'}
      responses:
        '200':
          description: The problems and warnings
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RegistrationPreview'}
        <<: *body-problems
  /admin/v1/clients/{id}/token-preview:
    post:
      operationId: previewTokens
      tags: [Clients]
      summary: Show the claims that a client would get
      description: |-
        Issues no token. It assumes that the user consents, and answers 400 if the scope or the user would be refused.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TokenPreviewRequest'}
      responses:
        '200':
          description: The claims
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TokenPreview'}
        <<: *body-problems
  /admin/v1/clients/{id}/preview:
    post:
      operationId: previewClientChange
      tags: [Clients]
      summary: Validate a client update without applying it
      description: |-
        Accepts the same body as the PATCH request and changes nothing.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ClientPatch'}
      responses:
        '200':
          description: The problems and warnings
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RegistrationPreview'}
        <<: *body-problems
  /admin/v1/refusals:
    get:
      operationId: listRefusals
      tags: [Clients]
      summary: List recently refused requests with their true causes
      description: |-
        Each node remembers its latest refusals until it stops, with those that gateways have reported to it, and the
        node that is called asks the others. For a cluster operator, `request_id` without a tenant in the path searches
        all tenants. Without `client_id`, `request_id` or `all_tenants`, the list leaves out the mistakes of
        authenticated administrators and developers: their answers of status 4xx other than 403 and 429.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - {name: client_id, in: query, schema: {type: string}}
        - {name: request_id, in: query, description: The X-Request-Id header of the refusal, schema: {type: string}}
        - {name: all_tenants, in: query, description: Also list other tenants and requests without a tenant. Only for cluster operators, schema: {type: boolean}}
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The refusals, newest first
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RefusedRequestList'}
        <<: *read-problems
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
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The counts
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Traffic'}
        <<: *read-problems
  /admin/v1/clients/{id}/usage:
    get:
      operationId: getClientUsage
      tags: [Clients]
      summary: Show how much a client is used, and when each secret was last used
      description: |-
        The counts cover the last 24 hours at all nodes, and a node forgets its own when it stops. The times of last use
        survive restarts.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The use of the client
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClientUsage'}
        <<: *read-problems
  /admin/v1/clients/{id}/secret:
    post:
      operationId: rotateClientSecret
      tags: [Clients]
      summary: Rotate a client's secret
      description: |-
        The previous secret stays valid until the next rotation, or for the duration `keep`, which may be 0. Any older
        secret is removed. A secret that the request chooses is not shown, and sending the current one rotates nothing.
        With 0, a client that registered itself also loses its registration access token, and only an administrator can change it then.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RotateSecretRequest'}
      responses:
        '200':
          description: The client with its new secret
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClientWithSecret'}
        <<: *update-problems
  /admin/v1/initial-access-tokens:
    post:
      operationId: createInitialAccessToken
      tags: [Clients]
      summary: Create an initial access token for dynamic client registration
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/InitialAccessTokenRequest'}
      responses:
        '201':
          description: Created. The token is shown only once
          headers: *location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/InitialAccessTokenMade'}
        <<: *create-problems
    get:
      operationId: listInitialAccessTokens
      tags: [Clients]
      summary: List initial access tokens
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/InitialAccessTokenPage'}
        <<: *read-problems
  /admin/v1/initial-access-tokens/{id}:
    delete:
      operationId: deleteInitialAccessToken
      tags: [Clients]
      summary: Revoke an initial access token
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *action-problems
  /admin/v1/registration-policy:
    get:
      operationId: getRegistrationPolicy
      tags: [Clients]
      summary: Get the policy for dynamic client registration
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The policy
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RegistrationPolicy'}
        <<: *read-problems
    put:
      operationId: putRegistrationPolicy
      tags: [Clients]
      summary: Replace the policy for dynamic client registration
      description: |-
        Registered clients do not change. The new policy applies when they next update their own registration.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RegistrationPolicyRequest'}
      responses:
        '200':
          description: Replaced
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RegistrationPolicy'}
        <<: *update-problems
  /admin/v1/user-stores:
    post:
      operationId: createUserStore
      tags: [Directories]
      summary: Add a directory
      description: |-
        Users of the directory can then sign in as `CORP/alice`. They can also use `alice` if no earlier user store has
        that name. This request does not contact the directory. Use `POST …/check` to test it.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/UserStoreMembers'}
      responses:
        '201':
          description: Added
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UserStore'}
        <<: *create-problems
    get:
      operationId: listUserStores
      tags: [Directories]
      summary: List user stores by name
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UserStoreList'}
        <<: *read-problems
  /admin/v1/user-stores/{id}:
    get:
      operationId: getUserStore
      tags: [Directories]
      summary: Get a user store
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The user store
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UserStore'}
        <<: *read-problems
    put:
      operationId: replaceUserStore
      tags: [Directories]
      summary: Replace a user store
      description: |-
        Omitted fields are reset to their defaults, except `enabled`. The name does not change.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/UserStoreMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UserStore'}
        <<: *update-problems
    patch:
      operationId: patchUserStore
      tags: [Directories]
      summary: Update fields of a user store (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field other than `enabled` to its default.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UserStore'}
        <<: *update-problems
    delete:
      operationId: deleteUserStore
      tags: [Directories]
      summary: Delete a user store
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/user-stores/{id}/check:
    post:
      operationId: checkUserStore
      tags: [Directories]
      summary: Test a user store and report problems
      description: |-
        Tests the connection, certificate, bind account, clock, users and groups on each server. The status is 200 even
        if a step fails, so check `ok` in each step.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                username: {type: string, description: A user to look up as part of the test}
      responses:
        '200':
          description: The report
          headers: *no-store
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/CheckStep'}}
        <<: *body-problems
        '422': {$ref: '#/components/responses/P422'}
  /admin/v1/users:
    post:
      operationId: createUser
      tags: [Users]
      summary: Create a user
      description: |-
        The user name is normalized according to RFC 8265. Names that differ only in case, width or Unicode composition
        identify the same account. The API never returns the password.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/UserProfile'}
      responses:
        '201':
          description: Created
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/User'}
        <<: *create-problems
    get:
      operationId: listUsers
      tags: [Users]
      summary: List users by ID, or find a user by name
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - {name: username, in: query, description: 'Return only the user with this name, compared after normalization', schema: {type: string}}
        - {name: order, in: query, description: Sort the users by ID or by user name, schema: {type: string, enum: [id, name], default: id}}
        - {name: locked, in: query, description: Return only users who are locked out after wrong passwords, schema: {type: boolean}}
        - {name: unapproved, in: query, description: Return only users who have signed up and have no role yet, schema: {type: boolean}}
        - {name: old_password_hash, in: query, description: 'If true, return only users who have an imported password hash and have not signed in since the import', schema: {type: boolean}}
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UserList'}
        <<: *read-problems
  /admin/v1/users/{id}:
    get:
      operationId: getUser
      tags: [Users]
      summary: Get a user
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The user
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/User'}
        <<: *read-problems
    put:
      operationId: replaceUser
      tags: [Users]
      summary: Replace a user
      description: |-
        Omitted fields are reset to their defaults, except the password and `enabled`. Disabling the user or setting a new password
        also ends all their sessions and revokes their tokens in the same change.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/ConfirmLockout'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/UserProfile'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/User'}
        <<: *update-problems
    patch:
      operationId: patchUser
      tags: [Users]
      summary: Update fields of a user (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field other than `enabled` to its default.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/ConfirmLockout'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/UserPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/UserPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/User'}
        <<: *update-problems
    delete:
      operationId: deleteUser
      tags: [Users]
      summary: Delete a user and revoke their tokens
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/ConfirmLockout'
        - $ref: '#/components/parameters/Purge'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/users/{id}/undelete:
    post:
      operationId: undeleteUser
      tags: [Users]
      summary: Bring a user back from the bin, disabled
      description: |-
        She has her ID, password, factors, linked accounts, roles and groups. The path names her by her ID.
        Earlier tokens stay revoked. The answer is 404 if the caller has no such record in the bin, and 409 if another one is in its way.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: Undeleted
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/User'}
        <<: *action-problems
  /admin/v1/users/{id}/password:
    post:
      operationId: setUserPassword
      tags: [Users]
      summary: Set a user's password
      description: |-
        The same change ends all sessions of the user and revokes their tokens. The tenant's password policy applies
        (`password_min_length` and related settings). By default, a password needs at least 10 characters and must not
        be the user name or a very common password.

        An administrator whose password a SCIM source has once set cannot administer until this is done. She then also
        loses her second factors, passkeys and linked accounts, and her email address becomes unverified.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SetPasswordRequest'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/User'}
        <<: *update-problems
  /admin/v1/mail:
    get:
      operationId: getMailStatus
      tags: [Users]
      summary: Check whether this node sends mail for the tenant
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      responses:
        '200':
          description: The status
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/MailStatus'}
        <<: *read-problems
  /admin/v1/users/{id}/mail:
    post:
      operationId: sendUserMail
      tags: [Users]
      summary: Send an invitation, a password reset link or a verification link
      description: The call waits for the mail server. The response does not contain the link. A repeated request sends another mail.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/UserMailRequest'}
      responses:
        '200':
          description: The mail server accepted the mail
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SentMail'}
        <<: *body-problems
        '409': {$ref: '#/components/responses/P409'}
        '429': {description: The address or the tenant has reached its limit of mails, headers: *request-id, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
        '502': {description: The mail server did not accept the mail, headers: *request-id, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
  /admin/v1/cluster/test-mail:
    post:
      operationId: sendTestMail
      tags: [Cluster]
      summary: Send a test mail from this node
      security: [{adminToken: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TestMailRequest'}
      responses:
        '204':
          description: The mail server accepted the mail
          headers: *no-store
        <<: *problems
        '409': {$ref: '#/components/responses/P409'}
        '413': {$ref: '#/components/responses/P413'}
        '415': {$ref: '#/components/responses/P415'}
        '502': {description: The mail server did not accept the mail, headers: *request-id, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
  /admin/v1/users/{id}/reset-link:
    post:
      operationId: createResetLink
      tags: [Users]
      summary: Create a single-use password reset link that is valid for one hour
      description: |-
        The link replaces any earlier link and points to the configured issuer. It is shown only once, because the
        server stores only a keyed hash of its token. Ending all of the user's logins also ends the link.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '201':
          description: The link
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ResetLink'}
        '401': {$ref: '#/components/responses/P401'}
        '403': {$ref: '#/components/responses/P403'}
        '404': {$ref: '#/components/responses/P404'}
        '409': {$ref: '#/components/responses/P409'}
        '500': {$ref: '#/components/responses/P500'}
        '503': {$ref: '#/components/responses/P503'}
    delete:
      operationId: withdrawResetLink
      tags: [Users]
      summary: Revoke a user's password reset link
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '204':
          description: The user no longer has a reset link
          headers: *no-store
        '401': {$ref: '#/components/responses/P401'}
        '403': {$ref: '#/components/responses/P403'}
        '404': {$ref: '#/components/responses/P404'}
        '409': {$ref: '#/components/responses/P409'}
        '500': {$ref: '#/components/responses/P500'}
        '503': {$ref: '#/components/responses/P503'}
  /admin/v1/users/{id}/logins:
    delete:
      operationId: endUserLogins
      tags: [Users]
      summary: End all sessions of a user and revoke their tokens
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '204': {$ref: '#/components/responses/Done'}
        <<: *read-problems
        '409': {$ref: '#/components/responses/P409'}
  /admin/v1/users/{id}/lockout:
    delete:
      operationId: unlockUser
      tags: [Users]
      summary: Unlock a user and reset the count of wrong passwords
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '204': {$ref: '#/components/responses/Done'}
        <<: *read-problems
        '409': {$ref: '#/components/responses/P409'}
  /admin/v1/lockouts/{id}:
    delete:
      operationId: unlockName
      tags: [Users]
      summary: Unlock a user by the name that they type at login
      description: >-
        `id` is any login name of the user, or `~` followed by the base64url of the name. The call also unlocks a
        directory user who has never signed in. It does not change a lockout in the directory itself.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '204': {$ref: '#/components/responses/Done'}
        <<: *read-problems
        '409': {$ref: '#/components/responses/P409'}
  /admin/v1/users/{id}/sessions:
    get:
      operationId: listUserSessions
      tags: [Users]
      summary: List a user's active sessions
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SessionList'}
        <<: *read-problems
  /admin/v1/users/{id}/sessions/{sid}:
    delete:
      operationId: endUserSession
      tags: [Users]
      summary: End a session and revoke the tokens that depend on it
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - {name: sid, in: path, required: true, schema: {type: string, minLength: 1}}
      responses:
        '204': {$ref: '#/components/responses/Done'}
        <<: *read-problems
        '409': {$ref: '#/components/responses/P409'}
  /admin/v1/users/{id}/consents:
    get:
      operationId: listUserConsents
      tags: [Users]
      summary: List the consents that a user has given to applications
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ConsentList'}
        <<: *read-problems
  /admin/v1/users/{id}/consents/{client}:
    delete:
      operationId: forgetUserConsent
      tags: [Users]
      summary: Revoke a user's consent for a client, and the client's tokens for that user
      description: The tokens end even if the client needed no consent. An unknown client gets 404.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - {name: client, in: path, required: true, description: 'The client ID. If it is a URL, send `~` followed by the URL in unpadded base64url', schema: {type: string, minLength: 1}}
      responses:
        '204': {$ref: '#/components/responses/Done'}
        <<: *read-problems
        '409': {$ref: '#/components/responses/P409'}
  /admin/v1/users/{id}/credentials:
    get:
      operationId: listUserCredentials
      tags: [Users]
      summary: List the second factors of a user
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The complete list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CredentialList'}
        <<: *read-problems
  /admin/v1/users/{id}/credentials/{credential}:
    delete:
      operationId: deleteUserCredential
      tags: [Users]
      summary: Remove a second factor or a linked account
      description: |-
        Removing the last second factor also removes the recovery codes. Removing a linked account ends all of the user's
        sessions and tokens.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - {name: credential, in: path, required: true, schema: {type: string, minLength: 1}}
      responses:
        '204': {$ref: '#/components/responses/Done'}
        <<: *read-problems
        '409': {$ref: '#/components/responses/P409'}
  /admin/v1/revocations:
    post:
      operationId: createRevocation
      tags: [Tokens]
      summary: Revoke one token, or all tokens of a user, client, application or tenant
      description: |-
        The request must have exactly one target. The server returns 200 after the revocation is committed and applied
        on this node. With `wait=gateways`, the response also lists the gateways that have acknowledged the revocation.
        With `Accept: text/event-stream`, the server sends an updated response after each acknowledgement. Revoking a
        signing key requires an admin token. If that key is active, its successor takes over signing.

        The targets `subject`, `client_id`, `application` and `all` revoke access tokens, refresh tokens, sessions,
        authorization codes, and pushed, device and CIBA requests. This includes access tokens that other clients
        obtained through token exchange. Access tokens are not stored, so the server does not check whether any are
        still valid.

        404 means that nothing was revoked because the user, client or application is unknown. A deleted target stays
        known while its tokens may still be valid. Subjects asserted by a trusted issuer stay known for at least one
        month. With `force=true`, the server accepts any `subject`.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
        - $ref: '#/components/parameters/Force'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RevocationRequest'}
      responses:
        '200':
          description: Revoked
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Revocation'}
            text/event-stream: {schema: {type: string}}
        <<: *create-problems
  /admin/v1/receipt:
    get:
      operationId: getReceipt
      tags: [Tokens]
      summary: Wait for the gateways to confirm all of the tenant's revocations so far
      description: |-
        This gives a receipt for a change that came without one, such as a deactivation by SCIM, a logout or a restore.
        It is incomplete while a change has yet to reach some subscriptions or API keys. Until then, another change of that API gets 409.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Timeout'
      responses:
        '200':
          description: The receipt, which may be incomplete
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Revocation'}
        <<: *read-problems
  /admin/v1/revocations/preview:
    post:
      operationId: previewRevocation
      tags: [Tokens]
      summary: Preview the effect of a revocation
      description: |-
        Accepts the same body as a revocation and changes nothing. The counts are based on refresh tokens, because JWTs
        are not stored. Counting stops after a few thousand tokens.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RevocationRequest'}
      responses:
        '200':
          description: The holders of the affected tokens
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RevocationPreview'}
        <<: *body-problems
  /admin/v1/explain:
    post:
      operationId: explain
      tags: [Tokens]
      summary: Explain why a gateway would accept or reject a token now
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ExplainRequest'}
      responses:
        '200':
          description: The decision and the rule that made it
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Explanation'}
        <<: *body-problems
  /admin/v1/gateways:
    post:
      operationId: createGateway
      tags: [Gateways]
      summary: Register a gateway
      description: |-
        The credential and the gossip key are shown only once.
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/GatewayRequest'}
      responses:
        '201':
          description: Registered
          headers: *location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GatewayCredential'}
        <<: *create-problems
    get:
      operationId: listGateways
      tags: [Gateways]
      summary: List gateway processes and their positions in the event log
      description: |-
        A registered gateway that has not been seen is listed with ages of -1.
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GatewayList'}
        <<: *read-problems
  /admin/v1/gateways/{id}:
    get:
      operationId: getGateway
      tags: [Gateways]
      summary: Read a gateway's registration, by its ID or name
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200':
          description: The gateway, without its secrets
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GatewayCredential'}
        <<: *read-problems
    patch:
      operationId: patchGateway
      tags: [Gateways]
      summary: Replace a gateway's credential
      description: |-
        The old one stops working at once. To avoid an interruption, register a second gateway instead.
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/GatewayPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/GatewayPatch'}
      responses:
        '200':
          description: Replaced
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GatewayCredential'}
        <<: *update-problems
    delete:
      operationId: deleteGateway
      tags: [Gateways]
      summary: Revoke a gateway's credential
      description: |-
        Identify the gateway by its ID or name. Its processes close and sign off when they next reach a node. Until
        then, receipts wait for them.
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *action-problems
  /admin/v1/gateways/{id}/instances/{instance}:
    delete:
      operationId: writeOffGatewayInstance
      tags: [Gateways]
      summary: Write off a dead gateway process
      description: |-
        Receipts no longer wait for the processes with this name, unless they poll again. Identify the gateway by its
        ID or name, even if it was deleted.
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - {name: instance, in: path, required: true, description: 'The name of the process, or `*` for all. Of several with one name, the one that polled last is spared', schema: {type: string}}
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204':
          description: Written off
          headers: *no-store
        <<: *action-problems
  /admin/v1/keys:
    get:
      operationId: listKeys
      tags: [Keys]
      summary: List the public parts of the signing keys
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KeyList'}
        <<: *read-problems
  /admin/v1/keys/rotate:
    post:
      operationId: rotateKey
      tags: [Keys]
      summary: Rotate a signing key
      description: |-
        A planned rotation publishes the next key, which starts signing after all caches have it. With `emergency`, fresh
        keys replace all signing and SAML keys of the tenant at once, and the tokens of the old keys are rejected.
        `wait=gateways` then adds a receipt. `signer` applies only to `alg`. The status is 503 if the key for `alg` needs a
        device that is down; name another `signer` then.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RotateKeyRequest'}
      responses:
        '200':
          description: The result of the rotation
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RotatedKey'}
            text/event-stream: {schema: {type: string}}
        <<: *create-problems
  /admin/v1/signers:
    get:
      operationId: listSigners
      tags: [Keys]
      summary: List the signers that the tenant may choose for a new signing key
      description: The list shows the signers of the node that answers. An operator adds signers with the setting `keys.signers`.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SignerList'}
        <<: *read-problems
  /admin/v1/saml-keys:
    get:
      operationId: listSamlKeys
      tags: [Keys]
      summary: List the tenant's SAML signing keys, oldest first
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SamlKeyList'}
        <<: *read-problems
  /admin/v1/saml-keys/rotate:
    post:
      operationId: rotateSamlKey
      tags: [Keys]
      summary: Create the next SAML key
      description: |-
        The key appears in the metadata immediately and starts signing two weeks later. With `emergency`, it starts
        signing immediately, and all other SAML keys are revoked.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      requestBody:
        required: false
        content:
          application/json:
            schema:
              type: object
              properties:
                emergency: {type: boolean}
              additionalProperties: false
      responses:
        '200':
          description: The key
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SamlKey'}
        <<: *body-problems
        '409': {$ref: '#/components/responses/P409'}
  /admin/v1/scopes:
    post:
      operationId: createScope
      tags: [Scopes]
      summary: Register a scope
      description: |-
        Any roles or scopes that the request refers to must already be registered.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ScopeMembers'}
      responses:
        '200': {$ref: '#/components/responses/AccessChanged'}
        '201':
          description: Registered
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Scope'}
        <<: *create-problems
    get:
      operationId: listScopes
      tags: [Scopes]
      summary: List scopes by name
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ScopeList'}
        <<: *read-problems
  /admin/v1/scopes/{id}:
    get:
      operationId: getScope
      tags: [Scopes]
      summary: Get a scope
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The scope
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Scope'}
        <<: *read-problems
    put:
      operationId: replaceScope
      tags: [Scopes]
      summary: Replace a scope
      description: |-
        Omitted fields are reset to their defaults. The name does not change.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ScopeMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Scope'}
        <<: *update-problems
    patch:
      operationId: patchScope
      tags: [Scopes]
      summary: Update fields of a scope (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field to its default.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Scope'}
        <<: *update-problems
    delete:
      operationId: deleteScope
      tags: [Scopes]
      summary: Delete a scope
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      responses:
        '200': {$ref: '#/components/responses/AccessChanged'}
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/scopes/{id}/usage:
    get:
      operationId: scopeUsage
      tags: [Scopes]
      summary: List the objects that use a scope
      description: |-
        Lists the scopes that include this scope (`scope`), and the APIs (`api`) and clients (`client`) that refer to
        it. Only the scopes prevent its deletion.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The objects that use this record
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Usage'}
        <<: *read-problems
  /admin/v1/key-managers:
    post:
      operationId: createKeyManager
      tags: [Key managers]
      summary: Add a key manager
      description: |-
        The required fields depend on the type (`GET /admin/v1/connectors`) and on the intended use. Errors name the
        invalid field. A URL that Keyraft is not allowed to call gets 422. An issuer or token format that another key
        manager already uses gets 409. The field names of WSO2's API are also accepted.
        The name `all` gets 400.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IgnoreBin'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/KeyManagerMembers'}
      responses:
        '200': {$ref: '#/components/responses/AccessChanged'}
        '201':
          description: Added
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KeyManager'}
        <<: *create-problems
    get:
      operationId: listKeyManagers
      tags: [Key managers]
      summary: List key managers by name
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KeyManagerList'}
        <<: *read-problems
  /admin/v1/key-managers/{id}:
    get:
      operationId: getKeyManager
      tags: [Key managers]
      summary: Get a key manager
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The key manager
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KeyManager'}
        <<: *read-problems
    put:
      operationId: replaceKeyManager
      tags: [Key managers]
      summary: Replace a key manager
      description: |-
        Omitted fields are reset to their defaults, except `enabled`. The name does not change.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - {name: confirm_lockout, in: query, description: Confirms that the caller accepts losing access to the key manager, schema: {type: boolean}}
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/KeyManagerMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KeyManager'}
        <<: *update-problems
    patch:
      operationId: patchKeyManager
      tags: [Key managers]
      summary: Update fields of a key manager (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field other than `enabled` to its default.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - {name: confirm_lockout, in: query, description: Confirms that the caller accepts losing access to the key manager, schema: {type: boolean}}
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KeyManager'}
        <<: *update-problems
    delete:
      operationId: deleteKeyManager
      tags: [Key managers]
      summary: Delete a key manager
      description: |-
        If APIs, application keys, or subscriptions or blocks of its clients use the key manager, the server returns 409
        and lists them in `used_by`. Set `force` to delete it anyway. The built-in key manager can be disabled but not deleted.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - {name: force, in: query, description: Delete the key manager even if it is in use, schema: {type: boolean}}
        - $ref: '#/components/parameters/Purge'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      responses:
        '200': {$ref: '#/components/responses/AccessChanged'}
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/key-managers/{id}/undelete:
    post:
      operationId: undeleteKeyManager
      tags: [Key managers]
      summary: Bring a key manager back from the bin, disabled
      description: |-
        The APIs, application keys and subscriptions that name it count again.
        Earlier tokens stay revoked. The answer is 404 if the caller has no such record in the bin, and 409 if another one is in its way.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: Undeleted
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KeyManager'}
        <<: *action-problems
  /admin/v1/key-managers/{id}/usage:
    get:
      operationId: keyManagerUsage
      tags: [Key managers]
      summary: List the objects that use a key manager
      description: |-
        Lists the APIs that name the key manager (`api`) and its application keys (`key`, identified by application and
        key). These objects prevent deletion without `force`. APIs that accept all key managers are not listed.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The objects that use this record
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Usage'}
        <<: *read-problems
  /admin/v1/key-managers/{id}/scopes:
    get:
      operationId: scopesAtKeyManager
      tags: [Key managers]
      summary: Check which scopes exist at a key manager
      description: |-
        Returns 409 `not_supported` if the key manager does not support this query.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
      responses:
        '200':
          description: The scopes of the tenant
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ScopesThere'}
        <<: *read-problems
        '409': {$ref: '#/components/responses/P409'}
        '502': {$ref: '#/components/responses/P502'}
    post:
      operationId: putScopesAtKeyManager
      tags: [Key managers]
      summary: Copy scopes to a key manager
      description: |-
        Copies all scopes of the tenant. Other scopes at the key manager are not changed, and neither is a developer's scope
        that exists there. Only cluster operators can copy scopes to a global key manager.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
      responses:
        '200':
          description: The scopes of the tenant
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ScopesThere'}
        <<: *read-problems
        '409': {$ref: '#/components/responses/P409'}
        '502': {$ref: '#/components/responses/P502'}
  /admin/v1/key-managers/discover:
    post:
      operationId: discoverKeyManager
      tags: [Key managers]
      summary: Read a key manager's settings from its discovery document
      description: |-
        `url` is the issuer or the URL of its discovery document. Other fields in the request override the discovered
        values. To create the key manager, add a name to the response and submit it.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/KeyManagerDiscovery'}
      responses:
        '200':
          description: The discovered settings
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/DiscoveredKeyManager'}
        <<: *body-problems
        '422': {$ref: '#/components/responses/P422'}
  /admin/v1/key-managers/{id}/signals:
    get:
      operationId: getKeyManagerSignals
      tags: [Key managers]
      summary: Show where a key manager sends logouts and events, and how its stream is doing
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
      responses:
        '200':
          description: The status
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SignalStatus'}
        <<: *read-problems
  /admin/v1/key-managers/{id}/check:
    post:
      operationId: checkKeyManager
      tags: [Key managers]
      summary: Live one key's life at a key manager, and propose the settings that it needs
      description: |-
        For another server, the first finding has the step verdict, and sums up the others in one sentence. The steps
        discovery, issuer, endpoints, keys, clock, certificate, product and token test the connection, and are omitted
        if they cannot be evaluated. The steps registration, access_token, introspection, gateway, claims, api,
        user_token, user_name, user_api, id_token, refresh_token, lifetime, refresh, sign_out, extra_scope, revocation,
        update, rotation and deletion follow a key and a user's tokens, and have `works`. The check deletes the clients that
        it creates, or names them. It saves nothing; to accept its proposals, send each `settings` as a PATCH, in their order.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/KeyManagerCheck'}
      responses:
        '200':
          description: The test results
          headers: *no-store
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/Finding'}}
        <<: *body-problems
        '422': {$ref: '#/components/responses/P422'}
  /admin/v1/key-managers/{id}/check/sign-in:
    post:
      operationId: beginCheckSignIn
      tags: [Key managers]
      summary: Begin a user's sign-in at a key manager, for its check
      description: |-
        Creates a client for the authorization code flow there, unless you give one. Let a user open `url`. Then send
        `ticket` and the address at which her browser has ended to `checkKeyManager`, which also deletes that client.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/CheckSignInRequest'}
      responses:
        '200':
          description: The sign-in that waits for a user
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CheckSignIn'}
        <<: *body-problems
        '422': {$ref: '#/components/responses/P422'}
  /admin/v1/key-managers/{id}/notify-credential:
    post:
      operationId: createNotifyCredential
      tags: [Key managers]
      summary: Create the credential that a key manager uses to report revocations
      description: |-
        The credential is shown only once and replaces the previous credential. It is valid only for `wso2Notify` and
        can revoke only this key manager's tokens.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '201':
          description: The credential
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/NotifyCredential'}
        <<: *create-problems
  /admin/v1/key-managers/{id}/permissions/preview:
    post:
      operationId: previewPermissions
      tags: [Key managers]
      summary: Preview which users would lose access under new permissions
      description: |-
        The body is the proposed value of `permissions`. Existing keys always stay valid.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Permissions'}
      responses:
        '200':
          description: The users who would lose access
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PermissionPreview'}
        <<: *body-problems
        '422': {$ref: '#/components/responses/P422'}
  /admin/v1/claims/preview:
    post:
      operationId: previewClaims
      tags: [Key managers]
      summary: Preview how a key manager's rules map a token's claims
      description: |-
        Send the rules and the payload of a token. The token itself is not needed. The rules use the field names of a
        key manager and do not have to be saved. Gateways use the same code to read claims.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ClaimsPreviewRequest'}
      responses:
        '200':
          description: The claims as gateways would read them
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClaimsPreview'}
        <<: *body-problems
  /admin/v1/connectors:
    get:
      operationId: listConnectors
      tags: [Key managers]
      summary: List key manager types and their fields
      description: |-
        The response has everything needed to build forms. `connection` lists the fields for administrators.
        `application` lists the client fields that developers can set.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      responses:
        '200':
          description: The key manager types
          headers: *index
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/Connector'}}
        <<: *read-problems
  /admin/v1/bin:
    get:
      operationId: listBin
      tags: [Bin]
      summary: List deleted records by kind and ID
      description: An API developer sees only her APIs that she has deleted herself.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - {name: kind, in: query, description: Only records of this kind, schema: {type: string, enum: [application, client, user, api, key-manager, identity-provider]}}
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/DeletedRecordList'}
        <<: *read-problems
  /admin/v1/apis:
    post:
      operationId: createAPI
      tags: [APIs]
      summary: Register an API
      description: |-
        For this API, gateways then accept tokens from the listed key managers and require the scopes of its operations.
        The list may include a disabled key manager, whose tokens are accepted after it is enabled.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/APIMembers'}
      responses:
        '200': {$ref: '#/components/responses/AccessChanged'}
        '201':
          description: Registered
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/API'}
        <<: *create-problems
    get:
      operationId: listAPIs
      tags: [APIs]
      summary: List APIs by name
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - {name: unconfirmed, in: query, description: Return only APIs that wait for an administrator's confirmation, schema: {type: boolean}}
        - {name: open, in: query, description: Return only the enabled APIs that need no subscription, schema: {type: boolean}}
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/APIList'}
        <<: *read-problems
  /admin/v1/api-imports:
    post:
      operationId: importAPI
      tags: [APIs]
      summary: Create or update an API from its document
      description: |-
        Reads OpenAPI 2 and 3, and the api.yaml of apictl 4. The API and its missing scopes are stored together or not at all.
        Only administrators can import a document with new scopes. References to other files are never followed.
        An administrator's import answers 409 at a developer's API or scope, unless `owner` names her.
        The answer is 400 if the import would create a scope or role that was deleted in the last 90 days and that somebody still has.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/APIImport'}
      responses:
        '200':
          description: The differences, and what was not converted
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/APIImportReport'}
        <<: *create-problems
  /admin/v1/apis/{id}/versions:
    post:
      operationId: createAPIVersion
      tags: [APIs]
      summary: Publish a new version of an API
      description: |-
        Creates an API that `succeeds` this one, with its settings, operations and document. The body needs `name`, and is a merge
        patch for the rest. A context or an address that contains the old `version` gets the new one. For the API's owner and for
        administrators.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/APIMembers'}
      responses:
        '200': {$ref: '#/components/responses/AccessChanged'}
        '201':
          description: The new version
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/API'}
        <<: *create-problems
  /admin/v1/apis/{id}/confirmation:
    get:
      operationId: getAPIConfirmation
      tags: [APIs]
      summary: Show what an administrator has to confirm of an API
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
      responses:
        '200':
          description: The difference from what is in force, and the key managers
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/APIConfirmation'}
        <<: *read-problems
    post:
      operationId: confirmAPI
      tags: [APIs]
      summary: Confirm a developer's new API, or its draft
      description: |-
        For administrators. An API developer's new API admits nobody until then, and those of her later changes that are not free wait in its draft.
        The call also creates the scopes at the API's other key managers, and prepares the keys of all subscribers there. At a
        global key manager, only a cluster operator can do that. Send `If-Match`, so that you confirm only what you have seen.
        Without it, the call confirms whatever waits by then; check `confirmed_changes` in the answer.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/APIConfirmationRequest'}
      responses:
        '200':
          description: Confirmed
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/APIConfirmation'}
        <<: *update-problems
  /admin/v1/apis/{id}/document:
    get:
      operationId: getWholeAPIDocument
      tags: [APIs]
      summary: Get an API's OpenAPI document, for an export
      description: For its owner and for administrators. It has every operation, but no servers, comments or extensions for gateways.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
      responses:
        '200':
          description: The document
          content:
            application/json:
              schema: {type: object, additionalProperties: true}
        <<: *read-problems
  /admin/v1/apis/{id}/draft:
    delete:
      operationId: withdrawAPIDraft
      tags: [APIs]
      summary: Discard the changes of an API that wait for an administrator
      description: For its developer and for administrators. What is in force stays. The answer is 409 if the API has never been confirmed.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
      responses:
        '204':
          description: The API has no draft
        <<: *update-problems
  /admin/v1/apis/{id}:
    get:
      operationId: getAPI
      tags: [APIs]
      summary: Get an API
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The API
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/API'}
        <<: *read-problems
    put:
      operationId: replaceAPI
      tags: [APIs]
      summary: Replace an API
      description: |-
        Omitted fields are reset to their defaults, except `enabled`. The name does not change.
        An API developer gets 403 for a restored API until an administrator has enabled it.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/APIMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/API'}
        <<: *update-problems
    patch:
      operationId: patchAPI
      tags: [APIs]
      summary: Update fields of an API (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field other than `enabled` to its default.
        An API developer gets 403 for a restored API until an administrator has enabled it.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/API'}
        <<: *update-problems
    delete:
      operationId: deleteAPI
      tags: [APIs]
      summary: Delete an API
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Purge'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      responses:
        '200': {$ref: '#/components/responses/AccessChanged'}
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/apis/{id}/undelete:
    post:
      operationId: undeleteAPI
      tags: [APIs]
      summary: Bring an API back from the bin, disabled
      description: |-
        It has its subscriptions and blocks.
        Earlier tokens stay revoked. The answer is 404 if the caller has no such record in the bin, and 409 if another one is in its way.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      responses:
        '200':
          description: Undeleted
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/API'}
        <<: *action-problems
  /admin/v1/subscriptions:
    get:
      operationId: listSubscriptions
      tags: [Subscriptions]
      summary: List subscriptions
      description: |-
        An API developer sees those to her own APIs.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - {name: api, in: query, schema: {type: string}}
        - {name: application, in: query, schema: {type: string}}
        - {name: client_id, in: query, schema: {type: string}}
        - {name: key_manager, in: query, schema: {type: string}}
        - {name: state, in: query, description: '`requested` includes the active ones that ask for more', schema: {type: string, enum: [requested, declined, active, blocked]}}
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SubscriptionList'}
        <<: *read-problems
    post:
      operationId: createSubscription
      tags: [Subscriptions]
      summary: Subscribe an application or a client, or block it
      description: A block also works for a subscription or a request that exists, and changes nothing else of it.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
        - {name: ignore_deprecation, in: query, description: 'For a migration: the holder has this subscription in another system, so a deprecated API takes it', schema: {type: boolean}}
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SubscriptionMembers'}
      responses:
        '200': {$ref: '#/components/responses/AccessChanged'}
        '201':
          description: Created
          headers: *location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Subscription'}
        <<: *create-problems

  /admin/v1/subscriptions/{id}:
    get:
      operationId: getSubscription
      tags: [Subscriptions]
      summary: Get a subscription
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200':
          description: The subscription
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Subscription'}
        <<: *read-problems
    patch:
      operationId: decideSubscription
      tags: [Subscriptions]
      summary: Change what a subscription grants, block it, or decline its request
      description: |-
        Members that are left out stay as they are, and so does a request for more.
        The tokens for the API's audience that it no longer covers are revoked.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SubscriptionDecision'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Subscription'}
        <<: *update-problems
        '429': {$ref: '#/components/responses/P429'}
    delete:
      operationId: deleteSubscription
      tags: [Subscriptions]
      summary: Delete a subscription
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      responses:
        '200':
          description: The receipt, if one was requested
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Revocation'}
        '204':
          description: Deleted
          headers: *request-id
        <<: *delete-problems
        '429': {$ref: '#/components/responses/P429'}

  /admin/v1/subscriptions/{id}/approve:
    post:
      operationId: approveSubscription
      tags: [Subscriptions]
      summary: Grant a request, or a part of it
      description: |-
        Send the `generation` that you have seen as `If-Match`. Without that, a request with `request_changed` gets 409, as does a
        subscription that is blocked or asks for nothing.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SubscriptionApproval'}
      responses:
        '200':
          description: Approved
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Subscription'}
        <<: *update-problems
        '429': {$ref: '#/components/responses/P429'}

  /admin/v1/subscriptions/{id}/unblock:
    post:
      operationId: unblockSubscription
      tags: [Subscriptions]
      summary: Lift a block
      description: What was granted counts again, and what was asked waits again. A subscription that has neither is deleted.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      responses:
        '200':
          description: The subscription or, if it is deleted, the receipt that was requested
          headers: *no-store
          content:
            application/json:
              schema: {type: object, additionalProperties: true}
        '204':
          description: It was only a block, and is deleted
          headers: *request-id
        <<: *delete-problems
        '429': {$ref: '#/components/responses/P429'}

  /admin/v1/identity-providers:
    post:
      operationId: createIdentityProvider
      tags: [Identity providers]
      summary: Register an identity provider
      description: |-
        An identity provider is an external server where the tenant's users can sign in. An OpenID Connect provider is
        discovered from its issuer. A SAML 2.0 provider is configured from its metadata.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IgnoreBin'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/IdentityProviderMembers'}
      responses:
        '201':
          description: Registered
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/IdentityProvider'}
        <<: *create-problems
    get:
      operationId: listIdentityProviders
      tags: [Identity providers]
      summary: List identity providers by name
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/IdentityProviderList'}
        <<: *read-problems
  /admin/v1/identity-providers/{id}:
    get:
      operationId: getIdentityProvider
      tags: [Identity providers]
      summary: Get an identity provider
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The identity provider
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/IdentityProvider'}
        <<: *read-problems
    put:
      operationId: replaceIdentityProvider
      tags: [Identity providers]
      summary: Replace an identity provider
      description: |-
        Omitted fields are reset to their defaults, except `enabled`. The name does not change.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/IdentityProviderMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/IdentityProvider'}
        <<: *update-problems
    patch:
      operationId: patchIdentityProvider
      tags: [Identity providers]
      summary: Update fields of an identity provider (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field other than `enabled` to its default.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/IdentityProvider'}
        <<: *update-problems
    delete:
      operationId: deleteIdentityProvider
      tags: [Identity providers]
      summary: Delete an identity provider
      description: Answers 409 while a SCIM source names the provider.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Purge'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/identity-providers/{id}/undelete:
    post:
      operationId: undeleteIdentityProvider
      tags: [Identity providers]
      summary: Bring an identity provider back from the bin, disabled
      description: |-
        Its users keep their accounts.
        Earlier tokens stay revoked. The answer is 404 if the caller has no such record in the bin, and 409 if another one is in its way.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: Undeleted
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/IdentityProvider'}
        <<: *action-problems
  /admin/v1/identity-providers/{id}/signals:
    get:
      operationId: getIdentityProviderSignals
      tags: [Identity providers]
      summary: Show where an identity provider sends logouts and events, and how its stream is doing
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
      responses:
        '200':
          description: The status
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SignalStatus'}
        <<: *read-problems
  /admin/v1/identity-providers/{id}/check:
    post:
      operationId: checkIdentityProvider
      tags: [Identity providers]
      summary: Test an identity provider and report problems
      description: |-
        Checks that the provider is reachable, reports the expected issuer, and has valid keys and certificates. Also
        compares its clock with Keyraft's clock.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
      responses:
        '200':
          description: The report
          headers: *no-store
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/CheckStep'}}
        <<: *body-problems
        '422': {$ref: '#/components/responses/P422'}
  /admin/v1/service-providers:
    post:
      operationId: createServiceProvider
      tags: [Identity providers]
      summary: Register a service provider
      description: |-
        A service provider is an application whose users sign in at Keyraft with SAML 2.0. Keyraft sends responses only
        to URLs in the application's metadata. A metadata URL is fetched only once.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ServiceProviderMembers'}
      responses:
        '201':
          description: Registered
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ServiceProvider'}
        <<: *create-problems
    get:
      operationId: listServiceProviders
      tags: [Identity providers]
      summary: List service providers by name
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ServiceProviderList'}
        <<: *read-problems
  /admin/v1/service-providers/{id}:
    get:
      operationId: getServiceProvider
      tags: [Identity providers]
      summary: Get a service provider
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The service provider
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ServiceProvider'}
        <<: *read-problems
    put:
      operationId: replaceServiceProvider
      tags: [Identity providers]
      summary: Replace a service provider
      description: |-
        Omitted fields are reset to their defaults, except `enabled`. The name does not change.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ServiceProviderMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ServiceProvider'}
        <<: *update-problems
    patch:
      operationId: patchServiceProvider
      tags: [Identity providers]
      summary: Update fields of a service provider (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field other than `enabled` to its default.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ServiceProvider'}
        <<: *update-problems
    delete:
      operationId: deleteServiceProvider
      tags: [Identity providers]
      summary: Delete a service provider
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/service-providers/{id}/check:
    post:
      operationId: checkServiceProvider
      tags: [Identity providers]
      summary: Check a service provider and report problems
      description: |-
        Checks that the metadata and certificates are still valid, and whether the service provider receives logout
        requests. The service provider is not contacted.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
      responses:
        '200':
          description: The report
          headers: *no-store
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/CheckStep'}}
        <<: *body-problems
        '422': {$ref: '#/components/responses/P422'}
  /admin/v1/trusted-issuers/{id}/subjects:
    post:
      operationId: assignSubject
      tags: [Trusted issuers]
      summary: Give a subject to an issuer
      description: |-
        From now on, only this issuer's tokens yield the `sub`. Unless it had the name already, the earlier tokens
        with that `sub` are revoked. `id` may also be the issuer of a key manager. The response is that of
        `POST /admin/v1/revocations`.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [subject]
              properties:
                subject: {type: string, description: The subject as the issuer names it}
      responses:
        '200':
          description: Assigned
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Revocation'}
            text/event-stream: {schema: {type: string}}
        <<: *update-problems
  /admin/v1/trusted-issuers/{id}/check:
    post:
      operationId: checkTrustedIssuer
      tags: [Trusted issuers]
      summary: Check a trusted issuer
      description: |-
        Fetches the keys or metadata as a token request does, and checks `bound_claims` and the issuer's clients.
        A step with both `ok` and `fix` has not failed, but could not be verified or needs attention.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
      responses:
        '200':
          description: The report
          headers: *no-store
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/CheckStep'}}
        <<: *body-problems
        '422': {$ref: '#/components/responses/P422'}
  /admin/v1/kerberos-realms:
    post:
      operationId: createKerberosRealm
      tags: [Directories]
      summary: Add a Kerberos realm
      description: |-
        Clients can then exchange the realm's tickets for tokens (`grant_type=kerberos`). With `spnego`, the login page
        also accepts the tickets.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/KerberosRealmMembers'}
      responses:
        '201':
          description: Added
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KerberosRealm'}
        <<: *create-problems
    get:
      operationId: listKerberosRealms
      tags: [Directories]
      summary: List Kerberos realms by name
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KerberosRealmList'}
        <<: *read-problems
  /admin/v1/kerberos-realms/{id}:
    get:
      operationId: getKerberosRealm
      tags: [Directories]
      summary: Get a Kerberos realm
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The Kerberos realm
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KerberosRealm'}
        <<: *read-problems
    put:
      operationId: replaceKerberosRealm
      tags: [Directories]
      summary: Replace a Kerberos realm
      description: |-
        Omitted fields are reset to their defaults, except `enabled`. The name does not change.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/KerberosRealmMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KerberosRealm'}
        <<: *update-problems
    patch:
      operationId: patchKerberosRealm
      tags: [Directories]
      summary: Update fields of a Kerberos realm (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field other than `enabled` to its default.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KerberosRealm'}
        <<: *update-problems
    delete:
      operationId: deleteKerberosRealm
      tags: [Directories]
      summary: Delete a Kerberos realm
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/kerberos-realms/{id}/check:
    post:
      operationId: checkKerberosRealm
      tags: [Directories]
      summary: Test a Kerberos realm and report problems
      description: |-
        Checks the keytab, services, clock and user store without contacting a KDC. The status is 200 even if a step
        fails, so check `ok` in each step.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                username: {type: string, description: A principal to look up as part of the test}
                ticket: {type: string, description: 'A ticket to test, in the format of kerberos_token. The test does not consume it'}
      responses:
        '200':
          description: The report
          headers: *no-store
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/CheckStep'}}
        <<: *body-problems
        '422': {$ref: '#/components/responses/P422'}
  /admin/v1/trusted-issuers:
    post:
      operationId: createTrustedIssuer
      tags: [Trusted issuers]
      summary: Add a trusted issuer
      description: |-
        Keyraft then accepts the issuer's JWTs as assertions (RFC 7523). With `token_exchange`, it also accepts them for
        token exchange (RFC 8693). Provide the keys in exactly one of `jwks`, `jwks_uri` and `pem`. An issuer of kind
        `saml` issues SAML 2.0 assertions (RFC 7522). Provide its certificates in exactly one of `certificates` and
        `metadata`.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TrustedIssuerMembers'}
      responses:
        '201':
          description: Added
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TrustedIssuer'}
        <<: *create-problems
    get:
      operationId: listTrustedIssuers
      tags: [Trusted issuers]
      summary: List trusted issuers by name
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TrustedIssuerList'}
        <<: *read-problems
  /admin/v1/trusted-issuers/{id}:
    get:
      operationId: getTrustedIssuer
      tags: [Trusted issuers]
      summary: Get a trusted issuer
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The trusted issuer
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TrustedIssuer'}
        <<: *read-problems
    put:
      operationId: replaceTrustedIssuer
      tags: [Trusted issuers]
      summary: Replace a trusted issuer
      description: |-
        Omitted fields are reset to their defaults, except `enabled`. The name does not change.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TrustedIssuerMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TrustedIssuer'}
        <<: *update-problems
    patch:
      operationId: patchTrustedIssuer
      tags: [Trusted issuers]
      summary: Update fields of a trusted issuer (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field other than `enabled` to its default.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TrustedIssuer'}
        <<: *update-problems
    delete:
      operationId: deleteTrustedIssuer
      tags: [Trusted issuers]
      summary: Delete a trusted issuer
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/scim-sources:
    post:
      operationId: createSCIMSource
      tags: [SCIM sources]
      summary: Add a SCIM source
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SCIMSourceMembers'}
      responses:
        '201':
          description: Added
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SCIMSource'}
        <<: *create-problems
    get:
      operationId: listSCIMSources
      tags: [SCIM sources]
      summary: List SCIM sources by name
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SCIMSourceList'}
        <<: *read-problems
  /admin/v1/scim-sources/{id}:
    get:
      operationId: getSCIMSource
      tags: [SCIM sources]
      summary: Get a SCIM source
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The SCIM source
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SCIMSource'}
        <<: *read-problems
    put:
      operationId: replaceSCIMSource
      tags: [SCIM sources]
      summary: Replace a SCIM source
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SCIMSourceMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SCIMSource'}
        <<: *update-problems
    patch:
      operationId: patchSCIMSource
      tags: [SCIM sources]
      summary: Update fields of a SCIM source (RFC 7396)
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SCIMSource'}
        <<: *update-problems
    delete:
      operationId: deleteSCIMSource
      tags: [SCIM sources]
      summary: Delete a SCIM source
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/scim-sources/{id}/unjoined:
    get:
      operationId: listUnjoinedAccounts
      tags: [SCIM sources]
      summary: List the accounts of the source's provider that no source has joined
      description: These are accounts that logins at the provider have created, or that are linked to it. The source cannot end their access.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UnjoinedAccountList'}
        <<: *read-problems
  /admin/v1/scim-sources/{id}/disable-unjoined:
    post:
      operationId: disableUnjoinedAccounts
      tags: [SCIM sources]
      summary: Disable the unjoined accounts, and admit only provisioned people from now on
      description: |-
        Administrators stay enabled, and can still sign in. An account is enabled again when the source provisions its
        person. The request sets `provisioned_only`. If it fails halfway, repeat it.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
      responses:
        '200':
          description: Disabled
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UnjoinedDisabled'}
        <<: *create-problems
  /admin/v1/scim-sources/{id}/token:
    post:
      operationId: createSCIMToken
      tags: [SCIM sources]
      summary: Create a source's token, which is shown once and replaces its last one
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '201':
          description: The credential
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SCIMToken'}
        <<: *create-problems
  /scim/v2/ServiceProviderConfig:
    get:
      operationId: scimGetConfig
      tags: [SCIM]
      summary: Get the supported features
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        default: {$ref: '#/components/responses/SCIMError'}
  /scim/v2/ResourceTypes:
    get:
      operationId: scimListResourceTypes
      tags: [SCIM]
      summary: List the resource types
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        default: {$ref: '#/components/responses/SCIMError'}
  /scim/v2/ResourceTypes/{id}:
    get:
      operationId: scimGetResourceType
      tags: [SCIM]
      summary: Get a resource type
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      parameters:
        - $ref: '#/components/parameters/SCIMId'
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        default: {$ref: '#/components/responses/SCIMError'}
  /scim/v2/Schemas:
    get:
      operationId: scimListSchemas
      tags: [SCIM]
      summary: List the schemas
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        default: {$ref: '#/components/responses/SCIMError'}
  /scim/v2/Schemas/{id}:
    get:
      operationId: scimGetSchema
      tags: [SCIM]
      summary: Get a schema
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      parameters:
        - $ref: '#/components/parameters/SCIMId'
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        default: {$ref: '#/components/responses/SCIMError'}
  /scim/v2/.search:
    post:
      operationId: scimSearch
      tags: [SCIM]
      summary: Search users and groups
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      requestBody:
        required: true
        content:
          application/scim+json: {schema: {type: object}}
          application/json: {schema: {type: object}}
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        default: {$ref: '#/components/responses/SCIMError'}
  /scim/v2/Bulk:
    post:
      operationId: scimPostBulk
      tags: [SCIM]
      summary: Not supported
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      responses:
        '501': {$ref: '#/components/responses/SCIMError'}
        default: {$ref: '#/components/responses/SCIMError'}
  /scim/v2/Me:
    get:
      operationId: scimGetMe
      tags: [SCIM]
      summary: Not supported
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      responses:
        '501': {$ref: '#/components/responses/SCIMError'}
        default: {$ref: '#/components/responses/SCIMError'}
    post:
      operationId: scimPostMe
      tags: [SCIM]
      summary: Not supported
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      responses:
        '501': {$ref: '#/components/responses/SCIMError'}
        default: {$ref: '#/components/responses/SCIMError'}
    put:
      operationId: scimPutMe
      tags: [SCIM]
      summary: Not supported
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      responses:
        '501': {$ref: '#/components/responses/SCIMError'}
        default: {$ref: '#/components/responses/SCIMError'}
    patch:
      operationId: scimPatchMe
      tags: [SCIM]
      summary: Not supported
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      responses:
        '501': {$ref: '#/components/responses/SCIMError'}
        default: {$ref: '#/components/responses/SCIMError'}
    delete:
      operationId: scimDeleteMe
      tags: [SCIM]
      summary: Not supported
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      responses:
        '501': {$ref: '#/components/responses/SCIMError'}
        default: {$ref: '#/components/responses/SCIMError'}
  /scim/v2/Users:
    get:
      operationId: scimListUsers
      tags: [SCIM]
      summary: List the source's users
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      parameters:
        - $ref: '#/components/parameters/SCIMFilter'
        - $ref: '#/components/parameters/SCIMStartIndex'
        - $ref: '#/components/parameters/SCIMCount'
        - $ref: '#/components/parameters/SCIMAttributes'
        - $ref: '#/components/parameters/SCIMExcludedAttributes'
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        default: {$ref: '#/components/responses/SCIMError'}
    post:
      operationId: scimCreateUser
      tags: [SCIM]
      summary: Create a user
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      parameters:
        - $ref: '#/components/parameters/SCIMAttributes'
        - $ref: '#/components/parameters/SCIMExcludedAttributes'
      requestBody:
        required: true
        content:
          application/scim+json: {schema: {type: object}}
          application/json: {schema: {type: object}}
      responses:
        '201': {$ref: '#/components/responses/SCIMMessage'}
        default: {$ref: '#/components/responses/SCIMError'}
  /scim/v2/Users/.search:
    post:
      operationId: scimSearchUsers
      tags: [SCIM]
      summary: Search the source's users
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      requestBody:
        required: true
        content:
          application/scim+json: {schema: {type: object}}
          application/json: {schema: {type: object}}
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        default: {$ref: '#/components/responses/SCIMError'}
  /scim/v2/Users/{id}:
    get:
      operationId: scimGetUser
      tags: [SCIM]
      summary: Get a user
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      parameters:
        - $ref: '#/components/parameters/SCIMId'
        - $ref: '#/components/parameters/SCIMAttributes'
        - $ref: '#/components/parameters/SCIMExcludedAttributes'
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        '304': {description: It has the version in If-None-Match}
        default: {$ref: '#/components/responses/SCIMError'}
    put:
      operationId: scimReplaceUser
      tags: [SCIM]
      summary: Replace a user
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      parameters:
        - $ref: '#/components/parameters/SCIMId'
        - $ref: '#/components/parameters/SCIMAttributes'
        - $ref: '#/components/parameters/SCIMExcludedAttributes'
        - $ref: '#/components/parameters/SCIMWait'
        - $ref: '#/components/parameters/SCIMTimeout'
      requestBody:
        required: true
        content:
          application/scim+json: {schema: {type: object}}
          application/json: {schema: {type: object}}
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        default: {$ref: '#/components/responses/SCIMError'}
    patch:
      operationId: scimPatchUser
      tags: [SCIM]
      summary: Change a user
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      parameters:
        - $ref: '#/components/parameters/SCIMId'
        - $ref: '#/components/parameters/SCIMAttributes'
        - $ref: '#/components/parameters/SCIMExcludedAttributes'
        - $ref: '#/components/parameters/SCIMWait'
        - $ref: '#/components/parameters/SCIMTimeout'
      requestBody:
        required: true
        content:
          application/scim+json: {schema: {type: object}}
          application/json: {schema: {type: object}}
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        default: {$ref: '#/components/responses/SCIMError'}
    delete:
      operationId: scimDeleteUser
      tags: [SCIM]
      summary: Delete a user
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      parameters:
        - $ref: '#/components/parameters/SCIMId'
        - $ref: '#/components/parameters/SCIMWait'
        - $ref: '#/components/parameters/SCIMTimeout'
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        '204': {description: Deleted}
        default: {$ref: '#/components/responses/SCIMError'}
  /scim/v2/Groups:
    get:
      operationId: scimListGroups
      tags: [SCIM]
      summary: List the source's groups
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      parameters:
        - $ref: '#/components/parameters/SCIMFilter'
        - $ref: '#/components/parameters/SCIMStartIndex'
        - $ref: '#/components/parameters/SCIMCount'
        - $ref: '#/components/parameters/SCIMAttributes'
        - $ref: '#/components/parameters/SCIMExcludedAttributes'
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        default: {$ref: '#/components/responses/SCIMError'}
    post:
      operationId: scimCreateGroup
      tags: [SCIM]
      summary: Create a group
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      parameters:
        - $ref: '#/components/parameters/SCIMAttributes'
        - $ref: '#/components/parameters/SCIMExcludedAttributes'
      requestBody:
        required: true
        content:
          application/scim+json: {schema: {type: object}}
          application/json: {schema: {type: object}}
      responses:
        '201': {$ref: '#/components/responses/SCIMMessage'}
        default: {$ref: '#/components/responses/SCIMError'}
  /scim/v2/Groups/.search:
    post:
      operationId: scimSearchGroups
      tags: [SCIM]
      summary: Search the source's groups
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      requestBody:
        required: true
        content:
          application/scim+json: {schema: {type: object}}
          application/json: {schema: {type: object}}
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        default: {$ref: '#/components/responses/SCIMError'}
  /scim/v2/Groups/{id}:
    get:
      operationId: scimGetGroup
      tags: [SCIM]
      summary: Get a group
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      parameters:
        - $ref: '#/components/parameters/SCIMId'
        - $ref: '#/components/parameters/SCIMAttributes'
        - $ref: '#/components/parameters/SCIMExcludedAttributes'
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        '304': {description: It has the version in If-None-Match}
        default: {$ref: '#/components/responses/SCIMError'}
    put:
      operationId: scimReplaceGroup
      tags: [SCIM]
      summary: Replace a group
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      parameters:
        - $ref: '#/components/parameters/SCIMId'
        - $ref: '#/components/parameters/SCIMAttributes'
        - $ref: '#/components/parameters/SCIMExcludedAttributes'
        - $ref: '#/components/parameters/SCIMWait'
        - $ref: '#/components/parameters/SCIMTimeout'
      requestBody:
        required: true
        content:
          application/scim+json: {schema: {type: object}}
          application/json: {schema: {type: object}}
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        default: {$ref: '#/components/responses/SCIMError'}
    patch:
      operationId: scimPatchGroup
      tags: [SCIM]
      summary: Change a group
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      parameters:
        - $ref: '#/components/parameters/SCIMId'
        - $ref: '#/components/parameters/SCIMAttributes'
        - $ref: '#/components/parameters/SCIMExcludedAttributes'
        - $ref: '#/components/parameters/SCIMWait'
        - $ref: '#/components/parameters/SCIMTimeout'
      requestBody:
        required: true
        content:
          application/scim+json: {schema: {type: object}}
          application/json: {schema: {type: object}}
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        default: {$ref: '#/components/responses/SCIMError'}
    delete:
      operationId: scimDeleteGroup
      tags: [SCIM]
      summary: Delete a group
      x-keyraft-tenanted: true
      security: [{scimToken: []}]
      parameters:
        - $ref: '#/components/parameters/SCIMId'
        - $ref: '#/components/parameters/SCIMWait'
        - $ref: '#/components/parameters/SCIMTimeout'
      responses:
        '200': {$ref: '#/components/responses/SCIMMessage'}
        '204': {description: Deleted}
        default: {$ref: '#/components/responses/SCIMError'}
  /admin/v1/plans:
    post:
      operationId: createPlan
      tags: [Plans]
      summary: Add a plan
      description: A plan limits nobody until an API offers it. Only administrators write plans, and API developers can read them.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/PlanMembers'}
      responses:
        '201':
          description: Added
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Plan'}
        <<: *create-problems
    get:
      operationId: listPlans
      tags: [Plans]
      summary: List plans by name
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PlanList'}
        <<: *read-problems
  /admin/v1/plans/{id}:
    get:
      operationId: getPlan
      tags: [Plans]
      summary: Get a plan
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The plan
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Plan'}
        <<: *read-problems
    put:
      operationId: replacePlan
      tags: [Plans]
      summary: Replace a plan
      description: |-
        Omitted fields are reset to their defaults. The name does not change. The new limits apply at once, to what is already counted.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/PlanMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Plan'}
        <<: *update-problems
    patch:
      operationId: patchPlan
      tags: [Plans]
      summary: Update fields of a plan (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field to its default.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Plan'}
        <<: *update-problems
    delete:
      operationId: deletePlan
      tags: [Plans]
      summary: Delete a plan that no API offers
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/subscriptions/{id}/reset:
    post:
      operationId: resetSubscriptionCount
      tags: [Plans]
      summary: Give an active subscription its whole rate, quota and budget again
      description: Its usage stays. The call waits up to two seconds for the gateways.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204':
          description: Reset
          headers: *request-id
        <<: *action-problems
  /admin/v1/subscriptions/{id}/usage:
    get:
      operationId: getSubscriptionUsage
      tags: [Plans]
      summary: Get a subscription's usage, and what is left of its limits
      description: The figures include the gateways' latest reports, which are about a second old at most.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/UsageBy'
        - $ref: '#/components/parameters/UsageKeyType'
      responses:
        '200':
          description: The usage
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SubscriptionUsage'}
        <<: *read-problems
  /admin/v1/apis/{id}/usage:
    get:
      operationId: getAPIUsage
      tags: [Plans]
      summary: Get an API's usage, in sum and by subscriber
      description: The figures include the gateways' latest reports, which are about a second old at most.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/UsageBy'
        - $ref: '#/components/parameters/UsageKeyType'
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 10000, default: 100}, description: The most subscribers to list}
      responses:
        '200':
          description: The usage
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/APIUsage'}
        <<: *read-problems
  /admin/v1/usage:
    get:
      operationId: listRecentUsage
      tags: [Plans]
      summary: List the APIs that were called in the last 24 hours, by name
      description: An API developer gets only her own. The figures are up to ten seconds old. A page may be short or empty.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RecentUsageList'}
        <<: *read-problems
  /admin/v1/apis/{id}/statement:
    get:
      operationId: getAPIStatement
      tags: [Plans]
      summary: Get one month of an API's usage as CSV, with a row for each subscriber and key type
      description: |-
        It includes those who have left. The columns are `month`, `api`, `name`, `owner`, `plan`, `key_type`, `served`, `failed`,
        `refused`, `throttled`, `application`, `owner_id`, `shared_by`, `client_id` and `key_manager`. In a month with model tokens,
        columns for them follow.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - {name: month, in: query, required: true, schema: {type: string}, description: 'One of the last 24 months of UTC, such as `2027-01`'}
      responses:
        '200':
          description: The statement, with the names of its columns in the first line
          headers: *no-store
          content:
            text/csv:
              schema: {type: string}
        <<: *read-problems

  /admin/v1/cross-app-rules:
    post:
      operationId: createCrossAppRule
      tags: [Cross-app access]
      summary: Add a cross-app rule
      description: |-
        The rule lets a client exchange a user's ID token or refresh token for an ID-JAG, which is an assertion for
        another authorization server. Without a rule, no client gets an ID-JAG.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/CrossAppRuleMembers'}
      responses:
        '201':
          description: Added
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CrossAppRule'}
        <<: *create-problems
    get:
      operationId: listCrossAppRules
      tags: [Cross-app access]
      summary: List cross-app rules by name
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CrossAppRuleList'}
        <<: *read-problems
  /admin/v1/cross-app-rules/{id}:
    get:
      operationId: getCrossAppRule
      tags: [Cross-app access]
      summary: Get a cross-app rule
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The cross-app rule
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CrossAppRule'}
        <<: *read-problems
    put:
      operationId: replaceCrossAppRule
      tags: [Cross-app access]
      summary: Replace a cross-app rule
      description: |-
        Omitted fields are reset to their defaults, except `enabled`. The name does not change.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/CrossAppRuleMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CrossAppRule'}
        <<: *update-problems
    patch:
      operationId: patchCrossAppRule
      tags: [Cross-app access]
      summary: Update fields of a cross-app rule (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field other than `enabled` to its default.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CrossAppRule'}
        <<: *update-problems
    delete:
      operationId: deleteCrossAppRule
      tags: [Cross-app access]
      summary: Delete a cross-app rule
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/webhooks:
    post:
      operationId: createWebhook
      tags: [Webhooks]
      summary: Add a webhook
      description: |-
        The webhook gets the tenant's audit events from now on, in order and at least once, signed as in Standard Webhooks.
        If the request has no `secret`, the response shows a generated one, once.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WebhookMembers'}
      responses:
        '201':
          description: Added
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Webhook'}
        <<: *create-problems
    get:
      operationId: listWebhooks
      tags: [Webhooks]
      summary: List webhooks by name
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WebhookList'}
        <<: *read-problems
  /admin/v1/webhooks/{id}:
    get:
      operationId: getWebhook
      tags: [Webhooks]
      summary: Get a webhook
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The webhook
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Webhook'}
        <<: *read-problems
    put:
      operationId: replaceWebhook
      tags: [Webhooks]
      summary: Replace a webhook
      description: |-
        Omitted fields are reset to their defaults, except `enabled`. The name does not change, and the secret stays unless one is given.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WebhookMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Webhook'}
        <<: *update-problems
    patch:
      operationId: patchWebhook
      tags: [Webhooks]
      summary: Update fields of a webhook (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field other than `enabled` to its default.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Webhook'}
        <<: *update-problems
    delete:
      operationId: deleteWebhook
      tags: [Webhooks]
      summary: Delete a webhook
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/webhooks/{id}/secret:
    post:
      operationId: rotateWebhookSecret
      tags: [Webhooks]
      summary: Give a webhook a new secret
      description: Until the previous secret ends, each request is signed with both.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WebhookRotation'}
      responses:
        '200':
          description: Replaced
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WebhookSecret'}
        <<: *create-problems
  /admin/v1/webhooks/{id}/replay:
    post:
      operationId: replayWebhook
      tags: [Webhooks]
      summary: Send a webhook's events again, or skip some
      description: The webhook goes on from the given point of the audit log, without waiting for its next attempt.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WebhookReplay'}
      responses:
        '200':
          description: The status at the new position
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WebhookStatus'}
        <<: *create-problems
  /admin/v1/webhooks/{id}/test:
    post:
      operationId: testWebhook
      tags: [Webhooks]
      summary: Send a test event to a webhook
      description: The node sends one event of the type `webhook.test`, also if the webhook is disabled or other events are waiting.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
      responses:
        '200':
          description: The outcome
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WebhookTest'}
        <<: *create-problems
  /admin/v1/ownerships:
    post:
      operationId: createOwnership
      tags: [Configuration files]
      summary: Add an ownership record
      description: |-
        `keyraft apply` writes one record for each object that a folder of files manages. The server never acts on
        the record. The scope `keyraft:apis` is sufficient for the records of one's own APIs, scopes and subscriptions.
        Those of gateways and global key managers need an operator.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/OwnershipMembers'}
      responses:
        '201':
          description: Added
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Ownership'}
        <<: *create-problems
    get:
      operationId: listOwnerships
      tags: [Configuration files]
      summary: List ownership records
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OwnershipList'}
        <<: *read-problems
  /admin/v1/ownerships/{id}:
    get:
      operationId: getOwnership
      tags: [Configuration files]
      summary: Get an ownership record
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The ownership record
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Ownership'}
        <<: *read-problems
    patch:
      operationId: patchOwnership
      tags: [Configuration files]
      summary: Update fields of an ownership record (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field to its default.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Ownership'}
        <<: *update-problems
    delete:
      operationId: deleteOwnership
      tags: [Configuration files]
      summary: Delete an ownership record
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/roles:
    post:
      operationId: createRole
      tags: [Scopes]
      summary: Register a role
      description: |-
        Any roles or scopes that the request refers to must already be registered.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RoleMembers'}
      responses:
        '201':
          description: Registered
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Role'}
        <<: *create-problems
    get:
      operationId: listRoles
      tags: [Scopes]
      summary: List roles by name
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RoleList'}
        <<: *read-problems
  /admin/v1/roles/{id}:
    get:
      operationId: getRole
      tags: [Scopes]
      summary: Get a role
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The role
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Role'}
        <<: *read-problems
    put:
      operationId: replaceRole
      tags: [Scopes]
      summary: Replace a role
      description: |-
        Omitted fields are reset to their defaults. The name does not change.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RoleMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Role'}
        <<: *update-problems
    patch:
      operationId: patchRole
      tags: [Scopes]
      summary: Update fields of a role (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field to its default.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Role'}
        <<: *update-problems
    delete:
      operationId: deleteRole
      tags: [Scopes]
      summary: Delete a role
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
        - {name: force, in: query, description: Delete the role even if a scope or group refers to it. Such a scope stays restricted, schema: {type: boolean}}
      responses:
        '200': {$ref: '#/components/responses/AccessChanged'}
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/groups:
    post:
      operationId: createGroup
      tags: [Scopes]
      summary: Register a group
      description: |-
        Any roles or scopes that the request refers to must already be registered.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/GroupMembers'}
      responses:
        '201':
          description: Registered
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Group'}
        <<: *create-problems
    get:
      operationId: listGroups
      tags: [Scopes]
      summary: List groups by name
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GroupList'}
        <<: *read-problems
  /admin/v1/groups/{id}:
    get:
      operationId: getGroup
      tags: [Scopes]
      summary: Get a group
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The group
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Group'}
        <<: *read-problems
    put:
      operationId: replaceGroup
      tags: [Scopes]
      summary: Replace a group
      description: |-
        Omitted fields are reset to their defaults. The name does not change.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
        - $ref: '#/components/parameters/ConfirmLockout'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/GroupMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Group'}
        <<: *update-problems
    patch:
      operationId: patchGroup
      tags: [Scopes]
      summary: Update fields of a group (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field to its default.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
        - $ref: '#/components/parameters/ConfirmLockout'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/RegistryPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Group'}
        <<: *update-problems
    delete:
      operationId: deleteGroup
      tags: [Scopes]
      summary: Delete a group
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
        - $ref: '#/components/parameters/ConfirmLockout'
      responses:
        '200': {$ref: '#/components/responses/AccessChanged'}
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/audit:
    get:
      operationId: listAudit
      tags: [Audit]
      summary: List audit log entries, newest first
      description: |-
        Under `/t/{tenant}`, returns the log of that tenant. At the root, returns the log of the cluster and of the
        tenant `default`. One request reads about 20,000 rows at most, so a page may be short or empty. Continue with
        `next_cursor`.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - {name: since, in: query, description: 'Earliest time, in seconds since 1970 or in RFC 3339 format', schema: {type: string}}
        - {name: until, in: query, description: 'Latest time, in the same format as `since`', schema: {type: string}}
        - {name: actor, in: query, description: Any part of the actor's name, schema: {type: string}}
        - {name: hide_logins, in: query, description: Leaves out accepted and refused sign-ins, schema: {type: boolean}}
        - {name: action, in: query, schema: {type: string}}
        - {name: kind, in: query, schema: {type: string}}
        - {name: target, in: query, schema: {type: string}}
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AuditList'}
        <<: *read-problems
  /admin/v1/audit/export:
    get:
      operationId: exportAudit
      tags: [Audit]
      summary: Export all or matching audit log entries, oldest first, one per line
      description: |-
        `hash` is the SHA-256 of the line without that field. `prev` is the hash of the previous row.
        `keyraft audit verify` needs the whole log, because filtered rows do not form a hash chain.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - {name: since, in: query, description: 'Earliest time, in seconds since 1970 or in RFC 3339 format', schema: {type: string}}
        - {name: until, in: query, description: 'Latest time, in the same format as `since`', schema: {type: string}}
        - {name: actor, in: query, description: Any part of the actor's name, schema: {type: string}}
        - {name: hide_logins, in: query, description: Leaves out accepted and refused sign-ins, schema: {type: boolean}}
        - {name: action, in: query, schema: {type: string}}
        - {name: kind, in: query, schema: {type: string}}
        - {name: target, in: query, schema: {type: string}}
      responses:
        '200':
          description: JSON objects, one per line
          headers: *request-id
          content:
            application/x-ndjson:
              schema: {type: string}
        <<: *read-problems
        '429': {$ref: '#/components/responses/P429'}
  /admin/v1/audit/feed:
    get:
      operationId: readAuditFeed
      tags: [Audit]
      summary: Follow a tenant's audit log from a position, oldest first
      description: Send each response's `position` as the next `after`, to any node.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters: &audit-feed-parameters
        - {name: after, in: query, description: '`start` (the default), `now`, or a position from this feed', schema: {type: string}}
        - {name: wait, in: query, description: 'How long to wait if there is no row yet, such as `30s`. The default is 0, and a node waits a minute at most', schema: {type: string}}
        - $ref: '#/components/parameters/Limit'
        - {name: since, in: query, description: 'Earliest time, in seconds since 1970 or in RFC 3339 format', schema: {type: string}}
        - {name: until, in: query, description: 'Latest time, in the same format as `since`', schema: {type: string}}
        - {name: actor, in: query, description: Any part of the actor's name, schema: {type: string}}
        - {name: hide_logins, in: query, description: Leaves out accepted and refused sign-ins, schema: {type: boolean}}
        - {name: action, in: query, schema: {type: string}}
        - {name: kind, in: query, schema: {type: string}}
        - {name: target, in: query, schema: {type: string}}
      responses: &audit-feed-responses
        '200':
          description: The rows after the position, if any
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AuditFeed'}
        <<: *read-problems
        '410':
          description: '`position_expired`: rows after the position are past their retention. `position_unknown`: it belongs to another log'
          headers: *request-id
          content:
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
  /admin/v1/cluster/audit/feed:
    get:
      operationId: readClusterAuditFeed
      tags: [Audit]
      summary: Follow the audit logs of all tenants from a position, oldest first
      description: Works like `/admin/v1/audit/feed`, with positions of its own.
      security: [{adminToken: []}]
      parameters: *audit-feed-parameters
      responses: *audit-feed-responses
  /admin/v1/admin-tokens:
    post:
      operationId: createOperatorToken
      tags: [Tenants]
      summary: Create a cluster admin token
      description: |-
        The token allows every operation in every tenant, unless it is `backup_only`.
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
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
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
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
        - $ref: '#/components/parameters/IdempotencyKey'
        - {name: token, in: path, required: true, schema: {type: string, minLength: 1}, description: ID of the item to remove}
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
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
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - $ref: '#/components/parameters/Consistency'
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
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TenantCreation'}
      responses:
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
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/Consistency'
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
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/ConfirmOperatorLockout'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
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
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/ConfirmOperatorLockout'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/ListAccessChanges'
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
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - {name: force, in: query, schema: {type: boolean}, description: Also delete all data in the tenant}
        - {name: abandon, in: query, schema: {type: boolean}, description: Leave clients at third-party key managers that do not respond}
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
      responses:
        '200':
          description: With `wait`, deletion has started, and the receipt says who may still accept the tenant's tokens
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Revocation'}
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
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/ConfirmOperatorLockout'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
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
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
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
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IdempotencyKey'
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
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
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
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IdempotencyKey'
        - {name: token, in: path, required: true, schema: {type: string, minLength: 1}, description: ID of the item to remove}
      responses:
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *action-problems
  /admin/v1/cluster/status:
    get:
      operationId: clusterStatus
      tags: [Cluster]
      summary: Get the status of this node
      description: |-
        Works without a leader.
      security: [{adminToken: []}]
      responses:
        '200':
          description: The node's status
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Status'}
        <<: *read-problems
  /admin/v1/cluster/metrics:
    get:
      operationId: clusterFigures
      tags: [Cluster]
      summary: Stream live cluster metrics
      description: |-
        Sends one server-sent event per second, each with a `ClusterMetrics` object as JSON. Works without a leader.
        Reconnect when the stream ends. If this node stops sending, use another node: every node reports on the whole
        cluster.
      security: [{adminToken: []}]
      parameters:
        - {name: events, in: query, description: Number of events to send, schema: {type: integer, minimum: 1, maximum: 60, default: 15}}
      responses:
        '200':
          description: The events
          headers: *no-store
          content:
            text/event-stream: {schema: {type: string}}
        <<: *read-problems
        '429': {$ref: '#/components/responses/P429'}
  /admin/v1/cluster/passes:
    post:
      operationId: makePass
      tags: [Cluster]
      summary: Create a pass for reading cluster metrics from any node
      description: |-
        A pass is a short-lived token for a dashboard, so that the dashboard does not need the admin token. It is valid
        only for `POST /admin/v1/cluster/watch`. It expires after 15 minutes, or earlier if the admin token that created
        it becomes invalid. Works without a leader.
      security: [{adminToken: []}]
      responses:
        '201':
          description: The pass
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Pass'}
        <<: *read-problems
        '413': {$ref: '#/components/responses/P413'}
  /admin/v1/cluster/watch:
    post:
      operationId: watchCluster
      tags: [Cluster]
      summary: Stream live cluster metrics with a pass
      description: |-
        Sends 15 events in the format of `GET /admin/v1/cluster/metrics`. Cross-origin requests (CORS) are allowed only
        from the issuer's origin and the nodes' API addresses.
      security: [{}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [pass]
              properties:
                pass: {type: string}
      responses:
        '200':
          description: The events
          headers: *no-store
          content:
            text/event-stream: {schema: {type: string}}
        <<: *problems
        '413': {$ref: '#/components/responses/P413'}
        '429': {$ref: '#/components/responses/P429'}
  /admin/v1/cluster/members:
    get:
      operationId: listMembers
      tags: [Cluster]
      summary: List the nodes of the cluster
      description: |-
        Works without a leader. The server queries all nodes in parallel, with a timeout of one second.
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/MemberList'}
        <<: *read-problems
    post:
      operationId: admitMember
      tags: [Cluster]
      summary: Allow a node to join
      description: |-
        Returns a join token and the command that starts the new node. The node then joins by itself, with its own key.
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AdmitRequest'}
      responses:
        '201':
          description: The token, shown only once
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/JoinToken'}
        <<: *create-problems
  /admin/v1/cluster/members/{id}:
    delete:
      operationId: removeMember
      tags: [Cluster]
      summary: Remove a node permanently
      description: |-
        If the node is the leader, it transfers leadership first. Unless forced, the request is rejected if the
        remaining reachable voters would not be a majority.
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/Force'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204':
          description: Removed
          headers: *no-store
        <<: *read-problems
        '409': {$ref: '#/components/responses/P409'}
  /admin/v1/cluster/members/{id}/promote:
    post:
      operationId: promoteMember
      tags: [Cluster]
      summary: Promote a non-voter to a voter
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: The node is a voter
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Empty'}
        <<: *read-problems
        '409': {$ref: '#/components/responses/P409'}
  /admin/v1/cluster/transfer-leader:
    post:
      operationId: transferLeader
      tags: [Cluster]
      summary: Transfer leadership
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TransferRequest'}
      responses:
        '200':
          description: Leadership was transferred
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Empty'}
        <<: *body-problems
        '409': {$ref: '#/components/responses/P409'}
  /admin/v1/cluster/reset-clock:
    post:
      operationId: resetClock
      tags: [Cluster]
      summary: Set the cluster time back
      description: >-
        Sets the cluster time back to the time on which a majority of the voters agrees. All tokens, API keys and
        sessions of every tenant end, and so do join tokens, initial access tokens and the admin tokens that have an
        expiry. The response is 409 `clock_right` if the cluster time is not ahead, and nothing changes.
        This call works while the nodes reject other requests because the cluster time is ahead.
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Empty'}
      responses:
        '200':
          description: The cluster time was set back
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Empty'}
        <<: *problems
        '409': {$ref: '#/components/responses/P409'}
        '413': {$ref: '#/components/responses/P413'}
        '415': {$ref: '#/components/responses/P415'}
  /admin/v1/cluster/join-tokens:
    post:
      operationId: createJoinToken
      tags: [Cluster]
      summary: Create a single-use join token for one node
      description: |-
        It ends early if this request's token is revoked, an admin token of the cluster is deleted, or the CA or the key
        `hash` is rotated. If the caller's token ends during the request, the answer is 403 `forbidden` and none is created.
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/JoinTokenRequest'}
      responses:
        '201':
          description: The token, shown only once
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/JoinToken'}
        <<: *create-problems
  /admin/v1/cluster/checksum:
    get:
      operationId: checksum
      tags: [Cluster]
      summary: Get the checksum of all tables on this node
      description: |-
        Nodes with the same applied index have the same checksum.
      security: [{adminToken: []}]
      responses:
        '200':
          description: The checksum
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Checksum'}
        <<: *read-problems
  /admin/v1/cluster/keys:
    get:
      operationId: listClusterKeys
      tags: [Cluster]
      summary: List the versions of the cluster keys
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
      responses:
        '200':
          description: One page of the list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClusterKeyList'}
        <<: *read-problems
  /admin/v1/cluster/keys/{name}/rotate:
    post:
      operationId: rotateClusterKey
      tags: [Cluster]
      summary: Rotate a cluster key
      description: |-
        Values created with earlier versions stay valid until they expire. Use `emergency` if a key other than `ca`
        has leaked. For `code` and `tag`, it ends all sessions, tokens and API keys that Keyraft has issued, in every tenant;
        for `nonce`, nonces; and for `hash`, cursors and the positions of gateways.

        A rotation of `ca` ends all join tokens and goes on in the background. Once the old version is listed as `retired`,
        every node refuses its certificates. The answer is 409 while a rotation is running or a member does not answer.
      security: [{adminToken: []}]
      parameters:
        - {name: name, in: path, required: true, schema: {type: string}, description: '`hash`, `tag`, `code`, `nonce` or `ca`'}
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: false
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                emergency: {type: boolean}
      responses:
        '200':
          description: The new version
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClusterKey'}
        <<: *body-problems
        '409': {$ref: '#/components/responses/P409'}
  /admin/v1/cluster/sealing-keys:
    get:
      operationId: listSealingKeys
      tags: [Cluster]
      summary: List the sealing keys, and whether each is still needed
      description: |-
        The node asks every member. It lists a key as `unused` only if all have answered, and no row of any table is
        encrypted with the key. For that it reads its whole store.
      security: [{adminToken: []}]
      responses:
        '200':
          description: The keys, the active one first
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SealingKeyList'}
        <<: *read-problems
  /admin/v1/cluster/sealing-keys/reseal:
    post:
      operationId: resealKeys
      tags: [Cluster]
      summary: Encrypt everything anew with the nodes' first sealing key
      description: |-
        Each node then takes a snapshot and encrypts its own key anew, for which the call waits up to 30 seconds. A
        repeated call goes on where the last one stopped. The answer is 409 if a member does not answer, or encrypts
        with another key.
      security: [{adminToken: []}]
      responses:
        '200':
          description: The sealing keys afterwards
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SealingKeyList'}
        <<: *body-problems
        '409': {$ref: '#/components/responses/P409'}
  /admin/v1/cluster/gossip-keys/rotate:
    post:
      operationId: rotateGossipKeys
      tags: [Cluster]
      summary: Rotate the gossip key of a pool
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RotateGossipRequest'}
      responses:
        '200':
          description: The pools whose keys were rotated
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RotatedGossip'}
        <<: *body-problems
        '409': {$ref: '#/components/responses/P409'}
  /admin/v1/expiring:
    get:
      operationId: listExpiring
      tags: [Keys]
      summary: List what expires soon in the tenant, or has expired in the last week
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - {name: within, in: query, description: 'How far to look ahead, such as 90d or 12h. The default is 30 days', schema: {type: string}}
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ExpiringList'}
        <<: *read-problems
  /admin/v1/cluster/expiring:
    get:
      operationId: listAllExpiring
      tags: [Cluster]
      summary: List what expires soon in all tenants and at all nodes
      security: [{adminToken: []}]
      parameters:
        - {name: within, in: query, description: 'How far to look ahead, such as 90d or 12h. The default is 30 days', schema: {type: string}}
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ExpiringList'}
        <<: *read-problems
  /admin/v1/cluster/log-level:
    get:
      operationId: getLogLevel
      tags: [Cluster]
      summary: Get the log level of each node
      security: [{adminToken: []}]
      responses:
        '200':
          description: The levels
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/LogLevels'}
        <<: *read-problems
    post:
      operationId: setLogLevel
      tags: [Cluster]
      summary: Change the log level of all nodes for a while
      description: The default for `ttl` is one hour. The levels `debug` and `info` need no quorum.
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/LogLevelRequest'}
      responses:
        '200':
          description: The levels
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/LogLevels'}
        <<: *body-problems
  /admin/v1/cluster/backups:
    post:
      operationId: confirmBackup
      tags: [Cluster]
      summary: Record that a snapshot was stored and verified
      description: Only then does a downloaded snapshot count as a backup. A backup-only token is enough.
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/BackupConfirmation'}
      responses:
        '204':
          description: Recorded
          headers: *request-id
        <<: *body-problems
        '409': {$ref: '#/components/responses/P409'}
  /admin/v1/cluster/snapshot:
    get:
      operationId: saveSnapshot
      tags: [Cluster]
      summary: Download a snapshot of the cluster
      description: |-
        The stream ends with a count and a checksum. The cluster continues to accept writes during the download.
      security: [{adminToken: []}]
      responses:
        '200':
          description: The snapshot
          headers: *request-id
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
        <<: *read-problems
        '429': {$ref: '#/components/responses/P429'}
    post:
      operationId: restoreSnapshot
      tags: [Cluster]
      summary: Restore the cluster from a snapshot
      description: |-
        The server verifies the whole snapshot before it changes anything. Either all nodes restore it or none do. The
        state becomes the snapshot's, the epoch changes, and all earlier sessions and tokens end. API keys go on.
        Revocations, blocks, disabled states, secrets and the roles and groups that a user has lost never go back.
        `exact` shortens that list to the revocations. Read the answer of a `dry_run` first, which changes nothing.

        The leader first saves a safety backup, and answers 503 `safety_backup_failed` if it cannot. `foreign` allows a
        snapshot from another cluster, unless the two have gone separate ways since an earlier restore.

        Nothing is restored if the caller's token ends first. The answer is 401 if it ends during the upload, and 403
        `forbidden` if it ends after that.
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Foreign'
        - {name: exact, in: query, schema: {type: string, enum: ['true', 'false']}}
        - {name: dry_run, in: query, schema: {type: string, enum: ['true', 'false']}}
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        '200':
          description: Restored
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Restored'}
        <<: *action-problems
        '415': {$ref: '#/components/responses/P415'}
  /devportal/v1/bin:
    get:
      operationId: listDeletedApplications
      tags: [Applications]
      summary: List deleted applications
      description: A developer sees only those that she has deleted herself.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - {name: kind, in: query, description: Only records of this kind, schema: {type: string, enum: [application]}}
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
      responses:
        '200':
          description: One page of the list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/DeletedRecordList'}
        <<: *read-problems
  /devportal/v1/applications:
    post:
      operationId: createApplication
      tags: [Applications]
      summary: Create an application
      description: |-
        The application belongs to the user of the presented token, or to the tenant's administrators. An agent cannot
        own one, and gets 403. Each tenant in `tenants` must accept it first (`POST …/{id}/accept`), unless a cluster
        operator shares it.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ApplicationMembers'}
      responses:
        '201':
          description: Created
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Application'}
        <<: *create-problems
        '429': {$ref: '#/components/responses/P429'}
    get:
      operationId: listApplications
      tags: [Applications]
      summary: List applications
      description: |-
        Developers see their own applications and the applications of their groups. Administrators see all applications
        of the tenant, followed by applications that other tenants share with it.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - {name: suspended, in: query, description: 'If true, only the suspended applications', schema: {type: boolean}}
      responses:
        '200':
          description: One page of the list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ApplicationList'}
        <<: *read-problems
  /devportal/v1/applications/{id}:
    get:
      operationId: getApplication
      tags: [Applications]
      summary: Get an application
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200':
          description: The requested object
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Application'}
        <<: *read-problems
    put:
      operationId: replaceApplication
      tags: [Applications]
      summary: Replace an application's settings
      description: Only its owner or an administrator can add a group.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ApplicationMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Application'}
        <<: *update-problems
        '429': {$ref: '#/components/responses/P429'}
    patch:
      operationId: changeApplication
      tags: [Applications]
      summary: Update fields of an application (RFC 7396)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ApplicationPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Application'}
        <<: *update-problems
        '429': {$ref: '#/components/responses/P429'}
    delete:
      operationId: deleteApplication
      tags: [Applications]
      summary: Delete an application with its keys
      description: |-
        The application's clients in Keyraft are deleted and their tokens are revoked immediately. Clients at
        unreachable key managers are deleted later, and their tokens are rejected in the meantime. If the caller
        administers a tenant that the application is shared with, the request only ends the sharing with that tenant.
        A developer gets 403 while the application has a client that an administrator has put there, and if it has no owner.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/Purge'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
      responses:
        '200': {$ref: '#/components/responses/AccessChanged'}
        '204': {$ref: '#/components/responses/Deleted'}
        <<: *delete-problems
        '429': {$ref: '#/components/responses/P429'}
  /devportal/v1/applications/{id}/undelete:
    post:
      operationId: undeleteApplication
      tags: [Applications]
      summary: Bring an application back from the bin, disabled
      description: |-
        It has its keys at the built-in key manager, its API keys, its subscriptions and its blocks. Its developers can enable it,
        unless an administrator had disabled it.
        Earlier tokens stay revoked. The answer is 404 if the caller has no such record in the bin, and 409 if another one is in its way.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: Undeleted
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Application'}
        <<: *action-problems
        '429': {$ref: '#/components/responses/P429'}
  /devportal/v1/applications/{id}/accept:
    post:
      operationId: acceptApplication
      tags: [Applications]
      summary: Accept an application that another tenant shares
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: Accepted
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Application'}
        <<: *delete-problems
        '429': {$ref: '#/components/responses/P429'}
  /devportal/v1/applications/{id}/key-managers:
    get:
      operationId: listApplicationKeyManagers
      tags: [Applications]
      summary: List the key managers where the caller can create keys
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OfferedKeyManagerList'}
        <<: *read-problems
  /devportal/v1/applications/{id}/keys:
    get:
      operationId: listApplicationKeys
      tags: [Applications]
      summary: List an application's keys
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ApplicationKeyList'}
        <<: *read-problems
    post:
      operationId: generateApplicationKey
      tags: [Applications]
      summary: Create a key (a client at a key manager)
      description: |-
        An application has one key per key manager and key type. Repeat the request to resume a failed or interrupted
        attempt. If the key manager fails, the problem document has its name and error message, and the key's `id`,
        `state` and `step`.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ApplicationKeyMembers'}
      responses:
        '201':
          description: Created. The secret is shown only once
          headers: *location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ApplicationKey'}
        '202':
          description: The key manager has not finished yet. Repeat the request to get the secret
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ApplicationKey'}
        <<: *create-problems
        '429': {$ref: '#/components/responses/P429'}
        '502': {$ref: '#/components/responses/P502'}
  /devportal/v1/applications/{id}/keys/preview:
    post:
      operationId: previewApplicationKey
      tags: [Applications]
      summary: Validate a key without creating it
      description: |-
        Accepts the same body as creating or updating a key, and changes nothing. For the built-in key manager, the
        response lists all problems. A third-party key manager is not contacted. Only its features and fields are
        checked, so it may still reject the key.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ApplicationKeyMembers'}
      responses:
        '200':
          description: The problems and warnings
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RegistrationPreview'}
        <<: *body-problems
        '409': {$ref: '#/components/responses/P409'}
  /devportal/v1/applications/{id}/map-keys:
    post:
      operationId: mapApplicationKey
      tags: [Applications]
      summary: Use an existing client at a key manager as a key
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/MapKeyMembers'}
      responses:
        '201':
          description: Mapped
          headers: *location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ApplicationKey'}
        <<: *create-problems
        '429': {$ref: '#/components/responses/P429'}
        '502': {$ref: '#/components/responses/P502'}
  /devportal/v1/applications/{id}/keys/{key}:
    get:
      operationId: getApplicationKey
      tags: [Applications]
      summary: Get an application key
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
      responses:
        '200':
          description: The requested object
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ApplicationKey'}
        <<: *read-problems
    put:
      operationId: replaceApplicationKey
      tags: [Applications]
      summary: Update a key in Keyraft and at its key manager
      description: |-
        Omitted lists keep their values. Fields omitted from `additional_properties` are reset to their defaults.
        A mapped key, or one at another key manager, keeps them if that whole member is omitted.
        At another key manager, taking away all scopes gets 400, because that server would keep them.
        If the key manager refuses or does not answer, the request fails and the key keeps its settings.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ApplicationKeyMembers'}
      responses:
        '200':
          description: Updated
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ApplicationKey'}
        <<: *create-problems
        '429': {$ref: '#/components/responses/P429'}
        '502': {$ref: '#/components/responses/P502'}
    delete:
      operationId: deleteApplicationKey
      tags: [Applications]
      summary: Delete a key and its client
      description: |-
        A mapped client is not deleted at its key manager. If an administrator has mapped it, a developer gets 403.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
      responses:
        '200': {$ref: '#/components/responses/AccessChanged'}
        '204':
          description: Deleted in Keyraft and at the key manager
          headers: *no-store
        '202':
          description: Deleted in Keyraft. The client is deleted when the key manager is reachable
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OwedDeletion'}
        <<: *action-problems
        '429': {$ref: '#/components/responses/P429'}
        '502': {$ref: '#/components/responses/P502'}
  /devportal/v1/applications/{id}/keys/{key}/regenerate-secret:
    post:
      operationId: regenerateApplicationSecret
      tags: [Applications]
      summary: Replace a key's secret
      description: |-
        Like an update of the key, it waits five seconds for another change to end, and then gets 409 with the code `in_progress`.

        With `leaked`, Keyraft tries the old secret at another key manager, and rotates a second time if it still works. Unless
        it has seen that secret stop working, `revocation` has an `error`, and its receipt is incomplete.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                leaked: {type: boolean, description: 'Also revokes the tokens that the key has got so far, and reports that in `revocation`'}
      responses:
        '200':
          description: The new secret, shown only once. It is missing if the key manager has not answered yet; then repeat the request
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ApplicationKey'}
        <<: *action-problems
        '429': {$ref: '#/components/responses/P429'}
        '502': {$ref: '#/components/responses/P502'}
  /devportal/v1/applications/{id}/keys/{key}/revoke:
    post:
      operationId: revokeApplicationKeyTokens
      tags: [Applications]
      summary: Revoke the tokens that a key has got so far
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
      responses:
        '200':
          description: Revoked
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KeyRevocation'}
        <<: *create-problems
        '429': {$ref: '#/components/responses/P429'}

  /devportal/v1/applications/{id}/keys/{key}/prepare:
    post:
      operationId: prepareApplicationKey
      tags: [Applications]
      summary: Give a key at another server the audiences and scopes that it lacks
      description: |-
        A new key and an approval do this by themselves, so call it when the key has `not_ready`. If something is still
        missing, the answer is 200 with `not_ready`. The secret stays as it is.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
      responses:
        '200':
          description: The key
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ApplicationKey'}
        <<: *action-problems
        '429': {$ref: '#/components/responses/P429'}
  /devportal/v1/applications/{id}/keys/{key}/clean-up:
    post:
      operationId: cleanUpApplicationKey
      tags: [Applications]
      summary: Clean up after an unfinished key creation
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204':
          description: The cleanup is complete
          headers: *no-store
        '202':
          description: The cleanup is pending because the key manager is unreachable
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OwedDeletion'}
        <<: *action-problems
        '429': {$ref: '#/components/responses/P429'}
        '502': {$ref: '#/components/responses/P502'}
  /devportal/v1/applications/{id}/keys/{key}/token:
    post:
      operationId: tryApplicationKey
      tags: [Applications]
      summary: Get a test token for a key
      description: The answer is 403 while the application is suspended.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TryKeyMembers'}
      responses:
        '200':
          description: A token
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TryKeyToken'}
        <<: *create-problems
        '429': {$ref: '#/components/responses/P429'}
        '502': {$ref: '#/components/responses/P502'}
  /devportal/v1/applications/{id}/keys/{key}/secrets:
    get:
      operationId: listApplicationSecrets
      tags: [Applications]
      summary: List a key's secrets
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
      responses:
        '200':
          description: The list, without the secret values
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ApplicationSecretList'}
        <<: *read-problems
        '409': {$ref: '#/components/responses/P409'}
        '502': {$ref: '#/components/responses/P502'}
    post:
      operationId: addApplicationSecret
      tags: [Applications]
      summary: Add a secret and keep the previous secret valid
      description: As for a client, the previous secret stays valid for `keep`, or else until the next rotation.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/NewSecretMembers'}
      responses:
        '201':
          description: The new secret, shown only once
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ApplicationKey'}
        <<: *action-problems
        '429': {$ref: '#/components/responses/P429'}
        '502': {$ref: '#/components/responses/P502'}
  /devportal/v1/applications/{id}/keys/{key}/secrets/{secret}:
    delete:
      operationId: deleteApplicationSecret
      tags: [Applications]
      summary: Revoke one of a key's secrets
      description: If the key's client has registered itself at Keyraft, its registration access token ends too.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
        - $ref: '#/components/parameters/SecretId'
        - {name: keep, in: query, description: 'Lets the previous secret stay valid for so long at most, in seconds or as in `10m`', schema: {type: string}}
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204':
          description: Revoked
          headers: *no-store
        <<: *action-problems
        '429': {$ref: '#/components/responses/P429'}
        '502': {$ref: '#/components/responses/P502'}
  /devportal/v1/apis:
    get:
      operationId: listCatalogue
      tags: [Applications]
      summary: List the APIs that the caller may use, with their scopes
      description: Developers see an API if its `visibility` includes them, and it accepts a key manager that they may use. A request without credentials gets the APIs with `public_docs`, or 401 if the tenant has none.
      x-keyraft-tenanted: true
      security: [{developer: []}, {}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
      responses:
        '200':
          description: One page of the list, sorted by name
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Catalogue'}
        <<: *read-problems
  /devportal/v1/apis/{id}:
    get:
      operationId: getCataloguePage
      tags: [Applications]
      summary: Get an API of the catalogue, with its description, contact and operations
      description: Fails with 404 if the catalogue does not show the API to the caller.
      x-keyraft-tenanted: true
      security: [{developer: []}, {}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
      responses:
        '200':
          description: The API
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CataloguePage'}
        <<: *read-problems
  /devportal/v1/apis/{id}/document:
    get:
      operationId: downloadAPIDocument
      tags: [Applications]
      summary: Download an API's OpenAPI document
      description: This is the last imported document, without its servers, its extensions for gateways, and the operations that gateways refuse to everybody. The API's address is its only server.
      x-keyraft-tenanted: true
      security: [{developer: []}, {}]
      parameters:
        - $ref: '#/components/parameters/RegistryName'
      responses:
        '200':
          description: The document, as an attachment
          headers:
            <<: *no-store
            Content-Disposition: {schema: {type: string}}
            Content-Security-Policy: {schema: {type: string}}
            X-Content-Type-Options: {schema: {type: string}}
          content:
            application/json:
              schema: {type: object, additionalProperties: true}
        <<: *read-problems
  /devportal/v1/applications/{id}/apis:
    get:
      operationId: listApplicationAPIs
      tags: [Applications]
      summary: List the APIs for which the application may have API keys
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OfferedAPIList'}
        <<: *read-problems
  /devportal/v1/applications/{id}/api-keys:
    get:
      operationId: listApplicationAPIKeys
      tags: [Applications]
      summary: List the application's API keys
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/APIKeyList'}
        <<: *read-problems
    post:
      operationId: createAPIKey
      tags: [Applications]
      summary: Create an API key
      description: The API key is shown only once. The server waits up to 2 s until the gateways have it. Fails with 403 if an API that it names does not admit the application, and with 409 while that is suspended.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/APIKeyRequest'}
      responses:
        '201':
          description: The key
          headers: *location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/NewAPIKey'}
        <<: *create-problems
        '429': {$ref: '#/components/responses/P429'}
  /devportal/v1/applications/{id}/api-keys/{key}:
    get:
      operationId: getAPIKey
      tags: [Applications]
      summary: Get an API key, without its text
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
      responses:
        '200':
          description: The key
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/APIKey'}
        <<: *read-problems
    delete:
      operationId: revokeAPIKey
      tags: [Applications]
      summary: Revoke an API key
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
      responses:
        '200':
          description: The receipt, if one was requested
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Revocation'}
        '204':
          description: Revoked
          headers: *request-id
        <<: *create-problems
        '429': {$ref: '#/components/responses/P429'}
  /devportal/v1/subscriptions:
    get:
      operationId: listApplicationSubscriptions
      tags: [Applications]
      summary: List an application's subscriptions
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - {name: application, in: query, required: true, schema: {type: string}}
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SubscriptionList'}
        <<: *read-problems
    post:
      operationId: subscribe
      tags: [Applications]
      summary: Ask for a subscription
      description: |-
        Self-service grants it at once, apart from `assigned_only` scopes. It waits for an approver if one has set this subscription's
        terms, or has blocked another application of the same owner at this API. A request takes nothing from what is granted.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [application, api]
              properties:
                application: {type: string, description: Its ID}
                api: {type: string}
                message: {type: string, maxLength: 2000, description: For the API's developer}
                key_type: {type: string, enum: [PRODUCTION, SANDBOX], description: 'The default is `PRODUCTION`, which covers sandbox keys too'}
                scopes: {type: array, maxItems: 1000, items: {type: string}, description: "Some of the API's scopes. By default, a new subscription is for all that are not `assigned_only`, and another keeps its own"}
      responses:
        '200':
          description: The application had one already
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Subscription'}
        '201':
          description: Created
          headers: *location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Subscription'}
        <<: *create-problems
        '429': {$ref: '#/components/responses/P429'}

  /devportal/v1/subscriptions/{id}/usage:
    get:
      operationId: getOwnSubscriptionUsage
      tags: [Applications]
      summary: Get the usage of an application's subscription, what is left of its limits, and why its latest calls were refused
      description: The figures include the gateways' latest reports, which are about a second old at most.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/UsageBy'
        - $ref: '#/components/parameters/UsageKeyType'
      responses:
        '200':
          description: The usage
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SubscriptionUsage'}
        <<: *read-problems
  /devportal/v1/subscriptions/{id}:
    get:
      operationId: getApplicationSubscription
      tags: [Applications]
      summary: Get a subscription of an application
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200':
          description: The subscription
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Subscription'}
        <<: *read-problems
    delete:
      operationId: unsubscribe
      tags: [Applications]
      summary: Give up a subscription, unless it is blocked
      description: |-
        It is also refused if a new one would undo an approver's choice of plan, keys or scopes, because the API needs no approval.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/DryRun'
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
      responses:
        '200':
          description: The receipt, if one was requested
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Revocation'}
        '204':
          description: Deleted
          headers: *request-id
        <<: *create-problems
        '429': {$ref: '#/components/responses/P429'}

  /devportal/v1/applications/{id}/api-keys/{key}/regenerate:
    post:
      operationId: regenerateAPIKey
      tags: [Applications]
      summary: Revoke an API key and create another with the same settings
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
        - $ref: '#/components/parameters/IdempotencyKey'
        - $ref: '#/components/parameters/WaitGateways'
        - $ref: '#/components/parameters/Timeout'
      responses:
        '200':
          description: The new API key, which has a new ID
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/NewAPIKey'}
        <<: *create-problems
        '429': {$ref: '#/components/responses/P429'}
  /api/am/devportal/v3/applications:
    get:
      operationId: listWSO2Applications
      tags: [Applications]
      summary: List applications (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - {name: query, in: query, description: 'A part of the name, with or without `name:` before it', schema: {type: string}}
        - {name: sortBy, in: query, description: Ignored. The list is sorted by name, schema: {type: string}}
        - {name: sortOrder, in: query, schema: {type: string, enum: [asc, desc]}}
        - {name: groupId, in: query, description: Ignored, schema: {type: string}}
        - {name: limit, in: query, schema: {type: integer, minimum: 0}}
        - {name: offset, in: query, schema: {type: integer, minimum: 0, maximum: 10000}}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2ApplicationList'}
        default: {$ref: '#/components/responses/WSO2Refused'}
    post:
      operationId: createWSO2Application
      tags: [Applications]
      summary: Create an application
      description: |-
        Works like `/devportal/v1/applications`, with the field names of WSO2's devportal v3. `throttlingPolicy` is
        accepted but has no effect. If the owner has an application of this name, the answer is 409.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2ApplicationMembers'}
      responses:
        '201':
          description: Success
          headers: *location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Application'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}:
    get:
      operationId: getWSO2Application
      tags: [Applications]
      summary: Get an application with its keys
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Application'}
        default: {$ref: '#/components/responses/WSO2Refused'}
    put:
      operationId: updateWSO2Application
      tags: [Applications]
      summary: Replace an application
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2ApplicationMembers'}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Application'}
        default: {$ref: '#/components/responses/WSO2Refused'}
    delete:
      operationId: deleteWSO2Application
      tags: [Applications]
      summary: Delete an application with its keys
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200':
          description: Deleted
          headers: *request-id
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/apis:
    get:
      operationId: listWSO2APIs
      tags: [Applications]
      summary: List the catalogue (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - {name: limit, in: query, schema: {type: integer, minimum: 0}}
        - {name: offset, in: query, schema: {type: integer, minimum: 0, maximum: 10000}}
        - {name: query, in: query, description: 'A part of the name, or terms such as `name:"Pizza" version:1`', schema: {type: string}}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {type: object, required: [count, list], properties: {count: {type: integer}, pagination: {type: object}, list: {type: array, items: {$ref: '#/components/schemas/WSO2API'}}}}
        default: {$ref: '#/components/responses/WSO2Refused'}

  /api/am/devportal/v3/apis/{id}:
    get:
      operationId: getWSO2API
      tags: [Applications]
      summary: Get an API of the catalogue (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2API'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/publisher/v4/apis:
    get:
      operationId: listWSO2PublishedAPIs
      tags: [Applications]
      summary: List the catalogue at the path of WSO2's publisher
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - {name: limit, in: query, schema: {type: integer, minimum: 0}}
        - {name: offset, in: query, schema: {type: integer, minimum: 0, maximum: 10000}}
        - {name: query, in: query, description: 'A part of the name, or terms such as `name:"Pizza" version:1`', schema: {type: string}}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {type: object, required: [count, list], properties: {count: {type: integer}, pagination: {type: object}, list: {type: array, items: {$ref: '#/components/schemas/WSO2API'}}}}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/publisher/v4/search:
    get:
      operationId: searchWSO2APIs
      tags: [Applications]
      summary: Search the catalogue at the path of WSO2's publisher
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - {name: limit, in: query, schema: {type: integer, minimum: 0}}
        - {name: offset, in: query, schema: {type: integer, minimum: 0, maximum: 10000}}
        - {name: query, in: query, description: 'A part of the name, or terms such as `name:"Pizza" version:1`', schema: {type: string}}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {type: object, required: [count, list], properties: {count: {type: integer}, pagination: {type: object}, list: {type: array, items: {$ref: '#/components/schemas/WSO2API'}}}}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/publisher/v4/apis/{id}:
    get:
      operationId: getWSO2PublishedAPI
      tags: [Applications]
      summary: Get an API of the catalogue at the path of WSO2's publisher
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2API'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/key-managers:
    get:
      operationId: listWSO2OfferedKeyManagers
      tags: [Applications]
      summary: List the key managers that give keys (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {type: object, required: [count, list], properties: {count: {type: integer}, pagination: {type: object}, list: {type: array, items: {$ref: '#/components/schemas/WSO2OfferedKeyManager'}}}}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/throttling-policies/application:
    get:
      operationId: listWSO2ApplicationTiers
      tags: [Applications]
      summary: List the one tier of applications, `Unlimited`
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - {name: limit, in: query, schema: {type: integer, minimum: 0}}
        - {name: offset, in: query, schema: {type: integer, minimum: 0, maximum: 10000}}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {type: object, required: [count, list], properties: {count: {type: integer}, pagination: {type: object}, list: {type: array, items: {type: object, properties: {name: {type: string}, policyLevel: {type: string}}}}}}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/api-keys/{key}/generate:
    post:
      operationId: generateWSO2APIKey
      tags: [Applications]
      summary: Create an API key (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - {name: key, in: path, required: true, description: PRODUCTION or SANDBOX, schema: {type: string}}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2APIKeyMembers'}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {type: object, required: [apikey, validityTime], properties: {apikey: {type: string, format: password}, validityTime: {type: integer, description: 'In seconds, or -1'}}}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/api-keys/{key}/revoke:
    post:
      operationId: revokeWSO2APIKey
      tags: [Applications]
      summary: Revoke an API key (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - {name: key, in: path, required: true, description: PRODUCTION or SANDBOX, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [apikey], properties: {apikey: {type: string, format: password}}}
      responses:
        '200':
          description: Revoked
          headers: *request-id
        default: {$ref: '#/components/responses/WSO2Refused'}
  /services/Version:
    get:
      operationId: getWSO2Version
      tags: [OAuth]
      summary: Name the version of WSO2 API Manager that Keyraft stands in for
      description: Clients of version 1 of its APIs ask this first. Tenants without `wso2_compatibility` return 404.
      x-keyraft-tenanted: true
      security: []
      responses:
        '200':
          description: Success
          headers: *request-id
          content:
            application/xml: {}
        <<: *oauth-errors

  /api/am/devportal/v3/subscriptions:
    get:
      operationId: listWSO2Subscriptions
      tags: [Applications]
      summary: List the subscriptions of an application, or to an API (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - {name: applicationId, in: query, description: Required without `apiId`, schema: {type: string}}
        - {name: groupId, in: query, description: Ignored, schema: {type: string}}
        - {name: apiId, in: query, schema: {type: string}}
        - {name: limit, in: query, schema: {type: integer, minimum: 0}}
        - {name: offset, in: query, schema: {type: integer, minimum: 0, maximum: 10000}}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {type: object, required: [count, list], properties: {count: {type: integer}, pagination: {type: object}, list: {type: array, items: {$ref: '#/components/schemas/WSO2Subscription'}}}}
        default: {$ref: '#/components/responses/WSO2Refused'}
    post:
      operationId: createWSO2Subscription
      tags: [Applications]
      summary: Ask for a subscription for all keys
      x-keyraft-tenanted: true
      security: [{developer: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2Subscription'}
      responses:
        '201':
          description: Success
          headers: *location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Subscription'}
        default: {$ref: '#/components/responses/WSO2Refused'}

  /api/am/devportal/v3/subscriptions/{id}:
    get:
      operationId: getWSO2Subscription
      tags: [Applications]
      summary: Get a subscription
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Subscription'}
        default: {$ref: '#/components/responses/WSO2Refused'}
    put:
      operationId: updateWSO2Subscription
      tags: [Applications]
      summary: Repeat a subscription as it is, since only an approver changes its plan
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2Subscription'}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Subscription'}
        default: {$ref: '#/components/responses/WSO2Refused'}
    delete:
      operationId: deleteWSO2Subscription
      tags: [Applications]
      summary: Give up a subscription, unless it is blocked
      description: |-
        It is also refused if a new one would undo an approver's choice of plan, keys or scopes, because the API needs no approval.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200':
          description: Deleted
          headers: *request-id
        default: {$ref: '#/components/responses/WSO2Refused'}

  /api/am/devportal/v3/applications/{id}/generate-keys:
    post:
      operationId: generateWSO2Key
      tags: [Applications]
      summary: Create a key (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2KeyMembers'}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Key'}
        '202':
          description: The key manager has not finished yet, or was unreachable
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Key'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/map-keys:
    post:
      operationId: mapWSO2Key
      tags: [Applications]
      summary: Use an existing client at a key manager as a key
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2KeyMembers'}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Key'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/oauth-keys:
    get:
      operationId: listWSO2Keys
      tags: [Applications]
      summary: List an application's keys
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2KeyList'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}:
    get:
      operationId: getWSO2Key
      tags: [Applications]
      summary: Get a key (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
        - {name: groupId, in: query, description: Ignored, schema: {type: string}}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Key'}
        default: {$ref: '#/components/responses/WSO2Refused'}
    put:
      operationId: updateWSO2Key
      tags: [Applications]
      summary: Update a key in Keyraft and at its key manager (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2KeyMembers'}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Key'}
        '202':
          description: The key manager has not finished yet, or was unreachable
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Key'}
        default: {$ref: '#/components/responses/WSO2Refused'}
    delete:
      operationId: deleteWSO2Key
      tags: [Applications]
      summary: Delete a key and its client
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
      responses:
        '200':
          description: Deleted
          headers: *request-id
        '202':
          description: The key manager has not finished yet, or was unreachable
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OwedDeletion'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/regenerate-secret:
    post:
      operationId: regenerateWSO2Secret
      tags: [Applications]
      summary: Replace a key's secret (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Regenerated'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/clean-up:
    post:
      operationId: cleanUpWSO2Key
      tags: [Applications]
      summary: Delete a key, whether or not its creation has finished (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
      responses:
        '200':
          description: Deleted
          headers: *request-id
        '202':
          description: The key manager has not finished yet, or was unreachable
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OwedDeletion'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/generate-token:
    post:
      operationId: generateWSO2Token
      tags: [Applications]
      summary: Get a test token for a key (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2TokenMembers'}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Token'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/secrets:
    get:
      operationId: listWSO2Secrets
      tags: [Applications]
      summary: List a key's secrets
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2SecretList'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/generate-secret:
    post:
      operationId: generateWSO2Secret
      tags: [Applications]
      summary: Add a second secret to a key
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2SecretMembers'}
      responses:
        '201':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Secret'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/revoke-secret:
    post:
      operationId: revokeWSO2Secret
      tags: [Applications]
      summary: Revoke one of a key's secrets
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2SecretId'}
      responses:
        '204': {$ref: '#/components/responses/Done'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /keymanager-operations/dcr/register:
    post:
      operationId: wso2CreateClient
      tags: [Clients]
      summary: Register a client (format that WSO2 API Manager sends to an identity server)
      description: |-
        Set `ext_param_client_id` and `ext_param_client_secret` to keep the client's existing ID and secret. Unknown
        fields are ignored.
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2OperationsClient'}
      responses:
        '201':
          description: Registered. Only this response contains the secret
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2OperationsClient'}
        <<: *create-problems
  /keymanager-operations/dcr/register/{id}:
    get:
      operationId: wso2GetClient
      tags: [Clients]
      summary: Get a client
      description: |-
        The ID in the path may also be base64url-encoded. One that fits two clients gets 409.
        These paths cannot change or delete a client that has a `keyraft:` scope.
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2OperationsClient'}
        <<: *action-problems
    put:
      operationId: wso2PutClient
      tags: [Clients]
      summary: Update a client
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2OperationsClient'}
      responses:
        '200':
          description: Updated
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2OperationsClient'}
        <<: *update-problems
    delete:
      operationId: wso2DeleteClient
      tags: [Clients]
      summary: Delete a client
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '204':
          description: Deleted. The client's tokens are rejected
          headers: *no-store
        <<: *action-problems
  /keymanager-operations/dcr/register/{id}/regenerate-consumer-secret:
    post:
      operationId: wso2RotateSecret
      tags: [Clients]
      summary: Replace a client's secret and revoke the old secret immediately
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200':
          description: The client with its new secret
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2OperationsClient'}
        <<: *action-problems
  /keymanager-operations/dcr/register/{id}/change-owner:
    post:
      operationId: wso2ChangeOwner
      tags: [Clients]
      summary: Change a client's owner (has no effect in Keyraft)
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - {name: applicationOwner, in: query, description: The new owner. The response repeats this value, schema: {type: string}}
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2OperationsClient'}
        <<: *action-problems
  /keymanager-operations/user-info/claims:
    get:
      operationId: wso2Claims
      tags: [Users]
      summary: Get a user's claims
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - {name: username, in: query, description: 'The user name, optionally followed by @ and the tenant', schema: {type: string}}
        - {name: domain, in: query, description: The user store. PRIMARY is the built-in store, schema: {type: string}}
        - {name: dialect, in: query, description: 'http://wso2.org/claims, or http://wso2.org/oidc/claim', schema: {type: string}}
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Claims'}
        <<: *read-problems
  /keymanager-operations/user-info/claims/generate:
    post:
      operationId: wso2GenerateClaims
      tags: [Users]
      summary: Get a user's claims, with the parameters in the body
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2ClaimsQuestion'}
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Claims'}
        <<: *create-problems
  /api/identity/oauth2/v1.0/scopes:
    get:
      operationId: wso2ListScopes
      tags: [Scopes]
      summary: List the tenant's scopes
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - {name: startIndex, in: query, description: 'Index of the first item, starting at 1', schema: {type: string}}
        - {name: count, in: query, description: Number of items to return. Defaults to all, schema: {type: string}}
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/WSO2Scope'}}
        <<: *read-problems
    post:
      operationId: wso2CreateScope
      tags: [Scopes]
      summary: Register a scope
      description: |-
        `bindings` lists the roles whose users can get the scope. Missing roles are created and are not assigned to any
        user. A role that was deleted in the last 90 days and that somebody still has gets 400.
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2Scope'}
      responses:
        '201':
          description: Registered
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Scope'}
        <<: *create-problems
  /api/identity/oauth2/v1.0/scopes/name/{id}:
    get:
      operationId: wso2GetScope
      tags: [Scopes]
      summary: Get a scope, or use HEAD to check that it exists
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Scope'}
        <<: *read-problems
    put:
      operationId: wso2PutScope
      tags: [Scopes]
      summary: Update a scope
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2Scope'}
      responses:
        '200':
          description: Updated
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Scope'}
        <<: *update-problems
    delete:
      operationId: wso2DeleteScope
      tags: [Scopes]
      summary: Delete a scope
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200': {$ref: '#/components/responses/Deleted'}
        <<: *action-problems
  /api/am/admin/v4/key-managers:
    get:
      operationId: wso2ListKeyManagers
      tags: [Key managers]
      summary: List key managers (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2AdminKeyManagers'}
        <<: *read-problems
    post:
      operationId: wso2CreateKeyManager
      tags: [Key managers]
      summary: Add a key manager
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: '#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, description: A key manager in the format that GET returns. The fields of `/admin/v1/key-managers` are also accepted}
      responses:
        '201':
          description: Added
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2AdminKeyManager'}
        <<: *create-problems
  /api/am/admin/v4/key-managers/{id}:
    get:
      operationId: wso2GetKeyManager
      tags: [Key managers]
      summary: Get a key manager (its ID is its name)
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/Consistency'
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2AdminKeyManager'}
        <<: *read-problems
    put:
      operationId: wso2PutKeyManager
      tags: [Key managers]
      summary: Update a key manager
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - {name: confirm_lockout, in: query, schema: {type: boolean}}
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object}
      responses:
        '200':
          description: Updated
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2AdminKeyManager'}
        <<: *update-problems
    delete:
      operationId: wso2DeleteKeyManager
      tags: [Key managers]
      summary: Delete an unused key manager
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IfMatch'
        - $ref: '#/components/parameters/IdempotencyKey'
        - {name: force, in: query, schema: {type: boolean}, description: Delete the key manager even if other objects still use it}
      responses:
        '200': {$ref: '#/components/responses/Deleted'}
        <<: *action-problems
  /api/am/admin/v4/key-managers/discover:
    post:
      operationId: wso2DiscoverKeyManager
      tags: [Key managers]
      summary: Read a key manager's settings from its discovery document
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      requestBody:
        required: true
        content:
          multipart/form-data:
            schema: {type: object, required: [url], properties: {url: {type: string}, type: {type: string}}}
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {type: object, required: [valid, value], properties: {valid: {type: boolean}, value: {$ref: '#/components/schemas/WSO2AdminKeyManager'}}}
        <<: *create-problems
  /admin/v1/api-keys:
    get:
      operationId: listAPIKeys
      tags: [Applications]
      summary: List the API keys of all of the tenant's applications
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
        - $ref: '#/components/parameters/Search'
        - {name: api, in: query, description: 'Only the API keys that name this API, or that name none if it is open or their application has a subscription to it', schema: {type: string}}
        - {name: application, in: query, schema: {type: string}}
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/APIKeyList'}
        <<: *read-problems
  /admin/v1/pending-changes:
    get:
      operationId: listPendingChanges
      tags: [Key managers]
      summary: List pending changes for key managers
      description: |-
        A pending change is the deletion of a client that is stored in Keyraft but has not reached the key manager.
        The leader retries it at increasing intervals for one week.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Limit'
        - $ref: '#/components/parameters/Cursor'
      responses:
        '200':
          description: One page of the list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PendingChangeList'}
        <<: *read-problems
  /admin/v1/pending-changes/{id}/{key}:
    delete:
      operationId: dropPendingChange
      tags: [Key managers]
      summary: Discard a pending change
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204':
          description: Discarded. Nothing changes at the key manager
          headers: *no-store
        <<: *action-problems
  /admin/v1/pending-changes/{id}/{key}/retry:
    post:
      operationId: retryPendingChange
      tags: [Key managers]
      summary: Retry a pending change now
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/KeyId'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: '#/components/responses/Done'}
        '202':
          description: The change is still pending. `error` gives the reason
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PendingChange'}
        <<: *action-problems
        '502': {$ref: '#/components/responses/P502'}
  /admin/v1/key-managers/{id}/reconcile:
    get:
      operationId: compareKeyManager
      tags: [Key managers]
      summary: List clients that exist only in Keyraft or only at the key manager
      description: |-
        Compares application keys with the clients that Keyraft created for them at the key manager. Keyraft recognizes
        these clients by name and ignores all other clients.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/DifferenceList'}
        <<: *action-problems
        '502': {$ref: '#/components/responses/P502'}
    post:
      operationId: repairKeyManager
      tags: [Key managers]
      summary: Reconcile application keys with the key manager's clients
      description: |-
        Clients that belong to no key are deleted at the key manager. Keys whose client is missing are marked as failed,
        so that developers can create them again.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Id'
        - $ref: '#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: The differences and the result of each repair
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/DifferenceList'}
        <<: *action-problems
        '502': {$ref: '#/components/responses/P502'}
components:
  securitySchemes:
    clientBasic:
      type: http
      scheme: basic
      description: client_secret_basic. Form-encode the client ID and secret first (RFC 6749 §2.3.1).
    scimToken:
      type: http
      scheme: bearer
      description: The token from `POST /admin/v1/scim-sources/{id}/token`.
    initialAccessToken:
      type: http
      scheme: bearer
      description: The token from `POST /admin/v1/initial-access-tokens`.
    userAndToken:
      type: http
      scheme: basic
      description: For WSO2 clients. Use any user name. The password is the initial access token or the registration access token.
    userAndAdmin:
      type: http
      scheme: basic
      description: For WSO2 API Manager and its scripts. Use any user name. The password is an admin token.
    userAndGateway:
      type: http
      scheme: basic
      description: For WSO2 API Manager gateways. Use any user name. The password is the gateway's credential.
    userAndNotifier:
      type: http
      scheme: basic
      description: For WSO2 notifiers. Use any user name. The password is the key manager's credential.
    notifyCredential:
      type: http
      scheme: bearer
      description: The credential from `POST /admin/v1/key-managers/{id}/notify-credential`.
    registrationAccessToken:
      type: http
      scheme: bearer
      description: The `registration_access_token` of the client's own registration.
    accessToken:
      type: http
      scheme: bearer
      description: An access token issued by this server. Send a DPoP-bound token with the DPoP scheme and a proof.
    gatewayCredential:
      type: http
      scheme: bearer
      description: The credential from `POST /admin/v1/gateways`. A gateway that was registered with a certificate presents the certificate instead.
    developer:
      type: http
      scheme: bearer
      description: A user's access token with the scope `keyraft:applications`, or any token that the admin API accepts.
    adminToken:
      type: http
      scheme: bearer
      description: An admin token, or an access token with the scope `keyraft:admin` and this server as its audience. Such an access token is valid only for its own tenant's paths. A bound token also requires its DPoP proof or client certificate. The scope `keyraft:apis` is enough for paths under `/admin/v1/apis`, for `/admin/v1/explain`, and for listing scopes and key managers. In the admin API, the scope `keyraft:cluster` gives the same rights as a cluster admin token. To make changes with that scope, the user must have signed in within the last 15 minutes.
  parameters:
    UsageBy:
      name: by
      in: query
      description: The length of the intervals, in UTC. There are 48 hours, 90 days or 24 months.
      schema: {type: string, enum: [hour, day, month], default: hour}
    UsageKeyType:
      name: key_type
      in: query
      description: Only the calls with this key type. The default is both.
      schema: {type: string, enum: [PRODUCTION, SANDBOX]}
    SCIMId: {name: id, in: path, required: true, schema: {type: string}}
    SCIMFilter: {name: filter, in: query, schema: {type: string}, description: RFC 7644 §3.4.2.2}
    SCIMStartIndex: {name: startIndex, in: query, schema: {type: integer, default: 1}}
    SCIMCount: {name: count, in: query, schema: {type: integer, default: 100}, description: A page has at most 1000 resources}
    SCIMAttributes: {name: attributes, in: query, schema: {type: string}}
    SCIMExcludedAttributes: {name: excludedAttributes, in: query, schema: {type: string}}
    SCIMWait: {name: wait, in: query, schema: {type: string, enum: [gateways]}, description: 'Adds a receipt as the member `urn:keyraft:scim:Receipt`'}
    SCIMTimeout: {name: timeout, in: query, schema: {type: string, default: 5s}, description: 'How long to wait for the receipt, up to 60s'}
    WSO2Tenant: {name: xWSO2Tenant, in: header, description: 'A tenant ID, or ALL. An empty value or carbon.super selects the default tenant', schema: {type: string}}
    WSO2Domain: {name: tenantDomain, in: query, description: 'Same as xWSO2Tenant, and takes precedence over it', schema: {type: string}}
    Tenant: {name: tenant, in: path, required: true, schema: {type: string, pattern: '^[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?$'}}
    ClientId: {name: client_id, in: path, required: true, schema: {type: string, minLength: 1}}
    KeyId: {name: key, in: path, required: true, schema: {type: string, minLength: 1}}
    SecretId: {name: secret, in: path, required: true, schema: {type: string, minLength: 1}}
    Id: {name: id, in: path, required: true, schema: {type: string, minLength: 1}}
    ClientIdOrUrl: {name: id, in: path, required: true, description: 'The client ID. If it is a URL, send `~` followed by the URL in unpadded base64url', schema: {type: string, minLength: 1}}
    RegistryName: {name: id, in: path, required: true, description: 'The name. If it cannot appear in a path, send `~` followed by the name in unpadded base64url. Examples are names with a slash, a percent sign or a leading `~`', schema: {type: string, minLength: 1}}
    Since: {name: since, in: query, required: true, description: Position up to which the gateway has all events. Begin with the head of the snapshot, schema: {type: integer, format: int64, minimum: 0}}
    Epoch: {name: epoch, in: query, description: The epoch that `since` belongs to. Send it as soon as it is known, schema: {type: integer, format: int64, minimum: 0}}
    Wait: {name: wait, in: query, description: 'How long to wait for new events, in seconds or as a duration such as `30s`. The maximum is one minute', schema: {type: string}}
    Instance: {name: instance, in: query, description: Name of this gateway process in receipts, schema: {type: string, pattern: '^[A-Za-z0-9_.-]{0,64}$'}}
    Kinds: {name: kinds, in: query, description: Comma-separated event kinds to return. A poll confirms no revocation of another kind, schema: {type: string}}
    Also: {name: also, in: query, description: 'Additional event kinds to return: `manager,api` for key managers and APIs, `apikey_hash` for API keys, and `subscriber,subscription` for who may call them. The response header `X-Keyraft-Also` lists the included kinds', schema: {type: string}}
    PositionHash: {name: hash, in: query, description: 'The hash that came with the position `since`. If the cluster has another history, the response is 409 `diverged`', schema: {type: string}}
    Process: {name: X-Keyraft-Process, in: header, description: 'A random ID that tells this process from others with its name. After it has signed off, its polls get 409 `signed_off`', schema: {type: string, maxLength: 64}}
    Start: {name: X-Keyraft-Start, in: header, description: 'Counts the starts of a process that keeps its ID across restarts. That ID must then be a secret of at least 20 characters', schema: {type: integer, minimum: 1}}
    FailMode: {name: X-Keyraft-Fail-Mode, in: header, description: 'How the gateway behaves when its revocation data is stale. If omitted, receipts assume `open`', schema: {type: string, enum: [closed, open]}}
    Bound: {name: X-Keyraft-Bound-Ms, in: header, description: "Age of the gateway's head, in milliseconds, at which its fail mode applies", schema: {type: integer, minimum: 1}}
    Require: {name: require, in: query, description: 'With `leader`, the check also fails if no leader is reachable', schema: {type: string, enum: [leader]}}
    Verbose: {name: verbose, in: query, allowEmptyValue: true, description: List every check, schema: {type: string}}
    Limit: {name: limit, in: query, description: Number of items per page. Defaults to 100. Values are clamped to the range 1 to 1000, schema: {type: integer}}
    Cursor: {name: cursor, in: query, description: '`next_cursor` from the previous page. It is valid for one hour', schema: {type: string}}
    Search: {name: search, in: query, description: 'Return only items whose ID or name contains this text, ignoring case. One request scans a few thousand rows, so a page may be short or empty. Continue with `next_cursor`', schema: {type: string}}
    Consistency: {name: consistency, in: query, description: 'With `stale`, the node reads its local state, which may be out of date', schema: {type: string, enum: [stale, linearizable]}}
    IdempotencyKey: {name: Idempotency-Key, in: header, description: 'A retry with the same key returns the first response, including any secret. The key is scoped to the tenant, caller, method and path without the query. Reusing it with a different body returns 422. Use a new key, such as a random UUID, for each request. Responses are not stored for node removals, node promotions, leadership transfers, gossip key rotations and restores.', schema: {type: string, minLength: 1, maxLength: 255, pattern: '^[!-~]+$'}}
    IfMatch: {name: If-Match, in: header, description: The ETag that the update is based on. The server returns 412 if the record has changed since then, schema: {type: string}}
    WaitGateways: {name: wait, in: query, description: 'With `gateways`, the server waits for gateway acknowledgements and returns a receipt', schema: {type: string, enum: [gateways]}}
    Timeout: {name: timeout, in: query, description: How long to wait for the receipt. Defaults to 5 s. The maximum is 60 s, schema: {type: string}}
    DryRun: {name: dry_run, in: query, description: 'With `true`, nothing changes. The request passes all checks on a copy of the state, and the answer is 200 with a `DryRunResult`: who would lose or gain an API', schema: {type: string, enum: ['true']}}
    ListAccessChanges: {name: access_changes, in: query, description: 'With `true`, the answer also has the member `access_changes` of a `DryRunResult`: who has lost or gained an API. A deletion then answers 200. The member is missing if the node could not find that out in time', schema: {type: string, enum: ['true', 'false']}}
    Force: {name: force, in: query, schema: {type: string, enum: ['true', 'false']}}
    DPoP: {name: DPoP, in: header, description: 'One DPoP proof (RFC 9449): a JWT of type `dpop+jwt`, signed with its embedded key and an algorithm from `dpop_signing_alg_values_supported`. `htu` is the URL as it appears in the metadata. `iat` must be within one minute of the current time. `jti` has at most 128 bytes. `nonce` comes from the DPoP-Nonce response header of any node. `ath` is the hash of the access token, if the request has a token. The cluster accepts each proof only once.', schema: {type: string, maxLength: 8192}}
    Foreign: {name: foreign, in: query, schema: {type: string, enum: ['true', 'false']}}
    UILocales: {name: ui_locales, in: query, schema: {type: string}}
    PortalMark: {name: X-Keyraft-Portal, in: header, schema: {type: string, enum: ['1']}, description: Marks a request from the portal. Other sites cannot send this header}
    Purge: {name: purge, in: query, description: 'Erase the record instead of keeping it in the bin. If it is deleted already, erase it from the bin', schema: {type: boolean}}
    IgnoreBin: {name: ignore_bin, in: query, description: 'Add it although a deleted one in the bin has its issuer. Otherwise the answer is 409 with the code `in_bin`', schema: {type: boolean}}
    ConfirmLockout: {name: confirm_lockout, in: query, description: Confirms that the caller accepts losing their own admin rights, schema: {type: boolean}}
    ConfirmOperatorLockout: {name: confirm_lockout, in: query, description: Confirms that the caller accepts losing their own rights to operate the cluster, schema: {type: boolean}}
  headers:
    Immutable: {required: true, schema: {type: string, pattern: '^public, max-age=[0-9]+, immutable$'}}
    PagePolicy: {description: Blocks content from other origins and forbids framing the page, required: true, schema: {type: string, pattern: "^default-src 'none';"}}
    RequestId: {required: true, description: "The caller's X-Request-Id if it has 1 to 64 letters, digits and dashes. Otherwise a new ID", schema: {type: string}}
    NoStore: {required: true, schema: {type: string, enum: [no-store]}}
    NoCache: {required: true, schema: {type: string, enum: [no-cache]}}
    MaxAge: {required: true, schema: {type: string, pattern: '^public, max-age=[0-9]+$'}}
    AppliedIndex: {required: true, description: The response reflects all changes up to this Raft index, schema: {type: string, pattern: '^[0-9]+$'}}
    Also: {description: The event kinds from `also` that this response includes, schema: {type: string}}
    Age: {description: 'Milliseconds since the leader last confirmed the data of this node, at the time when the request arrived. Add it to the age of your own data', schema: {type: string, pattern: '^[0-9]+$'}}
    Spread: {description: 'Sent by a node with 100 or more gateways. If you lose this node, wait for a random time of up to this many milliseconds before you connect to another node', schema: {type: string, pattern: '^[0-9]+$'}}
    Clock: {required: true, description: The cluster's time in seconds since 1970. Revocations that expired by this time may be omitted, schema: {type: string, pattern: '^[0-9]+$'}}
    ETag: {required: true, schema: {type: string, pattern: '^"[0-9]+"$'}}
    Location: {required: true, schema: {type: string}}
    Revoked: {description: The revoked token. Sent only in tenants with `wso2_compatibility`, schema: {type: string}}
    AuthorizedUser: {description: The token's user as name@tenant. Sent only in tenants with `wso2_compatibility`, schema: {type: string}}
    DPoPNonce: {description: 'The nonce for the next DPoP proof, valid for five minutes. Sent if the request had a DPoP header', schema: {type: string}}
    RetryAfter: {required: true, description: In seconds, schema: {type: string, pattern: '^[0-9]+$'}}
    Allow: {required: true, schema: {type: string}}
    Challenge: {required: true, schema: {type: string}}
    ClientChallenge: {description: 'Bearer or DPoP for a rejected token. Basic for a rejected client, but only if it has used the Authorization header', schema: {type: string}}
  responses:
    AccessChanged:
      description: Who loses or gains an API, if the request has `dry_run`, or if a deletion has `access_changes`
      headers: *no-store
      content:
        application/json:
          schema: {$ref: '#/components/schemas/DryRunResult'}
    Deleted:
      description: Deleted
      headers: *no-store
    ToAccountPage:
      description: Redirect to the account page
      headers: *location
    ToNextStep:
      description: Redirect to the next step
      headers: *location
    Done:
      description: Success
      headers: *no-store
    NextPage:
      description: The next page, or a form that forwards the browser
      headers: *page
      content:
        text/html: {schema: {type: string}}
    SamePage:
      description: The same page with an error message
      headers: *page
      content:
        text/html: {schema: {type: string}}
    RequestedPage:
      description: The requested page, or the login page if the user must sign in or authenticate again
      headers: *page
      content:
        text/html: {schema: {type: string}}
    ToClientOrNextPage:
      description: Redirect to the client or to the next page
      headers: *location
    ServerMetadata:
      description: The metadata. It lists only features that this server supports
      headers: *cacheable
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Metadata'}
    PortalPage:
      description: The portal's HTML page. JavaScript renders its content
      headers: *page
      content:
        text/html: {schema: {type: string}}
    SCIMMessage:
      description: A resource or a ListResponse
      content:
        application/scim+json: {schema: {type: object, required: [schemas]}}
    SCIMError:
      description: An error (RFC 7644 §3.12)
      content:
        application/scim+json:
          schema:
            type: object
            required: [schemas, status, detail]
            properties:
              schemas: {type: array, items: {type: string}}
              status: {type: string}
              scimType: {type: string}
              detail: {type: string}
    WSO2Refused:
      description: The request was rejected. The body has both WSO2's error fields and the RFC 9457 fields
      content:
        application/problem+json:
          schema: {$ref: '#/components/schemas/WSO2Refusal'}
        application/json:
          schema: {$ref: '#/components/schemas/WSO2Refusal'}
    O400: {description: The request is invalid, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Cache-Control: {$ref: '#/components/headers/NoStore'}, DPoP-Nonce: {$ref: '#/components/headers/DPoPNonce'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O401: {description: 'Client authentication failed, or the bearer token is invalid', headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Cache-Control: {$ref: '#/components/headers/NoStore'}, DPoP-Nonce: {$ref: '#/components/headers/DPoPNonce'}, WWW-Authenticate: {$ref: '#/components/headers/ClientChallenge'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O403: {description: The token does not permit this operation, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Cache-Control: {$ref: '#/components/headers/NoStore'}, WWW-Authenticate: {$ref: '#/components/headers/ClientChallenge'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O404: {description: The tenant or path does not exist, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O405: {description: The method is not allowed, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Allow: {$ref: '#/components/headers/Allow'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O413: {description: 'The body, or the result that it would produce, is too large', headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O415: {description: The body's encoding or content type is not supported, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O429: {description: Too many requests, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Retry-After: {$ref: '#/components/headers/RetryAfter'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O500: {description: Internal error. Search the node's log for the request ID, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    O503: {description: Temporarily unavailable. Retry on this node or another node, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Retry-After: {$ref: '#/components/headers/RetryAfter'}}, content: {application/json: {schema: {$ref: '#/components/schemas/OAuthError'}}}}
    H400: {description: 'The request, client or redirect URI is invalid. The page gives the reason', headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {text/html: {schema: {type: string}}}}
    H403: {description: 'The form was not sent by a page of this server', headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {text/html: {schema: {type: string}}}}
    H404: {description: The tenant or path does not exist, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {text/html: {schema: {type: string}}}}
    H405: {description: The method is not allowed, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Allow: {$ref: '#/components/headers/Allow'}}, content: {text/html: {schema: {type: string}}}}
    H413: {description: 'The body is too large', headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {text/html: {schema: {type: string}}}}
    H415: {description: The body's encoding or content type is not supported, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {text/html: {schema: {type: string}}}}
    H500: {description: Internal error. Search the node's log for the request ID, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {text/html: {schema: {type: string}}}}
    H503: {description: Temporarily unavailable. Retry on this node or another node, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Retry-After: {$ref: '#/components/headers/RetryAfter'}}, content: {text/html: {schema: {type: string}}}}
    P400: {description: The request is invalid. `field` names the invalid input, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P401: {description: The bearer token is missing or invalid, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, DPoP-Nonce: {$ref: '#/components/headers/DPoPNonce'}, WWW-Authenticate: {$ref: '#/components/headers/Challenge'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P403: {description: The token does not permit this operation, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P404: {description: The record does not exist, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P409: {description: The request conflicts with the current state. `code` gives the reason, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P410: {description: '`compacted`: the log no longer has all events after `since`. Load the snapshot', headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P412: {description: The record has changed since it was read, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P413: {description: The body is too large, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P415: {description: The content type is not supported, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P422: {description: 'The Idempotency-Key was used for a different request, or the snapshot is invalid', headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P429: {description: Too many requests, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Retry-After: {$ref: '#/components/headers/RetryAfter'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P500: {description: Internal error. Search the node's log for the request ID, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P502: {description: The request to the key manager failed. The problem document has its name and error message, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
    P503: {description: Temporarily unavailable. Retry on this node or another node, headers: {X-Request-Id: {$ref: '#/components/headers/RequestId'}, Retry-After: {$ref: '#/components/headers/RetryAfter'}}, content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}}
  schemas:
    PortalSession:
      type: object
      required: [signed_in, tenant, operator, cluster]
      properties:
        signed_in: {type: boolean}
        tenant: {type: string}
        name: {type: string}
        sub: {type: string}
        scopes: {type: array, items: {type: string}}
        groups: {type: array, items: {type: string}}
        operator: {type: boolean, description: Whether the session uses an admin token}
        cluster: {type: boolean, description: Whether the session has access to the whole cluster}
        expires_in: {type: integer, format: int64, description: Seconds until the access token expires}
        is_partner: {type: boolean, description: Whether the user is a partner}
        no_users: {type: boolean, description: Only without a session. The tenant has no users yet}
        sign_up: {type: boolean, description: Only without a session. Strangers can create an account}
        catalogue: {type: boolean, description: Only without a session. Some APIs can be read without an account}
        partners: {type: boolean, description: 'Only without a session. Strangers can sign up, or become partners or developers at their first login'}
    PortalSessionEnd:
      type: object
      properties:
        logout: {type: string, description: URL that also signs the user out of Keyraft}
    OAuthError:
      type: object
      required: [error]
      properties:
        error: {type: string, description: 'An error code from RFC 6749 §5.2 or its extensions, or `outcome_unknown`'}
        error_description: {type: string, description: One sentence that explains how to fix the error}
        request_id: {type: string, description: Included with `server_error`}
    Problem:
      type: object
      required: [type, title, status, request_id]
      properties:
        type: {type: string, description: '`urn:keyraft:error:` followed by the error code'}
        title: {type: string}
        status: {type: integer}
        code: {type: string, description: Machine-readable error code}
        detail: {type: string, description: One sentence that explains how to fix the error}
        field: {type: string, description: 'The invalid field, parameter or header'}
        request_id: {type: string}
        epoch: {type: integer, format: int64, description: The node's current value. Included when a poll is rejected}
        head: {type: integer, format: int64, description: The node's current value. Included when a poll is rejected}
        snapshot: {type: string, description: Path of the snapshot to load before the next poll}
        holds: {type: object, additionalProperties: {type: integer}, description: 'Number of objects in the tenant, by kind'}
        key_manager: {type: string, description: The key manager where the request failed}
        id: {type: string, description: ID of the affected key. `state` and `step` describe the same key}
        state: {type: string}
        step: {type: string}
        retry_after: {type: integer, description: 'Seconds to wait before a retry, as requested by the key manager'}
        used_by: {type: array, description: The first few objects that use the record, items: {type: object, required: [kind, name], properties: {kind: {type: string}, tenant: {type: string}, name: {type: string}}}}
        missing: {type: array, description: 'The scopes, roles and groups that the request names and that do not exist', items: {type: object, required: [kind, name], properties: {kind: {type: string}, name: {type: string}, api: {type: string, description: The API that a scope would belong to}}}}
    Empty: {type: object, properties: {}}
    APIConfirmationRequest:
      type: object
      additionalProperties: false
      properties:
        key_managers: {type: array, items: {type: string}, description: 'By default, all that the API accepts and that the caller may confirm it for'}
    APIConfirmation:
      type: object
      required: [unconfirmed, has_draft, changes, audience, scopes, confirmed_for, waiting_for, generation]
      properties:
        unconfirmed: {type: boolean, description: 'The API is new and admits nobody, or it has a draft'}
        has_draft: {type: boolean, description: A change of a confirmed API waits}
        changes: {type: array, items: {$ref: '#/components/schemas/APIChange'}, description: What a confirmation puts in force}
        confirmed_changes: {type: array, items: {$ref: '#/components/schemas/APIChange'}, description: 'In the answer to a confirmation, what it has put in force'}
        audience: {type: array, items: {type: string}, description: All that the API has once it is confirmed}
        scopes: {type: array, items: {type: string}, description: All that the API has once it is confirmed}
        confirmed_for: {type: array, items: {type: string}, description: The key managers whose clients get these audiences and scopes}
        waiting_for: {type: array, items: {type: string}, description: 'The other key managers that the API accepts, except the built-in one'}
        generation: {type: integer, format: int64, description: The version number in the API's ETag}
        warnings: {type: array, items: {type: string}, description: The scopes and keys that are not ready}
    ScopesThere:
      type: object
      required: [items]
      properties:
        items:
          type: array
          items:
            type: object
            required: [name, there]
            properties:
              name: {type: string}
              there: {type: boolean}
              error: {type: string, description: Why the scope could not be copied}
    Usage:
      type: object
      required: [counts, used_by, whole]
      properties:
        counts: {type: object, additionalProperties: {type: integer}, description: 'Number of objects, by kind'}
        used_by: {type: array, description: The first ten objects of each kind, items: {type: object, required: [kind, tenant, name], properties: {kind: {type: string, enum: [api, key, subscription, scope, client, trusted_issuer, registration_policy]}, tenant: {type: string}, name: {type: string}}}}
        whole: {type: boolean, description: 'If false, the result may be incomplete. At most 100,000 objects of each kind are scanned'}
    Duration:
      description: Seconds, or a Go duration such as `"10m"`
      oneOf:
        - {type: integer, minimum: 0}
        - {type: string}
    EndlessLifetime:
      description: A Lifetime, or -1 for no expiry. -1 requires that a cluster operator has set `allow_never_expires` for the tenant
      oneOf:
        - {type: integer, minimum: -1}
        - {type: string}
    Lifetime:
      description: Whole seconds (at least 1), or a Go duration such as `"10m"`. Responses use seconds.
      oneOf:
        - {type: integer, minimum: 1}
        - {type: string}
    TokenRequest:
      type: object
      required: [grant_type]
      properties:
        grant_type: {type: string, description: A grant type from the discovery document}
        device_code: {type: string, format: password, description: For the device authorization grant}
        auth_req_id: {type: string, format: password, description: For CIBA}
        code: {type: string, description: 'For the authorization_code grant, together with `redirect_uri` and `code_verifier`'}
        redirect_uri: {type: string, description: The redirect URI of the authorization request}
        code_verifier: {type: string, description: PKCE code verifier (RFC 7636)}
        refresh_token: {type: string, format: password}
        assertion: {type: string, format: password, description: 'A single-use JWT from a trusted issuer, for the jwt-bearer grant (RFC 7523)'}
        kerberos_realm: {type: string, description: "The ticket's realm, for the kerberos grant"}
        kerberos_token: {type: string, format: password, description: 'A single-use GSS-API token for this service in base64, for the kerberos grant'}
        windows_token: {type: string, format: password, description: 'An NTLM message in base64, alone or inside SPNEGO, for the iwa:ntlm grant. The response to the first message has a challenge in WWW-Authenticate'}
        subject_token: {type: string, format: password, description: 'The token to exchange, for the token-exchange grant (RFC 8693). That grant also uses `actor_token` and the `*_token_type` fields'}
        subject_token_type: {type: string, enum: ['urn:keyraft:params:oauth:token-type:api-key', 'urn:ietf:params:oauth:token-type:refresh_token', 'urn:ietf:params:oauth:token-type:access_token', 'urn:ietf:params:oauth:token-type:id_token', 'urn:ietf:params:oauth:token-type:jwt']}
        actor_token: {type: string, format: password, description: Token of the party that acts for the subject}
        actor_token_type: {type: string, enum: ['urn:ietf:params:oauth:token-type:access_token', 'urn:ietf:params:oauth:token-type:id_token', 'urn:ietf:params:oauth:token-type:jwt']}
        requested_token_type: {type: string, enum: ['urn:ietf:params:oauth:token-type:id-jag', 'urn:ietf:params:oauth:token-type:access_token', 'urn:ietf:params:oauth:token-type:jwt']}
        username: {type: string, description: 'For the password grant, together with `password`. Both the tenant and the client must enable this grant'}
        password: {type: string, format: password}
        scope: {type: string, description: Space-separated scopes. Defaults to all scopes of the client. A scope that the client does not have causes `invalid_scope`.}
        resource: {type: array, items: {type: string}, description: Absolute URIs that are registered for the client (RFC 8707)}
        audience: {type: array, items: {type: string}, description: 'Like `resource`, for APIs whose names are not URIs'}
        client_id: {type: string}
        client_secret: {type: string, format: password}
        client_assertion_type: {type: string, enum: ['urn:ietf:params:oauth:client-assertion-type:jwt-bearer', 'urn:ietf:params:oauth:client-assertion-type:jwt-spiffe']}
        client_assertion: {type: string, description: 'A single-use JWT with a jti. iss and sub must be the client_id, aud must be the issuer, and exp must be within one hour. Alternatively, the JWT of a trusted issuer whose tokens belong to the client'}
    TokenResponse:
      type: object
      required: [access_token, token_type, expires_in]
      properties:
        authorization_details: {type: array, items: {type: object}, description: The granted authorization details (RFC 9396 §7)}
        access_token: {type: string, description: 'A JWT (RFC 9068), or an opaque token that starts with `kr1_`'}
        token_type: {type: string, enum: [Bearer, DPoP, N_A], description: '`N_A` means that `access_token` holds an ID-JAG'}
        resource: {oneOf: [{type: string}, {type: array, items: {type: string}}], description: 'The granted resources, if an ID-JAG was issued or accepted'}
        expires_in: {type: integer, minimum: 1}
        refresh_token: {type: string, description: 'Starts with `krr1_`. A refresh always returns one, even if it is unchanged'}
        id_token: {type: string, description: 'A JWT, included if the user granted the scope `openid`. It is encrypted if the client is registered for encryption'}
        issued_token_type: {type: string}
        scope: {type: string}
    IntrospectRequest:
      type: object
      required: [token]
      properties:
        token: {type: string}
        token_type_hint: {type: string}
        client_id: {type: string}
        client_secret: {type: string, format: password}
        client_assertion_type: {type: string}
        client_assertion: {type: string}
    Introspection:
      type: object
      required: [active]
      properties:
        active: {type: boolean}
        outage: {type: boolean, description: The token was issued in outage mode}
        scope: {type: string}
        client_id: {type: string}
        sub: {type: string}
        aud: {oneOf: [{type: string}, {type: array, items: {type: string}}]}
        iss: {type: string}
        exp: {type: integer, format: int64}
        iat: {type: integer, format: int64}
        jti: {type: string}
        token_type: {type: string, enum: [Bearer, DPoP]}
        username: {type: string, description: The user name. Included only if the user's `sub` is public}
        cnf: {type: object, description: The key or certificate that the token is bound to, properties: {jkt: {type: string}, x5t#S256: {type: string}}}
        aut: {type: string, enum: [APPLICATION, APPLICATION_USER], description: 'Included only in tenants with `wso2_compatibility`, like `binding_type` and `binding_ref`'}
        binding_type: {type: string, enum: [DPoP, certificate], description: 'How the token is bound, if it is bound'}
        binding_ref: {type: string, description: MD5 of the thumbprint in `cnf`}
        auth_time: {type: integer, format: int64}
        acr: {type: string}
        amr: {type: array, items: {type: string}}
        act: {type: object, additionalProperties: true, description: The party that acts for the subject (RFC 8693)}
        authorization_details: {type: array, items: {type: object, additionalProperties: true}}
        key_type: {type: string, enum: [SANDBOX], description: Marks the token of a sandbox key}
        ev: {type: string, description: 'The epoch.head of the state that was used to issue the token. Only gateways and operators get `ev`, `gid`, `root`, `root_client`, `derived_from` and `app`'}
        gid: {type: string}
        root: {type: string}
        root_client: {type: string, description: 'For an exchanged token, the client of the original token'}
        derived_from: {type: array, maxItems: 64, items: {type: string}, description: 'Where the token comes from, such as its session or the tokens that it was exchanged from. Each is a revocation target, as `kind:target`'}
        app: {type: string}
    Userinfo:
      type: object
      required: [sub]
      additionalProperties: true
      properties:
        sub: {type: string}
    RevokeRequest:
      type: object
      required: [token]
      properties:
        token: {type: string}
        token_type_hint: {type: string}
        client_id: {type: string}
        client_secret: {type: string, format: password}
        client_assertion_type: {type: string}
        client_assertion: {type: string}
    JWK:
      type: object
      required: [kty, kid, alg, use]
      properties:
        kty: {type: string, enum: [EC, OKP, RSA, AKP]}
        pub: {type: string, description: The key of ML-DSA (RFC 9964)}
        use: {type: string, enum: [sig]}
        kid: {type: string}
        alg: {type: string}
        crv: {type: string}
        x: {type: string}
        y: {type: string}
        n: {type: string}
        e: {type: string}
    JWKSet:
      type: object
      required: [keys]
      properties:
        keys: {type: array, items: {$ref: '#/components/schemas/JWK'}}
    Pushed:
      type: object
      required: [request_uri, expires_in]
      properties:
        request_uri: {type: string}
        expires_in: {type: integer, description: In seconds}
    DeviceAuthorization:
      type: object
      required: [device_code, user_code, verification_uri, verification_uri_complete, expires_in, interval]
      properties:
        device_code: {type: string, description: Starts with `krd1_`}
        user_code: {type: string, description: Ten letters in two groups}
        verification_uri: {type: string}
        verification_uri_complete: {type: string}
        expires_in: {type: integer, description: In seconds}
        interval: {type: integer, description: Seconds between polls}
    BackchannelAuthentication:
      type: object
      required: [auth_req_id, expires_in, interval]
      properties:
        auth_req_id: {type: string, description: Starts with `krb1_`}
        expires_in: {type: integer, description: In seconds}
        interval: {type: integer, description: Seconds between polls}
    Metadata:
      type: object
      required: [issuer, token_endpoint, introspection_endpoint, revocation_endpoint, jwks_uri, grant_types_supported]
      properties:
        issuer: {type: string}
        registration_endpoint: {type: string}
        token_endpoint: {type: string}
        introspection_endpoint: {type: string}
        revocation_endpoint: {type: string}
        jwks_uri: {type: string}
        grant_types_supported: {type: array, items: {type: string}}
        response_types_supported: {type: array, items: {type: string}}
        token_endpoint_auth_methods_supported: {type: array, items: {type: string}}
        token_endpoint_auth_signing_alg_values_supported: {type: array, items: {type: string}}
        introspection_endpoint_auth_methods_supported: {type: array, items: {type: string}}
        introspection_endpoint_auth_signing_alg_values_supported: {type: array, items: {type: string}}
        revocation_endpoint_auth_methods_supported: {type: array, items: {type: string}}
        revocation_endpoint_auth_signing_alg_values_supported: {type: array, items: {type: string}}
        subject_types_supported: {type: array, items: {type: string}}
        id_token_signing_alg_values_supported: {type: array, items: {type: string}}
        dpop_signing_alg_values_supported: {type: array, items: {type: string}}
        tls_client_certificate_bound_access_tokens: {type: boolean}
        request_uri_parameter_supported: {type: boolean}
        require_request_uri_registration: {type: boolean}
        userinfo_endpoint: {type: string}
        claims_parameter_supported: {type: boolean}
        scopes_supported: {type: array, items: {type: string}}
        claims_supported: {type: array, items: {type: string}}
        userinfo_signing_alg_values_supported: {type: array, items: {type: string}}
        userinfo_encryption_alg_values_supported: {type: array, items: {type: string}}
        userinfo_encryption_enc_values_supported: {type: array, items: {type: string}}
        id_token_encryption_alg_values_supported: {type: array, items: {type: string}}
        id_token_encryption_enc_values_supported: {type: array, items: {type: string}}
        introspection_signing_alg_values_supported: {type: array, items: {type: string}}
        authorization_endpoint: {type: string}
        pushed_authorization_request_endpoint: {type: string}
        end_session_endpoint: {type: string}
        client_id_metadata_document_supported: {type: boolean, description: Present unless the tenant's `client_id_metadata_documents` is `off`}
        check_session_iframe: {type: string, description: Present if the tenant has `session_management`}
        identity_chaining_requested_token_types_supported: {type: array, items: {type: string}}
        authorization_grant_profiles_supported: {type: array, items: {type: string}}
        device_authorization_endpoint: {type: string}
        backchannel_authentication_endpoint: {type: string}
        backchannel_authentication_request_signing_alg_values_supported: {type: array, items: {type: string}}
        backchannel_token_delivery_modes_supported: {type: array, items: {type: string}}
        backchannel_user_code_parameter_supported: {type: boolean}
        require_pushed_authorization_requests: {type: boolean}
        require_signed_request_object: {type: boolean}
        authorization_response_iss_parameter_supported: {type: boolean}
        request_parameter_supported: {type: boolean}
        response_modes_supported: {type: array, items: {type: string}}
        code_challenge_methods_supported: {type: array, items: {type: string}}
        prompt_values_supported: {type: array, items: {type: string}}
        acr_values_supported: {type: array, items: {type: string}}
        claim_types_supported: {type: array, items: {type: string}}
        ui_locales_supported: {type: array, items: {type: string}}
        backchannel_logout_supported: {type: boolean}
        backchannel_logout_session_supported: {type: boolean}
        frontchannel_logout_supported: {type: boolean}
        frontchannel_logout_session_supported: {type: boolean}
        request_object_signing_alg_values_supported: {type: array, items: {type: string}}
        authorization_signing_alg_values_supported: {type: array, items: {type: string}}
        authorization_details_types_supported: {type: array, items: {type: string}}
    Event:
      type: object
      required: [seq, tenant, issuer, kind, target, issued_before, expires_at]
      properties:
        seq: {type: integer, format: int64, minimum: 1}
        tenant: {type: string}
        issuer: {type: string, description: 'An external key manager''s issuer, or the tenant''s own with its former_issuers. Snapshots leave the tenant''s own empty'}
        kind: {type: string, enum: [token, grant, root, client, subject, session, application, apikey, keymanager, key, keys, tenant, manager, api, apikey_hash, subscriber, subscription]}
        target: {type: string}
        issued_before: {type: integer, format: int64, description: '0 means not set'}
        expires_at: {type: integer, format: int64, description: '0 means that the event applies until it is replaced'}
        data: {nullable: true, description: 'For `keys`, `manager` and `api` events, the current entry of GatewayKeys, GatewayKeyManagers or GatewayAPIs. It is null if that is gone'}
    Delta:
      type: object
      required: [epoch, head, truncated, cluster, items]
      properties:
        epoch: {type: integer, format: int64}
        head: {type: integer, format: int64}
        truncated: {type: boolean, description: More events are available. Poll again with the seq of the last item}
        hash: {type: string, description: Send it with the next poll}
        cluster: {type: string}
        items: {type: array, items: {$ref: '#/components/schemas/Event'}}
    FeedPage:
      type: object
      required: [cursor, revocations]
      properties:
        cursor: {type: string}
        revocations:
          type: array
          items:
            type: object
            required: [seq, tenant, kind, target]
            properties:
              seq: {type: integer, format: int64}
              tenant: {type: string}
              kind: {type: string}
              target: {type: string}
              issued_before: {type: integer, format: int64}
              expires_at: {type: integer, format: int64}
        issuers:
          type: object
          description: All trusted issuers, by their `iss`. Omitted if they have not changed
          additionalProperties:
            type: object
            required: [tenant, keys, jwks]
            properties:
              tenant: {type: string}
              keys: {type: array, items: {type: string}, description: The IDs of the keys}
              jwks: {$ref: '#/components/schemas/JWKSet'}
        min_exp: {type: integer, format: int64, description: Tokens with a lower `exp` must be refused}
        fresh_ms: {type: integer, format: int64, description: For how long after the request was sent the data is fresh. Omitted if more pages follow}
    GatewayKeys:
      type: object
      required: [cluster, epoch, head, issuers]
      properties:
        cluster: {type: string}
        epoch: {type: integer, format: int64}
        head: {type: integer, format: int64}
        covers: {type: string, description: 'The tenants of the credential, separated by spaces, or * for all'}
        issuers:
          type: array
          items:
            type: object
            required: [tenant, issuer, former_issuers, jwks]
            properties:
              tenant: {type: string}
              issuer: {type: string}
              former_issuers: {type: array, items: {type: string}, description: 'Earlier names of the issuer, which use the same keys'}
              disabled: {type: boolean, description: 'The built-in key manager is disabled, so its tokens must be refused'}
              outage_bound: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if outage mode is off}
              wso2_compatibility: {type: boolean, description: The tenant's setting}
              default_audience: {type: string, description: "The tenant's audience for tokens whose client names none. If omitted, such tokens have the issuer as their audience"}
              former_keys: {type: object, description: 'The JWK set of the server that had the issuer before. Ask a node about a token that such a key has signed'}
              former_keys_until: {type: integer, format: int64, description: 'When `former_keys` stop counting, in seconds since 1970'}
              jwks: {$ref: '#/components/schemas/JWKSet'}
    GatewayMembers:
      type: object
      required: [cluster, items]
      properties:
        cluster: {type: string}
        region: {type: string, description: The region of the node that answers}
        items:
          type: array
          items:
            type: object
            required: [id, api_addr, gossip_addr, voter]
            properties:
              id: {type: string}
              api_addr: {type: string}
              gossip_addr: {type: string, description: The node's address in the gateway gossip pool}
              voter: {type: boolean}
              region: {type: string}
    GatewayKeyManagers:
      type: object
      required: [epoch, head, items]
      properties:
        epoch: {type: integer, format: int64}
        head: {type: integer, format: int64}
        items:
          type: array
          items:
            type: object
            required: [tenant, name, type, issuer, former_issuers, enabled]
            properties:
              tenant: {type: string}
              name: {type: string}
              type: {type: string}
              issuer: {type: string}
              former_issuers: {type: array, items: {type: string}}
              enabled: {type: boolean}
              id: {type: integer, format: int64, description: A key manager that is recreated with the same name gets a new ID}
              global: {type: boolean}
              issuers: {type: array, items: {type: string}, description: The exact iss values of the key manager's tokens}
              jwks: {type: object, description: The public keys of a third-party key manager}
              pinned: {type: boolean, description: 'The keys have no kid, so any of them may have signed a token'}
              client_claims: {type: array, maxItems: 16, items: {type: string}}
              user_claims: {type: array, maxItems: 16, items: {type: string}}
              subject_claim: {type: string}
              scope_claims: {type: array, maxItems: 16, items: {type: string}}
              user_marks: {type: array, maxItems: 16, items: {type: string}}
              client_marks: {type: array, maxItems: 16, items: {type: string}}
              access_token_marks: {type: array, maxItems: 16, items: {type: string}}
              default_audience: {type: array, maxItems: 16, items: {type: string}}
              fixed_token_lifetime: {type: integer, format: int64, description: Seconds}
              max_token_lifetime: {type: integer, format: int64, description: 'Seconds. Refuse a token that lives longer'}
              claim_mappings: {type: array, items: {$ref: '#/components/schemas/ClaimMapping'}}
              token_handling:
                type: array
                items:
                  type: object
                  required: [order, kind, value]
                  properties:
                    order: {type: integer}
                    kind: {type: string, enum: [reference, custom]}
                    value: {type: string}
              self_validate_jwt: {type: boolean, description: 'If false, a node validates JWTs by calling the key manager'}
              requires: {type: array, items: {type: string}, description: The features without which its tokens must be refused. There are none so far}
              token_type: {type: string, enum: [direct, exchanged, both]}
              own_client_id: {type: string, description: Keyraft's client ID at the key manager. A token with this audience is meant for Keyraft.}
    GatewayAPIs:
      type: object
      required: [epoch, head, items]
      properties:
        epoch: {type: integer, format: int64}
        head: {type: integer, format: int64}
        items:
          type: array
          maxItems: 1000
          items:
            type: object
            required: [tenant, name, enabled, key_managers]
            properties:
              tenant: {type: string}
              name: {type: string}
              version: {type: string}
              context: {type: string}
              address: {type: string, description: The URL at which clients call the API}
              succeeds: {type: string, description: 'Its earlier version, whose 410 may name it. Missing if it is hidden from some developers'}
              deprecation:
                type: object
                description: Set if the API is deprecated. Times are seconds since 1970
                required: [since]
                properties:
                  since: {type: integer, format: int64}
                  sunset: {type: integer, format: int64, description: 'From then on, every request but a preflight gets 410'}
                  link: {type: string, description: The URL of its documentation}
              enabled: {type: boolean}
              requires:
                type: array
                items: {type: string}
                description: 'The features without which the API must not be served: `mcp`, `subscription`, `tokens_off`, `scope_sets`, `closed_operations`, `partial_segments`, `users_only` and `claim_headers`, and in events also `operations_gzip`. Refuse every request if you lack one'
              mcp:
                type: object
                description: The rules of an MCP server
                properties:
                  scopes: {type: array, items: {type: string}, description: Every request needs all of these scopes}
                  rules: {type: array, items: {$ref: '#/components/schemas/APIOperation'}}
              key_managers: {description: '"all", or a list of names'}
              key_manager_ids: {type: array, items: {type: integer, format: int64}, description: 'IDs of the key managers in `key_managers`, in the same order'}
              subscription:
                type: object
                description: Set if the API admits only some callers
                properties:
                  applications: {type: array, items: {type: string}}
                  roles: {type: array, items: {type: string}}
                  audiences: {type: array, items: {type: string}}
                  roles_head: {type: integer, format: int64}
                  applications_head: {type: integer, format: int64}
              plans:
                type: object
                properties:
                  offered: {type: array, items: {$ref: '#/components/schemas/PlanLimits'}}
                  default: {type: string}
                  round: {type: integer, format: int64, description: Of a count that was never reset}
              api_keys:
                type: object
                properties:
                  binding: {type: integer, format: int64, description: A number that each of the API's keys has too}
                  'off': {type: boolean}
                  header: {type: string}
              token:
                type: object
                description: Where the token may be, besides Authorization
                properties:
                  header: {type: string}
                  websocket: {type: boolean}
                  'off': {type: boolean, description: The API accepts no tokens}
              cors:
                type: object
                description: The web pages that may call the API through the reverse proxy
                properties:
                  origins: {type: array, items: {type: string}}
                  cookies: {type: boolean}
              backend:
                type: object
                description: What the backend learns besides the identity
                properties:
                  claims: {type: array, items: {type: string}}
                  jwt: {type: boolean}
                  audience: {type: string, description: Of the JWT in WSO2's form}
                  pass_token: {type: boolean}
                  keep_host: {type: boolean}
                  timeout: {type: integer, format: int64, description: Seconds to wait for the headers of an answer. The default is 600}
              audience: {type: array, items: {type: string}}
              operations: {type: array, items: {$ref: '#/components/schemas/APIOperation'}}
        next_cursor: {type: string}
    GatewayIntrospection:
      type: object
      required: [tenant, key_manager, token]
      properties:
        tenant: {type: string}
        key_manager: {type: string}
        token: {type: string, format: password}
        head: {type: string, description: 'The last event number that the gateway has applied. A node that lacks it catches up first, or answers 503'}
        has_passed: {type: string, enum: ['true', 'false'], description: 'Whether the gateway has accepted this token before. If so, it does not wait behind unknown tokens'}
    GatewayRefresh:
      type: object
      required: [tenant, key_manager]
      properties:
        tenant: {type: string}
        key_manager: {type: string}
        kid: {type: string, description: The unknown key ID}
    ForeignToken:
      type: object
      required: [active]
      properties:
        active: {type: boolean}
        sub: {type: string}
        client_id: {type: string}
        scope: {type: string}
        aud: {type: array, items: {type: string}}
        jti: {type: string, description: The ID that identifies this token in revocations}
        for_user: {type: boolean, description: The token stands for a user}
        reason: {type: string, enum: [malformed, wrong_type], description: Why the token is refused although its server calls it active}
        detail: {type: string, description: The same in words}
        derived_from: {type: array, items: {type: string}, description: 'Further targets by which the token can be revoked, each as `kind:target`. They include the classes of tokens that the gateway protocol describes'}
        iat: {type: integer, format: int64}
        auth_time: {type: integer, format: int64}
        nbf: {type: integer, format: int64}
        exp: {type: integer, format: int64}
        cnf:
          type: object
          properties:
            jkt: {type: string}
            x5t#S256: {type: string}
        claims: {type: object, additionalProperties: true, description: "The issuer's own response, after the claim mappings. Omitted if it exceeds 32 KiB"}
    WSO2OperationsClient:
      type: object
      additionalProperties: true
      required: [client_name]
      properties:
        client_id: {type: string}
        client_secret: {type: string}
        client_name: {type: string, minLength: 1}
        application_display_name: {type: string, description: The name shown to users}
        redirect_uris: {type: array, items: {type: string}}
        grant_types: {type: array, items: {type: string}}
        application_scopes: {type: array, items: {type: string}, description: Scopes that the client can request}
        ext_application_owner: {type: string}
        token_type_extension: {type: string, description: 'JWT, or Default for opaque tokens'}
        ext_param_sp_template: {type: string, description: 'Ignored, because Keyraft has no templates'}
        ext_param_client_id: {type: string, description: The client's existing ID}
        ext_param_client_secret: {type: string, minLength: 20, maxLength: 128, description: The client's existing secret}
        ext_application_token_lifetime: {type: integer, format: int64}
        ext_user_token_lifetime: {type: integer, format: int64}
        ext_refresh_token_lifetime: {type: integer, format: int64}
        ext_id_token_lifetime: {type: integer, format: int64}
        pkceMandatory: {type: boolean}
        pkceSupportPlain: {type: boolean, description: Same as pkce_plain_allowed}
        bypassClientCredentials: {type: boolean, description: 'A public client, without a secret'}
    WSO2Scope:
      type: object
      required: [displayName]
      properties:
        name: {type: string}
        displayName: {type: string}
        description: {type: string}
        bindings: {type: array, nullable: true, items: {type: string}, description: Roles whose users can get the scope}
    WSO2ClaimsQuestion:
      type: object
      required: [username]
      properties:
        username: {type: string}
        domain: {type: string}
        dialect: {type: string}
        accessToken: {type: string}
    WSO2Claims:
      type: object
      required: [count, list]
      properties:
        count: {type: integer}
        list: {type: array, items: {type: object, required: [uri, value], properties: {uri: {type: string}, value: {type: string}}}}
    WSO2AdminKeyManagers:
      type: object
      required: [count, list]
      properties:
        count: {type: integer}
        list: {type: array, items: {$ref: '#/components/schemas/WSO2AdminKeyManager'}}
    WSO2AdminKeyManager:
      type: object
      required: [id, name, type]
      properties:
        warnings: {type: array, items: {type: string}, description: The parts of a request in WSO2's format that were ignored}
        id: {type: string}
        name: {type: string}
        displayName: {type: string}
        type: {type: string}
        description: {type: string}
        wellKnownEndpoint: {type: string}
        issuer: {type: string}
        alias: {type: string}
        endpoints: {type: array, items: {type: object, properties: {name: {type: string}, value: {type: string}}}}
        certificates: {type: object, properties: {type: {type: string, enum: [JWKS, PEM]}, value: {type: string}}}
        availableGrantTypes: {type: array, items: {type: string}}
        enableTokenGeneration: {type: boolean}
        enableMapOAuthConsumerApps: {type: boolean}
        enableOAuthAppCreation: {type: boolean}
        enableSelfValidationJWT: {type: boolean}
        claimMapping: {type: array, items: {type: object, properties: {remoteClaim: {type: string}, localClaim: {type: string}}}}
        consumerKeyClaim: {type: string}
        scopesClaim: {type: string}
        tokenValidation: {type: array, items: {type: object, properties: {id: {type: integer}, enable: {type: boolean}, type: {type: string, enum: [REFERENCE, JWT, CUSTOM]}, value: {}}}}
        enabled: {type: boolean}
        global: {type: boolean}
        additionalProperties: {type: object, additionalProperties: true, description: The connector's fields. Secret fields show only whether they are set}
        permissions: {type: object, properties: {permissionType: {type: string, enum: [PUBLIC, ALLOW, DENY]}, roles: {type: array, items: {type: string}}}}
        tokenType: {type: string, enum: [DIRECT, EXCHANGED, BOTH]}
    WSO2KeyManagers:
      type: array
      items:
        type: object
        required: [uuid, name, type, enabled, organization, tokenType, additionalProperties]
        properties:
          uuid: {type: string, format: uuid}
          name: {type: string}
          type: {type: string, description: "WSO2's name for the type, such as default, WSO2-IS, KeyCloak or Okta"}
          enabled: {type: boolean}
          organization: {type: string}
          tokenType: {type: string, enum: [DIRECT, EXCHANGED, BOTH]}
          additionalProperties: {type: object, description: 'Issuer, certificates, claims and token handling', additionalProperties: true}
    WSO2Revoked:
      type: object
      required: [revokedJWTList, revokedJWTSubjectEntityList, revokedJWTConsumerKeyList]
      properties:
        revokedJWTList:
          type: array
          items:
            type: object
            required: [jwt_signature, expiry_time]
            properties:
              jwt_signature: {type: string, description: jti of the token}
              expiry_time: {type: integer, format: int64, description: 'In milliseconds, like all times in this response'}
        revokedJWTSubjectEntityList:
          type: array
          items:
            type: object
            required: [entityId, entityType, revocationTime, organization]
            properties:
              entityId: {type: string}
              entityType: {type: string}
              revocationTime: {type: integer, format: int64}
              organization: {type: string}
        revokedJWTConsumerKeyList:
          type: array
          items:
            type: object
            required: [consumerKey, revocationTime, type, organization]
            properties:
              consumerKey: {type: string}
              revocationTime: {type: integer, format: int64}
              type: {type: string}
              organization: {type: string}
    WSO2APIs:
      type: object
      required: [list]
      properties:
        list:
          type: array
          items:
            type: object
            required: [uuid, name, version, context, status, organization, keyManagers, urlMappings]
            properties:
              uuid: {type: string, format: uuid}
              name: {type: string}
              version: {type: string}
              context: {type: string}
              status: {type: string, enum: [PUBLISHED, BLOCKED]}
              organization: {type: string}
              keyManagers: {type: array, items: {type: string}}
              urlMappings:
                type: array
                items:
                  type: object
                  required: [httpMethod, urlPattern, authScheme, scopes]
                  properties:
                    httpMethod: {type: string}
                    urlPattern: {type: string}
                    authScheme: {type: string}
                    scopes: {type: array, items: {type: string}}
    WSO2Scopes:
      type: object
      required: [list]
      properties:
        list:
          type: array
          items:
            type: object
            required: [name, displayName, roles]
            properties:
              name: {type: string}
              displayName: {type: string}
              roles: {type: array, items: {type: string}}
    WSO2Notice:
      type: object
      required: [type]
      description: A revocation notification. Additional fields are ignored
      properties:
        type: {type: string, enum: [token_revocation, consumer_app_revocation_event, subject_entity_revocation_event]}
        tenantDomain: {type: string}
        accessToken: {type: string, description: 'jti of a JWT, or the opaque token'}
        tokenType: {type: string, description: '`JWT` if `accessToken` is a jti. With any other value, it must be the whole token'}
        expiryTime: {type: integer, format: int64, description: 'In milliseconds, like `revocationTime`'}
        consumerKey: {type: string}
        entityId: {type: string}
        revocationTime: {type: integer, format: int64}
      additionalProperties: true
    NotifyCredential:
      type: object
      required: [credential]
      properties:
        credential: {type: string, description: Included only in this response}
    WSO2Noted:
      type: object
      required: [status]
      properties:
        status: {type: string, enum: [SUCCESS]}
    Health:
      type: object
      required: [status]
      properties:
        status: {type: string, enum: [live, ready, outage, not_ready, removed]}
        reason: {type: string}
        checks:
          type: array
          items:
            type: object
            required: [name, ok]
            properties:
              name: {type: string}
              ok: {type: boolean}
              reason: {type: string}
    PeerEnvelope:
      type: object
      required: [sealed]
      properties:
        sealed: {type: string, description: 'The encrypted message, in base64url'}
    ClusterPort:
      type: object
      required: [cluster_addr]
      properties:
        cluster_addr: {type: string}
    ClientRegistration:
      type: object
      properties:
        # Add a new client field here. The schemas of the responses merge these fields.
        <<: &client-fields
          client_id: {type: string, maxLength: 512, description: 'A name of at most 120 characters. An administrator may also choose an https URL with a path'}
          client_name: {type: string, maxLength: 256}
          enabled: {type: boolean}
          token_endpoint_auth_method: {type: string, enum: [client_secret_basic, client_secret_post, client_secret_jwt, private_key_jwt, tls_client_auth, self_signed_tls_client_auth, workload_jwt, none], description: "Defaults to client_secret_basic with client_secret_post_allowed. A workload_jwt client has no credentials of its own, and the JWTs of a trusted issuer authenticate it"}
          token_endpoint_auth_signing_alg: {type: string, enum: [ES256, ES384, ES512, EdDSA, Ed25519, PS256, PS384, PS512, RS256, RS384, RS512, ML-DSA-44, ML-DSA-65, ML-DSA-87, HS256], description: Signing algorithm for client assertions. It applies to keys in jwks or at jwks_uri that have no alg. RSA keys default to RS256}
          client_secret_post_allowed: {type: boolean, description: Lets a client_secret_basic client also send its secret in the form. It is true for a client without a chosen method. A request that names a method without this member turns it off}
          client_secret_twice_allowed: {type: boolean, description: Accepts a request with the same secret in both header and form. Use it for applications migrated from a server that allowed this}
          assertion_audience_token_endpoint: {type: boolean, description: 'Lets assertions use the token endpoint, or the endpoint that is called, as their audience instead of the issuer'}
          jwks: {type: object, description: 'Public keys for private_key_jwt, request objects and encryption. Keys can have certificates in x5c'}
          grant_types: {type: array, items: {type: string}, description: Grant types from the discovery document}
          response_types: {type: array, items: {type: string, enum: [code, id_token, id_token token, code id_token, code token, code id_token token]}}
          redirect_uris: {type: array, items: {type: string}}
          scope: {type: string}
          resources: {type: array, items: {type: string}, description: Values that the client can send as resource or audience}
          only_roles: {type: array, items: {type: string, minLength: 1, maxLength: 255}, description: 'A user needs one of these roles to get tokens through the client. If omitted, no role is required'}
          default_audience: {type: string, maxLength: 2048, description: The aud of access tokens if a request names no resource or audience. It overrides the defaults of the application and the tenant}
          access_token_typ: {type: string, enum: [at+jwt, JWT], description: 'The typ header of access tokens, unless the API sets one. Defaults to at+jwt. With JWT, an API that does not check aud also accepts ID tokens'}
          id_token_omit_sid: {type: boolean, description: Leaves the claim `sid` out of ID tokens. Not for clients with front-channel or back-channel logout}
          id_token_claims: {type: array, maxItems: 30, items: {type: string}, description: 'User claims that ID tokens carry, too, such as email or groups. The user must consent to them, as with the claims parameter'}
          application: {type: string}
          introspection: {type: string, enum: [own, audience, any], description: Which tokens the client can introspect. `own` (default) covers tokens issued to it or with its client_id in aud. `audience` adds tokens for its resources. `any` covers all tokens of the tenant}
          access_token_format: {type: string, enum: [jwt, opaque]}
          access_token_lifetime: {$ref: '#/components/schemas/EndlessLifetime'}
          user_access_token_lifetime: {$ref: '#/components/schemas/EndlessLifetime'}
          refresh_token_lifetime: {$ref: '#/components/schemas/EndlessLifetime'}
          refresh_grace: {$ref: '#/components/schemas/Lifetime'}
          access_token_signed_response_alg: {type: string, enum: [ES256, EdDSA, PS256, RS256, ML-DSA-44, ML-DSA-65, ML-DSA-87]}
          access_token_encrypted_response_alg: {type: string, enum: [RSA-OAEP-256, ECDH-ES, ECDH-ES+A128KW, ECDH-ES+A256KW], description: "Algorithm for encrypting the client's access tokens (JWE), so that only the resource server can read them"}
          access_token_encrypted_response_enc: {type: string, enum: [A128CBC-HS256, A128GCM, A256GCM]}
          access_token_encrypted_for: {type: string, description: client_id of the resource server whose jwks has the encryption key. Defaults to this client}
          application_type: {type: string, enum: [web, native]}
          sector_identifier_uri: {type: string, description: The host of this URI identifies the client when pairwise subjects are calculated}
          subject_type: {type: string, enum: [public, pairwise], description: Defaults to public}
          id_token_signed_response_alg: {type: string, enum: [ES256, EdDSA, PS256, RS256, ML-DSA-44, ML-DSA-65, ML-DSA-87], description: Defaults to RS256}
          id_token_encrypted_response_alg: {type: string, enum: [RSA-OAEP-256, ECDH-ES, ECDH-ES+A128KW, ECDH-ES+A256KW]}
          id_token_encrypted_response_enc: {type: string, enum: [A128CBC-HS256, A128GCM, A256GCM]}
          userinfo_signed_response_alg: {type: string, enum: [ES256, EdDSA, PS256, RS256, ML-DSA-44, ML-DSA-65, ML-DSA-87], description: Defaults to plain JSON}
          userinfo_encrypted_response_alg: {type: string, enum: [RSA-OAEP-256, ECDH-ES, ECDH-ES+A128KW, ECDH-ES+A256KW]}
          userinfo_encrypted_response_enc: {type: string, enum: [A128CBC-HS256, A128GCM, A256GCM]}
          request_object_signing_alg: {type: string, enum: [ES256, ES384, ES512, EdDSA, Ed25519, PS256, PS384, PS512, RS256, RS384, RS512, ML-DSA-44, ML-DSA-65, ML-DSA-87], description: 'Like token_endpoint_auth_signing_alg, but for request objects'}
          request_uris:
            type: array
            maxItems: 64
            items: {type: string, maxLength: 512}
            description: HTTPS URLs from which Keyraft may fetch the client's request objects
          jwks_uri: {type: string, maxLength: 2048, description: HTTPS URL of the client's keys. Alternative to jwks}
          authorization_signed_response_alg: {type: string, enum: [ES256, EdDSA, PS256, RS256, ML-DSA-44, ML-DSA-65, ML-DSA-87], description: Signing algorithm for authorization responses (JARM)}
          introspection_signed_response_alg: {type: string, enum: [ES256, EdDSA, PS256, RS256, ML-DSA-44, ML-DSA-65, ML-DSA-87]}
          default_max_age: {$ref: '#/components/schemas/Lifetime'}
          require_auth_time: {type: boolean}
          default_acr_values: {type: array, items: {type: string}}
          initiate_login_uri: {type: string}
          id_token_lifetime: {$ref: '#/components/schemas/Lifetime'}
          skip_consent: {type: boolean, description: Skips the consent page. Intended for the operator's own clients}
          post_logout_redirect_uris: {type: array, items: {type: string}}
          allowed_origins: {type: array, items: {type: string}, description: 'Web origins that may call the OAuth endpoints (CORS), besides the origins of the redirect URIs. Applies only to approved clients'}
          frontchannel_logout_uri: {type: string}
          frontchannel_logout_session_required: {type: boolean}
          backchannel_logout_uri: {type: string}
          backchannel_logout_session_required: {type: boolean}
          backchannel_token_delivery_mode: {type: string, enum: [poll]}
          backchannel_authentication_request_signing_alg: {type: string, enum: [ES256, ES384, ES512, EdDSA, Ed25519, PS256, PS384, PS512, RS256, RS384, RS512, ML-DSA-44, ML-DSA-65, ML-DSA-87], description: 'If set, the client must sign its CIBA requests with this algorithm'}
          require_pkce: {type: boolean, description: Always true for public clients}
          pkce_plain_allowed: {type: boolean, description: Allows the `code_challenge_method` `plain` if the tenant has `wso2_compatibility`}
          token_reuse: {type: boolean, description: A node answers a repeated client credentials request with the same token while more than half of its life is left}
          access_token_profile: {type: string, enum: [wso2, keycloak], description: "Adds WSO2's claims, such as `aut`, or Keycloak's, such as `realm_access`"}
          require_pushed_authorization_requests: {type: boolean}
          require_signed_request_object: {type: boolean}
          dpop_bound_access_tokens: {type: boolean}
          tls_client_certificate_bound_access_tokens: {type: boolean}
          tls_client_auth_subject_dn: {type: string, description: For tls_client_auth. Identify the certificate with this field or with one of the four `tls_client_auth_san_*` fields}
          tls_client_auth_san_dns: {type: string}
          tls_client_auth_san_uri: {type: string}
          tls_client_auth_san_ip: {type: string}
          tls_client_auth_san_email: {type: string}
          authorization_details_types: {type: array, items: {type: string}}
          token_exchange_subjects: {type: array, maxItems: 64, items: {type: string}, description: 'Audiences whose tokens the client can exchange, in addition to its own tokens and tokens that name its client_id'}
          token_exchange_audiences: {type: array, maxItems: 64, items: {type: string}, description: The client's resources that it can request in a token exchange}
          token_exchange_impersonation: {type: boolean, description: An exchange without an actor token issues a token that names no actor}
          claim_rules: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimRule'}, description: 'Rules that add claims to tokens, userinfo and introspection'}
          roles: {type: array, maxItems: 256, items: {type: string}, description: Roles of the client itself. Only claim rules read them}
          groups: {type: array, maxItems: 256, items: {type: string}, description: Groups of the client itself. Only claim rules read them}
          attributes: {type: object, additionalProperties: true, description: Values of any JSON type that claim rules can read}
          extra_audiences: {type: array, maxItems: 16, items: {type: string}, description: Those of its `resources` that are added to `aud` if a request names none}
          refresh_token_rotation: {type: boolean, description: 'Replaces refresh tokens on each use. The default is the setting of the tenant'}
          refresh_token_idle_lifetime: {$ref: '#/components/schemas/Lifetime'}
          offline_token_lifetime: {$ref: '#/components/schemas/Lifetime'}
          offline_token_idle_lifetime: {$ref: '#/components/schemas/Lifetime'}
          default_scopes: {type: array, maxItems: 256, items: {type: string}, description: 'Those of `scope` that every grant gets. If there are any, the others must be requested'}
          client_uri: {type: string}
          logo_uri: {type: string}
          policy_uri: {type: string}
          tos_uri: {type: string}
          contacts: {type: array, items: {type: string}}
          software_id: {type: string}
          software_version: {type: string}
          approved: {type: boolean, description: 'Whether an administrator has approved the client. `skip_consent`, `introspection`, `token_exchange_*` and the client''s claim rules take effect only for approved clients. Users see a warning for other clients. An administrator approves a client by registering it or setting one of these fields'}
        client_secret: &chosen-secret {type: string, minLength: 20, maxLength: 128, writeOnly: true, description: 'A secret from a secret store or another server, instead of a generated one. If it differs from the current secret, that one becomes the previous secret'}
        client_secret_sha256: &secret-sha256 {type: string, pattern: '^[0-9A-Fa-f]{64}$', writeOnly: true, description: Alternative to client_secret if the other server stored only an unsalted SHA-256 hash. Does not work with client_secret_jwt}
        client_secret_hash: &secret-hash {type: string, maxLength: 256, writeOnly: true, description: Alternative to client_secret if the other server stored a bcrypt or PBKDF2 hash. The first use of the secret replaces the hash. Does not work with client_secret_jwt}
        client_secret_expires_at: &secret-end {oneOf: [{type: number}, {type: string}], description: 'The end of the current secret, in Unix seconds or as an RFC 3339 time. 0 means never. If omitted, a secret keeps its end, and a new one has none'}
        previous_secret_keep: &secret-keep {oneOf: [{type: integer}, {type: string}], writeOnly: true, description: 'The duration from now for which the previous secret stays valid at most. 0 ends it now, and also the registration access token, which could get a new secret'}
        previous_secret_valid: {description: 'Read-only. An update may repeat the value that a GET returns'}
        previous_secret_expires_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
        client_id_issued_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
        updated_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
        generation: {description: 'Read-only. An update may repeat the value that a GET returns'}
        client_id_metadata_document: {description: 'Read-only. An update may repeat the value that a GET returns'}
        self_registered: {description: 'Read-only. An update may repeat the value that a GET returns'}
        software_statement: {description: 'Read-only. An update may repeat the value that a GET returns'}
        unknown_scopes: {description: 'Read-only. An update may repeat the value that a GET returns'}
        warnings: {description: 'Read-only. An update may repeat the value that a GET returns'}
        approved_by: {description: 'Read-only. An update may repeat the value that a GET returns'}
        approved_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
        shared_by: {description: 'Read-only. An update may repeat the value that a GET returns'}
        waiting: {description: 'Read-only. An update may repeat the value that a GET returns'}
      additionalProperties: false
    ClientPatch:
      type: object
      description: Fields of a ClientRegistration. null resets a field to its default
      additionalProperties: true
    Client:
      type: object
      required: [client_id, enabled, client_id_issued_at, generation]
      properties: &admin-client-fields
        <<: &client-response-fields
          <<: *client-fields
          access_token_lifetime: {type: integer, minimum: -1, description: '-1 means that the token never expires'}
          user_access_token_lifetime: {type: integer, minimum: -1, description: '-1 means that the token never expires'}
          refresh_token_lifetime: {type: integer, minimum: -1, description: '-1 means that the token never expires'}
          refresh_grace: {type: integer, minimum: 0, maximum: 600, description: Seconds during which a replaced refresh token can be used again. 0 disables reuse}
          default_max_age: {type: integer, minimum: 1}
          id_token_lifetime: {type: integer, minimum: 1}
          refresh_token_idle_lifetime: {type: integer, minimum: 1}
          offline_token_lifetime: {type: integer, minimum: 1}
          offline_token_idle_lifetime: {type: integer, minimum: 1}
          client_id_issued_at: {type: integer, format: int64}
          updated_at: {type: integer, format: int64}
          generation: {type: integer, format: int64, description: The version number in the ETag}
          self_registered: {type: boolean}
          client_id_metadata_document: {type: boolean, description: The client comes from the metadata document at its ID}
          software_statement: {type: string, description: The software statement that the client registered with}
          unknown_scopes: {type: array, items: {type: string}, description: Scopes of the client that no token gets until the tenant registers them}
          warnings: {type: array, items: {type: string}, description: Warnings about risky settings that were accepted}
        client_secret_expires_at: {type: integer, format: int64, description: 'The end of the current secret. If it is 0 or missing, the secret never expires'}
        previous_secret_valid: {type: boolean, description: The secret from before the last rotation still works}
        previous_secret_expires_at: {type: integer, format: int64, description: 'Its end. Without one, it works until the next rotation'}
        approved_by: {type: string, description: 'The administrator who approved the client, as named in the audit log'}
        approved_at: {type: integer, format: int64}
        shared_by: {type: string, description: "The owning tenant, if this client is a shared copy. The owner manages names, keys and secrets. This tenant controls the client's destinations and permissions"}
        waiting: {type: object, description: 'Values that the owning tenant has added and this tenant has not accepted yet, by field name. Accept the application again, or set the fields'}
    SelfRegisteredClient:
      type: object
      required: [client_id, enabled, client_id_issued_at, generation, registration_access_token, registration_client_uri]
      properties: &self-registered-client-fields
        <<: *client-response-fields
        client_secret: {type: string, format: password, description: Included only in the response that creates the secret}
        client_secret_expires_at: {type: integer, format: int64, description: '0 means that the secret never expires'}
        registration_access_token: {type: string}
        registration_client_uri: {type: string}
    WSO2Client:
      type: object
      required: [client_id, enabled, client_id_issued_at, generation, registration_access_token, registration_client_uri, ext_token_type, ext_pkce_mandatory, ext_pkce_support_plain, ext_public_client]
      properties:
        <<: *self-registered-client-fields
        access_token_lifetime: {type: integer, minimum: 1, maximum: 2592000}
        user_access_token_lifetime: {type: integer, minimum: 1, maximum: 2592000}
        refresh_token_lifetime: {type: integer, minimum: 1}
        ext_application_display_name: {type: string}
        ext_token_type: {type: string, enum: [JWT, Default]}
        ext_application_token_lifetime: {type: integer}
        ext_user_token_lifetime: {type: integer}
        ext_refresh_token_lifetime: {type: integer}
        ext_id_token_lifetime: {type: integer}
        ext_pkce_mandatory: {type: boolean}
        ext_pkce_support_plain: {type: boolean, description: Same as pkce_plain_allowed}
        ext_public_client: {type: boolean}
    WSO2ClientMetadata:
      type: object
      description: ClientMetadata with WSO2's field names as fallbacks. Other WSO2 fields are ignored, and only the operator can set lifetimes.
      properties:
        ext_application_display_name: {type: string, description: Same as client_name}
        ext_pkce_mandatory: {type: boolean, description: Same as require_pkce}
        ext_public_client: {type: boolean, description: Same as setting token_endpoint_auth_method to none}
        url: {type: string, description: Same as client_uri}
        ext_param_client_id: {type: string, description: Not allowed. A request with this field is rejected}
        ext_param_client_secret: {type: string, description: Not allowed. A request with this field is rejected}
      additionalProperties: true
    WSO2Registration:
      type: object
      properties:
        callbackUrl: {type: string, description: 'A redirect URI, or several as regexp=(a|b)'}
        clientName: {type: string}
        grantType: {type: string, description: Space-separated grant types}
        owner: {type: string, description: Ignored}
        saasApp: {type: boolean, description: 'Ignored, because a client belongs to one tenant'}
        tokenType: {type: string, description: 'Ignored, because the operator sets the token format'}
      additionalProperties: true
    WSO2Registered:
      type: object
      required: [clientId, clientName, callBackURL, isSaasApplication, appOwner, jsonString, jsonAppAttribute, tokenType]
      properties:
        clientId: {type: string}
        clientSecret: {type: string, format: password}
        clientName: {type: string}
        callBackURL: {type: string}
        isSaasApplication: {type: boolean}
        appOwner: {type: string}
        jsonString: {type: string, description: 'JSON text with grant_types, redirect_uris and client_name'}
        jsonAppAttribute: {type: string}
        tokenType: {type: string, enum: [JWT, OAUTH]}
    ClientMetadata:
      type: object
      description: The ClientRegistration fields that a client can set itself. They come from OpenID Connect, its logout specifications, and RFC 7591, 8705, 9126, 9396, 9449 and 9701. Other fields are ignored.
      properties:
        client_name: {type: string, maxLength: 256}
        redirect_uris: {type: array, items: {type: string}}
        grant_types: {type: array, items: {type: string}, description: 'Defaults to [authorization_code], which requires redirect_uris'}
        scope: {type: string, description: Defaults to all scopes that the policy allows}
        software_statement: {type: string, description: A JWT from an issuer listed in the policy. Its claims override the other fields}
      additionalProperties: true
    InitialAccessTokenRequest:
      type: object
      properties:
        ttl: {$ref: '#/components/schemas/Lifetime'}
        uses: {type: integer, minimum: 0, maximum: 1000000, description: How often the token can be used. Defaults to 1. 0 means unlimited}
      additionalProperties: false
    InitialAccessToken:
      type: object
      required: [id, created_at, expires_at]
      properties:
        id: {type: string}
        uses_left: {type: integer, description: Omitted if the number of uses is unlimited}
        created_at: {type: integer, format: int64}
        expires_at: {type: integer, format: int64}
    InitialAccessTokenMade:
      type: object
      required: [id, token, created_at, expires_at]
      properties:
        id: {type: string}
        token: {type: string}
        uses_left: {type: integer, description: Omitted if the number of uses is unlimited}
        created_at: {type: integer, format: int64}
        expires_at: {type: integer, format: int64}
    InitialAccessTokenPage:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/InitialAccessToken'}}
        next_cursor: {type: string}
    StatementIssuer:
      type: object
      required: [issuer]
      properties:
        issuer: {type: string, maxLength: 256, description: The exact iss value of the software statements}
        jwks: {type: object, description: The issuer's public keys}
        jwks_uri: {type: string, description: URL of the issuer's keys. Alternative to jwks}
        alg: {type: string, enum: [ES256, ES384, ES512, EdDSA, Ed25519, PS256, PS384, PS512, RS256, RS384, RS512, ML-DSA-44, ML-DSA-65, ML-DSA-87], description: Signing algorithm of the statements. Defaults to the algorithm of each key}
        software_ids: {type: array, items: {type: string}, description: Software IDs that the issuer can sign statements for. Defaults to all}
        bound_claims: {$ref: '#/components/schemas/BoundClaims'}
      additionalProperties: false
    RegistrationPolicyRequest:
      type: object
      properties:
        grant_types: {type: array, items: {type: string}, description: 'Allowed grant types. An empty list means [authorization_code, refresh_token]'}
        scopes: {type: array, items: {type: string}, description: 'Scopes allowed in addition to openid, profile, email, address, phone and offline_access'}
        max_clients: {type: integer, minimum: 0, description: Maximum number of self-registered clients. 0 means 1000}
        unused_lifetime:
          oneOf: [{type: integer, minimum: 0}, {type: string}]
          description: A client that registered without an initial access token is deleted once it has obtained no token for this long, and has none that is still valid. Use seconds or a duration such as 240h. 0 means 30 days
        max_per_address: {type: integer, minimum: 0, description: 'Maximum registrations per IP address, and updates per client, in an hour at one node. 0 means 100'}
        allowed_origins: {type: array, items: {type: string}, description: Web origins whose pages may register clients (CORS)}
        open: {type: boolean, description: Allows anyone to register without an initial access token}
        statement_issuers:
          type: array
          description: Trusted issuers of software statements (RFC 7591 §2.3)
          items: {$ref: '#/components/schemas/StatementIssuer'}
        require_software_statement: {type: boolean, description: Requires a software statement for every registration}
        assertion_audience_token_endpoint:
          type: boolean
          description: Lets the assertions of all the tenant's clients use the token endpoint as their audience, in addition to the issuer
      additionalProperties: false
    RegistrationPolicy:
      type: object
      required: [grant_types, scopes, max_clients, max_per_address, unused_lifetime, allowed_origins, open, assertion_audience_token_endpoint, statement_issuers, require_software_statement]
      properties:
        grant_types: {type: array, items: {type: string}}
        scopes: {type: array, items: {type: string}}
        statement_issuers: {type: array, items: {$ref: '#/components/schemas/StatementIssuer'}}
        require_software_statement: {type: boolean}
        max_clients: {type: integer}
        max_per_address: {type: integer}
        unused_lifetime: {type: integer}
        allowed_origins: {type: array, items: {type: string}}
        open: {type: boolean}
        assertion_audience_token_endpoint: {type: boolean}
    ClientWithSecret:
      type: object
      required: [client_id, enabled, client_id_issued_at, generation]
      properties:
        <<: *admin-client-fields
        client_secret: {type: string, format: password, description: Included only in the response that creates the secret}
    AgentRequest:
      type: object
      required: [owner, purpose, expires_at]
      properties:
        <<: *client-fields
        client_secret: *chosen-secret
        client_secret_sha256: *secret-sha256
        client_secret_hash: *secret-hash
        client_secret_expires_at: *secret-end
        previous_secret_keep: *secret-keep
        name: {type: string, maxLength: 256, description: Defaults to the client_name or the client_id}
        owner: {type: string, description: The ID or name of a user}
        purpose: {type: string, maxLength: 256}
        expires_at: {oneOf: [{type: number}, {type: string}], description: 'The end, in Unix seconds or as an RFC 3339 time. No token outlives it'}
        may_start_agents: {type: boolean, description: Defaults to true}
    AgentPatch:
      type: object
      description: Any fields of AgentRequest. `null` resets a field of the client to its default
      additionalProperties: true
    Agent:
      type: object
      required: [id, client_id, name, status, owner, purpose, expires_at, may_start_agents, enabled, generation]
      properties:
        <<: *admin-client-fields
        id: {type: string, description: The same as client_id}
        name: {type: string}
        status: {type: string, enum: [active, stopped, ended]}
        owner: {type: string, description: The ID of a user}
        owner_name: {type: string}
        purpose: {type: string}
        expires_at: {type: integer, format: int64}
        parent: {type: string, description: The agent that started this one}
        may_start_agents: {type: boolean}
        stopped_at: {type: integer, format: int64}
        stop_reason: {type: string, enum: [direct, parent, owner]}
        last_token: {$ref: '#/components/schemas/AgentToken'}
        client_secret: {type: string, format: password, description: Included only in the response that creates the secret}
    AgentList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Agent'}}
        next_cursor: {type: string}
    AgentToken:
      type: object
      description: A token that a node remembers in memory. A long scope or audience is shortened
      required: [id, root, client_id, subject, grant_type, scope, audience, issued_at, expires_at]
      properties:
        id: {type: string, description: The jti}
        parent: {type: string, description: The jti of the token that it was exchanged from}
        root: {type: string, description: The jti of the first token of its tree}
        client_id: {type: string}
        subject: {type: string}
        subject_name: {type: string, description: 'The name of the user, if the subject is one'}
        grant_type: {type: string}
        scope: {type: string}
        audience: {type: array, items: {type: string}}
        issued_at: {type: integer, format: int64}
        expires_at: {type: integer, format: int64}
        status: {type: string, enum: [active, revoked, expired], description: Only in the tokens of a tree}
    AgentTree:
      type: object
      required: [agents, tokens, all_nodes_answered]
      properties:
        agents: {type: array, items: {$ref: '#/components/schemas/Agent'}, description: Parents come before their children}
        tokens: {type: array, items: {$ref: '#/components/schemas/AgentToken'}, description: Newest first}
        all_nodes_answered: {type: boolean}
    ChildAgent:
      type: object
      required: [client_id, client_secret, name, grant_types, expires_at]
      properties:
        client_id: {type: string}
        client_secret: {type: string, format: password}
        name: {type: string}
        scope: {type: string}
        resources: {type: array, items: {type: string}}
        grant_types: {type: array, items: {type: string}}
        expires_at: {type: integer, format: int64}
    StopRequest:
      type: object
      properties:
        user: {type: string, description: "A user's ID, name or verified address, or the subject of a person at another issuer. Stops the person's agents, and revokes all tokens and sessions of the person"}
        root: {type: string, description: The jti of a token. Revokes that token and all tokens derived from it}
        token: {type: string, description: "A token of this tenant, or a third party's JWT. Revokes that token and all tokens derived from it"}
    ClientList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Client'}}
        next_cursor: {type: string}
    UserProfile:
      type: object
      required: [username]
      properties:
        username: {type: string}
        password: {type: string, format: password, description: Password login is not possible until a password is set}
        password_hash: {type: string, maxLength: 256, writeOnly: true, description: 'A hash from another server as a PHC string. Alternative to password. The formats are $argon2id$…, $pbkdf2-sha256$i=10000$salt$hash and $sha256$salt$hash; sha512 can replace sha256, and PBKDF2 may also use sha1. The last format hashes the password followed by the salt. The limits are 1500000 iterations for PBKDF2 and m=65536,t=10,p=4 for argon2id. The first login replaces the hash with an argon2id hash'}
        imported:
          type: object
          writeOnly: true
          description: What a user brings from another server. Accepted only on creation
          properties:
            id: {type: string, description: The ID that the user keeps as sub. It must be a UUID in lower case}
            totp_secret: {type: string, description: 'The base32 secret of an authenticator app that uses SHA-1, 6 digits and 30 seconds'}
            links:
              type: array
              maxItems: 10
              description: Accounts at identity providers of the tenant that the user can sign in with
              items:
                type: object
                required: [provider, subject]
                properties:
                  provider: {type: string}
                  subject: {type: string}
                additionalProperties: false
          additionalProperties: false
        enabled: {type: boolean}
        email: {type: string}
        email_verified: {type: boolean}
        name: {type: string}
        given_name: {type: string}
        family_name: {type: string}
        phone_number: {type: string}
        phone_number_verified: {type: boolean}
        locale: {type: string}
        roles: {type: array, items: {type: string}}
        groups: {type: array, items: {type: string}}
        entitlements: {type: array, items: {type: string}}
        claims: {type: object, additionalProperties: true, description: Additional claims of the user. Claims that have their own field or that the server sets are not allowed}
        second_factor: {type: boolean, description: Requires a second factor in addition to the password}
        must_change_password: {type: boolean, description: The user must choose a new password at the next password login}
        signed_up: {type: boolean, description: 'The user has created the account herself, and stays a partner whatever her roles are. An update keeps this unless it names it'}
        id: {description: 'Read-only. An update may repeat the value that a GET returns'}
        has_password: {description: 'Read-only. An update may repeat the value that a GET returns'}
        old_password_hash: {description: 'Read-only. An update may repeat the value that a GET returns'}
        user_store: {description: 'Read-only. An update may repeat the value that a GET returns'}
        scim_source: {description: 'Read-only. An update may repeat the value that a GET returns'}
        provider_roles: {description: 'Read-only. An update may repeat the value that a GET returns'}
        locked_until: {description: 'Read-only. An update may repeat the value that a GET returns'}
        created_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
        updated_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
        generation: {description: 'Read-only. An update may repeat the value that a GET returns'}
      additionalProperties: false
    UserPatch:
      type: object
      description: Fields of a UserProfile. null resets a field to its default
      additionalProperties: true
    UserStoreMembers:
      type: object
      additionalProperties: false
      properties:
        name: {type: string, minLength: 1, maxLength: 64, description: The domain that users type before the slash in their user name. Required on creation}
        display_name: {type: string, maxLength: 255}
        type: {type: string, enum: [ldap, active_directory, samba, openldap, 389ds, freeipa], description: 'The preset that supplies the default filters and attributes. Changing it can change the ID attribute, which gives all users new accounts'}
        enabled: {type: boolean, description: "If false, the store's users cannot sign in or get tokens"}
        order: {type: integer, format: int32, description: Position in the lookup order for user names without a domain. The built-in store is always first}
        urls: {type: array, minItems: 1, maxItems: 16, items: {type: string}, description: 'Server URLs, such as ldaps://host:636 or ldap://host:389. Keyraft uses the first server that works'}
        start_tls: {type: boolean, description: 'Enables StartTLS for ldap:// URLs. Required except for loopback addresses'}
        server_name: {type: string, maxLength: 255, description: The name that the server certificate must contain. Defaults to the host in the URL}
        certificates: {type: string, description: Trusted CA certificates in PEM format. Defaults to the system's CAs}
        bind_dn: {type: string, maxLength: 1024, description: The account that Keyraft uses to look up users}
        bind_password: {type: string, format: password, writeOnly: true, description: 'Stored sealed and never returned. If omitted, the stored password is kept. Send it again if a change to urls, start_tls, server_name or certificates selects a different server'}
        user_base: {type: string, minLength: 1, maxLength: 1024, description: Base DN for user searches}
        user_filter: {type: string, maxLength: 4096, description: Filter that selects the users who can sign in (RFC 4515)}
        login_attributes: {type: array, maxItems: 16, items: {type: string}, description: Attributes that are matched against the login name. The first attribute provides the user name in Keyraft}
        id_attribute: {type: string, description: "The attribute with the user's permanent ID, such as entryUUID or objectGUID. The default depends on the type"}
        group_base: {type: string, maxLength: 1024, description: 'Base DN for group searches. If omitted, groups are not looked up'}
        group_filter: {type: string, maxLength: 4096}
        group_name_attribute: {type: string, description: Defaults to cn}
        member_attribute: {type: string, description: The attribute that lists a group's members. The default depends on the type}
        group_nesting: {type: integer, format: int32, maximum: 20, description: Maximum depth of nested groups. Defaults to 5. -1 disables nesting}
        claim_mapping: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimMapping'}, description: 'Maps attributes to email, name, given_name, family_name, phone_number, locale or custom claims'}
        role_mapping: {type: array, maxItems: 1000, items: {$ref: '#/components/schemas/ClaimMapping'}, description: Maps group names or DNs to roles}
        trust_email: {type: boolean, description: Treats the directory's email addresses as verified}
        password_change_url: {type: string, maxLength: 256, description: 'The HTTPS page where users change their directory password. Keyraft shows it when the directory demands a new password'}
        timeout: {description: Timeout for one call. Defaults to 3 s. The maximum is 30 s, allOf: [{$ref: '#/components/schemas/Lifetime'}]}
        connections: {type: integer, format: int32, minimum: 0, maximum: 256, description: Maximum concurrent connections per node. Defaults to 8}
        created_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
    UserStore:
      type: object
      required: [name, type, enabled, order, urls, user_base, created_at]
      properties:
        name: {type: string, minLength: 1, maxLength: 64, description: The domain that users type before the slash in their user name. Required on creation}
        display_name: {type: string, maxLength: 255}
        type: {type: string, enum: [ldap, active_directory, samba, openldap, 389ds, freeipa], description: 'The preset that supplies the default filters and attributes. Changing it can change the ID attribute, which gives all users new accounts'}
        enabled: {type: boolean, description: "If false, the store's users cannot sign in or get tokens"}
        order: {type: integer, format: int32, description: Position in the lookup order for user names without a domain. The built-in store is always first}
        urls: {type: array, minItems: 1, maxItems: 16, items: {type: string}, description: 'Server URLs, such as ldaps://host:636 or ldap://host:389. Keyraft uses the first server that works'}
        start_tls: {type: boolean, description: 'Enables StartTLS for ldap:// URLs. Required except for loopback addresses'}
        server_name: {type: string, maxLength: 255, description: The name that the server certificate must contain. Defaults to the host in the URL}
        certificates: {type: string, description: Trusted CA certificates in PEM format. Defaults to the system's CAs}
        bind_dn: {type: string, maxLength: 1024, description: The account that Keyraft uses to look up users}
        user_base: {type: string, minLength: 1, maxLength: 1024, description: Base DN for user searches}
        user_filter: {type: string, maxLength: 4096, description: Filter that selects the users who can sign in (RFC 4515)}
        login_attributes: {type: array, maxItems: 16, items: {type: string}, description: Attributes that are matched against the login name. The first attribute provides the user name in Keyraft}
        id_attribute: {type: string, description: "The attribute with the user's permanent ID, such as entryUUID or objectGUID. The default depends on the type"}
        group_base: {type: string, maxLength: 1024, description: 'Base DN for group searches. If omitted, groups are not looked up'}
        group_filter: {type: string, maxLength: 4096}
        group_name_attribute: {type: string, description: Defaults to cn}
        member_attribute: {type: string, description: The attribute that lists a group's members. The default depends on the type}
        group_nesting: {type: integer, format: int32, maximum: 20, description: Maximum depth of nested groups. Defaults to 5. -1 disables nesting}
        claim_mapping: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimMapping'}, description: 'Maps attributes to email, name, given_name, family_name, phone_number, locale or custom claims'}
        role_mapping: {type: array, maxItems: 1000, items: {$ref: '#/components/schemas/ClaimMapping'}, description: Maps group names or DNs to roles}
        trust_email: {type: boolean, description: Treats the directory's email addresses as verified}
        password_change_url: {type: string, maxLength: 256, description: 'The HTTPS page where users change their directory password. Keyraft shows it when the directory demands a new password'}
        timeout: {description: Timeout for one call. Defaults to 3 s. The maximum is 30 s, allOf: [{$ref: '#/components/schemas/Lifetime'}]}
        connections: {type: integer, format: int32, minimum: 0, maximum: 256, description: Maximum concurrent connections per node. Defaults to 8}
        created_at: {type: integer, format: int64}
    UserStoreList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/UserStore'}}
        next_cursor: {type: string}
    CheckStep:
      type: object
      required: [step, ok, detail]
      properties:
        step: {type: string, description: Name of the test step}
        ok: {type: boolean}
        detail: {type: string}
        fix: {type: string, description: How to fix the problem}
    User:
      type: object
      required: [id, username, enabled, has_password, created_at, updated_at, generation]
      properties:
        id: {type: string, description: "The user's permanent ID, which is the public subject in tokens"}
        username: {type: string}
        enabled: {type: boolean}
        email: {type: string}
        email_verified: {type: boolean}
        name: {type: string}
        given_name: {type: string}
        family_name: {type: string}
        phone_number: {type: string}
        phone_number_verified: {type: boolean}
        locale: {type: string}
        roles: {type: array, items: {type: string}}
        groups: {type: array, items: {type: string}}
        entitlements: {type: array, items: {type: string}}
        claims: {type: object, additionalProperties: true, description: Additional claims of the user. Claims that have their own field or that the server sets are not allowed}
        second_factor: {type: boolean, description: Requires a second factor in addition to the password}
        must_change_password: {type: boolean, description: The user must choose a new password at the next password login}
        signed_up: {type: boolean, description: 'The user has created the account herself, and stays a partner whatever her roles are. An update keeps this unless it names it'}
        has_password: {type: boolean}
        old_password_hash: {type: boolean, description: The password hash was imported from another server. It is replaced when the user signs in}
        warnings: {type: array, items: {type: string}, description: 'Data that applications will reject or never see, such as an unverified email address or an unregistered group'}
        user_store: {type: string, description: The user's directory or realm. Omitted for users in the built-in store}
        scim_source: {type: string, description: The SCIM source that manages the user}
        provider_roles:
          type: array
          items: {type: string}
          description: |-
            The entries in `roles` that come only from an identity provider. They do not grant scopes that start with
            `keyraft:`. To assign such a role in Keyraft, remove it from `roles` and add it again.
        locked_until: {type: integer, format: int64, description: 'End of the lockout after wrong passwords, in seconds since 1970. Omitted if the account is not locked'}
        created_at: {type: integer, format: int64}
        updated_at: {type: integer, format: int64}
        generation: {type: integer, format: int64, description: The version number in the ETag}
    UserList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/User'}}
        next_cursor: {type: string}
    SessionList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Session'}}
        next_cursor: {type: string}
    Session:
      type: object
      required: [id, created_at, auth_time, expires_at, acr, amr]
      properties:
        id: {type: string, description: The `sid` claim in ID tokens}
        created_at: {type: integer, format: int64, description: 'In seconds since 1970, like `auth_time` and `expires_at`'}
        auth_time: {type: integer, format: int64, description: When the user last authenticated}
        expires_at: {type: integer, format: int64, description: 'When the session expires, regardless of activity'}
        acr: {type: string, description: '`urn:keyraft:acr:1fa`, or `urn:keyraft:acr:2fa` for two factors'}
        amr: {type: array, items: {type: string}, description: 'Authentication methods (RFC 8176): `pwd`, `otp`, `pop` for a passkey, `mfa` for two factors'}
        user_agent: {type: string}
        address: {type: string}
    ConsentList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Consent'}}
        next_cursor: {type: string}
    Consent:
      type: object
      required: [client_id, scopes, granted_at]
      properties:
        client_id: {type: string}
        scopes: {type: array, items: {type: string}}
        claims: {type: array, items: {type: string}}
        resources: {type: array, items: {type: string}}
        granted_at: {type: integer, format: int64, description: In seconds}
    CredentialList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Credential'}}
        next_cursor: {type: string}
    Credential:
      type: object
      required: [id, kind, created_at]
      properties:
        id: {type: string}
        kind: {type: string, enum: [totp, passkey, recovery]}
        name: {type: string, description: The name that the user chose}
        created_at: {type: integer, format: int64, description: 'In seconds since 1970, like `used_at`'}
        used_at: {type: integer, format: int64}
    SetPasswordRequest:
      type: object
      required: [password]
      properties:
        password: {type: string, format: password}
        must_change_password: {type: boolean, description: The user must choose a new password at the next password login}
      additionalProperties: false
    MailStatus:
      type: object
      required: [enabled]
      properties:
        enabled: {type: boolean}
    UserMailRequest:
      type: object
      required: [kind]
      properties:
        kind: {type: string, enum: [invitation, password_reset, verification]}
        to: {type: string, description: No mail is sent unless the user still has this address}
    SentMail:
      type: object
      required: [to, expires_at]
      properties:
        to: {type: string}
        expires_at: {type: integer, format: int64, description: In seconds}
    TestMailRequest:
      type: object
      required: [to]
      properties:
        to: {type: string}
    ResetLink:
      type: object
      required: [url, expires_at]
      properties:
        url: {type: string, format: uri, description: 'The single-use link, shown only once'}
        expires_at: {type: integer, format: int64, description: In seconds}
    RotateSecretRequest:
      type: object
      properties:
        client_secret: *chosen-secret
        client_secret_sha256: *secret-sha256
        client_secret_hash: *secret-hash
        client_secret_expires_at: *secret-end
        keep: {$ref: '#/components/schemas/Duration'}
      additionalProperties: false
    APIKeyRequest:
      type: object
      properties:
        apis: {type: array, maxItems: 32, items: {type: string}, description: 'Names of the only APIs at which the API key works. By default, it works at all that admit the application, now and later'}
        name: {type: string, description: Where the API key is used}
        key_sha256: {type: string, description: 'Imports the key of another gateway that has this SHA-256, in hex. Only an administrator may. The answer then has no key, and does not wait for gateways'}
        scopes: {type: array, maxItems: 100, items: {type: string}, description: 'By default, the API key has the scopes of the application''s subscriptions, and follows them. At an open API that it names, it has all that the application may have'}
        networks: {type: array, maxItems: 32, items: {type: string}, description: IP addresses or CIDR networks from which the API key may be used. Defaults to all}
        key_type: {type: string, enum: [PRODUCTION, SANDBOX], description: The default is PRODUCTION}
        expires_in:
          description: Seconds, or a duration such as `720h`. If omitted or 0, the API key never expires
          oneOf:
            - {type: integer, format: int64, minimum: 0}
            - {type: string}
      additionalProperties: false
    APIKey:
      type: object
      required: [id, application, apis, key_type, state, scopes, networks, created_at]
      properties:
        id: {type: string, description: "The first 24 hexadecimal digits of the API key's SHA-256, or of a hash of that if it was imported"}
        name: {type: string}
        application: {type: string}
        apis: {type: array, items: {type: string}, description: The only APIs at which it works. Empty if it works at all that admit the application}
        key_type: {type: string, enum: [PRODUCTION, SANDBOX]}
        state: {type: string, enum: [active, suspended, expired]}
        suspended_by: {type: string, enum: [application, owner, tenant, apis], description: 'Why it is suspended. The `application` is disabled; it has no group and its `owner` is disabled or deleted; the `tenant` allows no API keys; or all `apis` that it names refuse it'}
        scopes: {type: array, items: {type: string}}
        all_scopes: {type: boolean, description: True if it names none and follows the subscriptions}
        withheld_scopes: {type: array, items: {type: string}, description: Scopes of the API key that the application may not have at present}
        networks: {type: array, items: {type: string}}
        created_at: {type: integer, format: int64}
        expires_at: {type: integer, format: int64, description: Absent if the API key never expires}
        last_used_at: {type: integer, format: int64, description: When a gateway last accepted the API key. Absent if none has reported that}
    GatewayUsage:
      type: object
      properties:
        api_keys:
          type: array
          maxItems: 250
          items:
            type: object
            properties:
              tenant: {type: string}
              id: {type: string}
              age_ms: {type: integer, format: int64, minimum: 0, description: The time since the latest use}
      additionalProperties: false
    GatewayRefusals:
      type: object
      properties:
        instance: {type: string, description: The name of the process}
        items:
          type: array
          maxItems: 100
          items:
            type: object
            required: [request_id, status, reason]
            properties:
              request_id: {type: string, description: 'Up to 64 letters, digits and dashes'}
              age_ms: {type: integer, format: int64, minimum: 0, description: The time since the refusal}
              tenant: {type: string}
              client_id: {type: string, description: Only of an authentic token}
              api_key_id: {type: string}
              api: {type: string}
              method: {type: string}
              path: {type: string}
              remote: {type: string, description: The caller's IP address}
              status: {type: integer, minimum: 400, maximum: 599}
              error: {type: string, description: The OAuth error code}
              reason: {type: string, description: Small letters and underscores}
              cause: {type: string}
      additionalProperties: false
    RefusedRequest:
      type: object
      required: [at_ms, request_id, node, method, status, cause]
      properties:
        at_ms: {type: integer, format: int64, description: Unix milliseconds}
        request_id: {type: string}
        node: {type: string, description: 'The node that has refused it, or to which the gateway has reported it'}
        gateway: {type: string, description: The name of the gateway that has refused it. Absent if a node has}
        gateway_id: {type: string}
        instance: {type: string, description: The name of the gateway's process}
        api: {type: string, description: The API that was called at the gateway}
        path: {type: string, description: 'The path that was called at the gateway, as far as it consists of plain words'}
        reason: {type: string, description: The gateway's X-Keyraft-Reason}
        api_key_id: {type: string}
        tenant: {type: string}
        client_id: {type: string, description: As the request claims. An unknown ID that may be a secret is left out}
        grant_type: {type: string}
        user: {type: string, description: Only the name of an existing user}
        caller: {type: string, description: The authenticated administrator or gateway}
        method: {type: string}
        route: {type: string}
        status: {type: integer, description: Below 400 if the refusal was a redirect or a login page}
        error: {type: string, description: The error code}
        cause: {type: string, description: 'The true cause in English, which the caller may not have been told'}
        detail: {type: string, description: The internal error behind a 5xx. Only for cluster operators}
        remote: {type: string, description: The caller's address}
    RefusedRequestList:
      type: object
      required: [items, complete]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/RefusedRequest'}}
        complete: {type: boolean, description: False if a node did not answer}
    TrafficInterval:
      type: object
      required: [start, tokens, refused]
      properties:
        start: {type: integer, format: int64}
        tokens: {type: integer, format: int64}
        refused: {type: integer, format: int64}
    Traffic:
      type: object
      required: [tokens, refused, interval_seconds, intervals, complete]
      properties: &traffic-fields
        tokens: {type: integer, format: int64, description: Successful token requests}
        refused: {type: integer, format: int64, description: 'Requests that nodes have refused, without the mistakes of administrators and developers'}
        interval_seconds: {type: integer, format: int64}
        intervals: {type: array, items: {$ref: '#/components/schemas/TrafficInterval'}, description: Oldest first and without gaps}
        complete: {type: boolean, description: False if a node did not answer}
    ClientUsage:
      type: object
      required: [secrets, refusals, tokens, refused, interval_seconds, intervals, complete]
      properties:
        <<: *traffic-fields
        refusals: {type: array, items: {$ref: '#/components/schemas/RefusedRequest'}, description: The ten latest}
        last_used_at: {type: integer, format: int64, description: When the client last authenticated or got a token. Absent if no use is known}
        secrets:
          type: array
          items:
            type: object
            required: [state, created_at]
            properties:
              state: {type: string, description: '`current`, `previous` or `expired`'}
              created_at: {type: integer, format: int64}
              expires_at: {type: integer, format: int64}
              last_used_at: {type: integer, format: int64}
    NewAPIKey:
      type: object
      required: [id, application, apis, key_type, state, scopes, networks, created_at, header]
      properties:
        id: {type: string, description: The first 24 hexadecimal digits of the API key's SHA-256}
        name: {type: string}
        application: {type: string}
        apis: {type: array, items: {type: string}, description: The only APIs at which it works. Empty if it works at all that admit the application}
        key_type: {type: string, enum: [PRODUCTION, SANDBOX]}
        state: {type: string, enum: [active, suspended, expired]}
        suspended_by: {type: string, enum: [application, owner, tenant, apis], description: 'Why it is suspended. The `application` is disabled; it has no group and its `owner` is disabled or deleted; the `tenant` allows no API keys; or all `apis` that it names refuse it'}
        scopes: {type: array, items: {type: string}}
        all_scopes: {type: boolean, description: True if it names none and follows the subscriptions}
        withheld_scopes: {type: array, items: {type: string}, description: Scopes of the API key that the application may not have at present}
        networks: {type: array, items: {type: string}}
        created_at: {type: integer, format: int64}
        expires_at: {type: integer, format: int64, description: Absent if the API key never expires}
        key: {type: string, pattern: '^krk1_[0-9A-Za-z]{49}$', description: Absent for an imported key}
        header: {type: string, description: 'The request header to send the API key in, at the first API that it names or else by default. An API can name others'}
        seq: {type: integer, format: int64, description: 'Only with `wait=gateways`, like head, receipt and complete'}
        head: {type: integer, format: int64}
        receipt: {type: array, items: {$ref: '#/components/schemas/Confirmation'}}
        complete: {type: boolean}
    APIKeyList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/APIKey'}}
        next_cursor: {type: string}
    Catalogue:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/CatalogueEntry'}}
        next_cursor: {type: string}
    CatalogueEntry:
      type: object
      required: [name, key_managers, self_service, subscription, sandbox, scopes]
      properties: &catalogue-entry
        name: {type: string}
        title: {type: string}
        versions:
          type: array
          description: 'The versions that the catalogue shows, the oldest first, if there are several'
          items:
            type: object
            required: [name]
            properties:
              name: {type: string}
              version: {type: string}
              deprecated: {type: boolean}
              sunset_at: {type: integer, format: int64}
        kind: {type: string, enum: [mcp]}
        version: {type: string}
        context: {type: string, description: The path below which the API is served}
        summary: {type: string, description: 'The start of the description, as plain text'}
        address: {type: string, maxLength: 2000, description: The URL at which developers call the API. Its host decides between APIs with the same context}
        audience: {type: array, items: {type: string}, description: A token must have one of these audiences}
        key_managers: {type: array, items: {type: string}, description: Key managers that the API accepts and the caller may use}
        deprecated: {type: boolean, description: It takes no new subscribers}
        sunset_at: {type: integer, format: int64, description: 'When the API ends, in seconds since 1970. From then on, gateways answer 410'}
        self_service: {type: boolean, description: True if a new application of the caller needs nobody's approval}
        subscription: {type: string, enum: [approval, self_service, open]}
        sandbox: {type: boolean, description: Whether the API takes sandbox keys}
        scopes:
          type: array
          items:
            type: object
            required: [name]
            properties:
              name: {type: string}
              display_name: {type: string}
              description: {type: string}
              restricted: {type: boolean, description: 'True if the caller lacks a role for this scope, so that her keys get it only for users who have one'}
              assigned_only: {type: boolean, description: True if a subscription gives it only when its approver names it}
    CataloguePage:
      type: object
      required: [name, key_managers, self_service, subscription, sandbox, scopes, has_document, api_keys, operations]
      properties:
        <<: *catalogue-entry
        description: {type: string, maxLength: 65536, description: 'For the catalogue, in Markdown. HTML and images are not shown'}
        contact_name: {type: string, maxLength: 255, description: Whom developers can ask}
        contact_email: {type: string, maxLength: 255}
        contact_url: {type: string, maxLength: 2000, description: A web page at which developers get help}
        documentation_url: {type: string, maxLength: 2000, description: A web page with further documentation}
        successor: {type: string, description: 'Its next version, if the catalogue shows that'}
        has_document: {type: boolean, description: Whether there is an OpenAPI document to download}
        can_try: {type: boolean, description: "True if the gateways' reverse proxy serves it, so that the portal's page can call it"}
        default_plan: {type: string, description: The plan of a subscription whose approver picks no other}
        plans:
          type: array
          description: The plans that the API offers. Without any, it has no limit
          items:
            type: object
            required: [name]
            properties:
              name: {type: string}
              description: {type: string}
              rate: {$ref: '#/components/schemas/PlanRate'}
              quota: {$ref: '#/components/schemas/PlanAmount'}
              model_tokens: {$ref: '#/components/schemas/PlanAmount'}
              per_user: {type: boolean, description: 'Each user of a subscriber has the limits to herself. Tokens without a user share one count'}
              model_token_rate: {$ref: '#/components/schemas/PlanTokenRate'}
              models: {type: array, maxItems: 50, items: {type: string, minLength: 1, maxLength: 200}, description: 'The only values that `model` may have in the body of a call. Without any, every model is allowed'}
        api_keys: {type: boolean, description: Whether the API accepts API keys}
        api_keys_only: {type: boolean, description: True if the API accepts no access tokens}
        api_key_header: {type: string, description: 'The only headers that may hold an API key, with commas between them'}
        operations:
          type: array
          items:
            type: object
            required: [method, target, scopes]
            properties:
              method: {type: string, description: 'An HTTP method or an MCP method. * is any'}
              target: {type: string, description: 'A path, or the name of an MCP tool, prompt or resource'}
              scopes: {type: array, items: {type: string}, description: A token needs one of these scopes. An MCP method needs all of them}
              public: {type: boolean, description: True if the operation needs no token}
              scope_sets: {$ref: '#/components/schemas/ScopeSets'}
              users_only: {type: boolean, description: True if the token must stand for a user}
              summary: {type: string}
              deprecated: {type: boolean}
    OfferedAPIList:
      type: object
      required: [items]
      properties:
        items:
          type: array
          items:
            type: object
            required: [name, scopes]
            properties:
              name: {type: string}
              context: {type: string}
              scopes: {type: array, items: {type: string}, description: Scopes of the API that the application may have}
        next_cursor: {type: string}
    RevocationRequest:
      type: object
      description: Exactly one target, and optionally issued_before
      properties:
        token: {type: string, description: 'Revokes an access or ID token and the tokens exchanged from it, or a refresh token and its whole grant'}
        client_id: {type: string, description: 'Revokes everything issued to this client and the agents below it, including in tenants that it is shared with'}
        subject: {type: string, description: 'Revokes everything issued for a user, identified by ID, user name or any subject that a client knows. Also accepts other subjects of valid tokens'}
        session: {type: string, description: 'Ends a login session, identified by its `sid`, and revokes the tokens that came from it'}
        application: {type: string, description: Revokes everything issued to this application's clients}
        api_key: {type: string, description: 'Revokes an API key, identified by its ID or its text. `token` accepts the text too'}
        key_id: {type: string, description: Revokes all tokens that this signing key has signed}
        root: {type: string, description: 'Revokes all tokens in a delegation tree, identified by the jti of its first token'}
        all: {type: boolean, description: 'Revokes everything in the tenant, at every key manager or only at `key_manager`. All users must sign in again, and all clients need new tokens'}
        issued_before: {type: integer, format: int64, minimum: 0, description: Limits the revocation to tokens issued (iat) and sessions started at or before this time}
        key_manager: {type: string, description: 'The key manager that the token, client or subject belongs to; by default the built-in one. At a global key manager, the revocation counts in this tenant, or in all if an operator sends it in the tenant `default`'}
      additionalProperties: false
    ExternalRevocation:
      type: object
      required: [key_manager, kind]
      properties:
        key_manager: {type: string}
        kind: {type: string, enum: [token, client, subject, all]}
        target: {type: string}
        all_tenants: {type: boolean, description: It counts in every tenant that uses this global key manager}
        reason: {type: string, enum: [key_manager_gone, no_subject_claim, token_unconfirmed], description: Why the tokens stay valid}
        detail: {type: string, description: What to do about that}
        claims: {type: array, items: {type: string}, description: The claims with which a subject is compared}
        user: {$ref: '#/components/schemas/EndedUser'}
    EndedUser:
      type: object
      description: What has become of a revoked subject at her own server. A preview asks no other server, and leaves this out
      required: [status, sessions_ended]
      properties:
        status:
          type: string
          enum: [confirmed, unknown, unconfirmed]
          description: '`confirmed`: her server or her account here knows the name. `unknown`: the server does not. `unconfirmed`: it was not asked, or has not answered'
        subjects: {type: array, items: {type: string}, description: 'Her IDs at that server, which are revoked too'}
        sessions_ended: {type: boolean, description: The server has ended her sessions and refresh tokens}
        error: {type: string, description: Why a call to the server has failed}
    Revocation:
      type: object
      required: [seq, head]
      properties:
        seq: {type: integer, format: int64, description: Position in the event log. The revocation covers tokens issued at a lower head}
        head: {type: integer, format: int64}
        found: {$ref: '#/components/schemas/Found'}
        ended: {type: array, items: {$ref: '#/components/schemas/ExternalRevocation'}, description: What ends at other key managers}
        not_ended: {type: array, items: {$ref: '#/components/schemas/ExternalRevocation'}, description: What cannot be ended there. A receipt is then not complete}
        warnings: {type: array, items: {type: string}}
        receipt: {type: array, items: {$ref: '#/components/schemas/Confirmation'}}
        complete: {type: boolean, description: "Every recorded gateway process has confirmed the revocation, has signed off or has closed, and none may have a connection of the tokens open, and `not_ended` is empty"}
    Confirmation:
      type: object
      required: [gateway, head, ms, ok, fail_mode]
      properties:
        node: {type: string, description: 'With the reason `cut_off`: a node that may serve the tenant in outage mode until `closes_at`. `gateway` is then empty'}
        gateway: {type: string}
        name: {type: string, description: The name under which the gateway is registered}
        instance: {type: string}
        head: {type: integer, format: int64}
        ms: {type: integer, nullable: true, description: Milliseconds from the revocation to the gateway's acknowledgement}
        ok: {type: boolean}
        fail_mode: {type: string, enum: [closed, open]}
        reason: {type: string, enum: [unconfirmed, unsupported_kind, unknown_processes, cut_off, lingering], description: 'Why `ok` is false. `lingering`: the process refuses the tokens, but connections that are already open may still use them'}
        linger_ms: {type: integer, format: int64, description: 'For how long its open connections outlive the check of their token; -1 for no limit'}
        lingers_until: {type: integer, format: int64, description: 'When the last open connection with a revoked token ends, in Unix seconds, if that is known'}
        closes_at: {type: integer, format: int64, description: 'When a missing gateway stops accepting tokens if it stays silent, in Unix seconds. Omitted if it never does'}
    Found:
      type: object
      description: |-
        The objects that were active for the target when it was revoked. Omitted for a token, signing key, delegation
        tree or third-party tokens, because Keyraft does not know their holders
      required: [users, clients, subjects, sessions, grants, complete]
      properties:
        users: {type: integer}
        clients: {type: integer}
        subjects: {type: integer, description: The subjects that identify the user or client in tokens}
        sessions: {type: integer}
        grants: {type: integer, description: Grants that had a refresh token. Access tokens are not stored and cannot be counted}
        complete: {type: boolean, description: 'If false, the actual numbers may be higher'}
    RegistrationPreview:
      type: object
      required: [problems, warnings]
      properties:
        problems: {type: array, items: {$ref: '#/components/schemas/FieldRemark'}, description: Empty if the request would be accepted}
        warnings: {type: array, items: {$ref: '#/components/schemas/FieldRemark'}, description: Risky settings that would be accepted}
    FieldRemark:
      type: object
      required: [field, detail]
      properties:
        field: {type: string, description: 'The field name with any list index, such as redirect_uris[1]'}
        detail: {type: string, description: How to fix the problem}
    RevocationPreview:
      type: object
      required: [clients, users, sessions, refresh_tokens, complete]
      properties:
        clients: {$ref: '#/components/schemas/Party'}
        users: {$ref: '#/components/schemas/Party'}
        sessions: {type: integer, description: The user's sessions that would end}
        refresh_tokens: {type: integer, description: Refresh tokens that would be revoked}
        ended: {type: array, items: {$ref: '#/components/schemas/ExternalRevocation'}, description: What ends at other key managers}
        not_ended: {type: array, items: {$ref: '#/components/schemas/ExternalRevocation'}, description: What cannot be ended there. A receipt is then not complete}
        warnings: {type: array, items: {type: string}}
        owned_apis: {$ref: '#/components/schemas/Party'}
        shared_applications: {$ref: '#/components/schemas/Party'}
        suspends:
          description: For a user, the applications that disabling or deleting her would suspend. Omitted if there are none. A revocation suspends nothing
          type: object
          required: [count, names]
          properties:
            count: {type: integer}
            names: {type: array, maxItems: 20, items: {type: string}}
            ended: {type: array, items: {$ref: '#/components/schemas/ExternalRevocation'}, description: What that ends at other key managers}
            not_ended: {type: array, items: {$ref: '#/components/schemas/ExternalRevocation'}}
            warnings: {type: array, items: {type: string}}
        complete: {type: boolean, description: 'If false, the actual numbers may be higher'}
    Party:
      type: object
      required: [count, names]
      properties:
        count: {type: integer}
        names: {type: array, maxItems: 20, items: {type: string}, description: A sample of the names}
    ExplainRequest:
      type: object
      required: [token]
      properties:
        token: {type: string}
        api: {type: string, description: 'The API where the token is used. If omitted, the token is checked without the rules of an API'}
        method: {type: string, description: 'HTTP method of the API request. If omitted, the token must be valid for every method'}
        url: {type: string, description: 'The full URL or path, as the client sent it. If omitted, the token must be valid for every operation'}
        mcp_method: {type: string, description: 'The method of a request to an MCP server. If omitted, only the server-wide scopes apply'}
        mcp_name: {type: string, description: 'The tool, prompt or resource URI, plain or encoded as in the header Mcp-Name'}
        tool: {type: string, description: 'Short for the `mcp_method` tools/call with this `mcp_name`'}
        address: {type: string, description: "The client's IP address, if `token` is an API key that is limited to networks"}
        context_removed: {type: boolean, description: "If true, `url` does not include the API's context, as for a gateway with the setting `context_removed`"}
        audience:
          description: The setting `audience` of the gateway
          oneOf:
            - {type: string, minLength: 1, maxLength: 255}
            - {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}}
      additionalProperties: false
    Explanation:
      type: object
      required: [accepted, rule, key_manager, reason, detail, applied_index]
      properties:
        accepted: {type: boolean}
        rule: {type: string, description: The check that determined the result}
        key_manager: {type: string}
        reason: {type: string, description: The gateway's reason code for the rejection}
        detail: {type: string}
        scope: {type: string, description: 'For `insufficient_scope`, the space-separated scopes that would be sufficient'}
        seq: {type: integer, format: int64, description: Sequence number of the revocation that covers the token}
        applied_index: {type: integer, format: int64}
    GatewayRequest:
      type: object
      required: [name]
      properties:
        name: {type: string, minLength: 1, maxLength: 55}
        tenants: {type: array, items: {type: string}, description: Tenants that the gateway serves. Defaults to all}
        certificate_name: {type: string, maxLength: 255, description: Host name or URI in the gateway's client certificate. The gateway then authenticates with the certificate instead of a credential}
        revocations_only: {type: boolean, description: 'It may read only revocations, public keys and the list of nodes, and gets no gossip key'}
        credential: {type: string, format: password, description: 'A credential of your own, with 32 to 200 random characters. By default, the server generates one'}
      additionalProperties: false
    GatewayPatch:
      type: object
      required: [credential]
      properties:
        credential: {type: string, format: password, description: 32 to 200 random characters}
      additionalProperties: false
    GatewayCredential:
      type: object
      required: [id, name]
      properties:
        tenants: {type: array, items: {type: string}}
        revocations_only: {type: boolean}
        created_at: {type: integer, format: int64}
        id: {type: string}
        name: {type: string}
        credential: {type: string, format: password, description: Only in the response in which the server has generated it}
        certificate_name: {type: string}
        gossip_key: {type: string, format: password, description: Encoded in base64}
    GatewayList:
      type: object
      required: [items]
      properties:
        items:
          type: array
          items:
            type: object
            required: [id, name, instance, tenants, addr, head, head_age_ms, epoch, last_seen_ms, live]
            properties:
              id: {type: string}
              name: {type: string}
              instance: {type: string}
              tenants: {type: array, items: {type: string}}
              certificate_name: {type: string}
              addr: {type: string}
              head: {type: integer, format: int64}
              head_age_ms: {type: integer, format: int64}
              epoch: {type: integer, format: int64}
              last_seen_ms: {type: integer, format: int64}
              live: {type: boolean}
              fail_mode: {type: string, enum: [closed, open]}
              bound_ms: {type: integer, format: int64, description: The age of its data at which the fail mode applies}
              kinds: {type: array, items: {type: string}, description: The kinds of revocation that it enforces}
              revocations_only: {type: boolean}
              linger_ms: {type: integer, format: int64, description: 'For how long its open connections outlive the check of their token; -1 for no limit'}
              deleted: {type: boolean, description: 'The gateway was deleted, but this process has not signed off'}
              created_at: {type: integer, format: int64}
        next_cursor: {type: string}
    KeyList:
      type: object
      required: [items]
      properties:
        items:
          type: array
          items:
            type: object
            required: [kid, alg, state, signer, created_at]
            properties:
              kid: {type: string}
              alg: {type: string, enum: [ES256, EdDSA, PS256, RS256, ML-DSA-44, ML-DSA-65, ML-DSA-87]}
              state: {type: string, enum: [next, active, retired, revoked]}
              signer: {type: string, description: 'Name of the signer. `builtin` means that the nodes sign themselves'}
              device_id: {type: string, description: 'CKA_ID in hex, if the private key is in a PKCS #11 device'}
              created_at: {type: integer, format: int64}
              active_at: {type: integer, format: int64, description: 'When the key started signing, or is scheduled to start'}
              known_at: {type: integer, format: int64, description: 'Set while the key signs although caches may lack it, as for the first ID tokens of a new client. Access tokens wait until then'}
              retires_at: {type: integer, format: int64, description: 'When the key stops signing. For the active key, this is the next scheduled rotation'}
              gone_at: {type: integer, format: int64, description: When the key's last token expires and the key is no longer published}
              jwk: {$ref: '#/components/schemas/JWK'}
        next_cursor: {type: string}
    SignerList:
      type: object
      required: [items]
      properties:
        items:
          type: array
          items:
            type: object
            required: [name, kind, algs, available]
            properties:
              name: {type: string}
              kind: {type: string, enum: [builtin, pkcs11]}
              algs: {type: array, items: {type: string, enum: [ES256, EdDSA, PS256, RS256, ML-DSA-44, ML-DSA-65, ML-DSA-87]}, description: Empty for a device that has not answered since the node started}
              available: {type: boolean, description: Whether the signer works on the node that answers}
            additionalProperties: false
        next_cursor: {type: string}
      additionalProperties: false
    SamlKey:
      type: object
      required: [state, certificate, created_at, signs_from]
      properties:
        state: {type: string, enum: [next, active, retired]}
        certificate: {type: string, description: In PEM format}
        created_at: {type: integer}
        signs_from: {type: integer}
      additionalProperties: false
    SamlKeyList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/SamlKey'}}
        next_cursor: {type: string}
      additionalProperties: false
    RotateKeyRequest:
      type: object
      properties:
        alg: {type: string, enum: [ES256, EdDSA, PS256, RS256, ML-DSA-44, ML-DSA-65, ML-DSA-87]}
        signer: {type: string, description: 'The signer of the new key and of its successors, from `/admin/v1/signers`. By default, the signer stays the same'}
        emergency: {type: boolean}
      additionalProperties: false
    RotatedKey:
      type: object
      required: [kid, alg, active, signs_from]
      properties:
        kid: {type: string}
        alg: {type: string}
        active: {type: boolean}
        signs_from: {type: integer, format: int64}
        seq: {type: integer, format: int64}
        head: {type: integer, format: int64}
        receipt: {type: array, items: {$ref: '#/components/schemas/Confirmation'}}
        complete: {type: boolean}
    ClientDocumentPolicy:
      description: 'The hosts from which the tenant accepts Client ID Metadata Documents: `off` (the default), `all`, or a list such as `["app.example", "*.partner.example"]`. Removing a host revokes the tokens of its clients'
      nullable: true
      oneOf:
        - {type: string, enum: ['off', all]}
        - {type: array, maxItems: 64, items: {type: string}}
    ClaimRule:
      type: object
      description: Has either a source or a value
      required: [claim]
      additionalProperties: false
      properties:
        claim: {type: string, minLength: 1, description: 'The name. Dots nest, unless written as `\.` or part of a URL. Reserved claims such as `sub` are not allowed'}
        source: {type: string, maxLength: 120, description: 'roles, groups, `attribute:NAME`, each also after `client:`; sub, client_id, entitlements, username, email, any_email, email_verified, name, given_name, family_name, phone_number, phone_number_verified, locale, `keycloak:role_clients`, `keycloak:realm_roles`, `keycloak:client_roles` or `keycloak:resource_access`'}
        value: {description: A fixed value of any JSON type}
        targets: {type: array, items: {type: string, enum: [access_token, id_token, userinfo, introspection]}, description: 'The default is the access token, whose claims introspection always shows'}
        scope: {type: string, description: The rule applies only to tokens with this scope}
        for: {type: string, enum: [users, clients, workloads], description: The rule applies only to tokens with this kind of subject}
        only: {type: array, items: {type: string}, description: Keeps only these values}
        strip_prefix: {type: string, description: 'Keeps only the values with this prefix, and removes it'}
        last_segment: {type: boolean, description: Keeps what follows the last slash of each value}
        prefix: {type: string, description: Is put before each value}
        type: {type: string, enum: [string, boolean, integer, number, json], description: 'Converts each value, and drops those that do not fit'}
        list: {type: boolean, description: 'true always gives a list, and false the first value'}
    TokenPreviewRequest:
      type: object
      additionalProperties: false
      properties:
        user: {type: string, description: 'The ID of a user, or `@` and a name. If omitted, the client acts for itself'}
        scope: {type: string}
    TokenPreview:
      type: object
      required: [access_token, introspection]
      properties:
        access_token: {type: object, additionalProperties: true}
        id_token: {type: object, additionalProperties: true}
        userinfo: {type: object, additionalProperties: true}
        introspection: {type: object, additionalProperties: true}
    RegistryPatch:
      type: object
      description: The fields to update. null resets a field to its default
      additionalProperties: true
    ScopeMembers:
      type: object
      additionalProperties: false
      properties:
        name: {type: string, minLength: 1, maxLength: 255}
        display_name: {type: string, maxLength: 255}
        description: {type: string, maxLength: 2000}
        roles: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: 'A user needs one of these roles to get the scope. If omitted, no role is required'}
        includes: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: Other scopes that this scope implies}
        claims: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: Claims that this scope gives access to}
        assigned_only: {type: boolean, description: 'Only clients that an administrator has registered or approved get the scope, and applications whose subscription names it'}
        claim_rules: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimRule'}, description: Rules for tokens that have the scope}
        audiences: {type: array, maxItems: 16, items: {type: string}, description: "Added to `aud` if a request names none, unless an API with that audience refuses the client"}
        api: {type: string, maxLength: 255, description: "The API that it belongs to, whose owner manages it. That API need not exist yet. Without one, the scope is shared, and only administrators manage it and add it to APIs"}
        created_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
    Scope:
      type: object
      required: [name, created_at]
      properties:
        name: {type: string, minLength: 1, maxLength: 255}
        display_name: {type: string, maxLength: 255}
        description: {type: string, maxLength: 2000}
        roles: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: 'A user needs one of these roles to get the scope. If omitted, no role is required'}
        includes: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: Other scopes that this scope implies}
        claims: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: Claims that this scope gives access to}
        assigned_only: {type: boolean, description: 'Only clients that an administrator has registered or approved get the scope, and applications whose subscription names it'}
        claim_rules: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimRule'}, description: Rules for tokens that have the scope}
        audiences: {type: array, maxItems: 16, items: {type: string}, description: "Added to `aud` if a request names none, unless an API with that audience refuses the client"}
        api: {type: string, maxLength: 255, description: "The API that it belongs to, whose owner manages it. That API need not exist yet. Without one, the scope is shared, and only administrators manage it and add it to APIs"}
        created_at: {type: integer, format: int64}
    ScopeList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Scope'}}
        next_cursor: {type: string}
    ClaimMapping:
      type: object
      required: [remote, local]
      additionalProperties: false
      properties:
        remote: {type: string, minLength: 1, maxLength: 100, description: The claim name in the external server's tokens}
        local: {type: string, minLength: 1, maxLength: 100, description: The claim name in Keyraft. Reserved claims are not allowed}
    ClaimsPreviewRequest:
      type: object
      required: [claims]
      additionalProperties: false
      properties:
        type: {type: string, description: 'The connector type, which determines the claims that contain the client and scopes'}
        client_claims: {type: array, maxItems: 16, items: {type: string}}
        user_claims: {type: array, maxItems: 16, items: {type: string}}
        subject_claim: {type: string}
        scope_claims: {type: array, maxItems: 16, items: {type: string}}
        user_marks: {type: array, maxItems: 16, items: {type: string}}
        client_marks: {type: array, maxItems: 16, items: {type: string}}
        access_token_marks: {type: array, maxItems: 16, items: {type: string}}
        default_audience: {type: array, maxItems: 16, items: {type: string}}
        claim_mappings: {type: array, items: {$ref: '#/components/schemas/ClaimMapping'}}
        claims: {type: object, additionalProperties: true, description: The payload of a token}
    ClaimsPreview:
      type: object
      required: [client_id, sub, scope, claims]
      properties:
        client_id: {type: string}
        sub: {type: string}
        scope: {type: string}
        for_user: {type: boolean, description: The token stands for a user}
        refusal: {type: string, description: Why a gateway would not take these claims for those of an access token}
        claims: {type: object, additionalProperties: true, description: The claims that APIs behind a gateway receive}
    Permissions:
      type: object
      required: [kind]
      description: Controls which users can create keys at the key manager. Existing keys stay valid
      properties:
        kind: {type: string, enum: [public, allow, deny]}
        roles: {type: array, maxItems: 100, items: {type: string}}
    PermissionPreview:
      type: object
      required: [loses_access, count, admin_locked_out]
      properties:
        loses_access: {type: array, maxItems: 1000, items: {type: string}, description: Names of users who would lose access}
        count: {type: integer, description: 'Total number of users who would lose access, including users not listed'}
        admin_locked_out: {type: boolean, description: 'The caller would also lose access. For an admin token, this refers to any user with the role admin'}
    Finding:
      type: object
      required: [step, ok, detail]
      properties:
        step: {type: string}
        ok: {type: boolean}
        detail: {type: string}
        fix: {type: string, description: How to fix the problem}
        works:
          type: string
          enum: ['yes', 'no', untested]
          description: For a step in a key's life, what was seen. What the server merely does not offer is `no`, but `ok`
        settings:
          type: object
          additionalProperties: true
          description: A merge patch of the key manager with which the step has succeeded
        command: {type: string, description: 'A shell command that saves `settings` or follows `fix`. Variables such as "$SCOPE" stand for what only you know'}
    KeyManagerCheck:
      type: object
      additionalProperties: false
      properties:
        client_id: {type: string, description: A client to use instead of a new one. It is neither changed nor deleted}
        client_secret: {type: string, format: password}
        user_client_id: {type: string, description: "The client of a user's tokens, if that is another one than `client_id`"}
        user_client_secret: {type: string, format: password, description: Leave it out for a public client}
        token: {type: string, format: password, description: "A user's access token, in place of a sign-in. It is not revoked"}
        id_token: {type: string, format: password, description: 'The ID token that came with `token`'}
        refresh_token: {type: string, format: password, description: 'The refresh token that came with `token`. It is neither used up nor revoked'}
        ticket: {type: string, format: password, description: 'From `beginCheckSignIn`'}
        redirected_to: {type: string, format: password, description: "The address at which the user's browser has ended. Leave it out to give up the sign-in"}
        scopes: {type: array, items: {type: string}, description: The scopes to ask for. Defaults to one that the server seems to have}
        audience: {type: array, items: {type: string}, description: The audience of your API or gateways. Defaults to that of an API which takes this key manager}
        additional_properties: {$ref: '#/components/schemas/FieldValues'}
    CheckSignInRequest:
      type: object
      additionalProperties: false
      properties:
        redirect_uri: {type: string, description: 'Defaults to https://keyraft.invalid/unused, which the user copies from her address bar'}
        client_id: {type: string, description: 'A client with this redirect URI, to use instead of a new one'}
        client_secret: {type: string, format: password}
        user_client_id: {type: string, description: "The client of a user's tokens, if that is another one than `client_id`"}
        user_client_secret: {type: string, format: password, description: Leave it out for a public client}
        scopes: {type: array, items: {type: string}, description: As in the check}
        audience: {type: array, items: {type: string}, description: As in the check}
        additional_properties: {$ref: '#/components/schemas/FieldValues'}
    CheckSignIn:
      type: object
      required: [url, ticket, client_id]
      properties:
        url: {type: string, description: The authorization request}
        ticket: {type: string, format: password, description: What the check needs to finish the sign-in. Only this cluster can read it}
        client_id: {type: string}
    KeyManagerDiscovery:
      type: object
      required: [url]
      additionalProperties: true
      properties:
        url: {type: string}
        type: {type: string, description: The connector type. Detected automatically if omitted}
        ca_certificates: {type: string, maxLength: 65536, description: "CA certificates in PEM format. They replace the system's CAs in all calls to its server"}
        client_certificate: {type: string, maxLength: 65536, description: 'A certificate for mutual TLS in PEM format, followed by its chain'}
        client_key: {format: password, description: 'The key of `client_certificate`. The response leaves it out'}
    DiscoveredKeyManager:
      type: object
      required: [type, recognised, warnings]
      properties:
        name: {type: string, minLength: 1, maxLength: 100}
        display_name: {type: string, maxLength: 100}
        description: {type: string, maxLength: 1000}
        type: {type: string, description: The connector type. It cannot be changed}
        enabled: {type: boolean, description: 'If false, all tokens of the key manager are rejected'}
        issuer: {type: string, maxLength: 512, description: The exact iss value of the key manager's tokens. Must be unique among the tenant's key managers}
        further_issuers: {type: array, maxItems: 10, items: {type: string}, description: Additional iss values of the key manager's tokens}
        jwts_without_iss: {type: boolean, description: 'The JWTs that have no iss belong to this key manager. Only one in a tenant can take them'}
        signing_alg: {type: string, description: 'The algorithm of its RSA keys that name none: RS256 (the default), RS384, RS512, PS256, PS384 or PS512'}
        signals: {$ref: '#/components/schemas/Signals'}
        alias: {type: string, maxLength: 512, description: The aud value that the key manager's tokens need for token exchange}
        well_known_url: {type: string, description: URL of the discovery document}
        ca_certificates: {type: string, maxLength: 65536, description: "CA certificates in PEM format. They replace the system's CAs in all calls to its server. With other CAs, send its secrets again"}
        client_certificate: {type: string, maxLength: 65536, description: 'A certificate for mutual TLS in PEM format, followed by its chain'}
        client_key: {format: password, description: 'The key of `client_certificate`. Responses show `{"set": true}`. If omitted, the stored key is kept. Send it again with another address or CA'}
        endpoints: {$ref: '#/components/schemas/KeyManagerEndpoints'}
        certificates:
          type: object
          required: [kind, value]
          description: Keys for verifying the key manager's tokens. Defaults to `endpoints.jwks`
          properties:
            kind: {type: string, enum: [pem, jwks]}
            value: {type: string, description: 'Certificates or public keys, or the URL of the key set'}
        grant_types: {type: array, maxItems: 100, items: {type: string}, description: Grant types that developers can choose. Defaults to all}
        client_claims: {type: array, maxItems: 16, items: {type: string}, description: 'The claims that name the client. The first that is present counts, and a token with none is refused. An empty list of claims or marks stands for that of the connector'}
        user_claims: {type: array, maxItems: 16, items: {type: string}, description: 'The claims with the names by which a user can be revoked. `[none]` says that the tokens name no user'}
        subject_claim: {type: string, description: 'The claim with the subject that backends get. The default is `sub`, or else `username`'}
        scope_claims: {type: array, maxItems: 16, items: {type: string}, description: 'The claims that contain the scopes'}
        user_marks: {type: array, maxItems: 16, items: {type: string}, description: 'A token is that of a user if it has a subject, one of these marks, and no client mark. A mark is the name of a claim or `claim=value`, and the value may begin or end with `*`'}
        client_marks: {type: array, maxItems: 16, items: {type: string}, description: 'A client has got the token for itself if it has one of these marks, or the client as its subject'}
        access_token_marks: {type: array, maxItems: 16, items: {type: string}, description: 'If there are any, a token without one of these marks is refused'}
        default_audience: {type: array, maxItems: 16, items: {type: string}, description: 'The audience of the tokens that name none, or only their own client or a vendor''s default'}
        fixed_token_lifetime: {$ref: '#/components/schemas/Lifetime', description: 'How long the tokens without `iat` live, so that their age follows from `exp`. One with more time left, or without `exp`, is refused'}
        max_token_lifetime: {$ref: '#/components/schemas/Lifetime', description: 'Tokens that live longer are refused, so that none outlives its revocation. The default is 30 days'}
        claim_mappings: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimMapping'}}
        token_handling:
          type: array
          maxItems: 20
          description: Rules that assign tokens without an issuer to this key manager. The first matching rule applies
          items:
            type: object
            required: [kind, value]
            properties:
              order: {type: integer, minimum: 0}
              kind: {type: string, enum: [reference, custom]}
              value: {type: string, description: 'A prefix for `reference`, or an RE2 pattern that matches the whole token for `custom`'}
        self_validate_jwt: {type: boolean, description: 'If false, Keyraft calls the key manager to validate each JWT'}
        registration: {type: boolean, description: Lets developers create clients at the key manager}
        token_generation: {type: boolean, description: Lets developers get test tokens}
        out_of_band: {type: boolean, description: Lets developers map clients that already exist at the key manager}
        token_type: {type: string, enum: [direct, exchanged, both], description: "Whether the key manager's tokens are sent directly to APIs, or first exchanged for Keyraft tokens"}
        permissions: {$ref: '#/components/schemas/Permissions'}
        connection: {type: object, additionalProperties: true, description: 'The connector''s fields. A secret is returned as `{"set": true}`. Omit a secret to keep it, or send "" to remove it'}
        constraints:
          type: object
          description: Limits on the values that developers can enter
          additionalProperties:
            type: object
            required: [kind, values]
            properties:
              kind: {type: string, enum: [max, min, range, regex, enum]}
              values: {type: array, items: {}}
        global: {type: boolean, description: 'Makes the key manager available to all tenants. Only cluster operators can set it, and only at creation'}
        recognised: {type: string, description: 'The vendor type detected from the URL, or "" if no vendor was detected'}
        warnings: {type: array, items: {type: string}, description: Warnings to review before saving the key manager}
    KeyManagerMembers:
      type: object
      properties:
        name: {type: string, minLength: 1, maxLength: 100, description: Required on creation. It cannot be changed}
        display_name: {type: string, maxLength: 100}
        description: {type: string, maxLength: 1000}
        type: {type: string, description: The connector type. It cannot be changed}
        enabled: {type: boolean, description: 'If false, all tokens of the key manager are rejected'}
        issuer: {type: string, maxLength: 512, description: The exact iss value of the key manager's tokens. Must be unique among the tenant's key managers}
        further_issuers: {type: array, maxItems: 10, items: {type: string}, description: Additional iss values of the key manager's tokens}
        jwts_without_iss: {type: boolean, description: 'The JWTs that have no iss belong to this key manager. Only one in a tenant can take them'}
        signing_alg: {type: string, description: 'The algorithm of its RSA keys that name none: RS256 (the default), RS384, RS512, PS256, PS384 or PS512'}
        signals: {$ref: '#/components/schemas/Signals'}
        alias: {type: string, maxLength: 512, description: The aud value that the key manager's tokens need for token exchange}
        well_known_url: {type: string, description: URL of the discovery document}
        ca_certificates: {type: string, maxLength: 65536, description: "CA certificates in PEM format. They replace the system's CAs in all calls to its server. With other CAs, send its secrets again"}
        client_certificate: {type: string, maxLength: 65536, description: 'A certificate for mutual TLS in PEM format, followed by its chain'}
        client_key: {format: password, description: 'The key of `client_certificate`. Responses show `{"set": true}`. If omitted, the stored key is kept. Send it again with another address or CA'}
        endpoints: {$ref: '#/components/schemas/KeyManagerEndpoints'}
        certificates:
          type: object
          required: [kind, value]
          description: Keys for verifying the key manager's tokens. Defaults to `endpoints.jwks`
          properties:
            kind: {type: string, enum: [pem, jwks]}
            value: {type: string, description: 'Certificates or public keys, or the URL of the key set'}
        grant_types: {type: array, maxItems: 100, items: {type: string}, description: Grant types that developers can choose. Defaults to all}
        client_claims: {type: array, maxItems: 16, items: {type: string}, description: 'The claims that name the client. The first that is present counts, and a token with none is refused. An empty list of claims or marks stands for that of the connector'}
        user_claims: {type: array, maxItems: 16, items: {type: string}, description: 'The claims with the names by which a user can be revoked. `[none]` says that the tokens name no user'}
        subject_claim: {type: string, description: 'The claim with the subject that backends get. The default is `sub`, or else `username`'}
        scope_claims: {type: array, maxItems: 16, items: {type: string}, description: 'The claims that contain the scopes'}
        user_marks: {type: array, maxItems: 16, items: {type: string}, description: 'A token is that of a user if it has a subject, one of these marks, and no client mark. A mark is the name of a claim or `claim=value`, and the value may begin or end with `*`'}
        client_marks: {type: array, maxItems: 16, items: {type: string}, description: 'A client has got the token for itself if it has one of these marks, or the client as its subject'}
        access_token_marks: {type: array, maxItems: 16, items: {type: string}, description: 'If there are any, a token without one of these marks is refused'}
        default_audience: {type: array, maxItems: 16, items: {type: string}, description: 'The audience of the tokens that name none, or only their own client or a vendor''s default'}
        fixed_token_lifetime: {$ref: '#/components/schemas/Lifetime', description: 'How long the tokens without `iat` live, so that their age follows from `exp`. One with more time left, or without `exp`, is refused'}
        max_token_lifetime: {$ref: '#/components/schemas/Lifetime', description: 'Tokens that live longer are refused, so that none outlives its revocation. The default is 30 days'}
        claim_mappings: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimMapping'}}
        token_handling:
          type: array
          maxItems: 20
          description: Rules that assign tokens without an issuer to this key manager. The first matching rule applies
          items:
            type: object
            required: [kind, value]
            properties:
              order: {type: integer, minimum: 0}
              kind: {type: string, enum: [reference, custom]}
              value: {type: string, description: 'A prefix for `reference`, or an RE2 pattern that matches the whole token for `custom`'}
        self_validate_jwt: {type: boolean, description: 'If false, Keyraft calls the key manager to validate each JWT'}
        registration: {type: boolean, description: Lets developers create clients at the key manager}
        token_generation: {type: boolean, description: Lets developers get test tokens}
        out_of_band: {type: boolean, description: Lets developers map clients that already exist at the key manager}
        token_type: {type: string, enum: [direct, exchanged, both], description: "Whether the key manager's tokens are sent directly to APIs, or first exchanged for Keyraft tokens"}
        permissions: {$ref: '#/components/schemas/Permissions'}
        connection: {type: object, additionalProperties: true, description: 'The connector''s fields. A secret is returned as `{"set": true}`. Omit a secret to keep it, or send "" to remove it'}
        constraints:
          type: object
          description: Limits on the values that developers can enter
          additionalProperties:
            type: object
            required: [kind, values]
            properties:
              kind: {type: string, enum: [max, min, range, regex, enum]}
              values: {type: array, items: {}}
        global: {type: boolean, description: 'Makes the key manager available to all tenants. Only cluster operators can set it, and only at creation'}
    KeyManager:
      type: object
      required: [name, type, enabled, global, created_at]
      properties:
        warnings: {type: array, items: {type: string}, description: The parts of a request in WSO2's format that were ignored}
        name: {type: string, minLength: 1, maxLength: 100}
        display_name: {type: string, maxLength: 100}
        description: {type: string, maxLength: 1000}
        type: {type: string, description: The connector type. It cannot be changed}
        enabled: {type: boolean, description: 'If false, all tokens of the key manager are rejected'}
        issuer: {type: string, maxLength: 512, description: The exact iss value of the key manager's tokens. Must be unique among the tenant's key managers}
        further_issuers: {type: array, maxItems: 10, items: {type: string}, description: Additional iss values of the key manager's tokens}
        jwts_without_iss: {type: boolean, description: 'The JWTs that have no iss belong to this key manager. Only one in a tenant can take them'}
        signing_alg: {type: string, description: 'The algorithm of its RSA keys that name none: RS256 (the default), RS384, RS512, PS256, PS384 or PS512'}
        signals: {$ref: '#/components/schemas/Signals'}
        alias: {type: string, maxLength: 512, description: The aud value that the key manager's tokens need for token exchange}
        well_known_url: {type: string, description: URL of the discovery document}
        ca_certificates: {type: string, maxLength: 65536, description: "CA certificates in PEM format. They replace the system's CAs in all calls to its server. With other CAs, send its secrets again"}
        client_certificate: {type: string, maxLength: 65536, description: 'A certificate for mutual TLS in PEM format, followed by its chain'}
        client_key: {format: password, description: 'The key of `client_certificate`. Responses show `{"set": true}`. If omitted, the stored key is kept. Send it again with another address or CA'}
        endpoints: {$ref: '#/components/schemas/KeyManagerEndpoints'}
        certificates:
          type: object
          required: [kind, value]
          description: Keys for verifying the key manager's tokens. Defaults to `endpoints.jwks`
          properties:
            kind: {type: string, enum: [pem, jwks]}
            value: {type: string, description: 'Certificates or public keys, or the URL of the key set'}
        grant_types: {type: array, maxItems: 100, items: {type: string}, description: Grant types that developers can choose. Defaults to all}
        client_claims: {type: array, maxItems: 16, items: {type: string}, description: 'The claims that name the client. The first that is present counts, and a token with none is refused. An empty list of claims or marks stands for that of the connector'}
        user_claims: {type: array, maxItems: 16, items: {type: string}, description: 'The claims with the names by which a user can be revoked. `[none]` says that the tokens name no user'}
        subject_claim: {type: string, description: 'The claim with the subject that backends get. The default is `sub`, or else `username`'}
        scope_claims: {type: array, maxItems: 16, items: {type: string}, description: 'The claims that contain the scopes'}
        user_marks: {type: array, maxItems: 16, items: {type: string}, description: 'A token is that of a user if it has a subject, one of these marks, and no client mark. A mark is the name of a claim or `claim=value`, and the value may begin or end with `*`'}
        client_marks: {type: array, maxItems: 16, items: {type: string}, description: 'A client has got the token for itself if it has one of these marks, or the client as its subject'}
        access_token_marks: {type: array, maxItems: 16, items: {type: string}, description: 'If there are any, a token without one of these marks is refused'}
        default_audience: {type: array, maxItems: 16, items: {type: string}, description: 'The audience of the tokens that name none, or only their own client or a vendor''s default'}
        fixed_token_lifetime: {$ref: '#/components/schemas/Lifetime', description: 'How long the tokens without `iat` live, so that their age follows from `exp`. One with more time left, or without `exp`, is refused'}
        max_token_lifetime: {$ref: '#/components/schemas/Lifetime', description: 'Tokens that live longer are refused, so that none outlives its revocation. The default is 30 days'}
        claim_mappings: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimMapping'}}
        token_handling:
          type: array
          maxItems: 20
          description: Rules that assign tokens without an issuer to this key manager. The first matching rule applies
          items:
            type: object
            required: [kind, value]
            properties:
              order: {type: integer, minimum: 0}
              kind: {type: string, enum: [reference, custom]}
              value: {type: string, description: 'A prefix for `reference`, or an RE2 pattern that matches the whole token for `custom`'}
        self_validate_jwt: {type: boolean, description: 'If false, Keyraft calls the key manager to validate each JWT'}
        registration: {type: boolean, description: Lets developers create clients at the key manager}
        token_generation: {type: boolean, description: Lets developers get test tokens}
        out_of_band: {type: boolean, description: Lets developers map clients that already exist at the key manager}
        token_type: {type: string, enum: [direct, exchanged, both], description: "Whether the key manager's tokens are sent directly to APIs, or first exchanged for Keyraft tokens"}
        permissions: {$ref: '#/components/schemas/Permissions'}
        connection: {type: object, additionalProperties: true, description: 'The connector''s fields. A secret is returned as `{"set": true}`. Omit a secret to keep it, or send "" to remove it'}
        constraints:
          type: object
          description: Limits on the values that developers can enter
          additionalProperties:
            type: object
            required: [kind, values]
            properties:
              kind: {type: string, enum: [max, min, range, regex, enum]}
              values: {type: array, items: {}}
        global: {type: boolean, description: 'Makes the key manager available to all tenants. Only cluster operators can set it, and only at creation'}
        created_at: {type: integer, format: int64}
    KeyManagerEndpoints:
      type: object
      properties:
        token: {type: string}
        authorize: {type: string}
        introspect: {type: string}
        revoke: {type: string}
        userinfo: {type: string}
        register: {type: string}
        scopes: {type: string}
        jwks: {type: string}
        display_token: {type: string, description: URL shown to developers instead of `token`}
        display_revoke: {type: string, description: URL shown to developers instead of `revoke`}
    KeyManagerList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/KeyManager'}}
        next_cursor: {type: string}
    Connector:
      type: object
      required: [type, display_name, connection, application, abilities]
      properties:
        type: {type: string}
        display_name: {type: string}
        connection: {type: array, items: {$ref: '#/components/schemas/ConnectorField'}}
        application: {type: array, items: {$ref: '#/components/schemas/ConnectorField'}}
        abilities: {type: array, items: {type: string, enum: [rotate_secret, secrets, token, introspect, revoke, scopes, list, probe, add_scopes, add_audiences]}}
        client_claims: {type: array, maxItems: 16, items: {type: string}}
        user_claims: {type: array, maxItems: 16, items: {type: string}}
        subject_claim: {type: string}
        scope_claims: {type: array, maxItems: 16, items: {type: string}}
        user_marks: {type: array, maxItems: 16, items: {type: string}}
        client_marks: {type: array, maxItems: 16, items: {type: string}}
        access_token_marks: {type: array, maxItems: 16, items: {type: string}}
        default_audience: {type: array, maxItems: 16, items: {type: string}}
    ConnectorField:
      type: object
      required: [name, label, kind, required, secret, multiple, fixed_after_creation]
      properties:
        name: {type: string}
        label: {type: string}
        kind: {type: string, enum: [text, url, select, multiple, flag, number]}
        unit: {type: string, description: '`seconds` for a number that is a duration'}
        help: {type: string}
        default: {type: array, items: {type: string}}
        required: {type: boolean}
        secret: {type: boolean, description: Whether the field is write-only}
        values: {type: array, items: {type: string}, description: The allowed values}
        multiple: {type: boolean}
        fixed_after_creation: {type: boolean}
    APIOperation:
      type: object
      additionalProperties: false
      description: 'Either `path` with an optional `method`, or for an MCP server `tool`, or `mcp_method` with an optional `mcp_name`. Only a public one can have a `rate_per_address`, which each gateway counts by itself'
      properties:
        tool: {type: string, maxLength: 1000, description: 'Short for the `mcp_method` tools/call with this `mcp_name`'}
        mcp_method: {type: string, maxLength: 255, description: 'An MCP method. A token needs all scopes of such a rule, and the server-wide scopes'}
        mcp_name: {type: string, maxLength: 1000, description: 'The tool, prompt or resource URI, without a query. A * at the end matches the rest. If omitted, the rule applies to all names without a closer rule'}
        method: {type: string, maxLength: 20, description: The HTTP method. Omit it or use * to match any method}
        path: {type: string, minLength: 1, maxLength: 1000, description: 'A path pattern such as /orders/{id} or /orders/{id}:cancel. /orders/* matches all paths under /orders'}
        scopes: {type: array, nullable: true, maxItems: 100, items: {type: string}, description: 'A token needs one of these scopes. If omitted, no scope is required'}
        public: {type: boolean, description: 'If true, a request needs no token. A public operation cannot have scopes'}
        scope_sets: {$ref: '#/components/schemas/ScopeSets'}
        closed: {type: boolean, description: 'If true, every request is refused, even if a wider operation would allow it'}
        users_only: {type: boolean, description: 'If true, the token must stand for a user. API keys and the tokens of clients and workloads are refused'}
        rate_per_address: {$ref: '#/components/schemas/PlanRate'}
    ScopeSets:
      description: Instead of `scopes`. A token needs all scopes of any one set
      type: array
      maxItems: 100
      items: {type: array, minItems: 1, maxItems: 100, items: {type: string}}
    APIImport:
      type: object
      additionalProperties: false
      required: [document]
      properties:
        document: {type: string, description: 'The text of the file, in JSON or YAML, up to 24 MiB'}
        name: {type: string, maxLength: 255, description: "The API to create or update. By default, it is made from the document's title, and another version of the API is never replaced"}
        succeeds: {type: string, maxLength: 255, description: 'The earlier version, whose subscribers the API gets. A new API also gets the settings that the document lacks, and by default has its version in its name'}
        context: {type: string, description: Replaces the context that the document gives}
        address: {type: string, description: Replaces the document's address}
        audience: {type: array, maxItems: 100, items: {type: string}}
        key_managers: {type: array, maxItems: 100, items: {type: string}}
        schemes:
          type: object
          description: 'The scope that a token needs in place of a security scheme, or "" for any token. Later imports remember it, until it is set to null'
          additionalProperties: {type: string, nullable: true}
        subscription: {type: string, enum: [approval, self_service, open], description: 'As for an API. If it is left out, it stays as it is, like the next three'}
        subscription_role: {type: string, maxLength: 255}
        sandbox: {type: boolean}
        owner: {type: string}
        visibility: {type: string, enum: [all, roles, subscribers], description: "As for an API. With `visible_roles`, it replaces the document's"}
        visible_roles: {type: array, maxItems: 100, items: {type: string}}
        partners: {type: boolean, description: 'Partners find it too, as far as `visibility` includes them. Otherwise they find only open APIs, and those to which they are subscribed'}
        public_docs: {type: boolean, description: 'Everybody can read it in the catalogue, without an account. It needs the visibility `all`, and `partners` unless the API is open'}
        overwrite: {type: boolean, description: 'If true, the document also replaces what was changed by hand'}
        dry_run: {type: boolean, description: 'If true, nothing is stored'}
    APIChange:
      type: object
      required: [action, kind, name]
      properties:
        action: {type: string, enum: [add, change, remove, keep], description: 'With keep, `before` was set by hand and stays'}
        kind: {type: string, enum: [setting, operation, scope, role]}
        name: {type: string}
        before: {type: string}
        after: {type: string}
    APIImportReport:
      type: object
      required: [name, result, dry_run, operations, changes, notes]
      properties:
        name: {type: string}
        result: {type: string, enum: [created, updated, unchanged]}
        dry_run: {type: boolean}
        operations: {type: integer, description: How many the API has afterwards}
        unconfirmed: {type: boolean, description: 'The API or its draft waits for an administrator afterwards'}
        changes: {type: array, items: {$ref: '#/components/schemas/APIChange'}}
        access_changes: {$ref: '#/components/schemas/AccessChanges'}
        notes:
          type: array
          description: What was not converted exactly
          items:
            type: object
            required: [detail]
            properties:
              line: {type: integer}
              place: {type: string}
              detail: {type: string}
              further: {type: integer, description: How many more places have the same detail}
    APIDocument:
      type: object
      nullable: true
      additionalProperties: false
      description: The API's OpenAPI document for the catalogue. Unlike an import, it changes no other member. It stays unless a request has `text`, and null removes it. Only the API's owner and administrators see this member, and lists leave it out
      properties:
        text: {type: string, description: 'Only in requests: the document, in JSON or YAML'}
        digest: {type: string, description: Identifies the catalogue's copy. It is ignored in requests}
        schemes: {type: object, additionalProperties: {type: string}, description: 'The scope that stands in for each security scheme, in later imports too. It is set together with `text`'}
    APIMembers:
      type: object
      additionalProperties: false
      properties:
        kind: {type: string, enum: [http, mcp], description: 'mcp for a server of the Model Context Protocol, whose audience is its address. The default is http'}
        scopes: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: Only for an MCP server. Every request needs all of these scopes}
        name: {type: string, minLength: 1, maxLength: 255, description: Required on creation}
        version: {type: string, maxLength: 255}
        context: {type: string, maxLength: 1000, description: "The path below which the API is served. {version} is replaced with the API's version"}
        description: {type: string, maxLength: 65536, description: 'For the catalogue, in Markdown. HTML and images are not shown'}
        contact_name: {type: string, maxLength: 255, description: Whom developers can ask}
        contact_email: {type: string, maxLength: 255}
        contact_url: {type: string, maxLength: 2000, description: A web page at which developers get help}
        openapi: {$ref: '#/components/schemas/APIDocument'}
        owner_name: {type: string, description: 'Read-only. The username of the owner, for her and for administrators'}
        documentation_url: {type: string, maxLength: 2000, description: A web page with further documentation}
        title: {type: string, maxLength: 255, description: 'What the catalogue calls it, if not by its name'}
        visibility: {type: string, enum: [all, roles, subscribers], description: 'Who finds the API in the catalogue and can ask for it. Its owner, its subscribers and administrators always do. The default is all, and an open API can have no other'}
        visible_roles: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: 'With the visibility `roles`: a developer needs one of these'}
        partners: {type: boolean, description: 'Partners find it too, as far as `visibility` includes them. Otherwise they find only open APIs, and those to which they are subscribed'}
        public_docs: {type: boolean, description: 'Everybody can read it in the catalogue, without an account. It needs the visibility `all`, and `partners` unless the API is open'}
        deprecated: {type: boolean, description: 'It takes no new subscribers, and tells its callers so. A sunset needs this'}
        sunset_at: {type: integer, format: int64, description: 'When the API ends, in seconds since 1970. From then on, gateways answer 410'}
        succeeds: {type: string, maxLength: 255, description: 'The earlier version. Its subscriptions and blocks are copied once, when this API first comes into force. It is left out once that version is deleted'}
        address: {type: string, maxLength: 2000, description: The URL at which developers call the API. Its host decides between APIs with the same context}
        backend: {type: string, maxLength: 2000, description: "The URL to which the gateways' reverse proxy passes requests. A path in it replaces the context"}
        sandbox_backend: {type: string, maxLength: 2000, description: 'Like `backend`, for sandbox keys. Without it, the reverse proxy refuses them'}
        key_managers:
          description: 'Key managers whose tokens the API accepts: "all" (default) or a list of names. A deleted one leaves the list. Only a disabled API can be given an empty list'
          oneOf:
            - {type: string, enum: [all]}
            - {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}}
        audience:
          description: A token needs one of these audiences. If omitted, the audience setting of the gateway decides
          oneOf:
            - {type: string, minLength: 1, maxLength: 255}
            - {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}}
        operations: {type: array, maxItems: 5000, items: {$ref: '#/components/schemas/APIOperation'}, description: 'If the list is not empty, requests that match no operation are rejected'}
        enabled: {type: boolean, description: 'If false, all tokens are rejected for this API. Its developer cannot undo an administrator''s disabling'}
        subscription: {type: string, enum: [approval, self_service, open], description: 'How a caller gets a subscription: by approval (the default), by asking, or not at all, because the API is open to every client'}
        subscription_role: {type: string, maxLength: 255, description: "With `self_service`: the role that an application's owner needs. Others need an approval"}
        plans: {type: array, maxItems: 20, items: {type: string}, description: The plans that it offers. Without any there is no limit}
        default_plan: {type: string, description: 'For callers for whom no approver has picked one. The default is the first of `plans`'}
        sandbox: {type: boolean, description: Whether the API takes sandbox keys}
        owner: {type: string, description: 'The API developer who may change it: the ID or name of a user, `group ` and the name of a group, or `client ` and the ID of a client. An API developer can name only a group of hers'}
        api_keys: {type: boolean, description: Whether the API accepts API keys. Defaults to true}
        api_key_header: {type: string, description: 'The only headers that may hold an API key, up to eight with commas between them. By default, gateways read Authorization (as Bearer), ApiKey and X-API-Key'}
        api_key_query: {type: string, description: 'Query parameters that may hold an API key, up to eight with commas between them. By default, there are none'}
        allowed_origins: {type: array, maxItems: 100, items: {type: string, minLength: 1}, description: "The origins whose web pages may call the API through the gateway's proxy, such as `https://app.example`, or `*` (CORS). Without any, CORS is left to the backend"}
        allow_cookies: {type: boolean, description: 'If true, those pages may send cookies. The origins must then be named'}
        access_tokens: {type: boolean, description: 'Whether the API accepts access tokens. If false, it ignores Authorization unless that holds its API key. Defaults to true'}
        token_header: {type: string, description: 'A header that holds the access token, with or without its scheme. If a request lacks it, Authorization counts'}
        websocket_token: {type: boolean, description: 'If true, a WebSocket handshake may have its token in the query parameter `access_token`, or in the subprotocol that follows `bearer`'}
        claim_headers: {type: array, maxItems: 32, items: {type: string, minLength: 1, maxLength: 165}, description: 'Claims that the backend gets: `CLAIM=HEADER`, or `CLAIM` for X-Keyraft-Claim-CLAIM'}
        backend_jwt: {type: boolean, description: 'If true, the backend gets a short JWT that the gateway signs'}
        backend_audience: {type: string, maxLength: 255, description: "The `aud` of that JWT in WSO2's form, which otherwise has none"}
        pass_token: {type: boolean, description: "If true, the gateway's proxy passes the caller's access token to the backend, but never an API key. If access_tokens is false, it passes Authorization unchecked"}
        keep_host: {type: boolean, description: "If true, the gateway's proxy sends the caller's Host header to the backend, instead of the backend's own"}
        backend_timeout: {$ref: '#/components/schemas/Lifetime', description: "How long the gateway's proxy waits for the headers of the backend's answer, up to a day. The default is ten minutes"}
        access_token_typ: {type: string, enum: [at+jwt, JWT], description: 'The typ header of access tokens for the audience. It overrides the setting of the client. With JWT, an API that does not check aud also accepts ID tokens'}
        warnings: {type: array, items: {type: string}, description: Read-only. Settings that are risky or have no effect}
        unconfirmed: {type: boolean, description: 'Read-only. The API or its draft waits for an administrator. Its developer reads and edits the API with its draft, and everybody else as it is in force'}
        created_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
    API:
      type: object
      required: [name, key_managers, enabled, created_at]
      properties:
        kind: {type: string, enum: [http, mcp], description: 'mcp for a server of the Model Context Protocol, whose audience is its address. The default is http'}
        scopes: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: Only for an MCP server. Every request needs all of these scopes}
        name: {type: string, minLength: 1, maxLength: 255}
        version: {type: string, maxLength: 255}
        context: {type: string, maxLength: 1000, description: "The path below which the API is served. {version} is replaced with the API's version"}
        description: {type: string, maxLength: 65536, description: 'For the catalogue, in Markdown. HTML and images are not shown'}
        contact_name: {type: string, maxLength: 255, description: Whom developers can ask}
        contact_email: {type: string, maxLength: 255}
        contact_url: {type: string, maxLength: 2000, description: A web page at which developers get help}
        openapi: {$ref: '#/components/schemas/APIDocument'}
        owner_name: {type: string, description: 'Read-only. The username of the owner, for her and for administrators'}
        documentation_url: {type: string, maxLength: 2000, description: A web page with further documentation}
        title: {type: string, maxLength: 255, description: 'What the catalogue calls it, if not by its name'}
        visibility: {type: string, enum: [all, roles, subscribers], description: 'Who finds the API in the catalogue and can ask for it. Its owner, its subscribers and administrators always do. The default is all, and an open API can have no other'}
        visible_roles: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: 'With the visibility `roles`: a developer needs one of these'}
        partners: {type: boolean, description: 'Partners find it too, as far as `visibility` includes them. Otherwise they find only open APIs, and those to which they are subscribed'}
        public_docs: {type: boolean, description: 'Everybody can read it in the catalogue, without an account. It needs the visibility `all`, and `partners` unless the API is open'}
        deprecated: {type: boolean, description: 'It takes no new subscribers, and tells its callers so. A sunset needs this'}
        sunset_at: {type: integer, format: int64, description: 'When the API ends, in seconds since 1970. From then on, gateways answer 410'}
        succeeds: {type: string, maxLength: 255, description: 'The earlier version. Its subscriptions and blocks are copied once, when this API first comes into force. It is left out once that version is deleted'}
        address: {type: string, maxLength: 2000, description: The URL at which developers call the API. Its host decides between APIs with the same context}
        backend: {type: string, maxLength: 2000, description: "The URL to which the gateways' reverse proxy passes requests. A path in it replaces the context"}
        sandbox_backend: {type: string, maxLength: 2000, description: 'Like `backend`, for sandbox keys. Without it, the reverse proxy refuses them'}
        key_managers:
          description: 'Key managers whose tokens the API accepts: "all" (default) or a list of names. A deleted one leaves the list. Only a disabled API can be given an empty list'
          oneOf:
            - {type: string, enum: [all]}
            - {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}}
        audience: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: 'A token needs one of these audiences. If omitted, the audience setting of the gateway decides'}
        operations: {type: array, maxItems: 5000, items: {$ref: '#/components/schemas/APIOperation'}, description: 'If the list is not empty, requests that match no operation are rejected'}
        enabled: {type: boolean, description: 'If false, all tokens are rejected for this API. Its developer cannot undo an administrator''s disabling'}
        subscription: {type: string, enum: [approval, self_service, open], description: 'How a caller gets a subscription: by approval (the default), by asking, or not at all, because the API is open to every client'}
        subscription_role: {type: string, maxLength: 255, description: "With `self_service`: the role that an application's owner needs. Others need an approval"}
        plans: {type: array, maxItems: 20, items: {type: string}, description: The plans that it offers. Without any there is no limit}
        default_plan: {type: string, description: 'For callers for whom no approver has picked one. The default is the first of `plans`'}
        sandbox: {type: boolean, description: Whether the API takes sandbox keys}
        owner: {type: string, description: 'The API developer who may change it: the ID or name of a user, `group ` and the name of a group, or `client ` and the ID of a client. An API developer can name only a group of hers'}
        api_keys: {type: boolean, description: Whether the API accepts API keys. Defaults to true}
        api_key_header: {type: string, description: 'The only headers that may hold an API key, up to eight with commas between them. By default, gateways read Authorization (as Bearer), ApiKey and X-API-Key'}
        api_key_query: {type: string, description: 'Query parameters that may hold an API key, up to eight with commas between them. By default, there are none'}
        allowed_origins: {type: array, maxItems: 100, items: {type: string, minLength: 1}, description: "The origins whose web pages may call the API through the gateway's proxy, such as `https://app.example`, or `*` (CORS). Without any, CORS is left to the backend"}
        allow_cookies: {type: boolean, description: 'If true, those pages may send cookies. The origins must then be named'}
        access_tokens: {type: boolean, description: 'Whether the API accepts access tokens. If false, it ignores Authorization unless that holds its API key. Defaults to true'}
        token_header: {type: string, description: 'A header that holds the access token, with or without its scheme. If a request lacks it, Authorization counts'}
        websocket_token: {type: boolean, description: 'If true, a WebSocket handshake may have its token in the query parameter `access_token`, or in the subprotocol that follows `bearer`'}
        claim_headers: {type: array, maxItems: 32, items: {type: string, minLength: 1, maxLength: 165}, description: 'Claims that the backend gets: `CLAIM=HEADER`, or `CLAIM` for X-Keyraft-Claim-CLAIM'}
        backend_jwt: {type: boolean, description: 'If true, the backend gets a short JWT that the gateway signs'}
        backend_audience: {type: string, maxLength: 255, description: "The `aud` of that JWT in WSO2's form, which otherwise has none"}
        pass_token: {type: boolean, description: "If true, the gateway's proxy passes the caller's access token to the backend, but never an API key. If access_tokens is false, it passes Authorization unchecked"}
        keep_host: {type: boolean, description: "If true, the gateway's proxy sends the caller's Host header to the backend, instead of the backend's own"}
        backend_timeout: {$ref: '#/components/schemas/Lifetime', description: "How long the gateway's proxy waits for the headers of the backend's answer, up to a day. The default is ten minutes"}
        access_token_typ: {type: string, enum: [at+jwt, JWT], description: 'The typ header of access tokens for the audience. It overrides the setting of the client. With JWT, an API that does not check aud also accepts ID tokens'}
        warnings: {type: array, items: {type: string}, description: Read-only. Settings that are risky or have no effect}
        unconfirmed: {type: boolean, description: 'Read-only. The API or its draft waits for an administrator. Its developer reads and edits the API with its draft, and everybody else as it is in force'}
        created_at: {type: integer, format: int64}
    APIList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/API'}}
        next_cursor: {type: string}
    PendingChange:
      type: object
      required: [application, key, key_manager, attempts, given_up, created_at]
      properties:
        application: {type: string}
        key: {type: string}
        key_manager: {type: string}
        client_name: {type: string, description: The client's name at the key manager}
        consumer_key: {type: string}
        attempts: {type: integer}
        next_at: {type: integer, format: int64}
        given_up: {type: boolean, description: Automatic retries stopped after one week. Retry the change manually}
        error: {type: string, description: The error from the last attempt}
        created_at: {type: integer, format: int64}
    PendingChangeList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/PendingChange'}}
        next_cursor: {type: string}
    DifferenceList:
      type: object
      required: [items, both_sides]
      properties:
        both_sides: {type: boolean, description: 'If false, the key manager cannot list clients, or is global and this is not its tenant, so the result has only keys whose client is missing'}
        items:
          type: array
          items:
            type: object
            required: [only, repaired]
            properties:
              only: {type: string, enum: [here, there]}
              application: {type: string}
              key: {type: string}
              consumer_key: {type: string}
              client_name: {type: string}
              repaired: {type: boolean}
              error: {type: string}
    ApplicationMembers:
      type: object
      required: [name]
      additionalProperties: false
      properties:
        name: {type: string, minLength: 1, maxLength: 100}
        description: {type: string, maxLength: 512}
        attributes: {type: object, maxProperties: 64, additionalProperties: {type: string}, description: 'A value has at most 1 KiB, and all names and values together 20 KiB'}
        groups: {type: array, description: Groups whose members manage its keys and subscriptions, items: {type: string}}
        tenants: {type: array, description: Tenants that the application is shared with. Their issuers sign tokens for its clients, items: {type: string}}
        owner: {type: string, description: 'User ID of the new owner. Only administrators can set it. If omitted, the owner does not change'}
        enabled: {type: boolean, description: 'False suspends the application with its API keys, and ends its tokens. Only administrators can change it, but its developers can enable it while `undeleted` is true. If omitted, it does not change'}
        access_token_format: {type: string, enum: [jwt, opaque], description: Default token format for the application's keys at the built-in key manager}
        default_audience: {type: string, maxLength: 2048, description: The aud of access tokens if a request names none. A developer can choose only the audience of an API that admits the application}
        id: {description: 'Read-only. An update may repeat the value that a GET returns'}
        shares: {description: 'Read-only. An update may repeat the value that a GET returns'}
        undeleted: {description: 'Read-only. An update may repeat the value that a GET returns'}
        suspended: {description: 'Read-only. An update may repeat the value that a GET returns'}
        owner_name: {description: 'Read-only. An update may repeat the value that a GET returns'}
        own: {description: 'Read-only. An update may repeat the value that a GET returns'}
        owner_tenant: {description: 'Read-only. An update may repeat the value that a GET returns'}
        share: {description: 'Read-only. An update may repeat the value that a GET returns'}
        offer: {description: 'Read-only. An update may repeat the value that a GET returns'}
        created_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
        updated_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
        generation: {description: 'Read-only. An update may repeat the value that a GET returns'}
    ApplicationPatch:
      type: object
      additionalProperties: false
      properties:
        name: {type: string, minLength: 1, maxLength: 100}
        description: {type: string, nullable: true}
        attributes: {type: object, nullable: true, additionalProperties: {type: string, nullable: true}}
        groups: {type: array, nullable: true, items: {type: string}}
        tenants: {type: array, nullable: true, items: {type: string}}
        owner: {type: string}
        enabled: {type: boolean}
        access_token_format: {type: string, nullable: true, enum: [jwt, opaque, null], description: Default token format for the application's keys at the built-in key manager}
        default_audience: {type: string, nullable: true, maxLength: 2048, description: The aud of access tokens if a request names none. A developer can choose only the audience of an API that admits the application}
    KnownSecrets:
      type: object
      description: Who has left the application's team in the last 30 days, and the working secrets from before then. Absent in lists, and once they are all replaced
      required: [left, keys, api_keys]
      properties:
        left:
          type: array
          maxItems: 20
          description: The latest first. Each is a user, or a group that was taken off the application
          items:
            type: object
            required: [left_at]
            properties:
              user: {type: string, description: Her ID}
              username: {type: string, description: Absent once she is purged}
              group: {type: string}
              left_at: {type: integer, format: int64}
        keys:
          type: array
          description: The keys whose client secret should be replaced
          items:
            type: object
            required: [id, key_manager, key_type, consumer_key]
            properties:
              id: {type: string}
              key_manager: {type: string}
              key_type: {type: string, enum: [PRODUCTION, SANDBOX]}
              consumer_key: {type: string}
        api_keys:
          type: array
          items:
            type: object
            required: [id]
            properties:
              id: {type: string}
              name: {type: string}
    Application:
      type: object
      required: [id, name, created_at, updated_at, generation]
      properties:
        id: {type: string}
        name: {type: string}
        description: {type: string}
        attributes: {type: object, additionalProperties: {type: string}}
        groups: {type: array, items: {type: string}}
        tenants: {type: array, description: Tenants that the application is shared with or offered to, items: {type: string}}
        shares: {type: array, items: {type: object, required: [tenant, state], properties: {tenant: {type: string}, state: {type: string, enum: [offered, active, ended]}}}}
        owner: {type: string, description: 'A user ID, or `client ` followed by a client ID. Omitted if the administrators own the application'}
        owner_name: {type: string, description: User name of the owner}
        own: {type: boolean, description: 'The caller is the owner. Only the owner and administrators can rename an application'}
        enabled: {type: boolean, description: 'False if an administrator has disabled it, or if it has come back from the bin or a backup'}
        undeleted: {type: boolean, description: 'It is disabled only because it has come from the bin, so its developers can enable it'}
        suspended: {type: boolean, description: 'It is disabled, or has no enabled owner and no group, so its clients get no tokens. Set `enabled`, `owner` or `groups`'}
        known_secrets: {$ref: '#/components/schemas/KnownSecrets'}
        warnings: {type: array, items: {type: string}, description: 'After a change that ends a suspension, it names the keys whose new tokens are still refused. After an undeletion, it names the keys that are gone'}
        access_token_format: {type: string, enum: [jwt, opaque], description: Default token format for the application's keys at the built-in key manager}
        default_audience: {type: string, maxLength: 2048, description: The aud of access tokens if a request names none. A developer can choose only the audience of an API that admits the application}
        owner_tenant: {type: string, description: 'The owning tenant, if another tenant shares this application'}
        share: {type: string, enum: [offered, active, ended], description: 'The sharing state, if another tenant shares this application'}
        offer:
          type: object
          description: The access that accepting a shared application grants. The ETag changes with it
          properties:
            scopes: {type: array, items: {type: string}}
            grant_types: {type: array, items: {type: string}}
            redirect_uris: {type: array, items: {type: string}}
        created_at: {type: integer, format: int64}
        updated_at: {type: integer, format: int64}
        generation: {type: integer, format: int64, description: The version number in the ETag}
    DeletedRecord:
      type: object
      required: [kind, id, name, deleted_at, deleted_by]
      properties:
        kind: {type: string, enum: [application, client, user, api, key-manager, identity-provider]}
        id: {type: string, description: 'What names the record in its path'}
        name: {type: string}
        owner: {type: string, description: 'Of an application or an API. A user ID, or `client ` followed by a client ID'}
        owner_name: {type: string, description: User name of the owner}
        deleted_at: {type: integer, format: int64}
        deleted_by: {type: string, description: 'Such as `user ann`, `client deploy` or `token ID`. A user who is gone, or is of another tenant, appears as her ID'}
        expires_at: {type: integer, format: int64, description: When it is purged. Key managers and identity providers stay until somebody purges them}
    DeletedRecordList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/DeletedRecord'}}
        next_cursor: {type: string}
    ApplicationList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Application'}}
        next_cursor: {type: string}
    OfferedKeyManagerList:
      type: object
      required: [items]
      properties:
        items:
          type: array
          items:
            type: object
            required: [name, type, endpoints, registration, token_generation, out_of_band, application, abilities]
            properties:
              name: {type: string}
              display_name: {type: string}
              description: {type: string}
              type: {type: string}
              issuer: {type: string}
              endpoints: {type: object, additionalProperties: {type: string}}
              grant_types: {type: array, items: {type: string}}
              registration: {type: boolean, description: Keyraft can create clients at the key manager}
              token_generation: {type: boolean, description: Developers can get test tokens}
              out_of_band: {type: boolean, description: Existing clients at the key manager can be mapped}
              application: {type: array, description: The fields allowed in `additional_properties`, items: {$ref: '#/components/schemas/ConnectorField'}}
              abilities:
                type: array
                items: {type: string}
                description: |-
                  What it can do. Without `secrets`, a key has one secret at a time. Without `rotate_secret`, it may get no new one.
                  Without `add_scopes` or `add_audiences`, its administrator must give a client those of an API
              token_parameters: {type: object, additionalProperties: {type: string}, description: Parameters that each token request must have}
        next_cursor: {type: string}
    NewSecretMembers:
      type: object
      additionalProperties: false
      properties:
        expires_in: {type: integer, minimum: 0, maximum: 315360000, description: 'Lifetime in seconds. If 0 or omitted, the secret never expires'}
        keep: {$ref: '#/components/schemas/Duration'}
    WSO2ApplicationMembers:
      type: object
      required: [name]
      additionalProperties: true
      properties:
        name: {type: string, minLength: 1, maxLength: 100}
        throttlingPolicy: {type: string}
        description: {type: string, maxLength: 512}
        tokenType: {type: string, enum: [JWT, OAUTH, DEFAULT], description: OAUTH selects opaque tokens}
        groups: {type: array, items: {type: string}}
        attributes: {type: object, additionalProperties: {type: string}}
    WSO2Application:
      type: object
      required: [applicationId, name, throttlingPolicy, description, tokenType, status, groups, attributes, owner, keys]
      properties:
        applicationId: {type: string}
        name: {type: string}
        throttlingPolicy: {type: string, enum: [Unlimited]}
        description: {type: string}
        tokenType: {type: string}
        status: {type: string, enum: [APPROVED]}
        groups: {type: array, items: {type: string}}
        attributes: {type: object, additionalProperties: {type: string}}
        owner: {type: string, description: The user's name}
        keys: {type: array, items: {$ref: '#/components/schemas/WSO2Key'}}
        subscriptionCount: {type: integer}
        subscriptionScopes: {type: array, items: {type: object, properties: {key: {type: string}, name: {type: string}, description: {type: string}}}}
        hashEnabled: {type: boolean, description: 'Always true, since a secret is shown only once'}
    WSO2ApplicationList:
      type: object
      required: [count, list, pagination]
      properties:
        count: {type: integer}
        list: {type: array, items: {$ref: '#/components/schemas/WSO2Application'}}
        pagination: {type: object, properties: {offset: {type: integer}, limit: {type: integer}, total: {type: integer}}}
    WSO2KeyMembers:
      type: object
      additionalProperties: true
      properties:
        keyManager: {type: string, description: Name of the key manager. `Resident Key Manager` or an empty value selects the built-in key manager}
        keyType: {type: string, enum: [PRODUCTION, SANDBOX]}
        grantTypesToBeSupported: {type: array, items: {type: string}}
        supportedGrantTypes: {type: array, items: {type: string}}
        callbackUrl: {type: string, description: 'Separate several URLs with commas, or use `regexp=(a|b)`'}
        scopes: {type: array, items: {type: string}}
        additionalProperties: {$ref: '#/components/schemas/FieldValues'}
        consumerKey: {type: string}
        consumerSecret: {type: string, format: password}
    WSO2Key:
      type: object
      required: [keyMappingId, keyManager, consumerKey, supportedGrantTypes, callbackUrl, keyState, keyType, mode, additionalProperties]
      properties:
        keyMappingId: {type: string}
        keyManager: {type: string}
        consumerKey: {type: string}
        consumerSecret: {type: string, format: password, description: Included only in the response that creates the secret}
        supportedGrantTypes: {type: array, items: {type: string}}
        callbackUrl: {type: string}
        keyState: {type: string, enum: [APPROVED, CREATED, REJECTED], description: 'CREATED while creation is in progress, REJECTED if creation failed'}
        keyType: {type: string, enum: [PRODUCTION, SANDBOX]}
        mode: {type: string, enum: [CREATED, MAPPED]}
        additionalProperties: {$ref: '#/components/schemas/FieldValues'}
        token: {$ref: '#/components/schemas/WSO2Token'}
    WSO2APIKeyMembers:
      type: object
      additionalProperties: true
      properties:
        keyName: {type: string}
        validityPeriod: {type: integer, description: 'In seconds, or -1 for a key that never expires'}
        additionalProperties: {type: object, properties: {permittedIP: {type: string, description: Addresses or networks with commas between them}}, additionalProperties: true}
    WSO2OfferedKeyManager:
      type: object
      properties:
        id: {type: string, description: The name}
        name: {type: string}
        type: {type: string}
        displayName: {type: string}
        description: {type: string}
        enabled: {type: boolean}
        availableGrantTypes: {type: array, items: {type: string}}
        tokenEndpoint: {type: string}
        revokeEndpoint: {type: string}
        enableTokenGeneration: {type: boolean}
        enableOAuthAppCreation: {type: boolean}
        enableMapOAuthConsumerApps: {type: boolean}
    WSO2KeyList:
      type: object
      required: [count, list]
      properties:
        count: {type: integer}
        list: {type: array, items: {$ref: '#/components/schemas/WSO2Key'}}
    WSO2Regenerated:
      type: object
      required: [consumerKey, consumerSecret]
      properties:
        consumerKey: {type: string}
        consumerSecret: {type: string, format: password}
    WSO2TokenMembers:
      type: object
      additionalProperties: true
      properties:
        scopes: {type: array, items: {type: string}}
        grantType: {type: string, enum: [CLIENT_CREDENTIALS]}
    WSO2Token:
      type: object
      required: [accessToken, tokenScopes, validityTime]
      properties:
        accessToken: {type: string, format: password}
        tokenScopes: {type: array, items: {type: string}}
        validityTime: {type: integer, description: In seconds}
    WSO2SecretMembers:
      type: object
      additionalProperties: true
      properties:
        additionalProperties: {type: object, properties: {expiresIn: {type: integer, description: Lifetime in seconds. 0 means no expiry}, description: {type: string}}, additionalProperties: true}
    WSO2SecretId:
      type: object
      additionalProperties: true
      properties:
        secretId: {type: string}
        referenceId: {type: string, description: Same as `secretId`}
    WSO2Secret:
      type: object
      required: [secretId, additionalProperties]
      properties:
        secretId: {type: string}
        secretValue: {type: string, format: password, description: Included only in the response that creates the secret}
        additionalProperties: {type: object, properties: {expiresAt: {type: integer, format: int64}}}
    WSO2SecretList:
      type: object
      required: [count, list]
      properties:
        count: {type: integer}
        list: {type: array, items: {$ref: '#/components/schemas/WSO2Secret'}}
    WSO2Refusal:
      type: object
      additionalProperties: true
      properties:
        code: {description: "WSO2's error number if there is one, otherwise the HTTP status"}
        message: {type: string}
        description: {type: string}
    FieldValues:
      type: object
      description: Values for the fields declared in the key manager's `application`. Each value is a string, number or boolean, or a list of these
      additionalProperties: true
    ApplicationKeyMembers:
      type: object
      description: The redirect URIs, scopes and settings of a key have at most 20 KiB in all
      additionalProperties: false
      properties:
        key_manager: {type: string, description: 'Name of the key manager. Defaults to `resident`, the built-in key manager'}
        key_type: {type: string, enum: [PRODUCTION, SANDBOX]}
        grant_types: {type: array, items: {type: string}}
        redirect_uris: {type: array, items: {type: string}}
        scopes: {type: array, items: {type: string}}
        additional_properties: {$ref: '#/components/schemas/FieldValues'}
        id: {description: 'Read-only. An update may repeat the value that a GET returns'}
        state: {description: 'Read-only. An update may repeat the value that a GET returns'}
        step: {description: 'Read-only. An update may repeat the value that a GET returns'}
        error: {description: 'Read-only. An update may repeat the value that a GET returns'}
        mapped: {description: 'Read-only. An update may repeat the value that a GET returns'}
        managed: {description: 'Read-only. An update may repeat the value that a GET returns'}
        new_secret_waiting: {description: 'Read-only. An update may repeat the value that a GET returns'}
        subscribed_scopes: {description: 'Read-only. An update may repeat the value that a GET returns'}
        missing_scopes: {description: 'Read-only. An update may repeat the value that a GET returns'}
        missing_audiences: {description: 'Read-only. An update may repeat the value that a GET returns'}
        unconfirmed_apis: {description: 'Read-only. An update may repeat the value that a GET returns'}
        not_ready: {description: 'Read-only. An update may repeat the value that a GET returns'}
        warnings: {description: 'Read-only. An update may repeat the value that a GET returns'}
        consumer_key: {description: 'Read-only. An update may repeat the value that a GET returns'}
        consumer_secret_expires_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
        created_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
        updated_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
    MapKeyMembers:
      type: object
      required: [key_type, consumer_key]
      additionalProperties: false
      properties:
        key_manager: {type: string}
        key_type: {type: string, enum: [PRODUCTION, SANDBOX]}
        consumer_key: {type: string}
        consumer_secret: {type: string, format: password}
        managed: {type: boolean, description: Lets the application's developers change the client. Otherwise they can only use it. Only administrators can set this field}
    ApplicationKey:
      type: object
      required: [id, key_manager, key_type, state, mapped, grant_types, redirect_uris, scopes, additional_properties, created_at, updated_at]
      properties:
        id: {type: string}
        key_manager: {type: string}
        key_type: {type: string, enum: [PRODUCTION, SANDBOX]}
        state: {type: string, enum: [created, pending, failed]}
        step: {type: string, enum: [register], description: The step that is pending or has failed}
        error: {type: string, description: The key manager's error message}
        mapped: {type: boolean, description: The key uses a client that already existed}
        managed: {type: boolean, description: "For a `mapped` key, whether an administrator allows the application's developers to change the client"}
        consumer_key: {type: string, description: The client_id}
        consumer_secret: {type: string, format: password, description: 'Included only in the response that creates the secret, which can be that of an update'}
        consumer_secret_expires_at: {type: integer, format: int64}
        subscribed_scopes: {type: array, items: {type: string}, description: "The scopes that its client has by the application's subscriptions. A key that names scopes, other than OpenID's, gets none"}
        missing_scopes: {type: array, items: {type: string}, description: The scopes of subscribed APIs that its client is not known to have}
        missing_audiences: {type: array, items: {type: string}, description: The audiences of subscribed APIs that its tokens are not known to have}
        unconfirmed_apis: {type: array, items: {type: string}, description: The subscribed APIs that no administrator has confirmed for its key manager}
        not_ready: {type: string, description: 'Why something is missing or unconfirmed, and what to do'}
        new_secret_waiting: {type: boolean, description: 'The key manager has replaced the secret by itself. `regenerate-secret` shows the new one, once'}
        warnings: {type: array, items: {type: string}, description: 'What the key manager has done differently than it was asked, and what it cannot do for this key'}
        grant_types: {type: array, items: {type: string}}
        redirect_uris: {type: array, items: {type: string}}
        scopes: {type: array, items: {type: string}}
        additional_properties: {$ref: '#/components/schemas/FieldValues'}
        created_at: {type: integer, format: int64}
        updated_at: {type: integer, format: int64}
        revocation: {$ref: '#/components/schemas/KeyRevocation'}
    KeyRevocation:
      type: object
      description: What revoking the tokens of a key has done. It has a receipt if one was requested
      properties:
        ended: {type: array, items: {$ref: '#/components/schemas/ExternalRevocation'}, description: What ends at another key manager}
        not_ended: {type: array, items: {$ref: '#/components/schemas/ExternalRevocation'}, description: What cannot be ended there}
        warnings: {type: array, items: {type: string}}
        error: {type: string, description: 'After a leak: why tokens may still be valid, although the secret is new'}
        seq: {type: integer, format: int64}
        head: {type: integer, format: int64}
        receipt: {type: array, items: {$ref: '#/components/schemas/Confirmation'}}
        complete: {type: boolean}

    Subscription:
      type: object
      description: Lets an application, or a client that has none, call an API. After a change with `wait=gateways`, it has the members of a receipt too
      required: [id, api, state, scopes, all_scopes, generation, created_at, updated_at]
      properties:
        id: {type: string}
        api: {type: string}
        api_deprecated: {type: boolean}
        api_sunset_at: {type: integer, format: int64, description: 'When the API ends, in seconds since 1970'}
        api_disabled: {type: boolean, description: 'The API is disabled, so gateways refuse every call, whatever the state'}
        application: {type: string, description: Its ID}
        application_name: {type: string}
        shared_by: {type: string, description: 'The tenant that owns the application, if it is another'}
        client_id: {type: string}
        key_manager: {type: string, description: Of the client. Absent if it has been deleted}
        requester: {$ref: '#/components/schemas/Requester'}
        groups: {type: array, items: {type: string}, description: The groups that manage the application}
        message: {type: string, description: Of the last request}
        reason: {type: string, description: Why the last request was declined}
        state: {type: string, enum: [requested, declined, active, blocked]}
        granted_by: {type: string, enum: [approver, rule], description: "Who has set what is granted. `rule` is the API's self-service. Absent if nothing is granted"}
        key_type: {type: string, enum: [PRODUCTION, SANDBOX], description: 'Like `scopes`, what is granted or, in the state `requested`, what is asked. Absent if there is neither. `PRODUCTION` covers sandbox keys too'}
        request_changed: {type: boolean, description: 'The request that waits replaces another, so its approval needs `If-Match`'}
        production_requested: {type: boolean, description: 'It covers the sandbox, and its developer has asked for all keys'}
        scopes: {type: array, items: {type: string}, description: "Those of the API's scopes that it gives while it is active. At an API that is not open, tokens and API keys count only for these"}
        all_scopes: {type: boolean, description: "True if it has all that are not `assigned_only`, also later ones. For a client without an application, it then limits nothing"}
        requested_scopes: {type: array, items: {type: string}, description: 'It is active, and its developer has asked for these too'}
        role: {type: string, description: "Nobody has approved it. It is active while the application's owner has this role"}
        plan: {type: string, description: "The approver's pick. It counts while the API offers it"}
        effective_plan: {$ref: '#/components/schemas/PlanLimits'}
        generation: {type: integer, format: int64, description: 'The version number in the ETag. Send it as `If-Match` to decide about the version that you have seen'}
        created_at: {type: integer, format: int64}
        updated_at: {type: integer, format: int64}
        seq: {type: integer, format: int64}
        head: {type: integer, format: int64}
        receipt: {type: array, items: {$ref: '#/components/schemas/Confirmation'}}
        complete: {type: boolean}
        warnings: {type: array, items: {type: string}, description: 'After an approval: the keys at other servers that are not ready for the API'}

    Requester:
      type: object
      description: Who has asked for the subscription, or else the application's owner
      properties:
        username: {type: string}
        name: {type: string}
        email: {type: string}
        email_verified: {type: boolean}
        client_id: {type: string, description: If a program has asked}

    PlanRate:
      type: object
      additionalProperties: false
      description: The calls that a caller may make in each second, minute or hour. It may make as many at once.
      required: [limit, per]
      properties:
        limit: {type: integer, format: int64, minimum: 1, maximum: 1000000}
        per: {type: string, enum: [second, minute, hour]}
    PlanAmount:
      type: object
      additionalProperties: false
      description: The calls or model tokens that a caller may use in each day or month of UTC.
      required: [limit, per]
      properties:
        limit: {type: integer, format: int64, minimum: 1, maximum: 1000000000000000}
        per: {type: string, enum: [day, month]}
    PlanTokenRate:
      type: object
      additionalProperties: false
      description: The model tokens that a caller may use in each minute.
      required: [limit, per]
      properties:
        limit: {type: integer, format: int64, minimum: 1, maximum: 1000000000}
        per: {type: string, enum: [minute]}
    PlanMembers:
      type: object
      additionalProperties: false
      description: A limit that is left out is none.
      properties:
        name: {type: string, minLength: 1, maxLength: 255}
        description: {type: string, maxLength: 2000}
        rate: {$ref: '#/components/schemas/PlanRate'}
        quota: {$ref: '#/components/schemas/PlanAmount'}
        model_tokens: {$ref: '#/components/schemas/PlanAmount'}
        per_user: {type: boolean, description: 'Each user of a subscriber has the limits to herself. Tokens without a user share one count'}
        model_token_rate: {$ref: '#/components/schemas/PlanTokenRate'}
        models: {type: array, maxItems: 50, items: {type: string, minLength: 1, maxLength: 200}, description: 'The only values that `model` may have in the body of a call. Without any, every model is allowed'}
        created_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
    Plan:
      type: object
      required: [name, created_at]
      properties:
        name: {type: string, minLength: 1, maxLength: 255}
        description: {type: string, maxLength: 2000}
        rate: {$ref: '#/components/schemas/PlanRate'}
        quota: {$ref: '#/components/schemas/PlanAmount'}
        model_tokens: {$ref: '#/components/schemas/PlanAmount'}
        per_user: {type: boolean, description: 'Each user of a subscriber has the limits to herself. Tokens without a user share one count'}
        model_token_rate: {$ref: '#/components/schemas/PlanTokenRate'}
        models: {type: array, maxItems: 50, items: {type: string, minLength: 1, maxLength: 200}, description: 'The only values that `model` may have in the body of a call. Without any, every model is allowed'}
        created_at: {type: integer, format: int64}
    PlanList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Plan'}}
        next_cursor: {type: string}
    PlanLimits:
      type: object
      description: A plan that counts for a subscription, or that an API offers.
      required: [name]
      properties:
        name: {type: string}
        rate: {$ref: '#/components/schemas/PlanRate'}
        quota: {$ref: '#/components/schemas/PlanAmount'}
        model_tokens: {$ref: '#/components/schemas/PlanAmount'}
        per_user: {type: boolean, description: 'Each user of a subscriber has the limits to herself. Tokens without a user share one count'}
        model_token_rate: {$ref: '#/components/schemas/PlanTokenRate'}
        models: {type: array, maxItems: 50, items: {type: string, minLength: 1, maxLength: 200}, description: 'The only values that `model` may have in the body of a call. Without any, every model is allowed'}
    ModelUsage:
      type: object
      required: [model, input_tokens, output_tokens, cached_tokens]
      properties:
        model: {type: string, description: Empty for all models that the caller's plan does not list}
        input_tokens: {type: integer, format: int64, description: Without the cached ones}
        output_tokens: {type: integer, format: int64}
        cached_tokens: {type: integer, format: int64, description: Input that the provider has read from its cache}
    UsageFigures:
      type: object
      required: [accepted, served, failed, refused, throttled, model_tokens, estimated_tokens]
      properties:
        accepted: {type: integer, format: int64, description: The sum of `served` and `failed`}
        served: {type: integer, format: int64, description: Whatever the backend has answered}
        failed: {type: integer, format: int64, description: Keyraft's own proxy could not send them to the backend}
        refused: {type: integer, format: int64, description: For any reason but a limit}
        throttled: {type: integer, format: int64, description: 'By a rate, a quota or a budget'}
        model_tokens: {type: integer, format: int64}
        estimated_tokens: {type: integer, format: int64, description: The part of `model_tokens` that no answer has stated}
        models: {type: array, items: {$ref: '#/components/schemas/ModelUsage'}, description: '`model_tokens` by model and kind; absent if there are none'}
    RecentUsage:
      type: object
      description: The `UsageFigures` of an API in the running hour and the 23 before.
      required: [api, accepted, served, failed, refused, throttled, model_tokens, estimated_tokens]
      properties:
        api: {type: string}
        accepted: {type: integer, format: int64}
        served: {type: integer, format: int64}
        failed: {type: integer, format: int64}
        refused: {type: integer, format: int64}
        throttled: {type: integer, format: int64}
        model_tokens: {type: integer, format: int64}
        estimated_tokens: {type: integer, format: int64}
    RecentUsageList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/RecentUsage'}}
        next_cursor: {type: string}
    UsageInterval:
      type: object
      required: [start, accepted, served, failed, refused, throttled, model_tokens, estimated_tokens]
      properties:
        start: {type: integer, format: int64, description: Unix seconds}
        accepted: {type: integer, format: int64, description: The sum of `served` and `failed`}
        served: {type: integer, format: int64, description: Whatever the backend has answered}
        failed: {type: integer, format: int64, description: Keyraft's own proxy could not send them to the backend}
        refused: {type: integer, format: int64, description: For any reason but a limit}
        throttled: {type: integer, format: int64, description: 'By a rate, a quota or a budget'}
        model_tokens: {type: integer, format: int64}
        estimated_tokens: {type: integer, format: int64, description: The part of `model_tokens` that no answer has stated}
        models: {type: array, items: {$ref: '#/components/schemas/ModelUsage'}, description: '`model_tokens` by model and kind; absent if there are none'}
    UsageLimit:
      type: object
      description: What is left of a quota or a budget for one key type.
      required: [key_type, kind, limit, per, used, remaining, resets_at, count_of]
      properties:
        count_of: {type: string, enum: [subscription, owner], description: "`owner` if no approver has decided, so that her other applications share the count. Under a plan for each user, it is the count of the tokens without a user"}
        key_type: {type: string, enum: [PRODUCTION, SANDBOX]}
        kind: {type: string, enum: [quota, model_tokens]}
        limit: {type: integer, format: int64}
        per: {type: string, enum: [day, month]}
        used: {type: integer, format: int64, description: Since the period began or the count was reset. It can exceed the limit}
        remaining: {type: integer, format: int64}
        resets_at: {type: integer, format: int64, description: Unix seconds}
    UsageRefusal:
      type: object
      required: [key_type, reason, at]
      properties:
        key_type: {type: string, enum: [PRODUCTION, SANDBOX]}
        reason: {type: string, description: As in the header `X-Keyraft-Reason`}
        message: {type: string, description: What it means and what to do}
        at: {type: integer, format: int64, description: Unix seconds}
    SubscriptionUsage:
      type: object
      required: [by, total, intervals, limits, refusals]
      properties:
        by: {type: string, enum: [hour, day, month]}
        total: {$ref: '#/components/schemas/UsageFigures'}
        intervals: {type: array, items: {$ref: '#/components/schemas/UsageInterval'}, description: 'Oldest first, without gaps'}
        plan: {$ref: '#/components/schemas/PlanLimits'}
        limits: {type: array, items: {$ref: '#/components/schemas/UsageLimit'}}
        refusals: {type: array, items: {$ref: '#/components/schemas/UsageRefusal'}, description: 'The latest for each of up to five reasons and each key type, newest first'}
    SubscriberUsage:
      type: object
      description: The sum of one subscription's intervals. It may have been deleted since.
      required: [subscription, accepted, served, failed, refused, throttled, model_tokens, estimated_tokens]
      properties:
        subscription: {type: string, description: Its ID}
        application: {type: string}
        application_name: {type: string}
        shared_by: {type: string}
        client_id: {type: string}
        key_manager: {type: string}
        accepted: {type: integer, format: int64, description: The sum of `served` and `failed`}
        served: {type: integer, format: int64, description: Whatever the backend has answered}
        failed: {type: integer, format: int64, description: Keyraft's own proxy could not send them to the backend}
        refused: {type: integer, format: int64, description: For any reason but a limit}
        throttled: {type: integer, format: int64, description: 'By a rate, a quota or a budget'}
        model_tokens: {type: integer, format: int64}
        estimated_tokens: {type: integer, format: int64, description: The part of `model_tokens` that no answer has stated}
        models: {type: array, items: {$ref: '#/components/schemas/ModelUsage'}, description: '`model_tokens` by model and kind; absent if there are none'}
    APIUsage:
      type: object
      required: [by, total, intervals, subscribers, more_subscribers, others]
      properties:
        by: {type: string, enum: [hour, day, month]}
        total: {$ref: '#/components/schemas/UsageFigures'}
        intervals: {type: array, items: {$ref: '#/components/schemas/UsageInterval'}, description: 'Oldest first, without gaps'}
        subscribers: {type: array, items: {$ref: '#/components/schemas/SubscriberUsage'}, description: Those with the most calls come first}
        more_subscribers: {type: integer, description: How many `limit` has left out}
        others: {$ref: '#/components/schemas/UsageFigures'}
    GatewayCount:
      type: object
      description: What one caller has done at an API, with one key type and within one hour.
      required: [tenant, api, hour, figures]
      properties:
        tenant: {type: string}
        api: {type: string}
        caller: {type: string, maxLength: 800, description: 'The holder of a subscription, `owner/` and an owner, `user/` and a hash, or absent for all others'}
        sandbox: {type: boolean}
        hour: {type: integer, format: int64, description: 'Its start, in Unix seconds'}
        figures:
          type: object
          properties:
            accepted: {type: integer, format: int64}
            failed: {type: integer, format: int64, description: 'Accepted calls of this or an earlier report that the gateway could not send'}
            refused: {type: integer, format: int64}
            throttled: {type: integer, format: int64}
            model_tokens: {type: integer, format: int64}
            estimated_tokens: {type: integer, format: int64}
        models: {type: array, items: {$ref: '#/components/schemas/ModelUsage'}}
        refusals:
          type: array
          description: The latest for each reason, oldest first
          items:
            type: object
            properties:
              reason: {type: string}
              at: {type: integer, format: int64}
        plan: {type: string, description: Under which the following have counted}
        round: {type: integer, format: int64}
        calls: {type: integer, format: int64}
        returned: {type: integer, format: int64, description: Calls that have failed and go back to the quota}
        model_tokens: {type: integer, format: int64}
        first_age_us: {type: integer, format: int64, description: 'Of the first of the calls, when the items were collected'}
        mean_tokens: {type: integer, format: int64, description: Of the caller's recent calls to a model}
        holder: {type: string, maxLength: 800, description: "In the count of an owner or of a subscriber's user: the subscriber that has last called, whose own count has the usage"}
    GatewayCountReport:
      type: object
      required: [reporter]
      properties:
        reporter: {type: string, maxLength: 64, description: 'Random, and new for each start of the gateway'}
        number: {type: integer, format: int64, description: 'From 1. Without it and without items, the gateway only asks'}
        oldest: {type: integer, format: int64, description: The number of the oldest report that the gateway could send again}
        age_ms: {type: integer, format: int64, description: Since the items were collected}
        cursor: {type: string, description: Of the last answer}
        items: {type: array, items: {$ref: '#/components/schemas/GatewayCount'}, description: At most 60 KiB}
        flush: {type: boolean, description: The leader logs the counts before it answers. It is for a gateway that stops}
        questions:
          type: array
          description: Counts whose totals the gateway lacks, in a request without a number. At most 60 KiB
          items:
            type: object
            required: [tenant, api, caller, plan, round]
            properties:
              tenant: {type: string}
              api: {type: string}
              caller: {type: string, maxLength: 800}
              sandbox: {type: boolean}
              plan: {type: string}
              round: {type: integer, format: int64}
    GatewayTotal:
      type: object
      required: [tenant, api, round, used]
      properties:
        tenant: {type: string}
        api: {type: string}
        caller: {type: string, maxLength: 800, description: 'The holder of a subscription, `owner/` and an owner, `user/` and a hash, or absent for all others'}
        sandbox: {type: boolean}
        plan: {type: string, description: Under which it has last called}
        refuses: {type: boolean, description: A gateway should keep it even if it has not seen the caller}
        round: {type: integer, format: int64}
        used:
          type: object
          properties:
            day: {type: integer, format: int64, description: 'The start of the day whose figures follow, with those of its month'}
            day_calls: {type: integer, format: int64}
            day_tokens: {type: integer, format: int64}
            month_calls: {type: integer, format: int64}
            month_tokens: {type: integer, format: int64}
        rate: {$ref: '#/components/schemas/PlanRate'}
        full_in_us: {type: integer, format: int64, description: Until the rate's bucket is full again}
        token_rate: {$ref: '#/components/schemas/PlanTokenRate'}
        tokens_full_in_us: {type: integer, format: int64, description: Until the token rate's bucket is full again}
        mean_tokens: {type: integer, format: int64, description: Of the caller's calls to a model. It is absent before her first charge}
    GatewayTotals:
      type: object
      required: [received, logged, gateways, items, cursor]
      properties:
        received: {type: integer, format: int64, description: The gateway must send its reports after this one again}
        logged: {type: integer, format: int64, description: It can forget its reports up to this one}
        gateways: {type: integer, description: 'How many share its tenants, with itself'}
        partial: {type: boolean, description: "The leader is new, and may still lack other gateways' reports"}
        items: {type: array, items: {$ref: '#/components/schemas/GatewayTotal'}, description: "The report's counts that have a plan, and those that were used up after its cursor, or have changed since and are in use at several gateways"}
        cursor: {type: string}
        more: {type: boolean, description: Further counts follow the cursor}
    SubscriptionList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Subscription'}}
        next_cursor: {type: string}

    SubscriptionMembers:
      type: object
      additionalProperties: false
      properties:
        api: {type: string, description: Required}
        application: {type: string, description: 'The ID of an application of the tenant, or of one that is shared with it'}
        client_id: {type: string, description: Instead of an application}
        key_manager: {type: string, description: Of the client. The default is the built-in one}
        state: {type: string, enum: [requested, active, blocked], description: 'The default is active. A block that names neither a key type nor scopes grants nothing once it is lifted'}
        key_type: {type: string, enum: [PRODUCTION, SANDBOX], description: 'The default is `PRODUCTION`, which covers sandbox keys too'}
        plan: {type: string, description: "One of the API's plans. Without it, the subscription follows the API's default"}
        scopes: {type: array, maxItems: 1000, items: {type: string}, description: "Some of the API's scopes. The default is `all_scopes`"}
        all_scopes: {type: boolean, description: 'Instead of `scopes`: all that are not `assigned_only`, also later ones'}

    SubscriptionApproval:
      type: object
      additionalProperties: false
      properties:
        key_type: {type: string, enum: [PRODUCTION, SANDBOX], description: 'With `SANDBOX`, a request for production stays open as `production_requested`'}
        scopes: {type: array, maxItems: 1000, items: {type: string}, description: Only these of the scopes that it asks for}
        plan: {type: string, description: "One of the API's plans, or an empty string to follow its default"}

    SubscriptionDecision:
      type: object
      additionalProperties: false
      properties:
        state: {type: string, enum: [declined, active, blocked], description: '`declined` turns down what was asked for, and leaves what is granted. `active` is for programs that keep a desired state: it lifts a block and, if nothing is granted, grants the named terms, or else those of the request'}
        reason: {type: string, maxLength: 2000, description: "With `declined`: a text for the application's developer"}
        key_type: {type: string, enum: [PRODUCTION, SANDBOX], description: '`PRODUCTION` covers sandbox keys too'}
        plan: {type: string, description: "One of the API's plans, or an empty string to follow its default"}
        scopes: {type: array, maxItems: 1000, items: {type: string}, description: "Some of the API's scopes, in place of its present ones"}
        all_scopes: {type: boolean, description: 'Instead of `scopes`: all that are not `assigned_only`, also later ones'}

    DryRunResult:
      type: object
      required: [access_changes]
      additionalProperties: false
      properties:
        access_changes: {$ref: '#/components/schemas/AccessChanges'}
    AccessChanges:
      type: object
      description: The applications and clients that lose or gain an API. Users are not listed
      required: [loses, gains, needs_confirmation, incomplete]
      properties:
        loses: {$ref: '#/components/schemas/AccessChangeList'}
        gains: {$ref: '#/components/schemas/AccessChangeList'}
        cleared_defaults:
          allOf: [{$ref: '#/components/schemas/AccessChangeList'}]
          description: Those whose `default_audience` is cleared, because its last API is deleted. An item that names nobody stands for the tenant
        needs_confirmation: {type: boolean, description: 'Somebody may lose an API, other than by a block or because something is disabled. The command line then needs `--yes`'}
        incomplete: {type: boolean, description: There were too many callers to compare them all}
    AccessChangeList:
      type: object
      required: [count, items]
      properties:
        count: {type: integer, description: A caller counts once for each API}
        items:
          type: array
          maxItems: 20
          description: The first of them. A developer gets only the subscribers of her own APIs, and her own applications
          items: {$ref: '#/components/schemas/AccessChange'}
    AccessChange:
      type: object
      description: An application, or a client that has none. With only a `key_manager`, it stands for the clients of that server which Keyraft does not know
      required: [api]
      properties:
        tenant: {type: string, description: Only if it is not that of the request}
        api: {type: string}
        application: {type: string, description: Its ID}
        application_name: {type: string}
        client_id: {type: string}
        key_manager: {type: string}
        anonymous: {type: boolean, description: It stands for all who call public operations without a credential}
        key_type: {type: string, enum: [PRODUCTION, SANDBOX], description: 'If it has keys of both types, and only those of one lose'}
        other_api: {type: string, description: 'With `path_taken`: the API whose context or backend lies at the path in `operation`'}
        setting: {type: string, description: 'With `api_changed`, `key_manager_changed`, `caller_changed` or `tenant_changed`: the first setting that may hit it. Nobody can tell whether it does'}
        reason:
          type: string
          description: Why it loses the API. With `audience_restricted`, it has had tokens for an audience that no API had, and with `scope_needed`, it can get the scope that an operation now needs, but its tokens may lack it
          enum: [api_deleted, api_disabled, api_sunset, key_manager_disabled, key_manager_refused, api_keys_refused, tokens_refused, no_sandbox, not_subscribed, subscription_blocked, audience_changed, audience_restricted, scope_needed, operation_refused, caller_deleted, caller_disabled, limit_lowered, path_taken, host_taken, api_changed, key_manager_changed, caller_changed, tenant_changed]
        operation: {type: string, description: 'The first operation that it loses or gains, unless that is the whole API'}
        audience: {type: string, description: 'The audience that it now needs, or whose tokens it loses or gains'}

    WSO2API:
      type: object
      properties:
        id: {type: string, description: The name}
        name: {type: string}
        description: {type: string}
        context: {type: string}
        version: {type: string}
        lifeCycleStatus: {type: string}
        throttlingPolicies: {type: array, items: {type: string}, description: 'The names of its plans, or `Unlimited` if it has none'}
        policies: {type: array, items: {type: string}, description: Same as `throttlingPolicies`}
        type: {type: string, enum: [HTTP, MCP]}

    WSO2Subscription:
      type: object
      required: [applicationId, apiId]
      properties:
        subscriptionId: {type: string}
        applicationId: {type: string}
        apiId: {type: string}
        apiInfo: {$ref: '#/components/schemas/WSO2API'}
        throttlingPolicy: {type: string, description: 'The plan that counts, or `Unlimited`. A request cannot choose it, since the approver does'}
        requestedThrottlingPolicy: {type: string, description: Same as `throttlingPolicy`}
        status: {type: string, enum: [UNBLOCKED, ON_HOLD, REJECTED, PROD_ONLY_BLOCKED, BLOCKED]}
        applicationInfo: {type: object, properties: {applicationId: {type: string}, name: {type: string}}}

    ApplicationKeyList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/ApplicationKey'}}
    OwedDeletion:
      type: object
      required: [id, state, step, key_manager, detail]
      properties:
        id: {type: string}
        state: {type: string, enum: [pending]}
        step: {type: string, enum: [delete]}
        key_manager: {type: string}
        client_name: {type: string, description: The client's name at the key manager}
        consumer_key: {type: string}
        error: {type: string}
        detail: {type: string}
        warnings: {type: array, items: {type: string}}
    TryKeyMembers:
      type: object
      additionalProperties: false
      properties:
        scopes: {type: array, items: {type: string}}
        api: {type: string, description: 'Limits a token of the built-in key manager to this API and its scopes'}
    TryKeyToken:
      type: object
      required: [access_token, token_type]
      properties:
        gateway:
          type: object
          description: For another key manager's token, whether a gateway would take it, apart from an API's scopes and subscriptions
          required: [accepted, detail]
          properties:
            accepted: {type: boolean}
            reason: {type: string, description: The gateway's reason for a refusal}
            detail: {type: string}
        access_token: {type: string}
        token_type: {type: string}
        expires_in: {type: integer}
        scope: {type: string}
    ApplicationSecretList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {type: object, required: [id, created_at], properties: {id: {type: string}, created_at: {type: integer, format: int64}, expires_at: {type: integer, format: int64}}}}
    Signals:
      type: object
      additionalProperties: false
      description: How a key manager or an OpenID Connect provider ends access here
      properties:
        delivery: {type: string, description: '`poll` (RFC 8936) or `push` (RFC 8935). Without it, there is no Shared Signals stream'}
        issuer: {type: string, maxLength: 512, description: 'The issuer of its events, if that is not the issuer of its tokens. Its metadata names the keys and endpoints'}
        client_id: {type: string, maxLength: 512, description: A client there that may manage and read streams}
        client_secret: {format: password, description: 'Its secret. Responses show `{"set": true}`. If omitted, the stored secret is kept'}
        scope: {type: string, maxLength: 512, description: Defaults to `ssf.read ssf.manage`}
        bearer_token: {format: password, description: A token to use instead of a client. It is shown and kept like `client_secret`}
        audience: {type: string, maxLength: 512, description: 'The `aud` of a stream that was created by hand. Without it, Keyraft creates the stream'}
        poll_url: {type: string, maxLength: 2048, description: The poll endpoint of a stream that was created by hand}
        logout_audiences: {type: array, maxItems: 100, items: {type: string}, description: 'Key managers only. The clients whose logout tokens count, or `*` for all'}
    SignalStatus:
      type: object
      required: [logout_url, push_url, state]
      properties:
        logout_url: {type: string, description: The back-channel logout URI to register there}
        push_url: {type: string, description: Where pushed events arrive}
        state: {type: string, description: '`off`, `starting`, `enabled` or `failing`, or `paused` or `disabled` by the transmitter'}
        error: {type: string, description: Why the stream is failing}
        stream_id: {type: string}
        events_delivered: {type: array, items: {type: string}}
        verified_at: {type: integer, format: int64, description: When a verification event last arrived}
        last_event_at: {type: integer, format: int64}
        last_refusal: {type: string, description: Why a polled event was last refused}
    SignalRefusal:
      type: object
      properties:
        err: {type: string, description: An error code of RFC 8935 §2.4}
        description: {type: string}
    IdentityProviderMembers:
      type: object
      additionalProperties: false
      properties:
        name: {type: string, minLength: 1, maxLength: 512}
        kind: {type: string, enum: [oidc, saml], description: Defaults to oidc}
        display_name: {type: string, maxLength: 512, description: Label of the provider's button on the login page}
        enabled: {type: boolean, description: 'If false, users cannot sign in with this provider'}
        order: {type: integer, description: Position on the login page}
        issuer: {type: string, maxLength: 512, description: "The exact issuer of the provider's ID tokens, or its entity ID for SAML"}
        client_id: {type: string, maxLength: 512, description: Keyraft's client ID at the provider}
        client_secret: {type: string, format: password, writeOnly: true, description: 'Never returned. If omitted, the stored secret is kept. Send it again when the issuer changes'}
        confidential: {type: boolean, description: Read-only. True if a client secret is stored. An update ignores it}
        private_key: {format: password, description: 'A key in PEM format or as a JWK, which signs client assertions in place of `client_secret`. For Microsoft, add its certificate. It is shown and kept like `client_key`, and "" removes it'}
        private_key_id: {type: string, maxLength: 512, description: The `kid` of that key at the provider}
        ca_certificates: {type: string, maxLength: 65536, description: "CA certificates in PEM format. They replace the system's CAs in all calls to its server. With other CAs, send its secrets again"}
        client_certificate: {type: string, maxLength: 65536, description: 'A certificate for mutual TLS in PEM format, followed by its chain'}
        client_key: {format: password, description: 'The key of `client_certificate`. Responses show `{"set": true}`. If omitted, the stored key is kept. Send it again with another address or CA'}
        scope: {type: string, description: Defaults to `openid profile email`}
        metadata: {type: string, description: The SAML metadata document or its HTTPS URL}
        clients: {type: array, maxItems: 100, items: {type: string}, description: Clients whose login page offers this provider. Defaults to all clients}
        provision: {type: boolean, description: Creates an account for each new user at the first login}
        link_email: {type: boolean, description: 'Links a login to the account whose user name is the email address, if both the provider and Keyraft have verified the address'}
        trust_email: {type: boolean, description: "Treats the provider's email addresses as verified, even if the provider does not mark them as verified"}
        trust_auth_time: {type: boolean, description: 'Uses the current time as the authentication time if the provider sends none (`auth_time`, AuthnInstant)'}
        signing_alg: {type: string, description: 'The algorithm of its RSA keys that name none: RS256 (the default), RS384, RS512, PS256, PS384 or PS512'}
        make_developers: {type: boolean, description: Gives the role `developer` to each account that a login creates}
        make_partners: {type: boolean, description: 'Gives the role `partner` to each account that a login creates, and marks it as `signed_up`. It wins over `make_developers`'}
        signals: {$ref: '#/components/schemas/Signals'}
        recheck_after: {description: 'A duration, in seconds or such as `15m`, after which a refresh asks the provider again. 0 or omitted means never'}
        recheck_disables: {type: boolean, description: 'Disables a user whom the provider refuses without a known cause, until she signs in there again'}
        keep_accounts: {type: boolean, writeOnly: true, description: 'When issuer, kind or subject_claim changes, confirms that the users are the same and keep their accounts'}
        subject_claim: {type: string, maxLength: 512, description: The claim that permanently identifies a user at the provider. Defaults to `sub` or the NameID}
        username_claim: {type: string, maxLength: 512}
        roles_claim: {type: string, maxLength: 512}
        role_mapping: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimMapping'}, description: "Maps the provider's roles to Keyraft roles. If omitted, all roles except admin are matched by name, and they grant no scopes that start with `keyraft:`"}
        claim_mapping: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimMapping'}}
        created_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
    IdentityProvider:
      type: object
      required: [name, enabled, created_at]
      properties:
        name: {type: string, minLength: 1, maxLength: 512}
        kind: {type: string, enum: [oidc, saml], description: Defaults to oidc}
        display_name: {type: string, maxLength: 512, description: Label of the provider's button on the login page}
        enabled: {type: boolean, description: 'If false, users cannot sign in with this provider'}
        order: {type: integer, description: Position on the login page}
        issuer: {type: string, maxLength: 512, description: "The exact issuer of the provider's ID tokens, or its entity ID for SAML"}
        client_id: {type: string, maxLength: 512, description: Keyraft's client ID at the provider}
        confidential: {type: boolean, description: True if a client secret is stored}
        private_key: {format: password, description: 'A key in PEM format or as a JWK, which signs client assertions in place of `client_secret`. For Microsoft, add its certificate. It is shown and kept like `client_key`, and "" removes it'}
        private_key_id: {type: string, maxLength: 512, description: The `kid` of that key at the provider}
        ca_certificates: {type: string, maxLength: 65536, description: "CA certificates in PEM format. They replace the system's CAs in all calls to its server. With other CAs, send its secrets again"}
        client_certificate: {type: string, maxLength: 65536, description: 'A certificate for mutual TLS in PEM format, followed by its chain'}
        client_key: {format: password, description: 'The key of `client_certificate`. Responses show `{"set": true}`. If omitted, the stored key is kept. Send it again with another address or CA'}
        scope: {type: string, description: Defaults to `openid profile email`}
        metadata: {type: string, description: The SAML metadata document or its HTTPS URL}
        clients: {type: array, maxItems: 100, items: {type: string}, description: Clients whose login page offers this provider. Defaults to all clients}
        provision: {type: boolean, description: Creates an account for each new user at the first login}
        link_email: {type: boolean, description: 'Links a login to the account whose user name is the email address, if both the provider and Keyraft have verified the address'}
        trust_email: {type: boolean, description: "Treats the provider's email addresses as verified, even if the provider does not mark them as verified"}
        trust_auth_time: {type: boolean, description: 'Uses the current time as the authentication time if the provider sends none (`auth_time`, AuthnInstant)'}
        signing_alg: {type: string, description: 'The algorithm of its RSA keys that name none: RS256 (the default), RS384, RS512, PS256, PS384 or PS512'}
        make_developers: {type: boolean, description: Gives the role `developer` to each account that a login creates}
        make_partners: {type: boolean, description: 'Gives the role `partner` to each account that a login creates, and marks it as `signed_up`. It wins over `make_developers`'}
        signals: {$ref: '#/components/schemas/Signals'}
        recheck_after: {type: integer, format: int64, description: Seconds after which a refresh asks the provider again}
        recheck_disables: {type: boolean, description: 'Disables a user whom the provider refuses without a known cause, until she signs in there again'}
        subject_claim: {type: string, maxLength: 512, description: The claim that permanently identifies a user at the provider. Defaults to `sub` or the NameID}
        username_claim: {type: string, maxLength: 512}
        roles_claim: {type: string, maxLength: 512}
        role_mapping: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimMapping'}, description: "Maps the provider's roles to Keyraft roles. If omitted, all roles except admin are matched by name, and they grant no scopes that start with `keyraft:`"}
        claim_mapping: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimMapping'}}
        created_at: {type: integer, format: int64}
    IdentityProviderList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/IdentityProvider'}}
        next_cursor: {type: string}
    ServiceProviderMembers:
      type: object
      additionalProperties: false
      properties:
        entity_id: {type: string, minLength: 1, maxLength: 512}
        display_name: {type: string, maxLength: 512}
        enabled: {type: boolean}
        metadata: {type: string, description: The SAML metadata document or its HTTPS URL. The URL is fetched only once}
        name_format: {type: string, enum: [persistent, transient, email, username], description: 'The NameID format if a request asks for none. Defaults to persistent, unless the metadata lists only other formats. With persistent or transient, a request for the email format is refused'}
        claim_mapping: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimMapping'}, description: Maps a user claim (`local`) to a SAML attribute (`remote`)}
        encrypt_assertions: {type: boolean}
        signed_requests: {type: boolean, description: Rejects unsigned requests from the service provider}
        roles: {type: array, maxItems: 100, items: {type: string}, description: 'A user needs one of these roles to sign in to the application. If omitted, all users can sign in'}
        created_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
    ServiceProvider:
      type: object
      required: [entity_id, enabled, created_at]
      properties:
        entity_id: {type: string, minLength: 1, maxLength: 512}
        display_name: {type: string, maxLength: 512}
        enabled: {type: boolean}
        metadata: {type: string, description: The SAML metadata document or its HTTPS URL. The URL is fetched only once}
        name_format: {type: string, enum: [persistent, transient, email, username], description: 'The NameID format if a request asks for none. Defaults to persistent, unless the metadata lists only other formats. With persistent or transient, a request for the email format is refused'}
        claim_mapping: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimMapping'}, description: Maps a user claim (`local`) to a SAML attribute (`remote`)}
        encrypt_assertions: {type: boolean}
        signed_requests: {type: boolean, description: Rejects unsigned requests from the service provider}
        roles: {type: array, maxItems: 100, items: {type: string}, description: 'A user needs one of these roles to sign in to the application. If omitted, all users can sign in'}
        created_at: {type: integer, format: int64}
    ServiceProviderList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/ServiceProvider'}}
        next_cursor: {type: string}
    KerberosRealmMembers:
      type: object
      additionalProperties: false
      properties:
        name: {type: string, minLength: 1, maxLength: 200, description: 'The realm name as it appears in tickets, such as EXAMPLE.COM. Required on creation'}
        enabled: {type: boolean, description: "If false, the realm's tickets are rejected"}
        services: {type: array, maxItems: 100, items: {type: string}, description: "Accepted service principals, such as HTTP/login.example.com. Leave empty if the realm's users sign in only through a cross-realm trust"}
        trusted_realms: {type: array, maxItems: 100, items: {type: string}, description: Other realms of this tenant whose users can present tickets for these services through a cross-realm trust. Defaults to none}
        keytab: {type: string, format: password, writeOnly: true, description: 'The keytab file in base64, required with `services`. Stored sealed and never returned. If omitted, the stored keytab is kept'}
        user_store: {type: string, description: "The user store where the realm's principals are looked up. If omitted, the principals are separate users"}
        spnego: {type: boolean, description: Lets browsers sign in with the realm's tickets}
        domain_sid: {type: string, description: SID of the domain whose groups are accepted}
        role_mapping: {type: array, maxItems: 1000, items: {$ref: '#/components/schemas/ClaimMapping'}, description: Maps group SIDs to roles}
        clock_skew: {description: Allowed clock difference. Defaults to 5 min. The maximum is 10 min, allOf: [{$ref: '#/components/schemas/Lifetime'}]}
        keys: {description: 'Read-only. An update may repeat the value that a GET returns'}
        created_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
    KerberosRealm:
      type: object
      required: [name, enabled, services, keys, created_at]
      properties:
        name: {type: string, minLength: 1, maxLength: 200, description: 'The realm name as it appears in tickets, such as EXAMPLE.COM. Required on creation'}
        enabled: {type: boolean, description: "If false, the realm's tickets are rejected"}
        services: {type: array, maxItems: 100, items: {type: string}, description: "Accepted service principals, such as HTTP/login.example.com. Leave empty if the realm's users sign in only through a cross-realm trust"}
        trusted_realms: {type: array, maxItems: 100, items: {type: string}, description: Other realms of this tenant whose users can present tickets for these services through a cross-realm trust. Defaults to none}
        user_store: {type: string, description: "The user store where the realm's principals are looked up. If omitted, the principals are separate users"}
        spnego: {type: boolean, description: Lets browsers sign in with the realm's tickets}
        domain_sid: {type: string, description: SID of the domain whose groups are accepted}
        role_mapping: {type: array, maxItems: 1000, items: {$ref: '#/components/schemas/ClaimMapping'}, description: Maps group SIDs to roles}
        clock_skew: {description: Allowed clock difference. Defaults to 5 min. The maximum is 10 min, allOf: [{$ref: '#/components/schemas/Lifetime'}]}
        keys: {type: array, items: {type: string}, description: 'The keytab entries, each with principal, version and encryption type'}
        created_at: {type: integer, format: int64}
    KerberosRealmList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/KerberosRealm'}}
        next_cursor: {type: string}
    BoundClaims:
      type: object
      maxProperties: 30
      description: |-
        Conditions on the claims of the issuer's tokens. Each listed claim must match one of its listed values. In a
        value, `*` matches any text without `/` or `:`. If `*` is the whole last segment, as in `acme/*`, it matches all
        remaining text. A name that starts with `/` is the path to a nested claim, such as `/kubernetes.io/namespace`.
        Required if many customers share the issuer, as with GitHub Actions.
      additionalProperties:
        oneOf:
          - {type: array, minItems: 1, maxItems: 100, items: {oneOf: [{type: string, minLength: 1, maxLength: 512}, {type: number}, {type: boolean}]}}
          - {type: string, minLength: 1, maxLength: 512}
          - {type: number}
          - {type: boolean}
    ClientRule:
      type: object
      additionalProperties: false
      required: [client_id, bound_claims]
      properties:
        client_id: {type: string, minLength: 1, maxLength: 120}
        bound_claims: {$ref: '#/components/schemas/BoundClaims'}
    SCIMSourceMembers:
      type: object
      additionalProperties: false
      properties:
        name: {type: string, minLength: 1, maxLength: 255}
        description: {type: string, maxLength: 2000}
        enabled: {type: boolean}
        identity_provider: {type: string, description: The name of the provider at which the source's users sign in}
        join_by: {type: string, enum: [externalId, userName], description: "The key that joins a user with her account at the provider: `externalId` (the default) is compared with a login's subject, and `userName` with its user name. It cannot be changed"}
        provisioned_only: {type: boolean, description: 'The provider admits only joined accounts and administrators. Only `disable-unjoined` sets it. An update may clear it, and one that names another provider does'}
        adopt_existing: {type: boolean, description: Lets the source take over built-in users and groups by creating one of the same name}
        trust_email: {type: boolean, description: Treats the source's email addresses as verified}
        has_token: {description: 'Read-only. An update may repeat the value that a GET returns'}
        url: {description: 'Read-only. An update may repeat the value that a GET returns'}
        warnings: {description: 'Read-only. An update may repeat the value that a GET returns'}
        created_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
    SCIMSource:
      type: object
      required: [name, enabled, join_by, provisioned_only, has_token, url, created_at]
      properties:
        name: {type: string, minLength: 1, maxLength: 255}
        description: {type: string, maxLength: 2000}
        enabled: {type: boolean}
        identity_provider: {type: string, description: The name of the provider at which the source's users sign in}
        join_by: {type: string, enum: [externalId, userName], description: "The key that joins a user with her account at the provider: `externalId` (the default) is compared with a login's subject, and `userName` with its user name. It cannot be changed"}
        provisioned_only: {type: boolean, description: 'The provider admits only joined accounts and administrators. Only `disable-unjoined` sets it. An update may clear it, and one that names another provider does'}
        adopt_existing: {type: boolean, description: Lets the source take over built-in users and groups by creating one of the same name}
        trust_email: {type: boolean, description: Treats the source's email addresses as verified}
        warnings: {type: array, items: {type: string}}
        has_token: {type: boolean}
        url: {type: string, description: The base URL of the tenant's SCIM endpoints}
        created_at: {type: integer, format: int64}
    SCIMSourceList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/SCIMSource'}}
        next_cursor: {type: string}
    UnjoinedAccount:
      type: object
      required: [id, username, subject, enabled, administrator]
      properties:
        id: {type: string, description: The user's ID}
        username: {type: string}
        email: {type: string}
        subject: {type: string, description: Her subject at the provider}
        enabled: {type: boolean}
        administrator: {type: boolean, description: '`disable-unjoined` leaves her enabled'}
        warnings: {type: array, items: {type: string}}
    UnjoinedAccountList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/UnjoinedAccount'}}
        next_cursor: {type: string}
    UnjoinedDisabled:
      type: object
      description: The other members are those of a `Revocation`
      required: [disabled, seq, head]
      properties:
        disabled: {type: integer, description: How many accounts this request has disabled}
        seq: {type: integer, format: int64}
        head: {type: integer, format: int64}
        ended: {type: array, items: {$ref: '#/components/schemas/ExternalRevocation'}}
        not_ended: {type: array, items: {$ref: '#/components/schemas/ExternalRevocation'}}
        warnings: {type: array, items: {type: string}}
        receipt: {type: array, items: {$ref: '#/components/schemas/Confirmation'}}
        complete: {type: boolean}
    SCIMToken:
      type: object
      required: [token, url]
      properties:
        token: {type: string}
        url: {type: string, description: The base URL of the tenant's SCIM endpoints}
    WebhookMembers:
      type: object
      additionalProperties: false
      properties:
        name: {type: string, minLength: 1, maxLength: 255, description: Required on creation}
        description: {type: string, maxLength: 2000}
        enabled: {type: boolean, description: 'If false, its events wait. The answer 410 from the receiver sets it to false'}
        url: {type: string, maxLength: 2048, description: 'An https address that is public or within `outbound_allow`. Required'}
        events: {type: array, maxItems: 100, items: {type: string}, description: 'Types of events as KIND.ACTION, such as `subscription.request`. `*` matches any text, and a leading `!` excludes. Defaults to all'}
        ca_certificates: {type: string, maxLength: 65536, description: "CA certificates in PEM format. They replace the system's CAs in calls to the receiver"}
        client_certificate: {type: string, maxLength: 65536, description: 'A certificate for mutual TLS in PEM format, followed by its chain'}
        client_key: {format: password, description: 'The key of `client_certificate`. Responses show `{"set": true}`. If omitted, the stored key is kept. Send it again with another address or CA'}
        secret: {type: string, format: password, writeOnly: true, description: '`whsec_` and 24 to 64 bytes in padded base64. Stored sealed. If omitted, one is generated or the stored one is kept. A secret that it replaces signs too for 24 hours'}
        status: {description: 'Read-only. An update may repeat the value that a GET returns'}
        created_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
    Webhook:
      type: object
      required: [name, enabled, url, status, created_at]
      properties:
        name: {type: string, minLength: 1, maxLength: 255, description: Required on creation}
        description: {type: string, maxLength: 2000}
        enabled: {type: boolean, description: 'If false, its events wait. The answer 410 from the receiver sets it to false'}
        url: {type: string, maxLength: 2048, description: 'An https address that is public or within `outbound_allow`. Required'}
        events: {type: array, maxItems: 100, items: {type: string}, description: 'Types of events as KIND.ACTION, such as `subscription.request`. `*` matches any text, and a leading `!` excludes. Defaults to all'}
        ca_certificates: {type: string, maxLength: 65536, description: "CA certificates in PEM format. They replace the system's CAs in calls to the receiver"}
        client_certificate: {type: string, maxLength: 65536, description: 'A certificate for mutual TLS in PEM format, followed by its chain'}
        client_key: {format: password, description: 'The key of `client_certificate`. Responses show `{"set": true}`. If omitted, the stored key is kept. Send it again with another address or CA'}
        secret: {type: string, format: password, description: Only in the response to a creation that has generated it}
        status: {$ref: '#/components/schemas/WebhookStatus'}
        created_at: {type: integer, format: int64}
    WebhookList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Webhook'}}
        next_cursor: {type: string}
    WebhookStatus:
      type: object
      description: How delivery goes. The leader stores this at most once in five seconds, so it can be a little behind.
      required: [lag, pending]
      properties:
        lag: {type: integer, format: int64, description: 'Age of the oldest event that waits, in seconds'}
        pending: {type: integer, description: Events that wait among the next 1000 rows of the audit log}
        more_pending: {type: boolean, description: The log goes on beyond those rows}
        next_seq: {type: integer, format: int64, description: The oldest waiting event's row in the audit log}
        missed: {type: integer, format: int64, description: Rows that expired before their turn}
        delivered_at: {type: integer, format: int64, description: When the receiver last accepted an event}
        last_error: {type: string, description: Why an attempt last failed. It stays after a success}
        failed_at: {type: integer, format: int64, description: When that was}
        failing_since: {type: integer, format: int64, description: Present while attempts fail}
        retry_at: {type: integer, format: int64, description: When the next attempt is due}
        previous_secret_expires_at: {type: integer, format: int64, description: Present while the previous secret signs too}
    WebhookRotation:
      type: object
      additionalProperties: false
      properties:
        secret: {type: string, format: password, writeOnly: true, description: 'The new secret. If omitted, one is generated'}
        keep: {description: 'How long the previous secret signs too. Defaults to 24 h, and 0 ends it now', allOf: [{$ref: '#/components/schemas/Duration'}]}
    WebhookSecret:
      type: object
      properties:
        secret: {type: string, format: password, description: Only if it was generated}
        previous_secret_expires_at: {type: integer, format: int64}
    WebhookReplay:
      type: object
      additionalProperties: false
      description: Give one of the two. Rows that have expired are left out.
      properties:
        since: {type: integer, format: int64, minimum: 0, description: Go on with the first event at or after this time}
        from_seq: {type: integer, format: int64, minimum: 1, description: Go on with this row of the audit log}
    WebhookTest:
      type: object
      required: [delivered]
      properties:
        delivered: {type: boolean, description: The receiver has answered with 2xx}
        error: {type: string}
    CrossAppRuleMembers:
      type: object
      additionalProperties: false
      properties:
        name: {type: string, minLength: 1, maxLength: 255}
        description: {type: string, maxLength: 2000}
        enabled: {type: boolean}
        client_id: {type: string, description: The client that may ask for ID-JAGs. An administrator must have approved it}
        audience: {type: string, description: The issuer identifier of the other authorization server}
        audience_client_id: {type: string, description: "The client's ID at the other server. Defaults to `client_id`"}
        resources: {type: array, maxItems: 16, items: {type: string}, description: 'The resources that the client may ask for. If omitted, the ID-JAG names no resource'}
        scopes: {type: array, maxItems: 100, items: {type: string}, description: The scopes of the other server that the client may ask for}
        authorization_details_types: {type: array, maxItems: 100, items: {type: string}}
        all_users: {type: boolean, description: 'Covers all users. Set either this field, or `roles` or `groups`'}
        roles: {type: array, maxItems: 100, items: {type: string}}
        groups: {type: array, maxItems: 100, items: {type: string}}
        sso_client_id: {type: string, description: "The client with which the other server signs users in here. The ID-JAG gets the `sub` of that client's ID tokens"}
        include_email: {type: boolean, description: "Puts the user's e-mail address into the ID-JAG, if it is verified"}
        created_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
    CrossAppRule:
      type: object
      required: [name, enabled, client_id, audience, created_at]
      properties:
        name: {type: string, minLength: 1, maxLength: 255}
        description: {type: string, maxLength: 2000}
        enabled: {type: boolean}
        client_id: {type: string, description: The client that may ask for ID-JAGs. An administrator must have approved it}
        audience: {type: string, description: The issuer identifier of the other authorization server}
        audience_client_id: {type: string, description: "The client's ID at the other server. Defaults to `client_id`"}
        resources: {type: array, maxItems: 16, items: {type: string}, description: 'The resources that the client may ask for. If omitted, the ID-JAG names no resource'}
        scopes: {type: array, maxItems: 100, items: {type: string}, description: The scopes of the other server that the client may ask for}
        authorization_details_types: {type: array, maxItems: 100, items: {type: string}}
        all_users: {type: boolean, description: 'Covers all users. Set either this field, or `roles` or `groups`'}
        roles: {type: array, maxItems: 100, items: {type: string}}
        groups: {type: array, maxItems: 100, items: {type: string}}
        sso_client_id: {type: string, description: "The client with which the other server signs users in here. The ID-JAG gets the `sub` of that client's ID tokens"}
        include_email: {type: boolean, description: "Puts the user's e-mail address into the ID-JAG, if it is verified"}
        created_at: {type: integer, format: int64}
    CrossAppRuleList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/CrossAppRule'}}
        next_cursor: {type: string}
    OwnershipMembers:
      type: object
      additionalProperties: false
      required: [name, owner]
      properties:
        name: {type: string, maxLength: 1024, description: 'The kind and the name of the object, as in `Client/shop`'}
        owner: {type: string, minLength: 1, maxLength: 100, description: The name in the Owner document of the folder}
        object_created_at: {type: integer, format: int64, description: When the object was created. A later object of the same name is not owned}
        object_id: {type: string, maxLength: 1400, description: 'The ID of an application or a subscription, whose name can change'}
        marks: {type: array, maxItems: 200, items: {type: string, maxLength: 64}, description: Identifies the references to secrets that the command has sent. It holds no secrets}
        lapsed: {description: 'Read-only. An update may repeat the value that a GET returns'}
        generation: {description: 'Read-only. An update may repeat the value that a GET returns'}
    Ownership:
      type: object
      required: [name, owner, generation, created_at]
      properties:
        name: {type: string}
        owner: {type: string}
        object_created_at: {type: integer, format: int64}
        object_id: {type: string}
        marks: {type: array, items: {type: string}}
        lapsed: {type: boolean, description: 'Whoever wrote the record last is another developer or may not delete the object now, so `keyraft apply` neither prunes by it nor believes its marks'}
        generation: {type: integer, format: int64}
        created_at: {type: integer, format: int64}
    OwnershipList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Ownership'}}
        next_cursor: {type: string}
    TrustedIssuerMembers:
      type: object
      additionalProperties: false
      properties:
        name: {type: string, minLength: 1, maxLength: 512, description: 'Identifies the record, and defaults to `issuer`. JWT issuers with the same `issuer` need names of up to 64 letters, digits, dots, hyphens and underscores'}
        issuer: {type: string, minLength: 1, maxLength: 512, description: "The exact iss value of the issuer's tokens. Defaults to `name`, and cannot change"}
        ca_certificates: {type: string, maxLength: 65536, description: "CA certificates in PEM format. They replace the system's CAs in all calls to its server. With other CAs, send its secrets again"}
        client_certificate: {type: string, maxLength: 65536, description: 'A certificate for mutual TLS in PEM format, followed by its chain'}
        client_key: {format: password, description: 'The key of `client_certificate`. Responses show `{"set": true}`. If omitted, the stored key is kept. Send it again with another address or CA'}
        bearer_token_file: {type: string, description: 'A file on the nodes with a token for fetching its public keys. The node setting `issuer_token_files` must allow it for this tenant and URL, and names the CAs'}
        bearer_token: {type: string, format: password, writeOnly: true, description: 'A token for fetching its public keys. Stored sealed and never returned. If omitted, the stored token is kept, and an empty one removes it. Send it again with another URL or CA'}
        has_bearer_token: {type: boolean, description: Read-only. True if a bearer token is stored. An update ignores it}
        kind: {type: string, enum: [jwt, saml], description: The assertion format. Defaults to jwt}
        enabled: {type: boolean, description: "If false, the issuer's assertions are rejected"}
        certificates:
          description: Signing certificates of a SAML issuer in PEM format. Alternative to metadata. Several certificates can be valid at the same time
          oneOf:
            - {type: string, maxLength: 65536}
            - {type: array, maxItems: 10, items: {type: string, maxLength: 65536}}
        metadata: {type: string, description: "The issuer's SAML metadata document or its HTTPS URL. From a document, Keyraft stores the certificates"}
        roles_claim: {type: string, maxLength: 512, description: 'The claim or attribute with the roles of a subject that is not a Keyraft user. Without role_mapping, it can grant any role except admin'}
        role_mapping: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimMapping'}, description: Maps the issuer's roles to Keyraft roles. Unmapped roles are ignored}
        jwks: {type: object, description: "The issuer's public keys. Set at most one of `jwks`, `jwks_uri` and `pem`. Without any of them, Keyraft reads `jwks_uri` from the issuer's discovery document"}
        jwks_uri: {type: string, description: HTTPS URL of the issuer's public keys}
        pem: {type: string, description: 'Certificates or public keys, for tokens without kid'}
        audiences: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 512}, description: "Accepted aud values in addition to Keyraft's issuer and token endpoint. For SAML, they also count as recipients"}
        subject_claim: {type: string, maxLength: 100, description: The claim that identifies the subject. Defaults to sub}
        map_to_user: {type: boolean, description: Requires the subject to exactly match a user name in the tenant}
        shares_subjects_with: {type: string, description: 'Another issuer at which each subject of this issuer means the same. Without it, a subject that belongs to another issuer becomes `ISSUER#SUBJECT`'}
        claim_mapping: {type: array, maxItems: 30, items: {$ref: '#/components/schemas/ClaimMapping'}}
        clients: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 512}, description: Clients that can use the issuer's tokens. Defaults to all clients of the tenant}
        scopes: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 512}, description: The maximum set of scopes that the issuer's tokens can grant}
        max_lifetime: {description: "Maximum accepted lifetime of the issuer's tokens, up to one day. Defaults to 1 h", allOf: [{$ref: '#/components/schemas/Lifetime'}]}
        token_exchange: {type: boolean, description: Allows token exchange with the issuer's tokens}
        one_time: {type: boolean, description: 'Accepts each JWT only once, by its jti. A JWT without a jti is then rejected. Defaults to false. A SAML assertion is always accepted only once'}
        client_id: {type: string, maxLength: 120, description: "The approved client that the issuer's tokens belong to. Such a token needs no client credentials, and a JWT can authenticate this client"}
        client_mapping: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClientRule'}, description: "Other clients than client_id for the tokens that meet conditions. The first matching rule counts, unless the request names a client"}
        bound_claims: {$ref: '#/components/schemas/BoundClaims'}
        created_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
    TrustedIssuer:
      type: object
      required: [name, issuer, enabled, created_at]
      properties:
        name: {type: string, minLength: 1, maxLength: 512}
        ca_certificates: {type: string, maxLength: 65536, description: "CA certificates in PEM format. They replace the system's CAs in all calls to its server. With other CAs, send its secrets again"}
        client_certificate: {type: string, maxLength: 65536, description: 'A certificate for mutual TLS in PEM format, followed by its chain'}
        client_key: {format: password, description: 'The key of `client_certificate`. Responses show `{"set": true}`. If omitted, the stored key is kept. Send it again with another address or CA'}
        bearer_token_file: {type: string, description: 'A file on the nodes with a token for fetching its public keys. The node setting `issuer_token_files` must allow it for this tenant and URL, and names the CAs'}
        has_bearer_token: {type: boolean, description: True if a bearer token is stored}
        issuer: {type: string, minLength: 1, maxLength: 512}
        kind: {type: string, enum: [jwt, saml], description: The assertion format. Defaults to jwt}
        enabled: {type: boolean, description: "If false, the issuer's assertions are rejected"}
        certificates:
          description: Signing certificates of a SAML issuer in PEM format. Alternative to metadata. Several certificates can be valid at the same time
          oneOf:
            - {type: string, maxLength: 65536}
            - {type: array, maxItems: 10, items: {type: string, maxLength: 65536}}
        metadata: {type: string, description: "The issuer's SAML metadata document or its HTTPS URL. From a document, Keyraft stores the certificates"}
        roles_claim: {type: string, maxLength: 512, description: 'The claim or attribute with the roles of a subject that is not a Keyraft user. Without role_mapping, it can grant any role except admin'}
        role_mapping: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimMapping'}, description: Maps the issuer's roles to Keyraft roles. Unmapped roles are ignored}
        jwks: {type: object, description: "The issuer's public keys. Set at most one of `jwks`, `jwks_uri` and `pem`. Without any of them, Keyraft reads `jwks_uri` from the issuer's discovery document"}
        jwks_uri: {type: string, description: HTTPS URL of the issuer's public keys}
        pem: {type: string, description: 'Certificates or public keys, for tokens without kid'}
        audiences: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 512}, description: "Accepted aud values in addition to Keyraft's issuer and token endpoint. For SAML, they also count as recipients"}
        subject_claim: {type: string, maxLength: 100, description: The claim that identifies the subject. Defaults to sub}
        map_to_user: {type: boolean, description: Requires the subject to exactly match a user name in the tenant}
        shares_subjects_with: {type: string, description: 'Another issuer at which each subject of this issuer means the same. Without it, a subject that belongs to another issuer becomes `ISSUER#SUBJECT`'}
        claim_mapping: {type: array, maxItems: 30, items: {$ref: '#/components/schemas/ClaimMapping'}}
        clients: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 512}, description: Clients that can use the issuer's tokens. Defaults to all clients of the tenant}
        scopes: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 512}, description: The maximum set of scopes that the issuer's tokens can grant}
        max_lifetime: {description: "Maximum accepted lifetime of the issuer's tokens, up to one day. Defaults to 1 h", allOf: [{$ref: '#/components/schemas/Lifetime'}]}
        token_exchange: {type: boolean, description: Allows token exchange with the issuer's tokens}
        one_time: {type: boolean, description: 'Accepts each JWT only once, by its jti. A JWT without a jti is then rejected. Defaults to false. A SAML assertion is always accepted only once'}
        client_id: {type: string, maxLength: 120, description: "The approved client that the issuer's tokens belong to. Such a token needs no client credentials, and a JWT can authenticate this client"}
        client_mapping: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClientRule'}, description: "Other clients than client_id for the tokens that meet conditions. The first matching rule counts, unless the request names a client"}
        bound_claims: {$ref: '#/components/schemas/BoundClaims'}
        created_at: {type: integer, format: int64}
    TrustedIssuerList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/TrustedIssuer'}}
        next_cursor: {type: string}
    RoleMembers:
      type: object
      additionalProperties: false
      properties:
        name: {type: string, minLength: 1, maxLength: 255}
        description: {type: string, maxLength: 2000}
        keycloak_name: {type: string, maxLength: 255, description: 'Its name for the claim sources `keycloak:*`, as ROLE or CLIENT/ROLE'}
        created_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
    Role:
      type: object
      required: [name, created_at]
      properties:
        name: {type: string, minLength: 1, maxLength: 255}
        description: {type: string, maxLength: 2000}
        keycloak_name: {type: string, maxLength: 255, description: 'Its name for the claim sources `keycloak:*`, as ROLE or CLIENT/ROLE'}
        created_at: {type: integer, format: int64}
    RoleList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Role'}}
        next_cursor: {type: string}
    GroupMembers:
      type: object
      additionalProperties: false
      properties:
        name: {type: string, minLength: 1, maxLength: 255}
        description: {type: string, maxLength: 2000}
        roles: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: Roles that the group's members get}
        created_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
    Group:
      type: object
      required: [name, created_at]
      properties:
        warnings: {type: array, items: {type: string}}
        name: {type: string, minLength: 1, maxLength: 255}
        description: {type: string, maxLength: 2000}
        roles: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: Roles that the group's members get}
        created_at: {type: integer, format: int64}
    GroupList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Group'}}
        next_cursor: {type: string}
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
      properties:
        access_token_lifetime: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default. -1 means no expiry and requires `allow_never_expires`'}
        user_access_token_lifetime: {nullable: true, description: 'Lifetime of access tokens that a user authorized, in seconds or as a duration such as `24h`. null selects access_token_lifetime. -1 means no expiry and requires `allow_never_expires`'}
        refresh_token_lifetime: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default. -1 means no expiry and requires `allow_never_expires`'}
        refresh_idle_lifetime: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default'}
        session_lifetime: {nullable: true, description: 'How long a new login session lasts at most, and with it a refresh token without `offline_access`. Seconds, or a duration such as `24h`. null selects the default'}
        session_idle_lifetime: {nullable: true, description: 'How long a browser stays signed in without a visit or a refresh. Seconds, or a duration such as `24h`. null selects the default'}
        outage_bound: {nullable: true, description: 'How long nodes and gateways that are cut off keep serving the tenant, in seconds or as a duration of at most `24h`. null turns outage mode off'}
        former_keys: {nullable: true, description: 'The public keys of the server that had this issuer before, as a JWK set or as PEM text. Its access tokens count until `former_keys_until`. null ends that at once'}
        former_keys_until: {nullable: true, description: 'A time within two years, in seconds since 1970, as in RFC 3339, or as a date'}
        id_token_lifetime: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default'}
        refresh_grace: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default'}
        narrow_scopes: {type: boolean, nullable: true, description: 'Drops scopes that the client or user cannot have, instead of rejecting the request'}
        default_audience: {type: string, nullable: true, maxLength: 2048, description: 'The aud of access tokens if the request, the client and its application name none. Defaults to the issuer'}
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
        claim_rules: {type: array, nullable: true, maxItems: 100, items: {$ref: '#/components/schemas/ClaimRule'}}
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
        id: {type: string, description: The current value}
        display_name: {type: string, nullable: true, maxLength: 100, description: The name shown to users. Defaults to the ID}
        enabled: {type: boolean, nullable: true, description: 'If false, the tenant is suspended'}
        hosts: {type: array, nullable: true, maxItems: 16, items: {type: string, maxLength: 253}, description: DNS names that serve the tenant at the root path. Each name belongs to one tenant}
        branding: {$ref: '#/components/schemas/Branding'}
        settings: {allOf: [{$ref: '#/components/schemas/TenantSettings'}], nullable: true}
        access_token_lifetime: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default. -1 means no expiry and requires `allow_never_expires`'}
        user_access_token_lifetime: {nullable: true, description: 'Lifetime of access tokens that a user authorized, in seconds or as a duration such as `24h`. null selects access_token_lifetime. -1 means no expiry and requires `allow_never_expires`'}
        refresh_token_lifetime: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default. -1 means no expiry and requires `allow_never_expires`'}
        refresh_idle_lifetime: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default'}
        session_lifetime: {nullable: true, description: 'How long a new login session lasts at most, and with it a refresh token without `offline_access`. Seconds, or a duration such as `24h`. null selects the default'}
        session_idle_lifetime: {nullable: true, description: 'How long a browser stays signed in without a visit or a refresh. Seconds, or a duration such as `24h`. null selects the default'}
        outage_bound: {nullable: true, description: 'How long nodes and gateways that are cut off keep serving the tenant, in seconds or as a duration of at most `24h`. null turns outage mode off'}
        former_keys: {nullable: true, description: 'The public keys of the server that had this issuer before, as a JWK set or as PEM text. Its access tokens count until `former_keys_until`. null ends that at once'}
        former_keys_until: {nullable: true, description: 'A time within two years, in seconds since 1970, as in RFC 3339, or as a date'}
        id_token_lifetime: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default'}
        refresh_grace: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default'}
        narrow_scopes: {type: boolean, nullable: true, description: 'Drops scopes that the client or user cannot have, instead of rejecting the request'}
        default_audience: {type: string, nullable: true, maxLength: 2048, description: 'The aud of access tokens if the request, the client and its application name none. Defaults to the issuer'}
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
        claim_rules: {type: array, nullable: true, maxItems: 100, items: {$ref: '#/components/schemas/ClaimRule'}}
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
        state: {description: 'Read-only. An update may repeat the value that a GET returns'}
        issuer: {description: 'Read-only. An update may repeat the value that a GET returns'}
        created_at: {description: 'Read-only. An update may repeat the value that a GET returns'}
        generation: {description: 'Read-only. An update may repeat the value that a GET returns'}
        deletion: {description: 'Read-only. An update may repeat the value that a GET returns'}
        defaults: {description: 'Read-only. An update may repeat the value that a GET returns'}
        warnings: {description: 'Read-only. An update may repeat the value that a GET returns'}
    TenantCreation:
      type: object
      description: Settings can be nested under `settings` or given at the top level
      required: [id]
      additionalProperties: false
      properties:
        id: {type: string, pattern: '^[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?$', description: Appears in the tenant's paths and issuer. It cannot be changed}
        display_name: {type: string, nullable: true, maxLength: 100, description: The name shown to users. Defaults to the ID}
        enabled: {type: boolean, nullable: true, description: 'If false, the tenant is suspended'}
        hosts: {type: array, nullable: true, maxItems: 16, items: {type: string, maxLength: 253}, description: DNS names that serve the tenant at the root path. Each name belongs to one tenant}
        branding: {$ref: '#/components/schemas/Branding'}
        settings: {allOf: [{$ref: '#/components/schemas/TenantSettings'}], nullable: true}
        access_token_lifetime: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default. -1 means no expiry and requires `allow_never_expires`'}
        user_access_token_lifetime: {nullable: true, description: 'Lifetime of access tokens that a user authorized, in seconds or as a duration such as `24h`. null selects access_token_lifetime. -1 means no expiry and requires `allow_never_expires`'}
        refresh_token_lifetime: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default. -1 means no expiry and requires `allow_never_expires`'}
        refresh_idle_lifetime: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default'}
        session_lifetime: {nullable: true, description: 'How long a new login session lasts at most, and with it a refresh token without `offline_access`. Seconds, or a duration such as `24h`. null selects the default'}
        session_idle_lifetime: {nullable: true, description: 'How long a browser stays signed in without a visit or a refresh. Seconds, or a duration such as `24h`. null selects the default'}
        outage_bound: {nullable: true, description: 'How long nodes and gateways that are cut off keep serving the tenant, in seconds or as a duration of at most `24h`. null turns outage mode off'}
        former_keys: {nullable: true, description: 'The public keys of the server that had this issuer before, as a JWK set or as PEM text. Its access tokens count until `former_keys_until`. null ends that at once'}
        former_keys_until: {nullable: true, description: 'A time within two years, in seconds since 1970, as in RFC 3339, or as a date'}
        id_token_lifetime: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default'}
        refresh_grace: {nullable: true, description: 'Seconds, or a duration such as `24h`. null selects the default'}
        narrow_scopes: {type: boolean, nullable: true, description: 'Drops scopes that the client or user cannot have, instead of rejecting the request'}
        default_audience: {type: string, nullable: true, maxLength: 2048, description: 'The aud of access tokens if the request, the client and its application name none. Defaults to the issuer'}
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
        claim_rules: {type: array, nullable: true, maxItems: 100, items: {$ref: '#/components/schemas/ClaimRule'}}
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
    TenantSettingsNow:
      type: object
      properties:
        access_token_lifetime: {type: integer, format: int64, minimum: -1, description: In seconds. Omitted if the default applies. -1 means no expiry}
        user_access_token_lifetime: {type: integer, format: int64, minimum: -1, description: In seconds. Omitted if the default applies. -1 means no expiry}
        refresh_token_lifetime: {type: integer, format: int64, minimum: -1, description: In seconds. Omitted if the default applies. -1 means no expiry}
        refresh_idle_lifetime: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if the default applies}
        session_lifetime: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if the default applies}
        session_idle_lifetime: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if the default applies}
        outage_bound: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if outage mode is off}
        former_keys: {type: object, description: The JWK set of the server that had this issuer before}
        former_keys_until: {type: integer, format: int64, description: 'When `former_keys` stop counting, in seconds since 1970'}
        id_token_lifetime: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if the default applies}
        refresh_grace: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if the default applies}
        narrow_scopes: {type: boolean}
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
        claim_rules: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimRule'}, description: 'Rules that add claims to tokens, userinfo and introspection'}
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
        id: {type: string}
        display_name: {type: string}
        enabled: {type: boolean}
        state: {type: string, enum: [active, suspended, deleting]}
        issuer: {type: string}
        hosts: {type: array, items: {type: string}}
        branding: {$ref: '#/components/schemas/Branding'}
        created_at: {type: integer, format: int64}
        generation: {type: integer, format: int64, description: The version number in the ETag}
        deletion:
          type: object
          required: [began_at, removed, remaining, pending_deletions]
          properties:
            began_at: {type: integer, format: int64}
            removed: {type: integer, format: int64, description: Number of rows removed so far}
            remaining: {type: object, additionalProperties: {type: integer}, description: 'Number of remaining objects by kind, each counted up to 10,000'}
            pending_deletions: {type: integer, description: Number of clients that still need to be deleted at third-party key managers}
            pending_changes: {type: array, items: {$ref: '#/components/schemas/PendingChange'}, description: 'The first ten pending deletions, each with its last error'}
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
        access_token_lifetime: {type: integer, format: int64, minimum: -1, description: In seconds. Omitted if the default applies. -1 means no expiry}
        user_access_token_lifetime: {type: integer, format: int64, minimum: -1, description: In seconds. Omitted if the default applies. -1 means no expiry}
        refresh_token_lifetime: {type: integer, format: int64, minimum: -1, description: In seconds. Omitted if the default applies. -1 means no expiry}
        refresh_idle_lifetime: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if the default applies}
        session_lifetime: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if the default applies}
        session_idle_lifetime: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if the default applies}
        outage_bound: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if outage mode is off}
        former_keys: {type: object, description: The JWK set of the server that had this issuer before}
        former_keys_until: {type: integer, format: int64, description: 'When `former_keys` stop counting, in seconds since 1970'}
        id_token_lifetime: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if the default applies}
        refresh_grace: {type: integer, format: int64, minimum: 0, description: In seconds. Omitted if the default applies}
        narrow_scopes: {type: boolean}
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
        claim_rules: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimRule'}, description: 'Rules that add claims to tokens, userinfo and introspection'}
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
    Expiring:
      type: object
      required: [kind, id, expires_at, expired, automatic]
      properties:
        kind:
          type: string
          enum: [client_secret, client_certificate, agent, api_key, application_key, admin_token, initial_access_token,
            signing_key, saml_key, trusted_issuer, user_store, key_manager, identity_provider, service_provider,
            cluster_ca, node_certificate, tls_certificate, client_ca, smtp_ca]
        tenant: {type: string}
        id: {type: string, description: The record or the node that holds it}
        detail: {type: string, description: 'A name, the ID of a secret, or the subject of a certificate'}
        expires_at: {type: integer, format: int64}
        expired: {type: boolean}
        automatic: {type: boolean, description: Keyraft replaces it by itself}
    ExpiringList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Expiring'}}
        next_cursor: {type: string}
        missing_nodes: {type: array, items: {type: string}, description: The nodes that did not answer}
    LogLevelRequest:
      type: object
      additionalProperties: false
      required: [level]
      properties:
        level: {type: string, enum: [debug, info, warn, error]}
        ttl: {$ref: '#/components/schemas/Duration'}
    LogLevels:
      type: object
      required: [nodes]
      properties:
        nodes:
          type: array
          items:
            type: object
            required: [node_id, level]
            properties:
              node_id: {type: string}
              level: {type: string}
              until: {type: integer, format: int64, description: When the setting log_level applies again}
        missing_nodes: {type: array, items: {type: string}, description: The nodes that did not answer}
    BackupConfirmation:
      type: object
      additionalProperties: false
      required: [cluster_id, taken_at]
      properties:
        cluster_id: {type: string}
        taken_at: {type: integer, format: int64}
        location: {type: string, maxLength: 2048}
        bytes: {type: integer, format: int64, minimum: 0}
    StoredBackup:
      type: object
      required: [taken_at, location, bytes]
      properties:
        taken_at: {type: integer, format: int64}
        location: {type: string}
        bytes: {type: integer, format: int64}
        node_id: {type: string, description: The leader that stored it by schedule}
    TenantTokenRequest:
      type: object
      additionalProperties: false
      properties:
        name: {type: string, maxLength: 100, description: A name that describes the token's purpose}
        ttl: {$ref: '#/components/schemas/Duration'}
        backup_only: {type: boolean, description: The token may only take backups. Not for the tokens of a tenant}
    TenantToken:
      type: object
      required: [id, name, created_at]
      properties:
        id: {type: string}
        name: {type: string}
        created_at: {type: integer, format: int64}
        expires_at: {type: integer, format: int64, description: Omitted if the token never expires}
        backup_only: {type: boolean, description: The token may only take backups. Not for the tokens of a tenant}
    TenantTokenMade:
      type: object
      required: [id, name, token, created_at]
      properties:
        id: {type: string}
        name: {type: string}
        token: {type: string, format: password}
        created_at: {type: integer, format: int64}
        expires_at: {type: integer, format: int64, description: Omitted if the token never expires}
        backup_only: {type: boolean, description: The token may only take backups. Not for the tokens of a tenant}
    TenantTokenList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/TenantToken'}}
        next_cursor: {type: string}
    AuditFeed:
      type: object
      required: [items, position, more, missed]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/AuditEntry'}}
        position: {type: string, description: The `after` of the next request}
        more: {type: boolean, description: The end has not been reached yet}
        missed: {type: integer, description: 'Rows up to `position` that were deleted with their tenant, or expired, before they were read'}
    AuditEntry:
      type: object
      required: [position, tenant, row]
      properties:
        position: {type: string, description: The `after` with which to continue after this row}
        tenant: {type: string, description: The tenant whose log holds the row}
        row: {$ref: '#/components/schemas/AuditRow'}
    AuditList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/AuditRow'}}
        next_cursor: {type: string}
    AuditRow:
      type: object
      required: [seq, time, prev, actor, action, kind, hash]
      properties:
        seq: {type: integer, minimum: 1, description: Position in the log. The numbers have no gaps}
        time: {type: number, description: The cluster's time in seconds since 1970}
        prev: {type: string, description: '`hash` of the previous row'}
        tenant: {type: string}
        actor: {type: string}
        actor_id: {type: string, description: ID of the user who acted}
        client: {type: string, description: The client through which the user acted}
        user: {type: string, description: Name of the user whom the affected object belongs to}
        address: {type: string, description: Source address of the request}
        request: {type: string, description: X-Request-Id of the request}
        action: {type: string}
        kind: {type: string, description: Kind of the affected object}
        target: {type: string, description: Name or ID of the affected object}
        count: {type: integer, description: Number of events that this row stands for}
        about:
          type: object
          description: The parties to a change of an application, a key or a subscription
          properties:
            api: {type: string}
            subscription: {type: string, description: Its ID}
            client_id: {type: string, description: Of a subscriber that is no application}
            application: {type: string, description: Its ID}
            application_name: {type: string}
            shared_by: {type: string, description: "The application's tenant, if that is another. Its name and owner are then left out"}
            owner: {type: string, description: "The name of the application's owner, or `client ID`"}
            owner_id: {type: string, description: 'The ID of the owner, if that is a user'}
        before: {type: object, additionalProperties: true, description: The old values of the changed fields}
        after: {type: object, additionalProperties: true, description: 'The new values of the changed fields. Binary values appear as length and fingerprint, and secrets appear as `set`'}
        hash: {type: string, pattern: '^[0-9a-f]{64}$'}
    TenantList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Tenant'}}
        next_cursor: {type: string}
    Status:
      type: object
      required: [node_id, state, leader_id, term, applied_index, commit_index, revocation_head, epoch, feature_level, healthy, cluster_id]
      properties:
        node_id: {type: string}
        state: {type: string, enum: [leader, follower, candidate, shutdown]}
        leader_id: {type: string}
        term: {type: integer, format: int64}
        applied_index: {type: integer, format: int64}
        commit_index: {type: integer, format: int64}
        last_index: {type: integer, format: int64}
        revocation_head: {type: integer, format: int64}
        epoch: {type: integer, format: int64}
        feature_level: {type: integer}
        healthy: {type: boolean}
        reason: {type: string}
        warnings: {type: array, items: {type: string}, description: 'Problems that do not stop the node but should be fixed, such as a client with the same ID as a user'}
        voters: {type: integer, description: Number of voters. Omitted if the leader does not answer}
        missing_voters: {type: array, items: {type: string}, description: The voters that do not answer the leader}
        spare_voters: {type: integer, description: 'How many more voters may fail. At 0, the next failure stops all writes'}
        dead_voters: {type: array, items: {type: string}, description: Silent members that have no vote until they return}
        region: {type: string, description: The region of this node}
        leader_regions: {type: array, items: {type: string}, description: 'The regions that should hold the leader, the best first'}
        critical_regions: {type: array, items: {type: string}, description: 'Each region whose loss would end the quorum, given the voters that answer now. Omitted if no voter has a region, or if the leader does not answer'}
        cluster_id: {type: string}
        version: {type: string}
        last_backup: {$ref: '#/components/schemas/StoredBackup'}
        queued_writes: {type: integer}
        clock_ms: {type: integer, format: int64}
        last_contact_ms: {type: integer, format: int64, description: 'Milliseconds since the last contact with the leader. 0 on the leader, -1 if there was no contact yet'}
        chain: {type: string, description: Hash chain over all entries. It is equal on nodes with the same applied index}
    Pass:
      type: object
      required: [pass, expires_at]
      properties:
        pass: {type: string, format: password}
        expires_at: {type: integer, format: int64}
    ClusterMetrics:
      type: object
      description: The increase of all nodes' counters since the previous event, and the cluster state as the responding node sees it
      required: [time, nodes, tokens_per_second, refused_per_second, requests_per_second, token_p50_seconds, token_p99_seconds, commit_p99_seconds, gateways_p50_seconds, gateways_p99_seconds, status, members, backups]
      properties:
        time: {type: number, description: Seconds since 1970}
        nodes: {type: integer, description: Nodes that responded}
        tokens_per_second: {type: object, additionalProperties: {type: number}, description: 'Tokens issued per second, by grant type'}
        refused_per_second: {type: number}
        requests_per_second: {type: number}
        token_p50_seconds: {type: number}
        token_p99_seconds: {type: number}
        commit_p99_seconds: {type: number}
        gateways_p50_seconds: {type: number, description: Median time from an event to its acknowledgement by a gateway}
        gateways_p99_seconds: {type: number}
        status: {$ref: '#/components/schemas/Status'}
        members: {type: array, items: {$ref: '#/components/schemas/Member'}}
        backups: {type: array, items: {$ref: '#/components/schemas/Backup'}}
    Backup:
      type: object
      description: A running or recent backup or restore on a node. The history starts when the node starts
      required: [node_id, id, kind, state, began_at, bytes]
      properties:
        node_id: {type: string}
        id: {type: integer, format: int64, description: 'Sequence number, counted since the node started'}
        kind: {type: string, enum: [save, restore]}
        state: {type: string, enum: [running, done, failed]}
        began_at: {type: integer, format: int64}
        ended_at: {type: integer, format: int64}
        bytes: {type: integer, format: int64, description: Bytes sent to or received from the caller}
        size: {type: integer, format: int64, description: 'Total size, if known in advance. A restore applies the snapshot after it has received this many bytes'}
        epoch: {type: integer, format: int64, description: The new epoch after the restore}
        error: {type: string}
    Member:
      type: object
      required: [id, role, suffrage, state, api_addr, cluster_addr, applied_index, last_contact_ms]
      properties:
        id: {type: string}
        role: {type: string, enum: [leader, follower, candidate, shutdown, unknown]}
        suffrage: {type: string, enum: [voter, nonvoter]}
        state: {type: string, enum: [ready, not_ready, unreachable, joining]}
        reason: {type: string}
        region: {type: string}
        api_addr: {type: string}
        cluster_addr: {type: string}
        gossip_addr: {type: string}
        applied_index: {type: integer, format: int64}
        last_contact_ms: {type: integer, format: int64, description: 'Milliseconds since the last contact with the leader, or with any node if the member is unreachable. -1 if no running node knows'}
        version: {type: string}
        feature_level: {type: integer}
        revocation_head: {type: integer, format: int64}
        epoch: {type: integer, format: int64}
        clock_offset_ms: {type: integer, format: int64, description: How far the clock of this member is certainly ahead of the clock of the node that answers. Negative if it is behind}
        disk_size_bytes: {type: integer, format: int64, description: Size of the file system that contains the data folder}
        disk_free_bytes: {type: integer, format: int64}
    MemberList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Member'}}
        next_cursor: {type: string}
    AdmitRequest:
      type: object
      required: [node_id]
      properties:
        node_id: {type: string, pattern: '^[a-z0-9-]{1,64}$', description: '1 to 64 characters from a-z, 0-9 and hyphen'}
        suffrage: {type: string, enum: [voter, nonvoter]}
        ttl: {$ref: '#/components/schemas/Duration'}
      additionalProperties: false
    JoinTokenRequest:
      type: object
      properties:
        ttl: {$ref: '#/components/schemas/Duration'}
        suffrage: {type: string, enum: [voter, nonvoter]}
      additionalProperties: false
    JoinToken:
      type: object
      required: [token, expires_at, command]
      properties:
        token: {type: string, format: password}
        expires_at: {type: integer, format: int64}
        command: {type: string, description: The command that starts the new node}
        warnings: {type: array, items: {type: string}, description: What to know or add before running the command}
    TransferRequest:
      type: object
      properties:
        id: {type: string, description: The voter that becomes the leader. Defaults to the most up-to-date voter}
      additionalProperties: false
    Checksum:
      type: object
      required: [applied_index, checksum]
      properties:
        applied_index: {type: integer, format: int64}
        checksum: {type: string, pattern: '^[0-9a-f]{64}$'}
    RotateGossipRequest:
      type: object
      properties:
        pool: {type: string, enum: [nodes, gateways], description: Defaults to both pools}
      additionalProperties: false
    ClusterKey:
      type: object
      required: [name, version, state, created_at]
      properties:
        name: {type: string, enum: [hash, tag, code, nonce, pairwise, ca, gossip, gateway-gossip]}
        version: {type: integer}
        state: {type: string, enum: [next, active, accepted, retired], description: '`active` is the current version, used for all new values. `next` is a gossip key or CA that is still being distributed to the nodes. Values created with an `accepted` version stay valid until they expire. A `retired` version is valid only for values stored in the cluster state'}
        created_at: {type: integer, format: int64}
    ClusterKeyList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/ClusterKey'}}
        next_cursor: {type: string}
    SealingKey:
      type: object
      required: [id, state, values, nodes]
      properties:
        id: {type: string, description: A public name that is derived from the key}
        state: {type: string, enum: [active, needed, unused], description: 'A node encrypts with an `active` key. Only an `unused` one may be removed from the nodes'}
        values: {type: integer, description: How many stored values it has encrypted}
        nodes: {type: array, description: The members that have it, items: {type: string}}
        reason: {type: string, description: Why it is still needed}
    SealingKeyList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/SealingKey'}}
        resealed_at: {type: integer, format: int64, description: When everything was last encrypted anew. Earlier backups are sealed with an older key}
        warnings: {type: array, items: {type: string}}
    RotatedGossip:
      type: object
      required: [rotated]
      properties:
        rotated: {type: array, items: {type: string, enum: [nodes, gateways]}}
    Restored:
      type: object
      required: [epoch, index, revocation_head]
      properties:
        dry_run: {type: boolean}
        safety_backup:
          type: object
          description: The state that the restore has replaced
          required: [node_id, file]
          properties:
            node_id: {type: string}
            file: {type: string, description: The path within that node's data folder}
        changes:
          type: array
          description: The differences. Those that may give access come first, and what stays as it is comes last
          items:
            type: object
            required: [kind, outcome]
            properties:
              tenant: {type: string}
              kind: {type: string}
              id: {type: string}
              name: {type: string}
              outcome:
                type: string
                enum: [reverted, returned, disabled, removed, kept, deleted]
                description: |-
                  `reverted`: fields go back. `returned`: a deleted record comes back. `disabled`: it comes back disabled.
                  `removed`: a newer record goes. `kept`: a newer record or change stays. `deleted`: a record stays deleted
              gives_access: {type: boolean, description: Somebody may get further after this change than before}
              fields:
                type: array
                description: How the restored record differs from the present one, or for `kept` from the snapshot's
                items:
                  type: object
                  required: [name]
                  properties:
                    name: {type: string}
                    from: {type: string}
                    to: {type: string}
                    added: {type: array, items: {type: string}}
                    removed: {type: array, items: {type: string}}
                    secret: {type: boolean, description: The values are not shown}
                    gives_access: {type: boolean}
        epoch: {type: integer, format: int64}
        index: {type: integer, format: int64}
        revocation_head: {type: integer, format: int64}
        warnings: {type: array, items: {type: string}, description: 'Consequences that you may not expect, such as a backup with another issuer'}
