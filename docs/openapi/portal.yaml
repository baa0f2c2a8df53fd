# The page and the session of the web portal.

# Headers and errors for the operations below. OpenAPI has no $ref to a set of them, so each file has its own.
x-headers:
  no-store: &no-store
    X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
    Cache-Control: {$ref: 'common.yaml#/components/headers/NoStore'}
  page: &page
    <<: *no-store
    Content-Security-Policy: {$ref: 'common.yaml#/components/headers/PagePolicy'}
  location: &location
    <<: *no-store
    Location: {$ref: 'common.yaml#/components/headers/Location'}
x-errors:
  problems: &problems
    '400': {$ref: 'common.yaml#/components/responses/P400'}
    '401': {$ref: 'common.yaml#/components/responses/P401'}
    '403': {$ref: 'common.yaml#/components/responses/P403'}
    '500': {$ref: 'common.yaml#/components/responses/P500'}
    '503': {$ref: 'common.yaml#/components/responses/P503'}
  page-errors: &page-errors
    '400': {$ref: 'common.yaml#/components/responses/H400'}
    '403': {$ref: 'common.yaml#/components/responses/H403'}
    '404': {$ref: 'common.yaml#/components/responses/H404'}
    '405': {$ref: 'common.yaml#/components/responses/H405'}
    '500': {$ref: 'common.yaml#/components/responses/H500'}
    '503': {$ref: 'common.yaml#/components/responses/H503'}
paths:
  /:
    get:
      operationId: portalEntry
      tags: [Portal]
      summary: Go to the web portal
      x-keyraft-tenanted: true
      security: []
      responses:
        '303':
          description: Redirect to the portal
          headers: *location
        <<: *page-errors
  /portal:
    get:
      operationId: portal
      tags: [Portal]
      summary: Open the web portal
      x-keyraft-tenanted: true
      security: []
      responses:
        '200': {$ref: '#/components/responses/PortalPage'}
        <<: *page-errors
  /portal/{a}:
    get:
      operationId: portal1
      tags: [Portal]
      summary: Open a portal page (all pages share one HTML document)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: a, in: path, required: true, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/PortalPage'}
        <<: *page-errors
  /portal/{a}/{b}:
    get:
      operationId: portal2
      tags: [Portal]
      summary: Open a portal page (all pages share one HTML document)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: a, in: path, required: true, schema: {type: string}}
        - {name: b, in: path, required: true, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/PortalPage'}
        <<: *page-errors
  /portal/{a}/{b}/{c}:
    get:
      operationId: portal3
      tags: [Portal]
      summary: Open a portal page (all pages share one HTML document)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: a, in: path, required: true, schema: {type: string}}
        - {name: b, in: path, required: true, schema: {type: string}}
        - {name: c, in: path, required: true, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/PortalPage'}
        <<: *page-errors
  /portal/{a}/{b}/{c}/{d}:
    get:
      operationId: portal4
      tags: [Portal]
      summary: Open a portal page (all pages share one HTML document)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: a, in: path, required: true, schema: {type: string}}
        - {name: b, in: path, required: true, schema: {type: string}}
        - {name: c, in: path, required: true, schema: {type: string}}
        - {name: d, in: path, required: true, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/PortalPage'}
        <<: *page-errors
  /portal/assets/{build}/{name}:
    get:
      operationId: portalAsset
      tags: [Portal]
      summary: Get a script, style sheet or image of the portal
      x-keyraft-tenanted: false
      security: []
      parameters:
        - {name: build, in: path, required: true, schema: {type: string}, description: A hash of all the portal's files}
        - {name: name, in: path, required: true, schema: {type: string}}
      responses:
        '200':
          description: The file
          headers: {X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}, Cache-Control: {$ref: 'common.yaml#/components/headers/Immutable'}}
          content:
            text/javascript: {schema: {type: string}}
            text/css: {schema: {type: string}}
            image/svg+xml: {schema: {type: string}}
        <<: *page-errors
  /openapi.json:
    get:
      operationId: openapi
      tags: [Portal]
      summary: Get this OpenAPI document as JSON
      x-keyraft-tenanted: false
      security: []
      responses:
        '200':
          description: The OpenAPI document with all routes of this node
          headers: {X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}, Cache-Control: {schema: {type: string, enum: ['public, max-age=300']}}}
          content:
            application/json: {schema: {type: object, required: [openapi, paths], additionalProperties: true}}
        '400': {$ref: 'common.yaml#/components/responses/H400'}
        '403': {$ref: 'common.yaml#/components/responses/H403'}
        '405': {$ref: 'common.yaml#/components/responses/H405'}
        '500': {$ref: 'common.yaml#/components/responses/H500'}
        '503': {$ref: 'common.yaml#/components/responses/H503'}
  /portal/login:
    get:
      operationId: portalLogin
      tags: [Portal]
      summary: Sign in to the portal through the normal login flow
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: to, in: query, schema: {type: string}, description: Portal page to open after the login}
        - {name: again, in: query, schema: {type: string}, description: Require the user to authenticate again}
        - {name: locale, in: query, schema: {type: string}}
        - {name: moved, in: query, schema: {type: string}}
      responses:
        '303':
          description: Redirect to the authorization endpoint
          headers: *location
        <<: *page-errors
  /portal/cli-login:
    get:
      operationId: portalCLILogin
      tags: [Portal]
      summary: Tell `keyraft login` where to send the browser
      description: The first call registers the public client `keyraft-cli`. The answer is 403 while that is disabled.
      x-keyraft-tenanted: true
      security: []
      responses:
        '200':
          description: The tenant's issuer and its authorization endpoint
          content:
            application/json:
              schema:
                type: object
                required: [issuer, authorization_endpoint]
                properties:
                  issuer: {type: string}
                  authorization_endpoint: {type: string}
        <<: *problems
  /portal/callback:
    get:
      operationId: portalCallback
      tags: [Portal]
      summary: Receive the portal's login callback
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: code, in: query, schema: {type: string}}
        - {name: state, in: query, schema: {type: string}}
        - {name: iss, in: query, schema: {type: string}}
        - {name: error, in: query, schema: {type: string}}
        - {name: error_description, in: query, schema: {type: string}}
      responses:
        '303':
          description: Redirect to the portal, with a session or an error
          headers: *location
        <<: *page-errors
  /portal/session:
    get:
      operationId: portalSession
      tags: [Portal]
      summary: The portal session of this browser
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/PortalMark'
      responses:
        '200':
          description: The portal session of this browser
          headers: *no-store
          content:
            application/json: {schema: {$ref: '#/components/schemas/PortalSession'}}
        <<: *problems
    post:
      operationId: renewPortalSession
      tags: [Portal]
      summary: Get a new access token for the session
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/PortalMark'
      responses:
        '200':
          description: The portal session of this browser
          headers: *no-store
          content:
            application/json: {schema: {$ref: '#/components/schemas/PortalSession'}}
        <<: *problems
  /portal/session/token:
    post:
      operationId: portalSessionByToken
      tags: [Portal]
      summary: Sign in to the portal with an admin token
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/PortalMark'
      requestBody:
        required: true
        content:
          application/json: {schema: {type: object, required: [token], additionalProperties: false, properties: {token: {type: string, format: password}}}}
      responses:
        '200':
          description: The portal session of this browser
          headers: *no-store
          content:
            application/json: {schema: {$ref: '#/components/schemas/PortalSession'}}
        <<: *problems
  /portal/session/end:
    post:
      operationId: endPortalSession
      tags: [Portal]
      summary: End the session and revoke its tokens
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/PortalMark'
      responses:
        '200':
          description: The portal session of this browser
          headers: *no-store
          content:
            application/json: {schema: {$ref: '#/components/schemas/PortalSessionEnd'}}
        <<: *problems
