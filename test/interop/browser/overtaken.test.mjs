// A write that a colleague has overtaken never looks as if it had worked, and none does more than the page has shown.

import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { after, before, test } from 'node:test'
import { address, newUser } from '../lib/keyraft.mjs'
import { heading, launch, quit, told } from './browser.mjs'
import { api, befall, operator } from './sweep.mjs'

before(launch)
after(quit)

// ask makes an application that asks for an API, which has one scope to read and one to write.
async function ask(name, terms, offer) {
  for (const verb of ['read', 'write']) await api('POST', '/scopes', { name: `${name}:${verb}`, api: name })
  const operations = [{ method: 'GET', path: '/*', scopes: [`${name}:read`] }, { method: 'POST', path: '/*', scopes: [`${name}:write`] }]
  await api('POST', '/apis', { name, operations, ...offer })
  const application = (await api('POST', '/applications', { name: `App of ${name}` })).id
  return `/subscriptions/${(await api('POST', '/subscriptions', { api: name, application, state: 'requested', ...terms })).id}`
}

test('requests', async (t) => {
  const ada = await operator(t)

  await t.test('on the home page, a late decision shows what the caller has got', async () => {
    const request = await ask('notes')
    await ada.go('', 'Welcome')
    await ada.button('Review')
    await ada.button('Read only', ada.dialog)
    await api('POST', `${request}/approve`, {})
    await ada.button('Approve', ada.dialog)
    await told(ada.window, 'Your decision was not saved.')
    await ada.dialog.getByText('notes:read, notes:write').waitFor()
    await ada.picture('overtaken-review')
    await ada.dialog.getByRole('link', { name: 'Go to the subscribers' }).click()
    await ada.row('App of notes').getByText('active').waitFor()
  })

  await t.test('read only gives the scope to read, also if only that to write was asked for', async () => {
    const request = await ask('files', { scopes: ['files:write'] })
    await ada.go('/apis/files?tab=subscriptions', 'files')
    await ada.button('Review')
    await ada.button('Read only', ada.dialog)
    await ada.confirm('Approve')
    assert.deepEqual((await api('GET', request)).scopes, ['files:read'])
  })

  await t.test('a subscriber with an open request can be managed, and gets production only by choice', async () => {
    const request = await ask('rail', {}, { sandbox: true })
    await api('POST', `${request}/approve`, { key_type: 'SANDBOX' })
    await ada.go('/apis/rail?tab=subscriptions', 'rail')
    await ada.row('App of rail').getByRole('button', { name: 'Manage' }).waitFor()
    await ada.picture('overtaken-subscribers')
    await ada.button('Review')
    await ada.button('Approve', ada.dialog)
    await ada.dialog.locator('select:invalid').waitFor()
    await ada.picture('overtaken-production')
    assert.equal((await api('GET', request)).key_type, 'SANDBOX')
    await ada.field('Key type').selectOption('PRODUCTION')
    await ada.confirm('Approve')
    assert.equal((await api('GET', request)).key_type, 'PRODUCTION')
  })

  await t.test('a dialog says what has changed in its row', async () => {
    const request = await ask('maps', { state: 'active' })
    await ada.go('/apis/maps?tab=subscriptions', 'maps')
    await ada.manage('Delete')
    await ada.dialog.getByText(/Nobody loses access|App of maps.*: /).waitFor()
    await api('PATCH', request, { state: 'blocked' })
    await ada.button('Delete', ada.dialog)
    await ada.dialog.locator('.meanwhile ins', { hasText: 'blocked' }).waitFor()
    assert.ok(await ada.dialog.getByRole('button', { name: 'Delete' }).isDisabled())
    await ada.picture('overtaken-row')
    await ada.confirm('Cancel')
    await ada.row('App of maps').getByText('blocked', { exact: true }).waitFor()
  })

  await t.test('a dialog outlives a load of its list that the network has kept back', async () => {
    const request = await ask('ferries', { state: 'active' })
    await ada.go('/apis/ferries?tab=subscriptions', 'ferries')
    await ada.manage('Block')
    await befall(ada.window, (route) => route.abort(), async () => {
      await ada.button('Block', ada.dialog)
      await told(ada.window, 'may or may not have been done')
    })

    const [retry, failed] = [Promise.withResolvers(), new Set()]
    const failOnce = (route) => {
      const url = route.request().url()
      if (failed.has(url)) return retry.promise.then(() => route.fallback())
      failed.add(url)
      return route.abort()
    }
    await ada.window.route(/\/subscriptions\?/, failOnce)
    await Promise.all([ada.window.waitForEvent('requestfailed'), ada.confirm('Cancel')])
    await ada.manage('Block')
    await ada.dialog.waitFor()
    await api('PATCH', request, { state: 'blocked' })
    retry.resolve()
    await ada.dialog.locator('.meanwhile ins', { hasText: 'blocked' }).waitFor()
    await ada.confirm('Cancel')
    await ada.row('App of ferries').getByText('blocked', { exact: true }).waitFor()
    await ada.window.unrouteAll()
  })

  await t.test('the error of a button outlives its row', async () => {
    const request = await ask('tides', { state: 'active', key_type: 'SANDBOX' }, { sandbox: true })
    await ada.go('/apis/tides?tab=subscriptions', 'tides')
    await ada.button('Manage')
    await api('PATCH', request, { state: 'blocked' })
    const remove = async (route) => {
      const response = await route.fetch({ headers: await route.request().allHeaders() })
      await api('DELETE', request)
      await route.fulfill({ response })
    }
    await ada.window.route(`**${request}?dry_run=true`, remove, { times: 1 })
    await ada.button('Allow production')
    await ada.window.getByRole('dialog', { name: 'This was not done' }).getByText('somebody else has changed').waitFor()
    await ada.picture('overtaken-button')
    await ada.confirm('Close')
  })
})

