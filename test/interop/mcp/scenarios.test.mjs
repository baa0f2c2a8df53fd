// The client scenarios of the official conformance suite, with Keyraft as the authorization server.
//
// The suite itself cannot run them this way. Each scenario starts its own authorization server, which also
// records the checks. So this file plays each scenario under its name, with the real SDK clients, Keyraft and
// the gateway. If a scenario needs a server that offers less, the test hides that part from the client.

import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { after, before, test } from 'node:test'
import { signIn } from '../lib/keyraft.mjs'
import { conformance, Program } from './programs.mjs'
import { describeClient, publishDocument, sdk1, sdk2, Session } from './session.mjs'
import { openTenant, startSite } from './site.mjs'

// The scenarios that this file does not play, with the reason.
const leftOut = {
  '2025-03-26-oauth-metadata-backcompat': 'the MCP server must be its own authorization server',
  '2025-03-26-oauth-endpoint-fallback': 'the MCP server must be its own authorization server',
  'offline-access-not-supported': 'Keyraft supports offline_access',
  'iss-not-advertised': 'Keyraft always announces and sends iss',
  'iss-unexpected': 'Keyraft always announces and sends iss',
  'metadata-issuer-mismatch': 'the metadata must be wrong',
  'authorization-server-migration': 'it tests only how a client stores its credentials',
  'dpop-nonce': 'the MCP server must require a nonce, and the gateway does not',
  'wif-jwt-bearer': 'neither SDK has a provider for it',
}

let root, acme
before(async () => {
  root = await startSite('default')
  acme = await startSite('acme')
  for (const site of [root, acme]) site.manager = await site.newUser({ roles: ['manager'] })
})
after(() => Promise.all([root?.stop(), acme?.stop()]))

const played = []

// scenario adds a test for each SDK. play gets the test, the SDK and a function that opens a session.
function scenario(name, play, sdks = [sdk1, sdk2]) {
  played.push(name)
  for (const sdk of sdks) {
    test(`auth/${name}, ${sdk.name}`, (t) => play({
      t,
      sdk,
      async open({ site = root, url = site.urls.orders, user = site.manager, ...options } = {}) {
        const session = await new Session(t, sdk, url, { user, ...options }).connect()
        assert.equal((await session.call('list_orders')).tool, 'list_orders')
        return session
      },
    }))
  }
}

// hide returns a changeResponse function. It removes one parameter from challenges, and answers 404 at paths.
const hide = (parameter, ...paths) => (url, response) => {
  if (paths.includes(url.pathname)) return new Response(null, { status: 404 })
  if (response.status !== 401) return response
  const headers = new Headers(response.headers)
  headers.set('www-authenticate', headers.get('www-authenticate').replace(new RegExp(`, ${parameter}="[^"]*"`), ''))
  assert.notEqual(headers.get('www-authenticate'), response.headers.get('www-authenticate'))
  return new Response(response.body, { status: 401, headers })
}

const resourceMetadata = '/.well-known/oauth-protected-resource'
const oauthMetadata = '/.well-known/oauth-authorization-server'
const openidMetadata = '/.well-known/openid-configuration'
const listMetadataPaths = (session) => [...new Set(session.requests.filter((r) => r.status === 200 && r.url.pathname.includes('/.well-known/')).map((r) => r.url.pathname))]
const listScopes = (params) => params.get('scope').split(' ').filter((scope) => scope !== 'offline_access').sort()

scenario('metadata-default', async ({ open }) => {
  const session = await open()
  assert.deepEqual(listMetadataPaths(session), [`${resourceMetadata}/orders`, oauthMetadata])
  assert.equal(session.signIns[0].get('resource'), root.urls.orders)
  assert.equal(session.tokenRequests[0].body.get('resource'), root.urls.orders)
})

scenario('metadata-var1', async ({ open }) => {
  const session = await open({ changeResponse: hide('resource_metadata', oauthMetadata) })
  assert.deepEqual(listMetadataPaths(session), [`${resourceMetadata}/orders`, openidMetadata])
})

scenario('metadata-var2', async ({ open }) => {
  const session = await open({ site: acme, changeResponse: hide('resource_metadata', `${resourceMetadata}/orders`) })
  assert.deepEqual(listMetadataPaths(session), [resourceMetadata, `${oauthMetadata}/t/acme`])
})

scenario('metadata-var3', async ({ open }) => {
  const session = await open({ site: acme, changeResponse: hide('scope', `${oauthMetadata}/t/acme`, `${openidMetadata}/t/acme`) })
  assert.deepEqual(listMetadataPaths(session), [`${resourceMetadata}/orders`, `/t/acme${openidMetadata}`])
})

