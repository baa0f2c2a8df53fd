# Signing keys, and what expires.

# Headers and errors for the operations below. OpenAPI has no $ref to a set of them, so each file has its own.
x-headers:
  no-store: &no-store
    X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
    Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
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
paths:
  /admin/v1/keys:
    get:
      operationId: listKeys
      tags: [Keys]
      summary: List the public parts of the signing keys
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
              schema: {$ref: '#/components/schemas/KeyList'}
        <<: *read-problems
  /admin/v1/keys/rotate:
    post:
      operationId: rotateKey
      tags: [Keys]
      summary: Rotate a signing key
      description: |-
        A planned rotation publishes the next key, which starts signing after all caches have it. With `emergency`, fresh
        keys replace all signing and SAML keys of the tenant at once, and the tokens of the old keys are rejected.
        `wait=gateways` then adds a receipt. `signer` applies only to `alg`. The status is 503 if the key for `alg` needs a
        device that is down; name another `signer` then.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RotateKeyRequest'}
      responses:
        '200':
          description: The result of the rotation
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RotatedKey'}
            text/event-stream: {schema: {type: string}}
        <<: *create-problems
  /admin/v1/signers:
    get:
      operationId: listSigners
      tags: [Keys]
      summary: List the signers that the tenant may choose for a new signing key
      description: The list shows the signers of the node that answers. An operator adds signers with the setting `keys.signers`.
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
              schema: {$ref: '#/components/schemas/SignerList'}
        <<: *read-problems
  /admin/v1/saml-keys:
    get:
      operationId: listSamlKeys
      tags: [Keys]
      summary: List the tenant's SAML signing keys, oldest first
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
              schema: {$ref: '#/components/schemas/SamlKeyList'}
        <<: *read-problems
  /admin/v1/saml-keys/rotate:
    post:
      operationId: rotateSamlKey
      tags: [Keys]
      summary: Create the next SAML key
      description: |-
        The key appears in the metadata immediately and starts signing two weeks later. With `emergency`, it starts
        signing immediately, and all other SAML keys are revoked.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      requestBody:
        required: false
        content:
          application/json:
            schema:
              type: object
              properties:
                emergency: {type: boolean}
              additionalProperties: false
      responses:
        '200':
          description: The key
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SamlKey'}
        <<: *body-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
  /admin/v1/expiring:
    get:
      operationId: listExpiring
      tags: [Keys]
      summary: List what expires soon in the tenant, or has expired in the last week
      x-keyraft-tenanted: true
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
              schema: {$ref: '#/components/schemas/ExpiringList'}
        <<: *read-problems
components:
  schemas:
    JWK:
      type: object
      required: [kty, kid, alg, use]
      properties:
        kty: {type: string, enum: [EC, OKP, RSA, AKP]}
        pub: {type: string, description: The key of ML-DSA (RFC 9964)}
        use: {type: string, enum: [sig]}
        kid: {type: string}
        alg: {type: string}
        crv: {type: string}
        x: {type: string}
        y: {type: string}
        n: {type: string}
        e: {type: string}
    JWKSet:
      type: object
      required: [keys]
      properties:
        keys: {type: array, items: {$ref: '#/components/schemas/JWK'}}
    KeyList:
      type: object
      required: [items]
      properties:
        items:
          type: array
          items:
            type: object
            required: [kid, alg, state, signer, created_at]
            properties:
              kid: {type: string}
              alg: {type: string, enum: [ES256, EdDSA, PS256, RS256, ML-DSA-44, ML-DSA-65, ML-DSA-87]}
              state: {type: string, enum: [next, active, retired, revoked]}
              signer: {type: string, description: 'Name of the signer. `builtin` means that the nodes sign themselves'}
              device_id: {type: string, description: 'CKA_ID in hex, if the private key is in a PKCS #11 device'}
              created_at: {type: integer, format: int64}
              active_at: {type: integer, format: int64, description: 'When the key started signing, or is scheduled to start'}
              known_at: {type: integer, format: int64, description: 'Set while the key signs although caches may lack it, as for the first ID tokens of a new client. Access tokens wait until then'}
              retires_at: {type: integer, format: int64, description: 'When the key stops signing. For the active key, this is the next scheduled rotation'}
              gone_at: {type: integer, format: int64, description: When the key's last token expires and the key is no longer published}
              jwk: {$ref: '#/components/schemas/JWK'}
        next_cursor: {type: string}
    SignerList:
      type: object
      required: [items]
      properties:
        items:
          type: array
          items:
            type: object
            required: [name, kind, algs, available]
            properties:
              name: {type: string}
              kind: {type: string, enum: [builtin, pkcs11]}
              algs: {type: array, items: {type: string, enum: [ES256, EdDSA, PS256, RS256, ML-DSA-44, ML-DSA-65, ML-DSA-87]}, description: Empty for a device that has not answered since the node started}
              available: {type: boolean, description: Whether the signer works on the node that answers}
            additionalProperties: false
        next_cursor: {type: string}
      additionalProperties: false
    SamlKey:
      type: object
      required: [state, certificate, created_at, signs_from]
      properties:
        state: {type: string, enum: [next, active, retired]}
        certificate: {type: string, description: In PEM format}
        created_at: {type: integer}
        signs_from: {type: integer}
      additionalProperties: false
    SamlKeyList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/SamlKey'}}
        next_cursor: {type: string}
      additionalProperties: false
    RotateKeyRequest:
      type: object
      properties:
        alg: {type: string, enum: [ES256, EdDSA, PS256, RS256, ML-DSA-44, ML-DSA-65, ML-DSA-87]}
        signer: {type: string, description: 'The signer of the new key and of its successors, from `/admin/v1/signers`. By default, the signer stays the same'}
        emergency: {type: boolean}
      additionalProperties: false
    RotatedKey:
      type: object
      required: [kid, alg, active, signs_from]
      properties:
        kid: {type: string}
        alg: {type: string}
        active: {type: boolean}
        signs_from: {type: integer, format: int64}
        seq: {type: integer, format: int64}
        head: {type: integer, format: int64}
        receipt: {type: array, items: {$ref: 'revocations.yaml#/components/schemas/Confirmation'}}
        complete: {type: boolean}
    Expiring:
      type: object
      required: [kind, id, expires_at, expired, automatic]
      properties:
        kind:
          type: string
          enum: [client_secret, client_certificate, agent, api_key, application_key, admin_token, initial_access_token,
            signing_key, saml_key, trusted_issuer, user_store, key_manager, identity_provider, service_provider,
            cluster_ca, node_certificate, tls_certificate, client_ca, smtp_ca]
        tenant: {type: string}
        id: {type: string, description: The record or the node that holds it}
        detail: {type: string, description: 'A name, the ID of a secret, or the subject of a certificate'}
        expires_at: {type: integer, format: int64}
        expired: {type: boolean}
        automatic: {type: boolean, description: Keyraft replaces it by itself}
        application: {type: string, description: The ID of an API key's application}
        application_name: {type: string}
    ExpiringList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Expiring'}}
        next_cursor: {type: string}
        missing_nodes: {$ref: 'cluster.yaml#/components/schemas/LogLevels/properties/missing_nodes'}
