// A page says what is so, and has what its job needs.

import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { after, before, test } from 'node:test'
import { address, admin, newUser } from '../lib/keyraft.mjs'
import { heading, launch, patched, quit, told } from './browser.mjs'
import { signedIn } from './people.mjs'
import { api, operator } from './sweep.mjs'

before(launch)
after(quit)

test('pages', async (t) => {
  const ada = await operator(t)

  await t.test('approving a part of a request answers all of it, and revokes nothing', async () => {
    const scopes = ['files:read', 'files:share', 'files:write']
    for (const name of scopes) await api('POST', '/scopes', { name, api: 'files' })
    await api('POST', '/apis', { name: 'files', operations: scopes.map((scope, i) => ({ path: `/${i}`, scopes: [scope] })) })
    const app = await api('POST', '/applications', { name: 'Album' })
    const { id } = await api('POST', '/subscriptions', { api: 'files', application: app.id, scopes: scopes.slice(0, 1) })
    await fetch(`${address}/devportal/v1/subscriptions`, {
      method: 'POST', headers: { authorization: `Bearer ${process.env.KEYRAFT_TOKEN}`, 'content-type': 'application/json' },
      body: JSON.stringify({ api: 'files', application: app.id, scopes }),
    })
    await ada.go('/apis/files?tab=subscriptions', 'files')
    await ada.button('Review')
    await ada.dialog.getByLabel('files:write').uncheck()
    await ada.confirm('Approve')
    const now = await api('GET', `/subscriptions/${id}`)
    assert.deepEqual([now.scopes, now.requested_scopes], [scopes.slice(0, 2), undefined])
    assert.equal(await ada.main.getByText(/^Revoked/).count(), 0)
  })

  await t.test('a sunset in the past says so', async () => {
    await ada.button('Deprecate')
    await ada.field('Sunset').fill('2020-01-31T12:00')
    await told(ada.window, 'This time has passed')
    await ada.window.keyboard.press('Escape')
  })

  await t.test('a verdict goes with its token, which may be pasted with its scheme', async () => {
    const c = await api('POST', '/clients', { grant_types: ['client_credentials'] })
    const body = new URLSearchParams({ grant_type: 'client_credentials' })
    const headers = { authorization: `Basic ${btoa(`${c.client_id}:${c.client_secret}`)}` }
    const { access_token } = await (await fetch(`${address}/oauth2/token`, { method: 'POST', headers, body })).json()
    await ada.window.goto(`${address}/portal/explain`)
    await ada.field('Token').fill(`Bearer ${access_token}`)
    await ada.main.locator('button[type=submit]').click()
    await ada.main.getByText('The token is accepted').first().waitFor()
    await ada.field('Token').fill('another')
    await ada.main.getByText('The token is accepted').first().waitFor({ state: 'detached' })
  })

  await t.test('a check goes when its tab is left for the settings', async () => {
    await api('POST', '/identity-providers', { name: 'corp', issuer: `${address}/t/none`, client_id: 'keyraft' })
    await ada.go('/identity-providers/provider/corp', 'corp')
    await ada.button('Run check')
    await ada.main.getByText(/✗/).first().waitFor()
    await ada.tab('Settings')
    await ada.main.getByText(`${address}/login/callback/corp`).last().waitFor()
    await ada.field('Scopes').fill('openid groups')
    await ada.field('Claim that identifies a user').fill('oid')
    await ada.picture('provider')
    await ada.button('Save')
    await ada.window.getByText('Saved.').waitFor()
    const saved = await api('GET', '/identity-providers/corp')
    assert.deepEqual([saved.scope, saved.subject_claim], ['openid groups', 'oid'])
    await ada.tab('Summary')
    await ada.main.getByRole('button', { name: 'Run check', exact: true }).waitFor()
    await ada.main.getByText(/✗/).first().waitFor({ state: 'detached' })
  })

  await t.test('deleting a role says how many hold it, and that it is final', async () => {
    await api('POST', '/roles', { name: 'ops' })
    await api('POST', '/groups', { name: 'night', roles: ['ops'] })
    await newUser({ roles: ['ops'] })
    await newUser({ groups: ['night'] })
    await ada.go('/access/roles/ops', 'ops')
    await ada.button('Delete')
    await ada.dialog.getByText('Users affected: 2').waitFor()
    await ada.dialog.getByText('This cannot be undone.').waitFor()
    await ada.picture('delete-role')
  })

  await t.test('a device client is made, and its grant types are edited', async () => {
    const device = 'urn:ietf:params:oauth:grant-type:device_code'
    await ada.go('/clients', 'OAuth clients')
    await ada.button('New client')
    await ada.field('Client type').selectOption('device')
    await ada.field('Client ID').fill('tv')
    await ada.confirm('Create')
    await heading(ada.window, 'tv')
    assert.deepEqual((await api('GET', '/clients/tv')).grant_types.toSorted(), ['refresh_token', device])
    await ada.tab('Settings')
    await ada.field('Grant types').press('Backspace')
    await ada.field('Grant types').blur()
    await ada.picture('client-grants')
    await Promise.all([patched(ada.window), ada.button('Save')])
    assert.deepEqual((await api('GET', '/clients/tv')).grant_types, [device])
  })

  await t.test('an import takes a backend, and records named "new" open', async () => {
    const document = { openapi: '3.0.0', servers: [{ url: '/new' }], info: { title: 'new', version: '1' }, paths: { '/a': { get: { responses: { 200: { description: 'ok' } } } } } }
    await ada.window.goto(`${address}/portal/apis/new/import?name=new`)
    await ada.field('Backend').fill(`${address}/healthz`)
    await ada.main.locator('input[type=file]').setInputFiles({ name: 'new.json', mimeType: 'application/json', buffer: Buffer.from(JSON.stringify(document)) })
    await ada.button('Import')
    await heading(ada.window, 'new')
    assert.equal((await admin('GET', '/apis/new')).backend, `${address}/healthz`)

    await api('POST', '/roles', { name: 'new' })
    await ada.window.goto(`${address}/portal/access`)
    await ada.link('new')
    await ada.main.getByRole('button', { name: 'Delete' }).waitFor()
  })
})

