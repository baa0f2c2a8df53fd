# Trusted issuers.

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
  delete-problems: &delete-problems
    <<: *read-problems
    '409': {$ref: 'common.yaml#/components/responses/P409'}
    '412': {$ref: 'common.yaml#/components/responses/P412'}
    '422': {$ref: 'common.yaml#/components/responses/P422'}
paths:
  /admin/v1/trusted-issuers/{id}/subjects:
    post:
      operationId: assignSubject
      tags: [Trusted issuers]
      summary: Give a subject to an issuer
      description: |-
        From now on, only this issuer's tokens yield the `sub`. Unless it had the name already, the earlier tokens
        with that `sub` are revoked. `id` may also be the issuer of a key manager. The response is that of
        `POST /admin/v1/revocations`.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/WaitGateways'
        - $ref: 'common.yaml#/components/parameters/Timeout'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [subject]
              properties:
                subject: {type: string, description: The subject as the issuer names it}
      responses:
        '200':
          description: Assigned
          headers: *no-store
          content:
            application/json:
              schema: {$ref: 'revocations.yaml#/components/schemas/Revocation'}
            text/event-stream: {schema: {type: string}}
        <<: *update-problems
  /admin/v1/trusted-issuers/{id}/check:
    post:
      operationId: checkTrustedIssuer
      tags: [Trusted issuers]
      summary: Check a trusted issuer
      description: |-
        Fetches the keys or metadata as a token request does, and checks `bound_claims` and the issuer's clients.
        A step with both `ok` and `fix` has not failed, but could not be verified or needs attention.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
      responses:
        '200':
          description: The report
          headers: *no-store
          content:
            application/json:
              schema: {type: array, items: {$ref: 'common.yaml#/components/schemas/CheckStep'}}
        <<: *body-problems
        '422': {$ref: 'common.yaml#/components/responses/P422'}
  /admin/v1/trusted-issuers:
    post:
      operationId: createTrustedIssuer
      tags: [Trusted issuers]
      summary: Add a trusted issuer
      description: |-
        Keyraft then accepts the issuer's JWTs as assertions (RFC 7523). With `token_exchange`, it also accepts them for
        token exchange (RFC 8693). Provide the keys in exactly one of `jwks`, `jwks_uri` and `pem`. An issuer of kind
        `saml` issues SAML 2.0 assertions (RFC 7522). Provide its certificates in exactly one of `certificates` and
        `metadata`.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TrustedIssuerMembers'}
      responses:
        '201':
          description: Added
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TrustedIssuer'}
        <<: *create-problems
    get:
      operationId: listTrustedIssuers
      tags: [Trusted issuers]
      summary: List trusted issuers by name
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
              schema: {$ref: '#/components/schemas/TrustedIssuerList'}
        <<: *read-problems
  /admin/v1/trusted-issuers/{id}:
    get:
      operationId: getTrustedIssuer
      tags: [Trusted issuers]
      summary: Get a trusted issuer
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: The trusted issuer
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TrustedIssuer'}
        <<: *read-problems
    put:
      operationId: replaceTrustedIssuer
      tags: [Trusted issuers]
      summary: Replace a trusted issuer
      description: |-
        Omitted fields are reset to their defaults, except `enabled`. The name does not change.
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
            schema: {$ref: '#/components/schemas/TrustedIssuerMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TrustedIssuer'}
        <<: *update-problems
    patch:
      operationId: patchTrustedIssuer
      tags: [Trusted issuers]
      summary: Update fields of a trusted issuer (RFC 7396)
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
              schema: {$ref: '#/components/schemas/TrustedIssuer'}
        <<: *update-problems
    delete:
      operationId: deleteTrustedIssuer
      tags: [Trusted issuers]
      summary: Delete a trusted issuer
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *delete-problems
components:
  schemas:
    BoundClaims:
      type: object
      maxProperties: 30
      description: |-
        Conditions on the claims of the issuer's tokens. Each listed claim must match one of its listed values. In a
        value, `*` matches any text without `/` or `:`. If `*` is the whole last segment, as in `acme/*`, it matches all
        remaining text. A name that starts with `/` is the path to a nested claim, such as `/kubernetes.io/namespace`.
        Required if many customers share the issuer, as with GitHub Actions.
      additionalProperties:
        oneOf:
          - {type: array, minItems: 1, maxItems: 100, items: {oneOf: [{type: string, minLength: 1, maxLength: 512}, {type: number}, {type: boolean}]}}
          - {type: string, minLength: 1, maxLength: 512}
          - {type: number}
          - {type: boolean}
    ClientRule:
      type: object
      additionalProperties: false
      required: [client_id, bound_claims]
      properties:
        client_id: {type: string, minLength: 1, maxLength: 120}
        bound_claims: {$ref: '#/components/schemas/BoundClaims'}
    TrustedIssuerMembers:
      type: object
      additionalProperties: false
      properties:
        <<: &trusted-issuer-fields
          name: {type: string, minLength: 1, maxLength: 512, description: 'Identifies the record, and defaults to `issuer`. JWT issuers with the same `issuer` need names of up to 64 letters, digits, dots, hyphens and underscores'}
          issuer: {type: string, minLength: 1, maxLength: 512, description: "The exact iss value of the issuer's tokens. Defaults to `name`, and cannot change"}
          ca_certificates: {$ref: 'common.yaml#/x-properties/ca_certificates'}
          client_certificate: {$ref: 'common.yaml#/x-properties/client_certificate'}
          client_key: {$ref: 'common.yaml#/x-properties/client_key'}
          bearer_token_file: {type: string, description: 'A file on the nodes with a token for fetching its public keys. The node setting `issuer_token_files` must allow it for this tenant and URL, and names the CAs'}
          kind: {type: string, enum: [jwt, saml], description: The assertion format. Defaults to jwt}
          enabled: {type: boolean, description: "If false, the issuer's assertions are rejected"}
          certificates:
            description: Signing certificates of a SAML issuer in PEM format. Alternative to metadata. Several certificates can be valid at the same time
            oneOf:
              - {type: string, maxLength: 65536}
              - {type: array, maxItems: 10, items: {type: string, maxLength: 65536}}
          metadata: {type: string, description: "The issuer's SAML metadata document or its HTTPS URL. From a document, Keyraft stores the certificates"}
          roles_claim: {type: string, maxLength: 512, description: 'The claim or attribute with the roles of a subject that is not a Keyraft user'}
          role_mapping: {type: array, maxItems: 100, items: {$ref: 'key-managers.yaml#/components/schemas/ClaimMapping'}, description: Maps the issuer's roles to Keyraft roles}
          roles_by_name: {$ref: 'identity-providers.yaml#/components/schemas/IdentityProviderMembers/properties/roles_by_name'}
          jwks: {type: object, description: "The issuer's public keys. Set at most one of `jwks`, `jwks_uri` and `pem`. Without any of them, Keyraft reads `jwks_uri` from the issuer's discovery document"}
          jwks_uri: {type: string, description: HTTPS URL of the issuer's public keys}
          pem: {type: string, description: 'Certificates or public keys, for tokens without kid'}
          audiences: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 512}, description: "Accepted aud values in addition to Keyraft's issuer and token endpoint. For SAML, they also count as recipients"}
          subject_claim: {type: string, maxLength: 100, description: The claim that identifies the subject. Defaults to sub}
          map_to_user: {type: boolean, description: Requires the subject to exactly match a user name in the tenant}
          shares_subjects_with: {type: string, description: 'Another issuer at which each subject of this issuer means the same. Without it, a subject that belongs to another issuer becomes `ISSUER#SUBJECT`'}
          claim_mapping: {type: array, maxItems: 30, items: {$ref: 'key-managers.yaml#/components/schemas/ClaimMapping'}}
          clients: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 512}, description: Clients that can use the issuer's tokens. Defaults to all clients of the tenant}
          scopes: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 512}, description: The maximum set of scopes that the issuer's tokens can grant}
          max_lifetime: {description: "Maximum accepted lifetime of the issuer's tokens, up to one day. Defaults to 1 h", allOf: [{$ref: 'common.yaml#/components/schemas/Lifetime'}]}
          token_exchange: {type: boolean, description: Allows token exchange with the issuer's tokens}
          one_time: {type: boolean, description: 'Accepts each JWT only once, by its jti. A JWT without a jti is then rejected. Defaults to false. A SAML assertion is always accepted only once'}
          client_id: {type: string, maxLength: 120, description: "The approved client that the issuer's tokens belong to. Such a token needs no client credentials, and a JWT can authenticate this client"}
          client_mapping: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/ClientRule'}, description: "Other clients than client_id for the tokens that meet conditions. The first matching rule counts, unless the request names a client"}
          bound_claims: {$ref: '#/components/schemas/BoundClaims'}
        bearer_token: {type: string, format: password, writeOnly: true, description: 'A token for fetching its public keys. Stored sealed and never returned. If omitted, the stored token is kept, and an empty one removes it. Send it again with another URL or CA'}
        has_bearer_token: {type: boolean, description: Read-only. True if a bearer token is stored. An update ignores it}
        created_at: {$ref: 'common.yaml#/x-properties/read-only'}
    TrustedIssuer:
      type: object
      required: [name, issuer, enabled, created_at]
      properties:
        <<: *trusted-issuer-fields
        has_bearer_token: {type: boolean, description: True if a bearer token is stored}
        created_at: {type: integer, format: int64}
    TrustedIssuerList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/TrustedIssuer'}}
        next_cursor: {type: string}