scenario('basic-cimd', async ({ t, open }) => {
  const document = await publishDocument(t, describeClient())
  assert.equal((await (await open({ document })).call('list_orders')).client, document)
})

scenario('pre-registration', async ({ open }) => {
  const scope = 'orders:read' // client 2.6 also asks for offline_access, which Keyraft must drop
  const { client_id, client_secret } = await root.admin('POST', '/clients', describeClient({ token_endpoint_auth_method: 'client_secret_basic', scope }))
  const session = await open({ client: { client_id, client_secret } })
  assert.equal((await session.call('list_orders')).client, client_id)
  assert.equal(session.saved.tokens.scope, scope)
})

scenario('scope-from-www-authenticate', async ({ open }) => {
  const changeResponse = async (url, response) => url.pathname.startsWith(resourceMetadata) ? Response.json({ ...(await response.json()), scopes_supported: undefined }) : response
  assert.deepEqual(listScopes((await open({ changeResponse })).signIns[0]), ['orders:read'])
})

scenario('scope-from-scopes-supported', async ({ open }) => {
  assert.deepEqual(listScopes((await open({ changeResponse: hide('scope') })).signIns[0]), ['orders:read'])
})

scenario('scope-omitted-when-undefined', async ({ open }) => {
  assert.equal((await open({ url: root.urls.open })).signIns[0].get('scope'), null)
})

// The suite's server issues no refresh tokens in these two scenarios. sessions.test.mjs steps up with them.
const withoutRefresh = describeClient({ grant_types: ['authorization_code'] })

scenario('scope-step-up', async ({ open }) => {
  const session = await open({ metadata: withoutRefresh })
  assert.equal((await session.call('delete_order')).tool, 'delete_order')
  assert.deepEqual(session.signIns.map(listScopes), [['orders:read'], ['orders:admin', 'orders:read']])
})

scenario('scope-retry-limit', async ({ open }) => {
  // This user never gets orders:admin. The sign-in succeeds without it, so only this call fails.
  const session = await open({ metadata: withoutRefresh, user: await root.newUser() })
  const count = root.received.length
  await assert.rejects(session.call('delete_order'), /403 after trying upscoping|Unauthorized/)
  assert.equal(session.signIns.length, 2)
  assert.equal(root.received.length, count, 'a request has passed the gateway')
  assert.equal((await session.callWithoutUser('list_orders')).tool, 'list_orders')
})

for (const [name, method] of Object.entries({ basic: 'client_secret_basic', post: 'client_secret_post', none: 'none' })) {
  scenario(`token-endpoint-auth-${name}`, async ({ open }) => {
    const [{ headers, body }] = (await open({ metadata: describeClient({ token_endpoint_auth_method: method }) })).tokenRequests
    assert.deepEqual([headers.has('authorization'), body.has('client_secret')], [name === 'basic', name === 'post'])
  })
}

scenario('resource-mismatch', async ({ open }) => {
  // The gateway publishes the registered address, not the one that the client has used.
  await assert.rejects(open({ url: root.urls.billing.replace('localhost', '127.0.0.1') }), /does not match expected/)
})

scenario('client-credentials-basic', async ({ sdk, open }) => {
  const client = await root.admin('POST', '/clients', { grant_types: ['client_credentials'], scope: 'orders:read' })
  const provider = new sdk.ClientCredentialsProvider({ clientId: client.client_id, clientSecret: client.client_secret, expectedIssuer: root.issuer })
  assert.equal((await (await open({ provider })).call('list_orders')).subject, client.client_id)
})

scenario('client-credentials-jwt', async ({ sdk, open }) => {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const client = await root.admin('POST', '/clients', {
    grant_types: ['client_credentials'], scope: 'orders:read', token_endpoint_auth_method: 'private_key_jwt', jwks: { keys: [publicKey.export({ format: 'jwk' })] },
  })
  const provider = new sdk.PrivateKeyJwtProvider({
    clientId: client.client_id, privateKey: privateKey.export({ type: 'pkcs8', format: 'pem' }), algorithm: 'ES256', expectedIssuer: root.issuer,
  })
  assert.equal((await (await open({ provider })).call('list_orders')).subject, client.client_id)
})

// SDK 1.32 does not have the features of the remaining scenarios.

scenario('offline-access-scope', async ({ open }) => {
  const { tokens } = (await open()).saved
  assert.match(tokens.scope, /\boffline_access\b/)
  assert.ok(tokens.refresh_token)
}, [sdk2])

