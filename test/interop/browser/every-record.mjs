// A tenant with every kind of record, in each state that changes its page. All addresses lead to one mock that answers 404.

import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { address, newUser } from '../lib/keyraft.mjs'
import { startIdentityProvider, startSAMLApp } from './saml.mjs'
import { api } from './sweep.mjs'

const create = (list, body) => api('POST', list, body)
const pem = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ type: 'spki', format: 'pem' })
const tomorrow = Math.floor(Date.now() / 1000) + 86_400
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

async function createClients(mock, owner) {
  await create('/clients', { client_id: 'batch', ...machine })
  await create('/clients', { client_id: 'spa', grant_types: ['authorization_code'], redirect_uris: [`${mock}/back`], token_endpoint_auth_method: 'none' })
  await create('/initial-access-tokens', {})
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
  await create('/apis', { name: 'off', enabled: false, owner })
  await create('/apis', { name: 'deleted', owner })
  await api('DELETE', '/apis/deleted')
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

  await subscribe('Waiting', { state: 'requested' }, { owner: colleague })
  await api('PATCH', (await subscribe('Blocked', { state: 'blocked' })).at, { enabled: false })
  await api('PATCH', `/subscriptions/${(await subscribe('Declined', { state: 'requested' })).subscription.id}`, { state: 'declined', reason: 'No contract' })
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
