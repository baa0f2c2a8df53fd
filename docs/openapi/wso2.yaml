# The paths that WSO2's clients and gateways call.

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
  oauth-errors: &oauth-errors
    '400': {$ref: 'common.yaml#/components/responses/O400'}
    '404': {$ref: 'common.yaml#/components/responses/O404'}
    '500': {$ref: 'common.yaml#/components/responses/O500'}
    '503': {$ref: 'common.yaml#/components/responses/O503'}
  oauth-client-errors: &oauth-client-errors
    <<: *oauth-errors
    '401': {$ref: 'common.yaml#/components/responses/O401'}
    '405': {$ref: 'common.yaml#/components/responses/O405'}
paths:
  /api/identity/oauth2/dcr/v1.1/register:
    post:
      operationId: registerClientDCR
      tags: [OAuth]
      summary: Register a client (WSO2 Identity Server format)
      description: |-
        The request and response have the fields of `/oauth2/register` plus WSO2's fields. The token may be sent as the
        password of Basic authentication, where WSO2 clients send a user's password.
      x-keyraft-tenanted: true
      security: [{initialAccessToken: []}, {userAndToken: []}, {}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2ClientMetadata'}
      responses:
        '201':
          description: Registered
          headers: *no-store
          content:
            application/json:
              schema: {$ref: 'clients.yaml#/components/schemas/WSO2Client'}
        <<: *oauth-client-errors
        '413': {$ref: 'common.yaml#/components/responses/O413'}
        '429': {$ref: 'common.yaml#/components/responses/O429'}
  /api/identity/oauth2/dcr/v1.1/register/{client_id}:
    get:
      operationId: readRegistrationDCR
      tags: [OAuth]
      summary: Get the calling client's registration (RFC 7592)
      x-keyraft-tenanted: true
      security: [{registrationAccessToken: []}, {userAndToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/ClientId'
      responses:
        '200':
          description: The registration
          headers: *no-store
          content:
            application/json:
              schema: {$ref: 'clients.yaml#/components/schemas/WSO2Client'}
        <<: *oauth-client-errors
    put:
      operationId: updateRegistrationDCR
      tags: [OAuth]
      summary: Replace the calling client's registration (RFC 7592)
      description: |-
        `client_id` is optional. The response contains a new registration access token, and the old token becomes
        invalid.
      x-keyraft-tenanted: true
      security: [{registrationAccessToken: []}, {userAndToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/ClientId'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2ClientMetadata'}
      responses:
        '200':
          description: Updated
          headers: *no-store
          content:
            application/json:
              schema: {$ref: 'clients.yaml#/components/schemas/WSO2Client'}
        <<: *oauth-client-errors
        '413': {$ref: 'common.yaml#/components/responses/O413'}
        '429': {$ref: 'common.yaml#/components/responses/O429'}
    delete:
      operationId: deleteRegistrationDCR
      tags: [OAuth]
      summary: Delete the calling client and revoke its tokens (RFC 7592)
      x-keyraft-tenanted: true
      security: [{registrationAccessToken: []}, {userAndToken: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/ClientId'
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *oauth-client-errors
  /client-registration/v0.17/register:
    post:
      operationId: registerClient017
      tags: [OAuth]
      summary: Register a client (format of older WSO2 products)
      description: |-
        Works like `/oauth2/register`, with the field names of version 0.17. Tenants without `wso2_compatibility` return
        404. A caller with an administrator's user name and password can register anything that an administrator can.
        The token may be sent in place of the password. The response has no registration access token, so the client
        cannot update or delete itself.
      x-keyraft-tenanted: true
      security: [{initialAccessToken: []}, {userAndToken: []}, {}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2Registration'}
      responses:
        '200':
          description: Registered
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Registered'}
        <<: *oauth-client-errors
        '403': {$ref: 'common.yaml#/components/responses/O403'}
        '413': {$ref: 'common.yaml#/components/responses/O413'}
        '429': {$ref: 'common.yaml#/components/responses/O429'}
  /internal/data/v1/keymanagers:
    get:
      operationId: wso2KeyManagers
      tags: [Gateway]
      summary: List key managers without their credentials (WSO2 gateway format)
      description: Covers only tenants with `wso2_gateways`.
      security: [{gatewayCredential: []}, {userAndGateway: []}]
      parameters:
        - $ref: '#/components/parameters/WSO2Tenant'
        - $ref: '#/components/parameters/WSO2Domain'
      responses:
        '200':
          description: The list
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2KeyManagers'}
        <<: *read-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /internal/data/v1/revokedjwt:
    get:
      operationId: wso2RevokedTokens
      tags: [Gateway]
      summary: List active revocations of tokens, users and clients (WSO2 gateway format)
      description: |-
        Without a tenant, it covers all of the credential's tenants that have `wso2_gateways`. The end of an application, or of all
        tokens, is listed for each client. The server streams the whole list, with no size limit. It sends at most 16 of these responses at the same time.
      security: [{gatewayCredential: []}, {userAndGateway: []}]
      parameters:
        - $ref: '#/components/parameters/WSO2Tenant'
        - $ref: '#/components/parameters/WSO2Domain'
      responses:
        '200':
          description: The list
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Revoked'}
        <<: *read-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /internal/data/v1/apis:
    get:
      operationId: wso2APIs
      tags: [Gateway]
      summary: List up to 10,000 registered APIs (WSO2 gateway format)
      description: Covers only tenants with `wso2_gateways`.
      security: [{gatewayCredential: []}, {userAndGateway: []}]
      parameters:
        - $ref: '#/components/parameters/WSO2Tenant'
        - $ref: '#/components/parameters/WSO2Domain'
      responses:
        '200':
          description: The list
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2APIs'}
        <<: *read-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /internal/data/v1/scopes:
    get:
      operationId: wso2Scopes
      tags: [Gateway]
      summary: List scopes and their roles (WSO2 gateway format)
      description: Covers only tenants with `wso2_gateways`.
      security: [{gatewayCredential: []}, {userAndGateway: []}]
      parameters:
        - $ref: '#/components/parameters/WSO2Tenant'
        - $ref: '#/components/parameters/WSO2Domain'
      responses:
        '200':
          description: The list
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Scopes'}
        <<: *read-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /internal/data/v1/notify:
    post:
      operationId: wso2Notify
      tags: [Gateway]
      summary: Report a revocation from a key manager (WSO2 notifier format)
      description: |-
        Requires the credential of one key manager, sent as a bearer token or as the password of Basic authentication.
        `createNotifyCredential` creates the credential. The request revokes only tokens of that key manager. The server
        responds when the revocation is committed, and gateways enforce it shortly afterwards. Repeating the request has
        no effect.
      security: [{notifyCredential: []}, {userAndNotifier: []}]
      parameters:
        - {name: X-WSO2-KEY-MANAGER, in: header, description: 'Ignored, like the tenantDomain in the body. The credential says who reports', schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2Notice'}
      responses:
        '200':
          description: Keyraft has stored the revocation
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Noted'}
        <<: *body-problems
        '429': {$ref: 'common.yaml#/components/responses/P429'}
  /api/am/devportal/v3/applications:
    get:
      operationId: listWSO2Applications
      tags: [Applications]
      summary: List applications (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - {name: query, in: query, description: 'A part of the name, with or without `name:` before it', schema: {type: string}}
        - {name: sortBy, in: query, description: Ignored. The list is sorted by name, schema: {type: string}}
        - {name: sortOrder, in: query, schema: {type: string, enum: [asc, desc]}}
        - {name: groupId, in: query, description: Ignored, schema: {type: string}}
        - {name: limit, in: query, schema: {type: integer, minimum: 0}}
        - {name: offset, in: query, schema: {type: integer, minimum: 0, maximum: 10000}}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2ApplicationList'}
        default: {$ref: '#/components/responses/WSO2Refused'}
    post:
      operationId: createWSO2Application
      tags: [Applications]
      summary: Create an application
      description: |-
        Works like `/devportal/v1/applications`, with the field names of WSO2's devportal v3. `throttlingPolicy` is
        accepted but has no effect. If the owner has an application of this name, the answer is 409.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2ApplicationMembers'}
      responses:
        '201':
          description: Success
          headers: *location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Application'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}:
    get:
      operationId: getWSO2Application
      tags: [Applications]
      summary: Get an application with its keys
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Application'}
        default: {$ref: '#/components/responses/WSO2Refused'}
    put:
      operationId: updateWSO2Application
      tags: [Applications]
      summary: Replace an application
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2ApplicationMembers'}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Application'}
        default: {$ref: '#/components/responses/WSO2Refused'}
    delete:
      operationId: deleteWSO2Application
      tags: [Applications]
      summary: Delete an application with its keys
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '200':
          description: Deleted
          headers: *request-id
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/apis:
    get:
      operationId: listWSO2APIs
      tags: [Applications]
      summary: List the catalogue (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - {name: limit, in: query, schema: {type: integer, minimum: 0}}
        - {name: offset, in: query, schema: {type: integer, minimum: 0, maximum: 10000}}
        - {name: query, in: query, description: 'A part of the name, or terms such as `name:"Pizza" version:1`', schema: {type: string}}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {type: object, required: [count, list], properties: {count: {type: integer}, pagination: {type: object}, list: {type: array, items: {$ref: '#/components/schemas/WSO2API'}}}}
        default: {$ref: '#/components/responses/WSO2Refused'}

  /api/am/devportal/v3/apis/{id}:
    get:
      operationId: getWSO2API
      tags: [Applications]
      summary: Get an API of the catalogue (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2API'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/publisher/v4/apis:
    get:
      operationId: listWSO2PublishedAPIs
      tags: [Applications]
      summary: List the catalogue at the path of WSO2's publisher
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - {name: limit, in: query, schema: {type: integer, minimum: 0}}
        - {name: offset, in: query, schema: {type: integer, minimum: 0, maximum: 10000}}
        - {name: query, in: query, description: 'A part of the name, or terms such as `name:"Pizza" version:1`', schema: {type: string}}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {type: object, required: [count, list], properties: {count: {type: integer}, pagination: {type: object}, list: {type: array, items: {$ref: '#/components/schemas/WSO2API'}}}}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/publisher/v4/search:
    get:
      operationId: searchWSO2APIs
      tags: [Applications]
      summary: Search the catalogue at the path of WSO2's publisher
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - {name: limit, in: query, schema: {type: integer, minimum: 0}}
        - {name: offset, in: query, schema: {type: integer, minimum: 0, maximum: 10000}}
        - {name: query, in: query, description: 'A part of the name, or terms such as `name:"Pizza" version:1`', schema: {type: string}}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {type: object, required: [count, list], properties: {count: {type: integer}, pagination: {type: object}, list: {type: array, items: {$ref: '#/components/schemas/WSO2API'}}}}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/publisher/v4/apis/{id}:
    get:
      operationId: getWSO2PublishedAPI
      tags: [Applications]
      summary: Get an API of the catalogue at the path of WSO2's publisher
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2API'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/key-managers:
    get:
      operationId: listWSO2OfferedKeyManagers
      tags: [Applications]
      summary: List the key managers that give keys (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {type: object, required: [count, list], properties: {count: {type: integer}, pagination: {type: object}, list: {type: array, items: {$ref: '#/components/schemas/WSO2OfferedKeyManager'}}}}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/throttling-policies/application:
    get:
      operationId: listWSO2ApplicationTiers
      tags: [Applications]
      summary: List the one tier of applications, `Unlimited`
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - {name: limit, in: query, schema: {type: integer, minimum: 0}}
        - {name: offset, in: query, schema: {type: integer, minimum: 0, maximum: 10000}}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {type: object, required: [count, list], properties: {count: {type: integer}, pagination: {type: object}, list: {type: array, items: {type: object, properties: {name: {type: string}, policyLevel: {type: string}}}}}}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/api-keys/{key}/generate:
    post:
      operationId: generateWSO2APIKey
      tags: [Applications]
      summary: Create an API key (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - {name: key, in: path, required: true, description: PRODUCTION or SANDBOX, schema: {type: string}}
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2APIKeyMembers'}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {type: object, required: [apikey, validityTime], properties: {apikey: {type: string, format: password}, validityTime: {type: integer, description: 'In seconds, or -1'}}}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/api-keys/{key}/revoke:
    post:
      operationId: revokeWSO2APIKey
      tags: [Applications]
      summary: Revoke an API key (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - {name: key, in: path, required: true, description: PRODUCTION or SANDBOX, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [apikey], properties: {apikey: {type: string, format: password}}}
      responses:
        '200':
          description: Revoked
          headers: *request-id
        default: {$ref: '#/components/responses/WSO2Refused'}
  /services/Version:
    get:
      operationId: getWSO2Version
      tags: [OAuth]
      summary: Name the version of WSO2 API Manager that Keyraft stands in for
      description: Clients of version 1 of its APIs ask this first. Tenants without `wso2_compatibility` return 404.
      x-keyraft-tenanted: true
      security: []
      responses:
        '200':
          description: Success
          headers: *request-id
          content:
            application/xml: {}
        <<: *oauth-errors

  /api/am/devportal/v3/subscriptions:
    get:
      operationId: listWSO2Subscriptions
      tags: [Applications]
      summary: List the subscriptions of an application, or to an API (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - {name: applicationId, in: query, description: Required without `apiId`, schema: {type: string}}
        - {name: groupId, in: query, description: Ignored, schema: {type: string}}
        - {name: apiId, in: query, schema: {type: string}}
        - {name: limit, in: query, schema: {type: integer, minimum: 0}}
        - {name: offset, in: query, schema: {type: integer, minimum: 0, maximum: 10000}}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {type: object, required: [count, list], properties: {count: {type: integer}, pagination: {type: object}, list: {type: array, items: {$ref: '#/components/schemas/WSO2Subscription'}}}}
        default: {$ref: '#/components/responses/WSO2Refused'}
    post:
      operationId: createWSO2Subscription
      tags: [Applications]
      summary: Ask for a subscription for all keys
      x-keyraft-tenanted: true
      security: [{developer: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2Subscription'}
      responses:
        '201':
          description: Success
          headers: *location
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Subscription'}
        default: {$ref: '#/components/responses/WSO2Refused'}

  /api/am/devportal/v3/subscriptions/{id}:
    get:
      operationId: getWSO2Subscription
      tags: [Applications]
      summary: Get a subscription
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Subscription'}
        default: {$ref: '#/components/responses/WSO2Refused'}
    put:
      operationId: updateWSO2Subscription
      tags: [Applications]
      summary: Repeat a subscription as it is, since only an approver changes its plan
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2Subscription'}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Subscription'}
        default: {$ref: '#/components/responses/WSO2Refused'}
    delete:
      operationId: deleteWSO2Subscription
      tags: [Applications]
      summary: Give up a subscription, unless it is blocked
      description: |-
        It is also refused if a new one would undo an approver's choice of plan, keys or scopes, because the API needs no approval.
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '200':
          description: Deleted
          headers: *request-id
        default: {$ref: '#/components/responses/WSO2Refused'}

  /api/am/devportal/v3/applications/{id}/generate-keys:
    post:
      operationId: generateWSO2Key
      tags: [Applications]
      summary: Create a key (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2KeyMembers'}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Key'}
        '202':
          description: The key manager has not finished yet, or was unreachable
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Key'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/map-keys:
    post:
      operationId: mapWSO2Key
      tags: [Applications]
      summary: Use an existing client at a key manager as a key
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2KeyMembers'}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Key'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/oauth-keys:
    get:
      operationId: listWSO2Keys
      tags: [Applications]
      summary: List an application's keys
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2KeyList'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}:
    get:
      operationId: getWSO2Key
      tags: [Applications]
      summary: Get a key (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
        - {name: groupId, in: query, description: Ignored, schema: {type: string}}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Key'}
        default: {$ref: '#/components/responses/WSO2Refused'}
    put:
      operationId: updateWSO2Key
      tags: [Applications]
      summary: Update a key in Keyraft and at its key manager (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2KeyMembers'}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Key'}
        '202':
          description: The key manager has not finished yet, or was unreachable
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Key'}
        default: {$ref: '#/components/responses/WSO2Refused'}
    delete:
      operationId: deleteWSO2Key
      tags: [Applications]
      summary: Delete a key and its client
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
      responses:
        '200':
          description: Deleted
          headers: *request-id
        '202':
          description: The key manager has not finished yet, or was unreachable
          headers: *no-store
          content:
            application/json:
              schema: {$ref: 'applications.yaml#/components/schemas/OwedDeletion'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/regenerate-secret:
    post:
      operationId: regenerateWSO2Secret
      tags: [Applications]
      summary: Replace a key's secret (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Regenerated'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/clean-up:
    post:
      operationId: cleanUpWSO2Key
      tags: [Applications]
      summary: Delete a key, whether or not its creation has finished (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
      responses:
        '200':
          description: Deleted
          headers: *request-id
        '202':
          description: The key manager has not finished yet, or was unreachable
          headers: *no-store
          content:
            application/json:
              schema: {$ref: 'applications.yaml#/components/schemas/OwedDeletion'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/generate-token:
    post:
      operationId: generateWSO2Token
      tags: [Applications]
      summary: Get a test token for a key (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2TokenMembers'}
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Token'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/secrets:
    get:
      operationId: listWSO2Secrets
      tags: [Applications]
      summary: List a key's secrets
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
      responses:
        '200':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2SecretList'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/generate-secret:
    post:
      operationId: generateWSO2Secret
      tags: [Applications]
      summary: Add a second secret to a key
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2SecretMembers'}
      responses:
        '201':
          description: Success
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Secret'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /api/am/devportal/v3/applications/{id}/oauth-keys/{key}/revoke-secret:
    post:
      operationId: revokeWSO2Secret
      tags: [Applications]
      summary: Revoke one of a key's secrets
      x-keyraft-tenanted: true
      security: [{developer: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/KeyId'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2SecretId'}
      responses:
        '204': {$ref: 'common.yaml#/components/responses/Done'}
        default: {$ref: '#/components/responses/WSO2Refused'}
  /keymanager-operations/dcr/register:
    post:
      operationId: wso2CreateClient
      tags: [Clients]
      summary: Register a client (format that WSO2 API Manager sends to an identity server)
      description: |-
        Set `ext_param_client_id` and `ext_param_client_secret` to keep the client's existing ID and secret. Unknown
        fields are ignored.
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2OperationsClient'}
      responses:
        '201':
          description: Registered. Only this response contains the secret
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2OperationsClient'}
        <<: *create-problems
  /keymanager-operations/dcr/register/{id}:
    get:
      operationId: wso2GetClient
      tags: [Clients]
      summary: Get a client
      description: |-
        The ID in the path may also be base64url-encoded. One that fits two clients gets 409.
        These paths cannot change or delete a client that has a `keyraft:` scope.
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2OperationsClient'}
        <<: *action-problems
    put:
      operationId: wso2PutClient
      tags: [Clients]
      summary: Update a client
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2OperationsClient'}
      responses:
        '200':
          description: Updated
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2OperationsClient'}
        <<: *update-problems
    delete:
      operationId: wso2DeleteClient
      tags: [Clients]
      summary: Delete a client
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '204':
          description: Deleted. The client's tokens are rejected
          headers: *no-store
        <<: *action-problems
  /keymanager-operations/dcr/register/{id}/regenerate-consumer-secret:
    post:
      operationId: wso2RotateSecret
      tags: [Clients]
      summary: Replace a client's secret and revoke the old secret immediately
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '200':
          description: The client with its new secret
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2OperationsClient'}
        <<: *action-problems
  /keymanager-operations/dcr/register/{id}/change-owner:
    post:
      operationId: wso2ChangeOwner
      tags: [Clients]
      summary: Change a client's owner (has no effect in Keyraft)
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - {name: applicationOwner, in: query, description: The new owner. The response repeats this value, schema: {type: string}}
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2OperationsClient'}
        <<: *action-problems
  /keymanager-operations/user-info/claims:
    get:
      operationId: wso2Claims
      tags: [Users]
      summary: Get a user's claims
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - {name: username, in: query, description: 'The user name, optionally followed by @ and the tenant', schema: {type: string}}
        - {name: domain, in: query, description: The user store. PRIMARY is the built-in store, schema: {type: string}}
        - {name: dialect, in: query, description: 'http://wso2.org/claims, or http://wso2.org/oidc/claim', schema: {type: string}}
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Claims'}
        <<: *read-problems
  /keymanager-operations/user-info/claims/generate:
    post:
      operationId: wso2GenerateClaims
      tags: [Users]
      summary: Get a user's claims, with the parameters in the body
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2ClaimsQuestion'}
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Claims'}
        <<: *create-problems
  /api/identity/oauth2/v1.0/scopes:
    get:
      operationId: wso2ListScopes
      tags: [Scopes]
      summary: List the tenant's scopes
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - {name: startIndex, in: query, description: 'Index of the first item, starting at 1', schema: {type: string}}
        - {name: count, in: query, description: Number of items to return. Defaults to all, schema: {type: string}}
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/WSO2Scope'}}
        <<: *read-problems
    post:
      operationId: wso2CreateScope
      tags: [Scopes]
      summary: Register a scope
      description: |-
        `bindings` lists the roles whose users can get the scope. Missing roles are created and are not assigned to any
        user. A role that was deleted in the last 90 days and that somebody still has gets 400.
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2Scope'}
      responses:
        '201':
          description: Registered
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Scope'}
        <<: *create-problems
  /api/identity/oauth2/v1.0/scopes/name/{id}:
    get:
      operationId: wso2GetScope
      tags: [Scopes]
      summary: Get a scope, or use HEAD to check that it exists
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Scope'}
        <<: *read-problems
    put:
      operationId: wso2PutScope
      tags: [Scopes]
      summary: Update a scope
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WSO2Scope'}
      responses:
        '200':
          description: Updated
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2Scope'}
        <<: *update-problems
    delete:
      operationId: wso2DeleteScope
      tags: [Scopes]
      summary: Delete a scope
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
      responses:
        '200': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *action-problems
  /api/am/admin/v4/key-managers:
    get:
      operationId: wso2ListKeyManagers
      tags: [Key managers]
      summary: List key managers (WSO2 API Manager format)
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2AdminKeyManagers'}
        <<: *read-problems
    post:
      operationId: wso2CreateKeyManager
      tags: [Key managers]
      summary: Add a key manager
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, description: A key manager in the format that GET returns. The fields of `/admin/v1/key-managers` are also accepted}
      responses:
        '201':
          description: Added
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2AdminKeyManager'}
        <<: *create-problems
  /api/am/admin/v4/key-managers/{id}:
    get:
      operationId: wso2GetKeyManager
      tags: [Key managers]
      summary: Get a key manager (its ID is its name)
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/Consistency'
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2AdminKeyManager'}
        <<: *read-problems
    put:
      operationId: wso2PutKeyManager
      tags: [Key managers]
      summary: Update a key manager
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - {name: confirm_lockout, in: query, schema: {type: boolean}}
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object}
      responses:
        '200':
          description: Updated
          headers: *no-store
          content:
            application/json:
              schema: {$ref: '#/components/schemas/WSO2AdminKeyManager'}
        <<: *update-problems
    delete:
      operationId: wso2DeleteKeyManager
      tags: [Key managers]
      summary: Delete an unused key manager
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      parameters:
        - $ref: 'common.yaml#/components/parameters/Id'
        - $ref: 'common.yaml#/components/parameters/IfMatch'
        - $ref: 'common.yaml#/components/parameters/IdempotencyKey'
        - {name: force, in: query, schema: {type: boolean}, description: Delete the key manager even if other objects still use it}
      responses:
        '200': {$ref: 'common.yaml#/components/responses/Deleted'}
        <<: *action-problems
  /api/am/admin/v4/key-managers/discover:
    post:
      operationId: wso2DiscoverKeyManager
      tags: [Key managers]
      summary: Read a key manager's settings from its discovery document
      x-keyraft-tenanted: true
      security: [{adminToken: []}, {userAndAdmin: []}]
      requestBody:
        required: true
        content:
          multipart/form-data:
            schema: {type: object, required: [url], properties: {url: {type: string}, type: {type: string}}}
      responses:
        '200':
          description: The current value
          headers: *no-store
          content:
            application/json:
              schema: {type: object, required: [valid, value], properties: {valid: {type: boolean}, value: {$ref: '#/components/schemas/WSO2AdminKeyManager'}}}
        <<: *create-problems
components:
  parameters:
    WSO2Tenant: {name: xWSO2Tenant, in: header, description: 'A tenant ID, or ALL. An empty value or carbon.super selects the default tenant', schema: {type: string}}
    WSO2Domain: {name: tenantDomain, in: query, description: 'Same as xWSO2Tenant, and takes precedence over it', schema: {type: string}}
  responses:
    WSO2Refused:
      description: The request was rejected. The body has both WSO2's error fields and the RFC 9457 fields
      content:
        application/problem+json:
          schema: {$ref: '#/components/schemas/WSO2Refusal'}
        application/json:
          schema: {$ref: '#/components/schemas/WSO2Refusal'}
  schemas:
    WSO2OperationsClient:
      type: object
      additionalProperties: true
      required: [client_name]
      properties:
        client_id: {type: string}
        client_secret: {type: string}
        client_name: {type: string, minLength: 1}
        application_display_name: {type: string, description: The name shown to users}
        redirect_uris: {type: array, items: {type: string}}
        grant_types: {type: array, items: {type: string}}
        application_scopes: {type: array, items: {type: string}, description: Scopes that the client can request}
        ext_application_owner: {type: string}
        token_type_extension: {type: string, description: 'JWT, or Default for opaque tokens'}
        ext_param_sp_template: {type: string, description: 'Ignored, because Keyraft has no templates'}
        ext_param_client_id: {type: string, description: The client's existing ID}
        ext_param_client_secret: {type: string, minLength: 20, maxLength: 128, description: The client's existing secret}
        ext_application_token_lifetime: {type: integer, format: int64}
        ext_user_token_lifetime: {type: integer, format: int64}
        ext_refresh_token_lifetime: {type: integer, format: int64}
        ext_id_token_lifetime: {type: integer, format: int64}
        pkceMandatory: {type: boolean}
        pkceSupportPlain: {type: boolean, description: Same as pkce_plain_allowed}
        bypassClientCredentials: {type: boolean, description: 'A public client, without a secret'}
    WSO2Scope:
      type: object
      required: [displayName]
      properties:
        name: {type: string}
        displayName: {type: string}
        description: {type: string}
        bindings: {type: array, nullable: true, items: {type: string}, description: Roles whose users can get the scope}
    WSO2ClaimsQuestion:
      type: object
      required: [username]
      properties:
        username: {type: string}
        domain: {type: string}
        dialect: {type: string}
        accessToken: {type: string}
    WSO2Claims:
      type: object
      required: [count, list]
      properties:
        count: {type: integer}
        list: {type: array, items: {type: object, required: [uri, value], properties: {uri: {type: string}, value: {type: string}}}}
    WSO2AdminKeyManagers:
      type: object
      required: [count, list]
      properties:
        count: {type: integer}
        list: {type: array, items: {$ref: '#/components/schemas/WSO2AdminKeyManager'}}
    WSO2AdminKeyManager:
      type: object
      required: [id, name, type]
      properties:
        <<: &wso2-key-manager-fields
          name: {type: string}
          displayName: {type: string}
          type: {type: string}
          description: {type: string}
          availableGrantTypes: {type: array, items: {type: string}}
          enableTokenGeneration: {type: boolean}
          enableMapOAuthConsumerApps: {type: boolean}
          enableOAuthAppCreation: {type: boolean}
          enabled: {type: boolean}
        warnings: {$ref: 'key-managers.yaml#/components/schemas/KeyManager/properties/warnings'}
        id: {type: string}
        wellKnownEndpoint: {type: string}
        issuer: {type: string}
        alias: {type: string}
        endpoints: {type: array, items: {type: object, properties: {name: {type: string}, value: {type: string}}}}
        certificates: {type: object, properties: {type: {type: string, enum: [JWKS, PEM]}, value: {type: string}}}
        enableSelfValidationJWT: {type: boolean}
        claimMapping: {type: array, items: {type: object, properties: {remoteClaim: {type: string}, localClaim: {type: string}}}}
        consumerKeyClaim: {type: string}
        scopesClaim: {type: string}
        tokenValidation: {type: array, items: {type: object, properties: {id: {type: integer}, enable: {type: boolean}, type: {type: string, enum: [REFERENCE, JWT, CUSTOM]}, value: {}}}}
        global: {type: boolean}
        additionalProperties: {type: object, additionalProperties: true, description: The connector's fields. Secret fields show only whether they are set}
        permissions: {type: object, properties: {permissionType: {type: string, enum: [PUBLIC, ALLOW, DENY]}, roles: {type: array, items: {type: string}}}}
        tokenType: {type: string, enum: [DIRECT, EXCHANGED, BOTH]}
    WSO2KeyManagers:
      type: array
      items:
        type: object
        required: [uuid, name, type, enabled, organization, tokenType, additionalProperties]
        properties:
          uuid: {type: string, format: uuid}
          name: {type: string}
          type: {type: string, description: "WSO2's name for the type, such as default, WSO2-IS, KeyCloak or Okta"}
          enabled: {type: boolean}
          organization: {type: string}
          tokenType: {type: string, enum: [DIRECT, EXCHANGED, BOTH]}
          additionalProperties: {type: object, description: 'Issuer, certificates, claims and token handling', additionalProperties: true}
    WSO2Revoked:
      type: object
      required: [revokedJWTList, revokedJWTSubjectEntityList, revokedJWTConsumerKeyList]
      properties:
        revokedJWTList:
          type: array
          items:
            type: object
            required: [jwt_signature, expiry_time]
            properties:
              jwt_signature: {type: string, description: jti of the token}
              expiry_time: {type: integer, format: int64, description: 'In milliseconds, like all times in this response'}
        revokedJWTSubjectEntityList:
          type: array
          items:
            type: object
            required: [entityId, entityType, revocationTime, organization]
            properties:
              entityId: {type: string}
              entityType: {type: string}
              revocationTime: {type: integer, format: int64}
              organization: {type: string}
        revokedJWTConsumerKeyList:
          type: array
          items:
            type: object
            required: [consumerKey, revocationTime, type, organization]
            properties:
              consumerKey: {type: string}
              revocationTime: {type: integer, format: int64}
              type: {type: string}
              organization: {type: string}
    WSO2APIs:
      type: object
      required: [list]
      properties:
        list:
          type: array
          items:
            type: object
            required: [uuid, name, version, context, status, organization, keyManagers, urlMappings]
            properties:
              uuid: {type: string, format: uuid}
              name: {type: string}
              version: {type: string}
              context: {type: string}
              status: {type: string, enum: [PUBLISHED, BLOCKED]}
              organization: {type: string}
              keyManagers: {type: array, items: {type: string}}
              urlMappings:
                type: array
                items:
                  type: object
                  required: [httpMethod, urlPattern, authScheme, scopes]
                  properties:
                    httpMethod: {type: string}
                    urlPattern: {type: string}
                    authScheme: {type: string}
                    scopes: {type: array, items: {type: string}}
    WSO2Scopes:
      type: object
      required: [list]
      properties:
        list:
          type: array
          items:
            type: object
            required: [name, displayName, roles]
            properties:
              name: {type: string}
              displayName: {type: string}
              roles: {type: array, items: {type: string}}
    WSO2Notice:
      type: object
      required: [type]
      description: A revocation notification. Additional fields are ignored
      properties:
        type: {type: string, enum: [token_revocation, consumer_app_revocation_event, subject_entity_revocation_event]}
        tenantDomain: {type: string}
        accessToken: {type: string, description: 'jti of a JWT, or the opaque token'}
        tokenType: {type: string, description: '`JWT` if `accessToken` is a jti. With any other value, it must be the whole token'}
        expiryTime: {type: integer, format: int64, description: 'In milliseconds, like `revocationTime`'}
        consumerKey: {type: string}
        entityId: {type: string}
        revocationTime: {type: integer, format: int64}
      additionalProperties: true
    WSO2Noted:
      type: object
      required: [status]
      properties:
        status: {type: string, enum: [SUCCESS]}
    WSO2ClientMetadata:
      type: object
      description: ClientMetadata with WSO2's field names as fallbacks. Other WSO2 fields are ignored, and only the operator can set lifetimes.
      properties:
        ext_application_display_name: {type: string, description: Same as client_name}
        ext_pkce_mandatory: {type: boolean, description: Same as require_pkce}
        ext_public_client: {type: boolean, description: Same as setting token_endpoint_auth_method to none}
        url: {type: string, description: Same as client_uri}
        ext_param_client_id: {type: string, description: Not allowed. A request with this field is rejected}
        ext_param_client_secret: {type: string, description: Not allowed. A request with this field is rejected}
      additionalProperties: true
    WSO2Registration:
      type: object
      properties:
        callbackUrl: {type: string, description: 'A redirect URI, or several as regexp=(a|b)'}
        clientName: {type: string}
        grantType: {type: string, description: Space-separated grant types}
        owner: {type: string, description: Ignored}
        saasApp: {type: boolean, description: 'Ignored, because a client belongs to one tenant'}
        tokenType: {type: string, description: 'Ignored, because the operator sets the token format'}
      additionalProperties: true
    WSO2Registered:
      type: object
      required: [clientId, clientName, callBackURL, isSaasApplication, appOwner, jsonString, jsonAppAttribute, tokenType]
      properties:
        clientId: {type: string}
        clientSecret: {type: string, format: password}
        clientName: {type: string}
        callBackURL: {type: string}
        isSaasApplication: {type: boolean}
        appOwner: {type: string}
        jsonString: {type: string, description: 'JSON text with grant_types, redirect_uris and client_name'}
        jsonAppAttribute: {type: string}
        tokenType: {type: string, enum: [JWT, OAUTH]}
    WSO2ApplicationMembers:
      type: object
      required: [name]
      additionalProperties: true
      properties:
        name: {type: string, minLength: 1, maxLength: 100}
        throttlingPolicy: {type: string}
        description: {type: string, maxLength: 512}
        tokenType: {type: string, enum: [JWT, OAUTH, DEFAULT], description: OAUTH selects opaque tokens}
        groups: {type: array, items: {type: string}}
        attributes: {type: object, additionalProperties: {type: string}}
    WSO2Application:
      type: object
      required: [applicationId, name, throttlingPolicy, description, tokenType, status, groups, attributes, owner, keys]
      properties:
        applicationId: {type: string}
        name: {type: string}
        throttlingPolicy: {type: string, enum: [Unlimited]}
        description: {type: string}
        tokenType: {type: string}
        status: {type: string, enum: [APPROVED]}
        groups: {type: array, items: {type: string}}
        attributes: {type: object, additionalProperties: {type: string}}
        owner: {type: string, description: The user's name}
        keys: {type: array, items: {$ref: '#/components/schemas/WSO2Key'}}
        subscriptionCount: {type: integer}
        subscriptionScopes: {type: array, items: {type: object, properties: {key: {type: string}, name: {type: string}, description: {type: string}}}}
        hashEnabled: {type: boolean, description: 'Always true, since a secret is shown only once'}
    WSO2ApplicationList:
      type: object
      required: [count, list, pagination]
      properties:
        count: {type: integer}
        list: {type: array, items: {$ref: '#/components/schemas/WSO2Application'}}
        pagination: {type: object, properties: {offset: {type: integer}, limit: {type: integer}, total: {type: integer}}}
    WSO2KeyMembers:
      type: object
      additionalProperties: true
      properties:
        <<: &wso2-key-fields
          keyType: {type: string, enum: [PRODUCTION, SANDBOX]}
          supportedGrantTypes: {type: array, items: {type: string}}
          additionalProperties: {$ref: 'key-managers.yaml#/components/schemas/FieldValues'}
          consumerKey: {type: string}
        keyManager: {type: string, description: Name of the key manager. `Resident Key Manager` or an empty value selects the built-in key manager}
        grantTypesToBeSupported: {type: array, items: {type: string}}
        callbackUrl: {type: string, description: 'Separate several URLs with commas, or use `regexp=(a|b)`'}
        scopes: {type: array, items: {type: string}}
        consumerSecret: {type: string, format: password}
    WSO2Key:
      type: object
      required: [keyMappingId, keyManager, consumerKey, supportedGrantTypes, callbackUrl, keyState, keyType, mode, additionalProperties]
      properties:
        <<: *wso2-key-fields
        keyMappingId: {type: string}
        keyManager: {type: string}
        consumerSecret: {type: string, format: password, description: Included only in the response that creates the secret}
        callbackUrl: {type: string}
        keyState: {type: string, enum: [APPROVED, CREATED, REJECTED], description: 'CREATED while creation is in progress, REJECTED if creation failed'}
        mode: {type: string, enum: [CREATED, MAPPED]}
        token: {$ref: '#/components/schemas/WSO2Token'}
    WSO2APIKeyMembers:
      type: object
      additionalProperties: true
      properties:
        keyName: {type: string}
        validityPeriod: {type: integer, description: 'In seconds, or -1 for a key that never expires'}
        additionalProperties: {type: object, properties: {permittedIP: {type: string, description: Addresses or networks with commas between them}}, additionalProperties: true}
    WSO2OfferedKeyManager:
      type: object
      properties:
        <<: *wso2-key-manager-fields
        id: {type: string, description: The name}
        tokenEndpoint: {type: string}
        revokeEndpoint: {type: string}
    WSO2KeyList:
      type: object
      required: [count, list]
      properties:
        count: {type: integer}
        list: {type: array, items: {$ref: '#/components/schemas/WSO2Key'}}
    WSO2Regenerated:
      type: object
      required: [consumerKey, consumerSecret]
      properties:
        consumerKey: {type: string}
        consumerSecret: {type: string, format: password}
    WSO2TokenMembers:
      type: object
      additionalProperties: true
      properties:
        scopes: {type: array, items: {type: string}}
        grantType: {type: string, enum: [CLIENT_CREDENTIALS]}
    WSO2Token:
      type: object
      required: [accessToken, tokenScopes, validityTime]
      properties:
        accessToken: {type: string, format: password}
        tokenScopes: {type: array, items: {type: string}}
        validityTime: {type: integer, description: In seconds}
    WSO2SecretMembers:
      type: object
      additionalProperties: true
      properties:
        additionalProperties: {type: object, properties: {expiresIn: {type: integer, description: Lifetime in seconds. 0 means no expiry}, description: {type: string}}, additionalProperties: true}
    WSO2SecretId:
      type: object
      additionalProperties: true
      properties:
        secretId: {type: string}
        referenceId: {type: string, description: Same as `secretId`}
    WSO2Secret:
      type: object
      required: [secretId, additionalProperties]
      properties:
        secretId: {type: string}
        secretValue: {type: string, format: password, description: Included only in the response that creates the secret}
        additionalProperties: {type: object, properties: {expiresAt: {type: integer, format: int64}}}
    WSO2SecretList:
      type: object
      required: [count, list]
      properties:
        count: {type: integer}
        list: {type: array, items: {$ref: '#/components/schemas/WSO2Secret'}}
    WSO2Refusal:
      type: object
      additionalProperties: true
      properties:
        code: {description: "WSO2's error number if there is one, otherwise the HTTP status"}
        message: {type: string}
        description: {type: string}
    WSO2API:
      type: object
      properties:
        id: {type: string, description: The name}
        name: {type: string}
        description: {type: string}
        context: {type: string}
        version: {type: string}
        lifeCycleStatus: {type: string}
        throttlingPolicies: {type: array, items: {type: string}, description: 'The names of its plans, or `Unlimited` if it has none'}
        policies: {type: array, items: {type: string}, description: Same as `throttlingPolicies`}
        type: {type: string, enum: [HTTP, MCP]}

    WSO2Subscription:
      type: object
      required: [applicationId, apiId]
      properties:
        subscriptionId: {type: string}
        applicationId: {type: string}
        apiId: {type: string}
        apiInfo: {$ref: '#/components/schemas/WSO2API'}
        throttlingPolicy: {type: string, description: 'The plan that counts, or `Unlimited`. A request cannot choose it, since the approver does'}
        requestedThrottlingPolicy: {type: string, description: Same as `throttlingPolicy`}
        status: {type: string, enum: [UNBLOCKED, ON_HOLD, REJECTED, PROD_ONLY_BLOCKED, BLOCKED]}
        applicationInfo: {type: object, properties: {applicationId: {type: string}, name: {type: string}}}

