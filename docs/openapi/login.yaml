# Pages for browsers: login, consent, the account, SAML and logout.
# Fields that several forms have.
x-properties:
  decision: {type: string, description: '`allow` approves the request. Any other value denies it'}
  flow: {type: string, description: 'The request in progress, sealed and bound to this browser'}
  retry: {type: string, description: Set by the page after a failure; the next message then mentions the lockout}
  again: {type: string, format: password, description: 'The new password, repeated'}
  ceremony: {type: string, description: 'The WebAuthn challenge, sealed and bound to this browser. It can be used once'}
  answer: {type: string, description: "The browser's response as JSON (WebAuthn Level 3, section 5.1.8 or 5.1.9)"}
  code: {type: string, description: 'A six-digit authenticator code, or a recovery code'}
  enrolment: {type: string, description: 'The new authenticator, sealed and bound to this browser'}
  token: {type: string, description: Binds the form to the session and browser that displayed it}

# Headers and errors for the operations below. OpenAPI has no $ref to a set of them, so each file has its own.
x-headers:
  request-id: &request-id
    X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}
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
  oauth-errors: &oauth-errors
    '400': {$ref: 'common.yaml#/components/responses/O400'}
    '404': {$ref: 'common.yaml#/components/responses/O404'}
    '500': {$ref: 'common.yaml#/components/responses/O500'}
    '503': {$ref: 'common.yaml#/components/responses/O503'}
  page-errors: &page-errors
    '400': {$ref: 'common.yaml#/components/responses/H400'}
    '403': {$ref: 'common.yaml#/components/responses/H403'}
    '404': {$ref: 'common.yaml#/components/responses/H404'}
    '405': {$ref: 'common.yaml#/components/responses/H405'}
    '500': {$ref: 'common.yaml#/components/responses/H500'}
    '503': {$ref: 'common.yaml#/components/responses/H503'}
  form-errors: &form-errors
    <<: *page-errors
    '413': {$ref: 'common.yaml#/components/responses/H413'}
    '415': {$ref: 'common.yaml#/components/responses/H415'}
x-operations:
  form-address: &form-address
    tags: [Login]
    summary: Open the address that this form has left in the browser
    x-keyraft-tenanted: true
    security: []
    responses:
      '303':
        description: Redirect to the login whose form was last refused here, or else to the account page
        headers: *location
      <<: *page-errors
