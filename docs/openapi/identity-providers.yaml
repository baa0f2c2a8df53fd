# Identity providers and SAML service providers.

# Headers and errors for the operations below. OpenAPI has no $ref to a set of them, so each file has its own.
x-headers:
  no-store: &no-store
    X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
    Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
  etag: &etag
    <<: *no-store
    ETag: {$ref: 'common.yaml#/components/headers/ETag'}
  etag-and-location: &etag-and-location
    <<: *etag
    Location: {$ref: 'common.yaml#/components/headers/Location'}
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
  body-problems: &body-problems
    <<: *read-problems
    '413': {$ref: 'common.yaml#/components/responses/P413'}
    '415': {$ref: 'common.yaml#/components/responses/P415'}
  create-problems: &create-problems
    <<: *body-problems
    '409': {$ref: 'common.yaml#/components/responses/P409'}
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
        - $ref: 'common.yaml#/components/parameters/IgnoreBin'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/IdentityProviderMembers'}
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/CutOffAccounts'
        - $ref: 'common.yaml#/components/parameters/DryRun'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/CutOffAccounts'
        - $ref: 'common.yaml#/components/parameters/DryRun'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: 'common.yaml#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: 'common.yaml#/components/schemas/RegistryPatch'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Purge'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/BinEntry'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
      responses:
        '200':
          description: The report
          headers: *no-store
          content:
            application/json:
              schema: {type: array, items: {$ref: 'common.yaml#/components/schemas/CheckStep'}}
        <<: *body-problems
        '422': {$ref: 'common.yaml#/components/responses/P422'}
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
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: 'common.yaml#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: 'common.yaml#/components/schemas/RegistryPatch'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
      responses:
        '200':
          description: The report
          headers: *no-store
          content:
            application/json:
              schema: {type: array, items: {$ref: 'common.yaml#/components/schemas/CheckStep'}}
        <<: *body-problems
        '422': {$ref: 'common.yaml#/components/responses/P422'}