test('an administrator is not offered a rotation that she may not make, and approves under her name', async (t) => {
  const user = await newUser({ roles: ['admin'] })
  const eve = await signedIn(t, user)
  await eve.go('/keys', 'Signing keys')
  await eve.main.getByText(/you need an admin token/).waitFor()
  assert.equal(await eve.main.getByRole('button', { name: 'Rotate now', exact: true }).count(), 0)

  await eve.go('/clients', 'OAuth clients')
  await eve.button('New client')
  await eve.field('Client type').selectOption('device')
  await eve.confirm('Create')
  await eve.main.getByText(`Approved by user ${user.username},`).waitFor()
})

test('a partner learns what keeps her keys from working', async (t) => {
  await api('POST', '/groups', { name: 'team' })
  const [user, leaver] = [await newUser({ roles: ['partner'], groups: ['team'] }), await newUser({ roles: ['partner'], groups: ['team'] })]
  const application = async (name, members) => (await api('POST', '/applications', { name, owner: user.id, ...members })).id
  const [shop, till] = [await application('Shop', { groups: ['team'] }), await application('Till')]
  await api('POST', '/apis', { name: 'ord-2', title: 'Orders', version: 'v2', partners: true, sandbox: true })
  const { id } = await api('POST', '/subscriptions', { api: 'ord-2', application: shop, key_type: 'SANDBOX' })
  await api('POST', '/subscriptions', { api: 'ord-2', application: till, state: 'blocked' })
  const key = await api('POST', `/applications/${shop}/keys`, { key_type: 'PRODUCTION', grant_types: ['client_credentials'] })
  await api('PATCH', `/applications/${till}`, { enabled: false })
  await api('PATCH', `/users/${leaver.id}`, { groups: [] })

  const pat = await signedIn(t, user)
  for (const [text, name] of [['Your access to Orders v2 is blocked', 'Till'], ['has disabled your application', 'Till'], ['has left the team', 'Shop']]) {
    await pat.main.getByRole('listitem').filter({ hasText: text }).filter({ hasText: name }).waitFor()
  }
  await pat.picture('attention')
  await pat.window.keyboard.press('Control+k')
  await pat.window.keyboard.type('ord-2')
  await pat.window.getByRole('option', { name: /^Orders/ }).waitFor()

  await pat.go(`/applications/${shop}`, 'Shop')
  await pat.row('Orders v2').getByText('sandbox only').waitFor()
  await pat.row(key.consumer_key).getByText('no production access').waitFor()
  await pat.row(key.consumer_key).getByRole('link').click()
  await pat.main.getByText('Only your sandbox keys work at Orders v2.').waitFor()
  await pat.picture('key-without-production')

  await api('PATCH', `/subscriptions/${id}`, { key_type: 'PRODUCTION' })
  await pat.go(`/applications/${shop}`, 'Shop')
  await pat.row('Orders v2').getByText('production').waitFor()
  await pat.row(key.consumer_key).getByText('ready').waitFor()
})