paths:
  /device:
    get:
      operationId: device
      tags: [Login]
      summary: Show the form for entering a device's user code
      description: A code in the query prefills the form. The server looks up the code only after the user has signed in.
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: user_code, in: query, schema: {type: string}}
      responses:
        '200':
          description: The form
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '400': {$ref: 'common.yaml#/components/responses/H400'}
        '404': {$ref: 'common.yaml#/components/responses/H404'}
        '405': {$ref: 'common.yaml#/components/responses/H405'}
        '500': {$ref: 'common.yaml#/components/responses/H500'}
        '503': {$ref: 'common.yaml#/components/responses/H503'}
    post:
      operationId: decideDevice
      tags: [Login]
      summary: Submit a user code, and then the user's decision
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                user_code: {type: string, description: Case and punctuation are ignored}
                identity_provider: {type: string, description: The provider at which the user signs in}
                flow: {type: string, description: 'The device request, sealed and bound to this browser'}
                decision: {$ref: '#/x-properties/decision'}
      responses:
        '200':
          description: 'The next page: the form again, the login page, the approval page or a confirmation'
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to that page, for a form with the field `once`
          headers: *location
        <<: *form-errors
  /device/{provider}:
    get:
      operationId: deviceAtProvider
      tags: [Login]
      summary: Show the form for a user code, with a login at one identity provider
      description: This is the `verification_uri` of a client with `identity_provider`. An unknown name is ignored.
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: provider, in: path, required: true, schema: {type: string}}
        - {name: user_code, in: query, schema: {type: string}}
      responses:
        '200':
          description: The form
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '400': {$ref: 'common.yaml#/components/responses/H400'}
        '404': {$ref: 'common.yaml#/components/responses/H404'}
        '405': {$ref: 'common.yaml#/components/responses/H405'}
        '500': {$ref: 'common.yaml#/components/responses/H500'}
        '503': {$ref: 'common.yaml#/components/responses/H503'}
  /oauth2/device:
    get:
      operationId: deviceBesideOAuth
      tags: [Login]
      summary: Show the user code form (alias of /device)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: user_code, in: query, schema: {type: string}}
      responses:
        '200':
          description: The form
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '400': {$ref: 'common.yaml#/components/responses/H400'}
        '404': {$ref: 'common.yaml#/components/responses/H404'}
        '405': {$ref: 'common.yaml#/components/responses/H405'}
        '500': {$ref: 'common.yaml#/components/responses/H500'}
        '503': {$ref: 'common.yaml#/components/responses/H503'}
  /requests:
    get:
      operationId: requests
      tags: [Login]
      summary: Show the pending requests of the signed-in user (OpenID Connect CIBA)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: identity_provider, in: query, description: The provider at which the user signs in, schema: {type: string}}
      responses:
        '200':
          description: The list of requests, or the login page
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '400': {$ref: 'common.yaml#/components/responses/H400'}
        '404': {$ref: 'common.yaml#/components/responses/H404'}
        '405': {$ref: 'common.yaml#/components/responses/H405'}
        '500': {$ref: 'common.yaml#/components/responses/H500'}
        '503': {$ref: 'common.yaml#/components/responses/H503'}
    post:
      operationId: decideRequest
      tags: [Login]
      summary: Approve or deny a pending request
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [flow]
              properties:
                flow: {type: string}
                decision: {$ref: '#/x-properties/decision'}
      responses:
        '200':
          description: A confirmation, or the login page
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to that page, for a form with the field `once`
          headers: *location
        <<: *form-errors
  /oauth2/authorize:
    get:
      operationId: authorize
      tags: [Login]
      summary: Start an authorization request (RFC 6749 §3.1, OpenID Connect Core §3.1.2)
      description: |-
        If the client or redirect URI is invalid, the user sees an error page with status 400. All other errors are sent
        to the redirect URI as `error`, with `state` and `iss` (RFC 9207). A user who is signed in and has consented is
        redirected immediately with an authorization code. The code can be used once, within one minute. OpenID Connect
        Core §3.1.2.1 describes `claims`, `prompt`, `max_age`, `acr_values` and `id_token_hint`.
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: client_id, in: query, schema: {type: string}}
        - {name: response_type, in: query, schema: {type: string}}
        - {name: redirect_uri, in: query, schema: {type: string}}
        - {name: scope, in: query, schema: {type: string}}
        - {name: state, in: query, schema: {type: string, maxLength: 2048}}
        - {name: nonce, in: query, schema: {type: string, maxLength: 512}}
        - {name: code_challenge, in: query, schema: {type: string}}
        - {name: code_challenge_method, in: query, schema: {type: string}}
        - {name: response_mode, in: query, schema: {type: string}}
        - {name: prompt, in: query, schema: {type: string}}
        - {name: max_age, in: query, schema: {type: string}}
        - {name: login_hint, in: query, schema: {type: string}}
        - {name: identity_provider, in: query, description: 'Leads straight to this provider, unless the client names one. An unknown name is ignored', schema: {type: string}}
        - {name: kc_idp_hint, in: query, description: Keycloak's name for `identity_provider`, schema: {type: string}}
        - $ref: '#/components/parameters/UILocales'
        - {name: acr_values, in: query, schema: {type: string}}
        - {name: id_token_hint, in: query, schema: {type: string}}
        - {name: claims, in: query, schema: {type: string}}
        - {name: resource, in: query, schema: {type: array, items: {type: string}}}
        - {name: dpop_jkt, in: query, schema: {type: string}}
        - {name: authorization_details, in: query, schema: {type: string}}
        - {name: request, in: query, schema: {type: string}}
        - {name: request_uri, in: query, schema: {type: string}}
      responses:
        '200':
          description: The login page, the consent page, or the authorization response if `response_mode=form_post`
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the client with the authorization response
          headers: *location
        <<: *page-errors
    post:
      operationId: authorizeByForm
      tags: [Login]
      summary: Send the GET parameters as a form, also from another site
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                client_id: {type: string}
                response_type: {$ref: 'oauth.yaml#/x-properties/response_type'}
                redirect_uri: {$ref: 'oauth.yaml#/x-properties/redirect_uri'}
                scope: {type: string}
                state: {type: string, maxLength: 2048}
                nonce: {type: string, maxLength: 512}
                code_challenge: {$ref: 'oauth.yaml#/x-properties/code_challenge'}
                code_challenge_method: {type: string, description: '`S256`'}
                response_mode: {$ref: 'oauth.yaml#/x-properties/response_mode'}
                prompt: {$ref: 'oauth.yaml#/x-properties/prompt'}
                max_age: {type: string, description: In seconds}
                login_hint: {type: string}
                identity_provider: {$ref: 'oauth.yaml#/x-properties/identity_provider'}
                kc_idp_hint: {$ref: 'oauth.yaml#/x-properties/kc_idp_hint'}
                ui_locales: {type: string}
                acr_values: {type: string}
                id_token_hint: {type: string}
                claims: {$ref: 'oauth.yaml#/x-properties/claims'}
                resource: {type: array, items: {type: string}}
                dpop_jkt: {type: string}
                authorization_details: {$ref: 'oauth.yaml#/x-properties/authorization_details'}
                request: {$ref: 'oauth.yaml#/x-properties/request'}
                request_uri: {type: string, description: URI of a pushed request. All other parameters except client_id are ignored}
      responses:
        '200':
          description: Same response as for GET
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the client. A cross-site form is redirected to the equivalent GET request, so that the browser sends Keyraft's cookies
          headers: *location
        <<: *form-errors
  /login/provider:
    get:
      operationId: leaveForProvider
      tags: [Login]
      summary: Start a login at an external identity provider
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: provider, in: query, schema: {type: string}}
        - {name: flow, in: query, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/NextPage'}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *page-errors
  /login/callback/{provider}:
    get:
      operationId: returnFromProvider
      tags: [Login]
      summary: Receive the login callback from an OpenID Connect provider
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: provider, in: path, required: true, schema: {type: string}}
        - {name: state, in: query, schema: {type: string}}
        - {name: code, in: query, schema: {type: string}}
        - {name: iss, in: query, schema: {type: string}}
        - {name: error, in: query, schema: {type: string}}
        - {name: error_description, in: query, schema: {type: string}}
        - {name: session_state, in: query, schema: {type: string}}
        - {name: scope, in: query, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/NextPage'}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *page-errors
    post:
      operationId: returnFromProviderByPost
      tags: [Login]
      summary: Receive the login callback from an OpenID Connect provider, in the response mode `form_post`
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: provider, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                state: {type: string}
                code: {type: string}
                iss: {type: string}
                error: {type: string}
                error_description: {type: string}
      responses:
        '200': {$ref: '#/components/responses/NextPage'}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *form-errors
  /login/ended/{provider}:
    post:
      operationId: loginEndedElsewhere
      tags: [Login]
      summary: Receive a logout request from an OpenID Connect provider (Back-Channel Logout §2.5)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: provider, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                logout_token: {type: string}
      responses:
        '200':
          description: The sessions that came from the external login have ended
          headers: *request-id
        <<: *oauth-errors
        '405': {$ref: 'common.yaml#/components/responses/O405'}
        '413': {$ref: 'common.yaml#/components/responses/O413'}
        '415': {$ref: 'common.yaml#/components/responses/O415'}
  /signals/key-managers/{name}/logout:
    post:
      operationId: receiveKeyManagerLogout
      tags: [Login]
      summary: Receive a logout request from a key manager (Back-Channel Logout §2.5)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: name, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                logout_token: {type: string}
      responses:
        '200':
          description: The tokens of the session or user are revoked
          headers: *request-id
        <<: *oauth-errors
        '405': {$ref: 'common.yaml#/components/responses/O405'}
        '413': {$ref: 'common.yaml#/components/responses/O413'}
        '415': {$ref: 'common.yaml#/components/responses/O415'}
  /signals/key-managers/{name}/events:
    post:
      operationId: receiveKeyManagerEvent
      tags: [Login]
      summary: Receive a Shared Signals event from a key manager (RFC 8935)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: name, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/secevent+jwt:
            schema: {type: string}
      responses:
        '202':
          description: The event has taken effect
          headers: *request-id
        '400':
          description: The event is refused for good. After a 503, send it again
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SignalRefusal'}
        '404': {$ref: 'common.yaml#/components/responses/O404'}
        '405': {$ref: 'common.yaml#/components/responses/O405'}
        '413': {$ref: 'common.yaml#/components/responses/O413'}
        '500': {$ref: 'common.yaml#/components/responses/O500'}
        '503': {$ref: 'common.yaml#/components/responses/O503'}
  /signals/identity-providers/{name}/events:
    post:
      operationId: receiveIdentityProviderEvent
      tags: [Login]
      summary: Receive a Shared Signals event from an identity provider (RFC 8935)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: name, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/secevent+jwt:
            schema: {type: string}
      responses:
        '202':
          description: The event has taken effect
          headers: *request-id
        '400':
          description: The event is refused for good. After a 503, send it again
          headers: *request-id
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SignalRefusal'}
        '404': {$ref: 'common.yaml#/components/responses/O404'}
        '405': {$ref: 'common.yaml#/components/responses/O405'}
        '413': {$ref: 'common.yaml#/components/responses/O413'}
        '500': {$ref: 'common.yaml#/components/responses/O500'}
        '503': {$ref: 'common.yaml#/components/responses/O503'}
  /login/left:
    get:
      operationId: returnFromLogout
      tags: [Login]
      summary: Receive a user who returns from logout at an OpenID Connect provider
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: state, in: query, schema: {type: string}}
      responses:
        '200':
          description: The next page
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToNextStep'}
        '400': {$ref: 'common.yaml#/components/responses/H400'}
        '404': {$ref: 'common.yaml#/components/responses/H404'}
        '405': {$ref: 'common.yaml#/components/responses/H405'}
        '500': {$ref: 'common.yaml#/components/responses/H500'}
        '503': {$ref: 'common.yaml#/components/responses/H503'}
  /account/connect:
    get:
      operationId: connectAccount
      tags: [Login]
      summary: Ask the user to connect an external account, and redirect to its provider
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: provider, in: query, schema: {type: string}}
        - {name: token, in: query, description: Token from the confirmation page, schema: {type: string}}
      responses:
        '200':
          description: The next page
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToNextStep'}
        '400': {$ref: 'common.yaml#/components/responses/H400'}
        '404': {$ref: 'common.yaml#/components/responses/H404'}
        '405': {$ref: 'common.yaml#/components/responses/H405'}
        '500': {$ref: 'common.yaml#/components/responses/H500'}
        '503': {$ref: 'common.yaml#/components/responses/H503'}
    post:
      operationId: disconnectAccount
      tags: [Login]
      summary: Disconnect an external account
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {type: string}
                remove: {type: string, description: ID of the connected account}
      responses:
        '200':
          description: The next page
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *form-errors
  /saml/metadata:
    get:
      operationId: samlMetadata
      tags: [Login]
      summary: Get the tenant's SAML 2.0 metadata for both roles (its URL is the entity ID)
      x-keyraft-tenanted: true
      security: []
      responses:
        '200':
          description: The metadata
          headers: *page
          content:
            application/samlmetadata+xml: {schema: {type: string}}
        <<: *page-errors
  /saml/acs:
    get: {<<: *form-address, operationId: reopenSamlResponse}
    post:
      operationId: consumeSamlResponse
      tags: [Login]
      summary: Receive the login response from a SAML identity provider
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                SAMLResponse: {type: string}
                RelayState: {type: string}
                again: {type: string}
      responses:
        '200': {$ref: '#/components/responses/NextPage'}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *form-errors
  /saml/sso:
    get:
      operationId: samlLogin
      tags: [Login]
      summary: Receive a login request from a SAML application
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: SAMLRequest, in: query, schema: {type: string}}
        - {name: RelayState, in: query, schema: {type: string}}
        - {name: SigAlg, in: query, schema: {type: string}}
        - {name: Signature, in: query, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/NextPage'}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *page-errors
    post:
      operationId: samlLoginByPost
      tags: [Login]
      summary: Receive the SAML message through the POST binding
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                SAMLRequest: {type: string}
                RelayState: {type: string}
                again: {type: string}
      responses:
        '200': {$ref: '#/components/responses/NextPage'}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *form-errors
  /saml/continue:
    get:
      operationId: samlVouch
      tags: [Login]
      summary: Complete a login for a SAML application
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: request, in: query, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/NextPage'}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *page-errors
  /saml/slo:
    get:
      operationId: samlLogout
      tags: [Login]
      summary: Receive a SAML logout request or response
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: SAMLRequest, in: query, schema: {type: string}}
        - {name: SAMLResponse, in: query, schema: {type: string}}
        - {name: RelayState, in: query, schema: {type: string}}
        - {name: SigAlg, in: query, schema: {type: string}}
        - {name: Signature, in: query, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/NextPage'}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *page-errors
    post:
      operationId: samlLogoutByPost
      tags: [Login]
      summary: Receive the SAML message through the POST binding
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                SAMLRequest: {type: string}
                SAMLResponse: {type: string}
                RelayState: {type: string}
                again: {type: string}
      responses:
        '200': {$ref: '#/components/responses/NextPage'}
        '303': {$ref: '#/components/responses/ToNextStep'}
        <<: *form-errors
  /login:
    get: {<<: *form-address, operationId: reopenLogin}
    post:
      operationId: login
      tags: [Login]
      summary: Submit the login form
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [flow]
              properties:
                flow: {$ref: '#/x-properties/flow'}
                username: {type: string}
                password: {type: string, format: password}
                cancel: {type: string}
                retry: {$ref: '#/x-properties/retry'}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303': {$ref: '#/components/responses/ToClientOrNextPage'}
        <<: *form-errors
  /login/password:
    get: {<<: *form-address, operationId: reopenNewPassword}
    post:
      operationId: newPassword
      tags: [Login]
      summary: Submit a required password change
      description: |-
        A single write sets the password, clears `must_change_password` and ends all earlier sessions. The login then
        continues.
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [flow]
              properties:
                flow: {type: string}
                new: {type: string, format: password}
                again: {$ref: '#/x-properties/again'}
                cancel: {type: string}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303': {$ref: '#/components/responses/ToClientOrNextPage'}
        <<: *form-errors
  /login/negotiate:
    get:
      operationId: negotiate
      tags: [Login]
      summary: Sign in with a Kerberos ticket (SPNEGO, RFC 4559)
      description: |-
        The authorization endpoint redirects browsers here if the tenant has a SPNEGO realm. The server requests a
        ticket once. The same response contains the login form for browsers without a ticket.
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: flow, in: query, required: true, schema: {type: string}, description: 'The request in progress, sealed and bound to this browser'}
      responses:
        '200':
          description: The page
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the client with the authorization response
          headers: *location
        <<: *page-errors
        '401':
          description: A ticket is required. The body has the login form for browsers without a ticket
          headers: *page
          content:
            text/html: {schema: {type: string}}
  /continue:
    get:
      operationId: continueFlow
      tags: [Login]
      summary: Show the next page of a login flow
      description: |-
        Login and consent forms redirect here, so that a reload does not submit them again. The URL works in only one
        browser.
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: flow, in: query, required: true, schema: {type: string}, description: 'The request in progress, sealed and bound to this browser'}
      responses:
        '200':
          description: The page
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the client with the authorization response
          headers: *location
        <<: *page-errors
  /reset:
    get:
      operationId: resetLink
      tags: [Login]
      summary: Open a password reset link
      description: |-
        A request with `token` is redirected to a URL without the token, which works in only one browser. The request
        changes nothing.
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: token, in: query, schema: {type: string}, description: Token from the reset link}
        - {name: page, in: query, schema: {type: string}, description: 'The token, sealed and bound to this browser'}
        - {name: done, in: query, schema: {type: string}}
        - {name: portal, in: query, schema: {type: string}, description: 'With `yes`, the confirmation links to the portal'}
      responses:
        '200':
          description: The form, or a confirmation that the password is set
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: The form
          headers: *location
        <<: *page-errors
    post:
      operationId: setPasswordByLink
      tags: [Login]
      summary: Submit the password reset form
      description: |-
        A single write sets the password, invalidates the link and ends all earlier sessions. It does not sign the user
        in.
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [page]
              properties:
                page: {type: string}
                new: {type: string, format: password}
                again: {$ref: '#/x-properties/again'}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303':
          description: The password is set
          headers: *location
        <<: *form-errors
  /consent:
    get: {<<: *form-address, operationId: reopenConsent}
    post:
      operationId: consent
      tags: [Login]
      summary: Submit the consent form
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [flow]
              properties:
                flow: {type: string}
                decision: {$ref: '#/x-properties/decision'}
      responses:
        '200':
          description: A page that the user must complete first
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToClientOrNextPage'}
        <<: *form-errors
  /passkey:
    get: {<<: *form-address, operationId: reopenPasskeyLogin}
    post:
      operationId: passkeyLogin
      tags: [Login]
      summary: Sign in with a passkey, which counts as two factors
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [flow]
              properties:
                flow: {$ref: '#/x-properties/flow'}
                ceremony: {$ref: '#/x-properties/ceremony'}
                answer: {$ref: '#/x-properties/answer'}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303': {$ref: '#/components/responses/ToClientOrNextPage'}
        <<: *form-errors
  /factor:
    get: {<<: *form-address, operationId: reopenSecondFactor}
    post:
      operationId: secondFactor
      tags: [Login]
      summary: Submit the second factor
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [flow]
              properties:
                flow: {$ref: '#/x-properties/flow'}
                code: {$ref: '#/x-properties/code'}
                ceremony: {$ref: '#/x-properties/ceremony'}
                answer: {$ref: '#/x-properties/answer'}
                cancel: {type: string}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303': {$ref: '#/components/responses/ToClientOrNextPage'}
        <<: *form-errors
  /factor/setup:
    get: {<<: *form-address, operationId: reopenFactorSetUp}
    post:
      operationId: setUpFactor
      tags: [Login]
      summary: Set up a second factor during a login that requires it
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [flow]
              properties:
                flow: {$ref: '#/x-properties/flow'}
                enrolment: {$ref: '#/x-properties/enrolment'}
                code: {type: string, description: The six-digit code from the authenticator}
                ceremony: {type: string, description: 'The WebAuthn challenge for a new passkey, sealed and bound to this browser. It can be used once'}
                answer: {type: string, description: "The browser's response as JSON (WebAuthn Level 3, section 5.1.8)"}
                cancel: {type: string}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303': {$ref: '#/components/responses/ToClientOrNextPage'}
        <<: *form-errors
  /account:
    get:
      operationId: account
      tags: [Login]
      summary: Show the user's account page with sessions, applications and second factors
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/UILocales'
        - {name: done, in: query, schema: {type: string}}
        - {name: sessions_after, in: query, schema: {type: string}, description: 'Cursor for the list of sessions, taken from a link on the page'}
        - {name: consents_after, in: query, schema: {type: string}, description: Cursor for the list of applications}
        - {name: agents_after, in: query, schema: {type: string}, description: Cursor for the list of agents}
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        <<: *page-errors
  /account/sessions:
    get: {<<: *form-address, operationId: reopenAccountSessions}
    post:
      operationId: accountSessions
      tags: [Login]
      summary: End one of the user's sessions, or all other sessions
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {$ref: '#/x-properties/token'}
                end: {type: string, description: ID of the item to remove}
                others: {type: string}
      responses:
        '200':
          description: A confirmation if the current session ended. Otherwise the same response as for GET /account
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
  /account/consents:
    get: {<<: *form-address, operationId: reopenAccountConsents}
    post:
      operationId: accountConsents
      tags: [Login]
      summary: Revoke the consent given to an application
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {$ref: '#/x-properties/token'}
                client: {type: string}
      responses:
        '200':
          description: Same response as for GET /account
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
  /account/authenticator:
    get:
      operationId: accountAuthenticator
      tags: [Login]
      summary: Show the setup page and secret for a new authenticator app
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        <<: *page-errors
    post:
      operationId: setAuthenticator
      tags: [Login]
      summary: Confirm a new authenticator with its first code
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {$ref: '#/x-properties/token'}
                enrolment: {$ref: '#/x-properties/enrolment'}
                code: {$ref: '#/x-properties/code'}
      responses:
        '200':
          description: The same page, if the code is wrong
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the account page, or to the setup page with a new secret if the setup expired
          headers: *location
        <<: *form-errors
  /account/passkey:
    get:
      operationId: accountPasskey
      tags: [Login]
      summary: Show the page for creating a passkey
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        <<: *page-errors
    post:
      operationId: addPasskey
      tags: [Login]
      summary: Store a passkey
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {$ref: '#/x-properties/token'}
                ceremony: {$ref: '#/x-properties/ceremony'}
                answer: {$ref: '#/x-properties/answer'}
                name: {type: string}
      responses:
        '200':
          description: The same page, if the browser's response is invalid
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
  /account/recovery:
    get:
      operationId: accountRecovery
      tags: [Login]
      summary: Show the confirmation page for creating recovery codes
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *page-errors
    post:
      operationId: makeRecoveryCodes
      tags: [Login]
      summary: Create recovery codes that replace the old codes
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {$ref: '#/x-properties/token'}
                replaces: {type: string, description: 'The codes that the page was shown for. If the user has others, nothing happens'}
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
  /account/remove:
    get:
      operationId: accountRemove
      tags: [Login]
      summary: Show the confirmation page for removing a second factor
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/UILocales'
        - {name: id, in: query, schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *page-errors
    post:
      operationId: removeFactor
      tags: [Login]
      summary: Remove a second factor
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {$ref: '#/x-properties/token'}
                id: {type: string}
      responses:
        '200':
          description: Same response as for GET /account/remove
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
  /forgot:
    get:
      operationId: forgotPassword
      tags: [Login]
      summary: Show the page for forgotten passwords
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: flow, in: query, schema: {type: string}}
        - {name: sent, in: query, schema: {type: string}}
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200':
          description: The requested page
          headers: *page
          content:
            text/html: {schema: {type: string}}
        <<: *page-errors
    post:
      operationId: requestPasswordReset
      tags: [Login]
      summary: Ask for a password reset mail
      description: The response is the same whether or not the account exists.
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                username: {type: string}
                flow: {type: string}
                ui_locales: {type: string}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303':
          description: The request was accepted
          headers: *location
        <<: *form-errors
  /sign-up:
    get:
      operationId: signUpPage
      tags: [Login]
      summary: Show the page on which a partner asks for an account
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: to, in: query, schema: {type: string}}
        - {name: sent, in: query, schema: {type: string}}
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        <<: *page-errors
    post:
      operationId: requestSignUp
      tags: [Login]
      summary: Ask for the mail that creates an account
      description: The response is the same whether or not the address has an account.
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                email: {type: string}
                to: {type: string}
                ui_locales: {type: string}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303':
          description: The request was accepted
          headers: *location
        <<: *form-errors
  /sign-up/account:
    get:
      operationId: newAccountPage
      tags: [Login]
      summary: Show the page that the link in a sign-up mail opens
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: link, in: query, schema: {type: string}}
        - {name: done, in: query, schema: {type: string}}
        - {name: to, in: query, schema: {type: string}}
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        '303': {$ref: '#/components/responses/ToConfirmation'}
        <<: *page-errors
    post:
      operationId: createAccount
      tags: [Login]
      summary: Create the account of a sign-up link
      description: The account has the verified address as its user name. The call signs nobody in.
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                link: {type: string}
                name: {type: string}
                new: {type: string}
                again: {type: string}
                ui_locales: {type: string}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303':
          description: The request was accepted
          headers: *location
        <<: *form-errors
  /account/email:
    get:
      operationId: accountEmail
      tags: [Login]
      summary: Show the form for a new e-mail address
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *page-errors
    post:
      operationId: requestVerification
      tags: [Login]
      summary: Send a verification link to an address
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {type: string}
                email: {type: string}
      responses:
        '200': {$ref: '#/components/responses/SamePage'}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
  /account/verify:
    get:
      operationId: openVerificationLink
      tags: [Login]
      summary: Open a verification link
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: link, in: query, schema: {type: string}}
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        '303': {$ref: '#/components/responses/ToConfirmation'}
        <<: *page-errors
    post:
      operationId: verifyAddress
      tags: [Login]
      summary: Store the address of a verification link as verified
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {type: string}
                link: {type: string}
      responses:
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
  /account/password:
    get:
      operationId: accountPassword
      tags: [Login]
      summary: Show the password change page
      x-keyraft-tenanted: true
      security: []
      parameters:
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200': {$ref: '#/components/responses/RequestedPage'}
        <<: *page-errors
    post:
      operationId: changePassword
      tags: [Login]
      summary: Change the user's password and end all other sessions
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {$ref: '#/x-properties/token'}
                current: {type: string, format: password}
                retry: {$ref: '#/x-properties/retry'}
                new: {type: string, format: password}
                again: {type: string, format: password}
      responses:
        '200':
          description: The same page, if the password is wrong or weak
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
  /oauth2/logout:
    get:
      operationId: logout
      tags: [Login]
      summary: Sign a user out (OpenID Connect RP-Initiated Logout)
      description: |-
        If `id_token_hint` belongs to the current session, the user is signed out immediately. Otherwise the user must
        confirm. `post_logout_redirect_uri` must be registered for the client that `client_id` or the hint identifies.
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: id_token_hint, in: query, schema: {type: string}}
        - {name: post_logout_redirect_uri, in: query, schema: {type: string}}
        - {name: portal, in: query, schema: {type: string}, description: 'Ticket from the portal. A valid ticket replaces the confirmation, and the browser returns to the portal'}
        - {name: client_id, in: query, schema: {type: string}}
        - {name: state, in: query, schema: {type: string}}
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200':
          description: A page that asks for confirmation or reports that the user is signed out
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the client, with `state`
          headers: *location
        <<: *page-errors
    post:
      operationId: logoutByForm
      tags: [Login]
      summary: Send the GET parameters as a form, also from another site
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                id_token_hint: {type: string}
                post_logout_redirect_uri: {type: string}
                portal: {type: string}
                client_id: {type: string}
                state: {type: string}
                ui_locales: {type: string}
                confirm: {type: string}
                browser: {type: string}
      responses:
        '200':
          description: A page that asks for confirmation or reports that the user is signed out
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the client. A cross-site form, or a client's own POST with a hint, is redirected to the equivalent GET request for the browser
          headers: *location
        <<: *form-errors
  /oidc/logout:
    get:
      operationId: logoutAlias
      tags: [Login]
      summary: Sign a user out (WSO2 path for /oauth2/logout)
      x-keyraft-tenanted: true
      security: []
      parameters:
        - {name: id_token_hint, in: query, schema: {type: string}}
        - {name: post_logout_redirect_uri, in: query, schema: {type: string}}
        - {name: portal, in: query, schema: {type: string}, description: 'Ticket from the portal. A valid ticket replaces the confirmation, and the browser returns to the portal'}
        - {name: client_id, in: query, schema: {type: string}}
        - {name: state, in: query, schema: {type: string}}
        - $ref: '#/components/parameters/UILocales'
      responses:
        '200':
          description: A page that asks for confirmation or reports that the user is signed out
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the client, with `state`
          headers: *location
        <<: *page-errors
    post:
      operationId: logoutByFormAlias
      tags: [Login]
      summary: Send the GET parameters as a form, also from another site
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                id_token_hint: {type: string}
                post_logout_redirect_uri: {type: string}
                portal: {type: string}
                client_id: {type: string}
                state: {type: string}
                ui_locales: {type: string}
                confirm: {type: string}
                browser: {type: string}
      responses:
        '200':
          description: A page that asks for confirmation or reports that the user is signed out
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303':
          description: Redirect to the client. A cross-site form is redirected to the equivalent GET request
          headers: *location
        <<: *form-errors
  /assets/{name}:
    get:
      operationId: asset
      tags: [Login]
      summary: Get a static file of the login pages
      security: []
      parameters: [{name: name, in: path, required: true, schema: {type: string, minLength: 1}}]
      responses:
        '200':
          description: The file; its name changes with its content
          headers: {X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}, Cache-Control: {$ref: 'common.yaml#/components/headers/Immutable'}}
          content:
            text/css: {schema: {type: string}}
            text/javascript: {schema: {type: string}}
        '400': {$ref: 'common.yaml#/components/responses/H400'}
        '404': {$ref: 'common.yaml#/components/responses/H404'}
        '405': {$ref: 'common.yaml#/components/responses/H405'}
        '500': {$ref: 'common.yaml#/components/responses/H500'}
  /oauth2/check_session:
    get:
      operationId: checkSessionFrame
      tags: [Login]
      summary: Get the frame that checks sessions (OpenID Connect Session Management §3.2)
      description: Any site may embed this page. Tenants without `session_management` return 404.
      x-keyraft-tenanted: true
      security: []
      responses:
        '200':
          description: A page with a script and no content
          headers: *no-store
          content:
            text/html: {schema: {type: string}}
        '400': {$ref: 'common.yaml#/components/responses/H400'}
        '404': {$ref: 'common.yaml#/components/responses/H404'}
        '405': {$ref: 'common.yaml#/components/responses/H405'}
        '500': {$ref: 'common.yaml#/components/responses/H500'}
    post:
      operationId: checkSession
      tags: [Login]
      summary: Check whether the session of a `session_state` is still active
      description: The frame's script calls this operation. Tenants without `session_management` return 404.
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                message: {type: string, description: 'The client ID, a space and the `session_state`'}
                origin: {type: string, description: The origin of the page that sent the message}
      responses:
        '200':
          description: The result for the application
          headers: *no-store
          content:
            text/plain: {schema: {type: string, enum: [unchanged, changed, error]}}
        <<: *form-errors
  /branding.css:
    get:
      operationId: branding
      tags: [Login]
      summary: Get the style sheet with the tenant's colours
      description: |-
        Pages add `?v=` and the hash of the content to the URL. The response to such a URL may be cached forever.
      x-keyraft-tenanted: true
      security: []
      parameters: [{name: v, in: query, schema: {type: string}}]
      responses:
        '200':
          description: The style sheet. It is empty if the tenant has no custom colours
          headers: {X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}, Cache-Control: {required: true, schema: {type: string, enum: [no-store, 'public, max-age=31536000, immutable']}}}
          content:
            text/css: {schema: {type: string}}
        '400': {$ref: 'common.yaml#/components/responses/H400'}
        '404': {$ref: 'common.yaml#/components/responses/H404'}
        '405': {$ref: 'common.yaml#/components/responses/H405'}
        '500': {$ref: 'common.yaml#/components/responses/H500'}
  /branding.svg:
    get:
      operationId: monogram
      tags: [Login]
      summary: Get the image that stands in for a tenant's logo
      description: |-
        Pages add `?v=` and the hash of the content to the URL. The response to such a URL may be cached forever.
      x-keyraft-tenanted: true
      security: []
      parameters: [{name: v, in: query, schema: {type: string}}]
      responses:
        '200':
          description: The first letter of the tenant's name, on its colour
          headers: {X-Request-Id: {$ref: 'common.yaml#/components/headers/RequestId'}, Cache-Control: {required: true, schema: {type: string, enum: [no-store, 'public, max-age=31536000, immutable']}}}
          content:
            image/svg+xml: {schema: {type: string}}
        '400': {$ref: 'common.yaml#/components/responses/H400'}
        '404': {$ref: 'common.yaml#/components/responses/H404'}
        '405': {$ref: 'common.yaml#/components/responses/H405'}
        '500': {$ref: 'common.yaml#/components/responses/H500'}
  /account/agents:
    get: {<<: *form-address, operationId: reopenAccountAgents}
    post:
      operationId: accountAgents
      tags: [Login]
      summary: Stop one of the user's own agents
      x-keyraft-tenanted: true
      security: []
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                token: {$ref: '#/x-properties/token'}
                stop: {type: string, description: The ID of the agent}
      responses:
        '200':
          description: Same response as for GET /account
          headers: *page
          content:
            text/html: {schema: {type: string}}
        '303': {$ref: '#/components/responses/ToAccountPage'}
        <<: *form-errors
components:
  parameters:
    UILocales: {name: ui_locales, in: query, schema: {type: string}}
  responses:
    ToConfirmation:
      description: This browser has just used the link, and is redirected to the page that says so
      headers: *location
    ToAccountPage:
      description: Redirect to the account page, or to one below it
      headers: *location
    ToNextStep:
      description: Redirect to the next step
      headers: *location
    NextPage:
      description: The next page, or a form that forwards the browser
      headers: *page
      content:
        text/html: {schema: {type: string}}
    SamePage:
      description: The same page with an error message
      headers: *page
      content:
        text/html: {schema: {type: string}}
    RequestedPage:
      description: The requested page, or the login page if the user must sign in or authenticate again
      headers: *page
      content:
        text/html: {schema: {type: string}}
    ToClientOrNextPage:
      description: Redirect to the client or to the next page
      headers: *location
  schemas:
    SignalRefusal:
      type: object
      properties:
        err: {type: string, description: An error code of RFC 8935 §2.4}
        description: {type: string}
