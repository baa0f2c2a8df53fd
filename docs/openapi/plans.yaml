# Plans, usage and statements.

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
  action-problems: &action-problems
    <<: *read-problems
    '409': {$ref: 'common.yaml#/components/responses/P409'}
    '422': {$ref: 'common.yaml#/components/responses/P422'}
  delete-problems: &delete-problems
    <<: *action-problems
    '412': {$ref: 'common.yaml#/components/responses/P412'}
paths:
  /admin/v1/plans:
    post:
      operationId: createPlan
      tags: [Plans]
      summary: Add a plan
      description: A plan limits nobody until an API offers it. Only administrators write plans, and API developers can read them.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/PlanMembers'}
      responses:
        '201':
          description: Added
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Plan'}
        <<: *create-problems
    get:
      operationId: listPlans
      tags: [Plans]
      summary: List plans by name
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
              schema: {$ref: '#/components/schemas/PlanList'}
        <<: *read-problems
  /admin/v1/plans/{id}:
    get:
      operationId: getPlan
      tags: [Plans]
      summary: Get a plan
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: The plan
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Plan'}
        <<: *read-problems
    put:
      operationId: replacePlan
      tags: [Plans]
      summary: Replace a plan
      description: |-
        Omitted fields are reset to their defaults. The name does not change. The new limits apply at once, to what is already counted.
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
            schema: {$ref: '#/components/schemas/PlanMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Plan'}
        <<: *update-problems
    patch:
      operationId: patchPlan
      tags: [Plans]
      summary: Update fields of a plan (RFC 7396)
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
              schema: {$ref: '#/components/schemas/Plan'}
        <<: *update-problems
    delete:
      operationId: deletePlan
      tags: [Plans]
      summary: Delete a plan that no API offers
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/subscriptions/{id}/reset:
    post:
      operationId: resetSubscriptionCount
      tags: [Plans]
      summary: Give an active subscription its whole rate, quota and budget again
      description: Its usage stays. The call waits up to two seconds for the gateways.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '204':
          description: Reset
          headers: *request-id
        <<: *action-problems
  /admin/v1/subscriptions/{id}/usage:
    get:
      operationId: getSubscriptionUsage
      tags: [Plans]
      summary: Get a subscription's usage, and what is left of its limits
      description: The figures include the gateways' latest reports, which are about a second old at most.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/UsageBy'
        - $ref: 'common.yaml#/components/parameters/UsageKeyType'
      responses:
        '200':
          description: The usage
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SubscriptionUsage'}
        <<: *read-problems
  /admin/v1/apis/{id}/usage:
    get:
      operationId: getAPIUsage
      tags: [Plans]
      summary: Get an API's usage, in sum and by subscriber
      description: The figures include the gateways' latest reports, which are about a second old at most.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/UsageBy'
        - $ref: 'common.yaml#/components/parameters/UsageKeyType'
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 10000, default: 100}, description: The most subscribers to list}
        - &created-at {name: created_at_ms, in: query, schema: {type: integer, format: int64}, description: 'Selects a deleted API of this name, from `/admin/v1/usage/deleted-apis`. By default it is the one in use, or else the one that was deleted last'}
      responses:
        '200':
          description: The usage
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/APIUsage'}
        <<: *read-problems
  /admin/v1/usage:
    get:
      operationId: listRecentUsage
      tags: [Plans]
      summary: List the APIs that were called in the last 24 hours, by name
      description: An API developer gets only her own. The figures are up to ten seconds old. A page may be short or empty.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RecentUsageList'}
        <<: *read-problems
  /admin/v1/usage/deleted-apis:
    get:
      operationId: listDeletedAPIUsage
      tags: [Plans]
      summary: List the deleted APIs whose usage and statements are kept
      description: An API developer gets her own while they are in the bin, unless a later API has had the name. A page may be short or empty.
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
              schema: {$ref: '#/components/schemas/DeletedAPIUsageList'}
        <<: *read-problems
  /devportal/v1/applications/{id}/open-api-usage:
    get:
      operationId: listOpenAPIUsage
      tags: [Applications]
      summary: List what an application has used of open APIs that have plans or are deprecated, and what is left of their limits
      description: It has the APIs that the application has called without a subscription, by name.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - {name: api, in: query, schema: {type: string}, description: Only this API}
        - $ref: 'common.yaml#/components/parameters/UsageBy'
        - $ref: 'common.yaml#/components/parameters/UsageKeyType'
      responses:
        '200':
          description: The whole list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OpenAPIUsageList'}
        <<: *read-problems
  /admin/v1/apis/{id}/statement:
    get:
      operationId: getAPIStatement
      tags: [Plans]
      summary: Get one month of an API's usage as CSV, with a row for each subscriber, key type and plan
      description: |-
        It includes those who have left. The columns are `month`, `api`, `name`, `owner`, `plan`, `key_type`, `served`, `failed`,
        `refused`, `throttled`, `application`, `owner_id`, `shared_by`, `client_id` and `key_manager`. In a month with model tokens,
        columns for them follow, and `cache_write_tokens` is the last.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - {name: month, in: query, required: true, schema: {type: string}, description: 'One of the last 24 months of UTC, such as `2027-01`'}
        - *created-at
      responses:
        '200':
          description: The statement, with the names of its columns in the first line
          headers:
            <<: *no-store
            X-Keyraft-Unreported-Gateways:
              description: How many gateways may hold calls of this month that they have not reported yet. Bill when it is 0
              schema: {type: integer}
            X-Keyraft-Created-At-Ms:
              description: The `created_at_ms` of the API whose statement this is
              schema: {type: integer, format: int64}
          content:
            text/csv:
              schema: {type: string}
        <<: *read-problems

