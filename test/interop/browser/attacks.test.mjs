// What others may try with the portal, in a real browser and under its own policy: names that are markup, in every field that takes them; another
// site that has the user's browser; a session that was put there; rights that somebody
// hasn't got. The routes are those of the server's own document, so a new one is tried too.

import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { after, before, test } from 'node:test'
import { address, admin, newDeveloper, newUser } from '../lib/keyraft.mjs'
import { enter, heading, launch, quit, visit } from './browser.mjs'
import { tab } from './menu.mjs'

const token = process.env.KEYRAFT_TOKEN
const fresh = Date.now().toString(36)
const tenant = `hostile-${fresh}`

let operations
before(async () => {
  await launch()
  await admin('POST', '/tenants', { id: tenant, display_name: 'x' })
  const { paths } = await (await fetch(`${address}/openapi.json`)).json()
  operations = Object.entries(paths).flatMap(([path, item]) => Object.keys(item).filter((m) => /^(get|post|put|patch|delete)$/.test(m)).map((method) => ({ method: method.toUpperCase(), path, pass: JSON.stringify(item[method].security) === '[{}]' })))
})
after(quit)

const byToken = async (t, at, options) => {
  const window = await visit(t, options)
  await window.goto(`${at}/portal`)
  await window.getByLabel('Admin token', { exact: true }).fill(token)
  await window.getByRole('button', { name: 'Use an admin token' }).click()
  await heading(window, 'Welcome')
  return window
}
const byAccount = async (t, at, user, options) => {
  const window = await visit(t, options)
  await window.goto(`${at}/portal`)
  await window.getByRole('link', { name: 'Sign in' }).click()
  await enter(window, user)
  await heading(window, 'Welcome')
  return window
}

// evil runs where a page takes it for markup, and is long and without a place to break.
const evil = `<img src=x onerror=ran=1>"'</script>{{7*7}}${'W'.repeat(40)}`
const link = 'javascript:ran=1'

const metadata = (entity) => `<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="${entity.replace(/[<>&"]/g, (c) => `&#${c.charCodeAt(0)};`)}"><SPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol"><AssertionConsumerService Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST" Location="https://sp.example/acs" index="0"/></SPSSODescriptor></EntityDescriptor>`

// keytab is a file of MIT's form (version 2) with an AES key for each principal.
const keytab = (realm, ...principals) => {
  const number = (n, bytes) => { const b = Buffer.alloc(bytes); b.writeUIntBE(n, 0, bytes); return b }
  const text = (s) => Buffer.concat([number(Buffer.byteLength(s), 2), Buffer.from(s)])
  const entries = principals.map((name) => {
    const entry = Buffer.concat([number(2, 2), text(realm), text('HTTP'), text(name), number(1, 4), number(0, 4), number(1, 1), number(18, 2), number(32, 2), Buffer.alloc(32, 7)])
    return Buffer.concat([number(entry.length, 4), entry])
  })
  return Buffer.concat([number(0x0502, 2), ...entries]).toString('base64')
}

