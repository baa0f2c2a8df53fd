// Pages at another origin call APIs through the gateway's proxy, with the libraries that such pages use. The backends know
// nothing of CORS, and refuse every Origin. test/integrations follows the guide for single-page applications.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { after, before, test } from 'node:test'
import { toNodeHandler } from '@modelcontextprotocol/node'
import { createMcpHandler, McpServer } from '@modelcontextprotocol/server'
import { buildSync } from 'esbuild'
import { address, admin, newClient, newUser, registerScopes, signIn } from '../lib/keyraft.mjs'
import { page } from './app.mjs'
import { launch, quit, visit } from './browser.mjs'
import { becomes, runGateway } from './gateway.mjs'
import { signedIn } from './people.mjs'

before(launch)
after(quit)

const libraries = buildSync({
  stdin: { contents: "export { OpenAI } from 'openai'; export * as mcp from '@modelcontextprotocol/client'", resolveDir: import.meta.dirname },
  bundle: true, globalName: 'libraries', write: false,
}).outputFiles[0].text

// serve returns the port of a server that ends with the test.
async function serve(t, handle) {
  const server = createServer(handle)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  return server.address().port
}

// openPage returns a window whose page has the libraries, and its origin.
async function openPage(t, allowed) {
  const port = await serve(t, (_, response) => response.setHeader('content-type', 'text/html').end(page('App')))
  const origin = `http://localhost:${port}`
  const window = await visit(t, { allowed })
  await window.goto(origin)
  await window.addScriptTag({ content: libraries })
  return { window, origin }
}

// publish serves an API for the pages at an origin, and returns its URL at the proxy. settings gets that URL.
async function publish(t, name, origin, handle, settings) {
  const port = await serve(t, (request, response) => (request.headers.origin === origin ? response.writeHead(403).end() : handle(request, response)))
  const { credential } = await admin('POST', '/gateways', { name })
  const gateway = await runGateway(t, credential, '--name', name, '--proxy-listen', '127.0.0.1:0', '--allow-backend', 'http://127.0.0.1:*')
  const url = `http://${gateway.proxy_listen}/${name}`
  await admin('POST', '/apis', { name, context: `/${name}`, backend: `http://127.0.0.1:${port}`, subscription: 'open', allowed_origins: [origin], ...settings(url) })
  await becomes(async () => (await fetch(url)).headers.get('vary'), 'Origin')
  return url
}

async function issueToken() {
  const { client_id, client_secret } = await newClient({ grant_types: ['client_credentials'], response_types: undefined, redirect_uris: undefined, scope: undefined })
  const answer = await fetch(`${address}/oauth2/token`, {
    method: 'POST', headers: { authorization: `Basic ${btoa(`${client_id}:${client_secret}`)}` }, body: new URLSearchParams({ grant_type: 'client_credentials' }),
  })
  return (await answer.json()).access_token
}

test('the openai library streams an answer, and reads a 401 and a 429', async (t) => {
  const { window, origin } = await openPage(t, /status of (401|429)/)
  await admin('POST', '/plans', { name: 'one-call', quota: { limit: 1, per: 'month' } })
  const chunk = (content) => `data: ${JSON.stringify({ choices: [{ index: 0, delta: { content } }] })}\n\n`
  const model = (_, response) => response.setHeader('content-type', 'text/event-stream').end(`${chunk('Hel')}${chunk('lo')}data: [DONE]\n\n`)
  const baseURL = await publish(t, 'models', origin, model, () => ({ plans: ['one-call'] }))

  const ask = (apiKey) => window.evaluate(async ([baseURL, apiKey]) => {
    let calls = 0
    const client = new libraries.OpenAI({ baseURL, apiKey, dangerouslyAllowBrowser: true, fetch: (...request) => { calls++; return fetch(...request) } })
    try {
      let text = ''
      for await (const part of await client.chat.completions.create({ model: 'any', messages: [], stream: true })) text += part.choices[0].delta.content
      return text
    } catch (error) {
      return `${error.status} ${error.code} after ${calls}`
    }
  }, [baseURL, apiKey])

  const token = await issueToken()
  assert.match(await ask('wrong'), /^401 \w+ after 1$/)
  assert.equal(await ask(token), 'Hello')
  assert.equal(await ask(token), '429 insufficient_quota after 1', 'it has read X-Should-Retry')
})

