#!/bin/sh
# @modelcontextprotocol/client 2.6.0: valid WWW-Authenticate headers give no scope, or the wrong one.
#
# Expected: the scope "read" for each header. The order of challenges is free, and the text of a quoted string is
#           not a parameter (RFC 9110 §11.6.1). A client ignores unknown parameters.
# Seen:     no scope if another scheme comes before Bearer. "write" if "scope=write" is part of an earlier
#           parameter's value or name.
#
# Needs Node.js 26 and npm. Exits 1 if the behaviour has changed.
set -eu
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
npm install --prefix . --silent --ignore-scripts --no-audit --no-fund @modelcontextprotocol/client@2.6.0
cat > main.mjs <<'JS'
import { extractWWWAuthenticateParams } from '@modelcontextprotocol/client'

console.log([
  'Bearer scope="read", Basic realm="a"',
  'Basic realm="a", Bearer scope="read"',
  'Bearer error_description="the token has scope=write only", scope="read"',
  'Bearer granted_scope="write", scope="read"',
].map((header) => String(extractWWWAuthenticateParams(new Response(null, { status: 401, headers: { 'www-authenticate': header } })).scope)).join(' '))
JS
got=$(node main.mjs)
echo "$got"
[ "$got" = 'read undefined write write' ] || exit 1