components:
  parameters:
    PortalMark: {name: X-Keyraft-Portal, in: header, schema: {type: string, enum: ['1']}, description: Marks a request from the portal. Other sites cannot send this header}
  responses:
    PortalPage:
      description: The portal's HTML page. JavaScript renders its content
      headers: *page
      content:
        text/html: {schema: {type: string}}
  schemas:
    PortalSession:
      type: object
      required: [signed_in, tenant, operator, cluster]
      properties:
        signed_in: {type: boolean}
        tenant: {type: string}
        name: {type: string}
        sub: {type: string}
        scopes: {type: array, items: {type: string}}
        groups: {type: array, items: {type: string}}
        operator: {type: boolean, description: Whether the session uses an admin token}
        cluster: {type: boolean, description: Whether the session has access to the whole cluster}
        expires_in: {type: integer, format: int64, description: Seconds until the access token expires}
        is_partner: {type: boolean, description: Whether the user is a partner}
        read_only: {type: boolean, description: 'The caller sees what an administrator sees, but is none. `scopes` says what she may change all the same'}
        no_users: {type: boolean, description: Only without a session. The tenant has no users yet}
        sign_up: {type: boolean, description: Only without a session. Strangers can create an account}
        catalogue: {type: boolean, description: Only without a session. Some APIs can be read without an account}
        partners: {type: boolean, description: 'Only without a session. Strangers can sign up, or become partners or developers at their first login'}
    PortalSessionEnd:
      type: object
      properties:
        logout: {type: string, description: URL that also signs the user out of Keyraft}
