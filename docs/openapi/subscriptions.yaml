# Subscriptions, for approvers and for developers.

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
  /admin/v1/subscriptions:
    get:
      operationId: listSubscriptions
      tags: [Subscriptions]
      summary: List subscriptions
      description: |-
        An API developer sees those to her own APIs.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Search'
        - {name: api, in: query, schema: {type: string}}
        - {name: application, in: query, schema: {type: string}}
        - {name: client_id, in: query, schema: {type: string}}
        - {name: key_manager, in: query, schema: {type: string}}
        - {name: state, in: query, description: '`requested` includes the active ones that ask for more', schema: {type: string, enum: [requested, declined, active, blocked]}}
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SubscriptionList'}
        <<: *read-problems
    post:
      operationId: createSubscription
      tags: [Subscriptions]
      summary: Subscribe an application or a client, or block it
      description: A block holds for all versions of the API. It also works for a subscription, a request or a block that exists, and changes nothing else of it.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
        - {name: ignore_deprecation, in: query, description: 'For a migration: the holder has this subscription in another system, so a deprecated API takes it', schema: {type: boolean}}
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
        - $ref: '#/components/parameters/ThisVersion'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SubscriptionMembers'}
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
        '201':
          description: Created
          headers: *location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Subscription'}
        <<: *create-problems

  /admin/v1/subscriptions/{id}:
    get:
      operationId: getSubscription
      tags: [Subscriptions]
      summary: Get a subscription
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - {name: other_versions, in: query, description: Add the member `other_versions`, schema: {type: boolean}}
      responses:
        '200':
          description: The subscription
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Subscription'}
        <<: *read-problems
    patch:
      operationId: decideSubscription
      tags: [Subscriptions]
      summary: Change what a subscription grants, block it, or decline its request
      description: |-
        Members that are left out stay as they are, and so does a request for more. A block, and its end, count for all versions of the API.
        The tokens for the API's audience that it no longer covers are revoked.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
        - $ref: '#/components/parameters/ThisVersion'
        - $ref: '#/components/parameters/AllVersions'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SubscriptionDecision'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Subscription'}
        <<: *update-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
    delete:
      operationId: deleteSubscription
      tags: [Subscriptions]
      summary: Delete a subscription
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
        - $ref: '#/components/parameters/AllVersions'
      responses:
        '200':
          description: The receipt, if one was requested
          headers: *no-store
          content:
            application/json:
              schema: {$ref: 'revocations.yaml#/components/schemas/Revocation'}
        '204':
          description: Deleted
          headers: *request-id
        <<: *delete-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}

  /admin/v1/subscriptions/{id}/approve:
    post:
      operationId: approveSubscription
      tags: [Subscriptions]
      summary: Grant a request, or a part of it
      description: |-
        Send the `generation` that you have seen as `If-Match`. Without that, a request with `request_changed` gets 409, as does a
        subscription that is blocked or asks for nothing.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SubscriptionApproval'}
      responses:
        '200':
          description: Approved
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Subscription'}
        <<: *update-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}

  /admin/v1/subscriptions/{id}/unblock:
    post:
      operationId: unblockSubscription
      tags: [Subscriptions]
      summary: Lift a block
      description: It ends at all versions of the API. What was granted counts again, and what was asked waits again. A subscription that has neither is deleted.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
        - $ref: '#/components/parameters/ThisVersion'
      responses:
        '200':
          description: The subscription or, if it is deleted, the receipt that was requested
          headers: *no-store
          content:
            application/json:
              schema: {type: object, additionalProperties: true}
        '204':
          description: It was only a block, and is deleted
          headers: *request-id
        <<: *delete-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}

  /devportal/v1/subscriptions:
    get:
      operationId: listApplicationSubscriptions
      tags: [Applications]
      summary: List an application's subscriptions
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - {name: application, in: query, required: true, schema: {type: string}}
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SubscriptionList'}
        <<: *read-problems
    post:
      operationId: subscribe
      tags: [Applications]
      summary: Ask for a subscription
      description: |-
        Self-service grants it at once, apart from `assigned_only` scopes. It waits for an approver if one has set this subscription's
        terms, or has blocked another application of the same owner at this API. A request takes nothing from what is granted.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [application, api]
              properties:
                application: {type: string, description: Its ID}
                api: {type: string}
                message: {type: string, maxLength: 2000, description: For the API's developer}
                key_type: {$ref: '#/components/schemas/SubscriptionMembers/properties/key_type'}
                scopes: {type: array, maxItems: 1000, items: {type: string}, description: "Some of the API's scopes. By default, a new subscription is for all that are not `assigned_only`, and another keeps its own"}
      responses:
        '200':
          description: The application had one already
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Subscription'}
        '201':
          description: Created
          headers: *location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Subscription'}
        <<: *create-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}

  /devportal/v1/subscriptions/{id}/usage:
    get:
      operationId: getOwnSubscriptionUsage
      tags: [Applications]
      summary: Get the usage of an application's subscription, what is left of its limits, and why its latest calls were refused
      description: The figures include the gateways' latest reports, which are about a second old at most.
      x-keyraft-tenanted: true
      security: [{developer: []}]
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
              schema: {$ref: 'plans.yaml#/components/schemas/SubscriptionUsage'}
        <<: *read-problems
  /devportal/v1/subscriptions/{id}:
    get:
      operationId: getApplicationSubscription
      tags: [Applications]
      summary: Get a subscription of an application
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '200':
          description: The subscription
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Subscription'}
        <<: *read-problems
    delete:
      operationId: unsubscribe
      tags: [Applications]
      summary: Give up a subscription, unless it is blocked
      description: |-
        It is also refused if a new one would undo an approver's choice of plan, keys or scopes, because the API needs no approval.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
        - $ref: '#/components/parameters/AllVersions'
      responses:
        '200':
          description: The receipt, if one was requested
          headers: *no-store
          content:
            application/json:
              schema: {$ref: 'revocations.yaml#/components/schemas/Revocation'}
        '204':
          description: Deleted
          headers: *request-id
        <<: *create-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /admin/v1/apis/{id}/access:
    get:
      operationId: getAPIAccess
      tags: [Subscriptions]
      summary: Report who may call an API, with which scopes and plan, who granted that, and when it was last used
      description: With `format=csv`, the columns are `api` and the members of a caller, lists have spaces, and times follow RFC 3339.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - {name: format, in: query, schema: {type: string, enum: [json, csv]}}
        - {name: limit, in: query, description: 'Return pages of so many callers, at most 1000. Without it and `cursor`, the report is whole', schema: {type: integer}}
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - {name: search, in: query, description: 'Return only callers with this text in a name, ID, scope, plan, owner or approver, ignoring case', schema: {type: string}}
      responses:
        '200':
          description: The callers, by name
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AccessReport'}
            text/csv:
              schema: {type: string}
        <<: *read-problems

