// Each page's main job without a mouse. Those that story.mjs does on its way are done there
// by the same hands; here are all others, and a look that none is missing.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { address, admin, newClient, newUser, registerScopes } from '../lib/keyraft.mjs'
import { heading, isReal, launch, quit, visit } from './browser.mjs'
import { hands } from './keyboard.mjs'
import { listPages } from './menu.mjs'

const own = (word) => `${word}-${Date.now()}`
const inStory = ['Users', 'Gateways', 'Key managers', 'Scopes and roles', 'APIs', 'Subscriptions', 'Applications', 'Would this token pass?', 'Revoke tokens']

// closeSecret closes the dialog that shows a new secret. The form's dialog fades out first, and has a button Close too.
async function closeSecret(by, window) {
  await window.getByText('This value is shown only once.').waitFor()
  await window.getByRole('dialog').nth(1).waitFor({ state: 'detached' })
  await by.button('Close')
}

// Each is given the hands, at the page, and the window for looking.
const jobs = {
  async Overview(by, window) {
    await by.link(/^1\. /)
    await heading(window, 'Add an API')
  },
  async 'API catalogue'(by, window) {
    const name = own('birds')
    await registerScopes('sing')
    await admin('POST', '/apis', { name, operations: [{ path: '/*', scopes: ['sing'] }] })
    await window.reload()
    await by.link(name)
    await by.button('Get a key for this API')
    await by.write({ Name: own('watcher') })
    await by.button('Create')
    await closeSecret(by, window)
    await by.tab('Examples')
    await window.getByRole('heading', { name: 'Issuer and endpoints' }).waitFor()
  },
  async 'OAuth clients'(by, window) {
    await by.button('New client')
    await by.choose('Client type', 'A web application with a server')
    await by.write({ Name: own('shop'), 'Redirect URI 1': 'https://shop.example/cb', 'Redirect URI 2': 'https://shop.example/other' })
    await by.button('Create')
    await closeSecret(by, window)
    await by.tab('Settings')
    await by.write({ 'Redirect URI 2': 'https://shop.example/second' })
    await by.button('Save')
    await window.getByRole('button', { name: 'Save' }).and(window.locator(':focus')).waitFor() // the form is drawn anew
  },
  async Agents(by, window) {
    const [name, { username }] = [own('planner'), await newUser()]
    await by.button('New agent')
    await by.write({ Name: name, Owner: username })
    await window.getByRole('option', { name: username }).waitFor()
    await window.keyboard.press('ArrowDown')
    await window.keyboard.press('Enter')
    await by.write({ Purpose: 'Plans trips' })
    await by.button('Create')
    await closeSecret(by, window)
    await heading(window, name)
    await by.button('Stop this agent')
    await window.getByRole('button', { name: 'Resume' }).waitFor()
  },
  async 'User stores'(by, window) {
    const name = `D${Date.now()}`
    await by.link('Connect a directory')
    await by.write({ Domain: name, Order: String(Date.now() % 1e6), Addresses: 'ldap://127.0.0.1:1', 'User base DN': 'dc=example' })
    await by.button('Save')
    await heading(window, name)
    await by.button('Run check')
    await window.getByText('✗').first().waitFor()
    await admin('DELETE', `/user-stores/${name}`) // else it is asked about everybody who signs in from now on
  },
  async 'Identity providers'(by, window) {
    const name = own('corp')
    await by.link('Add a provider')
    await by.write({ Name: name, Issuer: `https://${name}.example`, 'Client ID': 'us', 'Client secret': 'a secret of ours' })
    await by.tick('Create an account at the first login')
    await by.button('Save')
    await heading(window, name)
  },
  async Kerberos(by, window) {
    const name = `R${Date.now()}.EXAMPLE`
    await by.link('Add a realm')
    await by.write({ Realm: name })
    await by.button('Save')
    await heading(window, name)
  },
  async 'SCIM provisioning'(by, window) {
    await by.link('New source')
    await by.write({ Name: own('entra') })
    await by.button('Save')
    await by.button('Create token')
    await window.getByText('This value is shown only once.').waitFor()
    const [url, token] = await window.getByRole('dialog').locator('pre').allInnerTexts()
    assert.equal((await fetch(`${url}/Users`, { headers: { authorization: `Bearer ${token}` } })).status, 200)
    await closeSecret(by, window)
  },
  async 'Trusted issuers'(by, window) {
    const issuer = `https://${own('partner')}.example`
    await by.link('Trust an issuer')
    await by.write({ Issuer: issuer, 'JWKS URL': `${issuer}/jwks` })
    await by.button('Save')
    await heading(window, issuer)
    await by.tab('Settings')
    await by.tick('The subject must be a user name in this tenant')
    const saved = window.waitForResponse((r) => r.request().method() === 'PATCH' && isReal(r) && r.ok())
    await by.button('Save')
    await window.getByRole('button', { name: 'Save anyway' }).waitFor() // the narrower rule ends the issuer's tokens
    await by.button('Save anyway')
    await saved
  },
  async Plans(by, window) {
    const name = own('plan')
    await by.link('New plan')
    await by.write({ Name: name, 'Quota of calls': '1000' })
    await by.button('Save')
    await heading(window, name)
  },
  async 'Cross-app access'(by, window) {
    const name = own('editor')
    await admin('POST', '/clients', { client_id: name })
    await by.link('New rule')
    await by.write({ Name: name, Client: name, 'Authorization server': 'https://auth.chat.example' })
    await by.tick('All users')
    await by.button('Save')
    await heading(window, name)
  },
  async 'Self-registration'(by, window) {
    await by.button('New invitation')
    await by.write({ 'Number of clients': '2' })
    await by.button('Create')
    await window.locator('pre', { hasText: 'kri_' }).waitFor()
    await by.button('Close')
    await by.write({ 'Maximum number of clients': '500' })
    const saved = window.waitForResponse((r) => r.request().method() === 'PUT' && isReal(r) && r.ok())
    await by.button('Save')
    await saved
  },
  async 'Token policy'(by, window) {
    await by.write({ 'Access tokens of clients': '30' })
    const saved = window.waitForResponse((r) => r.request().method() === 'PATCH' && isReal(r) && r.ok())
    await by.button('Save')
    await saved
  },
  async 'Password rules'(by, window) {
    await by.write({ 'Failed logins before an account is locked': '7' })
    const saved = window.waitForRequest((r) => r.method() === 'PATCH' && isReal(r))
    await by.button('Save')
    assert.deepEqual((await saved).postDataJSON(), { lockout_failures: 7 })
    await window.getByText('Saved.').waitFor()
  },
  async 'Signing keys'(by, window) {
    await by.button('Rotate now')
    await by.choose('Algorithm', 'ES256')
    await by.button('Rotate now')
    await window.getByText(/^Signing key .* signs (now|from)/).waitFor()
    await by.button('Close')
    await window.getByRole('dialog').waitFor({ state: 'detached' })
  },
  async Refusals(by, window) {
    const answer = await fetch(`${address}/oauth2/token`, { method: 'POST', body: new URLSearchParams({ grant_type: 'client_credentials', client_id: 'mistyped' }) })
    const id = answer.headers.get('x-request-id')
    await by.write({ 'Request ID': id })
    await window.locator('tr', { hasText: id }).getByText('unknown client').waitFor()
  },
  async 'Audit log'(by, window) {
    await by.write({ Action: 'create', 'Record type': 'signing key' })
    await by.button('Search')
    await window.locator('summary', { hasText: /^create client/ }).first().waitFor({ state: 'detached' })
    await window.locator('summary', { hasText: /^create signing key/ }).first().waitFor()
  },
  async Webhooks(by, window) {
    const name = own('crm')
    await by.link('New webhook')
    await by.write({ Name: name, URL: 'http://127.0.0.1:1' })
    await by.pick('Events', 'role.create')
    await by.button('Save')
    await closeSecret(by, window)
    await heading(window, name)
    await by.button('Send a test event')
    await window.getByRole('status').getByText('The test event was not delivered').waitFor()
  },
  async Tenants(by, window) {
    const id = `t${Date.now()}`
    await by.button('New tenant')
    await by.write({ ID: id, 'Display name': 'Acme' })
    await by.button('Create')
    await heading(window, 'Acme')
    await by.button('New admin token')
    await by.write({ 'Purpose': 'the first administrator' })
    await by.button('Create')
    await window.getByText('This value is shown only once.').waitFor()
    await by.button('Close')
  },
  async Cluster(by, window) {
    await by.button('Add a node')
    await by.button('Create join command')
    await window.locator('pre', { hasText: 'join-token' }).waitFor()
    await window.keyboard.press('Escape')
  },
  async 'Token decoder'(by, window) {
    const { client_id, client_secret } = await newClient({ grant_types: ['client_credentials'], redirect_uris: [], response_types: [], scope: 'read' })
    const answer = await fetch(`${address}/oauth2/token`, { method: 'POST', headers: { authorization: `Basic ${btoa(`${client_id}:${client_secret}`)}` }, body: new URLSearchParams({ grant_type: 'client_credentials' }) })
    await by.write({ Token: (await answer.json()).access_token })
    await window.locator('pre', { hasText: client_id }).waitFor()
  },
  async 'API explorer'(by, window) {
    await by.write({ Search: 'public parts of the signing keys' })
    await by.button(/public parts of the signing keys/)
    await by.button('Send')
    await window.locator('pre', { hasText: '"kid"' }).waitFor()
  },
  async Bin(by, window) {
    const name = own('ferry')
    await admin('POST', '/apis', { name })
    await admin('DELETE', `/apis/${name}`)
    await window.goto(`${address}/portal/apis`)
    await by.link('Show what was deleted')
    await by.button(`Undelete: ${name}`)
    await heading(window, name)
    await by.button('Enable')
    await window.getByRole('button', { name: 'Disable' }).waitFor()
  },
}

before(launch)
after(quit)

test('each page’s main job by keyboard alone', async (t) => {
  const window = await visit(t)
  const by = hands(window)
  await window.goto(`${address}/portal`)
  await by.write({ 'Admin token': process.env.KEYRAFT_TOKEN })
  await by.button('Use an admin token')
  await heading(window, 'Welcome')
  const pages = await listPages(window)
  assert.deepEqual(pages.filter((p) => !inStory.includes(p)).sort(), Object.keys(jobs).sort(), 'a page has no job here')
  for (const page of pages.filter((p) => jobs[p])) {
    await t.test(page, async () => {
      await window.keyboard.press('Escape') // whatever a job before left open
      await by.open(page)
      await jobs[page](by, window)
    })
  }
})