test('an API developer subscribes an application by its name', async (t) => {
  const user = await newUser({ roles: ['api-developer'] })
  await api('POST', '/apis', { name: 'maps', owner: user.id })
  const { id } = await api('POST', '/applications', { name: 'Atlas' })
  const pia = await signedIn(t, user, { allowed: /status of 400/ })
  await pia.go('/apis/maps?tab=subscriptions', 'maps')
  await pia.button('Add a subscription')
  await pia.field('Application').fill('Atlantis')
  await pia.button('Create', pia.dialog)
  await told(pia.window, 'no application has exactly this name')
  await pia.field('Application').fill('Atlas')
  await pia.confirm('Create')
  await pia.row('Atlas').getByText(id).waitFor()
})

test('an error is shown once, in the words of its form', async (t) => {
  const ada = await operator(t)
  await api('POST', '/identity-providers', { name: 'worded', issuer: `${address}/t/worded`, client_id: 'us', client_secret: 'a secret' })
  await ada.go('/identity-providers/provider/worded?tab=settings', 'worded')
  await ada.field('Issuer').fill(`${address}/t/moved`)
  await ada.button('Save')
  await ada.main.getByText('send “Client secret” again').waitFor()
  await ada.picture('error-in-words')

  const pem = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ type: 'spki', format: 'pem' }) // so that no keys are fetched
  await api('POST', '/key-managers', { name: 'twice', type: 'oidc', issuer: 'https://twice.example', certificates: { kind: 'pem', value: pem }, registration: false, token_generation: false, out_of_band: false })
  await ada.go('/key-managers/twice?tab=tokens', 'twice')
  await ada.field('Longest token lifetime').fill('soon')
  const [refusal] = await Promise.all([ada.window.waitForResponse((r) => r.status() === 400), ada.button('Save')])
  const message = ada.main.getByText((await refusal.json()).detail)
  await message.first().waitFor()
  assert.equal(await message.count(), 1)
})

test('a download counts as the last backup, and a long company name is shown whole', async (t) => {
  const brand = 'Northwind Traders International'
  await api('PATCH', '/tenants/default', { branding: { name: brand } })
  const ada = await operator(t)
  assert.ok(await ada.window.getByRole('banner').getByText(brand).evaluate((name) => name.scrollWidth <= name.clientWidth))

  await ada.go('/cluster', 'Cluster')
  const figure = ada.main.getByText('Last backup', { exact: true }).locator('..')
  await figure.getByText('None').waitFor()
  await Promise.all([ada.window.waitForEvent('download').then((file) => file.path()), ada.button('Download a backup')])
  await figure.getByText(/ago$/).waitFor()
  await ada.picture('last-backup')

  // After a restart, the nodes tell of no download.
  await ada.window.route('**/cluster/metrics', () => {})
  await ada.window.reload()
  await figure.getByText(/ago$/).waitFor()
})

test('an admin token that may only read is made, and listed as such', async (t) => {
  const ada = await operator(t)
  await ada.go('/cluster', 'Cluster')
  await ada.button('New admin token')
  await ada.field('Purpose').fill('auditor')
  await ada.field('Rights').selectOption('May only read')
  await ada.button('Create', ada.dialog)
  await ada.row('auditor').getByText('May only read').waitFor({ state: 'attached' })
  assert.equal((await api('GET', '/admin-tokens')).items.find((token) => token.name === 'auditor').read_only, true)
})

test('the form of an API turns encoded slashes and Origin on and off', async (t) => {
  await api('POST', '/apis', { name: 'lake', context: '/lake', backend: 'https://lake.example' })
  const ada = await operator(t)
  await ada.go('/apis/lake?tab=settings', 'lake')
  await ada.main.locator('details').evaluateAll((all) => all.forEach((folded) => (folded.open = true)))
  for (const isOn of [true, false]) {
    for (const name of ['Allow encoded slashes', 'Pass on the header Origin']) await ada.toggle(name).setChecked(isOn)
    await Promise.all([patched(ada.window), ada.button('Save')])
    await ada.window.locator('form[aria-busy=true]').waitFor({ state: 'detached' })
    const { encoded_slashes = false, keep_origin = false } = await api('GET', '/apis/lake')
    assert.deepEqual([encoded_slashes, keep_origin], [isOn, isOn])
  }
})