test('the MCP client signs a user in, and calls a tool with the newest protocol', async (t) => {
  const { window, origin } = await openPage(t, /status of 40[145]/)
  await registerScopes('notes:read', 'notes:admin')
  const tools = toNodeHandler(createMcpHandler(({ requestInfo: { headers } }) => {
    const server = new McpServer({ name: 'notes', version: '1.0.0' })
    const text = `${headers.get('x-keyraft-subject')} ${headers.get('mcp-protocol-version')}`
    server.registerTool('who', {}, () => ({ content: [{ type: 'text', text }] }))
    return server
  }))
  const url = await publish(t, 'notes', origin, tools, (audience) => (
    { kind: 'mcp', audience, scopes: ['notes:read'], operations: [{ tool: 'erase', scopes: ['notes:admin'] }] }
  ))
  const { client_id } = await newClient({ token_endpoint_auth_method: 'none', redirect_uris: [`${origin}/cb`], scope: 'notes:read notes:admin offline_access' })

  const authorization = await window.evaluate(async ([url, client_id]) => {
    const saved = {}
    const redirectUrl = `${origin}/cb`
    const authProvider = {
      redirectUrl, clientMetadata: { redirect_uris: [redirectUrl] }, clientInformation: () => ({ client_id }),
      tokens: () => saved.tokens, saveTokens: (tokens) => { saved.tokens = tokens },
      codeVerifier: () => saved.verifier, saveCodeVerifier: (verifier) => { saved.verifier = verifier },
      discoveryState: () => saved.discovery, saveDiscoveryState: (discovery) => { saved.discovery = discovery },
      redirectToAuthorization: (to) => { saved.authorization = to.href },
    }
    globalThis.connect = () => {
      globalThis.client = new libraries.mcp.Client({ name: 'page', version: '1.0.0' }, { versionNegotiation: { mode: 'auto' } })
      globalThis.transport = new libraries.mcp.StreamableHTTPClientTransport(new URL(url), { authProvider })
      return client.connect(transport)
    }
    await connect().catch((error) => { if (!saved.authorization) throw error })
    return saved.authorization
  }, [url, client_id])
  const scope = new URL(authorization).searchParams.get('scope')
  assert.match(scope, /notes:read/)
  assert.doesNotMatch(scope, /notes:admin/, 'it has read the challenge')

  const user = await newUser()
  const { search } = await signIn(authorization, user)
  const answer = await window.evaluate(async (search) => {
    await transport.finishAuth(new URLSearchParams(search))
    await connect()
    return (await client.callTool({ name: 'who' })).content[0].text
  }, search)
  assert.equal(answer, `${user.id} 2026-07-28`)
})

test('a listed page sends cookies and reads a 429, while another reads nothing', async (t) => {
  const listed = await openPage(t, /status of 429/)
  const other = await openPage(t, /CORS policy|ERR_FAILED/)
  const repeatsAnyOrigin = (request, response) => response.writeHead(200, {
    'access-control-allow-origin': request.headers.origin ?? '*', 'access-control-allow-credentials': 'true', 'set-cookie': 'seen=yes',
  }).end(request.headers.cookie)
  const url = await publish(t, 'session', listed.origin, repeatsAnyOrigin, () => ({
    allow_cookies: true, operations: [{ path: '/login', public: true, rate_per_address: { limit: 2, per: 'hour' } }, { path: '/news', public: true }],
  }))

  // Browsers send cookies only within one site.
  const call = ({ window }, method, path) => window.evaluate(([at, method]) => fetch(at, { method, credentials: 'include' }).then(
    async (answer) => `${answer.status} ${answer.headers.get('x-keyraft-reason') ?? await answer.text()}`, () => 'blocked',
  ), [url.replace('127.0.0.1', 'localhost') + path, method])
  assert.equal(await call(listed, 'PUT', '/login'), '200 ')
  assert.equal(await call(listed, 'PUT', '/login'), '200 seen=yes')
  assert.equal(await call(listed, 'PUT', '/login'), '429 rate_limited')
  assert.equal(await call(other, 'GET', '/news'), 'blocked')
  assert.equal(await call(other, 'PUT', '/news'), 'blocked')
})

test('the portal sets origins, cookies and the rate of a public operation', async (t) => {
  await admin('POST', '/apis', { name: 'forum', context: '/forum', allowed_origins: ['https://old.example'], operations: [{ path: '/login', public: true, rate_per_address: { limit: 2, per: 'hour' } }] })
  const stored = async (pick) => JSON.stringify(pick(await admin('GET', '/apis/forum')))
  const ada = await signedIn(t)

  await ada.go('/apis/forum', 'forum')
  await ada.tab('Settings')
  await ada.field('Allowed origins .CORS.').fill('https://app.example')
  await ada.window.keyboard.press('Enter')
  await ada.window.getByRole('switch', { name: 'Allow cookies' }).check({ force: true })
  await ada.button('Save')
  await becomes(() => stored((api) => [api.allowed_origins, api.allow_cookies]), '[["https://old.example","https://app.example"],true]')

  await ada.go('/apis/forum', 'forum')
  await ada.tab('Operations')
  await ada.field('Calls for each address').fill('5')
  await ada.field('Period of the rate').selectOption('minute')
  await ada.button('Save')
  await becomes(() => stored((api) => api.operations[0].rate_per_address), '{"limit":5,"per":"minute"}')
})