components:
  parameters:
    ThisVersion: {name: this_version, in: query, description: 'A block, or its end, counts only for this version of the API', schema: {type: boolean}}
    AllVersions: {name: all_versions, in: query, description: "Do the same to the subscriber's grants at the API's other versions", schema: {type: boolean}}
  schemas:
    AccessReport:
      type: object
      required: [api, items]
      properties:
        api: {type: string}
        items: {type: array, items: {$ref: '#/components/schemas/AccessReportRow'}}
        next_cursor: {type: string}
    AccessReportRow:
      type: object
      description: A caller that can pass at least one operation.
      required: [kind, scopes, user_scopes, granted_by, last_used_within]
      properties:
        kind:
          type: string
          enum: [client, api_key, application, other_clients, anonymous]
          description: '`application` is a subscriber that has no key yet, `other_clients` stands for those of a key manager that Keyraft does not know, and `anonymous` for callers of public operations'
        name: {type: string, description: 'Of its application, or else of the client'}
        application: {type: string}
        owner: {type: string, description: Of its application or agent}
        client_id: {type: string}
        key_manager: {type: string}
        started_by: {type: string, description: The agent that has started this one}
        self_registered: {type: boolean, description: 'The client has registered itself and is not approved, so nobody has checked its name'}
        api_key: {type: string, description: The ID of an API key}
        key_type: {type: string, enum: [PRODUCTION, SANDBOX]}
        scopes: {type: array, items: {type: string}, description: "Those of the API's scopes that count in a token for itself"}
        user_scopes: {type: array, items: {type: string}, description: Those that count in the token of a user who has the roles for them}
        plan: {type: string, description: The plan that limits it}
        granted_by: {type: string, enum: [approver, rule, open, public, hop], description: "`rule` is the API's self-service, and `open` means that it needs no subscription"}
        approved_by: {type: string, description: As the audit log names her}
        granted_at: {type: integer, format: int64}
        last_used_at: {type: integer, format: int64, description: 'The start of the last hour, day or month in which a gateway admitted a call of its application or client with this key type. An API key or a built-in client that was never used has none, and an API key has none later than its own last use'}
        last_used_within:
          type: string
          enum: [hour, day, month, never, unknown]
          description: The period that begins at `last_used_at`. `never` covers 24 months, and `unknown` is for callers that gateways do not count one by one
    Subscription:
      type: object
      description: Lets an application, or a client that has none, call an API. After a change with `wait=gateways`, it has the members of a receipt too
      required: [id, api, state, scopes, all_scopes, generation, created_at, updated_at]
      properties:
        id: {type: string}
        api: {type: string}
        api_deprecated: {type: boolean}
        api_sunset_at: {type: integer, format: int64, description: 'When the API ends, in seconds since 1970'}
        api_title: {type: string, description: "The API's title in the catalogue, followed by its version. Absent without a title"}
        api_disabled: {type: boolean, description: 'The API is disabled, so gateways refuse every call, whatever the state'}
        application: {type: string, description: Its ID}
        application_name: {type: string}
        shared_by: {type: string, description: 'The tenant that owns the application, if it is another'}
        client_id: {type: string}
        key_manager: {type: string, description: Of the client. Absent if it has been deleted}
        requester: {$ref: '#/components/schemas/Requester'}
        groups: {type: array, items: {type: string}, description: The groups that manage the application}
        message: {type: string, description: Of the last request}
        reason: {type: string, description: Why the last request was declined}
        state: {type: string, enum: [requested, declined, active, blocked]}
        granted_by: {type: string, enum: [approver, rule], description: "Who has set what is granted. `rule` is the API's self-service. Absent if nothing is granted"}
        approved_by: {type: string, description: 'The approver who has last given more, as the audit log names her. Absent for a grant from before feature level 2'}
        granted_at: {type: integer, format: int64, description: When it was last given more. Absent if that is not known}
        key_type: {type: string, enum: [PRODUCTION, SANDBOX], description: 'Like `scopes`, what is granted or, in the state `requested`, what is asked. Absent if there is neither. `PRODUCTION` covers sandbox keys too'}
        request_changed: {type: boolean, description: 'The request that waits replaces another, so its approval needs `If-Match`'}
        production_requested: {type: boolean, description: 'It covers the sandbox, and its developer has asked for all keys'}
        scopes: {type: array, items: {type: string}, description: "Those of the API's scopes that it gives while it is active. At an API that is not open, tokens and API keys count only for these"}
        all_scopes: {type: boolean, description: "True if nobody has named its scopes, and it has all of the API's that are not `assigned_only`. An approved one gets a later scope only by `grant_new_scopes`"}
        missing_scopes:
          type: array
          description: 'It is active and for these scopes, but its holder cannot get them. They are in `scopes` only if somebody has named them'
          items:
            type: object
            required: [scope, reason, detail]
            properties:
              scope: {type: string}
              reason: {type: string, enum: [needs_role, not_registered, not_allowed]}
              detail: {type: string, description: 'The reason in English, and what to do'}
        requested_scopes: {type: array, items: {type: string}, description: 'It is active, and its developer has asked for these too'}
        role: {type: string, description: "Nobody has approved it. It is active while the application's owner has this role"}
        plan: {type: string, description: "The approver's pick. It counts while the API offers it"}
        effective_plan: {$ref: 'plans.yaml#/components/schemas/PlanLimits'}
        not_blocked_at: {type: array, items: {type: string}, description: 'Of a block, for those who decide about it: the other versions of its API at which it does not hold'}
        other_versions:
          type: array
          description: On request, what its holder has at the other versions of its API
          items:
            type: object
            required: [id, api, state]
            properties:
              id: {type: string}
              api: {type: string}
              state: {type: string, enum: [requested, declined, active, blocked]}
              later: {type: boolean, description: That version stems from this one}
        generation: {type: integer, format: int64, description: 'The version number in the ETag. Send it as `If-Match` to decide about the version that you have seen'}
        created_at: {type: integer, format: int64}
        updated_at: {type: integer, format: int64}
        seq: {type: integer, format: int64}
        head: {type: integer, format: int64}
        receipt: {type: array, items: {$ref: 'revocations.yaml#/components/schemas/Confirmation'}}
        complete: {type: boolean}
        warnings: {type: array, items: {type: string}, description: 'Not in lists. What to ask for if a plain token is not for the API, and after a change the versions that it has not reached, and the keys at other servers that are not ready for it'}

    Requester:
      type: object
      description: Who has asked for the subscription, or else the application's owner
      properties:
        username: {type: string}
        name: {type: string}
        email: {type: string}
        email_verified: {type: boolean}
        client_id: {type: string, description: If a program has asked}

    SubscriptionList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Subscription'}}
        next_cursor: {type: string}

    SubscriptionMembers:
      type: object
      additionalProperties: false
      properties:
        api: {type: string, description: Required}
        application: {type: string, description: 'The ID of an application of the tenant, or of one that is shared with it'}
        application_name: {type: string, description: 'Instead of `application`: a name that exactly one application of the tenant has. Letter case counts only if several have it'}
        client_id: {type: string, description: Instead of an application}
        key_manager: {type: string, description: Of the client. The default is the built-in one}
        state: {type: string, enum: [requested, active, blocked], description: 'The default is active. A block that names neither a key type nor scopes grants nothing once it is lifted'}
        key_type: {type: string, enum: [PRODUCTION, SANDBOX], description: 'The default is `PRODUCTION`, which covers sandbox keys too'}
        plan: {type: string, description: "One of the API's plans. Without it, the subscription follows the API's default"}
        scopes: {type: array, maxItems: 1000, items: {type: string}, description: "Some of the API's scopes. The default is `all_scopes`"}
        all_scopes: {type: boolean, description: 'Instead of `scopes`: all that the API has now and are not `assigned_only`'}
        except_versions: {type: array, items: {type: string}, description: 'Other versions of the API that a block, or its end, does not reach'}

    SubscriptionApproval:
      type: object
      additionalProperties: false
      properties:
        key_type: {type: string, enum: [PRODUCTION, SANDBOX], description: 'With `SANDBOX`, a request for production stays open as `production_requested`'}
        scopes: {type: array, maxItems: 1000, items: {type: string}, description: Only these of the scopes that it asks for}
        plan: {type: string, description: "One of the API's plans, or an empty string to follow its default"}

    SubscriptionDecision:
      type: object
      additionalProperties: false
      properties:
        state: {type: string, enum: [declined, active, blocked], description: '`declined` turns down what was asked for, and leaves what is granted. `active` is for programs that keep a desired state: it lifts a block and, if nothing is granted, grants the named terms, or else those of the request'}
        reason: {type: string, maxLength: 2000, description: "With `declined`: a text for the application's developer"}
        key_type: {type: string, enum: [PRODUCTION, SANDBOX], description: '`PRODUCTION` covers sandbox keys too'}
        plan: {$ref: '#/components/schemas/SubscriptionApproval/properties/plan'}
        scopes: {type: array, maxItems: 1000, items: {type: string}, description: "Some of the API's scopes, in place of its present ones"}
        all_scopes: {$ref: '#/components/schemas/SubscriptionMembers/properties/all_scopes'}
        except_versions: {$ref: '#/components/schemas/SubscriptionMembers/properties/except_versions'}