// What an administrator or a developer can fill in: every text of it is evil. Where the
// server refuses that, spare has what it takes; a member without one is left out.
const api = '/admin/v1'
const things = [
  { at: `${api}/roles`, body: { name: evil, description: evil } },
  { at: `${api}/scopes`, body: { name: evil, display_name: evil, description: evil, claims: [evil] }, spare: { name: 'evil' } },
  { at: `${api}/groups`, body: { name: evil, description: evil, roles: [evil] } },
  { at: `${api}/users`, body: { username: evil, name: evil, given_name: evil, family_name: evil, email: evil, phone_number: evil, locale: evil, roles: [evil], groups: [evil] }, spare: { username: 'evil' } },
  { at: `${api}/clients`, body: { client_id: evil, client_name: evil, client_uri: link, logo_uri: link, policy_uri: link, tos_uri: link, contacts: [evil], redirect_uris: [link], scope: evil, software_id: evil }, spare: { redirect_uris: ['https://a.example/cb'] } },
  { at: `${api}/key-managers`, body: { name: evil, display_name: evil, description: evil, type: 'oidc', issuer: evil, alias: evil, well_known_url: link, endpoints: { token: link }, certificates: { kind: 'jwks', value: 'https://a.example/jwks' }, client_claims: [evil], scope_claims: [evil], claim_mappings: [{ remote: evil, local: evil }], connection: { client_id: evil }, permissions: { kind: 'allow', roles: [evil] } }, spare: { name: 'evil', issuer: 'https://a.example', endpoints: { token: 'https://a.example/token' } } },
  { at: `${api}/apis`, body: { name: evil, context: evil, version: evil, audience: [evil], operations: [{ method: 'GET', path: `/${evil}`, scopes: [evil] }] }, spare: { name: 'evil', operations: [{ path: '/*', scopes: ['evil'] }] } },
  { at: `${api}/trusted-issuers`, body: { issuer: evil, jwks_uri: 'https://a.example/jwks', display_name: evil, claim_mapping: [{ remote: evil, local: evil }] }, spare: { issuer: `https://a.example/${encodeURIComponent(evil)}` } },
  { at: `${api}/identity-providers`, body: { name: evil, display_name: evil, issuer: 'https://a.example', client_id: evil, scope: evil, roles_claim: evil, role_mapping: [{ remote: evil, local: evil }], claim_mapping: [{ remote: evil, local: evil }] }, spare: { name: 'evil' } },
  { at: `${api}/service-providers`, body: { entity_id: `urn:${evil}`, display_name: evil, metadata: metadata(`urn:${evil}`), claim_mapping: [{ remote: evil, local: evil }], roles: [evil] } },
  { at: `${api}/kerberos-realms`, body: { name: 'EVIL.EXAMPLE', services: [`HTTP/${evil}`], keytab: keytab('EVIL.EXAMPLE', evil, 'a.example'), domain_sid: evil, role_mapping: [{ remote: evil, local: evil }] }, spare: { services: ['HTTP/a.example'] } },
  { at: `${api}/user-stores`, body: { name: evil, type: 'ldap', urls: ['ldaps://a.example'], display_name: evil, bind_dn: evil, bind_password: evil, user_base: evil, user_filter: evil, group_base: evil, login_attributes: [evil], claim_mapping: [{ remote: evil, local: evil }], role_mapping: [{ remote: evil, local: evil }] }, spare: { name: 'evil', user_base: `cn=${evil.replace(/[<>",;=]/g, '\\$&')},dc=example` } },
  { at: '/devportal/v1/applications', body: { name: evil, description: evil, attributes: { [evil]: evil } } },
]