test('a yes counts only for the callers that its question has listed', async (t) => {
  const ada = await operator(t)
  await ask('ships', { state: 'active' })
  await ada.go('/apis/ships?tab=operations', 'ships')
  await ada.field('Closed').check()
  await ada.button('Save')
  await ada.dialog.getByText(/App of ships/).first().waitFor()
  await api('POST', '/subscriptions', { api: 'ships', application: (await api('POST', '/applications', { name: 'Newcomer' })).id })
  await ada.button('Save and lock them out', ada.dialog)
  await ada.dialog.getByText(/Newcomer/).first().waitFor()
  await ada.confirm('Cancel')
  assert.ok((await api('GET', '/apis/ships')).operations.every((o) => !o.closed))
})

test('an operation that a colleague has removed stays removed', async (t) => {
  const ada = await operator(t)
  await api('POST', '/apis', { name: 'menus', operations: [{ path: '/a' }, { path: '/b', public: true }] })
  await ada.go('/apis/menus?tab=operations', 'menus')
  await ada.main.getByRole('checkbox', { name: /WebSocket/ }).click()
  await api('PATCH', '/apis/menus', { operations: [{ path: '/a' }] })
  await ada.button('Save')
  await told(ada.window, 'Your input for “Operations” no longer fits them')
  await ada.button('Save')
  await ada.window.getByText('Your dropped input was not saved.').waitFor()
  assert.deepEqual((await api('GET', '/apis/menus')).operations.map((o) => o.path), ['/a'])
})

test("an import names the API's owner, and applies only what it has shown", async (t) => {
  const ada = await operator(t)
  const owner = await newUser({ roles: ['api-developer'] })
  const documentOf = (...paths) => JSON.stringify({ openapi: '3.1.0', info: { title: 'trains', version: '1' }, paths: Object.fromEntries(paths.map((path) => [path, { get: {} }])) })
  await api('POST', '/api-imports', { document: documentOf('/a'), owner: owner.id })
  await ada.go('/apis/new/import', 'Import a document')
  await ada.field('Also replace what was changed by hand').check()
  await ada.main.locator('input[type=file]').setInputFiles({ name: 'api.json', mimeType: 'application/json', buffer: Buffer.from(documentOf('/a', '/b')) })
  await ada.main.getByText(`belongs to a developer, ${owner.username}`).waitFor()
  await ada.field('Owner').fill(owner.username)
  await ada.window.getByRole('option', { name: owner.username }).click()
  await ada.button('Show the differences')
  await ada.row('GET /b').waitFor()

  const { operations } = await api('PATCH', '/apis/trains', { operations: [{ method: 'GET', path: '/a', closed: true }] })
  await ada.button('Import')
  await told(ada.window, 'Nothing was imported')
  await ada.row('GET /a').getByText('closed to all').waitFor()
  await ada.picture('overtaken-import')
  assert.deepEqual((await api('GET', '/apis/trains')).operations, operations)
  await ada.button('Import')
  await ada.dialog.getByText('GET /a is closed at trains 1, and opens.').waitFor()
  await ada.dialog.getByRole('button').last().click()
  await heading(ada.window, 'trains')
  assert.equal((await api('GET', '/apis/trains')).owner, owner.id)
})

