// A tenant with every kind of record, in each state that changes its page. All addresses lead to one mock that answers 404.

import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { address, newUser } from '../lib/keyraft.mjs'
import { heading, press } from './browser.mjs'
import { sender, signedIn, stranger } from './people.mjs'
import { startIdentityProvider, startSAMLApp } from './saml.mjs'
import { api } from './sweep.mjs'

const create = (list, body) => api('POST', list, body)
const pem = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ type: 'spki', format: 'pem' })
const tomorrow = Math.floor(Date.now() / 1000) + 86_400
const yesterday = tomorrow - 2 * 86_400
const machine = { grant_types: ['client_credentials'] }

async function createPeople(mock) {
  await create('/roles', { name: 'clerk' })
  await create('/groups', { name: 'night', roles: ['clerk'] })
  await create('/identity-providers', { name: 'corp', issuer: `${mock}/corp`, client_id: 'us' })
  await create('/user-stores', { name: 'CORP', type: 'ldap', urls: [mock.replace('http', 'ldap')], user_base: 'dc=example', enabled: false })
  await create('/kerberos-realms', { name: 'CORP.EXAMPLE' })
  await create('/scim-sources', { name: 'hr', identity_provider: 'corp' })

  const imported = { totp_secret: 'JBSWY3DPEHPK3PXPJBSWY3DPEHPK3PXP', links: [{ provider: 'corp', subject: '7' }] }
  await create('/users', { username: 'linked', groups: ['night'], imported })
  await create('/users', { username: 'disabled', enabled: false })
  await api('DELETE', `/users/${(await create('/users', { username: 'deleted' })).id}`)
}

// signInAtProvider gives the provider "saml" an account of its own.
async function signInAtProvider(t) {
  const { window } = await stranger(t, { allowed: /status of 4/ })
  await window.goto(`${address}/account`)
  await window.getByRole('link', { name: 'saml' }).click()
  await window.getByLabel('Name').fill('guest')
  await press(window, 'Sign in')
  await window.getByRole('button', { name: 'Go' }).click()
  await heading(window, 'Your account')
}

async function createClients(mock, owner) {
  await create('/clients', { client_id: 'batch', ...machine })
  await create('/clients', { client_id: 'spa', grant_types: ['authorization_code'], redirect_uris: [`${mock}/back`], token_endpoint_auth_method: 'none' })
  const { token } = await create('/initial-access-tokens', { uses: 2 })
  const registered = await fetch(`${address}/oauth2/register`, {
    method: 'POST', headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
    body: JSON.stringify({ client_name: 'batch', redirect_uris: [`${mock}/back`] }),
  })
  assert.equal(registered.status, 201)
  await create('/cross-app-rules', { name: 'chat', client_id: 'batch', all_users: true, audience: `${mock}/chat` })
  await create('/trusted-issuers', { name: 'pods', issuer: `${mock}/pods`, pem })
  await create('/key-managers', {
    name: 'other', type: 'oidc', issuer: `${mock}/other`, certificates: { kind: 'pem', value: pem }, registration: false, token_generation: false, out_of_band: false,
  })

  const agent = { owner, purpose: 'Counts', expires_at: tomorrow }
  await create('/agents', { name: 'running', ...agent })
  await create(`/agents/${(await create('/agents', { name: 'stopped', ...agent })).id}/stop`)
}

async function createAPIs(mock, owner) {
  await create('/plans', { name: 'gold', quota: { limit: 100, per: 'day' } })
  await create('/plans', { name: 'silver' })
  await create('/scopes', { name: 'orders:read', api: 'orders' })
  const offer = { partners: true, sandbox: true, backend: mock, sandbox_backend: mock }
  await create('/apis', {
    name: 'orders', title: 'Orders', context: '/orders', ...offer, owner, plans: ['gold', 'silver'], default_plan: 'gold',
    operations: [{ method: 'GET', path: '/*', scopes: ['orders:read'] }],
  })
  await create('/apis', { name: 'foreign', context: '/foreign', ...offer, subscription: 'self_service' })
  await create('/apis', { name: 'notes', kind: 'mcp', audience: [`${mock}/mcp`], subscription: 'open', owner })
  await create('/apis', { name: 'ending', partners: true, deprecated: true, sunset_at: tomorrow, owner })
  await create('/apis', { name: 'retired', title: 'Retired', context: '/retired', ...offer, backend: `${mock}/retired`, owner })
  await create('/apis', { name: 'retired-open', partners: true, subscription: 'open', deprecated: true, sunset_at: yesterday, owner })
  await create('/apis', { name: 'off', enabled: false, owner })
  await create('/apis', { name: 'deleted', owner })
  await api('DELETE', '/apis/deleted')
}