const send = (method, path, body) => fetch(address + path, { method, headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' }, body: JSON.stringify(body) })

// make fills in a thing of the tenant, and learns what the server doesn't take.
async function make({ at, body, spare = {} }) {
  body = { ...body }
  const refused = []
  for (;;) {
    const answer = await send('POST', `/t/${tenant}${at}`, body)
    const said = await answer.json()
    if (answer.status === 201) return said
    const field = (said.field ?? '').split(/[.[]/)[0]
    assert.ok(answer.status < 500 && field in body && !refused.includes(field), `${at}: ${answer.status} ${JSON.stringify(said)}, after ${refused}`)
    refused.push(field)
    if (field in spare) body[field] = spare[field]
    else delete body[field]
  }
}

// harmless holds a page against what markup in a name would do.
async function harmless(window, where) {
  await window.getByRole('heading', { level: 1 }).waitFor().catch(() => assert.fail(`${where} has no heading`))
  await window.getByRole('status', { name: 'Loading' }).first().waitFor({ state: 'detached' })
  for (const width of [360, 1280]) {
    await window.setViewportSize({ width, height: 800 })
    await window.waitForFunction(() => document.documentElement.scrollWidth <= innerWidth, null, { timeout: 3000 }).catch(() => {}) // what moves is wider for a moment
    const found = await window.evaluate(() => ({
      ran: 'ran' in globalThis, markup: document.querySelectorAll('img:not(.brand > img:first-child), [onerror], [onload], #root script, a[href^="javascript:" i]').length, wide: document.documentElement.scrollWidth - innerWidth,
    }))
    assert.deepEqual({ ...found, wide: Math.max(0, found.wide) }, { ran: false, markup: 0, wide: 0 }, `${where}, ${width} wide`)
  }
}

test('markup in every name field runs nowhere, breaks no page, and meets no complaint of the policy', async (t) => {
  const at = `${address}/t/${tenant}`
  for (const thing of things) await make(thing)
  const [[{ name }], [{ id }]] = await Promise.all([`${api}/apis`, '/devportal/v1/applications'].map(async (path) => (await (await send('GET', `/t/${tenant}${path}`)).json()).items))
  await make({ at: `${api}/subscriptions`, body: { api: name, application: id, state: 'requested' } })
  await admin('PATCH', `/tenants/${tenant}`, { display_name: evil })
  const password = 'correct horse battery staple'
  await send('POST', `/t/${tenant}/admin/v1/users`, { username: 'boss', name: evil, password, roles: ['admin'] })
  const boss = await byAccount(t, at, { username: 'boss', password }, { userAgent: evil })
  await boss.getByRole('link', { name: 'Users', exact: true }).click()
  await boss.getByRole('link', { name: 'boss' }).click()
  await tab(boss, 'Sign-ins')
  await boss.getByRole('cell').getByText(evil).waitFor() // the browser of the session
  await harmless(boss, 'the page of a session')

  // Every page that the menu leads to, every thing that these lead to, and each of its tabs.
  const window = await byToken(t, at)
  const pages = new Set()
  const gather = async () => { for (const path of await window.locator('nav a, #content a').evaluateAll((links) => links.map((a) => a.pathname + (a.search.startsWith('?tab=') ? a.search : '')))) if (path.startsWith(`/t/${tenant}/portal`) && !/\/new/.test(path)) pages.add(path) }
  await gather()
  for (const path of pages) { // grows meanwhile
    const menu = window.locator(`nav a[href="${path}"]`)
    if (await menu.count()) await menu.first().click()
    else await window.goto(address + path)
    await harmless(window, path)
    await gather()
  }
  assert.ok(pages.size > 25, `only ${[...pages]}`)
  const named = await fetch(`${address}/gateway/v1/revocations?since=0&instance=${encodeURIComponent(evil)}`, { headers: { authorization: `Bearer ${token}` } })
  assert.equal(named.status, 400) // what gateways call themselves stands in lists too
  const operator = await byToken(t, address)
  for (const page of ['/tenants', `/tenants/${tenant}`]) {
    await operator.goto(`${address}/portal${page}`)
    await operator.getByText(evil).first().waitFor()
    await harmless(operator, page)
  }
})

// foreign serves an empty page: as 127.0.0.1 it is of the server's own site, only at
// another port, so that the browser sends every cookie; as localhost it is of another.
async function foreign(t) {
  const server = createServer((request, response) => response.writeHead(200, { 'content-type': 'text/html' }).end(`<!doctype html><link rel="icon" href="data:,"><title>evil</title><!-- ${request.headers.cookie} -->`))
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
  t.after(() => new Promise((resolve) => { server.close(resolve); server.closeAllConnections() }))
  return ['127.0.0.1', 'localhost'].map((host) => `http://${host}:${server.address().port}`)
}

const signedIn = (window, at = '') => window.evaluate(async (at) => (await fetch(`${at}/portal/session`, { headers: { 'X-Keyraft-Portal': '1' } })).json(), at)

test('another site, or another port of this one, changes nothing and reads nothing', async (t) => {
  const window = await byToken(t, address)
  const lists = async () => JSON.stringify(await Promise.all(['clients', 'users', 'roles', 'scopes', 'tenants', 'keys'].map((list) => admin('GET', `/${list}?limit=1000&search=${fresh}`).catch(() => admin('GET', `/${list}`)))))
  const then = await lists()
  const writing = operations.filter((o) => o.method !== 'GET' && /^\/(admin|devportal|portal|api\/am)\//.test(o.path)).map((o) => ({ ...o, path: o.path.replace(/\{\w+\}/g, 'default') }))
  assert.ok(writing.length > 80)
  for (const origin of await foreign(t)) {
    const page = await window.context().newPage()
    const shown = await (await page.goto(origin)).text()
    assert.equal(shown.includes('keyraft-portal='), origin.includes('127.0.0.1'), 'the session is of one site, at all of its ports')
    const passed = []
    page.on('response', (r) => { if (r.url().startsWith(address) && r.status() < 400) passed.push(`${r.request().method()} ${r.url()}: ${r.status()}`) })
    const read = await page.evaluate(async ({ address, writing, name }) => {
      const body = JSON.stringify({ name, username: name, id: name, client_id: name, token: name })
      const blind = { credentials: 'include', mode: 'no-cors', body }
      const got = []
      await Promise.all(writing.flatMap(({ method, path }) => [
        fetch(address + path, { ...blind, method: 'POST', headers: { 'content-type': 'text/plain' } }), // what a form can send
        fetch(`${address}${path}?_method=${method}`, { ...blind, method: 'POST', headers: { 'content-type': 'application/x-www-form-urlencoded' } }),
        fetch(address + path, { method, credentials: 'include', headers: { 'content-type': 'application/json', 'X-Keyraft-Portal': '1' }, body }).then(() => got.push(path)),
      ].map((asked) => asked.catch(() => {}))))
      for (const path of ['/admin/v1/users', '/portal/session']) await fetch(address + path, { credentials: 'include' }).then(() => got.push(path)).catch(() => {})
      return got
    }, { address, writing, name: `forged-${fresh}` })
    assert.deepEqual({ read, passed }, { read: [], passed: [] }, origin)
    await page.close()
  }
  assert.equal(await lists(), then)
  assert.equal((await signedIn(window)).signed_in, true) // nor was it signed out
})

test('nobody shows the portal in a frame', async (t) => {
  const window = await byToken(t, address)
  for (const origin of await foreign(t)) {
    const page = await window.context().newPage()
    await page.goto(origin)
    for (const path of ['/portal', '/portal/users', '/portal/login']) {
      await page.evaluate((src) => new Promise((done) => {
        const frame = Object.assign(document.createElement('iframe'), { src, onload: done })
        document.body.replaceChildren(frame)
      }), address + path)
      assert.deepEqual(page.frames().slice(1).map((f) => new URL(f.url()).protocol), ['chrome-error:'], path)
    }
    await page.close()
  }
})

test('a session that somebody put into the browser ends with the login, and learns nothing of it', async (t) => {
  const [evil, victim] = [await newUser(), await newUser()]
  const theirs = await byAccount(t, address, evil)
  const planted = (await theirs.context().cookies()).filter((c) => c.name.includes('keyraft-portal'))
  assert.ok(planted.length > 0)
  const window = await visit(t)
  await window.context().addCookies(planted)
  await window.goto(`${address}/portal`)
  await heading(window, 'Welcome') // it is the attacker's
  await window.goto(`${address}/portal/login`)
  await enter(window, victim)
  await heading(window, 'Welcome')
  assert.equal((await signedIn(window)).name, victim.username)
  assert.equal((await signedIn(theirs)).name, evil.username)
  const values = new Set(planted.map((c) => c.value))
  assert.deepEqual((await window.context().cookies()).filter((c) => values.has(c.value)), [])
  assert.deepEqual(await window.evaluate(() => Object.keys(localStorage).filter((k) => !/language|color-scheme/.test(k))), [])
})

// tried asks each operation with the session of a window, below a tenant's path, and gives
// those that were not refused. What takes a pass looks at no session.
const tried = (window, below, ids, only = operations) => window.evaluate(async ({ all, below }) => {
  const passed = []
  await Promise.all(all.map(async ({ method, path }) => {
    const answer = await fetch(below + path, { method, headers: { 'X-Keyraft-Portal': '1', 'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json' }, body: method === 'GET' || method === 'DELETE' ? undefined : '{}' })
    await answer.body?.cancel()
    if (![401, 403, 404].includes(answer.status)) passed.push(`${method} ${path}: ${answer.status}`)
  }))
  return passed
}, { below, all: only.filter((o) => !o.pass).map((o) => ({ ...o, path: o.path.replace(/\{(\w+)\}/g, (_, name) => encodeURIComponent(ids[name] ?? ids.id)) })) })

const refusals = { allowed: /status of 4\d\d/ }

test('a developer’s session is refused by every call of administrators, and sees no application of others', async (t) => {
  const [developer, other] = [await newDeveloper(), await newDeveloper()]
  const theirs = await byAccount(t, address, other)
  const make = (window, name) => window.evaluate(async (name) => (await (await fetch('/devportal/v1/applications', { method: 'POST', headers: { 'X-Keyraft-Portal': '1', 'content-type': 'application/json' }, body: JSON.stringify({ name }) })).json()).id, name)
  const id = await make(theirs, 'theirs')
  const window = await byAccount(t, address, developer, refusals)
  assert.ok(await make(window, 'mine'))
  const forAdministrators = operations.filter((o) => /^\/admin\/(?!v1\/dry-runs)/.test(o.path)) // a dry run has its caller's rights
  assert.deepEqual(await tried(window, '', { id: other.id }, forAdministrators), [])
  assert.deepEqual(await tried(window, '', { id, key: 'x', secret: 'x' }, operations.filter((o) => o.path.startsWith('/devportal/') && o.path.includes('{id}'))), [])
})

test('an administrator’s session is good at no other tenant, and for nothing of the cluster', async (t) => {
  const boss = await newUser({ roles: ['admin'] })
  const window = await byAccount(t, address, boss, refusals)
  const tenanted = operations.filter((o) => /^\/(admin\/v1\/(?!cluster|gateways|tenants|admin-tokens)|devportal\/)/.test(o.path))
  assert.deepEqual(await tried(window, `/t/${tenant}`, { id: 'admin' }, tenanted), [])
  assert.deepEqual(await tried(window, '', { id: tenant }, operations.filter((o) => /^\/admin\/v1\/(cluster|gateways|tenants|admin-tokens)/.test(o.path))), [])
  assert.equal((await signedIn(window, `/t/${tenant}`)).signed_in, false)
})
