# The protocol of gateways, and their credentials.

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
  index: &index
    <<: *no-store
    X-Keyraft-Applied-Index: {$ref: 'common.yaml#/components/headers/AppliedIndex'}
x-errors:
  problems: &problems
    '400': {$ref: 'common.yaml#/components/responses/P400'}
    '401': {$ref: 'common.yaml#/components/responses/P401'}
    '403': {$ref: 'common.yaml#/components/responses/P403'}
    '500': {$ref: 'common.yaml#/components/responses/P500'}
    '503': {$ref: 'common.yaml#/components/responses/P503'}
  read-problems: &read-problems
    <<: *problems
    '404': {$ref: 'common.yaml#/components/responses/P404'}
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
paths:
  /gateway/v1/feed:
    get:
      operationId: followFeed
      tags: [Gateway]
      summary: Follow the revocations of Keyraft's own JWTs
      description: |-
        A service that verifies signatures by itself repeats this request. docs/reference/revocation-feed.md has the rules.
      security: [{gatewayCredential: []}]
      parameters:
        - {name: instance, in: query, required: true, description: The verifier's name on receipts, schema: {type: string, pattern: '^[A-Za-z0-9_.-]{1,64}$'}}
        - {name: process, in: query, required: true, description: A random ID for this copy of the data, schema: {type: string, pattern: '^[A-Za-z0-9_.-]{16,64}$'}}
        - {name: kinds, in: query, required: true, description: 'The kinds of revocation that it enforces, separated by commas', schema: {type: string}}
        - {name: bound_ms, in: query, required: true, description: The age of its data at which it refuses all tokens, schema: {type: integer, minimum: 1000, maximum: 86400000}}
        - {name: linger_ms, in: query, description: 'For how many milliseconds an open connection outlives its check, or `unbounded`', schema: {type: string}}
        - {name: cursor, in: query, description: 'That of the last response, which it confirms. Without it, the snapshot begins', schema: {type: string}}
      responses:
        '200':
          description: The next page
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/FeedPage'}
        '400': {$ref: 'common.yaml#/components/responses/P400'}
        '401': {$ref: 'common.yaml#/components/responses/P401'}
        '409': {$ref: 'common.yaml#/components/responses/P409'}
        '429': {$ref: 'common.yaml#/components/responses/P429'}
        '500': {$ref: 'common.yaml#/components/responses/P500'}
        '503': {$ref: 'common.yaml#/components/responses/P503'}
    delete:
      operationId: leaveFeed
      tags: [Gateway]
      summary: Tell the cluster that a verifier has stopped accepting tokens
      security: [{gatewayCredential: []}]
      parameters:
        - {name: instance, in: query, required: true, description: The verifier's name on receipts, schema: {type: string, pattern: '^[A-Za-z0-9_.-]{1,64}$'}}
        - {name: process, in: query, required: true, description: A random ID for this copy of the data, schema: {type: string, pattern: '^[A-Za-z0-9_.-]{16,64}$'}}
      responses:
        '204':
          description: The process has signed off
          headers: *no-store
        '400': {$ref: 'common.yaml#/components/responses/P400'}
        '401': {$ref: 'common.yaml#/components/responses/P401'}
        '429': {$ref: 'common.yaml#/components/responses/P429'}
        '500': {$ref: 'common.yaml#/components/responses/P500'}
        '503': {$ref: 'common.yaml#/components/responses/P503'}
  /gateway/v1/feed/former:
    post:
      operationId: rewriteFormerToken
      tags: [Gateway]
      summary: Get the claims of a former server's access token in Keyraft's form
      description: |-
        A verifier checks the result like a token whose signature it has verified. docs/reference/revocation-feed.md has the rules.
      security: [{gatewayCredential: []}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [token]
              properties:
                token: {type: string}
      responses:
        '200':
          description: The header and claims, or an empty object if the token is not active
          headers: *no-store
          content:
            application/json:
              schema:
                type: object
                properties:
                  header: {type: object, additionalProperties: {type: string}}
                  claims: {type: object, additionalProperties: true}
        '400': {$ref: 'common.yaml#/components/responses/P400'}
        '401': {$ref: 'common.yaml#/components/responses/P401'}
        '429': {$ref: 'common.yaml#/components/responses/P429'}
        '500': {$ref: 'common.yaml#/components/responses/P500'}
        '503': {$ref: 'common.yaml#/components/responses/P503'}
  /gateway/v1/revocations:
    get:
      operationId: pollRevocations
      tags: [Gateway]
      summary: Poll for revocations and changes of signing keys
      description: |-
        A poll with `since` acknowledges all events up to that position. Receipts are based on these acknowledgements.
        The first poll of a process records it in the cluster, and it must accept no token before a poll has succeeded.
        If the node cannot serve that position, it returns 409 or 410 with an error code, never an empty list. Send
        `Accept: application/x-protobuf` for the compact format.
      security: [{gatewayCredential: []}]
      parameters:
        - $ref: '#/components/parameters/Since'
        - {name: confirmed, in: query, description: 'Acknowledges only the events up to this position, which is at most `since`. Send it while later events are not yet saved, or their streams have not yet stopped', schema: {type: integer, format: int64, minimum: 0}}
        - $ref: '#/components/parameters/Epoch'
        - $ref: '#/components/parameters/PositionHash'
        - $ref: '#/components/parameters/Wait'
        - $ref: '#/components/parameters/Instance'
        - $ref: '#/components/parameters/Kinds'
        - $ref: '#/components/parameters/Also'
        - $ref: '#/components/parameters/FailMode'
        - $ref: '#/components/parameters/Bound'
        - $ref: '#/components/parameters/CredentialsFor'
        - $ref: '#/components/parameters/Backends'
        - $ref: '#/components/parameters/UnreportedSince'
        - $ref: '#/components/parameters/Process'
        - $ref: '#/components/parameters/Start'
        - {name: X-Keyraft-Kinds, in: header, description: 'The kinds of revocation that the gateway enforces, separated by commas. The default is `kinds`, or else all', schema: {type: string}}
      responses:
        '200':
          description: The events after `since`. The server waits up to `wait` for new events
          headers:
            X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
            X-Keyraft-Also: {$ref: '#/components/headers/Also'}
            X-Keyraft-Age-Ms: {$ref: '#/components/headers/Age'}
            X-Keyraft-Spread-Ms: {$ref: '#/components/headers/Spread'}
            Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Delta'}
            application/x-protobuf:
              schema: {type: string, format: binary, description: The Delta message from internal/gateway/wire/delta.proto}
        <<: *problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
        '410': {$ref: '#/components/responses/P410'}
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /gateway/v1/events:
    get:
      operationId: pollEvents
      tags: [Gateway]
      summary: Read the full event log
      description: |-
        This request does not acknowledge any events.
      security: [{gatewayCredential: []}]
      parameters:
        - $ref: '#/components/parameters/Since'
        - $ref: '#/components/parameters/Epoch'
        - $ref: '#/components/parameters/PositionHash'
        - $ref: '#/components/parameters/Wait'
        - $ref: '#/components/parameters/Instance'
        - $ref: '#/components/parameters/Kinds'
        - $ref: '#/components/parameters/Also'
        - $ref: '#/components/parameters/FailMode'
        - $ref: '#/components/parameters/Bound'
        - $ref: '#/components/parameters/CredentialsFor'
        - $ref: '#/components/parameters/Backends'
        - $ref: '#/components/parameters/UnreportedSince'
      responses:
        '200':
          description: The events after `since`. The server waits up to `wait` for new events
          headers:
            X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
            X-Keyraft-Also: {$ref: '#/components/headers/Also'}
            X-Keyraft-Age-Ms: {$ref: '#/components/headers/Age'}
            X-Keyraft-Spread-Ms: {$ref: '#/components/headers/Spread'}
            Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Delta'}
            application/x-protobuf:
              schema: {type: string, format: binary, description: The Delta message from internal/gateway/wire/delta.proto}
        <<: *problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
        '410': {$ref: '#/components/responses/P410'}
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /gateway/v1/revocations/snapshot:
    get:
      operationId: revocationSnapshot
      tags: [Gateway]
      summary: Download all active revocations as one stream
      description: |-
        The stream is one zstd frame, sorted by seq, and ends with a count and a SHA-256 checksum.
        `internal/gateway/wire/snapshot.go` describes the format. With `Accept: application/json`, it is one poll response.
        With `Cache-Control: max-stale`, the stream may be up to a minute old; polls from its position bring the rest.
      security: [{gatewayCredential: []}]
      parameters:
        - $ref: '#/components/parameters/Also'
      responses:
        '200':
          description: The stream
          headers:
            X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
            X-Keyraft-Also: {$ref: '#/components/headers/Also'}
            X-Keyraft-Clock: {$ref: '#/components/headers/Clock'}
            X-Keyraft-Hash: {description: The hash of the snapshot's position, schema: {type: string}}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Delta'}
            application/vnd.keyraft.revocations:
              schema: {type: string, format: binary}
        <<: *problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /gateway/v1/jwks:
    get:
      operationId: gatewayKeys
      tags: [Gateway]
      summary: List the issuers and public keys that a gateway needs to validate tokens
      security: [{gatewayCredential: []}]
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GatewayKeys'}
        '400': {$ref: 'common.yaml#/components/responses/P400'}
        '401': {$ref: 'common.yaml#/components/responses/P401'}
        '500': {$ref: 'common.yaml#/components/responses/P500'}
        '503': {$ref: 'common.yaml#/components/responses/P503'}
  /gateway/v1/instances:
    delete:
      operationId: gatewayDeregister
      tags: [Gateway]
      summary: Tell the cluster that a gateway process has stopped
      description: |-
        Revocation receipts no longer wait for the process. Call this only after it has stopped accepting tokens. A
        process that sends `X-Keyraft-Start` can sign off even after its credential was deleted.
      security: [{gatewayCredential: []}]
      parameters:
        - {name: instance, in: query, required: true, description: The name that the process used in its polls, schema: {type: string, minLength: 1, maxLength: 64}}
        - $ref: '#/components/parameters/Process'
        - $ref: '#/components/parameters/Start'
      responses:
        '204':
          description: The process has signed off
          headers: *no-store
        '400': {$ref: 'common.yaml#/components/responses/P400'}
        '401': {$ref: 'common.yaml#/components/responses/P401'}
        '500': {$ref: 'common.yaml#/components/responses/P500'}
        '503': {$ref: 'common.yaml#/components/responses/P503'}
  /gateway/v1/members:
    get:
      operationId: gatewayMembers
      tags: [Gateway]
      summary: List the nodes that a gateway can poll
      security: [{gatewayCredential: []}]
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GatewayMembers'}
        '400': {$ref: 'common.yaml#/components/responses/P400'}
        '401': {$ref: 'common.yaml#/components/responses/P401'}
        '500': {$ref: 'common.yaml#/components/responses/P500'}
        '503': {$ref: 'common.yaml#/components/responses/P503'}
  /gateway/v1/key-managers:
    get:
      operationId: gatewayKeyManagers
      tags: [Gateway]
      summary: List each tenant's built-in key manager, then the third-party key managers
      description: |-
        The response has the settings for validating tokens, but no management settings.
      security: [{gatewayCredential: []}]
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GatewayKeyManagers'}
        <<: *problems
  /gateway/v1/apis:
    get:
      operationId: gatewayAPIs
      tags: [Gateway]
      summary: List registered APIs
      description: |-
        A gateway that polls events with `also=manager,api` does not need to request the lists of APIs and key managers.
      security: [{gatewayCredential: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Cursor'
      responses:
        '200':
          description: The list
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GatewayAPIs'}
        <<: *problems
  /gateway/v1/introspect:
    post:
      operationId: gatewayIntrospect
      tags: [Gateway]
      summary: Introspect a token at a third-party key manager
      description: |-
        Use this for tokens that only their issuer can read. The node calls the issuer with the key manager's
        credential, which gateways do not have. The response uses the same field names as for Keyraft's own tokens (RFC
        7662 §2.2).
      security: [{gatewayCredential: []}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema: {$ref: '#/components/schemas/GatewayIntrospection'}
      responses:
        '200':
          description: The introspection result from the key manager
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ForeignToken'}
        <<: *body-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
        '502': {$ref: 'common.yaml#/components/responses/P502'}
  /gateway/v1/names:
    post:
      operationId: gatewayGetNames
      tags: [Gateway]
      summary: Get the names of a caller, for the backend's JWT in WSO2's form
      description: Tenants without `wso2_compatibility` return 404. What is unknown is left out.
      security: [{gatewayCredential: []}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [tenant]
              properties:
                tenant: {type: string}
                user: {type: string, description: The subject of a user's token}
                holder: {type: string, description: 'The application, as in `app/ID`'}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema:
                type: object
                properties:
                  user: {type: string}
                  application: {type: string}
                  owner: {type: string, description: The user name of the application's owner}
                  attributes: {type: object, additionalProperties: {type: string}}
        <<: *body-problems
  /gateway/v1/counts:
    post:
      operationId: gatewayExchangeCounts
      tags: [Gateway]
      summary: Report calls, and get the totals of all gateways
      description: |-
        The cluster adds each numbered report once. It skips items that are malformed, or are of an unknown API or of a tenant
        that the gateway does not serve.
      security: [{gatewayCredential: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/GatewayCountReport'}
      responses:
        '200':
          description: The totals
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GatewayTotals'}
        <<: *problems
        '413': {$ref: 'common.yaml#/components/responses/P413'}
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /gateway/v1/usage:
    post:
      operationId: gatewayReportUsage
      tags: [Gateway]
      summary: Report when API keys were last accepted
      description: Unknown API keys, and those of tenants that the gateway does not serve, are skipped.
      security: [{gatewayCredential: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/GatewayUsage'}
      responses:
        '204':
          description: Noted
          headers: *request-id
        <<: *problems
        '413': {$ref: 'common.yaml#/components/responses/P413'}
        '415': {$ref: 'common.yaml#/components/responses/P415'}
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /gateway/v1/refusals:
    post:
      operationId: gatewayReportRefusals
      tags: [Gateway]
      summary: Report refused requests, so that administrators find them by their IDs
      description: |-
        The node keeps them in its memory under the name of the caller's credential, and needs no leader for that. A
        refusal can belong only to a tenant that the gateway serves.
      security: [{gatewayCredential: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/GatewayRefusals'}
      responses:
        '204':
          description: Noted
          headers: *request-id
        <<: *problems
        '413': {$ref: 'common.yaml#/components/responses/P413'}
        '415': {$ref: 'common.yaml#/components/responses/P415'}
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /gateway/v1/key-managers/refresh:
    post:
      operationId: gatewayRefreshKeys
      tags: [Gateway]
      summary: Reload a third-party key manager's keys after a token that they do not verify
      description: |-
        The leader fetches the keys at most once every 30 seconds, across all callers. The response is an event with the
        current state of the key manager, even if its keys did not change.
      security: [{gatewayCredential: []}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema: {$ref: '#/components/schemas/GatewayRefresh'}
      responses:
        '200':
          description: The key manager as one event
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Delta'}
        <<: *body-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /admin/v1/gateways:
    post:
      operationId: createGateway
      tags: [Gateways]
      summary: Register a gateway
      description: |-
        The credential and the gossip key are shown only once.
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/GatewayRequest'}
      responses:
        '201':
          description: Registered
          headers: *location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GatewayCredential'}
        <<: *create-problems
    get:
      operationId: listGateways
      tags: [Gateways]
      summary: List gateway processes and their positions in the event log
      description: |-
        A registered gateway that has not been seen is listed with ages of -1.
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
              schema: {$ref: '#/components/schemas/GatewayList'}
        <<: *read-problems
  /admin/v1/gateways/{id}:
    get:
      operationId: getGateway
      tags: [Gateways]
      summary: Read a gateway's registration, by its ID or name
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '200':
          description: The gateway, without its secrets
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GatewayCredential'}
        <<: *read-problems
    patch:
      operationId: patchGateway
      tags: [Gateways]
      summary: Replace a gateway's credential
      description: |-
        The old one stops working at once. To avoid an interruption, register a second gateway instead.
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/GatewayPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/GatewayPatch'}
      responses:
        '200':
          description: Replaced
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GatewayCredential'}
        <<: *update-problems
    delete:
      operationId: deleteGateway
      tags: [Gateways]
      summary: Revoke a gateway's credential
      description: |-
        Identify the gateway by its ID or name. Its processes close and sign off when they next reach a node. Until
        then, receipts wait for them.
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *action-problems
  /admin/v1/gateways/{id}/instances/{instance}:
    delete:
      operationId: writeOffGatewayInstance
      tags: [Gateways]
      summary: Write off a dead gateway process
      description: |-
        Receipts no longer wait for the processes with this name, unless they poll again. Identify the gateway by its
        ID or name, even if it was deleted.
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - {name: instance, in: path, required: true, description: 'The name of the process, or `*` for all. Of several with one name, the one that polled last is spared', schema: {type: string}}
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '204':
          description: Written off
          headers: *no-store
        <<: *action-problems
components:
  parameters:
    Since: {name: since, in: query, required: true, description: Position up to which the gateway has all events. Begin with the head of the snapshot, schema: {type: integer, format: int64, minimum: 0}}
    Epoch: {name: epoch, in: query, description: The epoch that `since` belongs to. Send it as soon as it is known, schema: {type: integer, format: int64, minimum: 0}}
    Wait: {name: wait, in: query, description: 'How long to wait for new events, in seconds or as a duration such as `30s`. The maximum is one minute', schema: {type: string}}
    Instance: {name: instance, in: query, description: Name of this gateway process in receipts, schema: {type: string, pattern: '^[A-Za-z0-9_.-]{0,64}$'}}
    Kinds: {name: kinds, in: query, description: Comma-separated event kinds to return. A poll confirms no revocation of another kind, schema: {type: string}}
    Also: {name: also, in: query, description: 'Additional event kinds to return: `manager,api` for key managers and APIs, `apikey_hash` for API keys, and `subscriber,subscription` for who may call them. The response header `X-Keyraft-Also` lists the included kinds', schema: {type: string}}
    PositionHash: {name: hash, in: query, description: 'The hash that came with the position `since`. If the cluster has another history, the response is 409 `diverged`', schema: {type: string}}
    Process: {name: X-Keyraft-Process, in: header, description: 'A random ID that tells this process from others with its name. After it has signed off, its polls get 409 `signed_off`', schema: {type: string, maxLength: 64}}
    Start: {name: X-Keyraft-Start, in: header, description: 'Counts the starts of a process that keeps its ID across restarts. That ID must then be a secret of at least 20 characters', schema: {type: integer, minimum: 1}}
    FailMode: {name: X-Keyraft-Fail-Mode, in: header, description: 'How the gateway behaves when its revocation data is stale. If omitted, receipts assume `open`', schema: {type: string, enum: [closed, open]}}
    Bound: {name: X-Keyraft-Bound-Ms, in: header, description: "Age of the gateway's head, in milliseconds, at which its fail mode applies", schema: {type: integer, minimum: 1}}
    UnreportedSince: {name: X-Keyraft-Unreported-Since, in: header, description: 'The Unix time since which the gateway has fallen behind with its counts. Statements say so', schema: {type: integer, format: int64}}
    CredentialsFor: {name: X-Keyraft-Credentials-For, in: header, description: 'The backends to which the gateway gives a credential, separated by spaces: names of APIs in percent-encoding, URLs, or `*`', schema: {type: string, maxLength: 2048}}
    Backends: {name: X-Keyraft-Backends, in: header, description: 'What its reverse proxy serves, separated by spaces: patterns of backends, names of APIs in percent-encoding, or `*`', schema: {type: string, maxLength: 2048}}
  headers:
    Also: {description: The event kinds from `also` that this response includes, schema: {type: string}}
    Age: {description: 'Milliseconds since the leader last confirmed the data of this node, at the time when the request arrived. Add it to the age of your own data', schema: {type: string, pattern: '^[0-9]+$'}}
    Spread: {description: 'Sent by a node with 100 or more gateways. If you lose this node, wait for a random time of up to this many milliseconds before you connect to another node', schema: {type: string, pattern: '^[0-9]+$'}}
    Clock: {required: true, description: The cluster's time in seconds since 1970. Revocations that expired by this time may be omitted, schema: {type: string, pattern: '^[0-9]+$'}}
  responses:
    P410: {description: '`compacted`: the log no longer has all events after `since`. Load the snapshot', headers: {X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}}, content: {application/problem+json: {schema: {$ref: 'common.yaml#/components/schemas/Problem'}}}}
  schemas:
    Event:
      type: object
      required: [seq, tenant, issuer, kind, target, issued_before, expires_at]
      properties:
        seq: {type: integer, format: int64, minimum: 1}
        tenant: {type: string}
        issuer: {type: string, description: 'An external key manager''s issuer, or the tenant''s own with its former_issuers. Snapshots leave the tenant''s own empty'}
        kind: {type: string, enum: [token, grant, root, client, subject, session, application, apikey, keymanager, key, keys, tenant, manager, api, apikey_hash, subscriber, subscription]}
        target: {type: string}
        issued_before: {type: integer, format: int64, description: '0 means not set'}
        expires_at: {type: integer, format: int64, description: '0 means that the event applies until it is replaced'}
        data: {nullable: true, description: 'For `keys`, `manager` and `api` events, the current entry of GatewayKeys, GatewayKeyManagers or GatewayAPIs. It is null if that is gone'}
    Delta:
      type: object
      required: [epoch, head, truncated, cluster, items]
      properties:
        epoch: {type: integer, format: int64}
        head: {type: integer, format: int64}
        truncated: {type: boolean, description: More events are available. Poll again with the seq of the last item}
        hash: {type: string, description: Send it with the next poll}
        cluster: {type: string}
        items: {type: array, items: {$ref: '#/components/schemas/Event'}}
    FeedPage:
      type: object
      required: [cursor, revocations]
      properties:
        cursor: {type: string}
        revocations:
          type: array
          items:
            type: object
            required: [seq, tenant, kind, target]
            properties:
              seq: {type: integer, format: int64}
              tenant: {type: string}
              kind: {type: string}
              target: {type: string}
              issued_before: {type: integer, format: int64}
              expires_at: {type: integer, format: int64}
        issuers:
          type: object
          description: All trusted issuers, by their `iss`. Omitted if they have not changed
          additionalProperties:
            type: object
            required: [tenant, keys, jwks]
            properties:
              tenant: {type: string}
              keys: {type: array, items: {type: string}, description: The IDs of the keys}
              former_until: {type: integer, format: int64, description: Until when the tokens of the issuer's former server count}
              jwks: {$ref: 'keys.yaml#/components/schemas/JWKSet'}
        min_exp: {type: integer, format: int64, description: Tokens with a lower `exp` must be refused}
        fresh_ms: {type: integer, format: int64, description: For how long after the request was sent the data is fresh. Omitted if more pages follow}
    GatewayKeys:
      type: object
      required: [cluster, epoch, head, issuers]
      properties:
        cluster: {type: string}
        epoch: {type: integer, format: int64}
        head: {type: integer, format: int64}
        covers: {type: string, description: 'The tenants of the credential, separated by spaces, or * for all'}
        issuers:
          type: array
          items:
            type: object
            required: [tenant, issuer, former_issuers, jwks]
            properties:
              tenant: {type: string}
              issuer: {type: string}
              former_issuers: {type: array, items: {type: string}, description: 'Earlier names of the issuer, which use the same keys'}
              disabled: {type: boolean, description: 'The built-in key manager is disabled, so its tokens must be refused'}
              outage_bound: {$ref: 'tenants.yaml#/components/schemas/TenantSettingsNow/properties/outage_bound'}
              wso2_compatibility: {type: boolean, description: The tenant's setting}
              default_audience: {type: string, description: "The tenant's audience for tokens whose client names none. If omitted, such tokens have the issuer as their audience"}
              former_keys: {type: object, description: 'The JWK set of the server that had the issuer before. Ask a node about a token that such a key has signed'}
              former_keys_until: {$ref: 'tenants.yaml#/components/schemas/TenantSettingsNow/properties/former_keys_until'}
              jwks: {$ref: 'keys.yaml#/components/schemas/JWKSet'}
    GatewayMembers:
      type: object
      required: [cluster, items]
      properties:
        cluster: {type: string}
        region: {type: string, description: The region of the node that answers}
        items:
          type: array
          items:
            type: object
            required: [id, api_addr, gossip_addr, voter]
            properties:
              id: {type: string}
              api_addr: {type: string}
              gossip_addr: {type: string, description: The node's address in the gateway gossip pool}
              voter: {type: boolean}
              region: {type: string}
    GatewayKeyManagers:
      type: object
      required: [epoch, head, items]
      properties:
        epoch: {type: integer, format: int64}
        head: {type: integer, format: int64}
        items:
          type: array
          items:
            type: object
            required: [tenant, name, type, issuer, former_issuers, enabled]
            properties:
              tenant: {type: string}
              name: {type: string}
              type: {type: string}
              issuer: {type: string}
              former_issuers: {type: array, items: {type: string}}
              enabled: {type: boolean}
              id: {type: integer, format: int64, description: A key manager that is recreated with the same name gets a new ID}
              global: {type: boolean}
              issuers: {type: array, items: {type: string}, description: The exact iss values of the key manager's tokens}
              jwks: {type: object, description: The public keys of a third-party key manager}
              pinned: {type: boolean, description: 'The keys have no kid, so any of them may have signed a token'}
              client_claims: {type: array, maxItems: 16, items: {type: string}}
              user_claims: {type: array, maxItems: 16, items: {type: string}}
              subject_claim: {type: string}
              scope_claims: {type: array, maxItems: 16, items: {type: string}}
              user_marks: {type: array, maxItems: 16, items: {type: string}}
              client_marks: {type: array, maxItems: 16, items: {type: string}}
              access_token_marks: {type: array, maxItems: 16, items: {type: string}}
              default_audience: {type: array, maxItems: 16, items: {type: string}}
              fixed_token_lifetime: {type: integer, format: int64, description: Seconds}
              max_token_lifetime: {type: integer, format: int64, description: 'Seconds. Refuse a token that lives longer'}
              claim_mappings: {type: array, items: {$ref: 'key-managers.yaml#/components/schemas/ClaimMapping'}}
              token_handling:
                type: array
                items:
                  type: object
                  required: [order, kind, value]
                  properties:
                    order: {type: integer}
                    kind: {type: string, enum: [reference, custom]}
                    value: {type: string}
              self_validate_jwt: {type: boolean, description: 'If false, a node validates JWTs by calling the key manager'}
              requires: {type: array, items: {type: string}, description: 'The features without which its tokens must be refused. With `open_to`, no API is open to its clients without naming it'}
              token_type: {type: string, enum: [direct, exchanged, both]}
              own_client_id: {type: string, description: Keyraft's client ID at the key manager. A token with this audience is meant for Keyraft.}
    GatewayAPIs:
      type: object
      required: [epoch, head, items]
      properties:
        epoch: {type: integer, format: int64}
        head: {type: integer, format: int64}
        items:
          type: array
          maxItems: 1000
          items:
            type: object
            required: [tenant, name, enabled, key_managers]
            properties:
              tenant: {type: string}
              name: {type: string}
              version: {type: string}
              context: {type: string}
              address: {type: string, description: The URL at which clients call the API}
              created_at: {type: integer, format: int64, description: 'In Unix milliseconds. It tells the usage of the API from that of others of its name'}
              succeeds: {type: string, description: 'Its earlier version, whose 410 may name it. Missing if it is hidden from some developers'}
              hidden_succeeds: {type: string, description: 'Instead of `succeeds` if it is hidden. No 410 names it, but one may name its successors'}
              deprecation:
                type: object
                description: Set if the API is deprecated. Times are seconds since 1970
                required: [since]
                properties:
                  since: {type: integer, format: int64}
                  sunset: {type: integer, format: int64, description: 'From then on, every request but a preflight gets 410'}
                  link: {type: string, description: The URL of its documentation}
              enabled: {type: boolean}
              requires:
                type: array
                items: {type: string}
                description: 'The features without which the API must not be served: `mcp`, `subscription`, `tokens_off`, `scope_sets`, `closed_operations`, `partial_segments`, `users_only`, `claim_headers`, `open_to` and `without_slash`, and in events also `operations_gzip`. Refuse every request if you lack one'
              mcp:
                type: object
                description: The rules of an MCP server
                properties:
                  scopes: {type: array, items: {type: string}, description: Every request needs all of these scopes}
                  rules: {type: array, items: {$ref: 'apis.yaml#/components/schemas/APIOperation'}}
              key_managers: {description: '"all", or a list of names'}
              key_manager_ids: {type: array, items: {type: integer, format: int64}, description: 'IDs of the key managers in `key_managers`, in the same order'}
              subscription:
                type: object
                description: Set if the API admits only some callers
                properties:
                  applications: {type: array, items: {type: string}}
                  roles: {type: array, items: {type: string}}
                  audiences: {type: array, items: {type: string}}
                  roles_head: {type: integer, format: int64}
                  applications_head: {type: integer, format: int64}
                  no_partners: {type: boolean, description: "The API is open, but a partner's application needs a subscription"}
              open_to:
                type: object
                description: The other key managers whose every client may call an open API. If it is missing, they are those that do not require `open_to`
                properties:
                  key_manager_ids: {type: array, items: {type: integer, format: int64}}
              checks_preflights: {type: boolean, description: 'A preflight needs a token, unless its caller gets only the status and the CORS headers of the answer'}
              plans:
                type: object
                properties:
                  offered: {type: array, items: {$ref: 'plans.yaml#/components/schemas/PlanLimits'}}
                  default: {type: string}
                  round: {type: integer, format: int64, description: Of a count that was never reset}
              api_keys:
                type: object
                properties:
                  binding: {type: integer, format: int64, description: A number that each of the API's keys has too}
                  'off': {type: boolean}
                  header: {type: string}
              token:
                type: object
                description: Where the token may be, besides Authorization
                properties:
                  header: {type: string}
                  websocket: {type: boolean}
                  'off': {type: boolean, description: The API accepts no tokens}
              cors:
                type: object
                description: The web pages that may call the API through the reverse proxy
                properties:
                  origins: {type: array, items: {type: string}}
                  cookies: {type: boolean}
              backend:
                type: object
                description: What the backend learns besides the identity
                properties:
                  claims: {type: array, items: {type: string}}
                  jwt: {type: boolean}
                  audience: {type: string, description: Of the JWT in WSO2's form}
                  pass_token: {type: boolean}
                  keep_host: {type: boolean}
                  keep_origin: {type: boolean}
                  encoded_slashes: {type: boolean, description: 'It splits a path at its slashes first, and then decodes each segment once'}
                  hides_caller: {type: boolean, description: "Beside the gateway's credential, it gets no identity headers, address or cookies"}
                  timeout: {type: integer, format: int64, description: Seconds to wait for the headers of an answer. The default is 600}
              audience: {type: array, items: {type: string}}
              operations: {type: array, items: {$ref: '#/components/schemas/GatewayOperation'}}
        next_cursor: {type: string}
    GatewayOperation:
      type: object
      properties:
        method: {$ref: 'apis.yaml#/components/schemas/APIOperation/properties/method'}
        path: {$ref: 'apis.yaml#/components/schemas/APIOperation/properties/path'}
        scopes: {$ref: 'apis.yaml#/components/schemas/APIOperation/properties/scopes'}
        public: {$ref: 'apis.yaml#/components/schemas/APIOperation/properties/public'}
        closed: {$ref: 'apis.yaml#/components/schemas/APIOperation/properties/closed'}
        users_only: {$ref: 'apis.yaml#/components/schemas/APIOperation/properties/users_only'}
        without_slash: {$ref: 'apis.yaml#/components/schemas/APIOperation/properties/without_slash'}
        beyond_budget: {$ref: 'apis.yaml#/components/schemas/APIOperation/properties/beyond_budget'}
        scope_sets: {$ref: 'apis.yaml#/components/schemas/ScopeSets'}
        rate_per_address: {$ref: 'plans.yaml#/components/schemas/PlanRate'}
        no_websocket: {type: boolean, description: A public operation refuses a WebSocket handshake}
    GatewayIntrospection:
      type: object
      required: [tenant, key_manager, token]
      properties:
        tenant: {type: string}
        key_manager: {type: string}
        token: {type: string, format: password}
        head: {type: string, description: 'The last event number that the gateway has applied. A node that lacks it catches up first, or answers 503'}
        has_passed: {type: string, enum: ['true', 'false'], description: 'Whether the gateway has accepted this token before. If so, it does not wait behind unknown tokens'}
    GatewayRefresh:
      type: object
      required: [tenant, key_manager]
      properties:
        tenant: {type: string}
        key_manager: {type: string}
        kid: {type: string, description: 'The key ID of the token, if it has one'}
    ForeignToken:
      type: object
      required: [active]
      properties:
        active: {type: boolean}
        sub: {type: string}
        client_id: {type: string}
        scope: {type: string}
        aud: {type: array, items: {type: string}}
        jti: {type: string, description: The ID that identifies this token in revocations}
        for_user: {type: boolean, description: The token stands for a user}
        reason: {type: string, enum: [malformed, wrong_type], description: Why the token is refused although its server calls it active}
        detail: {type: string, description: The same in words}
        derived_from: {type: array, items: {type: string}, description: 'Further targets by which the token can be revoked, each as `kind:target`. They include the classes of tokens that the gateway protocol describes'}
        iat: {type: integer, format: int64}
        auth_time: {type: integer, format: int64}
        nbf: {type: integer, format: int64}
        exp: {type: integer, format: int64}
        cnf:
          type: object
          properties:
            jkt: {type: string}
            x5t#S256: {type: string}
        claims: {type: object, additionalProperties: true, description: "The issuer's own response, after the claim mappings. Omitted if it exceeds 32 KiB"}
    GatewayUsage:
      type: object
      properties:
        api_keys:
          type: array
          maxItems: 250
          items:
            type: object
            properties:
              tenant: {type: string}
              id: {type: string}
              age_ms: {type: integer, format: int64, minimum: 0, description: The time since the latest use}
      additionalProperties: false
    GatewayRefusals:
      type: object
      properties:
        instance: {type: string, description: The name of the process}
        items:
          type: array
          maxItems: 100
          items:
            type: object
            required: [request_id, status, reason]
            properties:
              request_id: {type: string, description: 'Up to 64 letters, digits, dashes and underscores'}
              age_ms: {type: integer, format: int64, minimum: 0, description: The time since the refusal}
              tenant: {type: string}
              client_id: {type: string, description: Only of an authentic token}
              api_key_id: {type: string}
              api: {type: string}
              method: {type: string}
              path: {type: string}
              remote: {type: string, description: The caller's IP address}
              status: {type: integer, minimum: 400, maximum: 599}
              error: {type: string, description: The OAuth error code}
              reason: {type: string, description: Small letters and underscores}
              cause: {type: string}
      additionalProperties: false
    GatewayRequest:
      type: object
      required: [name]
      properties:
        <<: &gateway-fields
          name: {type: string, minLength: 1, maxLength: 55}
          tenants: {type: array, items: {type: string}, description: Tenants that the gateway serves. Defaults to all}
          certificate_name: {type: string, maxLength: 255, description: Host name or URI in the gateway's client certificate. The gateway then authenticates with the certificate instead of a credential}
          revocations_only: {type: boolean, description: 'It may read only revocations, public keys and the list of nodes, and gets no gossip key'}
        credential: {type: string, format: password, description: 'A credential of your own, with 32 to 200 random characters. By default, the server generates one'}
      additionalProperties: false
    GatewayPatch:
      type: object
      required: [credential]
      properties:
        credential: {type: string, format: password, description: 32 to 200 random characters}
      additionalProperties: false
    GatewayCredential:
      type: object
      required: [id, name]
      properties:
        <<: *gateway-fields
        created_at: {type: integer, format: int64}
        id: {type: string}
        credential: {type: string, format: password, description: Only in the response in which the server has generated it}
        gossip_key: {type: string, format: password, description: Encoded in base64}
    GatewayList:
      type: object
      required: [items]
      properties:
        items:
          type: array
          items:
            type: object
            required: [id, name, instance, tenants, addr, head, head_age_ms, epoch, last_seen_ms, live]
            properties:
              id: {type: string}
              name: {type: string}
              instance: {type: string}
              tenants: {type: array, items: {type: string}}
              certificate_name: {type: string}
              addr: {type: string}
              head: {type: integer, format: int64}
              head_age_ms: {type: integer, format: int64}
              epoch: {type: integer, format: int64}
              last_seen_ms: {type: integer, format: int64}
              live: {type: boolean}
              fail_mode: {type: string, enum: [closed, open]}
              bound_ms: {type: integer, format: int64, description: The age of its data at which the fail mode applies}
              kinds: {type: array, items: {type: string}, description: The kinds of revocation that it enforces}
              revocations_only: {type: boolean}
              linger_ms: {$ref: 'revocations.yaml#/components/schemas/Confirmation/properties/linger_ms'}
              deleted: {type: boolean, description: 'The gateway was deleted, but this process has not signed off'}
              created_at: {type: integer, format: int64}
        next_cursor: {type: string}
    GatewayCount:
      type: object
      description: What one caller has done at an API, with one key type and within one hour.
      required: [tenant, api, hour, figures]
      properties:
        tenant: {type: string}
        api: {type: string}
        caller: {type: string, maxLength: 800, description: 'The holder of a subscription, `owner/` and an owner, `user/` and a hash, or absent for all others'}
        sandbox: {type: boolean}
        hour: {type: integer, format: int64, description: 'Its start, in Unix seconds'}
        figures:
          type: object
          properties:
            accepted: {type: integer, format: int64}
            failed: {type: integer, format: int64, description: 'Accepted calls of this or an earlier report that the gateway could not send'}
            refused: {type: integer, format: int64}
            throttled: {type: integer, format: int64}
            model_tokens: {type: integer, format: int64}
            estimated_tokens: {type: integer, format: int64}
        models: {type: array, items: {$ref: 'plans.yaml#/components/schemas/ModelUsage'}}
        refusals:
          type: array
          description: The latest for each reason, oldest first
          items:
            type: object
            properties:
              reason: {type: string}
              at: {type: integer, format: int64}
        plan: {type: string, description: Under which the following have counted}
        round: {type: integer, format: int64}
        calls: {type: integer, format: int64}
        api_created_at: {type: integer, format: int64, description: The `created_at` of the API that was called}
        usage_plan: {type: string, description: 'The plan under which the calls were admitted, if that is not `plan`'}
        returned: {type: integer, format: int64, description: Calls that have failed and go back to the quota}
        model_tokens: {type: integer, format: int64}
        first_age_us: {type: integer, format: int64, description: 'Of the first of the calls, when the items were collected'}
        mean_tokens: {type: integer, format: int64, description: Of the caller's recent calls to a model}
        holder: {type: string, maxLength: 800, description: "In the count of an owner or of a subscriber's user: the subscriber that has last called, whose own count has the usage"}
    GatewayCountReport:
      type: object
      required: [reporter]
      properties:
        reporter: {type: string, maxLength: 64, description: 'Random, and new for each start of the gateway'}
        number: {type: integer, format: int64, description: 'From 1. Without it and without items, the gateway only asks'}
        oldest: {type: integer, format: int64, description: The number of the oldest report that the gateway could send again}
        age_ms: {type: integer, format: int64, description: Since the items were collected}
        cursor: {type: string, description: Of the last answer}
        items: {type: array, items: {$ref: '#/components/schemas/GatewayCount'}, description: At most 60 KiB}
        flush: {type: boolean, description: The leader logs the counts before it answers. It is for a gateway that stops}
        questions:
          type: array
          description: Counts whose totals the gateway lacks, in a request without a number. At most 60 KiB
          items:
            type: object
            required: [tenant, api, caller, plan, round]
            properties:
              tenant: {type: string}
              api: {type: string}
              caller: {type: string, maxLength: 800}
              sandbox: {type: boolean}
              plan: {type: string}
              round: {type: integer, format: int64}
    GatewayTotal:
      type: object
      required: [tenant, api, round, used]
      properties:
        tenant: {type: string}
        api: {type: string}
        caller: {$ref: '#/components/schemas/GatewayCount/properties/caller'}
        sandbox: {type: boolean}
        plan: {type: string, description: Under which it has last called}
        refuses: {type: boolean, description: A gateway should keep it even if it has not seen the caller}
        round: {type: integer, format: int64}
        used:
          type: object
          properties:
            day: {type: integer, format: int64, description: 'The start of the day whose figures follow, with those of its month'}
            day_calls: {type: integer, format: int64}
            day_tokens: {type: integer, format: int64}
            month_calls: {type: integer, format: int64}
            month_tokens: {type: integer, format: int64}
        rate: {$ref: 'plans.yaml#/components/schemas/PlanRate'}
        full_in_us: {type: integer, format: int64, description: Until the rate's bucket is full again}
        token_rate: {$ref: 'plans.yaml#/components/schemas/PlanTokenRate'}
        tokens_full_in_us: {type: integer, format: int64, description: Until the token rate's bucket is full again}
        mean_tokens: {type: integer, format: int64, description: Of the caller's calls to a model. It is absent before her first charge}
    GatewayTotals:
      type: object
      required: [received, logged, gateways, items, cursor]
      properties:
        received: {type: integer, format: int64, description: The gateway must send its reports after this one again}
        logged: {type: integer, format: int64, description: It can forget its reports up to this one}
        gateways: {type: integer, description: 'How many share its tenants, with itself'}
        partial: {type: boolean, description: "The leader is new, and may still lack other gateways' reports"}
        items: {type: array, items: {$ref: '#/components/schemas/GatewayTotal'}, description: "The report's counts that have a plan, and those that were used up after its cursor, or have changed since and are in use at several gateways"}
        cursor: {type: string}
        more: {type: boolean, description: Further counts follow the cursor}