scenario('iss-supported', async ({ open }) => {
  let issuer
  await open({ site: acme, changeCallback: (params) => { issuer = params.get('iss') } })
  assert.equal(issuer, acme.issuer)
}, [sdk2])

for (const [name, changeCallback] of Object.entries({
  'iss-supported-missing': (params) => params.delete('iss'),
  'iss-wrong-issuer': (params) => params.set('iss', acme.issuer),
  'iss-normalized': (params) => params.set('iss', `${root.issuer}/`),
})) {
  scenario(name, ({ open }) => assert.rejects(open({ changeCallback }), sdk2.IssuerMismatchError), [sdk2])
}

scenario('dpop', async ({ open }) => {
  const session = await open({ dpop: await sdk2.DpopSession.create() })
  assert.match(session.requests.at(-1).headers.get('authorization'), /^DPoP /)
  assert.equal((await session.call('delete_order')).tool, 'delete_order')
  const stolen = await fetch(root.urls.orders, { headers: { authorization: `Bearer ${session.saved.tokens.access_token}` } })
  assert.equal(stolen.status, 401)
}, [sdk2])

// The tenant corp is the company's identity provider, and acme runs the MCP server.
scenario('enterprise-managed-authorization', async ({ open }) => {
  const corp = await openTenant('corp')
  const user = await corp.newUser()
  const atAcme = await acme.admin('POST', '/clients', { grant_types: ['urn:ietf:params:oauth:grant-type:jwt-bearer'], scope: 'orders:read' })
  await acme.admin('POST', '/trusted-issuers', { issuer: corp.issuer, clients: [atAcme.client_id] })
  const atCorp = await corp.admin('POST', '/clients', describeClient({
    grant_types: ['authorization_code', 'urn:ietf:params:oauth:grant-type:token-exchange'], scope: 'openid', token_endpoint_auth_method: 'client_secret_post',
  }))
  const idToken = await getIdToken(corp, atCorp, user)
  const newProvider = () => new sdk2.CrossAppAccessProvider({
    clientId: atAcme.client_id,
    clientSecret: atAcme.client_secret,
    expectedIssuer: acme.issuer,
    assertion: async ({ authorizationServerUrl, resourceUrl, scope }) => (await sdk2.discoverAndRequestJwtAuthGrant({
      idpUrl: corp.issuer, audience: authorizationServerUrl, resource: resourceUrl, scope, idToken, clientId: atCorp.client_id, clientSecret: atCorp.client_secret,
    })).jwtAuthGrant,
  })
  await assert.rejects(open({ site: acme, provider: newProvider() }), /invalid_target/, 'no rule exists yet')

  await corp.admin('POST', '/cross-app-rules', {
    name: 'orders', client_id: atCorp.client_id, all_users: true, audience: acme.issuer, audience_client_id: atAcme.client_id,
    resources: [acme.urls.orders], scopes: ['orders:read'],
  })
  const session = await open({ site: acme, provider: newProvider() })
  const seen = await session.call('list_orders')
  assert.equal(seen.client, atAcme.client_id)
  assert.ok(seen.subject.includes(user.id), seen.subject)
  await assert.rejects(open({ site: acme, url: acme.urls.billing, provider: newProvider() }), /invalid_target/, 'the rule names only orders')
}, [sdk2])

// getIdToken signs the user in to a client of the tenant.
async function getIdToken(tenant, clientInformation, user) {
  const metadata = await sdk2.discoverAuthorizationServerMetadata(tenant.issuer)
  const [redirectUri] = clientInformation.redirect_uris
  const { authorizationUrl, codeVerifier } = await sdk2.startAuthorization(tenant.issuer, { metadata, clientInformation, redirectUrl: redirectUri, scope: 'openid' })
  const { searchParams } = await signIn(authorizationUrl, user)
  const tokens = await sdk2.exchangeAuthorization(tenant.issuer, {
    metadata, clientInformation, authorizationCode: searchParams.get('code'), iss: searchParams.get('iss'), codeVerifier, redirectUri,
  })
  return tokens.id_token
}

test('every client scenario for authorization is played or has a reason', async () => {
  const list = new Program(process.execPath, [conformance, 'list', '--client'])
  assert.equal(await list.exitCode, 0, list.output)
  const names = [...list.output.matchAll(/- auth\/(\S+)/g)].map(([, name]) => name)
  assert.deepEqual([...played, ...Object.keys(leftOut)].sort(), names.sort())
})
