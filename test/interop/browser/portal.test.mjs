// The portal, as each of its audiences uses it: signing in, each page's main job, by
// keyboard, on a telephone and on a desk, light and dark; and that it keeps its own policy
// whatever names people give to things. visit() fails a test at any violation of the
// policy, error of a script or request to another server.

import assert from 'node:assert/strict'
import { mkdirSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { address, admin, newDeveloper, newUser, registerScopes } from '../lib/keyraft.mjs'
import { enter, heading, isReal, launch, patched, quit, visit } from './browser.mjs'
import { hands } from './keyboard.mjs'
import { listPages, open, tab } from './menu.mjs'

const portal = `${address}/portal`
const token = process.env.KEYRAFT_TOKEN
const folder = new URL('../../../build/browser/', import.meta.url).pathname
const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')
const tags = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa', 'best-practice']
const evil = `<img src=x onerror=alert(1)>"'{{7*7}}`

let boss
before(async () => {
  await launch()
  mkdirSync(folder, { recursive: true })
  boss = await newUser({ roles: ['admin'], name: evil })
})
after(quit)

const byToken = async (t, options, at = portal) => {
  const window = await visit(t, options)
  await window.goto(at)
  await window.getByLabel('Admin token', { exact: true }).fill(token)
  await window.getByRole('button', { name: 'Use an admin token' }).click()
  await heading(window, 'Welcome')
  return window
}
// newTenant is one of a test's own: its id, its portal, and ask, which calls its API.
const newTenant = async (name) => {
  const id = `${name}-${Date.now()}`
  await admin('POST', '/tenants', { id })
  const ask = async (method, path, body) => {
    const answer = await fetch(`${address}/t/${id}${path}`, { method, headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' }, body: JSON.stringify(body) })
    assert.ok(answer.ok, `${answer.status} ${await answer.clone().text()}`)
    return answer.status === 204 ? undefined : answer.json()
  }
  return { id, at: `${address}/t/${id}/portal`, ask }
}
const byAccount = async (t, user, options) => {
  const window = await visit(t, options)
  await window.goto(portal)
  await window.getByRole('link', { name: 'Sign in' }).click()
  await enter(window, user)
  await heading(window, 'Welcome')
  return window
}

test('a new cluster: an admin token makes the first administrator, who signs in without one', async (t) => {
  const window = await byToken(t)
  await open(window, 'Users')
  await window.getByRole('button', { name: 'New user' }).click()
  const name = `first-${Date.now()}`
  await window.getByLabel('User name').fill(name)
  await window.getByLabel('Password', { exact: true }).fill('correct horse battery staple')
  await window.getByLabel('Must change the password').uncheck()
  await window.getByLabel('Administrator').check()
  await window.getByRole('button', { name: 'Create' }).click()
  await heading(window, name)
  await window.getByRole('button', { name: 'Sign out', exact: true }).first().click()
  await heading(window, 'Sign in to Keyraft')

  const own = await byAccount(t, { username: name, password: 'correct horse battery staple' })
  await open(own, 'Users')
  await own.getByRole('link', { name: 'Cluster needs an admin token' }).waitFor() // the cluster is the operators'
})

test('a client is made, its secret is shown once and works, and turning it off is felt at once', async (t) => {
  const window = await byAccount(t, boss)
  await open(window, 'OAuth clients')
  await window.getByRole('button', { name: 'New client' }).click()
  await window.getByRole('dialog').getByLabel('Name').fill(evil)
  await window.getByLabel('Scopes').fill('read write')
  await window.getByRole('button', { name: 'Create' }).click()
  await window.getByRole('dialog').locator('pre').nth(1).waitFor()
  const [id, secret] = await window.getByRole('dialog').locator('pre').allInnerTexts()
  const ask = () => fetch(`${address}/oauth2/token`, { method: 'POST', headers: { authorization: `Basic ${btoa(`${id}:${secret}`)}` }, body: new URLSearchParams({ grant_type: 'client_credentials' }) })
  assert.equal((await ask()).status, 200)
  await window.getByRole('dialog').getByRole('button', { name: 'Close' }).last().click()
  await heading(window, evil)
  assert.ok(!(await window.content()).includes(secret), 'the secret is still there')
  await window.getByRole('button', { name: 'Disable' }).click()
  await window.getByRole('dialog').getByRole('button', { name: 'Disable' }).click()
  await window.getByText('disabled', { exact: true }).waitFor()
  assert.equal((await ask()).status, 401)
  await window.getByRole('button', { name: 'Enable' }).click()
  await window.getByText('enabled', { exact: true }).waitFor()
  assert.equal((await ask()).status, 200)
})

test('a refusal is told at its field, which has the focus then', async (t) => {
  const window = await byAccount(t, boss, { allowed: /status of 4/ })
  await open(window, 'Trusted issuers')
  await window.getByRole('link', { name: 'Trust an issuer' }).click()
  await window.getByLabel(/^Issuer/).fill('https://partner.example')
  await window.getByLabel('JWKS URL').fill('ftp://partner.example/jwks')
  await window.getByRole('button', { name: 'Save' }).click()
  const blamed = () => window.waitForFunction(() => document.activeElement?.matches('[type=url][aria-invalid=true]'))
  await blamed()

  // An answer may be there before the browser has taken the focus from the busy button.
  await window.evaluate(() => {
    const answer = () => new Response(JSON.stringify({ code: 'invalid_request', detail: 'no', field: 'jwks_uri' }), { status: 400 })
    globalThis.fetch = async () => answer()
  })
  await window.getByRole('button', { name: 'Save' }).click()
  await blamed()
})

test('callbacks are judged while somebody types: at the line, not before it can be told, and read out', async (t) => {
  const window = await byAccount(t, boss, { bypassCSP: true })
  await open(window, 'OAuth clients')
  await window.getByRole('button', { name: 'New client' }).click()
  await window.getByLabel('Client type').selectOption({ index: 1 })
  const line = (n) => window.getByLabel(`Redirect URI ${n}`, { exact: true })
  const said = (n) => line(n).evaluate((e) => (e.getAttribute('aria-invalid') === 'true' ? e.getAttribute('aria-describedby').split(' ').map((id) => document.getElementById(id)?.textContent ?? '').join('') : ''))
  const looked = () => window.waitForResponse((r) => r.url().endsWith('/registrations/preview') && r.ok())
  await line(1).fill('https://shop.example/callback')
  await Promise.all([looked(), line(2).pressSequentially('http')])
  assert.equal(await said(2), '') // it may become anything
  await Promise.all([looked(), line(2).pressSequentially('://shop.example/cb')])
  await window.waitForFunction(() => document.querySelectorAll('fieldset [aria-invalid=true]').length === 1)
  assert.match(await said(2), /write https:/)
  assert.equal(await line(2).evaluate((e) => Boolean(e.closest('[aria-live=polite]'))), true)
  await line(3).fill('shop.example')
  assert.equal(await said(3), '')
  await window.addScriptTag({ content: axe })
  const found = await window.evaluate((values) => globalThis.axe.run('[role=dialog]', { runOnly: { type: 'tag', values } }), tags)
  assert.deepEqual(found.violations.map((v) => `${v.id}: ${v.nodes.map((n) => n.target).join(', ')}`), [])
  await window.getByLabel('Scopes').focus()
  await window.waitForFunction(() => document.querySelectorAll('fieldset [aria-invalid=true]').length === 2)
  assert.match(await said(3), /the whole address/)
  await line(2).fill('https://shop.example/cb')
  await line(3).fill('')
  await window.waitForFunction(() => !document.querySelector('fieldset [aria-invalid=true]'))
  await window.getByRole('button', { name: 'Create' }).click()
  await window.getByText('This value is shown only once.').waitFor()
})

test('a developer hears what a grant needs before a key is asked for', async (t) => {
  const window = await byAccount(t, boss)
  await open(window, 'Applications')
  await window.getByRole('button', { name: 'New application' }).click()
  await window.getByRole('dialog').getByLabel('Name').fill(`Shop ${Date.now()}`)
  await window.getByRole('button', { name: 'Create' }).click()
  await window.getByRole('button', { name: 'Get a key' }).click()
  const grants = window.getByRole('dialog').locator('input').and(window.getByLabel('Grant types'))
  const add = async (name) => {
    await grants.fill(name)
    await window.keyboard.press('Enter')
  }
  await add('refresh_token')
  await window.getByText(/refresh_token has no effect/).waitFor()
  await add('authorization_code')
  await window.getByText(/refresh_token has no effect/).waitFor({ state: 'detached' })
  await window.getByLabel('Redirect URI 1').focus()
  await window.getByRole('dialog').getByText('More settings').click()
  await window.getByLabel('Public client').focus()
  await window.getByText(/at least one is required/).waitFor()
  await window.getByLabel('Public client').check()
  await window.getByText(/client_credentials requires client authentication/).waitFor()
})

test('what few applications need waits behind a line, of a new key and of one that is there', async (t) => {
  const window = await byAccount(t, boss)
  await open(window, 'Applications')
  await window.getByRole('button', { name: 'New application' }).click()
  await window.getByRole('dialog').getByLabel('Name').fill(`Few ${Date.now()}`)
  await window.getByRole('button', { name: 'Create' }).click()
  await window.getByRole('button', { name: 'Get a key' }).click()
  await window.getByRole('dialog').getByLabel('Key type').waitFor()
  assert.equal(await window.getByLabel('Public client').isVisible(), false)
  await window.getByRole('dialog').getByRole('button', { name: 'Get a key' }).click()
  await window.getByRole('dialog').getByText('This value is shown only once.').waitFor()
  await window.getByRole('dialog').getByRole('button', { name: 'Close' }).last().click()
  await heading(window, /^Key of/)
  await tab(window, 'Settings')
  await window.getByText('More settings').click()
  await window.getByLabel('Public client').waitFor() // each is there once
})

test('an administrator who would lose their own rights is asked, and may', async (t) => {
  const me = await newUser({ roles: ['admin'] })
  const window = await byAccount(t, me, { allowed: /status of 4/ })
  await window.goto(`${portal}/users/${me.id}`)
  await window.getByRole('button', { name: 'Delete', exact: true }).click()
  await window.getByRole('dialog').getByRole('textbox').fill(me.username)
  await window.getByRole('dialog').getByRole('button', { name: 'Delete' }).click()
  await window.getByText('you would no longer be able to administer this tenant', { exact: true }).waitFor()
  await window.getByRole('button', { name: 'Continue and lose my own permissions' }).click()
  await window.getByRole('dialog').waitFor({ state: 'detached' })
  await assert.rejects(admin('GET', `/users/${me.id}`), /404/)
})

test('the roles of a scope are changed, and who would delete it hears first what uses it', async (t) => {
  const [role, scope] = ['clerk', 'pets'].map((name) => `${name}-${Date.now()}`)
  await admin('POST', '/roles', { name: role })
  await admin('POST', '/scopes', { name: scope })
  await admin('POST', '/apis', { name: scope, key_managers: 'all', operations: [{ path: '/*', scopes: [scope] }] })
  const window = await byAccount(t, boss)
  await open(window, 'Scopes and roles')
  await window.getByRole('link', { name: scope, exact: true }).click()
  await tab(window, 'Settings')
  await window.getByRole('combobox', { name: 'Required role (any of these)' }).fill(role)
  await window.getByRole('heading', { level: 1 }).click() // takes the role, and closes the dropdown
  await window.getByRole('button', { name: 'Save' }).click()
  await tab(window, 'Summary')
  await window.getByRole('link', { name: role, exact: true }).waitFor()
  assert.deepEqual((await admin('GET', `/scopes/${scope}`)).roles, [role])
  await window.getByText(`APIs (1): ${scope}`).waitFor()
  await window.getByText('You can delete the scope once').waitFor()
  assert.equal(await window.getByRole('button', { name: 'Delete' }).count(), 0)
})

test('an uploaded document becomes an API, whose form keeps the rules that it does not show', async (t) => {
  const name = `tasks-${Date.now()}`
  const paths = Object.fromEntries(Array.from({ length: 2000 }, (_, i) => [`/kind${i}/{id}:cancel`, { post: { security: [i ? { o: ['run', 'stop'] } : { key: [] }] } }]))
  const document = { swagger: '2.0', info: { title: name, description: 'Runs tasks.' }, host: 'tasks.example', securityDefinitions: { o: { type: 'oauth2' }, key: { type: 'apiKey' } }, paths }
  const window = await byAccount(t, boss, { allowed: /status of 400/ }) // for the broken file
  const upload = (text) => window.locator('input[type=file]').setInputFiles({ name: 'tasks.json', mimeType: 'application/json', buffer: Buffer.from(text) })
  await open(window, 'APIs')
  await window.getByRole('link', { name: 'Import a document' }).click()
  await upload('{"swagger":\n}')
  await window.getByText(/line \d.*not valid JSON/).waitFor()
  await upload(JSON.stringify(document))
  await window.getByText('gateways cannot check the scheme key').waitFor()
  await assert.rejects(admin('GET', `/apis/${name}`), /404/)
  await window.getByRole('button', { name: 'Import', exact: true }).click()
  await tab(window, 'Operations')
  await window.getByLabel('Find an operation').fill('kind1999')
  assert.equal(await window.getByLabel('Scopes', { exact: true }).inputValue(), 'run + stop')
  const imported = await admin('GET', `/apis/${name}`)
  const [saved] = await Promise.all([patched(window), window.getByRole('button', { name: 'Save' }).click()])
  assert.equal(saved.status(), 200)
  assert.deepEqual(await admin('GET', `/apis/${name}`), imported)
  await window.goto(`${address}/portal/catalogue?api=${name}`)
  await window.getByText('Runs tasks.').waitFor()
})

test('a token that was decoded is held against an API, and stands in no address', async (t) => {
  const name = `birds-${Date.now()}`
  await registerScopes('sing', 'fly')
  await admin('POST', '/apis', { name, key_managers: 'all', subscription: 'open', operations: [{ path: '/*', scopes: ['sing'] }] })
  const c = await admin('POST', '/clients', { client_id: name, grant_types: ['client_credentials'], scope: 'fly' })
  const answer = await fetch(`${address}/oauth2/token`, { method: 'POST', headers: { authorization: `Basic ${btoa(`${name}:${c.client_secret}`)}` }, body: new URLSearchParams({ grant_type: 'client_credentials' }) })
  const { access_token } = await answer.json()
  const window = await byAccount(t, boss)
  await open(window, 'Token decoder')
  await window.getByLabel('Token').fill(access_token)
  await window.getByRole('link', { name: 'Would this token pass?' }).last().click()
  await heading(window, 'Would this token pass?')
  assert.equal(await window.getByLabel(/^Token/).inputValue(), access_token)
  assert.ok(!window.url().includes('eyJ'))
  await window.getByLabel('API', { exact: true }).fill(name)
  await window.getByRole('button', { name: 'Try it' }).click()
  await window.getByText('This scope would be enough: sing').waitFor()
})

// slowServer is a key manager that gives tokens, registers clients and removes them, when it
// is let go on after hold().
const slowServer = async (t) => {
  const line = { asked: () => {}, held: Promise.resolve(), hold: () => (line.held = new Promise((go) => (line.goOn = go))) }
  const server = createServer(async (request, response) => {
    line.asked()
    await line.held
    if (line.broken) return response.writeHead(500).end()
    if (line.deleted && request.headers.authorization === `Basic ${btoa('theirs:their+secret')}`) return response.writeHead(401).end()
    if (request.url.startsWith('/register')) line.deleted = request.method === 'DELETE'
    const answer = { access_token: 'x', token_type: 'Bearer', expires_in: 600, client_id: 'theirs', client_secret: 'their secret', registration_client_uri: `${issuer}/register/theirs`, registration_access_token: 'x' }
    response.writeHead(request.method === 'DELETE' ? 204 : 200, { 'content-type': 'application/json' }).end(request.method === 'DELETE' ? undefined : JSON.stringify(answer))
  })
  await new Promise((done) => server.listen(0, '127.0.0.1', done))
  t.after(() => {
    server.closeAllConnections()
    server.close()
  })
  const issuer = `http://127.0.0.1:${server.address().port}`
  const manager = { name: 'slow', type: 'oidc', issuer, registration: true, connection: { client_id: 'us', client_secret: 'ours' }, endpoints: { register: `${issuer}/register`, token: `${issuer}/token` }, certificates: { kind: 'jwks', value: `${issuer}/jwks` } }
  return Object.assign(line, { manager })
}

test('who leaves while a slow key manager makes a key finds its secret; and so the deletion of a tenant that waits for it', async (t) => {
  const slow = await slowServer(t)
  const { id, at, ask } = await newTenant('left')
  await ask('POST', '/admin/v1/key-managers', slow.manager)
  await ask('POST', '/admin/v1/key-managers', { ...slow.manager, name: 'before', issuer: `${slow.manager.issuer}/before` }) // by its name
  await ask('POST', '/devportal/v1/applications', { name: 'Shop' })
  const window = await byToken(t, {}, at)
  await open(window, 'Applications')
  await window.getByRole('link', { name: 'Shop' }).click()
  await window.getByRole('button', { name: 'Get a key' }).click()
  assert.equal(await window.getByRole('dialog').getByLabel('Key manager').inputValue(), 'resident') // though it isn't the first
  await window.getByRole('dialog').getByLabel('Key manager').selectOption('slow')
  const asked = new Promise((done) => (slow.asked = done))
  slow.hold()
  await window.getByRole('dialog').getByRole('button', { name: 'Get a key' }).click()
  await asked
  await window.keyboard.press('Escape')
  await open(window, 'Users')
  await window.waitForTimeout(8000) // with the next call it takes longer than a request can wait
  const { goOn } = slow
  slow.hold()
  goOn()
  await window.waitForTimeout(5000)
  slow.goOn()
  await open(window, 'Applications')
  await window.getByRole('link', { name: 'Shop' }).click()
  await window.getByRole('dialog').getByText('their secret', { exact: true }).waitFor()
  await window.getByRole('dialog').getByRole('button', { name: 'Close' }).last().click()
  await heading(window, 'Key of Shop')
  await open(window, 'Applications')
  await window.getByRole('link', { name: 'Shop' }).click()
  await window.getByRole('button', { name: 'Get a key' }).waitFor()
  assert.equal(await window.getByText('their secret').count(), 0) // it is shown once

  const operator = await byToken(t, { allowed: /404|409/ })
  await open(operator, 'Tenants')
  await operator.getByRole('link', { name: id, exact: true }).click()
  const told = new Promise((done) => (slow.asked = done))
  slow.hold()
  await operator.getByRole('button', { name: 'Delete' }).click()
  await operator.getByLabel(`Type ${id} to confirm`).fill(id)
  await operator.getByRole('dialog').getByRole('button', { name: 'Delete' }).click()
  await operator.getByText('Applications: 1, Key managers: 2').waitFor()
  assert.equal((await admin('GET', `/tenants/${id}`)).state, 'active')
  await operator.getByRole('button', { name: 'Delete the tenant and all its data' }).click()
  await told
  await operator.getByRole('heading', { name: /^Revoked/ }).waitFor()
  await open(operator, 'Users')
  await open(operator, 'Tenants')
  await operator.getByRole('link', { name: id, exact: true }).click()
  await operator.getByRole('progressbar').waitFor()
  slow.goOn()
  await operator.getByRole('progressbar').waitFor({ state: 'detached' })
})

test('an application changes over to a new secret in peace, and the old one is ended', async (t) => {
  const window = await byAccount(t, boss)
  await open(window, 'Applications')
  await window.getByRole('button', { name: 'New application' }).click()
  await window.getByRole('dialog').getByLabel('Name').fill(`Secrets ${Date.now()}`)
  await window.getByRole('button', { name: 'Create' }).click()
  await window.getByRole('button', { name: 'Get a key' }).click()
  await window.getByRole('dialog').getByRole('button', { name: 'Get a key' }).click()
  const shown = async () => {
    await window.getByRole('dialog').getByText('This value is shown only once.').waitFor()
    const both = await window.getByRole('dialog').locator('pre').allInnerTexts()
    await window.getByRole('dialog').getByRole('button', { name: 'Close' }).last().click()
    return both.slice(0, 2).join(':')
  }
  const ask = async (key) => (await fetch(`${address}/oauth2/token`, { method: 'POST', headers: { authorization: `Basic ${btoa(key)}` }, body: new URLSearchParams({ grant_type: 'client_credentials' }) })).status
  const first = await shown()
  await window.getByRole('button', { name: 'New secret' }).click()
  await window.getByLabel('Lifetime of the new secret').selectOption('30')
  await window.getByRole('dialog').getByRole('button', { name: 'Create' }).click()
  const second = await shown()
  assert.deepEqual([await ask(first), await ask(second)], [200, 200])
  await window.getByRole('row').filter({ hasNotText: 'newest' }).getByRole('button', { name: 'Revoke secret' }).click()
  await window.getByRole('dialog').getByRole('button', { name: 'Revoke secret' }).click()
  await window.getByRole('button', { name: 'Revoke secret' }).first().waitFor({ state: 'detached' })
  assert.deepEqual([await ask(first), await ask(second)], [401, 200])
  await window.getByRole('button', { name: 'New secret' }).click()
  await window.getByLabel('Old secret').selectOption('ends')
  await window.getByRole('dialog').getByRole('button', { name: 'Create' }).click()
  const third = await shown()
  assert.deepEqual([await ask(second), await ask(third)], [401, 200])
})

test('a client gets a chosen secret with an end, and its previous one is ended', async (t) => {
  const client = await admin('POST', '/clients', { grant_types: ['client_credentials'] })
  const chosen = 'a-secret-from-the-secret-store'
  const ask = async (client_secret) => (await fetch(`${address}/oauth2/token`, { method: 'POST', body: new URLSearchParams({ grant_type: 'client_credentials', client_id: client.client_id, client_secret }) })).status
  const window = await byAccount(t, boss)
  await window.goto(`${address}/portal/clients/${client.client_id}?tab=secrets`)
  await window.getByRole('button', { name: 'New secret' }).click()
  await window.getByLabel('Secret from your secret store').fill(chosen)
  await window.getByLabel('Valid until').fill('2130-01-31T12:00')
  await window.getByRole('dialog').getByRole('button', { name: 'Save' }).click()
  await window.getByText(/The current secret is valid until .*2130/).waitFor()
  assert.deepEqual([await ask(client.client_secret), await ask(chosen)], [200, 200])
  await window.getByRole('button', { name: 'End the previous secret' }).click()
  await window.getByRole('dialog').getByRole('button', { name: 'End the previous secret' }).click()
  await window.getByText('The previous secret still works').waitFor({ state: 'detached' })
  assert.deepEqual([await ask(client.client_secret), await ask(chosen)], [401, 200])
})

test('a client that is there becomes a key, with its own secret alone; what a key manager has half made is cleaned up', async (t) => {
  const broken = await slowServer(t)
  broken.broken = true
  const name = `broken-${Date.now()}`
  await admin('POST', '/key-managers', { ...broken.manager, name })
  t.after(() => admin('DELETE', `/key-managers/${name}?force=true`))
  const there = await admin('POST', '/clients', { grant_types: ['client_credentials'] })
  const window = await byAccount(t, boss, { allowed: /status of (400|404|502)/ }) // as it is refused, gone and broken here
  const dialog = window.getByRole('dialog')
  await open(window, 'Applications')
  await window.getByRole('button', { name: 'New application' }).click()
  await dialog.getByLabel('Name').fill(`Named ${Date.now()}`)
  await window.getByRole('button', { name: 'Create' }).click()

  await window.getByRole('button', { name: 'Use an existing client' }).click()
  await dialog.getByLabel('Key manager').selectOption('resident')
  await dialog.getByLabel('Client ID').fill(there.client_id)
  const secret = dialog.getByRole('textbox', { name: 'Client secret' })
  await secret.fill('somebody else’s')
  await dialog.getByRole('button', { name: 'Use an existing client' }).click()
  await dialog.getByText(/don't belong together/).waitFor()
  await secret.fill(there.client_secret)
  await dialog.getByRole('button', { name: 'Use an existing client' }).click()
  const main = window.getByRole('main')
  await main.getByRole('link', { name: 'Built-in key manager' }).click()
  await window.getByText(there.client_id, { exact: true }).first().waitFor()
  await window.getByRole('link', { name: 'Back' }).click()

  await window.getByRole('button', { name: 'Get a key' }).click()
  await dialog.getByLabel('Key manager').selectOption(name)
  await dialog.getByRole('button', { name: 'Get a key' }).click()
  await dialog.getByText(name).last().waitFor() // it is named in what went wrong
  await dialog.getByRole('alert').waitFor()
  await dialog.getByRole('button', { name: 'Close' }).click()
  const failed = window.getByRole('row').filter({ hasText: 'failed' })
  await failed.getByRole('link').click()
  await window.getByRole('button', { name: 'Clean up' }).click()
  await dialog.getByRole('button', { name: 'Clean up' }).click()
  await main.getByRole('link', { name: 'Built-in key manager' }).waitFor()
  await failed.waitFor({ state: 'detached' })
})

test('an application is shared with a group of one’s own and gets attributes; an administrator gives it to another user', async (t) => {
  const [name, staff] = [`Together ${Date.now()}`, `staff-${Date.now()}`]
  const [dev, colleague] = [await newDeveloper({ groups: [staff] }), await newDeveloper({ groups: [staff] })]
  const own = await byAccount(t, dev)
  await open(own, 'Applications')
  await own.getByRole('button', { name: 'New application' }).click()
  await own.getByRole('dialog').getByLabel('Name').fill(name)
  await own.getByRole('button', { name: 'Create' }).click()
  await heading(own, name)
  await tab(own, 'Settings')
  assert.equal(await own.getByRole('combobox', { name: 'Owner' }).count(), 0) // only administrators change it
  const save = async (window) => {
    const saved = patched(window)
    await window.getByRole('button', { name: 'Save' }).click()
    return (await saved).json()
  }
  const attribute = async (n, called, value) => {
    await own.getByLabel(`Name of attribute ${n}`).fill(called)
    await own.getByLabel(`Value of attribute ${n}`).fill(value)
  }
  await own.getByRole('combobox', { name: 'Shared with groups' }).press('ArrowDown')
  await own.getByRole('option', { name: staff }).click()
  await own.keyboard.press('Escape')
  await own.getByLabel('Access tokens').selectOption('opaque')
  await attribute(1, 'cost centre', '42')
  await attribute(2, 'cost centre', '43')
  await own.getByRole('button', { name: 'Save' }).click()
  await own.getByText('The name “cost centre” is used twice.').waitFor()
  await attribute(2, 'team', 'blue')
  const { groups, attributes, access_token_format } = await save(own)
  assert.deepEqual({ groups, attributes, access_token_format }, { groups: [staff], attributes: { 'cost centre': '42', team: 'blue' }, access_token_format: 'opaque' })

  const theirs = await byAccount(t, colleague, { allowed: /status of 404/ })
  await open(theirs, 'Applications')
  await theirs.getByRole('row').filter({ hasText: dev.username }).getByRole('link', { name }).click()
  await tab(theirs, 'Settings')
  await theirs.getByLabel('Name of attribute 1').fill('')
  await theirs.getByLabel('Value of attribute 1').fill('')
  assert.deepEqual((await save(theirs)).attributes, { team: 'blue' })
  await theirs.getByText('Saved.').waitFor() // the form begins anew
  await theirs.getByRole('combobox', { name: 'Shared with groups' }).press('Backspace')
  assert.equal((await save(theirs)).groups, undefined)
  await heading(theirs, 'Applications') // who leaves it so sees it no more

  const window = await byAccount(t, boss)
  await window.goto(own.url())
  const owner = window.getByRole('combobox', { name: 'Owner' })
  assert.equal(await owner.inputValue(), dev.username)
  await owner.fill(colleague.username)
  await window.getByRole('option', { name: colleague.username }).click()
  assert.equal((await save(window)).owner, colleague.id)
  await window.waitForFunction((name) => [...document.querySelectorAll('input')].some((e) => e.value === name), colleague.username)
})

test('an application is offered to another tenant, which takes it and ends that; the owner sees it and offers it again', async (t) => {
  const [id, name] = [`guest-${Date.now()}`, `Shared ${Date.now()}`]
  await admin('POST', '/tenants', { id })
  const owner = await byAccount(t, boss)
  await open(owner, 'Applications')
  await owner.getByRole('button', { name: 'New application' }).click()
  await owner.getByRole('dialog').getByLabel('Name').fill(name)
  await owner.getByRole('button', { name: 'Create' }).click()
  await tab(owner, 'Other tenants')
  await owner.getByRole('button', { name: 'Share application' }).click()
  await owner.getByRole('dialog').getByLabel('Tenant').fill(id)
  await owner.getByRole('dialog').getByRole('button', { name: 'Share application' }).click()
  const state = (text) => owner.getByRole('row').filter({ hasText: id }).getByRole('cell', { name: text, exact: true }).waitFor()
  await state('offered')

  const guest = await visit(t)
  await guest.goto(`${address}/t/${id}/portal`)
  await guest.getByLabel('Admin token', { exact: true }).fill(token)
  await guest.getByRole('button', { name: 'Use an admin token' }).click()
  await heading(guest, 'Welcome')
  await open(guest, 'Applications')
  await guest.getByRole('link', { name }).click()
  await guest.getByRole('button', { name: 'Accept application' }).click()
  await guest.getByRole('button', { name: 'Stop sharing' }).click()
  await guest.getByRole('dialog').getByRole('button', { name: 'Stop sharing' }).click()
  await guest.getByRole('button', { name: 'Accept application' }).waitFor()

  await owner.reload()
  await state('ended by the tenant')
  await owner.getByRole('button', { name: 'Offer again' }).click()
  await state('offered')
  await owner.getByRole('button', { name: 'Stop sharing' }).click()
  await owner.getByRole('dialog').getByRole('button', { name: 'Stop sharing' }).click()
  await owner.getByRole('cell', { name: id }).waitFor({ state: 'detached' })
})

test('a token is revoked, and the portal says who has heard of it', async (t) => {
  const window = await byAccount(t, boss)
  await open(window, 'Revoke tokens')
  await window.getByLabel('Target').selectOption('subject')
  await window.getByLabel('Subject (sub)').fill((await newUser()).username)
  await window.getByRole('button', { name: 'Revoke', exact: true }).click()
  await window.getByRole('heading', { name: /^Revoked \(event/ }).waitFor()
})

// looked at again, a window asks who is signed in
const again = (window) => window.evaluate(() => dispatchEvent(new Event('visibilitychange')))

test('a page stays when its node is gone, and knows nothing more when somebody else is signed in beside it', async (t) => {
  const window = await byAccount(t, boss, { allowed: /Failed to load/ })
  await open(window, 'Users')
  let asked = 0
  await window.route('**/portal/session', (route) => ++asked && route.abort())
  await again(window)
  while (asked < 4) await window.waitForTimeout(100) // then it gives up
  await window.waitForTimeout(200)
  await heading(window, 'Users')
  await window.unroute('**/portal/session')

  await window.evaluate((body) => {
    globalThis.known = true
    return fetch('/portal/session/token', { method: 'POST', headers: { 'X-Keyraft-Portal': '1', 'Content-Type': 'application/json' }, body })
  }, JSON.stringify({ token }))
  await again(window)
  await window.waitForFunction(() => !globalThis.known)
  await heading(window, 'Users')
  await window.getByText('Admin token', { exact: true }).waitFor()
})

test('who may do nothing is shown nothing, and the server refuses by itself', async (t) => {
  const window = await byAccount(t, await newUser(), { allowed: /status of 403/ })
  assert.equal(await window.getByRole('link', { name: 'Users', exact: true }).count(), 0)
  const status = await window.evaluate(async () => (await fetch('/admin/v1/users', { headers: { 'X-Keyraft-Portal': '1' } })).status)
  assert.equal(status, 403)
})

test('by keyboard alone: skip to the content, open a dialog, leave it, and be where one was', async (t) => {
  const window = await byAccount(t, boss)
  const by = hands(window)
  await by.open('Applications')
  await by.link('Skip to the content')
  await window.keyboard.press('Tab')
  await window.waitForFunction(() => document.activeElement?.textContent === 'New application')
  await by.button('New application')
  await window.waitForFunction(() => document.activeElement?.tagName === 'INPUT')
  await window.keyboard.press('Escape')
  await window.getByRole('dialog').waitFor({ state: 'detached' })
  await window.waitForFunction(() => document.activeElement?.textContent === 'New application')

  await by.open('Self-registration')
  const back = () => window.waitForFunction(() => document.activeElement?.textContent === 'New invitation')
  await by.button('New invitation') // its dialog is made at this press
  await by.button('Close')
  await back()
  await by.button('New invitation')
  await by.button('Create')
  await window.getByText('This value is shown only once.').waitFor() // a second dialog
  await by.button('Close')
  await back()
})

test('administrators operate the cluster with their accounts, once an operator lets them, until one of them ends that', async (t) => {
  t.after(() => admin('PATCH', '/tenants/default', { operates_cluster: false }))
  const button = (window) => window.getByLabel('Administrators operate the cluster with their accounts')
  const operator = await byToken(t)
  await open(operator, 'Cluster')
  const changed = operator.waitForResponse((r) => r.request().method() === 'PATCH' && isReal(r) && r.ok())
  await button(operator).click({ force: true })
  await changed

  const { id } = await admin('POST', '/admin-tokens', { name: `leaves-${Date.now()}` })
  // 401 and 403: the page can still send requests between the loss of its rights and the reload of its session.
  const window = await byAccount(t, boss, { allowed: /status of 40[139]/ })
  await open(window, 'Cluster')
  await window.getByRole('figure', { name: 'Tokens per second' }).getByText(/refused [\d.]+\/s/).waitFor()
  const { name } = (await admin('GET', '/admin-tokens')).items.find((x) => x.id === id)
  const row = window.getByRole('row').filter({ hasText: name })
  await row.getByRole('button', { name: 'Delete' }).click()
  await window.getByRole('dialog').getByRole('button', { name: 'Delete' }).click()
  await row.waitFor({ state: 'detached' })

  await button(window).click({ force: true })
  await window.getByText('you would no longer be able to operate the cluster').waitFor()
  assert.ok(await button(window).isChecked())
  await button(window).click({ force: true }) // it is meant
  await heading(window, 'Welcome')
  await window.getByRole('link', { name: 'Cluster needs an admin token' }).waitFor()
})

test('what a key manager was not told of is tried again or forgotten; one that is in use goes at the second press', async (t) => {
  const server = await slowServer(t)
  const { at, ask } = await newTenant('owes')
  await ask('POST', '/admin/v1/key-managers', server.manager)
  const shop = `/devportal/v1/applications/${(await ask('POST', '/devportal/v1/applications', { name: 'Shop' })).id}/keys`
  const make = (type) => ask('POST', shop, { key_manager: 'slow', key_type: type, grant_types: ['client_credentials'] })
  const window = await byToken(t, { allowed: /404|409/ }, at)
  await open(window, 'Key managers')
  await window.getByRole('link', { name: 'slow' }).waitFor()
  assert.equal(await window.getByText('Pending changes').count(), 0)

  const key = await make('PRODUCTION')
  server.broken = true
  await ask('DELETE', `${shop}/${key.id}`)
  await window.reload()
  await window.getByRole('heading', { name: 'Pending changes' }).waitFor()
  await window.getByText('Delete client').waitFor()
  server.broken = false
  const owed = window.getByRole('heading', { name: 'Pending changes' })
  for (let tries = 0; await owed.count(); tries++) { // one that has just failed is given a rest first
    assert.ok(tries < 60, 'it is owed for ever')
    await window.getByRole('button', { name: 'Retry now' }).click({ timeout: 1000 }).catch(() => {})
    await window.waitForTimeout(1000)
  }

  await make('SANDBOX')
  await window.getByRole('link', { name: 'slow' }).click()
  await window.getByRole('button', { name: 'Delete' }).click()
  const dialog = window.getByRole('dialog')
  await dialog.getByLabel('Type slow to confirm').fill('slow')
  await dialog.getByRole('button', { name: 'Delete' }).click()
  await dialog.getByText('of its clients use this key manager').waitFor()
  assert.equal(await dialog.getByText('?force').count(), 0)
  await dialog.getByRole('button', { name: 'Delete although it is in use' }).click()
  await heading(window, 'Key managers')
  await window.getByRole('link', { name: 'slow' }).waitFor({ state: 'detached' })
})

test('a lifetime may be written as 8h, and what is no lifetime does not become the default', async (t) => {
  const { id, at } = await newTenant('lives')
  const window = await byToken(t, { allowed: /400/ }, at)
  await open(window, 'Token policy')
  const life = window.getByLabel('ID tokens')
  await life.fill('8h')
  await window.getByRole('button', { name: 'Save' }).click()
  await window.waitForFunction(() => [...document.querySelectorAll('input')].some((e) => e.value === '8'))
  await life.fill('long')
  await window.getByRole('button', { name: 'Save' }).click()
  await window.getByText('a duration is needed', { exact: false }).waitFor()
  assert.equal((await admin('GET', `/tenants/${id}`)).id_token_lifetime, 28800)
  await open(window, 'Self-registration')
  await window.getByLabel('Maximum number of clients').fill('many')
  await window.getByRole('button', { name: 'Save' }).click()
  await window.getByText('a whole number that is not negative').waitFor()
})

test('what counts where the token policy says nothing is what the server says', async (t) => {
  const { id, at } = await newTenant('presets')
  const { defaults } = await admin('GET', `/tenants/${id}`)
  const window = await byToken(t, {}, at)
  await open(window, 'Token policy')
  const hint = (label) => window.getByLabel(label, { exact: true }).getAttribute('placeholder')
  assert.match(await hint('Refresh tokens'), new RegExp(`^Default: ${defaults.refresh_token_lifetime / 86_400} day`))
  await open(window, 'Password rules')
  assert.equal(await hint('Minimum length'), `Default: ${defaults.password_min_length}`)
})

test('issuers of software statements are trusted by the address of their keys or by the keys, and no more', async (t) => {
  const { at, ask } = await newTenant('statements')
  const jwks = { keys: [{ kty: 'OKP', crv: 'Ed25519', kid: 'k', alg: 'EdDSA', x: '11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo' }] }
  const window = await byToken(t, { allowed: /400/ }, at)
  await open(window, 'Self-registration')
  const write = async (issuer, keys) => {
    await window.getByRole('button', { name: 'Trust an issuer' }).click()
    await window.getByLabel('Issuer').last().fill(issuer)
    await window.getByLabel('JWKS or its URL').last().fill(keys)
  }
  const save = async () => {
    const answer = window.waitForResponse((r) => r.request().method() === 'PUT' && isReal(r))
    await window.getByRole('button', { name: 'Save' }).click()
    return (await answer).status()
  }
  const issuers = async () => (await ask('GET', '/admin/v1/registration-policy')).statement_issuers
  await write('https://directory.example', JSON.stringify(jwks))
  await write('https://other.example', 'nowhere')
  assert.equal(await save(), 400)
  await window.getByText(/"https:[/][/]other.example":/).waitFor()
  await window.getByLabel('JWKS or its URL').last().fill('https://other.example/jwks')
  await window.locator('input').and(window.getByLabel('Software IDs')).last().fill('shop')
  await window.keyboard.press('Enter')
  assert.equal(await save(), 200)
  const [first, second] = await issuers()
  assert.equal(first.jwks.keys[0].x, jwks.keys[0].x)
  assert.deepEqual(second, { issuer: 'https://other.example', jwks_uri: 'https://other.example/jwks', software_ids: ['shop'] })
  await window.getByRole('button', { name: 'Delete: https://directory.example' }).click()
  assert.equal(await save(), 200)
  assert.deepEqual(await issuers(), [second])
})

test('a tenant’s SAML signing key gets a successor, which signs in two weeks, or at once', async (t) => {
  const { at } = await newTenant('saml')
  const window = await byToken(t, { allowed: /409/ }, at)
  await open(window, 'Signing keys')
  await window.getByRole('row').first().waitFor()
  assert.equal(await window.getByText('SAML signing keys').count(), 0) // nobody uses it here
  assert.ok((await fetch(`${at.replace(/[/]portal$/, '')}/saml/metadata`)).ok)
  await window.reload()
  const rotate = async (leaked) => {
    await window.getByRole('button', { name: 'Rotate now: SAML signing keys' }).click()
    if (leaked) await window.getByLabel('It has leaked').check()
    await window.getByRole('dialog').getByRole('button', { name: 'Rotate now' }).click()
  }
  const keys = window.locator('section', { has: window.getByRole('heading', { name: 'SAML signing keys' }) })
  await rotate()
  await keys.getByText('published', { exact: true }).waitFor()
  await rotate()
  await window.getByText(/is already published/).waitFor()
  await window.keyboard.press('Escape')
  await rotate(true)
  await keys.getByText('published', { exact: true }).waitFor({ state: 'detached' })
  assert.equal(await keys.locator('summary').count(), 1) // the old keys are gone
  await keys.locator('summary').last().click()
  await keys.getByText('BEGIN CERTIFICATE').last().waitFor()
})

test('the audit log is searched by time, and the download is of what was found', async (t) => {
  const { at, ask } = await newTenant('logs')
  for (const name of ['clerk', 'cook']) await ask('POST', '/admin/v1/roles', { name })
  const window = await byToken(t, {}, at)
  await open(window, 'Audit log')
  const search = async (fields) => {
    for (const [label, value] of Object.entries(fields)) await window.getByRole('search').getByLabel(label, { exact: true }).fill(value)
    await window.getByRole('button', { name: 'Search' }).click()
  }
  await window.getByText('create role cook').waitFor()
  await search({ To: '2020-01-01T00:00' })
  await window.getByText('No matches.').waitFor()
  await search({ To: '', From: '2020-01-01T00:00', Name: 'clerk' })
  await window.getByText('create role clerk').waitFor()
  const [file] = await Promise.all([window.waitForEvent('download'), window.getByRole('button', { name: 'Download matches' }).click()])
  const rows = readFileSync(await file.path(), 'utf8').trim().split('\n').map((line) => JSON.parse(line).target)
  assert.deepEqual(rows, ['clerk'])
})

test('both languages are whole', async (t) => {
  const window = await byToken(t)
  await window.getByLabel('Language').selectOption('de')
  await heading(window, 'Willkommen')
  await window.reload()
  await heading(window, 'Willkommen')
  assert.equal(await window.locator('html').getAttribute('lang'), 'de')
})

test('the forms of connectors are German, too, and what the server says is English', async (t) => {
  const name = `R${Date.now()}.EXAMPLE`
  await admin('POST', '/kerberos-realms', { name })
  t.after(() => admin('DELETE', `/kerberos-realms/${name}`))
  const window = await visit(t, { locale: 'de-DE', allowed: /status of 400/ })
  await window.goto(portal)
  await window.getByLabel('Admin-Token', { exact: true }).fill(token)
  assert.equal(await window.getByRole('button', { name: /password/ }).count(), 0)
  await window.getByRole('button', { name: 'Admin-Token benutzen' }).click()
  await heading(window, 'Willkommen')
  await window.goto(`${portal}/issuers`)
  await window.getByRole('link', { name: 'Einem Aussteller vertrauen' }).click()
  await window.getByLabel(/^Aussteller/).fill('https://partner.example')
  await window.getByLabel('JWKS-URL').fill('https://partner.example/jwks')
  await window.getByLabel('Längste Lebensdauer seiner Tokens').fill('1441')
  await window.getByRole('button', { name: 'Speichern' }).click()
  await window.getByText('at most 1 day').waitFor()

  await window.goto(`${portal}/kerberos`)
  await window.getByRole('link', { name }).click()
  await window.getByRole('button', { name: 'Prüfen' }).click()
  await window.getByText('it has none, and no realm with services trusts it').waitFor()

  await window.goto(`${portal}/key-managers/new`)
  await window.getByLabel('Produkt', { exact: true }).selectOption({ label: 'OpenID Connect (beliebiger Server)' })
  await window.locator('summary').first().click()
  await window.getByLabel('Scope für die Registrierung').waitFor()
})

test('every page is accessible and fits: light and dark, on a desk and on a telephone', async (t) => {
  const window = await byToken(t, { bypassCSP: true, reducedMotion: 'reduce' })
  const pages = await listPages(window)
  assert.ok(pages.length > 25)
  await window.addScriptTag({ content: axe })
  const faults = []
  const forms = ['/apis/new', '/key-managers/new', '/key-managers/resident', '/clients/demo', '/access/scopes/read']
  for (const page of [...pages, ...forms]) {
    await window.setViewportSize({ width: 1280, height: 900 })
    if (forms.includes(page)) await window.evaluate((to) => history.pushState(null, '', to), portal + page)
    else await open(window, page)
    await window.getByRole('heading', { level: 1 }).waitFor()
    await window.getByRole('status', { name: 'Loading' }).first().waitFor({ state: 'detached' }) // the cluster's page is never idle
    for (const width of [1280, 360]) {
      await window.setViewportSize({ width, height: 900 })
      for (const colorScheme of ['light', 'dark']) {
        await window.emulateMedia({ colorScheme })
        await window.locator(`html[data-mantine-color-scheme=${colorScheme}]`).waitFor({ state: 'attached' })
        const where = `${page}, ${colorScheme}, ${width} wide`
        if (colorScheme === 'light' || width === 360) { // the fourth has the colours of one and the places of another
          const found = await window.evaluate((values) => globalThis.axe.run(document, { runOnly: { type: 'tag', values } }), tags)
          faults.push(...found.violations.map((v) => `${where}: ${v.id}: ${v.nodes.map((n) => n.target).join(', ')}`))
        }
        if (await window.evaluate(() => document.documentElement.scrollWidth > innerWidth)) faults.push(`${where}: scrolls sideways`)
        if (process.env.KEYRAFT_PICTURES) await window.screenshot({ path: join(folder, `portal-${window.url().split('/').pop()}-${colorScheme}-${width}.png`) })
      }
    }
  }
  assert.deepEqual(faults, [])
})
