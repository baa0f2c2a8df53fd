# Scopes, roles and groups.

# Headers and errors for the operations below. OpenAPI has no $ref to a set of them, so each file has its own.
x-headers:
  etag: &etag
    X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
    Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
    ETag: {$ref: 'common.yaml#/components/headers/ETag'}
  etag-and-location: &etag-and-location
    <<: *etag
    Location: {$ref: 'common.yaml#/components/headers/Location'}
  index: &index
    X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
    Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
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
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ScopeMembers'}
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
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
              schema: {$ref: '#/components/schemas/Scope'}
        <<: *update-problems
    delete:
      operationId: deleteScope
      tags: [Scopes]
      summary: Delete a scope
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: The objects that use this record
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Usage'}
        <<: *read-problems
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
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
              schema: {$ref: '#/components/schemas/Role'}
        <<: *update-problems
    delete:
      operationId: deleteRole
      tags: [Scopes]
      summary: Delete a role
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
        - {name: force, in: query, description: Delete the role even if a scope or group refers to it. Such a scope stays restricted, schema: {type: boolean}}
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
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
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
        - $ref: 'common.yaml#/components/parameters/ConfirmLockout'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
        - $ref: 'common.yaml#/components/parameters/ConfirmLockout'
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
              schema: {$ref: '#/components/schemas/Group'}
        <<: *update-problems
    delete:
      operationId: deleteGroup
      tags: [Scopes]
      summary: Delete a group
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
        - $ref: 'common.yaml#/components/parameters/ConfirmLockout'
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *delete-problems
components:
  schemas:
    Usage:
      type: object
      required: [counts, used_by, whole]
      properties:
        counts: {type: object, additionalProperties: {type: integer}, description: 'Number of objects, by kind'}
        used_by: {type: array, description: The first ten objects of each kind, items: {type: object, required: [kind, tenant, name], properties: {kind: {type: string, enum: [api, key, subscription, scope, client, trusted_issuer, registration_policy]}, tenant: {type: string}, name: {type: string}}}}
        whole: {type: boolean, description: 'If false, the result may be incomplete. At most 100,000 objects of each kind are scanned'}
    ScopeMembers:
      type: object
      additionalProperties: false
      properties:
        <<: &scope-fields
          name: {type: string, minLength: 1, maxLength: 255}
          display_name: {type: string, maxLength: 255}
          description: {type: string, maxLength: 2000}
          roles: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: 'A user needs one of these roles to get the scope. If omitted, no role is required'}
          includes: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: Other scopes that this scope implies}
          claims: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: Claims that this scope gives access to}
          assigned_only: {type: boolean, description: 'Only clients that an administrator has registered or approved get the scope, and applications whose subscription names it'}
          claim_rules: {type: array, maxItems: 100, items: {$ref: 'clients.yaml#/components/schemas/ClaimRule'}, description: Rules for tokens that have the scope}
          audiences: {type: array, maxItems: 16, items: {type: string}, description: "Added to `aud` if a request names none, unless an API with that audience refuses the client"}
          api: {type: string, maxLength: 255, description: "The API that it belongs to, whose owner manages it. That API need not exist yet. Without one, the scope is shared, and only administrators manage it and add it to APIs"}
        created_at: {$ref: 'common.yaml#/x-properties/read-only'}
    Scope:
      type: object
      required: [name, created_at]
      properties:
        <<: *scope-fields
        created_at: {type: integer, format: int64}
    ScopeList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Scope'}}
        next_cursor: {type: string}
    RoleMembers:
      type: object
      additionalProperties: false
      properties:
        <<: &role-fields
          name: {type: string, minLength: 1, maxLength: 255}
          description: {type: string, maxLength: 2000}
          keycloak_name: {type: string, maxLength: 255, description: 'Its name for the claim sources `keycloak:*`, as ROLE or CLIENT/ROLE'}
        created_at: {$ref: 'common.yaml#/x-properties/read-only'}
    Role:
      type: object
      required: [name, created_at]
      properties:
        <<: *role-fields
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
        <<: &group-fields
          name: {type: string, minLength: 1, maxLength: 255}
          description: {type: string, maxLength: 2000}
          roles: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}, description: Roles that the group's members get}
        created_at: {$ref: 'common.yaml#/x-properties/read-only'}
    Group:
      type: object
      required: [name, created_at]
      properties:
        <<: *group-fields
        warnings: {type: array, items: {type: string}}
        created_at: {type: integer, format: int64}
    GroupList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Group'}}
        next_cursor: {type: string}
