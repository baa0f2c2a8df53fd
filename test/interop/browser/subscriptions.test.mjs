// Who may call an API and who may change it, and what the portal says before somebody is locked out.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { address, admin, newDeveloper, newUser } from '../lib/keyraft.mjs'
import { heading, launch, quit } from './browser.mjs'
import { open } from './menu.mjs'
import { signedIn } from './people.mjs'

before(launch)
after(quit)

const post = (path, form) => fetch(`${address}/oauth2/${path}`, { method: 'POST', body: new URLSearchParams(form) })
const tokenOf = async (key) => (await (await post('token', { grant_type: 'client_credentials', ...key })).json()).access_token
const isActive = async (key, token) => (await (await post('introspect', { token, ...key })).json()).active

test('subscriptions', async (t) => {
  const [owner, developer] = [await newUser({ roles: ['api-developer'] }), await newDeveloper()]
  await admin('POST', '/apis', { name: 'weather', subscription: 'open' })
  await admin('POST', '/apis', { name: 'maps', subscription: 'self_service', audience: 'https://maps.example', operations: [{ path: '/*', scopes: [] }], owner: owner.id })
  await admin('POST', '/key-managers', {
    name: 'other', type: 'oidc', issuer: 'https://other.example', endpoints: { jwks: 'https://other.example/jwks' }, registration: false, token_generation: false, out_of_band: false,
  })
  const [ada, pia, bob] = [await signedIn(t), await signedIn(t, owner, { allowed: /status of 409/ }), await signedIn(t, developer)]
  let key

  await t.test('self-service leads to a key whose tokens are for the API', async () => {
    await bob.go('/catalogue?api=maps&key', 'maps')
    await bob.field('Name').fill('Atlas')
    await bob.button('Create', bob.dialog)
    key = await bob.keepSecret()
    assert.deepEqual([JSON.parse(Buffer.from((await tokenOf(key)).split('.')[1], 'base64url')).aud].flat(), ['https://maps.example'])
  })

  await t.test('a developer revokes her tokens, also together with a leaked secret', async () => {
    const first = await tokenOf(key)
    await bob.button('Revoke all tokens')
    await bob.confirm('Revoke all tokens')
    await bob.main.getByText(/^Revoked \(event/).waitFor()
    const second = await tokenOf(key)
    assert.deepEqual([await isActive(key, first), await isActive(key, second)], [false, true])
    await bob.button('New secret')
    await bob.field('Old secret').selectOption('ends')
    await bob.button('Create', bob.dialog)
    await bob.dialog.getByText(/^Revoked \(event/).waitFor()
    await bob.picture('leaked')
    const next = await bob.keepSecret()
    assert.deepEqual([await tokenOf(key), await isActive(next, second)], [undefined, false])

    const third = await tokenOf(next)
    await bob.link('Back to Atlas')
    await heading(bob.window, 'Atlas')
    await bob.button('Revoke all tokens')
    await bob.confirm('Revoke all tokens')
    assert.equal(await isActive(next, third), false)
  })

  await t.test('an API developer can only read another’s API', async () => {
    await open(pia.window, 'APIs')
    await pia.row('maps').getByText('yours').waitFor()
    await pia.row('weather').getByText('open', { exact: true }).waitFor()
    await pia.picture('apis')
    await pia.link('weather')
    await pia.tab('Settings')
    await pia.main.getByText('This API is not yours.').waitFor()
    assert.deepEqual(await pia.main.locator('button:enabled').allInnerTexts(), [])
  })

  await t.test('a change that locks callers out says whom, and can be cancelled', async () => {
    await ada.go('/apis/maps?tab=access', 'maps')
    await ada.field('All key managers').uncheck()
    await ada.field('Key managers').fill('other')
    await ada.window.keyboard.press('Enter')
    await ada.window.keyboard.press('Escape')
    await ada.button('Save')
    await ada.dialog.getByText(/Atlas/).waitFor()
    await ada.picture('loses-access')
    await ada.confirm('Cancel')
    assert.equal((await admin('GET', '/apis/maps')).key_managers, 'all')
    await ada.button('Delete')
    await ada.dialog.getByText(/Atlas .*the API is gone/).waitFor()
    await ada.confirm('Cancel')
    await ada.button('Save')
    await ada.confirm('Save and lock them out')
    await ada.window.getByText('Saved.').waitFor()
    assert.deepEqual((await admin('GET', '/apis/maps')).key_managers, ['other'])

    await admin('PATCH', '/apis/maps', { key_managers: 'all' })
    await pia.go('/apis/maps', 'maps')
    await pia.button('Disable')
    await pia.dialog.getByText(/Atlas .*the API is disabled/).waitFor()
    await pia.confirm('Disable')
    assert.equal((await admin('GET', '/apis/maps')).enabled, false)
    const [{ application }] = (await admin('GET', '/subscriptions?api=maps')).items
    await bob.go(`/applications/${application}`, 'Atlas')
    await bob.row('maps').getByText('API disabled').waitFor()
    assert.deepEqual(await bob.row('maps').locator('a, button').allInnerTexts(), ['Unsubscribe'])
    await pia.button('Enable')
    await pia.main.getByText('enabled', { exact: true }).waitFor()
  })

  await t.test('an administrator’s change keeps the owner', async () => {
    await ada.go('/apis/maps?tab=access', 'maps')
    await ada.field('Owner').and(ada.window.locator(`[value="${owner.username}"]`)).waitFor()
    await ada.toggle('Has a sandbox').check({ force: true })
    await ada.button('Save')
    await ada.window.getByText('Saved.').waitFor()
    assert.equal((await admin('GET', '/apis/maps')).owner, owner.id)
    await ada.picture('api')
  })

  await t.test('a subscription is limited to the sandbox', async () => {
    await pia.go('/apis/maps?tab=subscriptions', 'maps')
    await pia.manage('Limit to sandbox', pia.row('Atlas'))
    await pia.confirm('Limit to sandbox')
    await pia.row('Atlas').getByText('sandbox only').waitFor()
    await pia.main.getByText(/^Revoked \(event/).waitFor()
    assert.deepEqual((await admin('GET', '/subscriptions?api=maps')).items.map((s) => [s.key_type, s.production_requested]), [['SANDBOX', undefined]])
  })

  await t.test('a client is subscribed, blocked and unblocked, and a request is declined', async () => {
    const states = async () => (await admin('GET', '/subscriptions?client_id=demo')).items.map((s) => `${s.api} ${s.state}`).sort()
    const row = ada.row('demo').filter({ hasText: 'maps' })
    await admin('POST', '/subscriptions', { api: 'weather', client_id: 'demo', state: 'requested' })
    await open(ada.window, 'Subscriptions')
    await ada.button('Review')
    await ada.button('Decline', ada.dialog)
    await ada.picture('decline')
    await ada.confirm('Decline')
    await ada.button('Add a subscription')
    await ada.field('API').fill('maps')
    await ada.field('Subscriber').selectOption('client')
    await ada.field('Client ID').fill('demo')
    await ada.confirm('Create')
    await ada.manage('Block', row)
    await ada.confirm('Block')
    await ada.main.getByText(/^Revoked \(event/).waitFor()
    assert.deepEqual(await states(), ['maps blocked', 'weather declined'])
    await ada.manage('Unblock', row)
    await ada.confirm('Unblock')
    await row.getByText('active').waitFor()
    assert.deepEqual(await states(), ['maps active', 'weather declined'])
  })

  await t.test('an approver gives read only, and the key follows each decision', async () => {
    for (const name of ['notes:read', 'notes:write']) await admin('POST', '/scopes', { name, api: 'notes' })
    await admin('POST', '/apis', { name: 'notes', owner: owner.id, operations: [{ method: 'GET', path: '/*', scopes: ['notes:read'] }, { method: 'POST', path: '/*', scopes: ['notes:write'] }] })
    await bob.go('/catalogue?api=notes', 'notes')
    await bob.picture('catalogue-scopes')
    await bob.button('Ask for access')
    await bob.field('Name').fill('Diary')
    await bob.picture('ask-scopes')
    await bob.confirm('Ask for access')
    await bob.row('notes').getByText('notes:read, notes:write').waitFor()
    const diary = bob.window.url()
    await bob.button('Get a key')
    await bob.picture('key-scopes')
    await bob.button('Get a key', bob.dialog)
    const credentials = await bob.keepSecret()
    const scopeOfToken = async () => (await (await post('token', { grant_type: 'client_credentials', ...credentials })).json()).scope ?? ''
    assert.equal(await scopeOfToken(), '')

    await pia.go('/apis/notes?tab=subscriptions', 'notes')
    await pia.button('Review', pia.row('Diary'))
    await pia.button('Read only', pia.dialog)
    await pia.picture('choose-scopes')
    await pia.confirm('Approve')
    await pia.row('Diary').getByText('active').waitFor()
    assert.equal(await scopeOfToken(), 'notes:read')

    await bob.window.goto(diary)
    await bob.link('Ask for more scopes')
    await bob.confirm('Ask for access')
    await bob.row('notes').getByText('also requested: notes:write').waitFor()
    await bob.picture('more-scopes')
    await pia.go('/apis/notes?tab=subscriptions', 'notes')
    await pia.row('Diary').getByText('also requested').first().waitFor()
    await pia.picture('more-scopes-waiting')
    await pia.button('Review', pia.row('Diary'))
    assert.ok(await pia.dialog.getByLabel('notes:write').isChecked())
    await pia.confirm('Approve')
    await pia.row('Diary').getByText('notes:read, notes:write').waitFor()
    assert.equal(await scopeOfToken(), 'notes:read notes:write')
    await pia.manage('Choose scopes', pia.row('Diary'))
    await pia.dialog.getByLabel('notes:write').uncheck()
    await pia.button('Save', pia.dialog)
    await pia.button('Save and lock them out', pia.dialog)
    await pia.main.getByText(/^Revoked \(event/).waitFor()
    assert.equal(await scopeOfToken(), 'notes:read')
    await pia.go('/access/scopes/notes:write', 'notes:write')
    await pia.tab('Settings')
    await pia.picture('scope-of-api')
  })

  await t.test('Enter in a list of scopes saves nothing, and the overview names an API that awaits confirmation', async () => {
    await pia.go('/apis/new', 'Add an API')
    await pia.field('Name').fill('tides')
    await pia.button('Add operation')
    await pia.window.evaluate(() => addEventListener('submit', () => (window.isSubmitted = true), true))
    await pia.main.getByRole('combobox', { name: 'Scopes' }).press('Enter')
    assert.equal(await pia.window.evaluate(() => window.isSubmitted), undefined)
    await pia.field('Backend').first().fill('https://tides.example')
    await pia.button('Save')
    await heading(pia.window, 'tides')
    await ada.go('', 'Welcome')
    await ada.main.getByText('The API tides waits for your confirmation').waitFor()
  })

  await t.test('a developer learns how to share an application, and an administrator that its keys outlast her', async () => {
    const [{ application }] = (await admin('GET', '/subscriptions?api=notes')).items
    await bob.go(`/applications/${application}?tab=settings`, 'Diary')
    await bob.main.getByText('ask an administrator to put both of you into a group').waitFor()
    await admin('POST', '/groups', { name: 'globex' })
    await admin('PATCH', `/users/${developer.id}`, { groups: ['globex'] })
    await bob.window.reload()
    await bob.main.getByRole('combobox', { name: 'Shared with groups' }).press('ArrowDown')
    await bob.window.getByRole('option', { name: 'globex' }).click()
    await bob.window.keyboard.press('Escape')
    await bob.button('Save')
    await bob.window.getByText('Saved.').waitFor()
    await ada.go(`/users/${developer.id}`, developer.name)
    await ada.button('Disable')
    await ada.dialog.getByText(/shared applications \(1\) go on working.*Diary/).waitFor()
    await ada.confirm('Cancel')
  })

  await t.test('disabling a user first names the applications that it suspends', async () => {
    await ada.go(`/users/${developer.id}`, developer.name)
    await ada.button('Disable')
    await ada.dialog.getByText(/suspends their applications.*Atlas/).waitFor()
    await ada.confirm('Cancel')
    assert.equal((await admin('GET', `/users/${developer.id}`)).enabled, true)
  })
})
