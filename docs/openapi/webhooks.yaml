# Webhooks.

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
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
              schema: {$ref: '#/components/schemas/Webhook'}
        <<: *update-problems
    delete:
      operationId: deleteWebhook
      tags: [Webhooks]
      summary: Delete a webhook
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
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
        - $ref: 'common.yaml#/components/parameters/RegistryName'
      responses:
        '200':
          description: The outcome
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WebhookTest'}
        <<: *create-problems
components:
  schemas:
    WebhookMembers:
      type: object
      additionalProperties: false
      properties:
        <<: &webhook-fields
          name: {type: string, minLength: 1, maxLength: 255, description: Required on creation}
          description: {type: string, maxLength: 2000}
          enabled: {type: boolean, description: 'If false, its events wait. The answer 410 from the receiver sets it to false'}
          url: {type: string, maxLength: 2048, description: 'An https address that is public or within `outbound_allow`. Required'}
          events: {type: array, maxItems: 100, items: {type: string}, description: 'Types of events as KIND.ACTION, such as `subscription.request`. `*` matches any text, and a leading `!` excludes. Defaults to all'}
          ca_certificates: {type: string, maxLength: 65536, description: "CA certificates in PEM format. They replace the system's CAs in calls to the receiver"}
          client_certificate: {$ref: 'common.yaml#/x-properties/client_certificate'}
          client_key: {$ref: 'common.yaml#/x-properties/client_key'}
        secret: {type: string, format: password, writeOnly: true, description: '`whsec_` and 24 to 64 bytes in padded base64. Stored sealed. If omitted, one is generated or the stored one is kept. A secret that it replaces signs too for 24 hours'}
        status: {$ref: 'common.yaml#/x-properties/read-only'}
        created_at: {$ref: 'common.yaml#/x-properties/read-only'}
    Webhook:
      type: object
      required: [name, enabled, url, status, created_at]
      properties:
        <<: *webhook-fields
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
        keep: {description: 'How long the previous secret signs too. Defaults to 24 h, and 0 ends it now', allOf: [{$ref: 'common.yaml#/components/schemas/Duration'}]}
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
