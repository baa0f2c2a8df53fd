// What all records share: a summary with state and actions, tabs, links and pickers. And the way from a request ID to its refusal.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { address, admin, newUser } from '../lib/keyraft.mjs'
import { heading, isReal, launch, patched, quit } from './browser.mjs'
import { becomes, startGateway } from './gateway.mjs'
import { hands } from './keyboard.mjs'
import { open, recordTabs } from './menu.mjs'
import { signedIn } from './people.mjs'

before(launch)
after(quit)

const post = async (path, form) => (await fetch(`${address}/oauth2/${path}`, { method: 'POST', body: new URLSearchParams(form) })).json()
const devportal = async (path, body) => (await fetch(`${address}/devportal/v1/applications${path}`, {
  method: 'POST', headers: { authorization: `Bearer ${process.env.KEYRAFT_TOKEN}`, 'content-type': 'application/json' }, body: JSON.stringify(body),
})).json()

// newApplication returns an application with a token, and a function that tells whether that is still valid.
async function newApplication(name) {
  const { id } = await devportal('', { name })
  const key = await devportal(`/${id}/keys`, { key_type: 'PRODUCTION', grant_types: ['client_credentials'] })
  const credentials = { client_id: key.consumer_key, client_secret: key.consumer_secret }
  const { access_token: token } = await post('token', { grant_type: 'client_credentials', ...credentials })
  return { id, key, isActive: async () => (await post('introspect', { token, ...credentials })).active }
}

