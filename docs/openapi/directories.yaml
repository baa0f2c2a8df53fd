# LDAP directories and Kerberos realms.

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
  /admin/v1/user-stores:
    post:
      operationId: createUserStore
      tags: [Directories]
      summary: Add a directory
      description: |-
        Users of the directory can then sign in as `CORP/alice`. They can also use `alice` if no earlier user store has
        that name. This request does not contact the directory. Use `POST …/check` to test it.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/UserStoreMembers'}
      responses:
        '201':
          description: Added
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UserStore'}
        <<: *create-problems
    get:
      operationId: listUserStores
      tags: [Directories]
      summary: List user stores by name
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
              schema: {$ref: '#/components/schemas/UserStoreList'}
        <<: *read-problems
  /admin/v1/user-stores/{id}:
    get:
      operationId: getUserStore
      tags: [Directories]
      summary: Get a user store
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: The user store
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UserStore'}
        <<: *read-problems
    put:
      operationId: replaceUserStore
      tags: [Directories]
      summary: Replace a user store
      description: |-
        Omitted fields are reset to their defaults, except `enabled`. The name does not change.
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
            schema: {$ref: '#/components/schemas/UserStoreMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UserStore'}
        <<: *update-problems
    patch:
      operationId: patchUserStore
      tags: [Directories]
      summary: Update fields of a user store (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field other than `enabled` to its default.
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
            schema: {$ref: 'common.yaml#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: 'common.yaml#/components/schemas/RegistryPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UserStore'}
        <<: *update-problems
    delete:
      operationId: deleteUserStore
      tags: [Directories]
      summary: Delete a user store
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/user-stores/{id}/check:
    post:
      operationId: checkUserStore
      tags: [Directories]
      summary: Test a user store and report problems
      description: |-
        Tests the connection, certificate, bind account, clock, users and groups on each server. The status is 200 even
        if a step fails, so check `ok` in each step.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                username: {type: string, description: A user to look up as part of the test}
      responses:
        '200':
          description: The report
          headers: *no-store
          content:
            application/json:
              schema: {type: array, items: {$ref: 'common.yaml#/components/schemas/CheckStep'}}
        <<: *body-problems
        '422': {$ref: 'common.yaml#/components/responses/P422'}
  /admin/v1/kerberos-realms:
    post:
      operationId: createKerberosRealm
      tags: [Directories]
      summary: Add a Kerberos realm
      description: |-
        Clients can then exchange the realm's tickets for tokens (`grant_type=kerberos`). With `spnego`, the login page
        also accepts the tickets.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/KerberosRealmMembers'}
      responses:
        '201':
          description: Added
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KerberosRealm'}
        <<: *create-problems
    get:
      operationId: listKerberosRealms
      tags: [Directories]
      summary: List Kerberos realms by name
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
              schema: {$ref: '#/components/schemas/KerberosRealmList'}
        <<: *read-problems
  /admin/v1/kerberos-realms/{id}:
    get:
      operationId: getKerberosRealm
      tags: [Directories]
      summary: Get a Kerberos realm
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: The Kerberos realm
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KerberosRealm'}
        <<: *read-problems
    put:
      operationId: replaceKerberosRealm
      tags: [Directories]
      summary: Replace a Kerberos realm
      description: |-
        Omitted fields are reset to their defaults, except `enabled`. The name does not change.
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
            schema: {$ref: '#/components/schemas/KerberosRealmMembers'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KerberosRealm'}
        <<: *update-problems
    patch:
      operationId: patchKerberosRealm
      tags: [Directories]
      summary: Update fields of a Kerberos realm (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field other than `enabled` to its default.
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
            schema: {$ref: 'common.yaml#/components/schemas/RegistryPatch'}
          application/merge-patch+json:
            schema: {$ref: 'common.yaml#/components/schemas/RegistryPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/KerberosRealm'}
        <<: *update-problems
    delete:
      operationId: deleteKerberosRealm
      tags: [Directories]
      summary: Delete a Kerberos realm
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/kerberos-realms/{id}/check:
    post:
      operationId: checkKerberosRealm
      tags: [Directories]
      summary: Test a Kerberos realm and report problems
      description: |-
        Checks the keytab, services, clock and user store without contacting a KDC. The status is 200 even if a step
        fails, so check `ok` in each step.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/RegistryName'
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                username: {type: string, description: A principal to look up as part of the test}
                ticket: {type: string, description: 'A ticket to test, in the format of kerberos_token. The test does not consume it'}
      responses:
        '200':
          description: The report
          headers: *no-store
          content:
            application/json:
              schema: {type: array, items: {$ref: 'common.yaml#/components/schemas/CheckStep'}}
        <<: *body-problems
        '422': {$ref: 'common.yaml#/components/responses/P422'}
components:
  schemas:
    UserStoreMembers:
      type: object
      additionalProperties: false
      properties:
        <<: &user-store-fields
          name: {type: string, minLength: 1, maxLength: 64, description: The domain that users type before the slash in their user name. Required on creation}
          display_name: {type: string, maxLength: 255}
          type: {type: string, enum: [ldap, active_directory, samba, openldap, 389ds, freeipa], description: 'The preset that supplies the default filters and attributes. Changing it can change the ID attribute, which gives all users new accounts'}
          enabled: {type: boolean, description: "If false, the store's users cannot sign in or get tokens"}
          order: {type: integer, format: int32, description: Position in the lookup order for user names without a domain. The built-in store is always first}
          urls: {type: array, minItems: 1, maxItems: 16, items: {type: string}, description: 'Server URLs, such as ldaps://host:636 or ldap://host:389. Keyraft uses the first server that works'}
          start_tls: {type: boolean, description: 'Enables StartTLS for ldap:// URLs. Required except for loopback addresses'}
          server_name: {type: string, maxLength: 255, description: The name that the server certificate must contain. Defaults to the host in the URL}
          certificates: {type: string, description: Trusted CA certificates in PEM format. Defaults to the system's CAs}
          bind_dn: {type: string, maxLength: 1024, description: The account that Keyraft uses to look up users}
          user_base: {type: string, minLength: 1, maxLength: 1024, description: Base DN for user searches}
          user_filter: {type: string, maxLength: 4096, description: Filter that selects the users who can sign in (RFC 4515)}
          login_attributes: {type: array, maxItems: 16, items: {type: string}, description: Attributes that are matched against the login name. The first attribute provides the user name in Keyraft}
          id_attribute: {type: string, description: "The attribute with the user's permanent ID, such as entryUUID or objectGUID. The default depends on the type"}
          group_base: {type: string, maxLength: 1024, description: 'Base DN for group searches. If omitted, groups are not looked up'}
          group_filter: {type: string, maxLength: 4096}
          group_name_attribute: {type: string, description: Defaults to cn}
          member_attribute: {type: string, description: The attribute that lists a group's members. The default depends on the type}
          group_nesting: {type: integer, format: int32, maximum: 20, description: Maximum depth of nested groups. Defaults to 5. -1 disables nesting}
          claim_mapping: {type: array, maxItems: 100, items: {$ref: 'key-managers.yaml#/components/schemas/ClaimMapping'}, description: 'Maps attributes to email, name, given_name, family_name, phone_number, locale or custom claims'}
          role_mapping: {type: array, maxItems: 1000, items: {$ref: 'key-managers.yaml#/components/schemas/ClaimMapping'}, description: Maps group names or DNs to roles}
          trust_email: {type: boolean, description: Treats the directory's email addresses as verified}
          password_change_url: {type: string, maxLength: 256, description: 'The HTTPS page where users change their directory password. Keyraft shows it when the directory demands a new password'}
          timeout: {description: Timeout for one call. Defaults to 3 s. The maximum is 30 s, allOf: [{$ref: 'common.yaml#/components/schemas/Lifetime'}]}
          connections: {type: integer, format: int32, minimum: 0, maximum: 256, description: Maximum concurrent connections per node. Defaults to 8}
        bind_password: {type: string, format: password, writeOnly: true, description: 'Stored sealed and never returned. If omitted, the stored password is kept. Send it again if a change to urls, start_tls, server_name or certificates selects a different server'}
        created_at: {$ref: 'common.yaml#/x-properties/read-only'}
    UserStore:
      type: object
      required: [name, type, enabled, order, urls, user_base, created_at]
      properties:
        <<: *user-store-fields
        created_at: {type: integer, format: int64}
    UserStoreList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/UserStore'}}
        next_cursor: {type: string}
    KerberosRealmMembers:
      type: object
      additionalProperties: false
      properties:
        <<: &kerberos-realm-fields
          name: {type: string, minLength: 1, maxLength: 200, description: 'The realm name as it appears in tickets, such as EXAMPLE.COM. Required on creation'}
          enabled: {type: boolean, description: "If false, the realm's tickets are rejected"}
          services: {type: array, maxItems: 100, items: {type: string}, description: "Accepted service principals, such as HTTP/login.example.com. Leave empty if the realm's users sign in only through a cross-realm trust"}
          trusted_realms: {type: array, maxItems: 100, items: {type: string}, description: Other realms of this tenant whose users can present tickets for these services through a cross-realm trust. Defaults to none}
          user_store: {type: string, description: "The user store where the realm's principals are looked up. If omitted, the principals are separate users"}
          spnego: {type: boolean, description: Lets browsers sign in with the realm's tickets}
          domain_sid: {type: string, description: SID of the domain whose groups are accepted}
          role_mapping: {type: array, maxItems: 1000, items: {$ref: 'key-managers.yaml#/components/schemas/ClaimMapping'}, description: Maps group SIDs to roles}
          clock_skew: {description: Allowed clock difference. Defaults to 5 min. The maximum is 10 min, allOf: [{$ref: 'common.yaml#/components/schemas/Lifetime'}]}
        keytab: {type: string, format: password, writeOnly: true, description: 'The keytab file in base64, required with `services`. Stored sealed and never returned. If omitted, the stored keytab is kept'}
        keys: {$ref: 'common.yaml#/x-properties/read-only'}
        created_at: {$ref: 'common.yaml#/x-properties/read-only'}
    KerberosRealm:
      type: object
      required: [name, enabled, services, keys, created_at]
      properties:
        <<: *kerberos-realm-fields
        keys: {type: array, items: {type: string}, description: 'The keytab entries, each with principal, version and encryption type'}
        created_at: {type: integer, format: int64}
    KerberosRealmList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/KerberosRealm'}}
        next_cursor: {type: string}
