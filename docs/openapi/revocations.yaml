# Revocations, their receipts, and the explanation of a token.

# Headers and errors for the operations below. OpenAPI has no $ref to a set of them, so each file has its own.
x-headers:
  no-store: &no-store
    X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
    Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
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
paths:
  /admin/v1/revocations:
    post:
      operationId: createRevocation
      tags: [Tokens]
      summary: Revoke one token, or all tokens of a user, client, application or tenant
      description: |-
        The request must have exactly one target. The server returns 200 after the revocation is committed and applied
        on this node. With `wait=gateways`, the response also lists the gateways that have acknowledged the revocation.
        With `Accept: text/event-stream`, the server sends an updated response after each acknowledgement. Revoking a
        signing key requires an admin token. If that key is active, its successor takes over signing.

        The targets `subject`, `client_id`, `application` and `all` revoke access tokens, refresh tokens, sessions,
        authorization codes, and pushed, device and CIBA requests. This includes access tokens that other clients
        obtained through token exchange. Access tokens are not stored, so the server does not check whether any are
        still valid.

        404 means that nothing was revoked because the user, client or application is unknown. A deleted target stays
        known while its tokens may still be valid. Subjects asserted by a trusted issuer stay known for at least one
        month. With `force=true`, the server accepts any `subject`.

        An admin token with `revoke_only`, or a client's own token with `keyraft:revoke`, may name only a person in `subject`.
        She need not have an account.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
        - $ref: 'common.yaml#/components/parameters/Force'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RevocationRequest'}
      responses:
        '200':
          description: Revoked
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Revocation'}
            text/event-stream: {schema: {type: string}}
        <<: *create-problems
  /admin/v1/receipt:
    get:
      operationId: getReceipt
      tags: [Tokens]
      summary: Wait for the gateways to confirm all of the tenant's revocations so far
      description: |-
        This gives a receipt for a change that came without one, such as a deactivation by SCIM, a logout or a restore.
        It is incomplete while a change has yet to reach some subscriptions or API keys. Until then, another change of that API gets 409.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Timeout'
      responses:
        '200':
          description: The receipt, which may be incomplete
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Revocation'}
        <<: *read-problems
  /admin/v1/revocations/preview:
    post:
      operationId: previewRevocation
      tags: [Tokens]
      summary: Preview the effect of a revocation
      description: |-
        Accepts the same body as a revocation and changes nothing. The counts are based on refresh tokens, because JWTs
        are not stored. Counting stops after a few thousand tokens.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RevocationRequest'}
      responses:
        '200':
          description: The holders of the affected tokens
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RevocationPreview'}
        <<: *body-problems
  /admin/v1/explain:
    post:
      operationId: explain
      tags: [Tokens]
      summary: Explain why a gateway would accept or reject a token now
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ExplainRequest'}
      responses:
        '200':
          description: The decision and the rule that made it
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Explanation'}
        <<: *body-problems
