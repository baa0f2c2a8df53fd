// An MCP client for the terminal, for docs/start/mcp-server.md. It knows only the address of the MCP server. The SDK
// finds the authorization server, registers the client and asks for scopes.

import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createInterface } from 'node:readline'
import { Client, StreamableHTTPClientTransport, UnauthorizedError } from '@modelcontextprotocol/client'

const address = new URL(process.argv[2] ?? 'http://127.0.0.1:8080/mcp')
const saved = {} // A real client keeps the tokens in the system's key store.

// The browser comes back to this listener after the user has signed in.
const listener = createServer((request, response) => {
  const params = new URL(request.url, 'http://127.0.0.1').searchParams
  if (!saved.state || params.get('state') !== saved.state) return response.writeHead(400).end('No sign-in is waiting for this response.')
  delete saved.state
  response.end('You can close this page.')
  listener.emit('callback', params)
})
await once(listener.listen(0, '127.0.0.1'), 'listening')
const redirectUrl = `http://127.0.0.1:${listener.address().port}/callback`

const authProvider = {
  redirectUrl,
  clientMetadata: {
    client_name: 'Orders terminal', redirect_uris: [redirectUrl], grant_types: ['authorization_code', 'refresh_token'], token_endpoint_auth_method: 'none',
  },
  state: () => (saved.state = randomUUID()),
  clientInformation: () => saved.client,
  saveClientInformation: (client) => { saved.client = client },
  tokens: () => saved.tokens,
  saveTokens: (tokens) => { saved.tokens = tokens },
  codeVerifier: () => saved.verifier,
  saveCodeVerifier: (verifier) => { saved.verifier = verifier },
  discoveryState: () => saved.discovery,
  saveDiscoveryState: (discovery) => { saved.discovery = discovery },
  invalidateCredentials: (what) => { for (const name of what === 'all' ? Object.keys(saved) : [what]) delete saved[name] },
  redirectToAuthorization: (url) => console.log(`Open in your browser: ${url}`),
}

let client, transport

// withSignIn runs action. If the user must sign in first, it waits for the browser and runs action again.
async function withSignIn(action) {
  try {
    return await action()
  } catch (error) {
    if (!(error instanceof UnauthorizedError)) throw error
    const [params] = await once(listener, 'callback')
    await transport.finishAuth(params)
    return action()
  }
}

await withSignIn(() => {
  client = new Client({ name: 'orders-terminal', version: '1.0.0' }, { versionNegotiation: { mode: 'auto' } })
  transport = new StreamableHTTPClientTransport(address, { authProvider })
  return client.connect(transport)
})
const { tools } = await client.listTools()
console.log(`Tools: ${tools.map((tool) => tool.name).join(', ')}`)

// Each line is the name of a tool, and then its arguments as JSON.
const lines = createInterface({ input: process.stdin, output: process.stdout })
lines.prompt()
for await (const line of lines) {
  const [, name, json] = /^\s*(\S*)\s*(.*)$/.exec(line)
  try {
    const result = await withSignIn(() => client.callTool({ name, arguments: JSON.parse(json || '{}') }))
    console.log(result.content.map((part) => part.text).join('\n'))
  } catch (error) {
    console.log(`Failed: ${error.message}`)
  }
  lines.prompt()
}
await client.close()
listener.close()
