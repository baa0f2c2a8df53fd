# Applications, their keys and API keys, and the bin.

# Headers and errors for the operations below. OpenAPI has no $ref to a set of them, so each file has its own.
x-headers:
  request-id: &request-id
    X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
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
              schema: {$ref: '#/components/schemas/DeletedRecordList'}
        <<: *read-problems
  /admin/v1/bin/{id}:
    delete:
      operationId: purgeBinEntry
      tags: [Bin]
      summary: Erase a deleted record for good
      description: The path has the `entry` that the list shows. No record in use and no other entry changes.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *action-problems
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
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Search'
      responses:
        '200':
          description: One page of the list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/DeletedRecordList'}
        <<: *read-problems
  /devportal/v1/bin/{id}:
    delete:
      operationId: purgeDeletedApplication
      tags: [Applications]
      summary: Erase a deleted application for good
      description: The path has the `entry` that the list shows. No record in use and no other entry changes.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *action-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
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
        - {name: unowned, in: query, schema: {type: boolean}, description: "With an administrator's access token: it gets no owner, as with an admin token"}
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ApplicationMembers'}
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
        '201':
          description: Created
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Application'}
        <<: *create-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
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
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Search'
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
        - $ref: 'common.yaml#/components/parameters/Id'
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
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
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
        '429': {$ref: 'common.yaml#/components/responses/P429'}
    patch:
      operationId: changeApplication
      tags: [Applications]
      summary: Update fields of an application (RFC 7396)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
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
        '429': {$ref: 'common.yaml#/components/responses/P429'}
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
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/Purge'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *delete-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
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
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/BinEntry'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: Undeleted
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Application'}
        <<: *action-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /devportal/v1/applications/{id}/accept:
    post:
      operationId: acceptApplication
      tags: [Applications]
      summary: Accept an application that another tenant shares
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: Accepted
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Application'}
        <<: *delete-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /devportal/v1/applications/{id}/key-managers:
    get:
      operationId: listApplicationKeyManagers
      tags: [Applications]
      summary: List the key managers where the caller can create keys
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Search'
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
        - $ref: 'common.yaml#/components/parameters/Id'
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
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
        '429': {$ref: 'common.yaml#/components/responses/P429'}
        '502': {$ref: 'common.yaml#/components/responses/P502'}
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
        - $ref: 'common.yaml#/components/parameters/Id'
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
              schema: {$ref: 'clients.yaml#/components/schemas/RegistrationPreview'}
        <<: *body-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
  /devportal/v1/applications/{id}/map-keys:
    post:
      operationId: mapApplicationKey
      tags: [Applications]
      summary: Use an existing client at a key manager as a key
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
        '429': {$ref: 'common.yaml#/components/responses/P429'}
        '502': {$ref: 'common.yaml#/components/responses/P502'}
  /devportal/v1/applications/{id}/keys/{key}:
    get:
      operationId: getApplicationKey
      tags: [Applications]
      summary: Get an application key
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
      responses:
        '200':
          description: The requested object
          headers: *etag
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
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ApplicationKeyMembers'}
      responses:
        '412': {$ref: 'common.yaml#/components/responses/P412'}
        '200':
          description: Updated
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ApplicationKey'}
        <<: *create-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
        '502': {$ref: 'common.yaml#/components/responses/P502'}
    delete:
      operationId: deleteApplicationKey
      tags: [Applications]
      summary: Delete a key and its client
      description: |-
        A mapped client is not deleted at its key manager. If an administrator has mapped it, a developer gets 403.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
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
        '429': {$ref: 'common.yaml#/components/responses/P429'}
        '502': {$ref: 'common.yaml#/components/responses/P502'}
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
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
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
        '429': {$ref: 'common.yaml#/components/responses/P429'}
        '502': {$ref: 'common.yaml#/components/responses/P502'}
  /devportal/v1/applications/{id}/keys/{key}/revoke:
    post:
      operationId: revokeApplicationKeyTokens
      tags: [Applications]
      summary: Revoke the tokens that a key has got so far
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
      responses:
        '200':
          description: Revoked
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KeyRevocation'}
        <<: *create-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}

  /devportal/v1/applications/{id}/keys/{key}/end-leaked-secret:
    post:
      operationId: endLeakedApplicationSecret
      tags: [Applications]
      summary: End a built-in key's old secret as leaked, with the tokens that it got
      description: |-
        Add a secret first, and restart the callers with it. This ends the previous secret, and the tokens of all secrets but
        the newest. 409 means that no old secret works or can have tokens. A key at another server gets `not_supported`.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
      responses:
        '200':
          description: Ended
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KeyRevocation'}
        <<: *action-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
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
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
      responses:
        '200':
          description: The key
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ApplicationKey'}
        <<: *action-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /devportal/v1/applications/{id}/keys/{key}/clean-up:
    post:
      operationId: cleanUpApplicationKey
      tags: [Applications]
      summary: Clean up after an unfinished key creation
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
        '429': {$ref: 'common.yaml#/components/responses/P429'}
        '502': {$ref: 'common.yaml#/components/responses/P502'}
  /devportal/v1/applications/{id}/keys/{key}/token:
    post:
      operationId: tryApplicationKey
      tags: [Applications]
      summary: Get a test token for a key
      description: The answer is 403 while the application is suspended.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
        '429': {$ref: 'common.yaml#/components/responses/P429'}
        '502': {$ref: 'common.yaml#/components/responses/P502'}
  /devportal/v1/applications/{id}/keys/{key}/secrets:
    get:
      operationId: listApplicationSecrets
      tags: [Applications]
      summary: List a key's secrets
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
      responses:
        '200':
          description: The list, without the secret values
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ApplicationSecretList'}
        <<: *read-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
        '502': {$ref: 'common.yaml#/components/responses/P502'}
    post:
      operationId: addApplicationSecret
      tags: [Applications]
      summary: Add a secret and keep the previous secret valid
      description: As for a client, the previous secret stays valid for `keep`, or else for seven days.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/NewSecretMembers'}
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
        '201':
          description: The new secret, shown only once
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ApplicationKey'}
        <<: *action-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
        '502': {$ref: 'common.yaml#/components/responses/P502'}
  /devportal/v1/applications/{id}/keys/{key}/secrets/{secret}:
    delete:
      operationId: deleteApplicationSecret
      tags: [Applications]
      summary: Revoke one of a key's secrets
      description: If the key's client has registered itself at Keyraft, its registration access token ends too.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
        - $ref: '#/components/parameters/SecretId'
        - {name: keep, in: query, description: 'Lets the previous secret stay valid for so long at most, in seconds or as in `10m`', schema: {type: string}}
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '204':
          description: Revoked
          headers: *no-store
        <<: *action-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
        '502': {$ref: 'common.yaml#/components/responses/P502'}
  /devportal/v1/applications/{id}/apis:
    get:
      operationId: listApplicationAPIs
      tags: [Applications]
      summary: List the APIs for which the application may have API keys
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Search'
        - {name: key_type, in: query, description: Only the APIs that admit an API key of this type, schema: {type: string, enum: [PRODUCTION, SANDBOX]}}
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
        - $ref: 'common.yaml#/components/parameters/Id'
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
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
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
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /devportal/v1/applications/{id}/api-keys/{key}:
    get:
      operationId: getAPIKey
      tags: [Applications]
      summary: Get an API key, without its text
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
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
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
      responses:
        '200':
          description: The receipt, if one was requested
          headers: *no-store
          content:
            application/json:
              schema: {$ref: 'revocations.yaml#/components/schemas/Revocation'}
        '204':
          description: Revoked
          headers: *request-id
        <<: *create-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /devportal/v1/applications/{id}/api-keys/{key}/regenerate:
    post:
      operationId: regenerateAPIKey
      tags: [Applications]
      summary: Revoke an API key and create another with the same settings
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
      responses:
        '200':
          description: The new API key, which has a new ID
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/NewAPIKey'}
        <<: *create-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /admin/v1/api-keys:
    get:
      operationId: listAPIKeys
      tags: [Applications]
      summary: List the API keys of all of the tenant's applications
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Search'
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
components:
  parameters:
    SecretId: {name: secret, in: path, required: true, schema: {type: string, minLength: 1}}
  schemas:
    APIKeyRequest:
      type: object
      properties:
        apis: {type: array, maxItems: 32, items: {type: string}, description: 'Names of the only APIs at which the API key works. By default, it works at all that admit the application, now and later'}
        at_subscriptions: {type: boolean, description: 'Beside `apis`, it works at every API to which the application is subscribed, now and later, and at no other. Needs feature level 3'}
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
        <<: &api-key-fields
          id: {type: string, description: "The first 24 hexadecimal digits of the API key's SHA-256, or of a hash of that if it was imported"}
          name: {type: string}
          application: {type: string}
          apis: {type: array, items: {type: string}, description: The only APIs at which it works. Empty if it works at all that admit the application}
          key_type: {type: string, enum: [PRODUCTION, SANDBOX]}
          state: {type: string, enum: [active, suspended, expired]}
          suspended_by: {type: string, enum: [application, owner, tenant, apis], description: 'Why it is suspended. The `application` is disabled; it has no group and its `owner` is disabled or deleted; the `tenant` allows no API keys; or all `apis` that it names refuse it'}
          scopes: {type: array, items: {type: string}}
          all_scopes: {type: boolean, description: True if it names none and follows the subscriptions}
          successors: {type: array, items: {type: string}, description: 'The later versions of `apis` at which it works too, because the application is subscribed to them. With `at_subscriptions`, all other subscribed APIs'}
          at_subscriptions: {type: boolean}
          withheld_scopes: {type: array, items: {type: string}, description: Scopes of the API key that the application may not have at present}
          networks: {type: array, items: {type: string}}
          created_at: {type: integer, format: int64}
          expires_at: {type: integer, format: int64, description: Absent if the API key never expires}
        last_used_at: {type: integer, format: int64, description: When a gateway last accepted the API key. Absent if none has reported that}
    NewAPIKey:
      type: object
      required: [id, application, apis, key_type, state, scopes, networks, created_at, header]
      properties:
        <<: *api-key-fields
        key: {type: string, pattern: '^krk1_[0-9A-Za-z]{49}$', description: Absent for an imported key}
        header: {type: string, description: 'The request header to send the API key in, at the first API that it names or else by default. An API can name others'}
        seq: {type: integer, format: int64, description: 'Only with `wait=gateways`, like head, receipt and complete'}
        head: {type: integer, format: int64}
        receipt: {type: array, items: {$ref: 'revocations.yaml#/components/schemas/Confirmation'}}
        complete: {type: boolean}
    APIKeyList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/APIKey'}}
        next_cursor: {type: string}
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
              title: {type: string, description: With its version}
              context: {type: string}
              scopes: {type: array, items: {type: string}, description: Scopes of the API that the application may have}
        next_cursor: {type: string}
    ApplicationMembers:
      type: object
      required: [name]
      additionalProperties: false
      properties:
        <<: &application-fields
          name: {type: string, minLength: 1, maxLength: 100}
          description: {type: string, maxLength: 512}
          attributes: {type: object, maxProperties: 64, additionalProperties: {type: string}, description: 'A value has at most 1 KiB, and all names and values together 20 KiB'}
          groups: {type: array, description: Groups whose members manage its keys and subscriptions, items: {type: string}}
          access_token_format: {type: string, enum: [jwt, opaque], description: Default token format for the application's keys at the built-in key manager}
          default_audience: {type: string, maxLength: 2048, description: The aud of access tokens if a request names none. A developer can choose only the audience of an API that admits the application}
        tenants: {type: array, description: Tenants that the application is shared with. Their issuers sign tokens for its clients, items: {type: string}}
        owner: {type: string, description: 'User ID of the new owner. Only administrators can set it. If omitted, the owner does not change'}
        enabled: {type: boolean, description: 'False suspends the application with its API keys, and ends its tokens. Only administrators can change it, but its developers can enable it while `undeleted` is true. If omitted, it does not change'}
        id: {$ref: 'common.yaml#/x-properties/read-only'}
        shares: {$ref: 'common.yaml#/x-properties/read-only'}
        undeleted: {$ref: 'common.yaml#/x-properties/read-only'}
        suspended: {$ref: 'common.yaml#/x-properties/read-only'}
        owner_name: {$ref: 'common.yaml#/x-properties/read-only'}
        own: {$ref: 'common.yaml#/x-properties/read-only'}
        owner_tenant: {$ref: 'common.yaml#/x-properties/read-only'}
        only_admin_deletes: {$ref: 'common.yaml#/x-properties/read-only'}
        share: {$ref: 'common.yaml#/x-properties/read-only'}
        offer: {$ref: 'common.yaml#/x-properties/read-only'}
        created_at: {$ref: 'common.yaml#/x-properties/read-only'}
        updated_at: {$ref: 'common.yaml#/x-properties/read-only'}
        generation: {$ref: 'common.yaml#/x-properties/read-only'}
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
        <<: *application-fields
        id: {type: string}
        tenants: {type: array, description: Tenants that the application is shared with or offered to, items: {type: string}}
        shares: {type: array, items: {type: object, required: [tenant, state], properties: {tenant: {type: string}, state: {type: string, enum: [offered, active, ended]}}}}
        owner: {type: string, description: 'A user ID, or `client ` followed by a client ID. Omitted if the administrators own the application'}
        owner_name: {type: string, description: User name of the owner}
        own: {type: boolean, description: 'The caller is the owner. Only the owner and administrators can rename an application'}
        enabled: {type: boolean, description: 'False if an administrator has disabled it, or if it has come back from the bin or a backup'}
        undeleted: {type: boolean, description: 'It is disabled only because it has come from the bin, so its developers can enable it'}
        suspended: {type: boolean, description: 'It is disabled, or has no enabled owner and no group, so its clients get no tokens. Set `enabled`, `owner` or `groups`'}
        known_secrets: {$ref: '#/components/schemas/KnownSecrets'}
        only_admin_deletes: {type: boolean, description: 'The caller cannot delete it, because it has no owner, or an administrator has placed or disabled one of its clients. Not in lists'}
        warnings: {type: array, items: {type: string}, description: 'After a change that ends a suspension, it names the keys whose new tokens are still refused. After an undeletion, it names the keys that are gone'}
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
        generation: {$ref: 'common.yaml#/x-properties/generation'}
    DeletedRecord:
      type: object
      required: [entry, kind, id, name, deleted_at, deleted_by]
      properties:
        entry: {type: string, description: 'The ID of this entry, since the bin can hold several records with one ID'}
        kind: {type: string, enum: [application, client, user, api, key-manager, identity-provider]}
        id: {type: string, description: 'What names the record in its path'}
        name: {type: string}
        owner: {type: string, description: 'Of an application or an API. A user ID, or `client ` followed by a client ID'}
        owner_name: {$ref: '#/components/schemas/Application/properties/owner_name'}
        created_at: {type: integer, format: int64, description: When the record was created}
        earlier: {type: boolean, description: Another record with this ID was deleted later}
        deleted_at: {type: integer, format: int64}
        deleted_by: {type: string, description: 'Such as `user ann`, `client deploy` or `token ID`. A user who is gone, or is of another tenant, appears as her ID'}
        expires_at: {type: integer, format: int64, description: When it is purged. Key managers and identity providers stay until somebody purges them}
        opens: {type: array, items: {type: string}, description: The APIs to which a proxy gives requests for this API once it has left the bin}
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
              application: {type: array, description: The fields allowed in `additional_properties`, items: {$ref: 'key-managers.yaml#/components/schemas/ConnectorField'}}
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
        keep: {$ref: 'common.yaml#/components/schemas/Duration'}
    ApplicationKeyMembers:
      type: object
      description: The redirect URIs, scopes and settings of a key have at most 20 KiB in all
      additionalProperties: false
      properties:
        <<: &application-key-fields
          key_manager: {type: string, description: 'Name of the key manager. Defaults to `resident`, the built-in key manager'}
          key_type: {type: string, enum: [PRODUCTION, SANDBOX]}
          grant_types: {type: array, items: {type: string}}
          redirect_uris: {type: array, items: {type: string}}
          scopes: {type: array, items: {type: string}}
          additional_properties: {$ref: 'key-managers.yaml#/components/schemas/FieldValues'}
        id: {$ref: 'common.yaml#/x-properties/read-only'}
        state: {$ref: 'common.yaml#/x-properties/read-only'}
        step: {$ref: 'common.yaml#/x-properties/read-only'}
        error: {$ref: 'common.yaml#/x-properties/read-only'}
        mapped: {$ref: 'common.yaml#/x-properties/read-only'}
        managed: {$ref: 'common.yaml#/x-properties/read-only'}
        new_secret_waiting: {$ref: 'common.yaml#/x-properties/read-only'}
        only_admin_deletes: {$ref: 'common.yaml#/x-properties/read-only'}
        subscribed_scopes: {$ref: 'common.yaml#/x-properties/read-only'}
        missing_scopes: {$ref: 'common.yaml#/x-properties/read-only'}
        missing_audiences: {$ref: 'common.yaml#/x-properties/read-only'}
        unconfirmed_apis: {$ref: 'common.yaml#/x-properties/read-only'}
        not_ready: {$ref: 'common.yaml#/x-properties/read-only'}
        warnings: {$ref: 'common.yaml#/x-properties/read-only'}
        consumer_key: {$ref: 'common.yaml#/x-properties/read-only'}
        consumer_secret_expires_at: {$ref: 'common.yaml#/x-properties/read-only'}
        created_at: {$ref: 'common.yaml#/x-properties/read-only'}
        updated_at: {$ref: 'common.yaml#/x-properties/read-only'}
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
        <<: *application-key-fields
        id: {type: string}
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
        only_admin_deletes: {type: boolean, description: 'The caller cannot delete it, because an administrator has placed or disabled its client'}
        warnings: {type: array, items: {type: string}, description: 'What the key manager has done differently than it was asked, and what it cannot do for this key'}
        created_at: {type: integer, format: int64}
        updated_at: {type: integer, format: int64}
        revocation: {$ref: '#/components/schemas/KeyRevocation'}
    KeyRevocation:
      type: object
      description: What revoking the tokens of a key has done. It has a receipt if one was requested
      properties:
        current_secret_created_at: {$ref: 'revocations.yaml#/components/schemas/Revocation/properties/current_secret_created_at'}
        ended: {$ref: 'revocations.yaml#/components/schemas/Revocation/properties/ended'}
        not_ended: {$ref: 'revocations.yaml#/components/schemas/Revocation/properties/not_ended'}
        warnings: {type: array, items: {type: string}}
        error: {type: string, description: 'After a leak: why tokens may still be valid, although the secret is new'}
        seq: {$ref: 'revocations.yaml#/components/schemas/Revocation/properties/seq'}
        head: {type: integer, format: int64}
        receipt: {type: array, items: {$ref: 'revocations.yaml#/components/schemas/Confirmation'}}
        complete: {$ref: 'revocations.yaml#/components/schemas/Revocation/properties/complete'}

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
        client_name: {$ref: 'key-managers.yaml#/components/schemas/PendingChange/properties/client_name'}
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
