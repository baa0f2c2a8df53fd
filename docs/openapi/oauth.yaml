# The endpoints of OAuth and OpenID Connect, and discovery.
# Fields that several forms have.
x-properties:
  response_type: {type: string, description: '`code`. If the tenant allows the implicit grant, also `id_token`, `id_token token` and the hybrid types that start with `code`'}
  redirect_uri: {type: string, description: Must match a registered redirect URI exactly. The loopback address of a native application may use any port}
  code_challenge: {type: string, description: PKCE challenge (S256). Required for public clients}
  response_mode: {type: string, description: '`query`, `fragment` or `form_post`. Append `.jwt`, or use `jwt` alone, to get a signed response (JARM)'}
  prompt: {type: string, description: '`none`, or any combination of `login`, `consent` and `select_account`'}
  identity_provider: {type: string, description: 'Leads straight to this provider, unless the client names one. An unknown name is ignored'}
  kc_idp_hint: {type: string, description: Keycloak's name for `identity_provider`}
  claims: {type: string, description: 'JSON (OpenID Connect Core §5.5)'}
  authorization_details: {type: string, description: 'JSON array of objects with a type (RFC 9396)'}
  request: {type: string, description: A signed request object (RFC 9101). Parameters outside the object are ignored}

# Headers and errors for the operations below. OpenAPI has no $ref to a set of them, so each file has its own.
x-headers:
  cacheable: &cacheable
    X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
    Cache-Control: {$ref: 'common.yaml#/components/headers/MaxAge'}
  no-store: &no-store
    X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
    Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
x-errors:
  oauth-errors: &oauth-errors
    '400': {$ref: 'common.yaml#/components/responses/O400'}
    '404': {$ref: 'common.yaml#/components/responses/O404'}
    '500': {$ref: 'common.yaml#/components/responses/O500'}
    '503': {$ref: 'common.yaml#/components/responses/O503'}
  oauth-client-errors: &oauth-client-errors
    <<: *oauth-errors
    '401': {$ref: 'common.yaml#/components/responses/O401'}
    '405': {$ref: 'common.yaml#/components/responses/O405'}
  oauth-body-errors: &oauth-body-errors
    <<: *oauth-client-errors
    '413': {$ref: 'common.yaml#/components/responses/O413'}
    '415': {$ref: 'common.yaml#/components/responses/O415'}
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
            X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
            Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
            Pragma: {$ref: '#/components/headers/NoCache'}
            DPoP-Nonce: {$ref: 'common.yaml#/components/headers/DPoPNonce'}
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
            X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
            Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
            Pragma: {$ref: '#/components/headers/NoCache'}
            DPoP-Nonce: {$ref: 'common.yaml#/components/headers/DPoPNonce'}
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
        '429': {$ref: 'common.yaml#/components/responses/O429'}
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
            X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
            Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
            RevokedAccessToken: {$ref: '#/components/headers/Revoked'}
            RevokedRefreshToken: {$ref: '#/components/headers/Revoked'}
            AuthorizedUser: {$ref: '#/components/headers/AuthorizedUser'}
        <<: *oauth-body-errors
        '429': {$ref: 'common.yaml#/components/responses/O429'}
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
            X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
            Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
            RevokedAccessToken: {$ref: '#/components/headers/Revoked'}
            RevokedRefreshToken: {$ref: '#/components/headers/Revoked'}
            AuthorizedUser: {$ref: '#/components/headers/AuthorizedUser'}
        <<: *oauth-body-errors
        '429': {$ref: 'common.yaml#/components/responses/O429'}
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
                response_type: {$ref: '#/x-properties/response_type'}
                redirect_uri: {$ref: '#/x-properties/redirect_uri'}
                scope: {type: string}
                state: {type: string, maxLength: 2048}
                nonce: {type: string, maxLength: 512}
                code_challenge: {$ref: '#/x-properties/code_challenge'}
                code_challenge_method: {type: string, description: '`S256`'}
                response_mode: {$ref: '#/x-properties/response_mode'}
                prompt: {$ref: '#/x-properties/prompt'}
                max_age: {type: string, description: In seconds}
                login_hint: {type: string}
                identity_provider: {$ref: '#/x-properties/identity_provider'}
                kc_idp_hint: {$ref: '#/x-properties/kc_idp_hint'}
                ui_locales: {type: string}
                acr_values: {type: string}
                id_token_hint: {type: string}
                claims: {$ref: '#/x-properties/claims'}
                resource: {type: array, items: {type: string}}
                dpop_jkt: {type: string}
                authorization_details: {$ref: '#/x-properties/authorization_details'}
                request: {$ref: '#/x-properties/request'}
                client_secret: {type: string, format: password}
                client_assertion: {type: string}
                client_assertion_type: {type: string}
      responses:
        '201':
          description: The request was accepted
          headers:
            X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
            Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
            DPoP-Nonce: {$ref: 'common.yaml#/components/headers/DPoPNonce'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Pushed'}
        <<: *oauth-body-errors
        '429': {$ref: 'common.yaml#/components/responses/O429'}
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
        '429': {$ref: 'common.yaml#/components/responses/O429'}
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
        '429': {$ref: 'common.yaml#/components/responses/O429'}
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
        '403': {description: The user has too many pending requests, headers: *no-store, content: {application/json: {schema: {$ref: 'common.yaml#/components/schemas/OAuthError'}}}}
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
            X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
            Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
            DPoP-Nonce: {$ref: 'common.yaml#/components/headers/DPoPNonce'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Userinfo'}
            application/jwt:
              schema: {type: string}
        <<: *oauth-client-errors
        '403': {$ref: 'common.yaml#/components/responses/O403'}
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
            X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
            Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
            DPoP-Nonce: {$ref: 'common.yaml#/components/headers/DPoPNonce'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Userinfo'}
            application/jwt:
              schema: {type: string}
        <<: *oauth-body-errors
        '403': {$ref: 'common.yaml#/components/responses/O403'}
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
              schema: {$ref: 'keys.yaml#/components/schemas/JWKSet'}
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
              schema: {$ref: 'keys.yaml#/components/schemas/JWKSet'}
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
components:
  parameters:
    Tenant: {name: tenant, in: path, required: true, schema: {type: string, pattern: '^[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?$'}}
    DPoP: {name: DPoP, in: header, description: 'One DPoP proof (RFC 9449): a JWT of type `dpop+jwt`, signed with its embedded key and an algorithm from `dpop_signing_alg_values_supported`. `htu` is the URL as it appears in the metadata. `iat` must be within one minute of the current time. `jti` has at most 128 bytes. `nonce` comes from the DPoP-Nonce response header of any node. `ath` is the hash of the access token, if the request has a token. The cluster accepts each proof only once.', schema: {type: string, maxLength: 8192}}
  headers:
    NoCache: {required: true, schema: {type: string, enum: [no-cache]}}
    Revoked: {description: The revoked token. Sent only in tenants with `wso2_compatibility`, schema: {type: string}}
    AuthorizedUser: {description: The token's user as name@tenant. Sent only in tenants with `wso2_compatibility`, schema: {type: string}}
  responses:
    ServerMetadata:
      description: The metadata. It lists only features that this server supports
      headers: *cacheable
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Metadata'}
  schemas:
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
      properties: &token-request-fields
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
      properties: *token-request-fields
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
