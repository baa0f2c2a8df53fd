# An example for "keyraft apply". docs/operate/apply.md explains it.
#
#   export SHOP_BACKEND_SECRET=$(openssl rand -hex 24) LDAP_PASSWORD=...
#   keyraft apply -f examples/apply/

# The cluster records this name for each object of the folder. Each folder needs its own name.
kind: Owner
name: shop-team
