kind: Tenant
name: shop
spec:
  display_name: The Shop
  access_token_lifetime: 15m
  require_pkce: true
  branding:
    name: The Shop
    accent: "#0b5fff"
---
kind: RegistrationPolicy
tenant: shop
spec:
  scopes: ["orders:read"]
  max_clients: 50
