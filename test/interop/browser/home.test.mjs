// The home pages of a partner, an API's developer and an administrator, with calls through a real gateway.

import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { after, before, test } from 'node:test'
import { admin, newUser } from '../lib/keyraft.mjs'
import { heading, launch, quit } from './browser.mjs'
import { becomes, runGateway } from './gateway.mjs'
import { sender, signedIn } from './people.mjs'

before(launch)
after(quit)

const day = 86_400

const task = (person, text) => person.main.getByRole('listitem').filter({ hasText: text })

test('home pages show tasks', async (t) => {
  const backend = createServer((_, answer) => answer.end('ok'))
  await new Promise((resolve) => backend.listen(0, '127.0.0.1', resolve))
  t.after(() => backend.close().closeAllConnections())

  await admin('PATCH', '/tenants/default', { branding: { name: 'Acme', accent: '#5b3df5' } })
  const owner = await newUser({ username: 'pia', name: 'Pia Park', roles: ['api-developer'] })
  await admin('POST', '/plans', { name: 'free', quota: { limit: 20, per: 'day' } })
  await admin('POST', '/plans', { name: 'gold', quota: { limit: 500, per: 'month' } })
  for (const name of ['orders', 'shipping', 'tracking', 'invoices']) {
    await admin('POST', '/apis', {
      name, context: `/${name}`, owner: owner.id, partners: true, sandbox: name === 'invoices', plans: ['free', 'gold'], default_plan: 'free',
      backend: `http://127.0.0.1:${name === 'tracking' ? 1 : backend.address().port}`, operations: [{ method: 'GET', path: '/{id}', scopes: [] }],
    })
  }
  const [ada, pia] = [await signedIn(t), await signedIn(t, owner)]
  const pat = await signedIn(t, await newUser({ username: 'pat@globex.example', email: 'pat@globex.example', name: 'Pat Lee', roles: ['partner'] }))
  const asPat = sender(pat)
  await pat.main.getByRole('link', { name: /Get a key/ }).waitFor()

  const apps = {}
  for (const name of ['Web shop', 'Warehouse']) apps[name] = (await asPat('POST', '/devportal/v1/applications', { name })).id
  const ask = (name, api, more) => asPat('POST', '/devportal/v1/subscriptions', { application: apps[name], api, ...more })
  for (const [name, api, plan] of [['Web shop', 'orders', 'free'], ['Web shop', 'shipping', 'gold'], ['Warehouse', 'tracking', 'gold']]) {
    await admin('PATCH', `/subscriptions/${(await ask(name, api)).id}`, { state: 'active', plan })
  }
  const invoices = await ask('Warehouse', 'invoices', { message: 'We want to match deliveries with invoices.' })

  await t.test('a partner is led to her first key', async () => {
    await pat.go('', 'Welcome')
    await task(pat, 'You may call tracking').getByRole('link').click()
    await pat.dialog.waitFor()
  })

  const newKey = async (name, more) => (await asPat('POST', `/devportal/v1/applications/${apps[name]}/api-keys`, { key_type: 'PRODUCTION', ...more })).key
  const keys = { shop: await newKey('Web shop', { name: 'checkout', expires_in: 9 * day }), warehouse: await newKey('Warehouse', { name: 'scanner', expires_in: 90 * day }) }
  const { proxy_listen } = await runGateway(t, (await admin('POST', '/gateways', { name: 'edge' })).credential,
    '--proxy-listen', '127.0.0.1:0', '--allow-backend', `http://127.0.0.1:${backend.address().port}`, '--allow-backend', 'http://127.0.0.1:1')
  const call = async (path, key) => (await fetch(`http://${proxy_listen}${path}`, { headers: { ApiKey: key } })).status
  await becomes(() => call('/shipping/1', keys.shop), 200)
  for (let i = 0; i < 24; i++) await call('/orders/1', keys.shop)
  for (let i = 0; i < 139; i++) await call('/shipping/1', keys.shop)
  await call('/shipping/1/secrets', keys.shop)
  for (let i = 0; i < 6; i++) assert.ok(await call('/tracking/1', keys.warehouse) >= 500)
  await admin('PATCH', '/apis/shipping', { deprecated: true, sunset_at: Math.floor(Date.now() / 1000) + 60 * day })
  await becomes(async () => (await admin('GET', '/usage')).items.find((u) => u.api === 'tracking')?.failed, 6)
  await sender(pia)('PATCH', '/admin/v1/apis/tracking', { backend: 'http://tracking.internal', operations: [{ method: 'GET', path: '/{id}', scopes: [] }, { method: 'GET', path: '/status', public: true }] })

  await t.test('a partner sees what is left, what was refused, and what ends', async () => {
    await pat.go('', 'Welcome')
    for (const text of ['Your quota for orders is used up', 'The API shipping is deprecated']) await task(pat, text).waitFor()
    assert.equal(await pat.main.getByRole('listitem').count(), 2)
    for (const text of ['0 of 20', '360 of 500']) await pat.main.getByText(text, { exact: true }).waitFor()
    await pat.row('quota_exceeded').getByText('Web shop').waitFor()
    assert.doesNotMatch(await pat.main.innerText(), /model|First steps/i)
    await pat.picture('home-partner')

    await task(pat, 'quota').getByRole('link').click()
    await heading(pat.window, 'Web shop')
    await pat.main.getByText('0 of 20').waitFor()

    await pat.window.clock.setSystemTime(Date.now() + 7 * day * 1000) // the last quarter of the key's life
    await pat.go('', 'Welcome')
    await task(pat, 'The API key checkout expires').waitFor()
    assert.equal(await task(pat, 'scanner').count(), 0)
    await pat.window.clock.setSystemTime(Date.now())
  })

  await t.test('an administrator sees what waits, and the difference of a draft', async () => {
    await ada.go('', 'Welcome')
    await task(ada, '“Warehouse” asks for access to invoices').waitFor()
    await ada.row('tracking').waitFor()
    await ada.picture('home-administrator')
    await task(ada, 'The API tracking waits').getByRole('link').click()
    await ada.row('http://tracking.internal').locator('del').getByText('http://127.0.0.1:1').waitFor()
    await ada.picture('home-draft')
  })

  await t.test('an API’s developer sees the failing API first, and decides all of a request in one dialog', async () => {
    await pia.go('/subscriptions', 'Subscriptions')
    await pia.row('invoices').waitFor()
    assert.deepEqual(await pia.row('invoices').getByRole('button').allInnerTexts(), ['Review'])
    await pia.button('Manage', pia.row('orders'))
    await pia.picture('home-requests')

    await pia.go('', 'Welcome')
    await pia.row('tracking').getByText('100% failed').waitFor()
    assert.deepEqual(await pia.main.getByRole('row').getByRole('link').allInnerTexts(), ['tracking', 'shipping', 'orders'])
    await task(pia, 'Your API tracking waits').waitFor()
    await pia.picture('home-api-developer')

    await pia.button('Review')
    await pia.dialog.getByText('We want to match deliveries').waitFor()
    await pia.field('Key type').selectOption('SANDBOX')
    await pia.field('Plan').selectOption('gold')
    await pia.picture('home-review')
    await pia.confirm('Approve')
    const { state, key_type, plan } = await admin('GET', `/subscriptions/${invoices.id}`)
    assert.deepEqual([state, key_type, plan], ['active', 'SANDBOX', 'gold'])

    await pia.go('/apis/orders?tab=usage', 'orders')
    await pia.row('Web shop').waitFor()
    await pia.picture('home-usage')
  })

  await t.test('a request is blocked from its dialog', async () => {
    const { id } = await ask('Web shop', 'invoices')
    await pia.go('', 'Welcome')
    await pia.button('Review', task(pia, 'Web shop'))
    await pia.button('Block', pia.dialog)
    await pia.confirm('Block')
    assert.equal((await admin('GET', `/subscriptions/${id}`)).state, 'blocked')
  })
})
