# SCIM 2.0 and its sources.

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
  delete-problems: &delete-problems
    <<: *read-problems
    '409': {$ref: 'common.yaml#/components/responses/P409'}
    '412': {$ref: 'common.yaml#/components/responses/P412'}
    '422': {$ref: 'common.yaml#/components/responses/P422'}
paths:
  /admin/v1/scim-sources:
    post:
      operationId: createSCIMSource
      tags: [SCIM sources]
      summary: Add a SCIM source
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
              schema: {$ref: '#/components/schemas/SCIMSource'}
        <<: *update-problems
    delete:
      operationId: deleteSCIMSource
      tags: [SCIM sources]
      summary: Delete a SCIM source
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
        '204': {description: 'Changed. The group has more than 1,000 members, and the request selects no attributes'}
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
components:
  parameters:
    SCIMId: {name: id, in: path, required: true, schema: {type: string}}
    SCIMFilter: {name: filter, in: query, schema: {type: string}, description: RFC 7644 §3.4.2.2}
    SCIMStartIndex: {name: startIndex, in: query, schema: {type: integer, default: 1}}
    SCIMCount: {name: count, in: query, schema: {type: integer, default: 100}, description: A page has at most 1000 resources}
    SCIMAttributes: {name: attributes, in: query, schema: {type: string}}
    SCIMExcludedAttributes: {name: excludedAttributes, in: query, schema: {type: string}}
    SCIMWait: {name: wait, in: query, schema: {type: string, enum: [gateways]}, description: 'Adds a receipt as the member `urn:keyraft:scim:Receipt`'}
    SCIMTimeout: {name: timeout, in: query, schema: {type: string, default: 5s}, description: 'How long to wait for the receipt, up to 60s'}
  responses:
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
  schemas:
    SCIMSourceMembers:
      type: object
      additionalProperties: false
      properties:
        <<: &scim-source-fields
          name: {type: string, minLength: 1, maxLength: 255}
          description: {type: string, maxLength: 2000}
          enabled: {type: boolean}
          identity_provider: {type: string, description: The name of the provider at which the source's users sign in}
          join_by: {type: string, enum: [externalId, userName], description: "The key that joins a user with her account at the provider: `externalId` (the default) is compared with a login's subject, and `userName` with its user name. It cannot be changed"}
          provisioned_only: {type: boolean, description: 'The provider admits only joined accounts and administrators. Only `disable-unjoined` sets it. An update may clear it, and one that names another provider does'}
          adopt_existing: {type: boolean, description: Lets the source take over built-in users and groups by creating one of the same name}
          trust_email: {type: boolean, description: Treats the source's email addresses as verified}
        has_token: {$ref: 'common.yaml#/x-properties/read-only'}
        url: {$ref: 'common.yaml#/x-properties/read-only'}
        warnings: {$ref: 'common.yaml#/x-properties/read-only'}
        created_at: {$ref: 'common.yaml#/x-properties/read-only'}
    SCIMSource:
      type: object
      required: [name, enabled, join_by, provisioned_only, has_token, url, created_at]
      properties:
        <<: *scim-source-fields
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
        seq: {$ref: 'revocations.yaml#/components/schemas/Revocation/properties/seq'}
        head: {type: integer, format: int64}
        ended: {$ref: 'revocations.yaml#/components/schemas/Revocation/properties/ended'}
        not_ended: {$ref: 'revocations.yaml#/components/schemas/Revocation/properties/not_ended'}
        warnings: {type: array, items: {type: string}}
        receipt: {type: array, items: {$ref: 'revocations.yaml#/components/schemas/Confirmation'}}
        complete: {$ref: 'revocations.yaml#/components/schemas/Revocation/properties/complete'}
    SCIMToken:
      type: object
      required: [token, url]
      properties:
        token: {type: string}
        url: {$ref: '#/components/schemas/SCIMSource/properties/url'}
