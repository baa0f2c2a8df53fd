kind: API
name: orders
tenant: shop
spec:
  context: /orders
  audience: https://orders.shop.example
  operations:
    - {method: GET, path: /*, scopes: ["orders:read"]}
    - {method: POST, path: /*, scopes: ["orders:admin"]}
    - {method: GET, path: /health, public: true}
---
kind: Client
name: backend
tenant: shop
spec:
  client_name: Shop backend
  client_secret: {env: SHOP_BACKEND_SECRET}
  grant_types: [client_credentials]
  scope: orders:read
---
kind: Client
name: web
tenant: shop
spec:
  client_name: Shop in the browser
  token_endpoint_auth_method: none
  grant_types: [authorization_code, refresh_token]
  redirect_uris: ["https://www.shop.example/callback"]
  scope: openid profile orders:read orders:admin
---
kind: Subscription
tenant: shop
spec: {api: orders, client_id: backend}
---
kind: Subscription
tenant: shop
spec: {api: orders, client_id: web}