test('an import drops a preview that no longer holds, whatever has outdated it', async (t) => {
  const ada = await operator(t)
  const documentOf = (...paths) => JSON.stringify({ openapi: '3.1.0', info: { title: 'Fresh', version: '1' }, paths: Object.fromEntries(paths.map((path) => [path, { get: {} }])) })
  const preview = async (query, document) => {
    await ada.go(`/apis/new/import${query}`, 'Import a document')
    await ada.main.locator('input[type=file]').setInputFiles({ name: 'api.json', mimeType: 'application/json', buffer: Buffer.from(document) })
    await ada.main.getByRole('button', { name: 'Import', exact: true }).waitFor()
  }

  await preview('', documentOf('/mine'))
  await api('POST', '/api-imports', { document: documentOf('/theirs', '/more') })
  await ada.button('Import')
  await told(ada.window, 'This import is now refused.')
  await ada.main.getByText('it may be another service').waitFor()
  assert.equal(await ada.main.getByText('This API is new').or(ada.main.getByRole('button', { name: 'Import', exact: true })).count(), 0)
  await ada.picture('overtaken-namesake')

  await preview('?name=fresh', documentOf('/theirs'))
  await api('POST', '/subscriptions', { api: 'fresh', application: (await api('POST', '/applications', { name: 'Latecomer' })).id })
  await ada.button('Import')
  await told(ada.window, 'These are the differences now.')
  await ada.main.getByText(/Latecomer · Fresh 1/).waitFor()
  assert.equal((await api('GET', '/apis/fresh')).operations.length, 2)
})

test("input goes with the field that a colleague's change has taken away, and the form says so", async (t) => {
  const ada = await operator(t)
  const former_keys = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ type: 'spki', format: 'pem' })
  const inDays = (days) => Math.floor(Date.now() / 1000) + days * 86_400
  await api('PATCH', '/tenants/default', { former_keys, former_keys_until: inDays(5) })
  await ada.go('/policy', 'Token policy')
  await ada.field('Accept its tokens until').fill(new Date(inDays(9) * 1000).toISOString().slice(0, 16))
  await ada.field('Its token endpoint').fill('https://id.example/token')
  await api('PATCH', '/tenants/default', { former_keys: null, former_keys_until: null })
  await ada.button('Save')
  await told(ada.window, 'Your input for “Accept its tokens until” no longer fits them')
  await ada.main.locator('.conflicts li', { hasText: /^Accept its tokens until: \w+ \d+, \d{4}/ }).waitFor()
  await ada.picture('overtaken-field')

  await ada.button('Save')
  await ada.window.getByText('Your dropped input was not saved.').waitFor()
  const stored = await api('GET', '/tenants/default')
  assert.deepEqual([stored.former_keys_until, stored.former_token_endpoint], [undefined, 'https://id.example/token'])
})

