// The main button is the next step, and pages speak their reader's words.

import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { after, before, test } from 'node:test'
import { address, admin, newUser } from '../lib/keyraft.mjs'
import { heading, launch, patched, quit } from './browser.mjs'
import { sender, signedIn } from './people.mjs'
import { api } from './sweep.mjs'

before(launch)
after(quit)

const day = 86_400
const now = Math.floor(Date.now() / 1000)
const refusals = { allowed: /status of 4/ }
const actionsOf = (person) => person.main.locator('.actions').locator('a, button')
const subscribe = (name, application, more) => admin('POST', '/subscriptions', { api: name, application, ...more })

// offers waits until the page has these main buttons.
async function offers(person, ...labels) {
  await actionsOf(person).filter({ hasText: labels.at(-1) }).waitFor()
  assert.deepEqual(await actionsOf(person).allInnerTexts(), labels)
}

test("an API's page leads a developer on from where she is", async (t) => {
  await admin('POST', '/apis', { name: 'parcels-v1', title: 'Parcels', context: '/parcels' })
  const bob = await signedIn(t, await newUser({ roles: ['developer'] }), refusals)
  const another = 'Use in another application'
  const open = () => bob.go('/catalogue?api=parcels-v1', 'Parcels')

  await open()
  await offers(bob, 'Ask for access')
  await bob.button('Ask for access')
  await bob.field('Name').fill('Tracker')
  await bob.button('Ask for access', bob.dialog)
  await heading(bob.window, 'Tracker')
  await open()
  await offers(bob, another, 'View your request')

  const [{ id, application }] = (await admin('GET', '/subscriptions?api=parcels-v1')).items
  await admin('PATCH', `/subscriptions/${id}`, { state: 'declined' })
  await open()
  await offers(bob, another, 'Ask again')

  await admin('PATCH', `/subscriptions/${id}`, { state: 'active' })
  await open()
  await offers(bob, another, 'Get a key for this API')

  await api('POST', `/applications/${application}/keys`, { key_type: 'PRODUCTION', grant_types: ['client_credentials'] })
  await open()
  await offers(bob, another, 'Open “Tracker”')
  await bob.picture('next-catalogue')

  await bob.go(`/applications/${application}?api=parcels-v1&type=PRODUCTION`, 'Tracker')
  await bob.dialog.getByRole('link', { name: 'Open the key' }).waitFor()
  await bob.picture('next-has-key')

  await open()
  await bob.button(another)
  await bob.field('Name').fill('tracker ')
  await bob.button('Ask for access', bob.dialog)
  await bob.dialog.getByText('You have an application of this name already').waitFor()
  await bob.picture('next-namesake')
  assert.equal((await api('GET', '/applications?search=tracker')).items.length, 1)

  await admin('POST', '/apis/parcels-v1/versions', { name: 'parcels-v2', version: '2', context: '/v2/parcels' })
  await admin('PATCH', '/apis/parcels-v1', { deprecated: true, sunset_at: now - day })
  await open()
  await offers(bob, 'Open “Tracker”')
  await bob.main.getByRole('status').getByRole('link', { name: 'Parcels 2' }).waitFor()
  await bob.picture('next-retired')

  const ada = await signedIn(t)
  await ada.go('/apis', 'APIs')
  assert.match(await ada.row('parcels-v1').getByRole('cell').last().innerText(), /^\s*Retired\s*$/i)
  await ada.picture('next-apis')
})

test('an open API leads to the application that has a key for it', async (t) => {
  await admin('POST', '/apis', { name: 'tides', title: 'Tides', context: '/tides', subscription: 'open', api_keys: true })
  for (const [list, more] of [['keys', { grant_types: ['client_credentials'] }], ['api-keys']]) {
    const user = await newUser({ roles: ['developer'] })
    const { id } = await api('POST', '/applications', { name: 'Harbour', owner: user.id })
    const bob = await signedIn(t, user)
    await bob.go('/catalogue?api=tides', 'Tides')
    await offers(bob, 'Get a key for this API')

    await api('POST', `/applications/${id}/${list}`, { key_type: 'PRODUCTION', ...more })
    await bob.go('/catalogue?api=tides', 'Tides')
    await offers(bob, 'Use in another application', 'Open “Harbour”')
  }
  await api('DELETE', '/apis/tides')
})

