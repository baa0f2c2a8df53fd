# Clients, agents and dynamic registration.

# Headers and errors for the operations below. OpenAPI has no $ref to a set of them, so each file has its own.
x-headers:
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
  oauth-client-errors: &oauth-client-errors
    '400': {$ref: 'common.yaml#/components/responses/O400'}
    '401': {$ref: 'common.yaml#/components/responses/O401'}
    '404': {$ref: 'common.yaml#/components/responses/O404'}
    '405': {$ref: 'common.yaml#/components/responses/O405'}
    '500': {$ref: 'common.yaml#/components/responses/O500'}
    '503': {$ref: 'common.yaml#/components/responses/O503'}
  oauth-body-errors: &oauth-body-errors
    <<: *oauth-client-errors
    '413': {$ref: 'common.yaml#/components/responses/O413'}
    '415': {$ref: 'common.yaml#/components/responses/O415'}
paths:
  /oauth2/register:
    post:
      operationId: registerClient
      tags: [OAuth]
      summary: Register a client (RFC 7591)
      description: |-
        Requires an initial access token, unless the tenant's registration policy is `open`. The server ignores unknown
        fields and rejects values that the policy does not allow. The response contains the registered values. If
        `sector_identifier_uri` is set, the server fetches it, and it must list every redirect URI.
      x-keyraft-tenanted: true
      security: [{initialAccessToken: []}, {}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ClientMetadata'}
      responses:
        '201':
          description: Registered
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SelfRegisteredClient'}
        <<: *oauth-client-errors
        '413': {$ref: 'common.yaml#/components/responses/O413'}
        '429': {$ref: 'common.yaml#/components/responses/O429'}
  /oauth2/register/{client_id}:
    get:
      operationId: readRegistration
      tags: [OAuth]
      summary: Get the calling client's registration (RFC 7592)
      x-keyraft-tenanted: true
      security: [{registrationAccessToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/ClientId'
      responses:
        '200':
          description: The registration
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SelfRegisteredClient'}
        <<: *oauth-client-errors
    put:
      operationId: updateRegistration
      tags: [OAuth]
      summary: Replace the calling client's registration (RFC 7592)
      description: |-
        `client_id` is required. The response contains a new registration access token, and the old token becomes
        invalid.
      x-keyraft-tenanted: true
      security: [{registrationAccessToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/ClientId'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ClientMetadata'}
      responses:
        '200':
          description: Updated
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SelfRegisteredClient'}
        <<: *oauth-client-errors
        '413': {$ref: 'common.yaml#/components/responses/O413'}
        '429': {$ref: 'common.yaml#/components/responses/O429'}
    delete:
      operationId: deleteRegistration
      tags: [OAuth]
      summary: Delete the calling client and revoke its tokens (RFC 7592)
      x-keyraft-tenanted: true
      security: [{registrationAccessToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/ClientId'
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *oauth-client-errors
  /admin/v1/agents:
    post:
      operationId: createAgent
      tags: [Agents]
      summary: Create an agent, or make a client an agent
      description: |-
        An agent is a client with an owner, a purpose and an end. `name`, `owner`, `purpose` and `expires_at` are enough.
        The agent then has a secret, and the grants client credentials and token exchange. The body also accepts the
        fields of a client. If `client_id` names a client, that client becomes the agent, and its tokens are revoked.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AgentRequest'}
      responses:
        '201':
          description: Created
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Agent'}
        <<: *update-problems
    get:
      operationId: listAgents
      tags: [Agents]
      summary: List agents by ID
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Search'
        - $ref: 'common.yaml#/components/parameters/Consistency'
        - {name: owner, in: query, description: Lists only the agents of the user with this ID or name, schema: {type: string}}
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AgentList'}
        <<: *read-problems
  /admin/v1/agents/{id}:
    get:
      operationId: getAgent
      tags: [Agents]
      summary: Get an agent
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: The agent
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Agent'}
        <<: *read-problems
    patch:
      operationId: patchAgent
      tags: [Agents]
      summary: Update fields of an agent (RFC 7396)
      description: |-
        A new owner, or an earlier end that a token could outlive, revokes the agent's tokens. Both pass on to its
        descendants. A child that now has more rights than its parent is stopped.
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
            schema: {$ref: '#/components/schemas/AgentPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/AgentPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Agent'}
        <<: *update-problems
    delete:
      operationId: deleteAgent
      tags: [Agents]
      summary: Delete an agent and its descendants, and revoke their tokens
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *update-problems
  /admin/v1/agents/{id}/tree:
    get:
      operationId: getAgentTree
      tags: [Agents]
      summary: Get an agent with its descendants and their latest tokens
      description: |-
        The list of agents is complete. The list of tokens is not, because JWTs are not stored. Each node remembers the
        last 50 tokens of each agent in memory, until it restarts. The response has at most 500 tokens.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: The tree
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AgentTree'}
        <<: *read-problems
  /admin/v1/agents/{id}/stop:
    post:
      operationId: stopAgent
      tags: [Agents]
      summary: Stop an agent and its descendants
      description: |-
        One write disables these agents and revokes their tokens, and all tokens that were derived from those. The
        response is that of `POST /admin/v1/revocations`.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: Stopped
          headers: *no-store
          content:
            application/json:
              schema: {$ref: 'revocations.yaml#/components/schemas/Revocation'}
            text/event-stream: {schema: {type: string}}
        <<: *update-problems
  /admin/v1/agents/{id}/resume:
    post:
      operationId: resumeAgent
      tags: [Agents]
      summary: Let a stopped agent get tokens again
      description: |-
        Its earlier tokens stay revoked, and its descendants stay stopped. 409 means that the agent has ended, that its
        owner is disabled, or that its parent is stopped.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: Resumed
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Agent'}
        <<: *update-problems
  /admin/v1/stops:
    post:
      operationId: createStop
      tags: [Agents]
      summary: Stop everything that a person started, or a tree of tokens
      description: |-
        The request must have exactly one target. The stop is one write. The response is that of
        `POST /admin/v1/revocations`.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/StopRequest'}
      responses:
        '200':
          description: Stopped
          headers: *no-store
          content:
            application/json:
              schema: {$ref: 'revocations.yaml#/components/schemas/Revocation'}
            text/event-stream: {schema: {type: string}}
        <<: *update-problems
  /oauth2/agents:
    post:
      operationId: startChildAgent
      tags: [Agents]
      summary: Start an agent below the calling agent
      description: |-
        The caller is an agent, and authenticates as at the token endpoint. The child has the same owner, no more rights
        and no later end. It may exchange its parent's tokens. An omitted parameter has the value of the caller.
      x-keyraft-tenanted: true
      security: [{clientBasic: []}, {}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                name: {type: string}
                purpose: {type: string}
                scope: {type: string, description: Some of the caller's scopes. The scopes of Keyraft's own APIs are never passed on}
                resource: {type: array, items: {type: string}, description: Some of the caller's resources}
                audience: {type: array, items: {type: string}, description: The same as resource}
                expires_in: {type: string, description: Seconds until the child ends. It never ends later than the caller}
                client_id: {type: string}
                client_secret: {type: string, format: password}
                client_assertion: {type: string}
                client_assertion_type: {type: string}
      responses:
        '201':
          description: Started
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ChildAgent'}
        <<: *oauth-body-errors
        '429': {$ref: 'common.yaml#/components/responses/O429'}
  /oauth2/agents/stop:
    post:
      operationId: stopChildAgent
      tags: [Agents]
      summary: Stop the calling agent, or an agent below it
      x-keyraft-tenanted: true
      security: [{clientBasic: []}, {}]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                agent_id: {type: string, description: The client_id of the agent to stop}
                client_id: {type: string}
                client_secret: {type: string, format: password}
                client_assertion: {type: string}
                client_assertion_type: {type: string}
      responses:
        '200':
          description: Stopped
          headers: *no-store
        <<: *oauth-body-errors
  /admin/v1/clients:
    post:
      operationId: createClient
      tags: [Clients]
      summary: Register a client
      description: |-
        Field names follow RFC 7591. Only this response contains `client_secret`. The server generates `client_id` if it
        is omitted. A client that migrates from another server can keep its ID and secret, so that its application needs
        no change.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ClientRegistration'}
      responses:
        '201':
          description: Registered
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClientWithSecret'}
        <<: *create-problems
    get:
      operationId: listClients
      tags: [Clients]
      summary: List clients by ID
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
              schema: {$ref: '#/components/schemas/ClientList'}
        <<: *read-problems
  /admin/v1/clients/{id}:
    get:
      operationId: getClient
      tags: [Clients]
      summary: Get a client
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: The client
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Client'}
        <<: *read-problems
    put:
      operationId: replaceClient
      tags: [Clients]
      summary: Replace a client
      description: |-
        Omitted fields are reset to their defaults, except `enabled`. Disabling a client also revokes its tokens in the same change.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ClientRegistration'}
      responses:
        '200':
          description: Updated. The response has a secret if the new authentication method requires a secret and the client had none
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClientWithSecret'}
        <<: *update-problems
    patch:
      operationId: patchClient
      tags: [Clients]
      summary: Update fields of a client (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field other than `enabled` to its default.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ClientPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/ClientPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClientWithSecret'}
        <<: *update-problems
    delete:
      operationId: deleteClient
      tags: [Clients]
      summary: Delete a client and revoke its tokens
      description: |-
        Trusted issuers that name the client show `deleted/ID` instead, and cross-app rules that name it are disabled, so that
        the next client with its ID inherits neither. A client by document keeps both, since it is the same one when it returns.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
        - $ref: 'common.yaml#/components/parameters/Purge'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
        - $ref: 'common.yaml#/components/parameters/ListAccessChanges'
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/clients/{id}/undelete:
    post:
      operationId: undeleteClient
      tags: [Clients]
      summary: Bring a client back from the bin, disabled
      description: |-
        It has its secrets, subscriptions and blocks, and its place in trusted issuers.
        Earlier tokens stay revoked. The answer is 404 if the caller has no such record in the bin, and 409 if another one is in its way.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
        - $ref: 'common.yaml#/components/parameters/BinEntry'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: Undeleted
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Client'}
        <<: *action-problems
  /admin/v1/registrations/preview:
    post:
      operationId: previewClient
      tags: [Clients]
      summary: Validate a client without registering it
      description: |-
        Accepts the same body as a registration and changes nothing. The response lists all problems, so forms can
        validate input while the user types.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ClientRegistration'}
      responses:
        '200':
          description: The problems and warnings
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RegistrationPreview'}
        <<: *body-problems
  /admin/v1/clients/{id}/token-preview:
    post:
      operationId: previewTokens
      tags: [Clients]
      summary: Show the claims that a client would get
      description: |-
        Issues no token. It assumes that the user consents, and answers 400 if the scope or the user would be refused.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TokenPreviewRequest'}
      responses:
        '200':
          description: The claims
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TokenPreview'}
        <<: *body-problems
  /admin/v1/clients/{id}/test-token:
    post:
      operationId: issueTestToken
      tags: [Clients]
      summary: Issue a user's token without her login, at a development node
      description: A node that does not run with `--dev` answers 409.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TestTokenRequest'}
      responses:
        '200':
          description: The tokens that the client gets once she has signed in and consented, without a refresh token
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UserTestToken'}
        <<: *body-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
  /admin/v1/clients/{id}/preview:
    post:
      operationId: previewClientChange
      tags: [Clients]
      summary: Validate a client update without applying it
      description: |-
        Accepts the same body as the PATCH request and changes nothing.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ClientPatch'}
      responses:
        '200':
          description: The problems and warnings
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RegistrationPreview'}
        <<: *body-problems
  /admin/v1/refusals:
    get:
      operationId: listRefusals
      tags: [Clients]
      summary: List recently refused requests with their true causes
      description: |-
        Each node remembers its latest refusals until it stops, with those that gateways have reported to it, and the
        node that is called asks the others. For a cluster operator, `request_id` without a tenant in the path searches
        all tenants. Without `client_id`, `request_id` or `all_tenants`, the list leaves out the mistakes of
        authenticated administrators and developers: their answers of status 4xx other than 403 and 429.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Limit'
        - {name: client_id, in: query, schema: {type: string}}
        - {name: request_id, in: query, description: The X-Request-Id header of the refusal, schema: {type: string}}
        - {name: all_tenants, in: query, description: Also list other tenants and requests without a tenant. Only for cluster operators, schema: {type: boolean}}
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: The refusals, newest first
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RefusedRequestList'}
        <<: *read-problems
  /admin/v1/clients/{id}/usage:
    get:
      operationId: getClientUsage
      tags: [Clients]
      summary: Show how much a client is used, and when each secret was last used
      description: |-
        The counts cover the last 24 hours at all nodes, and a node forgets its own when it stops. The times of last use
        survive restarts.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: The use of the client
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClientUsage'}
        <<: *read-problems
  /admin/v1/clients/{id}/secret:
    post:
      operationId: rotateClientSecret
      tags: [Clients]
      summary: Rotate a client's secret
      description: |-
        The previous secret stays valid for seven days, or for the duration `keep`, which may be 0. Any older
        secret is removed. A secret that the request chooses is not shown, and sending the current one rotates nothing.
        With 0, a client that registered itself also loses its registration access token, and only an administrator can change it then.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RotateSecretRequest'}
      responses:
        '200':
          description: The client with its new secret
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClientWithSecret'}
        <<: *update-problems
  /admin/v1/clients/{id}/end-leaked-secret:
    post:
      operationId: endLeakedClientSecret
      tags: [Clients]
      summary: End a client's old secret as leaked, with the tokens that it got
      description: |-
        Rotate the secret first, and restart the callers with the new one. This ends the previous secret, the registration
        access token, and the tokens of all secrets but the current one. Refresh tokens stay, since they need the current secret.
        409 means that no old secret works or can have tokens.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: '#/components/parameters/ClientIdOrUrl'
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: Ended
          headers: *no-store
          content:
            application/json:
              schema: {$ref: 'revocations.yaml#/components/schemas/Revocation'}
            text/event-stream: {schema: {type: string}}
        <<: *update-problems
  /admin/v1/initial-access-tokens:
    post:
      operationId: createInitialAccessToken
      tags: [Clients]
      summary: Create an initial access token for dynamic client registration
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/InitialAccessTokenRequest'}
      responses:
        '201':
          description: Created. The token is shown only once
          headers: *location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/InitialAccessTokenMade'}
        <<: *create-problems
    get:
      operationId: listInitialAccessTokens
      tags: [Clients]
      summary: List initial access tokens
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
              schema: {$ref: '#/components/schemas/InitialAccessTokenPage'}
        <<: *read-problems
  /admin/v1/initial-access-tokens/{id}:
    delete:
      operationId: deleteInitialAccessToken
      tags: [Clients]
      summary: Revoke an initial access token
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *action-problems
  /admin/v1/registration-policy:
    get:
      operationId: getRegistrationPolicy
      tags: [Clients]
      summary: Get the policy for dynamic client registration
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: The policy
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RegistrationPolicy'}
        <<: *read-problems
    put:
      operationId: putRegistrationPolicy
      tags: [Clients]
      summary: Replace the policy for dynamic client registration
      description: |-
        Registered clients do not change. The new policy applies when they next update their own registration.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RegistrationPolicyRequest'}
      responses:
        '200':
          description: Replaced
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RegistrationPolicy'}
        <<: *update-problems
components:
  parameters:
    ClientIdOrUrl: {name: id, in: path, required: true, description: 'The client ID. If it is a URL, send `~` followed by the URL in unpadded base64url', schema: {type: string, minLength: 1}}
  schemas:
    EndlessLifetime:
      description: A Lifetime, or -1 for no expiry. -1 requires that a cluster operator has set `allow_never_expires` for the tenant
      oneOf:
        - {type: integer, minimum: -1}
        - {type: string}
    ClientRegistration:
      type: object
      properties:
        # Add a new client field here. The schemas of the responses merge these fields.
        <<: &client-fields
          client_id: {type: string, maxLength: 512, description: 'A name of at most 120 characters. An administrator may also choose an https URL with a path'}
          client_name: {type: string, maxLength: 256}
          enabled: {type: boolean}
          token_endpoint_auth_method: {type: string, enum: [client_secret_basic, client_secret_post, client_secret_jwt, private_key_jwt, tls_client_auth, self_signed_tls_client_auth, workload_jwt, none], description: "Defaults to client_secret_basic with client_secret_post_allowed. A workload_jwt client has no credentials of its own, and the JWTs of a trusted issuer authenticate it"}
          token_endpoint_auth_signing_alg: {type: string, enum: [ES256, ES384, ES512, EdDSA, Ed25519, PS256, PS384, PS512, RS256, RS384, RS512, ML-DSA-44, ML-DSA-65, ML-DSA-87, HS256], description: Signing algorithm for client assertions. It applies to keys in jwks or at jwks_uri that have no alg. RSA keys default to RS256}
          client_secret_post_allowed: {type: boolean, description: Lets a client_secret_basic client also send its secret in the form. It is true for a client without a chosen method. A request that names a method without this member turns it off}
          client_secret_twice_allowed: {type: boolean, description: Accepts a request with the same secret in both header and form. Use it for applications migrated from a server that allowed this}
          assertion_audience_token_endpoint: {type: boolean, description: 'Lets assertions use the token endpoint, or the endpoint that is called, as their audience instead of the issuer'}
          jwks: {type: object, description: 'Public keys for private_key_jwt, request objects and encryption. Keys can have certificates in x5c'}
          grant_types: {type: array, items: {type: string}, description: Grant types from the discovery document}
          response_types: {type: array, items: {type: string, enum: [code, id_token, id_token token, code id_token, code token, code id_token token]}}
          redirect_uris: {type: array, items: {type: string}}
          scope: {type: string}
          resources: {type: array, items: {type: string}, description: Values that the client can send as resource or audience}
          identity_provider: {type: string, description: 'The only identity provider at which the client''s users sign in. It is asked at every authorization, and no login page is shown. Needs feature level 3'}
          only_roles: {type: array, items: {type: string, minLength: 1, maxLength: 255}, description: 'A user needs one of these roles to get tokens through the client. If omitted, no role is required'}
          default_audience: {type: string, maxLength: 2048, description: The aud of access tokens if a request names no resource or audience. It overrides the defaults of the application and the tenant}
          access_token_typ: {type: string, enum: [at+jwt, JWT], description: 'The typ header of access tokens, unless the API sets one. Defaults to at+jwt. With JWT, an API that does not check aud also accepts ID tokens'}
          id_token_omit_sid: {type: boolean, description: Leaves the claim `sid` out of ID tokens. Not for clients with front-channel or back-channel logout}
          id_token_claims: {type: array, maxItems: 30, items: {type: string}, description: 'User claims that ID tokens carry, too, such as email or groups. The user must consent to them, as with the claims parameter'}
          application: {type: string}
          introspection: {type: string, enum: [own, audience, any], description: Which tokens the client can introspect. `own` (default) covers tokens issued to it or with its client_id in aud. `audience` adds tokens for its resources. `any` covers all tokens of the tenant}
          access_token_format: {type: string, enum: [jwt, opaque]}
          access_token_lifetime: {$ref: '#/components/schemas/EndlessLifetime'}
          user_access_token_lifetime: {$ref: '#/components/schemas/EndlessLifetime'}
          refresh_token_lifetime: {$ref: '#/components/schemas/EndlessLifetime'}
          refresh_grace: {$ref: 'common.yaml#/components/schemas/Lifetime'}
          access_token_signed_response_alg: {type: string, enum: [ES256, EdDSA, PS256, RS256, ML-DSA-44, ML-DSA-65, ML-DSA-87]}
          access_token_encrypted_response_alg: {type: string, enum: [RSA-OAEP-256, ECDH-ES, ECDH-ES+A128KW, ECDH-ES+A256KW], description: "Algorithm for encrypting the client's access tokens (JWE), so that only the resource server can read them"}
          access_token_encrypted_response_enc: {type: string, enum: [A128CBC-HS256, A128GCM, A256GCM]}
          access_token_encrypted_for: {type: string, description: client_id of the resource server whose jwks has the encryption key. Defaults to this client}
          application_type: {type: string, enum: [web, native]}
          sector_identifier_uri: {type: string, description: The host of this URI identifies the client when pairwise subjects are calculated}
          subject_type: {type: string, enum: [public, pairwise], description: Defaults to public}
          id_token_signed_response_alg: {type: string, enum: [ES256, EdDSA, PS256, RS256, ML-DSA-44, ML-DSA-65, ML-DSA-87], description: Defaults to RS256}
          id_token_encrypted_response_alg: {type: string, enum: [RSA-OAEP-256, ECDH-ES, ECDH-ES+A128KW, ECDH-ES+A256KW]}
          id_token_encrypted_response_enc: {type: string, enum: [A128CBC-HS256, A128GCM, A256GCM]}
          userinfo_signed_response_alg: {type: string, enum: [ES256, EdDSA, PS256, RS256, ML-DSA-44, ML-DSA-65, ML-DSA-87], description: Defaults to plain JSON}
          userinfo_encrypted_response_alg: {type: string, enum: [RSA-OAEP-256, ECDH-ES, ECDH-ES+A128KW, ECDH-ES+A256KW]}
          userinfo_encrypted_response_enc: {type: string, enum: [A128CBC-HS256, A128GCM, A256GCM]}
          request_object_signing_alg: {type: string, enum: [ES256, ES384, ES512, EdDSA, Ed25519, PS256, PS384, PS512, RS256, RS384, RS512, ML-DSA-44, ML-DSA-65, ML-DSA-87], description: 'Like token_endpoint_auth_signing_alg, but for request objects'}
          request_uris:
            type: array
            maxItems: 64
            items: {type: string, maxLength: 512}
            description: HTTPS URLs from which Keyraft may fetch the client's request objects
          jwks_uri: {type: string, maxLength: 2048, description: HTTPS URL of the client's keys. Alternative to jwks}
          authorization_signed_response_alg: {type: string, enum: [ES256, EdDSA, PS256, RS256, ML-DSA-44, ML-DSA-65, ML-DSA-87], description: Signing algorithm for authorization responses (JARM)}
          introspection_signed_response_alg: {type: string, enum: [ES256, EdDSA, PS256, RS256, ML-DSA-44, ML-DSA-65, ML-DSA-87]}
          default_max_age: {$ref: 'common.yaml#/components/schemas/Lifetime'}
          require_auth_time: {type: boolean}
          default_acr_values: {type: array, items: {type: string}}
          initiate_login_uri: {type: string}
          id_token_lifetime: {$ref: 'common.yaml#/components/schemas/Lifetime'}
          skip_consent: {type: boolean, description: Skips the consent page. Intended for the operator's own clients}
          post_logout_redirect_uris: {type: array, items: {type: string}}
          allowed_origins: {type: array, items: {type: string}, description: 'Web origins that may call the OAuth endpoints (CORS), besides the origins of the redirect URIs. Applies only to approved clients'}
          frontchannel_logout_uri: {type: string}
          frontchannel_logout_session_required: {type: boolean}
          backchannel_logout_uri: {type: string}
          backchannel_logout_session_required: {type: boolean}
          backchannel_token_delivery_mode: {type: string, enum: [poll]}
          backchannel_authentication_request_signing_alg: {type: string, enum: [ES256, ES384, ES512, EdDSA, Ed25519, PS256, PS384, PS512, RS256, RS384, RS512, ML-DSA-44, ML-DSA-65, ML-DSA-87], description: 'If set, the client must sign its CIBA requests with this algorithm'}
          require_pkce: {type: boolean, description: Always true for public clients}
          pkce_plain_allowed: {type: boolean, description: Allows the `code_challenge_method` `plain` if the tenant has `wso2_compatibility`}
          token_reuse: {type: boolean, description: A node answers a repeated client credentials request with the same token while more than half of its life is left}
          access_token_profile: {type: string, enum: [wso2, keycloak], description: "Adds WSO2's claims, such as `aut`, or Keycloak's, such as `realm_access`"}
          require_pushed_authorization_requests: {type: boolean}
          require_signed_request_object: {type: boolean}
          dpop_bound_access_tokens: {type: boolean}
          tls_client_certificate_bound_access_tokens: {type: boolean}
          tls_client_auth_subject_dn: {type: string, description: For tls_client_auth. Identify the certificate with this field or with one of the four `tls_client_auth_san_*` fields}
          tls_client_auth_san_dns: {type: string}
          tls_client_auth_san_uri: {type: string}
          tls_client_auth_san_ip: {type: string}
          tls_client_auth_san_email: {type: string}
          authorization_details_types: {type: array, items: {type: string}}
          token_exchange_subjects: {type: array, maxItems: 64, items: {type: string}, description: 'Audiences whose tokens the client can exchange, in addition to its own tokens and tokens that name its client_id'}
          token_exchange_audiences: {type: array, maxItems: 64, items: {type: string}, description: The client's resources that it can request in a token exchange}
          token_exchange_impersonation: {type: boolean, description: An exchange without an actor token issues a token that names no actor}
          hops: {type: array, maxItems: 256, items: {$ref: '#/components/schemas/Hop'}, description: "The exchanges by which it may turn a caller's scope into one of the next API. Only an administrator can set them. Removing one revokes its tokens"}
          claim_rules: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClaimRule'}, description: 'Rules that add claims to tokens, userinfo and introspection'}
          roles: {type: array, maxItems: 256, items: {type: string}, description: Roles of the client itself. Only claim rules read them}
          groups: {type: array, maxItems: 256, items: {type: string}, description: Groups of the client itself. Only claim rules read them}
          attributes: {type: object, additionalProperties: true, description: Values of any JSON type that claim rules can read}
          extra_audiences: {type: array, maxItems: 16, items: {type: string}, description: Those of its `resources` that are added to `aud` if a request names none}
          refresh_token_rotation: {type: boolean, description: 'Replaces refresh tokens on each use. The default is the setting of the tenant'}
          refresh_token_idle_lifetime: {$ref: 'common.yaml#/components/schemas/Lifetime'}
          offline_token_lifetime: {$ref: 'common.yaml#/components/schemas/Lifetime'}
          offline_token_idle_lifetime: {$ref: 'common.yaml#/components/schemas/Lifetime'}
          default_scopes: {type: array, maxItems: 256, items: {type: string}, description: 'Those of `scope` that every grant gets. If there are any, the others must be requested'}
          client_uri: {type: string}
          logo_uri: {type: string}
          policy_uri: {type: string}
          tos_uri: {type: string}
          contacts: {type: array, items: {type: string}}
          software_id: {type: string}
          software_version: {type: string}
          approved: {type: boolean, description: 'Whether an administrator has approved the client. `skip_consent`, `introspection`, `token_exchange_*` and the client''s claim rules take effect only for approved clients. Users see a warning for other clients. An administrator approves a client by registering it or setting one of these fields'}
        client_secret: &chosen-secret {type: string, minLength: 20, maxLength: 128, writeOnly: true, description: 'A secret from a secret store or another server, instead of a generated one. If it differs from the current secret, that one becomes the previous secret'}
        client_secret_sha256: &secret-sha256 {type: string, pattern: '^[0-9A-Fa-f]{64}$', writeOnly: true, description: Alternative to client_secret if the other server stored only an unsalted SHA-256 hash. Does not work with client_secret_jwt}
        client_secret_hash: &secret-hash {type: string, maxLength: 256, writeOnly: true, description: Alternative to client_secret if the other server stored a bcrypt or PBKDF2 hash. The first use of the secret replaces the hash. Does not work with client_secret_jwt}
        client_secret_expires_at: &secret-end {oneOf: [{type: number}, {type: string}], description: 'The end of the current secret, in Unix seconds or as an RFC 3339 time. 0 means never. If omitted, a secret keeps its end, and a new one has none'}
        previous_secret_keep: &secret-keep {oneOf: [{type: integer}, {type: string}], writeOnly: true, description: 'The duration from now for which the previous secret stays valid at most. A rotation without it gives seven days. 0 ends it now, and also the registration access token, which could get a new secret'}
        previous_secret_valid: {$ref: 'common.yaml#/x-properties/read-only'}
        previous_secret_expires_at: {$ref: 'common.yaml#/x-properties/read-only'}
        client_id_issued_at: {$ref: 'common.yaml#/x-properties/read-only'}
        updated_at: {$ref: 'common.yaml#/x-properties/read-only'}
        generation: {$ref: 'common.yaml#/x-properties/read-only'}
        client_id_metadata_document: {$ref: 'common.yaml#/x-properties/read-only'}
        self_registered: {$ref: 'common.yaml#/x-properties/read-only'}
        software_statement: {$ref: 'common.yaml#/x-properties/read-only'}
        unknown_scopes: {$ref: 'common.yaml#/x-properties/read-only'}
        warnings: {$ref: 'common.yaml#/x-properties/read-only'}
        approved_by: {$ref: 'common.yaml#/x-properties/read-only'}
        approved_at: {$ref: 'common.yaml#/x-properties/read-only'}
        shared_by: {$ref: 'common.yaml#/x-properties/read-only'}
        waiting: {$ref: 'common.yaml#/x-properties/read-only'}
      additionalProperties: false
    ClientPatch:
      type: object
      description: Fields of a ClientRegistration. null resets a field to its default
      additionalProperties: true
    Client:
      type: object
      required: [client_id, enabled, client_id_issued_at, generation]
      properties: &admin-client-fields
        <<: &client-response-fields
          <<: *client-fields
          access_token_lifetime: {type: integer, minimum: -1, description: '-1 means that the token never expires'}
          user_access_token_lifetime: {type: integer, minimum: -1, description: '-1 means that the token never expires'}
          refresh_token_lifetime: {type: integer, minimum: -1, description: '-1 means that the token never expires'}
          refresh_grace: {type: integer, minimum: 0, maximum: 600, description: Seconds during which a replaced refresh token can be used again. 0 disables reuse}
          default_max_age: {type: integer, minimum: 1}
          id_token_lifetime: {type: integer, minimum: 1}
          refresh_token_idle_lifetime: {type: integer, minimum: 1}
          offline_token_lifetime: {type: integer, minimum: 1}
          offline_token_idle_lifetime: {type: integer, minimum: 1}
          client_id_issued_at: {type: integer, format: int64}
          updated_at: {type: integer, format: int64}
          generation: {$ref: 'common.yaml#/x-properties/generation'}
          self_registered: {type: boolean}
          client_id_metadata_document: {type: boolean, description: The client comes from the metadata document at its ID}
          software_statement: {type: string, description: The software statement that the client registered with}
          unknown_scopes: {type: array, items: {type: string}, description: Scopes of the client that no token gets until the tenant registers them}
          warnings: {type: array, items: {type: string}, description: Warnings about risky settings that were accepted}
        client_secret_expires_at: {type: integer, format: int64, description: 'The end of the current secret. If it is 0 or missing, the secret never expires'}
        previous_secret_valid: {type: boolean, description: The secret from before the last rotation still works}
        previous_secret_expires_at: {type: integer, format: int64, description: 'Its end. Without one, it works until the next rotation'}
        approved_by: {type: string, description: 'The administrator who approved the client, as named in the audit log'}
        approved_at: {type: integer, format: int64}
        shared_by: {type: string, description: "The owning tenant, if this client is a shared copy. The owner manages names, keys and secrets. This tenant controls the client's destinations and permissions"}
        waiting: {type: object, description: 'Values that the owning tenant has added and this tenant has not accepted yet, by field name. Accept the application again, or set the fields'}
    SelfRegisteredClient:
      type: object
      required: [client_id, enabled, client_id_issued_at, generation, registration_access_token, registration_client_uri]
      properties: &self-registered-client-fields
        <<: *client-response-fields
        client_secret: {type: string, format: password, description: Included only in the response that creates the secret}
        client_secret_expires_at: {type: integer, format: int64, description: '0 means that the secret never expires'}
        registration_access_token: {type: string}
        registration_client_uri: {type: string}
    WSO2Client:
      type: object
      required: [client_id, enabled, client_id_issued_at, generation, registration_access_token, registration_client_uri, ext_token_type, ext_pkce_mandatory, ext_pkce_support_plain, ext_public_client]
      properties:
        <<: *self-registered-client-fields
        access_token_lifetime: {type: integer, minimum: 1, maximum: 2592000}
        user_access_token_lifetime: {type: integer, minimum: 1, maximum: 2592000}
        refresh_token_lifetime: {type: integer, minimum: 1}
        ext_application_display_name: {type: string}
        ext_token_type: {type: string, enum: [JWT, Default]}
        ext_application_token_lifetime: {type: integer}
        ext_user_token_lifetime: {type: integer}
        ext_refresh_token_lifetime: {type: integer}
        ext_id_token_lifetime: {type: integer}
        ext_pkce_mandatory: {type: boolean}
        ext_pkce_support_plain: {type: boolean, description: Same as pkce_plain_allowed}
        ext_public_client: {type: boolean}
    ClientMetadata:
      type: object
      description: The ClientRegistration fields that a client can set itself. They come from OpenID Connect, its logout specifications, and RFC 7591, 8705, 9126, 9396, 9449 and 9701. Other fields are ignored.
      properties:
        client_name: {type: string, maxLength: 256}
        redirect_uris: {type: array, items: {type: string}}
        grant_types: {type: array, items: {type: string}, description: 'Defaults to [authorization_code], which requires redirect_uris'}
        scope: {type: string, description: Defaults to all scopes that the policy allows}
        software_statement: {type: string, description: A JWT from an issuer listed in the policy. Its claims override the other fields}
      additionalProperties: true
    InitialAccessTokenRequest:
      type: object
      properties:
        ttl: {$ref: 'common.yaml#/components/schemas/Lifetime'}
        uses: {type: integer, minimum: 0, maximum: 1000000, description: How often the token can be used. Defaults to 1. 0 means unlimited}
      additionalProperties: false
    InitialAccessToken:
      type: object
      required: [id, created_at, expires_at]
      properties: &initial-access-token-fields
        id: {type: string}
        uses_left: {type: integer, description: Omitted if the number of uses is unlimited}
        created_at: {type: integer, format: int64}
        expires_at: {type: integer, format: int64}
    InitialAccessTokenMade:
      type: object
      required: [id, token, created_at, expires_at]
      properties:
        <<: *initial-access-token-fields
        token: {type: string}
    InitialAccessTokenPage:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/InitialAccessToken'}}
        next_cursor: {type: string}
    StatementIssuer:
      type: object
      required: [issuer]
      properties:
        issuer: {type: string, maxLength: 256, description: The exact iss value of the software statements}
        jwks: {type: object, description: The issuer's public keys}
        jwks_uri: {type: string, description: URL of the issuer's keys. Alternative to jwks}
        alg: {type: string, enum: [ES256, ES384, ES512, EdDSA, Ed25519, PS256, PS384, PS512, RS256, RS384, RS512, ML-DSA-44, ML-DSA-65, ML-DSA-87], description: Signing algorithm of the statements. Defaults to the algorithm of each key}
        software_ids: {type: array, items: {type: string}, description: Software IDs that the issuer can sign statements for. Defaults to all}
        bound_claims: {$ref: 'trusted-issuers.yaml#/components/schemas/BoundClaims'}
      additionalProperties: false
    RegistrationPolicyRequest:
      type: object
      properties:
        <<: &registration-policy-fields
          grant_types: {type: array, items: {type: string}, description: 'Allowed grant types. An empty list means [authorization_code, refresh_token]'}
          scopes: {type: array, items: {type: string}, description: 'Scopes allowed in addition to openid, profile, email, address, phone and offline_access'}
          max_clients: {type: integer, minimum: 0, description: Maximum number of self-registered clients. 0 means 1000}
          max_per_address: {type: integer, minimum: 0, description: 'Maximum registrations per IP address, and updates per client, in an hour at one node. 0 means 100'}
          allowed_origins: {type: array, items: {type: string}, description: Web origins whose pages may register clients (CORS)}
          open: {type: boolean, description: Allows anyone to register without an initial access token}
          statement_issuers:
            type: array
            description: Trusted issuers of software statements (RFC 7591 §2.3)
            items: {$ref: '#/components/schemas/StatementIssuer'}
          require_software_statement: {type: boolean, description: Requires a software statement for every registration}
          assertion_audience_token_endpoint:
            type: boolean
            description: Lets the assertions of all the tenant's clients use the token endpoint as their audience, in addition to the issuer
        unused_lifetime:
          oneOf: [{type: integer, minimum: 0}, {type: string}]
          description: A client that registered without an initial access token is deleted once it has obtained no token for this long, and has none that is still valid. Use seconds or a duration such as 240h. 0 means 30 days
      additionalProperties: false
    RegistrationPolicy:
      type: object
      required: [grant_types, scopes, max_clients, max_per_address, unused_lifetime, allowed_origins, open, assertion_audience_token_endpoint, statement_issuers, require_software_statement]
      properties:
        <<: *registration-policy-fields
        unused_lifetime: {type: integer}
    ClientWithSecret:
      type: object
      required: [client_id, enabled, client_id_issued_at, generation]
      properties:
        <<: *admin-client-fields
        client_secret: {$ref: '#/components/schemas/SelfRegisteredClient/properties/client_secret'}
    AgentRequest:
      type: object
      required: [owner, purpose, expires_at]
      properties:
        <<: *client-fields
        client_secret: *chosen-secret
        client_secret_sha256: *secret-sha256
        client_secret_hash: *secret-hash
        client_secret_expires_at: *secret-end
        previous_secret_keep: *secret-keep
        name: {type: string, maxLength: 256, description: Defaults to the client_name or the client_id}
        owner: {type: string, description: The ID or name of a user}
        purpose: {type: string, maxLength: 256}
        expires_at: {oneOf: [{type: number}, {type: string}], description: 'The end, in Unix seconds or as an RFC 3339 time. No token outlives it'}
        may_start_agents: {type: boolean, description: Defaults to true}
    AgentPatch:
      type: object
      description: Any fields of AgentRequest. `null` resets a field of the client to its default
      additionalProperties: true
    Agent:
      type: object
      required: [id, client_id, name, status, owner, purpose, expires_at, may_start_agents, enabled, generation]
      properties:
        <<: *admin-client-fields
        id: {type: string, description: The same as client_id}
        name: {type: string}
        status: {type: string, enum: [active, stopped, ended]}
        owner: {type: string, description: The ID of a user}
        owner_name: {type: string}
        purpose: {type: string}
        expires_at: {type: integer, format: int64}
        parent: {type: string, description: The agent that started this one}
        may_start_agents: {type: boolean}
        stopped_at: {type: integer, format: int64}
        stop_reason: {type: string, enum: [direct, parent, owner, paused], description: "With `paused`, the owner's directory does not find her, and the agent runs again once it does"}
        last_token: {$ref: '#/components/schemas/AgentToken'}
        client_secret: {$ref: '#/components/schemas/SelfRegisteredClient/properties/client_secret'}
    AgentList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Agent'}}
        next_cursor: {type: string}
    AgentToken:
      type: object
      description: A token that a node remembers in memory. A long scope or audience is shortened
      required: [id, root, client_id, subject, grant_type, scope, audience, issued_at, expires_at]
      properties:
        id: {type: string, description: The jti}
        parent: {type: string, description: The jti of the token that it was exchanged from}
        root: {type: string, description: The jti of the first token of its tree}
        client_id: {type: string}
        subject: {type: string}
        subject_name: {type: string, description: 'The name of the user, if the subject is one'}
        grant_type: {type: string}
        scope: {type: string}
        audience: {type: array, items: {type: string}}
        issued_at: {type: integer, format: int64}
        expires_at: {type: integer, format: int64}
        status: {type: string, enum: [active, revoked, expired], description: Only in the tokens of a tree}
    AgentTree:
      type: object
      required: [agents, tokens, all_nodes_answered]
      properties:
        agents: {type: array, items: {$ref: '#/components/schemas/Agent'}, description: Parents come before their children}
        tokens: {type: array, items: {$ref: '#/components/schemas/AgentToken'}, description: Newest first}
        all_nodes_answered: {type: boolean}
    ChildAgent:
      type: object
      required: [client_id, client_secret, name, grant_types, expires_at]
      properties:
        client_id: {type: string}
        client_secret: {type: string, format: password}
        name: {type: string}
        scope: {type: string}
        resources: {type: array, items: {type: string}}
        grant_types: {type: array, items: {type: string}}
        expires_at: {type: integer, format: int64}
    StopRequest:
      type: object
      properties:
        user: {type: string, description: "A user's ID, name or verified address, or the subject of a person at another issuer. Stops the person's agents, and revokes all tokens and sessions of the person"}
        root: {type: string, description: The jti of a token. Revokes that token and all tokens derived from it}
        token: {type: string, description: "A token of this tenant, or a third party's JWT. Revokes that token and all tokens derived from it"}
    ClientList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Client'}}
        next_cursor: {type: string}
    RotateSecretRequest:
      type: object
      properties:
        client_secret: *chosen-secret
        client_secret_sha256: *secret-sha256
        client_secret_hash: *secret-hash
        client_secret_expires_at: *secret-end
        keep: {$ref: 'common.yaml#/components/schemas/Duration'}
      additionalProperties: false
    RefusedRequest:
      type: object
      required: [at_ms, request_id, node, method, status, cause]
      properties:
        at_ms: {type: integer, format: int64, description: Unix milliseconds}
        request_id: {type: string}
        node: {type: string, description: 'The node that has refused it, or to which the gateway has reported it'}
        gateway: {type: string, description: The name of the gateway that has refused it. Absent if a node has}
        gateway_id: {type: string}
        instance: {type: string, description: The name of the gateway's process}
        api: {type: string, description: The API that was called at the gateway}
        path: {type: string, description: 'The path that was called at the gateway, as far as it consists of plain words'}
        reason: {type: string, description: The gateway's X-Keyraft-Reason}
        api_key_id: {type: string}
        tenant: {type: string}
        client_id: {type: string, description: As the request claims. An unknown ID that may be a secret is left out}
        grant_type: {type: string}
        user: {type: string, description: Only the name of an existing user}
        caller: {type: string, description: The authenticated administrator or gateway}
        method: {type: string}
        route: {type: string}
        status: {type: integer, description: Below 400 if the refusal was a redirect or a login page}
        error: {type: string, description: The error code}
        cause: {type: string, description: 'The true cause in English, which the caller may not have been told'}
        detail: {type: string, description: The internal error behind a 5xx. Only for cluster operators}
        remote: {type: string, description: The caller's address}
    RefusedRequestList:
      type: object
      required: [items, complete]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/RefusedRequest'}}
        complete: {type: boolean, description: False if a node did not answer}
    TrafficInterval:
      type: object
      required: [start, tokens, refused]
      properties:
        start: {type: integer, format: int64}
        tokens: {type: integer, format: int64}
        refused: {type: integer, format: int64}
    Traffic:
      type: object
      required: [tokens, refused, interval_seconds, intervals, complete]
      properties: &traffic-fields
        tokens: {type: integer, format: int64, description: Successful token requests}
        refused: {type: integer, format: int64, description: 'Requests that nodes have refused, without the mistakes of administrators and developers'}
        interval_seconds: {type: integer, format: int64}
        intervals: {type: array, items: {$ref: '#/components/schemas/TrafficInterval'}, description: Oldest first and without gaps}
        complete: {$ref: '#/components/schemas/RefusedRequestList/properties/complete'}
    ClientUsage:
      type: object
      required: [secrets, refusals, tokens, refused, interval_seconds, intervals, complete]
      properties:
        <<: *traffic-fields
        refusals: {type: array, items: {$ref: '#/components/schemas/RefusedRequest'}, description: The ten latest}
        last_used_at: {type: integer, format: int64, description: When the client last authenticated or got a token. Absent if no use is known}
        secrets:
          type: array
          items:
            type: object
            required: [state, created_at]
            properties:
              state: {type: string, description: '`current`, `previous` or `expired`'}
              created_at: {type: integer, format: int64}
              expires_at: {type: integer, format: int64}
              last_used_at: {type: integer, format: int64}
    RegistrationPreview:
      type: object
      required: [problems, warnings]
      properties:
        problems: {type: array, items: {$ref: '#/components/schemas/FieldRemark'}, description: Empty if the request would be accepted}
        warnings: {type: array, items: {$ref: '#/components/schemas/FieldRemark'}, description: Risky settings that would be accepted}
        keeps_secret: {type: boolean, description: 'The chosen secret is the current one, so nothing would be rotated'}
    FieldRemark:
      type: object
      required: [field, detail]
      properties:
        field: {type: string, description: 'The field name with any list index, such as redirect_uris[1]'}
        detail: {type: string, description: How to fix the problem}
    Hop:
      type: object
      description: Lets a confidential client exchange a caller's token for one with a scope that the caller lacks
      required: [from, to]
      additionalProperties: false
      properties:
        from: {type: string, description: The scope that the caller's token needs}
        to: {type: string, description: The scope of the new token}
        from_api: {type: string, description: "The API that the client serves. The caller's token must be for it, and gateways pass that token on to its backend. The default is the only API that uses `from`"}
        to_api: {type: string, description: 'The API that the new token is for. The default is the only API that uses `to`'}
    ClaimRule:
      type: object
      description: Has either a source or a value
      required: [claim]
      additionalProperties: false
      properties:
        claim: {type: string, minLength: 1, description: 'The name. Dots nest, unless written as `\.` or part of a URL. Reserved claims such as `sub` are not allowed'}
        source: {type: string, maxLength: 120, description: 'roles, groups, `attribute:NAME`, each also after `client:`; sub, client_id, entitlements, username, email, any_email, email_verified, name, given_name, family_name, phone_number, phone_number_verified, locale, `keycloak:role_clients`, `keycloak:realm_roles`, `keycloak:client_roles` or `keycloak:resource_access`'}
        value: {description: A fixed value of any JSON type}
        targets: {type: array, items: {type: string, enum: [access_token, id_token, userinfo, introspection]}, description: 'The default is the access token, whose claims introspection always shows'}
        scope: {type: string, description: The rule applies only to tokens with this scope}
        for: {type: string, enum: [users, clients, workloads], description: The rule applies only to tokens with this kind of subject}
        only: {type: array, items: {type: string}, description: Keeps only these values}
        strip_prefix: {type: string, description: 'Keeps only the values with this prefix, and removes it'}
        last_segment: {type: boolean, description: Keeps what follows the last slash of each value}
        prefix: {type: string, description: Is put before each value}
        type: {type: string, enum: [string, boolean, integer, number, json], description: 'Converts each value, and drops those that do not fit'}
        list: {type: boolean, description: 'true always gives a list, and false the first value'}
    TestTokenRequest:
      type: object
      additionalProperties: false
      required: [user]
      properties:
        user: {type: string, description: 'The ID of a user, or `@` and a name'}
        scope: {type: string}
        audience: {type: array, items: {type: string}}
    UserTestToken:
      type: object
      required: [access_token, token_type, expires_in]
      properties:
        access_token: {type: string}
        token_type: {type: string}
        expires_in: {type: integer, format: int64}
        scope: {type: string}
        id_token: {type: string}
    TokenPreviewRequest:
      type: object
      additionalProperties: false
      properties:
        user: {type: string, description: 'The ID of a user, or `@` and a name. If omitted, the client acts for itself'}
        scope: {type: string}
    TokenPreview:
      type: object
      required: [access_token, introspection]
      properties:
        access_token: {type: object, additionalProperties: true}
        id_token: {type: object, additionalProperties: true}
        userinfo: {type: object, additionalProperties: true}
        introspection: {type: object, additionalProperties: true}
