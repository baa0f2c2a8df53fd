# Key managers and their connectors.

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
        - $ref: 'common.yaml#/components/parameters/IgnoreBin'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/KeyManagerMembers'}
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - {name: confirm_lockout, in: query, description: Confirms that the caller accepts losing access to the key manager, schema: {type: boolean}}
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - {name: confirm_lockout, in: query, description: Confirms that the caller accepts losing access to the key manager, schema: {type: boolean}}
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - {name: force, in: query, description: Delete the key manager even if it is in use, schema: {type: boolean}}
        - $ref: 'common.yaml#/components/parameters/Purge'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/BinEntry'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: The objects that use this record
          headers: *index
          content:
            application/json:
              schema: {$ref: 'scopes.yaml#/components/schemas/Usage'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
      responses:
        '200':
          description: The scopes of the tenant
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ScopesThere'}
        <<: *read-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
        '502': {$ref: 'common.yaml#/components/responses/P502'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
      responses:
        '200':
          description: The scopes of the tenant
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ScopesThere'}
        <<: *read-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
        '502': {$ref: 'common.yaml#/components/responses/P502'}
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
        '422': {$ref: 'common.yaml#/components/responses/P422'}
  /admin/v1/key-managers/{id}/discovery:
    get:
      operationId: rediscoverKeyManager
      tags: [Key managers]
      summary: Read what the discovery document of a stored key manager gives today
      description: The response lacks `issuer`, or else `well_known_url` if the document does not lie where the issuer says.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
      responses:
        '200':
          description: The discovered settings
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/DiscoveredKeyManager'}
        <<: *read-problems
        '422': {$ref: 'common.yaml#/components/responses/P422'}
  /admin/v1/key-managers/{id}/signals:
    get:
      operationId: getKeyManagerSignals
      tags: [Key managers]
      summary: Show where a key manager sends logouts and events, and how its stream is doing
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
              schema: {$ref: 'identity-providers.yaml#/components/schemas/SignalStatus'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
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
        '422': {$ref: 'common.yaml#/components/responses/P422'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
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
        '422': {$ref: 'common.yaml#/components/responses/P422'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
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
        '422': {$ref: 'common.yaml#/components/responses/P422'}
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
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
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
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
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
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Done'}
        '202':
          description: The change is still pending. `error` gives the reason
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PendingChange'}
        <<: *action-problems
        '502': {$ref: 'common.yaml#/components/responses/P502'}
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
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/DifferenceList'}
        <<: *action-problems
        '502': {$ref: 'common.yaml#/components/responses/P502'}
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
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '200':
          description: The differences and the result of each repair
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/DifferenceList'}
        <<: *action-problems
        '502': {$ref: 'common.yaml#/components/responses/P502'}
components:
  schemas:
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
    NotifyCredential:
      type: object
      required: [credential]
      properties:
        credential: {type: string, description: Included only in this response}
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
        for_user: {$ref: 'gateways.yaml#/components/schemas/ForeignToken/properties/for_user'}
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
        fix: {$ref: 'common.yaml#/components/schemas/CheckStep/properties/fix'}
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
        user_client_id: {$ref: '#/components/schemas/KeyManagerCheck/properties/user_client_id'}
        user_client_secret: {$ref: '#/components/schemas/KeyManagerCheck/properties/user_client_secret'}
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
        client_certificate: {$ref: 'common.yaml#/x-properties/client_certificate'}
        client_key: {format: password, description: 'The key of `client_certificate`. The response leaves it out'}
    KeyManagerMembers:
      type: object
      properties: &key-manager-fields
        name: {type: string, minLength: 1, maxLength: 100, description: Required on creation. It cannot be changed}
        display_name: {type: string, maxLength: 100}
        description: {type: string, maxLength: 1000}
        type: {type: string, description: The connector type. It cannot be changed}
        enabled: {type: boolean, description: 'If false, all tokens of the key manager are rejected'}
        issuer: {type: string, maxLength: 512, description: The exact iss value of the key manager's tokens. Must be unique among the tenant's key managers}
        further_issuers: {type: array, maxItems: 10, items: {type: string}, description: Additional iss values of the key manager's tokens}
        jwts_without_iss: {type: boolean, description: 'The JWTs that have no iss belong to this key manager. Only one in a tenant can take them'}
        signing_alg: {type: string, description: 'The algorithm of its RSA keys that name none: RS256 (the default), RS384, RS512, PS256, PS384 or PS512'}
        signals: {$ref: 'identity-providers.yaml#/components/schemas/Signals'}
        alias: {type: string, maxLength: 512, description: The aud value that the key manager's tokens need for token exchange}
        well_known_url: {type: string, description: URL of the discovery document}
        ca_certificates: {$ref: 'common.yaml#/x-properties/ca_certificates'}
        client_certificate: {$ref: 'common.yaml#/x-properties/client_certificate'}
        client_key: {$ref: 'common.yaml#/x-properties/client_key'}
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
        fixed_token_lifetime: {$ref: 'common.yaml#/components/schemas/Lifetime', description: 'How long the tokens without `iat` live, so that their age follows from `exp`. One with more time left, or without `exp`, is refused'}
        max_token_lifetime: {$ref: 'common.yaml#/components/schemas/Lifetime', description: 'Tokens that live longer are refused, so that none outlives its revocation. The default is 30 days'}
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
    DiscoveredKeyManager:
      type: object
      required: [type, recognised, warnings]
      properties:
        <<: *key-manager-fields
        recognised: {type: string, description: 'The vendor type detected from the URL, or "" if no vendor was detected'}
        warnings: {type: array, items: {type: string}, description: Warnings to review before saving the key manager}
    KeyManager:
      type: object
      required: [name, type, enabled, global, created_at]
      properties:
        <<: *key-manager-fields
        warnings: {type: array, items: {type: string}, description: The parts of a request in WSO2's format that were ignored}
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
    FieldValues:
      type: object
      description: Values for the fields declared in the key manager's `application`. Each value is a string, number or boolean, or a list of these
      additionalProperties: true