// createDrafts lets an API developer ask for a new API, and for a change of one that is in force.
async function createDrafts(t, mock, author) {
  await create('/apis', { name: 'drafted', context: '/drafted', backend: `${mock}/drafted`, owner: author.id })
  const send = sender(await signedIn(t, author, { allowed: /status of 401/ })) // the walk revokes her tokens
  await send('PATCH', '/admin/v1/apis/drafted', { backend: `${mock}/moved` })
  await send('POST', '/admin/v1/apis', { name: 'unconfirmed', title: 'Parcels', context: '/unconfirmed', backend: `${mock}/parcels` })
}

async function createApplications(owner, colleague) {
  const subscribe = async (name, terms, members) => {
    const { id } = await create('/applications', { name, owner, ...members })
    return { at: `/applications/${id}`, subscription: await create('/subscriptions', { api: 'orders', application: id, ...terms }) }
  }
  const shop = await subscribe('Shop', { key_type: 'SANDBOX' })
  await create(`${shop.at}/keys`, { key_type: 'PRODUCTION', ...machine })
  await create(`${shop.at}/api-keys`, { key_type: 'SANDBOX' })
  await api('PATCH', shop.at, { tenants: ['acme'] })

  await create('/subscriptions', { api: 'retired', application: shop.subscription.application })
  await fetch(`${address}/devportal/v1/subscriptions`, { // Shop has the sandbox, and asks for production
    method: 'POST', headers: { authorization: `Bearer ${process.env.KEYRAFT_TOKEN}`, 'content-type': 'application/json' },
    body: JSON.stringify({ api: 'orders', application: shop.subscription.application, key_type: 'PRODUCTION' }),
  }).then((answer) => assert.ok(answer.ok))

  await subscribe('Overtaken', { api: 'retired', state: 'requested' }, { owner: colleague })

  const back = `/applications/${(await create('/applications', { name: 'Back', owner })).id}`
  await api('DELETE', back)
  await create(`${back}/undelete`)

  await subscribe('Waiting', { state: 'requested' }, { owner: colleague })
  await api('PATCH', (await subscribe('Blocked', { state: 'blocked' })).at, { enabled: false })
  const declined = (await subscribe('Declined', { state: 'requested' })).subscription
  const ask = (name) => create('/subscriptions', { api: name, application: declined.application, state: 'requested' })
  for (const { id } of [declined, await ask('retired')]) await api('PATCH', `/subscriptions/${id}`, { state: 'declined', reason: 'No contract' })
  await ask('foreign')
  await api('PATCH', '/apis/retired', { deprecated: true, sunset_at: yesterday })
  await create('/subscriptions', { api: 'orders', client_id: 'batch' })
  await api('DELETE', `/applications/${(await create('/applications', { name: 'Deleted', owner })).id}`)
}

// createEveryRecord fills the tenant. The user owns some of its APIs and applications. It returns the address of the mock.
export async function createEveryRecord(t, user) {
  const server = createServer((_, answer) => answer.writeHead(404).end())
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
  t.after(() => server.close().closeAllConnections())
  const mock = `http://127.0.0.1:${server.address().port}`

  const colleague = await newUser({ username: 'colleague', roles: ['developer'] })
  for (const peer of [await startIdentityProvider('saml'), await startSAMLApp()]) t.after(peer.close)
  await create('/tenants', { id: 'acme' })
  await create('/gateways', { name: 'edge' })
  await create('/admin-tokens', { name: 'pipeline' })
  await create('/webhooks', { name: 'crm', url: mock, enabled: false })
  await create('/ownerships', { name: 'Plan/silver', owner: 'platform' })
  await createPeople(mock)
  await createClients(mock, colleague.username)
  await createAPIs(mock, user.id)
  await createApplications(user.id, colleague.id)
  await createDrafts(t, mock, user.roles?.includes('api-developer') ? user : await newUser({ username: 'author', roles: ['api-developer'] }))
  await signInAtProvider(t)
  return mock
}

// assertNoListIsEmpty fails if the admin API has a kind of record that createEveryRecord lacks.
export async function assertNoListIsEmpty() {
  const document = readFileSync(new URL('../../../docs/openapi.yaml', import.meta.url), 'utf8')
  const lists = [...document.matchAll(/^ {2}\/admin\/v1(\/[a-z-]+)\/\{id\}:/gm)].map(([, list]) => list)
  assert.ok(lists.includes('/users'))
  for (const list of lists) {
    const answer = await fetch(`${address}/admin/v1${list}`, { headers: { authorization: `Bearer ${process.env.KEYRAFT_TOKEN}` } })
    if (answer.ok) assert.notDeepEqual((await answer.json()).items, [], list)
  }
}
