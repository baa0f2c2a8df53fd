// An administrator, an API developer and a partner, with a real Keycloak, a real gateway and a mail server. It is run
// by TestKeycloak, which says by KEYCLOAK_URL and KEYCLOAK_SECRET where Keycloak is.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { after, before, test } from 'node:test'
import { address, admin, newDeveloper, newUser } from '../lib/keyraft.mjs'
import { enter, heading, launch, press, quit } from './browser.mjs'
import { becomes, runGateway } from './gateway.mjs'
import { linkIn, mailWith } from './inbox.mjs'
import { open } from './menu.mjs'
import { signedIn, stranger } from './people.mjs'
import { openOperation, viewerOf } from './published.mjs'

const realm = `${process.env.KEYCLOAK_URL}/realms/keyraft`
const tokenEndpoints = { resident: `${address}/oauth2/token`, corp: `${realm}/protocol/openid-connect/token` }
const document = createRequire(import.meta.url).resolve('@readme/oas-examples/3.1/yaml/train-travel.yaml') // with the scopes read and write
const audience = 'https://trains.example'
const password = 'correct horse battery staple'

before(launch)
after(quit)

// startBackend returns the origin of a server that answers with the path that it was asked for.
async function startBackend(t) {
  const backend = createServer((request, response) => response.end(request.url)).listen(0, '127.0.0.1')
  await once(backend, 'listening')
  t.after(() => backend.close().closeAllConnections())
  return `http://127.0.0.1:${backend.address().port}`
}

async function getToken({ manager, ...credentials }) {
  const body = new URLSearchParams({ grant_type: 'client_credentials', scope: 'read', audience, ...credentials })
  const answer = await fetch(tokenEndpoints[manager], { method: 'POST', body })
  assert.equal(answer.status, 200, await answer.clone().text())
  return { authorization: `Bearer ${(await answer.json()).access_token}` }
}

