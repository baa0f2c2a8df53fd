# The rules of cross-app access.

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
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
              schema: {$ref: '#/components/schemas/CrossAppRule'}
        <<: *update-problems
    delete:
      operationId: deleteCrossAppRule
      tags: [Cross-app access]
      summary: Delete a cross-app rule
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
    CrossAppRuleMembers:
      type: object
      additionalProperties: false
      properties:
        <<: &cross-app-rule-fields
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
        created_at: {$ref: 'common.yaml#/x-properties/read-only'}
    CrossAppRule:
      type: object
      required: [name, enabled, client_id, audience, created_at]
      properties:
        <<: *cross-app-rule-fields
        created_at: {type: integer, format: int64}
    CrossAppRuleList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/CrossAppRule'}}
        next_cursor: {type: string}