components:
  schemas:
    PlanRate:
      type: object
      additionalProperties: false
      description: The calls that a caller may make in each second, minute or hour. It may make as many at once.
      required: [limit, per]
      properties:
        limit: {type: integer, format: int64, minimum: 1, maximum: 1000000}
        per: {type: string, enum: [second, minute, hour]}
    PlanAmount:
      type: object
      additionalProperties: false
      description: The calls or model tokens that a caller may use in each day or month of UTC.
      required: [limit, per]
      properties:
        limit: {type: integer, format: int64, minimum: 1, maximum: 1000000000000000}
        per: {type: string, enum: [day, month]}
    PlanTokenRate:
      type: object
      additionalProperties: false
      description: The model tokens that a caller may use in each minute.
      required: [limit, per]
      properties:
        limit: {type: integer, format: int64, minimum: 1, maximum: 1000000000}
        per: {type: string, enum: [minute]}
    PlanMembers:
      type: object
      additionalProperties: false
      description: A limit that is left out is none.
      properties:
        <<: &plan-fields
          <<: &plan-limit-fields
            rate: {$ref: '#/components/schemas/PlanRate'}
            quota: {$ref: '#/components/schemas/PlanAmount'}
            model_tokens: {$ref: '#/components/schemas/PlanAmount'}
            per_user: {type: boolean, description: 'Each user of a subscriber has the limits to herself. Tokens without a user share one count'}
            model_token_rate: {$ref: '#/components/schemas/PlanTokenRate'}
            models: {type: array, maxItems: 50, items: {type: string, minLength: 1, maxLength: 200}, description: 'The only values that `model` may have in the body of a call. Without any, every model is allowed'}
          name: {type: string, minLength: 1, maxLength: 255}
          description: {type: string, maxLength: 2000}
        created_at: {$ref: 'common.yaml#/x-properties/read-only'}
    Plan:
      type: object
      required: [name, created_at]
      properties:
        <<: *plan-fields
        created_at: {type: integer, format: int64}
    PlanList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Plan'}}
        next_cursor: {type: string}
    PlanLimits:
      type: object
      description: A plan that counts for a subscription, or that an API offers.
      required: [name]
      properties:
        <<: *plan-limit-fields
        name: {type: string}
    ModelUsage:
      type: object
      required: [model, input_tokens, output_tokens, cached_tokens]
      properties:
        model: {type: string, description: Empty for all models that the caller's plan does not list}
        input_tokens: {type: integer, format: int64, description: Without the cached ones}
        output_tokens: {type: integer, format: int64}
        cached_tokens: {type: integer, format: int64, description: Input that the provider has read from its cache}
        cache_write_tokens: {type: integer, format: int64, description: 'The part of `input_tokens` that it has written to its cache; absent if there are none'}
    UsageFigures:
      type: object
      required: [accepted, served, failed, refused, throttled, model_tokens, estimated_tokens]
      properties:
        <<: &usage-fields
          accepted: {type: integer, format: int64, description: The sum of `served` and `failed`}
          served: {type: integer, format: int64, description: Whatever the backend has answered}
          failed: {type: integer, format: int64, description: Keyraft's own proxy could not send them to the backend}
          refused: {type: integer, format: int64, description: For any reason but a limit}
          throttled: {type: integer, format: int64, description: 'By a rate, a quota or a budget'}
          model_tokens: {type: integer, format: int64}
          estimated_tokens: {type: integer, format: int64, description: The part of `model_tokens` that no answer has stated}
        models: {type: array, items: {$ref: '#/components/schemas/ModelUsage'}, description: '`model_tokens` by model and kind; absent if there are none'}
    RecentUsage:
      type: object
      description: The `UsageFigures` of an API in the running hour and the 23 before.
      required: [api, accepted, served, failed, refused, throttled, model_tokens, estimated_tokens]
      properties:
        <<: *usage-fields
        api: {type: string}
        api_title: {type: string, description: 'Its title and version, if it has a title'}
    RecentUsageList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/RecentUsage'}}
        next_cursor: {type: string}
    UsageInterval:
      type: object
      required: [start, accepted, served, failed, refused, throttled, model_tokens, estimated_tokens]
      properties:
        <<: *usage-fields
        start: {type: integer, format: int64, description: Unix seconds}
        models: {$ref: '#/components/schemas/UsageFigures/properties/models'}
    UsageLimit:
      type: object
      description: What is left of a quota or a budget for one key type.
      required: [key_type, kind, limit, per, used, remaining, resets_at, count_of]
      properties:
        count_of: {type: string, enum: [subscription, owner], description: "`owner` if no approver has decided, so that her other applications share the count. Under a plan for each user, it is the count of the tokens without a user"}
        key_type: {type: string, enum: [PRODUCTION, SANDBOX]}
        kind: {type: string, enum: [quota, model_tokens]}
        limit: {type: integer, format: int64}
        per: {type: string, enum: [day, month]}
        used: {type: integer, format: int64, description: Since the period began or the count was reset. It can exceed the limit}
        remaining: {type: integer, format: int64}
        resets_at: {type: integer, format: int64, description: Unix seconds}
    UsageRefusal:
      type: object
      required: [key_type, reason, at]
      properties:
        key_type: {type: string, enum: [PRODUCTION, SANDBOX]}
        reason: {type: string, description: As in the header `X-Keyraft-Reason`}
        message: {type: string, description: What it means and what to do}
        at: {type: integer, format: int64, description: Unix seconds}
    SubscriptionUsage:
      type: object
      required: [by, total, intervals, limits, refusals]
      properties: &subscription-usage-fields
        by: {type: string, enum: [hour, day, month]}
        total: {$ref: '#/components/schemas/UsageFigures'}
        intervals: {type: array, items: {$ref: '#/components/schemas/UsageInterval'}, description: 'Oldest first, without gaps'}
        plan: {$ref: '#/components/schemas/PlanLimits'}
        limits: {type: array, items: {$ref: '#/components/schemas/UsageLimit'}}
        refusals: {type: array, items: {$ref: '#/components/schemas/UsageRefusal'}, description: 'The latest for each of up to five reasons and each key type, newest first'}
    OpenAPIUsage:
      type: object
      description: The `SubscriptionUsage` of an application at an API that needs no subscription.
      required: [api, by, total, intervals, limits, refusals]
      properties:
        <<: *subscription-usage-fields
        api: {type: string}
        api_title: {$ref: '#/components/schemas/RecentUsage/properties/api_title'}
        api_deprecated: {type: boolean}
        api_sunset_at: {type: integer, format: int64, description: 'From when the API refuses every call, in Unix seconds'}
    OpenAPIUsageList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/OpenAPIUsage'}}
    DeletedAPIUsage:
      type: object
      required: [api, created_at_ms]
      properties:
        api: {type: string}
        created_at_ms: {type: integer, format: int64, description: 'When it was created, in Unix milliseconds, or 1 if that is not known. It tells the API from others of its name'}
        deleted_at: {type: integer, format: int64, description: Unix seconds; absent if it is not known}
    DeletedAPIUsageList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/DeletedAPIUsage'}}
        next_cursor: {type: string}
    SubscriberUsage:
      type: object
      description: The sum of one subscription's intervals. It may have been deleted since.
      required: [subscription, accepted, served, failed, refused, throttled, model_tokens, estimated_tokens]
      properties:
        <<: *usage-fields
        subscription: {type: string, description: Its ID}
        application: {type: string}
        application_name: {type: string}
        shared_by: {type: string}
        client_id: {type: string}
        key_manager: {type: string}
        models: {$ref: '#/components/schemas/UsageFigures/properties/models'}
    APIUsage:
      type: object
      required: [by, total, intervals, subscribers, more_subscribers, others]
      properties:
        by: {type: string, enum: [hour, day, month]}
        total: {$ref: '#/components/schemas/UsageFigures'}
        intervals: {$ref: '#/components/schemas/SubscriptionUsage/properties/intervals'}
        subscribers: {type: array, items: {$ref: '#/components/schemas/SubscriberUsage'}, description: Those with the most calls come first}
        more_subscribers: {type: integer, description: How many `limit` has left out}
        others: {$ref: '#/components/schemas/UsageFigures'}
