# The audit log.

# Headers and errors for the operations below. OpenAPI has no $ref to a set of them, so each file has its own.
x-headers:
  request-id: &request-id
    X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
  index: &index
    X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
    Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
    X-Keyraft-Applied-Index: {$ref: 'common.yaml#/components/headers/AppliedIndex'}
x-errors:
  read-problems: &read-problems
    '400': {$ref: 'common.yaml#/components/responses/P400'}
    '401': {$ref: 'common.yaml#/components/responses/P401'}
    '403': {$ref: 'common.yaml#/components/responses/P403'}
    '404': {$ref: 'common.yaml#/components/responses/P404'}
    '500': {$ref: 'common.yaml#/components/responses/P500'}
    '503': {$ref: 'common.yaml#/components/responses/P503'}
paths:
  /admin/v1/audit:
    get:
      operationId: listAudit
      tags: [Audit]
      summary: List audit log entries, newest first
      description: |-
        Under `/t/{tenant}`, returns the log of that tenant. At the root, returns the log of the cluster and of the
        tenant `default`. One request reads about 20,000 rows at most, so a page may be short or empty. Continue with
        `next_cursor`.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - {name: since, in: query, description: 'Earliest time, in seconds since 1970 or in RFC 3339 format', schema: {type: string}}
        - {name: until, in: query, description: 'Latest time, in the same format as `since`', schema: {type: string}}
        - {name: actor, in: query, description: Any part of `actor` or `actor_name`, schema: {type: string}}
        - {name: hide_logins, in: query, description: Leaves out accepted and refused sign-ins, schema: {type: boolean}}
        - {name: action, in: query, description: The row's `action` or `change`, schema: {type: string}}
        - {name: kind, in: query, schema: {type: string}}
        - {name: target, in: query, description: "The target's ID or name, or the name of the user, application or client that it belongs to", schema: {type: string}}
        - {name: search, in: query, description: 'Any part of what `target` may be. All filters ignore letter case', schema: {type: string}}
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AuditList'}
        <<: *read-problems
  /admin/v1/audit/export:
    get:
      operationId: exportAudit
      tags: [Audit]
      summary: Export all or matching audit log entries, oldest first, one per line
      description: |-
        `hash` is the SHA-256 of the line without that field. `prev` is the hash of the previous row.
        `keyraft audit verify` needs the whole log, because filtered rows do not form a hash chain.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - {name: since, in: query, description: 'Earliest time, in seconds since 1970 or in RFC 3339 format', schema: {type: string}}
        - {name: until, in: query, description: 'Latest time, in the same format as `since`', schema: {type: string}}
        - {name: actor, in: query, description: Any part of `actor` or `actor_name`, schema: {type: string}}
        - {name: hide_logins, in: query, description: Leaves out accepted and refused sign-ins, schema: {type: boolean}}
        - {name: action, in: query, description: The row's `action` or `change`, schema: {type: string}}
        - {name: kind, in: query, schema: {type: string}}
        - {name: target, in: query, description: "The target's ID or name, or the name of the user, application or client that it belongs to", schema: {type: string}}
        - {name: search, in: query, description: 'Any part of what `target` may be. All filters ignore letter case', schema: {type: string}}
      responses:
        '200':
          description: JSON objects, one per line
          headers: *request-id
          content:
            application/x-ndjson:
              schema: {type: string}
        <<: *read-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /admin/v1/audit/feed:
    get:
      operationId: readAuditFeed
      tags: [Audit]
      summary: Follow a tenant's audit log from a position, oldest first
      description: Send each response's `position` as the next `after`, to any node.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters: &audit-feed-parameters
        - {name: after, in: query, description: '`start` (the default), `now`, or a position from this feed', schema: {type: string}}
        - {name: wait, in: query, description: 'How long to wait if there is no row yet, such as `30s`. The default is 0, and a node waits a minute at most', schema: {type: string}}
        - $ref: 'common.yaml#/components/parameters/Limit'
        - {name: since, in: query, description: 'Earliest time, in seconds since 1970 or in RFC 3339 format', schema: {type: string}}
        - {name: until, in: query, description: 'Latest time, in the same format as `since`', schema: {type: string}}
        - {name: actor, in: query, description: Any part of `actor` or `actor_name`, schema: {type: string}}
        - {name: hide_logins, in: query, description: Leaves out accepted and refused sign-ins, schema: {type: boolean}}
        - {name: action, in: query, description: The row's `action` or `change`, schema: {type: string}}
        - {name: kind, in: query, schema: {type: string}}
        - {name: target, in: query, description: "The target's ID or name, or the name of the user, application or client that it belongs to", schema: {type: string}}
        - {name: search, in: query, description: 'Any part of what `target` may be. All filters ignore letter case', schema: {type: string}}
      responses: &audit-feed-responses
        '200':
          description: The rows after the position, if any
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AuditFeed'}
        <<: *read-problems
        '410':
          description: '`position_expired`: rows after the position are past their retention. `position_unknown`: it belongs to another log'
          headers: *request-id
          content:
            application/problem+json:
              schema: {$ref: 'common.yaml#/components/schemas/Problem'}
  /admin/v1/cluster/audit/feed:
    get:
      operationId: readClusterAuditFeed
      tags: [Audit]
      summary: Follow the audit logs of all tenants from a position, oldest first
      description: Works like `/admin/v1/audit/feed`, with positions of its own.
      security: [{adminToken: []}]
      parameters: *audit-feed-parameters
      responses: *audit-feed-responses
components:
  schemas:
    AuditFeed:
      type: object
      required: [items, position, more, missed]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/AuditEntry'}}
        position: {type: string, description: The `after` of the next request}
        more: {type: boolean, description: The end has not been reached yet}
        missed: {type: integer, description: 'Rows up to `position` that were deleted with their tenant, or expired, before they were read'}
    AuditEntry:
      type: object
      required: [position, tenant, row]
      properties:
        position: {type: string, description: The `after` with which to continue after this row}
        tenant: {type: string, description: The tenant whose log holds the row}
        row: {$ref: '#/components/schemas/AuditRow'}
    AuditList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/AuditRow'}}
        next_cursor: {type: string}
    AuditRow:
      type: object
      required: [seq, time, prev, actor, action, kind, hash]
      properties:
        seq: {type: integer, minimum: 1, description: Position in the log. The numbers have no gaps}
        time: {type: number, description: The cluster's time in seconds since 1970}
        prev: {type: string, description: '`hash` of the previous row'}
        tenant: {type: string}
        actor: {type: string}
        actor_name: {type: string, description: Name of the admin token or the client that `actor` names by its ID}
        actor_id: {type: string, description: ID of the user who acted}
        client: {type: string, description: The client through which the user acted}
        user: {type: string, description: Name of the user whom the affected object belongs to}
        address: {type: string, description: Source address of the request}
        request: {type: string, description: X-Request-Id of the request}
        action: {type: string}
        change: {type: string, description: '`create`, `update` or `delete`, if `action` is a closer word such as `approve` or `purge`'}
        message: {type: string, description: What the caller has sent in the header X-Keyraft-Message}
        kind: {type: string, description: Kind of the affected object}
        target: {type: string, description: Name or ID of the affected object}
        target_name: {type: string, description: 'Name of the affected object if `target` is its ID, or else its title or display name'}
        count: {type: integer, description: Number of events that this row stands for}
        about:
          type: object
          description: The parties to a change of an application, a key or a subscription
          properties:
            api: {type: string}
            subscription: {type: string, description: Its ID}
            client_id: {type: string, description: Of a subscriber that is no application}
            application: {type: string, description: Its ID}
            application_name: {type: string}
            shared_by: {type: string, description: "The application's tenant, if that is another. Its name and owner are then left out"}
            owner: {type: string, description: "The name of the application's owner, or `client ID`"}
            owner_id: {type: string, description: 'The ID of the owner, if that is a user'}
        before: {type: object, additionalProperties: true, description: The old values of the changed fields}
        after: {type: object, additionalProperties: true, description: 'The new values of the changed fields. Binary values appear as length and fingerprint, and secrets appear as `set`'}
        hash: {type: string, pattern: '^[0-9a-f]{64}$'}
