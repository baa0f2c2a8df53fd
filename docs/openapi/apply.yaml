# Dry runs, and the records of "keyraft apply".

# Headers and errors for the operations below. OpenAPI has no $ref to a set of them, so each file has its own.
x-headers:
  request-id: &request-id
    X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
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
  delete-problems: &delete-problems
    <<: *read-problems
    '409': {$ref: 'common.yaml#/components/responses/P409'}
    '412': {$ref: 'common.yaml#/components/responses/P412'}
    '422': {$ref: 'common.yaml#/components/responses/P422'}
paths:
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
        - {$ref: 'common.yaml#/components/parameters/Id'}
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
        - {$ref: 'common.yaml#/components/parameters/Id'}
      responses:
        '200':
          description: The changes
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/DryRunResult'}
        '410': {description: '`dry_run_unknown`: this node has no such dry run', headers: *request-id, content: {application/problem+json: {schema: {$ref: 'common.yaml#/components/schemas/Problem'}}}}
        <<: *read-problems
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
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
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
              schema: {$ref: '#/components/schemas/Ownership'}
        <<: *update-problems
    delete:
      operationId: deleteOwnership
      tags: [Configuration files]
      summary: Delete an ownership record
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *delete-problems
components:
  schemas:
    DryRunResult:
      type: object
      required: [access_changes]
      additionalProperties: false
      properties:
        access_changes: {$ref: '#/components/schemas/AccessChanges'}
    AccessChanges:
      type: object
      description: The applications and clients that lose or gain an API, and what needs a yes. Users are not listed
      required: [loses, gains, needs_confirmation, incomplete]
      properties:
        loses: {$ref: '#/components/schemas/AccessChangeList'}
        gains: {$ref: '#/components/schemas/AccessChangeList'}
        cleared_defaults:
          allOf: [{$ref: '#/components/schemas/AccessChangeList'}]
          description: Those whose `default_audience` is cleared, because its last API is deleted. An item that names nobody stands for the tenant
        cannot_move:
          allOf: [{$ref: '#/components/schemas/AccessChangeList'}]
          description: If the write deprecates an API or moves its sunset, those of its callers whom its newest version would refuse
        confirmations:
          type: array
          description: All effects that go beyond what the write names. The command line and the portal ask if there is one. Nodes of format 2 leave it out
          items: {$ref: '#/components/schemas/NeededConfirmation'}
        needs_confirmation: {type: boolean, description: '`confirmations` has an entry'}
        incomplete: {type: boolean, description: There were too many callers to compare them all}
    NeededConfirmation:
      type: object
      required: [effect, reason, detail]
      properties:
        effect: {type: string, enum: [loss, opening, destruction]}
        reason:
          type: string
          description: Later releases may add more, so show `detail` for one that you do not know
          enum: [callers_lose, too_many_callers, tokens_end, issuer_tokens_end, issuer_is_managed, hops_end, secret_ends, roles_by_name_end, cuts_off_accounts, callers_gain, api_opens, operation_opens, operation_public, backend_widens, path_opens, path_opens_later, scope_opens, sign_up_opens, in_bin, discards_draft, purged, purged_for_room, pruned]
        tenant: {$ref: '#/components/schemas/AccessChange/properties/tenant'}
        kind: {type: string, description: 'Of the record concerned, such as `api` or `identity-provider`'}
        name: {type: string, description: 'Of that record. Without it, the entry stands for those that the caller may not see, or for those after the first 20'}
        title: {type: string, description: 'What people call that record: the title and version of an API, or the name of a client'}
        about: {type: string, description: 'What the reason refers to, such as an operation, a setting or another API'}
        count: {type: integer, description: 'Of the callers, accounts or records. `loses` and `gains` name the callers'}
        option: {type: string, description: 'The query parameter that the real write needs, with the value `true`'}
        detail: {type: string, description: All this in an English sentence}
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
        api_title: {type: string, description: 'The title and version of that API, if it has a title'}
        other_api_title: {type: string, description: The same for `other_api`}
        application: {type: string, description: Its ID}
        application_name: {type: string}
        client_id: {type: string}
        client_name: {type: string}
        key_manager: {type: string}
        anonymous: {type: boolean, description: It stands for all who call public operations without a credential}
        key_type: {type: string, enum: [PRODUCTION, SANDBOX], description: 'If it has keys of both types, and only those of one lose'}
        other_api: {type: string, description: 'With `path_taken`: the API whose context or backend lies at the path in `operation`. In `cannot_move`: the newest version'}
        setting: {type: string, description: 'With `api_changed`, `key_manager_changed`, `caller_changed` or `tenant_changed`: the first setting that may hit it. Nobody can tell whether it does'}
        reason:
          type: string
          description: Why it loses the API. With `audience_restricted`, it has had tokens for an audience that no API had, and with `scope_needed`, it can get the scope that an operation now needs, but its tokens may lack it
          enum: [api_deleted, api_disabled, api_sunset, key_manager_disabled, key_manager_refused, api_keys_refused, tokens_refused, no_sandbox, not_subscribed, subscription_blocked, audience_changed, audience_needed, audience_restricted, scope_needed, operation_refused, caller_deleted, caller_disabled, key_for_other_apis, limit_lowered, path_taken, host_taken, api_changed, key_manager_changed, caller_changed, tenant_changed]
        operation: {type: string, description: 'The first operation that it loses or gains, unless that is the whole API'}
        audience: {type: string, description: 'The audience that it now needs, or whose tokens it loses or gains'}

    OwnershipMembers:
      type: object
      additionalProperties: false
      required: [name, owner]
      properties:
        <<: &ownership-fields
          name: {type: string, maxLength: 1024, description: 'The kind and the name of the object, as in `Client/shop`'}
          owner: {type: string, minLength: 1, maxLength: 100, description: The name in the Owner document of the folder}
          object_created_at: {type: integer, format: int64, description: When the object was created. A later object of the same name is not owned}
          object_id: {type: string, maxLength: 1400, description: 'The ID of an application or a subscription, whose name can change'}
        marks: {type: array, maxItems: 200, items: {type: string, maxLength: 64}, description: Identifies the references to secrets that the command has sent. It holds no secrets}
        lapsed: {$ref: 'common.yaml#/x-properties/read-only'}
        generation: {$ref: 'common.yaml#/x-properties/read-only'}
    Ownership:
      type: object
      required: [name, owner, generation, created_at]
      properties:
        <<: *ownership-fields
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
