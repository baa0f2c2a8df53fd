server: {address: 127.0.0.1, port: "${PORT}"}
spring.security.oauth2.authorizationserver.client:
  keyraft.registration:
    client-id: keyraft
    client-secret: "{noop}${SECRET}"
    client-authentication-methods: client_secret_basic
    authorization-grant-types: client_credentials
    scopes: client.create
  web.registration:
    client-id: web
    client-secret: "{noop}${SECRET}-web" # no two clients may have the same
    client-authentication-methods: client_secret_basic
    authorization-grant-types: authorization_code
    redirect-uris: https://app.example/cb