test('an API developer publishes an API, and a partner signs up and calls it', async (t) => {
  const origin = await startBackend(t)
  const { credential } = await admin('POST', '/gateways', { name: 'edge' })
  const { proxy_listen } = await runGateway(t, credential, '--proxy-listen', '127.0.0.1:0', '--allow-backend', origin)
  const call = async (headers, method = 'GET') => {
    const answer = await fetch(`http://${proxy_listen}/trains/bookings`, { method, headers })
    return answer.ok ? answer.text() : `${answer.status} ${answer.headers.get('X-Keyraft-Reason')}`
  }
  for (const path of ['/clients/demo', '/scopes/read', '/scopes/write']) await admin('DELETE', path) // the examples of --dev
  const ada = await signedIn(t, await newUser({ roles: ['admin'] }))
  const bob = await stranger(t)
  const bobs = { username: 'bob@acme.example', password }
  const keys = {}
  let pia, shop, apiKey
  const step = async (name, walk) => {
    let failed = true
    await t.test(name, async () => { await walk(); failed = false })
    if (failed) for (const [who, person] of Object.entries({ ada, pia, bob })) await person?.picture(`roles-failed-${who}`)
    assert.ok(!failed, 'the later steps need this one')
  }

  await step('the administrator sets up Keycloak, an API developer and sign-up', async () => {
    await open(ada.window, 'Key managers')
    await ada.link('Add a key manager')
    await ada.field('Discovery URL').fill(`${realm}/.well-known/openid-configuration`)
    await ada.field('Product').selectOption('keycloak')
    await ada.button('Load settings')
    await ada.window.getByText('Settings loaded.').waitFor()
    await ada.field('Client secret').fill(process.env.KEYCLOAK_SECRET)
    await ada.field('Client ID').fill('keyraft')
    await ada.field('Name').fill('corp')
    await ada.button('Save')
    await heading(ada.window, 'corp')

    await open(ada.window, 'Users')
    await ada.button('Sign-up')
    await ada.dialog.getByRole('radio', { name: 'Anybody, at once' }).check()
    await ada.button('Save', ada.dialog)
    await ada.dialog.getByText('Strangers can then sign up').waitFor()
    await ada.button('Save anyway', ada.dialog)
    await ada.dialog.first().waitFor({ state: 'detached' })
    await ada.button('New user')
    await ada.field('User name').fill('pia')
    await ada.field('Password').fill(password)
    await ada.field('Must change the password at the first login').uncheck()
    await ada.field('API developer').check()
    await ada.confirm('Create')
    await heading(ada.window, 'pia')
    pia = await signedIn(t, { username: 'pia', password })
  })

  await step('the API developer imports her document, and the administrator confirms it', async () => {
    await open(pia.window, 'APIs')
    await pia.link('Import a document')
    await pia.field('Name').fill('trains')
    await pia.field('Context').fill('/trains')
    const add = async (label, value) => {
      await pia.main.getByRole('combobox', { name: label }).fill(value)
      await pia.window.keyboard.press('Enter')
    }
    await add('Allowed audiences', audience)
    await add('scheme', 'OAuth2=') // the document knows only users' tokens
    await pia.window.locator('input[type=file]').setInputFiles(document)
    await pia.main.getByRole('button', { name: 'Import', exact: true }).waitFor()
    await pia.picture('roles-01-import')
    await pia.button('Import')
    await heading(pia.window, 'trains')
    await pia.tab('Settings')
    await pia.field('Backend').fill(`${origin}/production`)
    await pia.field('Sandbox backend').fill(`${origin}/sandbox`)
    await pia.button('Save')
    await pia.window.getByText('Saved.').waitFor()
    await pia.picture('roles-02-backends')

    await ada.window.goto(pia.window.url())
    await ada.main.getByText(`${origin}/sandbox`).first().waitFor()
    await ada.picture('roles-03-confirm')
    await ada.button('Confirm')
    await ada.main.getByRole('button', { name: 'Confirm', exact: true }).waitFor({ state: 'detached' })
  })

  await step('the administrator opens the API and Keycloak to partners', async () => {
    await admin('PATCH', '/apis/trains', { partners: true })
    await admin('PATCH', '/key-managers/corp?confirm_lockout=true', { permissions: { kind: 'allow', roles: ['developer', 'partner'] } })
  })

  await step('a stranger follows a link to the API, signs up, reads and asks', async () => {
    await bob.window.goto(`${address}/portal/catalogue?api=trains`)
    await bob.window.getByRole('link', { name: 'Create an account' }).waitFor()
    await bob.picture('roles-04-sign-in')
    await press(bob.window, bob.window.getByRole('link', { name: 'Create an account' }))
    await bob.field('E-mail address').fill(bobs.username)
    await bob.picture('roles-05-sign-up')
    await press(bob.window, 'Send link')
    await bob.window.goto(await linkIn(bobs.username, 'account'))
    await bob.field('Your name').fill('Bob Baker')
    await bob.field('Password').fill(password)
    await bob.field('Repeat the password').fill(password)
    await bob.picture('roles-06-new-account')
    await press(bob.window, 'Create the account')
    await press(bob.window, bob.window.getByRole('link', { name: 'Sign in' }))
    await enter(bob.window, bobs)

    await heading(bob.window, 'Train Travel API')
    await openOperation(bob, 'Get available train trips')
    await viewerOf(bob).getByText('The ID of the origin station').first().waitFor()
    await bob.picture('roles-07-catalogue')
    await bob.button('Ask for access')
    await bob.field('Name').fill('Acme Shop')
    await bob.field('Message').fill('We sell rail holidays.')
    await bob.picture('roles-08-ask')
    await bob.confirm('Ask for access')
    await bob.row('Train Travel API').getByText('requested').waitFor()
    shop = bob.window.url()
  })

  await step('the API developer sees who asks, and approves reading', async () => {
    await pia.go('', 'Welcome')
    await pia.link('All requests')
    for (const text of ['Bob Baker', bobs.username, 'We sell rail holidays.']) await pia.row('Acme Shop').getByText(text).waitFor()
    await pia.picture('roles-09-request')
    await pia.button('Review')
    await pia.dialog.getByRole('radio', { name: 'Only the scopes that I choose' }).check()
    await pia.dialog.getByRole('checkbox', { name: 'write' }).uncheck()
    await pia.picture('roles-10-read-only')
    await pia.confirm('Approve')
    await pia.row('Acme Shop').getByText('active').waitFor()
    await mailWith(bobs.username, 'approved')
  })

  await step('keys from both servers read in the sandbox and in production, and cannot write', async () => {
    for (const manager of ['resident', 'corp']) {
      for (const place of ['sandbox', 'production']) {
        await bob.window.goto(shop)
        await bob.button('Get a key for this API')
        await bob.field('Key manager').selectOption(manager)
        await bob.field('Key type').selectOption(place)
        if (place === 'sandbox') await bob.picture(`roles-11-key-${manager}`)
        await bob.button('Get a key', bob.dialog)
        const key = keys[`${manager} ${place}`] = { manager, ...await bob.keepSecret() }
        const token = await getToken(key)
        await becomes(() => call(token), `/${place}/bookings`)
        assert.equal(await call(token, 'POST'), '403 insufficient_scope')
      }
    }
    await bob.window.goto(shop)
    await bob.row('Train Travel API').getByText('active').waitFor()
    await bob.picture('roles-12-application')
    await bob.tab('API keys')
    await bob.button('New API key')
    await bob.picture('roles-13-api-key')
    await bob.button('Create', bob.dialog)
    const shown = bob.dialog.filter({ hasText: 'This value is shown only once.' })
    apiKey = { ApiKey: await shown.locator('pre').first().innerText() }
    await becomes(() => call(apiKey), '/production/bookings')
  })

  // Accounts and groups are not the developers' to manage, so these calls take the admin token.
  await step('the owner leaves, and the calls of his team go on', async () => {
    await admin('POST', '/groups', { name: 'acme' })
    const carls = await newDeveloper({ groups: ['acme'] })
    const [{ id }] = (await admin('GET', `/users?search=${bobs.username}`)).items
    await admin('PATCH', `/users/${id}`, { groups: ['acme'] })
    await bob.window.goto(`${shop.split('?')[0]}?tab=settings`)
    await bob.window.getByRole('combobox', { name: 'Shared with groups' }).press('ArrowDown')
    await bob.window.getByRole('option', { name: 'acme' }).click()
    await bob.window.keyboard.press('Escape')
    await bob.button('Save')
    await bob.window.getByText('Saved.').waitFor()
    await bob.window.goto('about:blank')

    await admin('DELETE', `/users/${id}`)
    await admin('POST', '/revocations?wait=gateways', { client_id: 'demo' }) // after this, the gateway knows of the deletion too
    for (const [name, key] of Object.entries(keys)) assert.equal(await call(await getToken(key)), `/${name.split(' ')[1]}/bookings`, name)
    assert.equal(await call(apiKey), '/production/bookings')
    await mailWith(carls.email, 'Somebody has left')
    const carl = await signedIn(t, carls)
    await carl.window.goto(shop)
    await carl.row('Train Travel API').getByText('active').waitFor()
    await carl.window.getByText('No longer in the team').waitFor()
    await carl.picture('roles-14-team')
  })

  await step('a block stops all of them at once', async () => {
    const credentials = [apiKey, ...await Promise.all(Object.values(keys).map(getToken))]
    await pia.manage('Block')
    await pia.dialog.getByRole('button', { name: 'Block' }).waitFor()
    await pia.picture('roles-15-block')
    await pia.confirm('Block')
    await pia.window.getByText('Every gateway has confirmed.').waitFor()
    for (const headers of credentials) assert.match(await call(headers), /^(403 subscription_blocked|401 revoked)$/)
    await pia.picture('roles-16-blocked')
  })
})
