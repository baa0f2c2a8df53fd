# Health, metrics and the operation of the cluster.

# Headers and errors for the operations below. OpenAPI has no $ref to a set of them, so each file has its own.
x-headers:
  request-id: &request-id
    X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
  no-store: &no-store
    X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
    Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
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
  action-problems: &action-problems
    <<: *read-problems
    '409': {$ref: 'common.yaml#/components/responses/P409'}
    '422': {$ref: 'common.yaml#/components/responses/P422'}
paths:
  /livez:
    get:
      operationId: livez
      tags: [Operations]
      summary: Check that the process is running
      security: []
      responses:
        '200':
          description: The process is running
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Health'}
        '400': {$ref: 'common.yaml#/components/responses/P400'}
  /readyz:
    get:
      operationId: readyz
      tags: [Operations]
      summary: Check that this node is ready to serve requests
      description: |-
        A 503 response gives the reason. A node that was removed from the cluster has the status `removed`.
      security: []
      parameters:
        - $ref: '#/components/parameters/Require'
        - {name: allow, in: query, description: 'With `outage`, a node that has lost its leader counts as ready while it still serves public keys or a tenant in outage mode. If it has not rejoined since its start, only such a tenant counts', schema: {type: string, enum: [outage]}}
        - $ref: '#/components/parameters/Verbose'
      responses:
        '200':
          description: Ready
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Health'}
        '503':
          description: Not ready. `reason` explains what the node is waiting for
          headers:
            X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
            Retry-After: {$ref: 'common.yaml#/components/headers/RetryAfter'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Health'}
        '400': {$ref: 'common.yaml#/components/responses/P400'}
  /cluster/v1/port:
    get:
      operationId: clusterPort
      tags: [Operations]
      summary: Get this node's cluster address before joining
      description: The caller must identify the cluster's certificate authority (CA). The join token contains the required value.
      security: []
      parameters:
        - {name: ca, in: query, required: true, description: 'SHA-256 of the CA certificate, in hex', schema: {type: string, pattern: '^[0-9a-fA-F]{64}$'}}
      responses:
        '200':
          description: The address
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClusterPort'}
        '400': {$ref: 'common.yaml#/components/responses/P400'}
        '404': {$ref: 'common.yaml#/components/responses/P404'}
  /cluster/v1/peers:
    post:
      operationId: askPeer
      tags: [Operations]
      summary: Ask this node for its state or for a join token, as one of its peers
      description: |-
        Only nodes with the setting `peers` call this. The request and the response are encrypted with the sealing key and the join secret. A node without that setting answers 404.
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/PeerEnvelope'}
      responses:
        '200':
          description: The encrypted answer
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PeerEnvelope'}
        '400': {$ref: 'common.yaml#/components/responses/P400'}
        '401': {$ref: 'common.yaml#/components/responses/P401'}
        '404': {$ref: 'common.yaml#/components/responses/P404'}
        '413': {$ref: 'common.yaml#/components/responses/P413'}
        '415': {$ref: 'common.yaml#/components/responses/P415'}
        '500': {$ref: 'common.yaml#/components/responses/P500'}
        '503': {$ref: 'common.yaml#/components/responses/P503'}
  /metrics:
    get:
      operationId: metrics
      tags: [Operations]
      summary: Get Prometheus metrics
      description: |-
        Metrics are served on `ops_addr`, together with pprof. The API address serves them only with `--dev`.
      security: []
      responses:
        '200':
          description: Text exposition format
          headers: *request-id
          content:
            text/plain:
              schema: {type: string}
        '400': {$ref: 'common.yaml#/components/responses/P400'}
  /admin/v1/cluster/test-mail:
    post:
      operationId: sendTestMail
      tags: [Cluster]
      summary: Send a test mail from this node
      security: [{adminToken: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TestMailRequest'}
      responses:
        '204':
          description: The mail server accepted the mail
          headers: *no-store
        <<: *problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
        '413': {$ref: 'common.yaml#/components/responses/P413'}
        '415': {$ref: 'common.yaml#/components/responses/P415'}
        '502': {description: The mail server did not accept the mail, headers: *request-id, content: {application/problem+json: {schema: {$ref: 'common.yaml#/components/schemas/Problem'}}}}
  /admin/v1/cluster/status:
    get:
      operationId: clusterStatus
      tags: [Cluster]
      summary: Get the status of this node
      description: |-
        Works without a leader.
      security: [{adminToken: []}]
      responses:
        '200':
          description: The node's status
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Status'}
        <<: *read-problems
  /admin/v1/cluster/metrics:
    get:
      operationId: clusterFigures
      tags: [Cluster]
      summary: Stream live cluster metrics
      description: |-
        Sends one server-sent event per second, each with a `ClusterMetrics` object as JSON. Works without a leader.
        Reconnect when the stream ends. If this node stops sending, use another node: every node reports on the whole
        cluster.
      security: [{adminToken: []}]
      parameters:
        - {name: events, in: query, description: Number of events to send, schema: {type: integer, minimum: 1, maximum: 60, default: 15}}
      responses:
        '200':
          description: The events
          headers: *no-store
          content:
            text/event-stream: {schema: {type: string}}
        <<: *read-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /admin/v1/cluster/passes:
    post:
      operationId: makePass
      tags: [Cluster]
      summary: Create a pass for reading cluster metrics from any node
      description: |-
        A pass is a short-lived token for a dashboard, so that the dashboard does not need the admin token. It is valid
        only for `POST /admin/v1/cluster/watch`. It expires after 15 minutes, or earlier if the admin token that created
        it becomes invalid. Works without a leader.
      security: [{adminToken: []}]
      responses:
        '201':
          description: The pass
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Pass'}
        <<: *read-problems
        '413': {$ref: 'common.yaml#/components/responses/P413'}
  /admin/v1/cluster/watch:
    post:
      operationId: watchCluster
      tags: [Cluster]
      summary: Stream live cluster metrics with a pass
      description: |-
        Sends 15 events in the format of `GET /admin/v1/cluster/metrics`. Cross-origin requests (CORS) are allowed only
        from the issuer's origin and the nodes' API addresses.
      security: [{}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [pass]
              properties:
                pass: {type: string}
      responses:
        '200':
          description: The events
          headers: *no-store
          content:
            text/event-stream: {schema: {type: string}}
        <<: *problems
        '413': {$ref: 'common.yaml#/components/responses/P413'}
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /admin/v1/cluster/members:
    get:
      operationId: listMembers
      tags: [Cluster]
      summary: List the nodes of the cluster
      description: |-
        Works without a leader. The server queries all nodes in parallel, with a timeout of one second.
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/MemberList'}
        <<: *read-problems
    post:
      operationId: admitMember
      tags: [Cluster]
      summary: Allow a node to join
      description: |-
        Returns a join token and the command that starts the new node. The node then joins by itself, with its own key.
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AdmitRequest'}
      responses:
        '201':
          description: The token, shown only once
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/JoinToken'}
        <<: *create-problems
  /admin/v1/cluster/members/{id}:
    delete:
      operationId: removeMember
      tags: [Cluster]
      summary: Remove a node permanently
      description: |-
        If the node is the leader, it transfers leadership first. Unless forced, the request is rejected if the
        remaining reachable voters would not be a majority.
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/Force'
      responses:
        '204':
          description: Removed
          headers: *no-store
        <<: *read-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
  /admin/v1/cluster/members/{id}/promote:
    post:
      operationId: promoteMember
      tags: [Cluster]
      summary: Promote a non-voter to a voter
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '200':
          description: The node is a voter
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Empty'}
        <<: *read-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
  /admin/v1/cluster/transfer-leader:
    post:
      operationId: transferLeader
      tags: [Cluster]
      summary: Transfer leadership
      security: [{adminToken: []}]
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TransferRequest'}
      responses:
        '200':
          description: Leadership was transferred
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Empty'}
        <<: *body-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
  /admin/v1/cluster/reset-clock:
    post:
      operationId: resetClock
      tags: [Cluster]
      summary: Set the cluster time back
      description: >-
        Sets the cluster time back to the time on which a majority of the voters agrees. All tokens, API keys and
        sessions of every tenant end, and so do join tokens, initial access tokens and the admin tokens that have an
        expiry. The response is 409 `clock_right` if the cluster time is not ahead, and nothing changes.
        This call works while the nodes reject other requests because the cluster time is ahead.
      security: [{adminToken: []}]
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Empty'}
      responses:
        '200':
          description: The cluster time was set back
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Empty'}
        <<: *problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
        '413': {$ref: 'common.yaml#/components/responses/P413'}
        '415': {$ref: 'common.yaml#/components/responses/P415'}
  /admin/v1/cluster/resume:
    post:
      operationId: resumeCopy
      tags: [Cluster]
      summary: Let a restored copy act in place of the original
      description: >-
        A cluster that was restored from another's backup sends no webhooks, reads no signals, and leaves key
        managers alone until this call. In any other cluster, nothing changes.
      security: [{adminToken: []}]
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Empty'}
      responses:
        '200':
          description: The cluster is no silent copy
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Empty'}
        <<: *problems
        '413': {$ref: 'common.yaml#/components/responses/P413'}
        '415': {$ref: 'common.yaml#/components/responses/P415'}
  /admin/v1/cluster/issuer:
    post:
      operationId: setIssuer
      tags: [Cluster]
      summary: Change the issuer of the whole cluster
      description: >-
        New tokens name the new issuer. Keyraft and its gateways go on accepting those of the last eight.
      security: [{adminToken: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ClusterIssuer'}
      responses:
        '200':
          description: The issuer in its normal form
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClusterIssuer'}
        <<: *problems
        '413': {$ref: 'common.yaml#/components/responses/P413'}
        '415': {$ref: 'common.yaml#/components/responses/P415'}
  /admin/v1/cluster/join-tokens:
    post:
      operationId: createJoinToken
      tags: [Cluster]
      summary: Create a single-use join token for one node
      description: |-
        It ends early if this request's token is revoked, an admin token of the cluster is deleted, or the CA or the key
        `hash` is rotated. If the caller's token ends during the request, the answer is 403 `forbidden` and none is created.
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/JoinTokenRequest'}
      responses:
        '201':
          description: The token, shown only once
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/JoinToken'}
        <<: *create-problems
  /admin/v1/cluster/checksum:
    get:
      operationId: checksum
      tags: [Cluster]
      summary: Get the checksum of all tables on this node
      description: |-
        Nodes with the same applied index have the same checksum.
      security: [{adminToken: []}]
      responses:
        '200':
          description: The checksum
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Checksum'}
        <<: *read-problems
  /admin/v1/cluster/keys:
    get:
      operationId: listClusterKeys
      tags: [Cluster]
      summary: List the versions of the cluster keys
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
              schema: {$ref: '#/components/schemas/ClusterKeyList'}
        <<: *read-problems
  /admin/v1/cluster/keys/{name}/rotate:
    post:
      operationId: rotateClusterKey
      tags: [Cluster]
      summary: Rotate a cluster key
      description: |-
        Values created with earlier versions stay valid until they expire. Use `emergency` if a key other than `ca`
        has leaked. For `code` and `tag`, it ends all sessions, tokens and API keys that Keyraft has issued, in every tenant;
        for `nonce`, nonces; and for `hash`, cursors and the positions of gateways.

        A rotation of `ca` ends all join tokens and goes on in the background. Once the old version is listed as `retired`,
        every node refuses its certificates. The answer is 409 while a rotation is running or a member does not answer.
      security: [{adminToken: []}]
      parameters:
        - {name: name, in: path, required: true, schema: {type: string}, description: '`hash`, `tag`, `code`, `nonce` or `ca`'}
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: false
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                emergency: {type: boolean}
      responses:
        '200':
          description: The new version
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClusterKey'}
        <<: *body-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
  /admin/v1/cluster/sealing-keys:
    get:
      operationId: listSealingKeys
      tags: [Cluster]
      summary: List the sealing keys, and whether each is still needed
      description: |-
        The node asks every member. It lists a key as `unused` only if all have answered, and no row of any table is
        encrypted with the key. For that it reads its whole store.
      security: [{adminToken: []}]
      responses:
        '200':
          description: The keys, the active one first
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SealingKeyList'}
        <<: *read-problems
  /admin/v1/cluster/sealing-keys/reseal:
    post:
      operationId: resealKeys
      tags: [Cluster]
      summary: Encrypt everything anew with the nodes' first sealing key
      description: |-
        Each node then takes a snapshot and encrypts its own key anew, for which the call waits up to 30 seconds. A
        repeated call goes on where the last one stopped. The answer is 409 if a member does not answer, or encrypts
        with another key.
      security: [{adminToken: []}]
      responses:
        '200':
          description: The sealing keys afterwards
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SealingKeyList'}
        <<: *body-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
  /admin/v1/cluster/gossip-keys/rotate:
    post:
      operationId: rotateGossipKeys
      tags: [Cluster]
      summary: Rotate the gossip key of a pool
      security: [{adminToken: []}]
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RotateGossipRequest'}
      responses:
        '200':
          description: The pools whose keys were rotated
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RotatedGossip'}
        <<: *body-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
  /admin/v1/cluster/expiring:
    get:
      operationId: listAllExpiring
      tags: [Cluster]
      summary: List what expires soon in all tenants and at all nodes
      security: [{adminToken: []}]
      parameters:
        - {name: within, in: query, description: 'How far to look ahead, such as 90d or 12h. The default is 30 days', schema: {type: string}}
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: 'keys.yaml#/components/schemas/ExpiringList'}
        <<: *read-problems
  /admin/v1/cluster/log-level:
    get:
      operationId: getLogLevel
      tags: [Cluster]
      summary: Get the log level of each node
      security: [{adminToken: []}]
      responses:
        '200':
          description: The levels
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/LogLevels'}
        <<: *read-problems
    post:
      operationId: setLogLevel
      tags: [Cluster]
      summary: Change the log level of all nodes for a while
      description: The default for `ttl` is one hour. The levels `debug` and `info` need no quorum.
      security: [{adminToken: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/LogLevelRequest'}
      responses:
        '200':
          description: The levels
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/LogLevels'}
        <<: *body-problems
  /admin/v1/cluster/backups:
    post:
      operationId: confirmBackup
      tags: [Cluster]
      summary: Record that a snapshot was stored and verified
      description: Only then does a downloaded snapshot count as a backup. A backup-only token is enough.
      security: [{adminToken: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/BackupConfirmation'}
      responses:
        '204':
          description: Recorded
          headers: *request-id
        <<: *body-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
  /admin/v1/cluster/snapshot:
    get:
      operationId: saveSnapshot
      tags: [Cluster]
      summary: Download a snapshot of the cluster
      description: |-
        The stream ends with a count and a checksum. The cluster continues to accept writes during the download.
      security: [{adminToken: []}]
      responses:
        '200':
          description: The snapshot
          headers: *request-id
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
        <<: *read-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
    post:
      operationId: restoreSnapshot
      tags: [Cluster]
      summary: Restore the cluster from a snapshot
      description: |-
        The server verifies the whole snapshot before it changes anything. Either all nodes restore it or none do. The
        state becomes the snapshot's, the epoch changes, and all earlier sessions and tokens end. API keys go on.
        Revocations, blocks, disabled states, secrets and the roles and groups that a user has lost never go back.
        `exact` shortens that list to the revocations. Read the answer of a `dry_run` first, which changes nothing.

        The call has no time limit, and writes pause only for its last step. The leader keeps the state that it replaces
        as a safety backup, and answers 503 if it cannot, or if the disks lack room. `foreign` allows a
        snapshot from another cluster, unless the two have gone separate ways since an earlier restore. This cluster
        is then a silent copy until it is resumed, unless `replace` says that it takes the other's place.

        Nothing is restored if the caller's token ends first. The answer is 401 if it ends during the upload, and 403
        `forbidden` if it ends after that.

        With `Accept: text/event-stream`, the response begins as soon as the upload has ended, which keeps a proxy from
        closing the connection as idle. Each event is a JSON object with one member: `progress` (a `RestoreJob`) every
        second, and in the end `result` (the usual answer) or `error` (`status`, `code` and `detail`).

        A restore goes on if the caller leaves after the upload. `last_restore` in the status tells how it has ended.
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/Foreign'
        - {name: replace, in: query, schema: {type: string, enum: ['true', 'false']}}
        - {name: exact, in: query, schema: {type: string, enum: ['true', 'false']}}
        - name: expect
          in: query
          description: |-
            The `fingerprint` of a dry run. If the restore would now change something else, it changes nothing, and answers 409
            `outdated_preview`. Users, their credentials and their consents count only where they may give access
          schema: {type: string}
        - {name: dry_run, in: query, schema: {type: string, enum: ['true', 'false']}}
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        '200':
          description: Restored
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Restored'}
            text/event-stream: {schema: {type: string}}
        <<: *action-problems
        '415': {$ref: 'common.yaml#/components/responses/P415'}
components:
  parameters:
    Require: {name: require, in: query, description: 'With `leader`, the check also fails if no leader is reachable', schema: {type: string, enum: [leader]}}
    Verbose: {name: verbose, in: query, allowEmptyValue: true, description: List every check, schema: {type: string}}
    Foreign: {name: foreign, in: query, schema: {type: string, enum: ['true', 'false']}}
  schemas:
    Empty: {type: object, properties: {}}
    ClusterIssuer:
      type: object
      required: [issuer]
      properties:
        issuer: {type: string}
    Health:
      type: object
      required: [status]
      properties:
        status: {type: string, enum: [live, ready, outage, not_ready, removed]}
        reason: {type: string}
        checks:
          type: array
          items:
            type: object
            required: [name, ok]
            properties:
              name: {type: string}
              ok: {type: boolean}
              reason: {type: string}
    PeerEnvelope:
      type: object
      required: [sealed]
      properties:
        sealed: {type: string, description: 'The encrypted message, in base64url'}
    ClusterPort:
      type: object
      required: [cluster_addr]
      properties:
        cluster_addr: {type: string}
    TestMailRequest:
      type: object
      required: [to]
      properties:
        to: {type: string}
    LogLevelRequest:
      type: object
      additionalProperties: false
      required: [level]
      properties:
        level: {type: string, enum: [debug, info, warn, error]}
        ttl: {$ref: 'common.yaml#/components/schemas/Duration'}
    LogLevels:
      type: object
      required: [nodes]
      properties:
        nodes:
          type: array
          items:
            type: object
            required: [node_id, level]
            properties:
              node_id: {type: string}
              level: {type: string}
              until: {type: integer, format: int64, description: When the setting log_level applies again}
        missing_nodes: {type: array, items: {type: string}, description: The nodes that did not answer}
    BackupConfirmation:
      type: object
      additionalProperties: false
      required: [cluster_id, taken_at]
      properties:
        cluster_id: {type: string}
        taken_at: {type: integer, format: int64}
        location: {type: string, maxLength: 2048}
        bytes: {type: integer, format: int64, minimum: 0}
    StoredBackup:
      type: object
      required: [taken_at, location, bytes]
      properties:
        taken_at: {type: integer, format: int64}
        location: {type: string}
        bytes: {type: integer, format: int64}
        node_id: {type: string, description: The leader that stored it by schedule}
    Status:
      type: object
      required: [node_id, state, leader_id, term, applied_index, commit_index, revocation_head, epoch, feature_level, healthy, cluster_id]
      properties:
        node_id: {type: string}
        state: {type: string, enum: [leader, follower, candidate, shutdown]}
        leader_id: {type: string}
        term: {type: integer, format: int64}
        applied_index: {type: integer, format: int64}
        commit_index: {type: integer, format: int64}
        last_index: {type: integer, format: int64}
        revocation_head: {type: integer, format: int64}
        epoch: {type: integer, format: int64}
        feature_level: {type: integer}
        healthy: {type: boolean}
        reason: {type: string}
        warnings: {type: array, items: {type: string}, description: 'Problems that do not stop the node but should be fixed, such as a client with the same ID as a user'}
        voters: {type: integer, description: Number of voters. Omitted if the leader does not answer}
        missing_voters: {type: array, items: {type: string}, description: The voters that do not answer the leader}
        spare_voters: {type: integer, description: 'How many more voters may fail. At 0, the next failure stops all writes'}
        dead_voters: {type: array, items: {type: string}, description: Silent members that have no vote until they return}
        region: {type: string, description: The region of this node}
        leader_regions: {type: array, items: {type: string}, description: 'The regions that should hold the leader, the best first'}
        critical_regions: {type: array, items: {type: string}, description: 'Each region whose loss would end the quorum, given the voters that answer now. Omitted if no voter has a region, or if the leader does not answer'}
        cluster_id: {type: string}
        version: {type: string}
        last_backup: {$ref: '#/components/schemas/StoredBackup'}
        last_restore: {$ref: '#/components/schemas/RestoreJob'}
        queued_writes: {type: integer}
        clock_ms: {type: integer, format: int64}
        last_contact_ms: {type: integer, format: int64, description: 'Milliseconds since the last contact with the leader. 0 on the leader, -1 if there was no contact yet'}
        chain: {type: string, description: Hash chain over all entries. It is equal on nodes with the same applied index}
    Pass:
      type: object
      required: [pass, expires_at]
      properties:
        pass: {type: string, format: password}
        expires_at: {type: integer, format: int64}
    ClusterMetrics:
      type: object
      description: The increase of all nodes' counters since the previous event, and the cluster state as the responding node sees it
      required: [time, nodes, tokens_per_second, refused_per_second, requests_per_second, token_p50_seconds, token_p99_seconds, commit_p99_seconds, gateways_p50_seconds, gateways_p99_seconds, status, members, backups]
      properties:
        time: {type: number, description: Seconds since 1970}
        nodes: {type: integer, description: Nodes that responded}
        tokens_per_second: {type: object, additionalProperties: {type: number}, description: 'Tokens issued per second, by grant type'}
        refused_per_second: {type: number}
        requests_per_second: {type: number}
        token_p50_seconds: {type: number}
        token_p99_seconds: {type: number}
        commit_p99_seconds: {type: number}
        gateways_p50_seconds: {type: number, description: Median time from an event to its acknowledgement by a gateway}
        gateways_p99_seconds: {type: number}
        status: {$ref: '#/components/schemas/Status'}
        members: {type: array, items: {$ref: '#/components/schemas/Member'}}
        backups: {type: array, items: {$ref: '#/components/schemas/Backup'}}
    Backup:
      type: object
      description: A running or recent backup or restore on a node. The history starts when the node starts
      required: [node_id, id, kind, state, began_at, bytes]
      properties:
        node_id: {type: string}
        id: {type: integer, format: int64, description: 'Sequence number, counted since the node started'}
        kind: {type: string, enum: [save, restore]}
        state: {type: string, enum: [running, done, failed]}
        began_at: {type: integer, format: int64}
        ended_at: {type: integer, format: int64}
        bytes: {type: integer, format: int64, description: Bytes sent to or received from the caller}
        size: {type: integer, format: int64, description: 'Total size, if known in advance. A restore applies the snapshot after it has received this many bytes'}
        epoch: {type: integer, format: int64, description: The new epoch after the restore}
        error: {type: string}
    Member:
      type: object
      required: [id, role, suffrage, state, api_addr, cluster_addr, applied_index, last_contact_ms]
      properties:
        id: {type: string}
        role: {type: string, enum: [leader, follower, candidate, shutdown, unknown]}
        suffrage: {type: string, enum: [voter, nonvoter]}
        state: {type: string, enum: [ready, not_ready, unreachable, joining]}
        reason: {type: string}
        region: {type: string}
        api_addr: {type: string}
        cluster_addr: {type: string}
        gossip_addr: {type: string}
        applied_index: {type: integer, format: int64}
        last_contact_ms: {type: integer, format: int64, description: 'Milliseconds since the last contact with the leader, or with any node if the member is unreachable. -1 if no running node knows'}
        version: {type: string}
        feature_level: {type: integer}
        revocation_head: {type: integer, format: int64}
        epoch: {type: integer, format: int64}
        clock_offset_ms: {type: integer, format: int64, description: How far the clock of this member is certainly ahead of the clock of the node that answers. Negative if it is behind}
        disk_size_bytes: {type: integer, format: int64, description: Size of the file system that contains the data folder}
        disk_free_bytes: {type: integer, format: int64}
    MemberList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Member'}}
        next_cursor: {type: string}
    AdmitRequest:
      type: object
      required: [node_id]
      properties:
        node_id: {type: string, pattern: '^[a-z0-9-]{1,64}$', description: '1 to 64 characters from a-z, 0-9 and hyphen'}
        suffrage: {type: string, enum: [voter, nonvoter]}
        ttl: {$ref: 'common.yaml#/components/schemas/Duration'}
      additionalProperties: false
    JoinTokenRequest:
      type: object
      properties:
        ttl: {$ref: 'common.yaml#/components/schemas/Duration'}
        suffrage: {type: string, enum: [voter, nonvoter]}
      additionalProperties: false
    JoinToken:
      type: object
      required: [token, expires_at, command]
      properties:
        token: {type: string, format: password}
        expires_at: {type: integer, format: int64}
        command: {type: string, description: The command that starts the new node}
        warnings: {type: array, items: {type: string}, description: What to know or add before running the command}
    TransferRequest:
      type: object
      properties:
        id: {type: string, description: The voter that becomes the leader. Defaults to the most up-to-date voter}
      additionalProperties: false
    Checksum:
      type: object
      required: [applied_index, checksum]
      properties:
        applied_index: {type: integer, format: int64}
        checksum: {type: string, pattern: '^[0-9a-f]{64}$'}
    RotateGossipRequest:
      type: object
      properties:
        pool: {type: string, enum: [nodes, gateways], description: Defaults to both pools}
      additionalProperties: false
    ClusterKey:
      type: object
      required: [name, version, state, created_at]
      properties:
        name: {type: string, enum: [hash, tag, code, nonce, pairwise, ca, gossip, gateway-gossip]}
        version: {type: integer}
        state: {type: string, enum: [next, active, accepted, retired], description: '`active` is the current version, used for all new values. `next` is a gossip key or CA that is still being distributed to the nodes. Values created with an `accepted` version stay valid until they expire. A `retired` version is valid only for values stored in the cluster state'}
        created_at: {type: integer, format: int64}
    ClusterKeyList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/ClusterKey'}}
        next_cursor: {type: string}
    SealingKey:
      type: object
      required: [id, state, values, nodes]
      properties:
        id: {type: string, description: A public name that is derived from the key}
        state: {type: string, enum: [active, needed, unused], description: 'A node encrypts with an `active` key. Only an `unused` one may be removed from the nodes'}
        values: {type: integer, description: How many stored values it has encrypted}
        nodes: {type: array, description: The members that have it, items: {type: string}}
        reason: {type: string, description: Why it is still needed}
    SealingKeyList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/SealingKey'}}
        resealed_at: {type: integer, format: int64, description: When everything was last encrypted anew. Earlier backups are sealed with an older key}
        warnings: {type: array, items: {type: string}}
    RotatedGossip:
      type: object
      required: [rotated]
      properties:
        rotated: {type: array, items: {type: string, enum: [nodes, gateways]}}
    RestoreJob:
      type: object
      description: |-
        The running restore or dry run, or else the last restore. If another node has led it, or the leader has restarted
        since, only a restore that is done shows, with its time and epoch
      required: [state]
      properties:
        state: {type: string, description: '`running`, `done`, `failed` (nothing was changed), or `unknown` while the cluster has not decided'}
        phase: {type: string, description: '`reading`, `copying`, `sending`, `comparing`, `installing` (writes are paused) or `saving`'}
        bytes: {type: integer, format: int64, description: Done in this phase}
        size: {type: integer, format: int64, description: 'Of this phase, if it is known'}
        dry_run: {type: boolean}
        node_id: {type: string, description: The leader that does it}
        began_at: {type: integer, format: int64}
        ended_at: {type: integer, format: int64}
        epoch: {type: integer, format: int64}
        error: {type: string}
        safety_backup:
          type: object
          required: [node_id, file]
          properties:
            node_id: {type: string}
            file: {type: string}
    Restored:
      type: object
      required: [epoch, index, revocation_head]
      properties:
        dry_run: {type: boolean}
        fingerprint: {type: string, description: 'Of a dry run, for `expect`. A leader of format 2 gives none'}
        safety_backup:
          type: object
          description: The state that the restore has replaced
          required: [node_id, file]
          properties:
            node_id: {type: string}
            file: {type: string, description: The path within that node's data folder}
        changes:
          type: array
          description: |-
            The differences, at most 100,000 for each kind and outcome. Those that may give access come first, and what stays
            as it is comes last
          items:
            type: object
            required: [kind, outcome]
            properties:
              tenant: {type: string}
              kind: {type: string}
              id: {type: string}
              name: {type: string}
              outcome:
                type: string
                enum: [reverted, returned, disabled, removed, kept, deleted]
                description: |-
                  `reverted`: fields go back. `returned`: a deleted record comes back. `disabled`: it comes back disabled.
                  `removed`: a newer record goes. `kept`: a newer record or change stays. `deleted`: a record stays deleted
              gives_access: {type: boolean, description: Somebody may get further after this change than before}
              fields:
                type: array
                description: How the restored record differs from the present one, or for `kept` from the snapshot's
                items:
                  type: object
                  required: [name]
                  properties:
                    name: {type: string}
                    from: {type: string}
                    to: {type: string}
                    added: {type: array, items: {type: string}}
                    removed: {type: array, items: {type: string}}
                    secret: {type: boolean, description: The values are not shown}
                    gives_access: {type: boolean}
        unlisted:
          type: array
          description: How many differences `changes` leaves out
          items:
            type: object
            required: [kind, outcome, count]
            properties:
              kind: {type: string}
              outcome: {type: string}
              gives_access: {type: boolean}
              count: {type: integer}
        epoch: {type: integer, format: int64}
        index: {type: integer, format: int64}
        revocation_head: {type: integer, format: int64}
        warnings: {type: array, items: {type: string}, description: 'Consequences that you may not expect, such as a backup with another issuer'}