components:
  schemas:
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
    IdentityProviderMembers:
      type: object
      additionalProperties: false
      properties:
        <<: &identity-provider-fields
          name: {type: string, minLength: 1, maxLength: 512}
          kind: {type: string, enum: [oidc, saml], description: Defaults to oidc}
          display_name: {type: string, maxLength: 512, description: Label of the provider's button on the login page}
          enabled: {type: boolean, description: 'If false, users cannot sign in with this provider'}
          order: {type: integer, description: Position on the login page}
          issuer: {type: string, maxLength: 512, description: "The exact issuer of the provider's ID tokens, or its entity ID for SAML"}
          client_id: {type: string, maxLength: 512, description: Keyraft's client ID at the provider}
          private_key: {format: password, description: 'A key in PEM format or as a JWK, which signs client assertions in place of `client_secret`. For Microsoft, add its certificate. It is shown and kept like `client_key`, and "" removes it'}
          private_key_id: {type: string, maxLength: 512, description: The `kid` of that key at the provider}
          assertion_audience: {type: string, description: 'The `aud` of those assertions: `issuer` or `token_endpoint`. If omitted, the stored one is kept. A first key gets `issuer`, or `token_endpoint` below feature level 3'}
          token_endpoint_auth_method: {type: string, description: 'How the client secret is sent: `client_secret_basic` or `client_secret_post`. Defaults to the first, unless the discovery document rules that out. Needs feature level 3'}
          forward_parameters: {type: array, maxItems: 16, items: {type: string, minLength: 1, maxLength: 64}, description: 'Parameters of an authorization request that an OpenID provider gets too, such as `org`. Needs feature level 3'}
          second_factor_acr: {type: array, maxItems: 16, items: {type: string, minLength: 1, maxLength: 512}, description: 'A login with one of these values of `acr` (SAML: AuthnContextClassRef) has passed a second factor. The provider is asked for them when one is needed. Needs feature level 3'}
          second_factor_amr: {type: array, maxItems: 16, items: {type: string, minLength: 1, maxLength: 512}, description: 'A login whose `amr` has one of these values has passed a second factor. Needs feature level 3'}
          keep_subjects: {type: boolean, description: 'A new account gets its subject at the provider as its ID, and so as the `sub` of its tokens. Needs feature level 3'}
          local_logout: {type: boolean, description: 'If true, a logout here does not sign the user out at the provider. Needs feature level 3'}
          ca_certificates: {$ref: 'common.yaml#/x-properties/ca_certificates'}
          client_certificate: {$ref: 'common.yaml#/x-properties/client_certificate'}
          client_key: {$ref: 'common.yaml#/x-properties/client_key'}
          scope: {type: string, description: Defaults to `openid profile email`}
          metadata: {type: string, description: The SAML metadata document or its HTTPS URL}
          clients: {type: array, maxItems: 100, items: {type: string}, description: Clients whose login page offers this provider. Defaults to all clients}
          assertion_clients: {type: array, maxItems: 100, items: {type: string}, description: "Clients that may trade the provider's login assertions for tokens, without consent. Such a login is never rechecked, so the provider must report leavers. Needs feature level 3"}
          provision: {type: boolean, description: Creates an account for each new user at the first login}
          link_email: {type: boolean, description: 'Links a login to the account whose user name is the email address, if both the provider and Keyraft have verified the address'}
          trust_email: {type: boolean, description: "Treats the provider's email addresses as verified, even if the provider does not mark them as verified"}
          trust_auth_time: {type: boolean, description: 'Uses the current time as the authentication time if the provider sends none (`auth_time`, AuthnInstant)'}
          signing_alg: {$ref: 'key-managers.yaml#/components/schemas/KeyManagerMembers/properties/signing_alg'}
          make_developers: {type: boolean, description: Gives the role `developer` to each account that a login creates}
          make_partners: {type: boolean, description: 'Gives the role `partner` to each account that a login creates, and marks it as `signed_up`. It wins over `make_developers`'}
          signals: {$ref: '#/components/schemas/Signals'}
          recheck_disables: {type: boolean, description: 'Disables a user whom the provider refuses without a known cause, until she signs in there again'}
          subject_claim: {type: string, maxLength: 512, description: The claim that permanently identifies a user at the provider. Defaults to `sub` or the NameID}
          username_claim: {type: string, maxLength: 512}
          roles_claim: {type: string, maxLength: 512}
          role_mapping: {type: array, maxItems: 100, items: {$ref: 'key-managers.yaml#/components/schemas/ClaimMapping'}, description: "Maps the provider's roles to Keyraft roles"}
          roles_by_name: {type: boolean, description: 'Lets each role in `roles_claim` give the role of that name too, but never `admin` or a scope that starts with `keyraft:`'}
          bound_claims: {$ref: 'trusted-issuers.yaml#/components/schemas/BoundClaims'}
          claim_mapping: {type: array, maxItems: 100, items: {$ref: 'key-managers.yaml#/components/schemas/ClaimMapping'}}
        client_secret: {type: string, format: password, writeOnly: true, description: 'Never returned. If omitted, the stored secret is kept. Send it again when the issuer changes'}
        confidential: {type: boolean, description: Read-only. True if a client secret is stored. An update ignores it}
        recheck_after: {description: 'A duration, in seconds or such as `15m`, after which a refresh asks the provider again. Defaults to 15 minutes with OpenID Connect, and 0 means never'}
        max_unconfirmed: {description: 'A duration for which a login lasts that the provider cannot confirm. Defaults to 24 hours. From 24 hours on, it spares the users whose leaving SCIM or signals would report. With 0, every recheck must succeed, and without rechecks there is no limit'}
        keep_accounts: {type: boolean, writeOnly: true, description: 'When issuer, kind or subject_claim changes, says that everybody keeps her subject, and so her account'}
        created_at: {$ref: 'common.yaml#/x-properties/read-only'}
    IdentityProvider:
      type: object
      required: [name, enabled, created_at]
      properties:
        <<: *identity-provider-fields
        confidential: {type: boolean, description: True if a client secret is stored}
        recheck_after: {type: integer, format: int64, description: Seconds after which a refresh asks the provider again}
        max_unconfirmed: {type: integer, format: int64, description: Seconds for which a login lasts that the provider cannot confirm}
        warnings: {type: array, items: {type: string}, description: 'After an update with `cut_off_accounts`: what it has done to the accounts'}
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
        <<: &service-provider-fields
          entity_id: {type: string, minLength: 1, maxLength: 512}
          display_name: {type: string, maxLength: 512}
          enabled: {type: boolean}
          metadata: {type: string, description: The SAML metadata document or its HTTPS URL. The URL is fetched only once}
          name_format: {type: string, enum: [persistent, transient, email, username], description: 'The NameID format if a request asks for none. Defaults to persistent, unless the metadata lists only other formats. With persistent or transient, a request for the email format is refused'}
          claim_mapping: {type: array, maxItems: 100, items: {$ref: 'key-managers.yaml#/components/schemas/ClaimMapping'}, description: Maps a user claim (`local`) to a SAML attribute (`remote`)}
          encrypt_assertions: {type: boolean}
          signed_requests: {type: boolean, description: Rejects unsigned requests from the service provider}
          roles: {type: array, maxItems: 100, items: {type: string}, description: 'A user needs one of these roles to sign in to the application. If omitted, all users can sign in'}
        created_at: {$ref: 'common.yaml#/x-properties/read-only'}
    ServiceProvider:
      type: object
      required: [entity_id, enabled, created_at]
      properties:
        <<: *service-provider-fields
        created_at: {type: integer, format: int64}
    ServiceProviderList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/ServiceProvider'}}
        next_cursor: {type: string}