test('a developer enables what she has undeleted, and is asked before a deleted application is purged', async (t) => {
  await admin('PATCH', '/tenants/default', { max_applications: 2 })
  t.after(() => admin('PATCH', '/tenants/default', { max_applications: null }))
  const bob = await signedIn(t, await newUser({ roles: ['developer'] }))
  const send = (method, path, body) => sender(bob)(method, `/devportal/v1${path}`, body)
  const [back, old] = [await send('POST', '/applications', { name: 'Back' }), await send('POST', '/applications', { name: 'Old' })]
  for (const { id } of [back, old]) await send('DELETE', `/applications/${id}`)
  await send('POST', `/applications/${back.id}/undelete`)

  await bob.go(`/applications/${back.id}`, 'Back')
  await bob.main.getByText('until you enable it').waitFor()
  await bob.picture('next-undeleted')
  await bob.button('Enable')
  await bob.main.getByText('enabled', { exact: true }).waitFor()

  await bob.go('/applications', 'Applications')
  await bob.button('New application')
  await bob.field('Name').fill('New')
  await bob.button('Create', bob.dialog)
  const question = bob.dialog.filter({ hasText: 'the deleted “Old” is erased' })
  await question.waitFor()
  await bob.picture('next-purge')
  assert.equal((await send('GET', '/bin')).items.length, 1)
  await question.getByRole('button').last().click()
  await heading(bob.window, 'New')
  assert.deepEqual((await send('GET', '/bin')).items, [])
})

test("a new API key's request is for an API that admits it, and it needs no attention yet", async (t) => {
  const user = await newUser({ roles: ['developer'] })
  const { id } = await api('POST', '/applications', { name: 'Till', owner: user.id })
  for (const [name, more, terms] of [['a', { api_keys: false }], ['b', { sandbox: true }, { key_type: 'SANDBOX' }], ['c']]) {
    await admin('POST', '/apis', { name, context: `/${name}`, address: `https://api.example/${name}`, api_keys: true, ...more })
    await subscribe(name, id, terms)
  }

  const bob = await signedIn(t, user)
  await bob.go(`/applications/${id}?tab=api-keys`, 'Till')
  await bob.button('New API key')
  await bob.field('Expires').selectOption('In 30 days')
  await bob.field('Follow the subscriptions').check()
  await bob.picture('next-api-key')
  await bob.button('Create', bob.dialog)
  await bob.dialog.locator('pre', { hasText: 'https://api.example/c' }).waitFor()
  assert.equal((await api('GET', `/applications/${id}/api-keys`)).items[0].at_subscriptions, true)

  await bob.go('', 'Welcome')
  await bob.main.getByRole('link', { name: 'Till' }).waitFor()
  assert.equal(await bob.main.getByRole('heading', { name: /attention/ }).count(), 0)
})

test('a record that is in use names what uses it, and offers no deletion', async (t) => {
  const author = await newUser({ roles: ['api-developer'] })
  await admin('POST', '/plans', { name: 'bronze' })
  await admin('POST', '/scopes', { name: 'maps:read', api: 'maps' })
  await admin('POST', '/apis', { name: 'maps', owner: author.id, plans: ['bronze'], operations: [{ method: 'GET', path: '/*', scopes: ['maps:read'] }] })
  const [ada, pia] = [await signedIn(t), await signedIn(t, author, { allowed: /status of 404/ })] // her scope outlives its API
  const scope = ['/access/scopes/maps:read', 'maps:read', 'You can delete the scope once']
  const pages = [[ada, '/plans/named/bronze', 'bronze', 'To delete the plan'], [ada, ...scope], [pia, ...scope]]
  const deletion = (person) => person.main.getByRole('button', { name: 'Delete', exact: true })

  for (const [person, page, title, hint] of pages) {
    await person.go(page, title)
    await person.main.getByText(hint).waitFor()
    await person.main.locator('.facts > div').filter({ hasText: 'Used by' }).getByRole('link', { name: 'maps' }).waitFor()
    assert.equal(await deletion(person).count(), 0)
    await person.picture(`in-use-${title.replace(':', '-')}`)
  }

  await api('DELETE', '/apis/maps')
  for (const [person, page, title] of pages) {
    await person.go(page, title)
    await deletion(person).waitFor()
  }
})

