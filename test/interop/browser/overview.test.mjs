// What holds on every page of the portal: the menu, the search, warnings and durations. And the overview.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { address, admin, newDeveloper, newUser } from '../lib/keyraft.mjs'
import { enter, heading, launch, quit, visit } from './browser.mjs'
import { menu, open } from './menu.mjs'

before(launch)
after(quit)

async function signedIn(t, user) {
  const window = await visit(t, { viewport: { width: 1280, height: 600 } })
  await window.goto(`${address}/portal`)
  if (user) {
    await window.getByRole('link', { name: 'Sign in' }).click()
    await enter(window, user)
  } else {
    await window.getByLabel('Admin token', { exact: true }).fill(process.env.KEYRAFT_TOKEN)
    await window.keyboard.press('Enter')
  }
  await heading(window, 'Welcome')
  return window
}

test('an operator', async (t) => {
  const window = await signedIn(t)
  const section = (name) => window.locator('section', { has: window.getByRole('heading', { name, exact: true }) })

  await t.test('sees the whole menu on a small laptop', async () => {
    assert.equal(await menu(window).evaluate((e) => e.scrollHeight - e.clientHeight), 0)
  })

  await t.test('finds every kind of record, and pages', async () => {
    const headers = { authorization: `Bearer ${process.env.KEYRAFT_TOKEN}`, 'content-type': 'application/json' }
    await fetch(`${address}/devportal/v1/applications`, { method: 'POST', headers, body: '{"name":"Heron app"}' })
    await admin('POST', '/apis', { name: 'heron-api' })
    await admin('POST', '/clients', { client_id: 'heron-client' })
    await admin('POST', '/scopes', { name: 'heron:read' })
    await admin('POST', '/gateways', { name: 'heron-edge' })
    await admin('POST', '/key-managers', { name: 'heron-corp', type: 'oidc', issuer: 'https://heron.example', endpoints: { jwks: 'https://heron.example/jwks' }, registration: false, token_generation: false, out_of_band: false })
    for (let i = 0; i < 7; i++) await admin('POST', '/users', { username: `heron${i}` })
    const search = async (text, option) => {
      await window.keyboard.press('Control+K')
      await window.keyboard.type(text)
      await window.getByRole('option', { name: option }).click()
    }
    for (const name of ['Heron app', 'heron-api', 'heron-client', 'heron3', 'heron:read', 'heron-edge', 'heron-corp', 'Signing keys', 'Password rules']) {
      await search(name.toUpperCase(), name)
      await heading(window, name)
    }
    await admin('DELETE', '/gateways/heron-edge')
    await search('heron', 'Show all matches')
    await window.getByRole('link', { name: 'heron6' }).waitFor()
    assert.equal(await window.getByRole('searchbox').inputValue(), 'heron')
  })

  await t.test('reads the warnings of a record in its row and on its page, and nowhere else', async () => {
    const { username, warnings: [warning] } = await newUser({ email_verified: false })
    await open(window, 'Users')
    const row = window.getByRole('row').filter({ hasText: username })
    await row.getByText('1 warning').click()
    await row.getByText(warning).waitFor()
    await row.getByRole('link').first().click()
    await window.getByRole('note').getByText(warning).waitFor()
    await open(window, 'Agents')
    await window.getByText(warning).waitFor({ state: 'detached' })
  })

  await t.test('is led to a warning about a change, also on a page that expects none', async () => {
    await window.route('**/registration-policy', (route) =>
      (route.request().method() === 'PUT' ? route.fulfill({ json: { warnings: ['of a later release'] } }) : route.continue()))
    await open(window, 'Self-registration')
    await window.getByRole('button', { name: 'Save' }).click()
    await window.locator('.warnings:focus').getByText('of a later release').waitFor()
    await open(window, 'Agents')
    await window.getByText('of a later release').waitFor({ state: 'detached' })
  })

  await t.test('enters a duration in one unit, and gets it back in the largest that fits', async () => {
    await open(window, 'Token policy')
    const [amount, unit] = [window.getByLabel('ID tokens'), window.getByRole('combobox', { name: 'Unit', description: 'ID tokens' })]
    await amount.fill('1.5')
    await unit.selectOption('hours')
    await window.getByRole('button', { name: 'Save' }).click()
    await amount.and(window.locator('[value="90"]')).waitFor()
    assert.equal(await unit.inputValue(), 'minute')
    assert.equal((await admin('GET', '/tenants/default')).id_token_lifetime, 5400)
  })

  await t.test('sees health, traffic, refusals, a gateway that lags and what expires', async () => {
    const client = await admin('POST', '/clients', { client_id: 'ending', client_secret_expires_at: Math.floor(Date.now() / 1000) + 86_400 })
    for (const client_id of ['ending', 'ending', 'mistyped']) {
      const body = new URLSearchParams({ grant_type: 'client_credentials', client_id, client_secret: client.client_secret })
      await fetch(`${address}/oauth2/token`, { method: 'POST', body })
    }
    const { credential } = await admin('POST', '/gateways', { name: 'sleepy' })
    const ask = async (path) => (await fetch(`${address}/gateway/v1/${path}`, { headers: { authorization: `Bearer ${credential}` } })).json()
    const { epoch, head } = await ask('jwks')
    await ask(`revocations?epoch=${epoch}&since=${head}&wait=0s&instance=one`)
    await admin('POST', '/revocations', { client_id: 'ending' })
    await window.goto(`${address}/portal`)
    await window.getByText('Healthy', { exact: true }).waitFor()
    await section('Token requests').getByRole('img', { name: /^2 issued, [1-9]\d* refused/ }).waitFor()
    await section('Latest refusals').getByText('unknown client').waitFor()
    await section('Expires soon').getByText('ending').waitFor()
    await section('Gateways that lag').getByText('sleepy').waitFor({ timeout: 60_000 })
  })

  await t.test('registers a service, whose open connections appear on a receipt', async () => {
    await window.goto(`${address}/portal/gateways?new`)
    await window.getByLabel(/^Name/).fill('kafka')
    await window.getByLabel('Reads only revocations').check()
    await window.getByRole('button', { name: 'Create' }).click()
    const credential = await window.getByRole('dialog', { name: 'kafka' }).locator('pre').first().innerText()
    assert.ok((await admin('GET', '/gateways')).items.find((g) => g.name === 'kafka').revocations_only)
    const query = new URLSearchParams({ instance: 'broker', process: crypto.randomUUID(), kinds: 'token', bound_ms: 600_000, linger_ms: 'unbounded' })
    assert.equal((await fetch(`${address}/gateway/v1/feed?${query}`, { headers: { authorization: `Bearer ${credential}` } })).status, 200)
    await admin('POST', '/revocations', { client_id: 'demo' })
    await window.goto(`${address}/portal/revoke`)
    await window.getByRole('button', { name: 'Check earlier revocations' }).click()
    await window.getByText('Connections that are already open at kafka keep their access').waitFor()
  })
})

test('a developer’s search leads to the catalogue, which has descriptions and addresses', async (t) => {
  await admin('POST', '/apis', { name: 'storks', description: 'Counts storks.', address: 'https://storks.example/v1' })
  const window = await signedIn(t, await newDeveloper())
  await window.getByLabel('Search everything').fill('stork') // a request for users or clients would be refused, and fail the test
  await window.getByRole('option', { name: 'storks' }).waitFor()
  await window.keyboard.press('Enter')
  await heading(window, 'storks')
  await window.getByRole('link', { name: 'Back' }).click()
  await window.getByRole('row').filter({ hasText: 'Counts storks.' }).getByText('https://storks.example/v1').waitFor()
})

test('who manages only APIs learns that MCP clients cannot register', async (t) => {
  await admin('POST', '/roles', { name: 'publisher' })
  await admin('POST', '/scopes', { name: 'keyraft:apis', roles: ['publisher'] })
  await admin('POST', '/apis', { name: 'tools', kind: 'mcp', audience: ['https://tools.example/mcp'] })
  const window = await signedIn(t, await newUser({ roles: ['publisher'] }))
  await window.goto(`${address}/portal/apis/tools`)
  await window.getByText(/Registration is closed.*Ask an administrator/).waitFor()
})
