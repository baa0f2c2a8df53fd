# APIs, their import and the catalogue.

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
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/GrantNewScopes'
        - $ref: 'common.yaml#/components/parameters/WithholdNewScopes'
        - $ref: 'common.yaml#/components/parameters/AskNewScopes'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/APIMembers'}
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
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
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Search'
        - {name: unconfirmed, in: query, description: Return only APIs that wait for an administrator's confirmation, schema: {type: boolean}}
        - {name: open, in: query, description: 'Return only the enabled APIs that need no subscription, not even of a partner', schema: {type: boolean}}
        - $ref: 'common.yaml#/components/parameters/Consistency'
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
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DiscardDraft'
        - $ref: 'common.yaml#/components/parameters/GrantNewScopes'
        - $ref: 'common.yaml#/components/parameters/WithholdNewScopes'
        - $ref: 'common.yaml#/components/parameters/AskNewScopes'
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
        <<: *update-problems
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/GrantNewScopes'
        - $ref: 'common.yaml#/components/parameters/WithholdNewScopes'
        - $ref: 'common.yaml#/components/parameters/AskNewScopes'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/APIMembers'}
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DiscardDraft'
        - $ref: 'common.yaml#/components/parameters/GrantNewScopes'
        - $ref: 'common.yaml#/components/parameters/WithholdNewScopes'
        - $ref: 'common.yaml#/components/parameters/AskNewScopes'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
        - {name: revoke, in: query, description: 'With `enabled: false`: revoke the tokens for its audiences, which may serve other APIs too. Needs feature level 3', schema: {type: boolean}}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DiscardDraft'
        - $ref: 'common.yaml#/components/parameters/GrantNewScopes'
        - $ref: 'common.yaml#/components/parameters/WithholdNewScopes'
        - $ref: 'common.yaml#/components/parameters/AskNewScopes'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
        - {name: revoke, in: query, description: 'With `enabled: false`: revoke the tokens for its audiences, which may serve other APIs too. Needs feature level 3', schema: {type: boolean}}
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
              schema: {$ref: '#/components/schemas/API'}
        <<: *update-problems
    delete:
      operationId: deleteAPI
      tags: [APIs]
      summary: Delete an API
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Purge'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/BinEntry'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
      responses:
        '200':
          description: Undeleted
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/API'}
        <<: *action-problems
  /devportal/v1/apis:
    get:
      operationId: listCatalogue
      tags: [Applications]
      summary: List the APIs that the caller may use, with their scopes
      description: Developers see an API if its `visibility` includes them, and it accepts a key manager that they may use. A request without credentials gets the APIs with `public_docs`, or 401 if the tenant has none.
      x-keyraft-tenanted: true
      security: [{developer: []}, {}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Search'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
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
components:
  schemas:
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
        address: {$ref: '#/components/schemas/APIMembers/properties/address'}
        audience: {type: array, items: {type: string}, description: A token must have one of these audiences}
        key_managers: {type: array, items: {type: string}, description: Key managers that the API accepts and the caller may use}
        deprecated: {type: boolean, description: It takes no new subscribers}
        sunset_at: {$ref: '#/components/schemas/APIMembers/properties/sunset_at'}
        self_service: {type: boolean, description: True if a new application of the caller needs nobody's approval}
        subscription: {type: string, enum: [approval, self_service, open]}
        sandbox: {$ref: '#/components/schemas/APIMembers/properties/sandbox'}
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
        description: {$ref: '#/components/schemas/APIMembers/properties/description'}
        contact_name: {$ref: '#/components/schemas/APIMembers/properties/contact_name'}
        contact_email: {type: string, maxLength: 255}
        contact_url: {$ref: '#/components/schemas/APIMembers/properties/contact_url'}
        documentation_url: {$ref: '#/components/schemas/APIMembers/properties/documentation_url'}
        successor: {type: string, description: 'Its next version, or of a deprecated API the newest that has not ended, if the catalogue shows that'}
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
              rate: {$ref: 'plans.yaml#/components/schemas/PlanRate'}
              quota: {$ref: 'plans.yaml#/components/schemas/PlanAmount'}
              model_tokens: {$ref: 'plans.yaml#/components/schemas/PlanAmount'}
              per_user: {$ref: 'plans.yaml#/components/schemas/PlanMembers/properties/per_user'}
              model_token_rate: {$ref: 'plans.yaml#/components/schemas/PlanTokenRate'}
              models: {$ref: 'plans.yaml#/components/schemas/PlanMembers/properties/models'}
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
        rate_per_address: {$ref: 'plans.yaml#/components/schemas/PlanRate'}
        websocket: {type: boolean, description: 'If true, a public operation also takes a WebSocket handshake'}
        without_slash: {type: boolean, description: 'Only with the path /. If true, it stands for the context alone, and /* decides about the context with a final slash'}
        beyond_budget: {type: boolean, description: 'If true, a caller whose plan limits tokens or models may send a body that the proxy does not read as a model call. Her budget may miss what that costs, so a developer''s mark waits for an administrator'}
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
        backend: {type: string, description: "As for an API. It replaces the document's, or the earlier version's"}
        sandbox_backend: {type: string, description: 'Like `backend`, for sandbox keys, or `proxy`'}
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
        partners: {$ref: '#/components/schemas/APIMembers/properties/partners'}
        public_docs: {$ref: '#/components/schemas/APIMembers/properties/public_docs'}
        open_to: {$ref: '#/components/schemas/APIMembers/properties/open_to'}
        any_audience: {$ref: '#/components/schemas/APIMembers/properties/any_audience'}
        overwrite: {type: boolean, description: 'If true, the document also replaces what was changed by hand'}
        dry_run: {type: boolean, description: 'If true, nothing is stored'}
        expect: {type: string, description: 'The `fingerprint` of a dry run. The answer is 412 if the API has changed since, or the import would change something else'}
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
      required: [name, result, dry_run, operations, closed, public, changes, notes]
      properties:
        name: {type: string}
        result: {type: string, enum: [created, updated, unchanged]}
        dry_run: {type: boolean}
        fingerprint: {type: string, description: 'Of a dry run. Send it as `expect` to import only what this report shows'}
        operations: {type: integer, description: How many the API has afterwards}
        closed: {type: integer, description: How many of them admit nobody}
        public: {type: integer, description: How many of them need no token}
        unconfirmed: {type: boolean, description: 'The API or its draft waits for an administrator afterwards'}
        changes: {type: array, items: {$ref: '#/components/schemas/APIChange'}}
        access_changes: {$ref: 'apply.yaml#/components/schemas/AccessChanges'}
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
        <<: &api-fields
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
          partners: {type: boolean, description: 'Partners find it too, as far as `visibility` includes them, and can call it if it is open. Otherwise only an administrator can subscribe them'}
          public_docs: {type: boolean, description: 'Everybody can read it in the catalogue, without an account. It needs the visibility `all`, and `partners`'}
          deprecated: {type: boolean, description: 'It takes no new subscribers, and tells its callers so. A sunset needs this'}
          sunset_at: {type: integer, format: int64, description: 'When the API ends, in seconds since 1970. From then on, gateways answer 410'}
          succeeds: {type: string, maxLength: 255, description: 'The earlier version. Its grants and blocks are copied once, when this API first comes into force. It is left out once that version is deleted'}
          left_out: {type: array, items: {type: string}, description: 'The subscribers whose grants are not copied, each as `application/ID` or `client/KEY-MANAGER/ID`'}
          address: {type: string, maxLength: 2000, description: The URL at which developers call the API. Its host decides between APIs with the same context}
          backend: {type: string, maxLength: 2000, description: "The URL to which the gateways' reverse proxy passes requests. A path in it replaces the context"}
          sandbox_backend: {type: string, maxLength: 2000, description: 'Like `backend`, for sandbox keys. Or `proxy`, if another proxy or the backend behind it tells them from production by their key type. Without it, gateways refuse them'}
          key_managers:
            description: 'Key managers whose tokens the API accepts: "all" (default) or a list of names. A deleted one leaves the list. Only a disabled API can be given an empty list'
            oneOf:
              - {type: string, enum: [all]}
              - {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}}
          operations: {type: array, maxItems: 5000, items: {$ref: '#/components/schemas/APIOperation'}, description: 'If the list is not empty, requests that match no operation are rejected'}
          enabled: {type: boolean, description: 'If false, all tokens are rejected for this API. Its developer cannot undo an administrator''s disabling'}
          subscription: {type: string, enum: [approval, self_service, open], description: 'How a caller gets a subscription: by approval (the default), by asking, or not at all, because the API is open to the tenant''s own clients and its applications'' keys'}
          open_to: {type: array, maxItems: 2000, items: {type: string, minLength: 1, maxLength: 255}, description: 'Only for an open API: the other key managers whose every client may call it. It needs an `audience`, or `any_audience`'}
          any_audience: {type: boolean, description: '`open_to` counts although the API has no audience, so any token of those servers passes that names no particular API. It is left out where it has no effect'}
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
          pass_preflights: {type: boolean, description: 'If true, a CORS preflight needs no token behind another proxy or the Go SDK, so the backend must answer it without data'}
          access_tokens: {type: boolean, description: 'Whether the API accepts access tokens. If false, it ignores Authorization unless that holds its API key. Defaults to true'}
          token_header: {type: string, description: 'A header that holds the access token, with or without its scheme. If a request lacks it, Authorization counts'}
          websocket_token: {type: boolean, description: 'If true, a WebSocket handshake may have its token in the query parameter `access_token`, or in the subprotocol that follows `bearer`'}
          claim_headers: {type: array, maxItems: 32, items: {type: string, minLength: 1, maxLength: 165}, description: 'Claims that the backend gets: `CLAIM=HEADER`, or `CLAIM` for X-Keyraft-Claim-CLAIM'}
          backend_jwt: {type: boolean, description: 'If true, the backend gets a short JWT that the gateway signs'}
          backend_audience: {type: string, maxLength: 255, description: "The `aud` of that JWT in WSO2's form, which otherwise has none"}
          pass_token: {type: boolean, description: "If true, the backend gets the caller's access token, but never an API key. If access_tokens is false, it passes Authorization unchecked"}
          pass_identity: {type: boolean, description: "If true, a backend for which the gateway has a credential also gets the caller's identity headers, address and cookies"}
          keep_host: {type: boolean, description: "If true, the gateway's proxy sends the host of `address`, or without one the caller's Host header, instead of the backend's own"}
          keep_origin: {type: boolean, description: "If true, the gateway's proxy passes on the Origin header of a page that it has allowed"}
          encoded_slashes: {type: boolean, description: 'If true, `%2F` is a part of its path segment. The backend, and each proxy before it, must split a path at its slashes first, and then decode each segment once'}
          backend_timeout: {$ref: 'common.yaml#/components/schemas/Lifetime', description: "How long the gateway's proxy waits for the headers of the backend's answer, up to a day. The default is ten minutes"}
          access_token_typ: {type: string, enum: [at+jwt, JWT], description: 'The typ header of access tokens for the audience. It overrides the setting of the client. With JWT, an API that does not check aud also accepts ID tokens'}
          warnings: {type: array, items: {type: string}, description: Read-only. Settings that are risky or have no effect}
          under_way: {type: boolean, description: 'Read-only. The last change has yet to reach some subscribers. Until it has, the API takes no other change, and gateways refuse a new version'}
          awaits_subscribers: {type: boolean, description: 'Read-only. The API has yet to get the subscriptions and blocks of the one that it `succeeds`. It gets them when it is first both confirmed and enabled'}
          unconfirmed: {type: boolean, description: 'Read-only. The API or its draft waits for an administrator. Its developer reads and edits the API with its draft, and everybody else as it is in force'}
        audience:
          description: A token needs one of these audiences. If omitted, the audience setting of the gateway decides
          oneOf:
            - {type: string, minLength: 1, maxLength: 255}
            - {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}}
        created_at: {$ref: 'common.yaml#/x-properties/read-only'}
    API:
      type: object
      required: [name, key_managers, enabled, created_at]
      properties:
        <<: *api-fields
        audience: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: 'A token needs one of these audiences. If omitted, the audience setting of the gateway decides'}
        created_at: {type: integer, format: int64}
    APIList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/API'}}
        next_cursor: {type: string}
