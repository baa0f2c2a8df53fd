# The order of documents and files does not matter.
kind: Scope
name: orders:admin
tenant: shop
spec:
  description: Change orders
  includes: ["orders:read"]
  roles: [clerk]
---
kind: Scope
name: orders:read
tenant: shop
spec:
  description: Read orders
---
kind: Group
name: staff
tenant: shop
spec:
  roles: [clerk]
---
kind: Role
name: clerk
tenant: shop
spec:
  description: Takes orders
---
kind: UserStore
name: CORP
tenant: shop
spec:
  type: ldap
  enabled: false # until the address below is yours
  urls: ["ldaps://ldap.shop.example"]
  user_base: ou=people,dc=shop,dc=example
  bind_dn: cn=reader,dc=shop,dc=example
  bind_password: {env: LDAP_PASSWORD, version: 1} # raise the version to send a new password
