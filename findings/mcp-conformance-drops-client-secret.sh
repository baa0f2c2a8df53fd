#!/bin/sh
# @modelcontextprotocol/conformance 0.2.0-alpha.12: "authorization --client-secret" does not send the secret to a
# server that also supports public clients.
#
# Expected: the token request has the secret. --help says to omit the option for public clients.
# Seen:     if token_endpoint_auth_methods_supported also lists "none", the request has no secret. A correct
#           server answers 401, and the suite reports that as the server's failure.
#
# Needs Node.js 26 and npm. Exits 1 if the behaviour has changed.
set -eu
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
npm install --prefix . --silent --ignore-scripts --no-audit --no-fund @modelcontextprotocol/conformance@0.2.0-alpha.12
cat > main.mjs <<'JS'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'

let methods, authenticated
const server = createServer((request, response) => {
  response.setHeader('content-type', 'application/json').setHeader('cache-control', 'no-store')
  if (request.url !== '/token') {
    return response.end(JSON.stringify({
      issuer, authorization_endpoint: `${issuer}/authorize`, token_endpoint: `${issuer}/token`, response_types_supported: ['code'],
      code_challenge_methods_supported: ['S256'], token_endpoint_auth_methods_supported: methods,
    }))
  }
  authenticated = request.headers.authorization === `Basic ${btoa('client:secret')}`
  response.writeHead(authenticated ? 200 : 401).end(authenticated ? '{"access_token":"a","token_type":"Bearer"}' : '{"error":"invalid_client"}')
})
await once(server.listen(0, '127.0.0.1'), 'listening')
const issuer = `http://127.0.0.1:${server.address().port}`

for (methods of [['client_secret_basic'], ['client_secret_basic', 'none']]) {
  const suite = spawn(process.execPath, ['node_modules/.bin/conformance', 'authorization', '--url', issuer, '--client-id', 'client', '--client-secret', 'secret', '--port', '25731'])
  const closed = once(suite, 'close')
  let output = ''
  let answered = false
  for await (const text of suite.stdout) {
    output += text
    if (answered || !output.includes('Callback server started')) continue
    answered = true
    await fetch(`http://127.0.0.1:25731/callback?code=c&state=${/state=([\w-]+)/.exec(output)[1]}`)
  }
  console.log(`${methods}: secret sent ${authenticated}, exit code ${(await closed)[0]}`)
}
server.close()
JS
got=$(node main.mjs)
echo "$got"
[ "$got" = 'client_secret_basic: secret sent true, exit code 0
client_secret_basic,none: secret sent false, exit code 1' ] || exit 1