test('records', async (t) => {
  const ada = await signedIn(t, undefined, { allowed: /status of 404/ })
  const { window, main } = ada
  const user = await newUser()
  const shop = await newApplication('Shop')
  const revoke = async () => {
    await ada.button('Revoke')
    await main.getByText(/^Revoked \(event/).waitFor()
  }

  await t.test('each kind opens on a summary without a form to save, and can be disabled and enabled there', async () => {
    const jwks = 'https://corp.example/jwks'
    const kinds = [
      ['apis', 'apis/orders', { name: 'orders' }],
      ['clients', 'clients/till', { client_id: 'till' }],
      ['key-managers', 'key-managers/corp', { name: 'corp', type: 'oidc', issuer: 'https://corp.example', endpoints: { jwks }, registration: false, token_generation: false, out_of_band: false }],
      ['trusted-issuers', 'issuers/ci', { name: 'ci', issuer: 'https://ci.example', jwks_uri: jwks, roles_claim: 'teams' }],
      ['identity-providers', 'identity-providers/provider/staff', { name: 'staff', issuer: 'https://staff.example', client_id: 'us' }],
      ['kerberos-realms', 'kerberos/A.EXAMPLE', { name: 'A.EXAMPLE' }],
      ['user-stores', 'user-stores/DIR', { name: 'DIR', type: 'ldap', urls: ['ldaps://dir.example'], user_base: 'dc=example' }],
      ['scim-sources', 'scim/sources/entra', { name: 'entra' }],
      ['cross-app-rules', 'cross-app/rules/chat', { name: 'chat', client_id: 'till', all_users: true, audience: 'https://chat.example' }],
    ]
    for (const [list, page, body] of kinds) {
      const name = page.split('/').at(-1)
      await admin('POST', `/${list}`, body)
      const read = async () => ({ ...await admin('GET', `/${list}/${name}`), generation: undefined, updated_at: undefined, warnings: undefined })
      const stored = await read()
      await ada.go(`/${page}`, name)
      assert.equal(await main.getByRole('button', { name: 'Save' }).count(), 0, page)
      await ada.button('Disable')
      await ada.confirm('Disable')
      assert.deepEqual(await read(), { ...stored, enabled: false }, page)
      await ada.button('Enable')
      await main.getByText('enabled', { exact: true }).waitFor()
      await ada.tab('Settings')
      const [saved] = await Promise.all([patched(window), ada.button('Save')])
      assert.equal(saved.status(), 200, page)
      assert.deepEqual(await read(), stored, page)
    }
    await admin('DELETE', '/user-stores/DIR') // or it would be asked about every name
  })

  await t.test('a tab has an address, is reached by keyboard, and keeps what was typed', async () => {
    const by = hands(window)
    await ada.go('/clients/till', 'till')
    await by.tab('Settings')
    assert.equal(window.url(), `${address}/portal/clients/till?tab=settings`)
    await ada.field('Name').fill('Till')
    await by.tab('Summary')
    await window.goBack()
    assert.equal(await ada.field('Name').inputValue(), 'Till')
    await ada.button('Save')
    await heading(window, 'Till')
    await window.reload()
    assert.equal(await recordTabs(window).locator('[aria-current]').innerText(), 'Settings')
    await open(window, 'OAuth clients')
    await ada.link('Till')
    await heading(window, 'Till')
  })

  await t.test('every record whose tokens can be revoked leads there', async () => {
    for (const [page, title, label, value] of [
      [`/users/${user.id}`, user.name, 'User name, user ID or subject \\(sub\\)', user.username], ['/clients/till', 'Till', 'Client ID', 'till'],
      [`/applications/${shop.id}/${shop.key.id}`, 'Key of Shop', 'Client ID', shop.key.consumer_key], ['/key-managers/corp', 'corp', 'Key manager', 'corp'],
      [`/applications/${shop.id}`, 'Shop', 'Application', 'Shop'],
    ]) {
      await ada.go(page, title)
      await ada.link('Revoke all tokens')
      await heading(window, 'Revoke tokens')
      await becomes(() => ada.field(label).inputValue(), value)
    }
    await main.getByText('Who is affected').waitFor()
    await revoke()
    assert.equal(await shop.isActive(), false)
  })

  await t.test('an application is revoked by its name, unless another one has that name or ID', async () => {
    const billing = await newApplication('Legacy billing')
    const impostor = await newApplication(billing.id)
    await ada.go('/revoke', 'Revoke tokens')
    await ada.field('Target').selectOption('application')
    const previewOf = (id) => window.waitForRequest((r) => r.url().endsWith('/revocations/preview') && r.postDataJSON().application === id)
    await Promise.all([previewOf(billing.id), ada.field('Application').fill('Legacy billing')])
    await window.getByRole('option', { name: 'Legacy billing' }).waitFor()
    await ada.field('Application').fill(billing.id)
    await window.getByRole('listbox').waitFor({ state: 'detached' }) // the search has found a record with this ID
    await main.getByText('Who is affected').waitFor()
    await revoke()
    assert.deepEqual([await billing.isActive(), await impostor.isActive()], [false, true])

    await ada.field('Application').fill(billing.id.slice(0, 8))
    await window.getByRole('option', { name: impostor.id }).click()
    await main.getByText('Who is affected').waitFor()
    await revoke()
    assert.equal(await impostor.isActive(), false)
  })

  await t.test('an application is disabled and enabled on its page', async () => {
    const paused = await newApplication('Paused')
    await ada.go(`/applications/${paused.id}`, 'Paused')
    await ada.button('Disable')
    await ada.confirm('Disable')
    await main.getByText('This application is disabled').waitFor()
    await ada.button('Enable')
    await main.getByText('This application is disabled').waitFor({ state: 'detached' })
    assert.equal(await paused.isActive(), false)
  })

  await t.test('all tokens of a key manager are revoked only after a question, and no others', async () => {
    const kept = await newApplication('Kept')
    await ada.go('/revoke?all&key_manager=corp', 'Revoke tokens')
    await main.getByText('corp: all tokens.').waitFor()
    await ada.button('Revoke')
    await ada.confirm('Cancel')
    assert.equal(await main.getByText(/^Revoked \(event/).count(), 0)
    await ada.button('Revoke')
    await ada.confirm('Revoke all tokens')
    await main.getByText(/^Revoked \(event/).waitFor()
    assert.equal(await kept.isActive(), true)
  })

  await t.test('a picker completes the last of several scopes, and a role in a mapping', async () => {
    await ada.go('/clients/till?tab=settings', 'Till')
    await ada.field('Scopes').fill('read wri')
    await window.getByRole('option', { name: 'write' }).click()
    assert.equal(await ada.field('Scopes').inputValue(), 'read write')
    await ada.go('/issuers/ci?tab=settings', 'ci')
    await ada.button('Add a mapping')
    await ada.field('External name').fill('builders')
    await ada.field('Role').fill('api-dev')
    await window.getByRole('option', { name: 'api-developer' }).click()
    const saved = window.waitForRequest((r) => r.method() === 'PATCH' && isReal(r))
    await ada.button('Save')
    await ada.confirm('Save anyway') // the first mapping ends the issuer's tokens
    assert.deepEqual((await saved).postDataJSON(), { role_mapping: [{ remote: 'builders', local: 'api-developer' }] })
  })

  await t.test('the search finds the refusal of a node and of a gateway by its request ID', async (t) => {
    const ask = await startGateway(t, (await admin('POST', '/gateways', { name: 'edge' })).credential)
    await becomes(async () => (await ask('no-token', '/orders/7', 'from-a-gateway')).slice(0, 3), '401')
    await becomes(async () => (await admin('GET', '/refusals?request_id=from-a-gateway')).items.length > 0, true)
    const body = new URLSearchParams({ grant_type: 'client_credentials', client_id: 'mistyped' })
    const fromNode = (await fetch(`${address}/oauth2/token`, { method: 'POST', body })).headers.get('x-request-id')
    await ada.go('/clients/till', 'Till') // a form that is being saved would take the focus from the search
    for (const [id, by] of [['from-a-gateway', /^Gateway edge/], [fromNode, /^Node /]]) {
      await window.getByLabel('Search everything').fill(id)
      await window.getByRole('option', { name: id }).click()
      await ada.row(id).getByRole('cell', { name: by }).first().waitFor()
      assert.equal(await ada.field('Request ID').inputValue(), id)
    }
  })
})
