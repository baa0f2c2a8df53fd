#!/bin/sh
# @modelcontextprotocol/sdk 1.32.3: a client that holds a refresh token cannot step up.
#
# Expected: after 403 insufficient_scope, the client asks the user for the scopes of the challenge (MCP,
#           "Step-Up Authorization Flow"). A refresh cannot add a scope (RFC 6749 §6).
# Seen:     the client does so only without a refresh token. With one, it refreshes without naming a scope, and
#           fails with "Server returned 403 after trying upscoping". The user is never asked.
#
# Needs Node.js 26 and npm. Exits 1 if the behaviour has changed.
set -eu
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
npm install --prefix . --silent --ignore-scripts --no-audit --no-fund @modelcontextprotocol/sdk@1.32.3
cat > main.mjs <<'JS'
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js'

const issuer = 'https://as.example'
const resource = 'https://mcp.example/mcp'
const tokens = { access_token: 'a', token_type: 'Bearer', scope: 'read', issuer }

async function fetch(url, init) {
  const { pathname } = new URL(url)
  if (pathname === '/mcp') return new Response(null, { status: 403, headers: { 'www-authenticate': 'Bearer error="insufficient_scope", scope="read write"' } })
  if (pathname.includes('oauth-protected-resource')) return Response.json({ resource, authorization_servers: [issuer] })
  if (pathname !== '/token') return Response.json({ issuer, authorization_endpoint: `${issuer}/authorize`, token_endpoint: `${issuer}/token`, response_types_supported: ['code'], code_challenge_methods_supported: ['S256'] })
  console.log(`  ${init.body.get('grant_type')} with scope ${init.body.get('scope')}`)
  return Response.json(tokens)
}

for (const refresh_token of [undefined, 'r']) {
  console.log(refresh_token ? 'with a refresh token:' : 'without a refresh token:')
  const authProvider = {
    redirectUrl: 'http://127.0.0.1/callback', clientMetadata: {}, clientInformation: () => ({ client_id: 'c', issuer }),
    tokens: () => ({ ...tokens, refresh_token }), saveTokens() {}, saveCodeVerifier() {},
    redirectToAuthorization: (url) => console.log(`  asks the user for ${url.searchParams.get('scope')}`),
  }
  await new StreamableHTTPClientTransport(new URL(resource), { authProvider, fetch })
    .send({ jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name: 'write' } }).catch((error) => console.log(`  ${error.message}`))
}
JS
got=$(node main.mjs)
echo "$got"
[ "$got" = 'without a refresh token:
  asks the user for read write
  Unauthorized
with a refresh token:
  refresh_token with scope null
  Streamable HTTP error: Server returned 403 after trying upscoping' ] || exit 1
