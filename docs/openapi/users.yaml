# Users, with their sessions, consents and credentials.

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
paths:
  /admin/v1/users:
    post:
      operationId: createUser
      tags: [Users]
      summary: Create a user
      description: |-
        The user name is normalized according to RFC 8265. Names that differ only in case, width or Unicode composition
        identify the same account. The API never returns the password.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/UserProfile'}
      responses:
        '201':
          description: Created
          headers: *etag-and-location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/User'}
        <<: *create-problems
    get:
      operationId: listUsers
      tags: [Users]
      summary: List users by ID, or find a user by name
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Search'
        - {name: username, in: query, description: 'Return only the user with this name, compared after normalization', schema: {type: string}}
        - {name: order, in: query, description: Sort the users by ID or by user name, schema: {type: string, enum: [id, name], default: id}}
        - {name: locked, in: query, description: Return only users who are locked out after wrong passwords, schema: {type: boolean}}
        - {name: unapproved, in: query, description: Return only users who have signed up and have no role yet, schema: {type: boolean}}
        - {name: imported, in: query, description: 'If true, return only users whom `keyraft import` has created or found', schema: {type: boolean}}
        - {name: old_password_hash, in: query, description: 'If true, return only users who have an imported password hash and have not signed in since the import', schema: {type: boolean}}
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UserList'}
        <<: *read-problems
  /admin/v1/users/{id}:
    get:
      operationId: getUser
      tags: [Users]
      summary: Get a user
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: The user
          headers: *etag-and-index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/User'}
        <<: *read-problems
    put:
      operationId: replaceUser
      tags: [Users]
      summary: Replace a user
      description: |-
        Omitted fields are reset to their defaults, except the password and `enabled`. Disabling the user or setting a new password
        also ends all their sessions and revokes their tokens in the same change.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/ConfirmLockout'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/UserProfile'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/User'}
        <<: *update-problems
    patch:
      operationId: patchUser
      tags: [Users]
      summary: Update fields of a user (RFC 7396)
      description: |-
        Omitted fields keep their values. `null` resets a field other than `enabled` to its default.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/ConfirmLockout'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/UserPatch'}
          application/merge-patch+json:
            schema: {$ref: '#/components/schemas/UserPatch'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/User'}
        <<: *update-problems
    delete:
      operationId: deleteUser
      tags: [Users]
      summary: Delete a user and revoke their tokens
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/ConfirmLockout'
        - $ref: 'common.yaml#/components/parameters/Purge'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - $ref: 'common.yaml#/components/parameters/DryRun'
      responses:
        '200': {$ref: 'common.yaml#/components/responses/AccessChanged'}
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *delete-problems
  /admin/v1/users/{id}/undelete:
    post:
      operationId: undeleteUser
      tags: [Users]
      summary: Bring a user back from the bin, disabled
      description: |-
        She has her ID, password, factors, linked accounts, roles and groups. The path names her by her ID.
        Earlier tokens stay revoked. The answer is 404 if the caller has no such record in the bin, and 409 if another one is in its way.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/BinEntry'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      responses:
        '200':
          description: Undeleted
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/User'}
        <<: *action-problems
  /admin/v1/users/{id}/password:
    post:
      operationId: setUserPassword
      tags: [Users]
      summary: Set a user's password
      description: |-
        The same change ends all sessions of the user and revokes their tokens. The tenant's password policy applies
        (`password_min_length` and related settings). By default, a password needs at least 10 characters and must not
        be the user name or a very common password.

        An administrator whose password a SCIM source has once set cannot administer until this is done. She then also
        loses her second factors, passkeys and linked accounts, and her email address becomes unverified.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SetPasswordRequest'}
      responses:
        '200':
          description: Updated
          headers: *etag
          content:
            application/json:
              schema: {$ref: '#/components/schemas/User'}
        <<: *update-problems
  /admin/v1/mail:
    get:
      operationId: getMailStatus
      tags: [Users]
      summary: Check whether this node sends mail for the tenant
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      responses:
        '200':
          description: The status
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/MailStatus'}
        <<: *read-problems
  /admin/v1/users/{id}/mail:
    post:
      operationId: sendUserMail
      tags: [Users]
      summary: Send an invitation, a password reset link or a verification link
      description: The call waits for the mail server. The response does not contain the link. A repeated request sends another mail.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/UserMailRequest'}
      responses:
        '200':
          description: The mail server accepted the mail
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SentMail'}
        <<: *body-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
        '429': {description: The address or the tenant has reached its limit of mails, headers: *request-id, content: {application/problem+json: {schema: {$ref: 'common.yaml#/components/schemas/Problem'}}}}
        '502': {description: The mail server did not accept the mail, headers: *request-id, content: {application/problem+json: {schema: {$ref: 'common.yaml#/components/schemas/Problem'}}}}
  /admin/v1/users/{id}/reset-link:
    post:
      operationId: createResetLink
      tags: [Users]
      summary: Create a single-use password reset link that is valid for one hour
      description: |-
        The link replaces any earlier link and points to the configured issuer. It is shown only once, because the
        server stores only a keyed hash of its token. Ending all of the user's logins also ends the link.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '201':
          description: The link
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ResetLink'}
        '401': {$ref: 'common.yaml#/components/responses/P401'}
        '403': {$ref: 'common.yaml#/components/responses/P403'}
        '404': {$ref: 'common.yaml#/components/responses/P404'}
        '409': {$ref: 'common.yaml#/components/responses/P409'}
        '500': {$ref: 'common.yaml#/components/responses/P500'}
        '503': {$ref: 'common.yaml#/components/responses/P503'}
    delete:
      operationId: withdrawResetLink
      tags: [Users]
      summary: Revoke a user's password reset link
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '204':
          description: The user no longer has a reset link
          headers: *no-store
        '401': {$ref: 'common.yaml#/components/responses/P401'}
        '403': {$ref: 'common.yaml#/components/responses/P403'}
        '404': {$ref: 'common.yaml#/components/responses/P404'}
        '409': {$ref: 'common.yaml#/components/responses/P409'}
        '500': {$ref: 'common.yaml#/components/responses/P500'}
        '503': {$ref: 'common.yaml#/components/responses/P503'}
  /admin/v1/users/{id}/logins:
    delete:
      operationId: endUserLogins
      tags: [Users]
      summary: End all sessions of a user and revoke their tokens
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Done'}
        <<: *read-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
  /admin/v1/users/{id}/lockout:
    delete:
      operationId: unlockUser
      tags: [Users]
      summary: Unlock a user and reset the count of wrong passwords
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Done'}
        <<: *read-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
  /admin/v1/lockouts/{id}:
    delete:
      operationId: unlockName
      tags: [Users]
      summary: Unlock a user by the name that they type at login
      description: >-
        `id` is any login name of the user, or `~` followed by the base64url of the name. The call also unlocks a
        directory user who has never signed in. It does not change a lockout in the directory itself.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Done'}
        <<: *read-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
  /admin/v1/users/{id}/sessions:
    get:
      operationId: listUserSessions
      tags: [Users]
      summary: List a user's active sessions
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SessionList'}
        <<: *read-problems
  /admin/v1/users/{id}/sessions/{sid}:
    delete:
      operationId: endUserSession
      tags: [Users]
      summary: End a session and revoke the tokens that depend on it
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - {name: sid, in: path, required: true, schema: {type: string, minLength: 1}}
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Done'}
        <<: *read-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
  /admin/v1/users/{id}/grants:
    get:
      operationId: listUserGrants
      tags: [Users]
      summary: List a user's devices and offline grants
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UserGrantList'}
        <<: *read-problems
  /admin/v1/users/{id}/grants/{grant}:
    delete:
      operationId: endUserGrant
      tags: [Users]
      summary: End a device or an offline grant and revoke its tokens
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - {name: grant, in: path, required: true, schema: {type: string, minLength: 1}}
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Done'}
        <<: *read-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
  /admin/v1/users/{id}/consents:
    get:
      operationId: listUserConsents
      tags: [Users]
      summary: List the consents that a user has given to applications
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: One page of the list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ConsentList'}
        <<: *read-problems
  /admin/v1/users/{id}/consents/{client}:
    delete:
      operationId: forgetUserConsent
      tags: [Users]
      summary: Revoke a user's consent for a client, and the client's tokens for that user
      description: The tokens end even if the client needed no consent. An unknown client gets 404.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - {name: client, in: path, required: true, description: 'The client ID. If it is a URL, send `~` followed by the URL in unpadded base64url', schema: {type: string, minLength: 1}}
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Done'}
        <<: *read-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
  /admin/v1/users/{id}/links:
    post:
      operationId: linkUser
      tags: [Users]
      summary: Link a user to a subject of an identity provider, or confirm her link
      description: |-
        The subject takes the place of one that she had at that provider, and her logins then end. An account that was cut
        off from its provider works again. A subject that leads to another account is refused with 400.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/UserLink'}
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Done'}
        <<: *update-problems
  /admin/v1/users/{id}/credentials:
    get:
      operationId: listUserCredentials
      tags: [Users]
      summary: List the second factors of a user
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/Limit'
        - $ref: 'common.yaml#/components/parameters/Cursor'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: The complete list
          headers: *index
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CredentialList'}
        <<: *read-problems
  /admin/v1/users/{id}/credentials/{credential}:
    delete:
      operationId: deleteUserCredential
      tags: [Users]
      summary: Remove a second factor or a linked account
      description: |-
        Removing the last second factor also removes the recovery codes. Removing a linked account ends all of the user's
        sessions and tokens.
      x-keyraft-tenanted: true
      security: [{adminToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - {name: credential, in: path, required: true, schema: {type: string, minLength: 1}}
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Done'}
        <<: *read-problems
        '409': {$ref: 'common.yaml#/components/responses/P409'}
components:
  schemas:
    UserProfile:
      type: object
      required: [username]
      properties:
        <<: &user-fields
          username: {type: string}
          enabled: {type: boolean}
          email: {type: string}
          email_verified: {type: boolean}
          name: {type: string}
          given_name: {type: string}
          family_name: {type: string}
          phone_number: {type: string}
          phone_number_verified: {type: boolean}
          locale: {type: string}
          roles: {type: array, items: {type: string}}
          groups: {type: array, items: {type: string}}
          entitlements: {type: array, items: {type: string}}
          claims: {type: object, additionalProperties: true, description: Additional claims of the user. Claims that have their own field or that the server sets are not allowed}
          second_factor: {type: boolean, description: Requires a second factor in addition to the password}
          must_change_password: {type: boolean, description: The user must choose a new password at the next password login}
          signed_up: {type: boolean, description: 'The user has created the account herself, and stays a partner whatever her roles are. An update keeps this unless it names it'}
        password: {type: string, format: password, description: Password login is not possible until a password is set}
        password_hash: {type: string, maxLength: 256, writeOnly: true, description: 'A hash from another server as a PHC string. Alternative to password. The formats are $argon2id$…, $pbkdf2-sha256$i=10000$salt$hash and $sha256$salt$hash; sha512 can replace sha256, and PBKDF2 may also use sha1. The last format hashes the password followed by the salt. The limits are 1500000 iterations for PBKDF2 and m=65536,t=10,p=4 for argon2id. The first login replaces the hash with an argon2id hash'}
        imported:
          type: object
          writeOnly: true
          description: What a user brings from another server. Accepted only on creation
          properties:
            id: {type: string, description: 'The ID that the user keeps as sub. It must be a UUID in lower case, or the subject of one of her links at a provider with `keep_subjects`, which is then the default'}
            totp_secret: {type: string, description: 'The base32 secret of an authenticator app that uses SHA-1, 6 digits and 30 seconds'}
            links:
              type: array
              maxItems: 10
              description: Accounts at identity providers of the tenant that the user can sign in with
              items:
                type: object
                required: [provider, subject]
                properties:
                  provider: {type: string}
                  subject: {type: string}
                  roles: {type: array, items: {type: string}, description: 'Those of her `roles` that this provider has given, and that its rules can take away'}
                additionalProperties: false
          additionalProperties: false
        id: {$ref: 'common.yaml#/x-properties/read-only'}
        has_password: {$ref: 'common.yaml#/x-properties/read-only'}
        old_password_hash: {$ref: 'common.yaml#/x-properties/read-only'}
        user_store: {$ref: 'common.yaml#/x-properties/read-only'}
        scim_source: {$ref: 'common.yaml#/x-properties/read-only'}
        identity_provider: {$ref: 'common.yaml#/x-properties/read-only'}
        provider_subject: {$ref: 'common.yaml#/x-properties/read-only'}
        cut_off: {$ref: 'common.yaml#/x-properties/read-only'}
        given_roles: {$ref: 'common.yaml#/x-properties/read-only'}
        provider_roles: {$ref: 'common.yaml#/x-properties/read-only'}
        lapsed_roles: {$ref: 'common.yaml#/x-properties/read-only'}
        locked_until: {$ref: 'common.yaml#/x-properties/read-only'}
        created_at: {$ref: 'common.yaml#/x-properties/read-only'}
        updated_at: {$ref: 'common.yaml#/x-properties/read-only'}
        generation: {$ref: 'common.yaml#/x-properties/read-only'}
      additionalProperties: false
    UserPatch:
      type: object
      description: Fields of a UserProfile. null resets a field to its default
      additionalProperties: true
    User:
      type: object
      required: [id, username, enabled, has_password, created_at, updated_at, generation]
      properties:
        <<: *user-fields
        id: {type: string, description: "The user's permanent ID, which is the public subject in tokens"}
        has_password: {type: boolean}
        old_password_hash: {type: boolean, description: The password hash was imported from another server. It is replaced when the user signs in}
        warnings: {type: array, items: {type: string}, description: 'Data that applications will reject or never see, such as an unverified email address or an unregistered group'}
        user_store: {type: string, description: The user's directory or realm. Omitted for users in the built-in store}
        scim_source: {type: string, description: The SCIM source that manages the user}
        lapsed_roles: {type: array, items: {type: string}, description: 'The entries in `roles` that give nothing, because their provider or directory is disabled, no longer maps them, or has not confirmed her in time'}
        identity_provider: {type: string, description: 'The provider that is her only way in, because it has created the account or her SCIM source names it'}
        provider_subject: {type: string, description: 'Her subject there, if it has created the account'}
        cut_off: {type: boolean, description: 'The provider or directory that has created the account is gone, or has another issuer or subject claim now'}
        given_roles:
          type: array
          description: The entries in `roles` that a provider's rule gives. An update must keep them
          items:
            type: object
            required: [role, provider]
            properties:
              role: {type: string}
              provider: {type: string}
        provider_roles:
          type: array
          items: {type: string}
          description: |-
            The entries in `roles` that come only from an identity provider. They do not grant scopes that start with
            `keyraft:`. For that, give the role by a group, or by a rule in `role_mapping`.
        locked_until: {type: integer, format: int64, description: 'End of the lockout after wrong passwords, in seconds since 1970. Omitted if the account is not locked'}
        created_at: {type: integer, format: int64}
        updated_at: {type: integer, format: int64}
        generation: {$ref: 'common.yaml#/x-properties/generation'}
    UserList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/User'}}
        next_cursor: {type: string}
    SessionList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Session'}}
        next_cursor: {type: string}
    Session:
      type: object
      required: [id, created_at, auth_time, expires_at, acr, amr]
      properties:
        id: {type: string, description: The `sid` claim in ID tokens}
        created_at: {type: integer, format: int64, description: 'In seconds since 1970, like `auth_time` and `expires_at`'}
        auth_time: {type: integer, format: int64, description: When the user last authenticated}
        expires_at: {type: integer, format: int64, description: 'When the session expires, regardless of activity'}
        acr: {type: string, description: '`urn:keyraft:acr:1fa`, or `urn:keyraft:acr:2fa` for two factors'}
        amr: {type: array, items: {type: string}, description: 'Authentication methods (RFC 8176): `pwd`, `otp`, `pop` for a passkey, `mfa` for two factors'}
        user_agent: {type: string}
        address: {type: string}
    UserGrantList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/UserGrant'}}
        next_cursor: {type: string}
    UserGrant:
      type: object
      description: Access that outlasts the user's sessions, because she has approved it for a device or with `offline_access`
      required: [id, client_id, scopes, created_at, expires_at]
      properties:
        id: {type: string}
        client_id: {type: string}
        scopes: {type: array, items: {type: string}}
        created_at: {type: integer, format: int64, description: 'In seconds since 1970, like `expires_at`'}
        expires_at: {type: integer, format: int64, description: When it ends unless a refresh extends it}
    ConsentList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Consent'}}
        next_cursor: {type: string}
    Consent:
      type: object
      required: [client_id, scopes, granted_at]
      properties:
        client_id: {type: string}
        scopes: {type: array, items: {type: string}}
        claims: {type: array, items: {type: string}}
        resources: {type: array, items: {type: string}}
        granted_at: {type: integer, format: int64, description: In seconds}
    CredentialList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Credential'}}
        next_cursor: {type: string}
    Credential:
      type: object
      required: [id, kind, created_at]
      properties:
        id: {type: string}
        kind: {type: string, enum: [totp, passkey, recovery, external]}
        name: {type: string, description: The name that the user chose}
        created_at: {type: integer, format: int64, description: 'In seconds since 1970, like `used_at`'}
        used_at: {type: integer, format: int64}
        subject: {type: string, description: 'Of a linked account: her subject at the provider'}
        confirmed: {type: boolean, description: 'Of a linked account: an administrator has made or confirmed the link'}
    UserLink:
      type: object
      required: [provider, subject]
      properties:
        provider: {type: string, description: The name of an identity provider}
        subject: {type: string, description: The value of its subject claim}
      additionalProperties: false
    SetPasswordRequest:
      type: object
      required: [password]
      properties:
        password: {type: string, format: password}
        must_change_password: {$ref: '#/components/schemas/UserProfile/properties/must_change_password'}
      additionalProperties: false
    MailStatus:
      type: object
      required: [enabled]
      properties:
        enabled: {type: boolean}
    UserMailRequest:
      type: object
      required: [kind]
      properties:
        kind: {type: string, enum: [invitation, password_reset, verification]}
        to: {type: string, description: No mail is sent unless the user still has this address}
    SentMail:
      type: object
      required: [to, expires_at]
      properties:
        to: {type: string}
        expires_at: {type: integer, format: int64, description: In seconds}
    ResetLink:
      type: object
      required: [url, expires_at]
      properties:
        url: {type: string, format: uri, description: 'The single-use link, shown only once'}
        expires_at: {type: integer, format: int64, description: In seconds}