test('a token is revoked with its scheme, and a later check replaces the receipt', async (t) => {
  const ada = await operator(t)
  const { client_id, client_secret } = await api('POST', '/clients', { grant_types: ['client_credentials'] })
  const post = async (path, form) => (await fetch(`${address}/oauth2/${path}`, { method: 'POST', body: new URLSearchParams({ client_id, client_secret, ...form }) })).json()
  const token = (await post('token', { grant_type: 'client_credentials' })).access_token
  await ada.go('/revoke', 'Revoke tokens')
  await ada.main.locator('textarea').first().fill(`Bearer ${token}`)
  await ada.button('Revoke')
  await ada.main.getByText(/^Revoked \(event/).waitFor()
  await ada.picture('revoked')
  assert.equal((await post('introspect', { token })).active, false)
  await ada.button('Check earlier revocations')
  await ada.main.getByText(/^All revocations up to/).waitFor()
  assert.equal(await ada.main.getByText(/^Revoked \(event/).count(), 0)
})

test('two entries of one client in the bin can be told apart', async (t) => {
  const ada = await operator(t)
  for (let i = 0; i < 2; i++) {
    await api('POST', '/clients', { client_id: 'till', client_name: 'Till' })
    await api('DELETE', '/clients/till')
  }
  const entries = (await api('GET', '/bin?kind=client')).items
  await ada.go('/bin?kind=client', 'Bin')
  for (const { created_at } of entries) {
    const time = await ada.window.evaluate((at) => new Date(at * 1000).toLocaleTimeString('en', { timeStyle: 'medium' }), created_at)
    await ada.row(time).getByText(/^till · created /).first().waitFor()
  }
  assert.equal(entries.length, 2)
  assert.equal(await ada.row('earlier entry').count(), 1)
  await ada.picture('overtaken-bin')
})

test("a deletion spares a colleague's new record of the same name", async (t) => {
  const ada = await operator(t)
  const named = { name: 'twin' }
  const kinds = [['/clients', '/clients', { client_id: 'twin' }], ['/apis', '/apis', named], ['/plans', '/plans/named', named], ['/groups', '/access/groups', named]]
  const remove = async () => {
    const word = ada.dialog.getByLabel(/^Type .* to confirm/)
    if (await word.count()) await word.fill('twin')
    await ada.button('Delete', ada.dialog)
  }
  const open = async () => {
    await ada.button('Delete', ada.main)
    await ada.dialog.getByRole('button', { name: 'Cancel' }).waitFor()
  }

  for (const [list, page, body] of kinds) {
    await api('POST', list, body)
    await ada.go(`${page}/twin`, 'twin')
    await open()
    await api('DELETE', `${list}/twin`)
    await api('POST', list, body)
    await remove()
    await ada.dialog.getByText('Not done, because somebody else has changed this record').waitFor()
    await api('GET', `${list}/twin`)

    await ada.go(`${page}/twin`, 'twin')
    await open()
    await remove()
    await ada.window.getByText('Deleted.').waitFor()
    await assert.rejects(api('GET', `${list}/twin`))
  }
})

// It is the last, since a restore ends every session.
test('a restore does only what its list has shown', async (t) => {
  const ada = await operator(t, { allowed: /status of (4|503)|net::ERR_/ })
  await api('POST', '/clients', { client_id: 'narrowed', scope: 'read pay', grant_types: ['client_credentials'] })
  const backup = await fetch(`${address}/admin/v1/cluster/snapshot`, { headers: { authorization: `Bearer ${process.env.KEYRAFT_TOKEN}` } })
  await ada.go('/cluster', 'Cluster')
  await ada.main.locator('input[type=file]').setInputFiles({ name: 'b.snapshot', mimeType: 'application/octet-stream', buffer: Buffer.from(await backup.arrayBuffer()) })
  const restore = async () => {
    await ada.button('Restore a backup')
    await ada.field('Type b.snapshot to confirm').fill('b.snapshot')
    await ada.confirm('Restore a backup')
  }

  await ada.button('Show what would change')
  await ada.main.getByText('No record differs from the backup.').waitFor()
  await api('PATCH', '/clients/narrowed', { scope: 'read' })
  await restore()
  await told(ada.window, 'Nothing was restored')
  await ada.picture('overtaken-restore')
  assert.equal((await api('GET', '/clients/narrowed')).scope, 'read')

  await ada.button('Show what would change')
  await ada.main.getByText('scopes: + pay').waitFor()
  await restore()
  await ada.main.getByText(/Restored: epoch 2/).waitFor()
  assert.match((await api('GET', '/clients/narrowed')).scope, /pay/)
})