components:
  schemas:
    RevocationRequest:
      type: object
      description: Exactly one target, and optionally issued_before
      properties:
        token: {type: string, description: 'Revokes an access or ID token and the tokens exchanged from it, or a refresh token and its whole grant'}
        client_id: {type: string, description: 'Revokes everything issued to this client and the agents below it, including in tenants that it is shared with'}
        subject: {type: string, description: 'Revokes everything issued for a user, identified by ID, user name or any subject that a client knows. Also accepts other subjects of valid tokens'}
        session: {type: string, description: 'Ends a login session, identified by its `sid`, and revokes the tokens that came from it'}
        application: {type: string, description: Revokes everything issued to this application's clients}
        api_key: {type: string, description: 'Revokes an API key, identified by its ID or its text. `token` accepts the text too'}
        key_id: {type: string, description: Revokes all tokens that this signing key has signed}
        root: {type: string, description: 'Revokes all tokens in a delegation tree, identified by the jti of its first token'}
        all: {type: boolean, description: 'Revokes everything in the tenant, at every key manager or only at `key_manager`. All users must sign in again, and all clients need new tokens'}
        issued_before: {type: integer, format: int64, minimum: 0, description: Limits the revocation to tokens issued (iat) and sessions started at or before this time}
        key_manager: {type: string, description: 'The key manager that the token, client or subject belongs to; by default the built-in one. At a global key manager, the revocation counts in this tenant, or in all if an operator sends it in the tenant `default`'}
      additionalProperties: false
    ExternalRevocation:
      type: object
      required: [key_manager, kind]
      properties:
        key_manager: {type: string}
        kind: {type: string, enum: [token, client, subject, all]}
        target: {type: string}
        all_tenants: {type: boolean, description: It counts in every tenant that uses this global key manager}
        reason: {type: string, enum: [key_manager_gone, no_subject_claim, token_unconfirmed], description: Why the tokens stay valid}
        detail: {type: string, description: What to do about that}
        claims: {type: array, items: {type: string}, description: The claims with which a subject is compared}
        user: {$ref: '#/components/schemas/EndedUser'}
    EndedUser:
      type: object
      description: What has become of a revoked subject at her own server. A preview asks no other server, and leaves this out
      required: [status, sessions_ended]
      properties:
        status:
          type: string
          enum: [confirmed, unknown, unconfirmed]
          description: '`confirmed`: her server or her account here knows the name. `unknown`: the server does not. `unconfirmed`: it was not asked, or has not answered'
        subjects: {type: array, items: {type: string}, description: 'Her IDs at that server, which are revoked too'}
        sessions_ended: {type: boolean, description: The server has ended her sessions and refresh tokens}
        error: {type: string, description: Why a call to the server has failed}
    Revocation:
      type: object
      required: [seq, head]
      properties:
        seq: {type: integer, format: int64, description: Position in the event log. The revocation covers tokens issued at a lower head}
        head: {type: integer, format: int64}
        found: {$ref: '#/components/schemas/Found'}
        current_secret_created_at: {type: integer, format: int64, description: 'After `end-leaked-secret`: when the secret was made that still works'}
        ended: {type: array, items: {$ref: '#/components/schemas/ExternalRevocation'}, description: What ends at other key managers}
        not_ended: {type: array, items: {$ref: '#/components/schemas/ExternalRevocation'}, description: What cannot be ended there. A receipt is then not complete}
        warnings: {type: array, items: {type: string}}
        receipt: {type: array, items: {$ref: '#/components/schemas/Confirmation'}}
        complete: {type: boolean, description: "Every recorded gateway process has confirmed the revocation, has signed off or has closed, and none may have a connection of the tokens open, and `not_ended` is empty"}
    Confirmation:
      type: object
      required: [gateway, head, ms, ok, fail_mode]
      properties:
        node: {type: string, description: 'With the reason `cut_off`: a node that may serve the tenant in outage mode until `closes_at`. `gateway` is then empty'}
        gateway: {type: string}
        name: {type: string, description: The name under which the gateway is registered}
        instance: {type: string}
        head: {type: integer, format: int64}
        ms: {type: integer, nullable: true, description: Milliseconds from the revocation to the gateway's acknowledgement}
        ok: {type: boolean}
        fail_mode: {type: string, enum: [closed, open]}
        reason: {type: string, enum: [unconfirmed, unsupported_kind, unknown_processes, cut_off, lingering], description: 'Why `ok` is false. `lingering`: the process refuses the tokens, but connections that are already open may still use them'}
        linger_ms: {type: integer, format: int64, description: 'For how long its open connections outlive the check of their token; -1 for no limit'}
        lingers_until: {type: integer, format: int64, description: 'When the last open connection with a revoked token ends, in Unix seconds, if that is known'}
        closes_at: {type: integer, format: int64, description: 'When a missing gateway stops accepting tokens if it stays silent, in Unix seconds. Omitted if it never does'}
    Found:
      type: object
      description: |-
        The objects that were active for the target when it was revoked. Omitted for a token, signing key, delegation
        tree or third-party tokens, because Keyraft does not know their holders
      required: [users, clients, subjects, sessions, grants, complete]
      properties:
        users: {type: integer}
        clients: {type: integer}
        subjects: {type: integer, description: The subjects that identify the user or client in tokens}
        sessions: {type: integer}
        grants: {type: integer, description: Grants that had a refresh token. Access tokens are not stored and cannot be counted}
        complete: {type: boolean, description: 'If false, the actual numbers may be higher'}
    RevocationPreview:
      type: object
      required: [clients, users, sessions, refresh_tokens, complete]
      properties:
        clients: {$ref: '#/components/schemas/Party'}
        users: {$ref: '#/components/schemas/Party'}
        sessions: {type: integer, description: The user's sessions that would end}
        refresh_tokens: {type: integer, description: Refresh tokens that would be revoked}
        ended: {$ref: '#/components/schemas/Revocation/properties/ended'}
        not_ended: {$ref: '#/components/schemas/Revocation/properties/not_ended'}
        warnings: {type: array, items: {type: string}}
        owned_apis: {$ref: '#/components/schemas/Party'}
        shared_applications: {$ref: '#/components/schemas/Party'}
        suspends:
          description: For a user, the applications that disabling or deleting her would suspend. Omitted if there are none. A revocation suspends nothing
          type: object
          required: [count, names]
          properties:
            count: {type: integer}
            names: {type: array, maxItems: 20, items: {type: string}}
            ended: {type: array, items: {$ref: '#/components/schemas/ExternalRevocation'}, description: What that ends at other key managers}
            not_ended: {type: array, items: {$ref: '#/components/schemas/ExternalRevocation'}}
            warnings: {type: array, items: {type: string}}
        complete: {$ref: '#/components/schemas/Found/properties/complete'}
    Party:
      type: object
      required: [count, names]
      properties:
        count: {type: integer}
        names: {type: array, maxItems: 20, items: {type: string}, description: A sample of the names}
    ExplainRequest:
      type: object
      required: [token]
      properties:
        token: {type: string}
        api: {type: string, description: 'The API where the token is used. If omitted, the token is checked without the rules of an API'}
        method: {type: string, description: 'HTTP method of the API request. If omitted, the token must be valid for every method'}
        url: {type: string, description: 'The full URL or path, as the client sent it. If omitted, the token must be valid for every operation'}
        mcp_method: {type: string, description: 'The method of a request to an MCP server. If omitted, only the server-wide scopes apply'}
        mcp_name: {type: string, description: 'The tool, prompt or resource URI, plain or encoded as in the header Mcp-Name'}
        tool: {type: string, description: 'Short for the `mcp_method` tools/call with this `mcp_name`'}
        address: {type: string, description: "The client's IP address, if `token` is an API key that is limited to networks"}
        context_removed: {type: boolean, description: "If true, `url` does not include the API's context, as for a gateway with the setting `context_removed`"}
        websocket: {type: boolean, description: 'If true, the request is a WebSocket handshake'}
        audience:
          description: The setting `audience` of the gateway
          oneOf:
            - {type: string, minLength: 1, maxLength: 255}
            - {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 255}}
      additionalProperties: false
    Explanation:
      type: object
      required: [accepted, rule, key_manager, reason, detail, applied_index]
      properties:
        accepted: {type: boolean}
        rule: {type: string, description: The check that determined the result}
        key_manager: {type: string}
        reason: {type: string, description: The gateway's reason code for the rejection}
        detail: {type: string}
        scope: {type: string, description: 'For `insufficient_scope`, the space-separated scopes that would be sufficient'}
        seq: {type: integer, format: int64, description: Sequence number of the revocation that covers the token}
        applied_index: {type: integer, format: int64}