test('an administrator', async (t) => {
  const ada = await signedIn(t, await newUser({ username: 'adam', roles: ['admin'] }), refusals)

  await t.test('gets a key without a request that anybody could be told of', async () => {
    await admin('POST', '/apis', { name: 'billing', context: '/billing' })
    await ada.go('/catalogue?api=billing', 'billing')
    await ada.button('Get a key for this API')
    await ada.field('Name').fill('Late')
    await ada.button('Create', ada.dialog)
    await ada.keepSecret()
    const { items } = await admin('GET', '/audit?kind=subscription&target=Late')
    assert.deepEqual(items.map((row) => row.action), ['create'])
  })

  await t.test('finds an application in any letter case', async () => {
    await admin('POST', '/apis', { name: 'stock' })
    await ada.go('/apis/stock?tab=subscriptions', 'stock')
    await ada.button('Add a subscription')
    await ada.field('Application').fill('late')
    await ada.field('Application').blur()
    await ada.confirm('Create')
    await ada.row('Late').waitFor()
  })

  await t.test('filters the audit log by what its rows say', async () => {
    for (const [label, text, found] of [['Who', 'Adam', 'user adam'], ['Name', 'BILL', 'billing'], ['Action', 'Signed in', 'signed in']]) {
      await ada.go('/audit', 'Audit log')
      await ada.field(label).fill(text)
      await ada.button('Search')
      await ada.main.locator('tbody tr').filter({ hasNotText: found }).first().waitFor({ state: 'detached' })
      await ada.row(found).first().waitFor()
    }
    await ada.picture('next-audit')
  })

  await t.test('reads titles and names, and finds an API in the audit log by its title', async () => {
    await admin('POST', '/apis', { name: 'trains', title: 'Späte Züge', version: '2', subscription: 'open' })
    await admin('POST', '/clients', { client_id: 'c2', client_name: 'Überweisung', grant_types: ['client_credentials'] })
    await ada.go('/clients/c2', 'Überweisung')
    await ada.button('Delete')
    await ada.dialog.getByText('Überweisung (c2) · Späte Züge 2: the client is deleted').waitFor()
    await ada.dialog.getByText('Callers that can no longer use Späte Züge 2, or a part of it: 1').waitFor()
    await ada.picture('titles-client')

    await ada.go('/apis/trains', 'Späte Züge')
    await ada.picture('titles-api')
    await ada.button('Delete')
    await ada.window.getByRole('dialog', { name: 'Späte Züge 2' }).waitFor()

    await ada.go('/audit', 'Audit log')
    await ada.field('Name').fill('späte')
    await ada.button('Search')
    await ada.main.locator('tbody tr').filter({ hasNotText: 'Späte Züge' }).first().waitFor({ state: 'detached' })
    await ada.row('create api trains (Späte Züge)').waitFor()
  })

  await t.test('sees the hops of a client', async () => {
    for (const name of ['shelves', 'invoices']) {
      await admin('POST', '/scopes', { name: `${name}:read`, api: name })
      await admin('POST', '/apis', { name, audience: [`https://${name}.example`], operations: [{ path: '/*', scopes: [`${name}:read`] }] })
    }
    const hops = [{ from: 'shelves:read', to: 'invoices:read' }, { from: 'invoices:read', to: 'shelves:read' }]
    await admin('POST', '/clients', { client_id: 'relay', grant_types: ['urn:ietf:params:oauth:grant-type:token-exchange'], hops })
    await ada.go('/clients/relay?tab=hops', 'relay')
    await ada.row('shelves:read').nth(1).getByRole('link', { name: 'invoices' }).waitFor()
    await ada.picture('hops')
  })

  await t.test('gives an agent the code flow with a redirect URI, and is told of a past end in her own words', async () => {
    await ada.go('/agents', 'Agents')
    await ada.button('New agent')
    for (const [label, text] of Object.entries({ Name: 'scout', Owner: 'adam', Purpose: 'Looks', 'Redirect URI 1': 'https://scout.example/back' })) {
      await ada.field(label).fill(text)
    }
    const end = ada.dialog.locator('input[type=datetime-local]')
    const usual = await end.inputValue()
    await end.fill('2020-01-01T00:00')
    await ada.button('Create', ada.dialog)
    await ada.dialog.getByText('a time in the future is needed', { exact: true }).waitFor()
    await ada.picture('next-agent')
    await end.fill(usual)
    await ada.button('Create', ada.dialog)
    await ada.window.getByRole('dialog', { name: 'scout' }).waitFor()
    assert.ok((await admin('GET', '/agents?search=scout')).items[0].grant_types.includes('authorization_code'))
  })

  await t.test('tells a self-registered client from the real one', async () => {
    await admin('POST', '/clients', { client_id: 'payroll', client_name: 'Payroll' })
    const { token } = await admin('POST', '/initial-access-tokens', {})
    await fetch(`${address}/oauth2/register`, {
      method: 'POST', headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
      body: JSON.stringify({ client_name: 'Payroll', redirect_uris: ['https://payroll.example/back'] }),
    })
    await ada.go('/clients', 'OAuth clients')
    await ada.row('Self-registered').waitFor()
    assert.deepEqual([await ada.row('Payroll').count(), await ada.row('Self-registered').count()], [2, 1])
    await ada.picture('next-clients')
  })

  await t.test('keeps the tokens of a former server, and ends them', async () => {
    const pem = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ type: 'spki', format: 'pem' })
    await ada.go('/policy', 'Token policy')
    await ada.field('Its public keys').fill(pem)
    await ada.field('Accept its tokens until').fill(new Date((now + 9 * day) * 1000).toISOString().slice(0, 16))
    await ada.field('Its token endpoint').fill('https://id.example/token')
    await ada.field('Its userinfo endpoint').fill('https://id.example/me')
    await Promise.all([patched(ada.window), ada.button('Save')])
    const stored = await admin('GET', '/tenants/default')
    assert.deepEqual([stored.former_keys.keys.length, stored.former_token_endpoint, stored.former_userinfo_endpoint], [1, 'https://id.example/token', 'https://id.example/me'])

    await ada.go('/policy', 'Token policy')
    await ada.picture('next-policy')
    await ada.field('Its public keys').fill('')
    await Promise.all([patched(ada.window), ada.button('Save')])
    assert.equal((await admin('GET', '/tenants/default')).former_keys_until, undefined)
  })

  await t.test('creates a reader, whom no page invites to write', async (t) => {
    await ada.go('/users', 'Users')
    await ada.button('New user')
    await ada.field('User name').fill('rita')
    await ada.field('Reader').check()
    await ada.picture('next-new-user')
    await ada.confirm('Create')
    assert.deepEqual((await admin('GET', '/users?username=rita')).items[0].roles, ['keyraft-reader'])

    const rita = await signedIn(t, await newUser({ roles: ['keyraft-reader'] }))
    await rita.main.getByText('Tokens issued').first().waitFor()
    assert.equal(await rita.main.getByText('First steps').count(), 0)
    await rita.row('API key').getByText('Till').waitFor()
    await rita.picture('next-reader')
    await rita.go('/revoke', 'Revoke tokens')
    assert.equal(await rita.main.locator('form').count(), 0)
    await rita.go('/kerberos', 'Kerberos')
    await rita.main.getByText('No realms yet.', { exact: true }).waitFor()
  })
})
