// Every setting of a key manager in the portal, and a global key manager as its operator and another tenant see it.

import assert from 'node:assert/strict'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { after, before, test } from 'node:test'
import { address, admin } from '../lib/keyraft.mjs'
import { heading, launch, quit, visit } from './browser.mjs'
import { tab } from './menu.mjs'

before(launch)
after(quit)

test('key managers', async (t) => {
  const window = await visit(t, { allowed: /status of 40[04]/ })
  const field = (label) => window.locator('input, select, textarea').filter({ visible: true }).and(window.getByLabel(new RegExp(`^${label}( \\*)?$`))).last()
  const button = (name) => window.getByRole('button', { name, exact: true })
  const signIn = async (path) => {
    await window.context().clearCookies()
    await window.goto(address + path)
    await field('Admin token').fill(process.env.KEYRAFT_TOKEN)
    await button('Use an admin token').click()
  }
  const save = async () => {
    await button('Save').click()
    await window.getByText('Saved.').waitFor()
  }
  const describe = async (issuer) => {
    await window.locator('summary', { hasText: 'More settings' }).click()
    await field('Issuer').fill(issuer)
    for (const offer of ['Create clients automatically', 'Get test tokens', 'Use existing clients']) await field(offer).uncheck()
  }

  await t.test('an operator adds a global one', async () => {
    const pem = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ type: 'spki', format: 'pem' })
    await signIn('/portal/key-managers/new')
    await describe('https://corp.example')
    await field('Name').fill('corp')
    await window.getByLabel('Global: available to all tenants').check({ force: true })
    await field('Other public key').fill(pem)
    await field('Further issuers').fill('https://old.corp.example')
    await field('Its tokens are').selectOption('both')
    await field('Audience required for an exchange').fill('keyraft')
    await window.getByLabel('Its JWTs have no issuer').check()
    await field('Introspection endpoint').fill('ftp://corp.example')
    await button('Save').click()
    await button('Make it global').click()
    await field('Introspection endpoint').and(window.locator('[aria-invalid=true]')).waitFor()
    await field('Introspection endpoint').fill('https://corp.example/introspect')
    await button('Save').click()
    await button('Make it global').click()
    await heading(window, 'corp')
    const { global, certificates, further_issuers, token_type, alias, jwts_without_iss } = await admin('GET', '/key-managers/corp')
    assert.deepEqual({ global, certificates, further_issuers, token_type, alias, jwts_without_iss }, {
      global: true, certificates: { kind: 'pem', value: pem }, further_issuers: ['https://old.corp.example'], token_type: 'both',
      alias: 'keyraft', jwts_without_iss: true,
    })
  })

  await t.test('its logout tokens are accepted', async () => {
    await window.goto(`${address}/portal/key-managers/corp?tab=signals`)
    await field('Accept logout tokens for').fill('shop')
    await window.keyboard.press('Enter')
    await button('Apply').click()
    await window.getByText('Saved.').waitFor()
    assert.deepEqual((await admin('GET', '/key-managers/corp')).signals.logout_audiences, ['shop'])
  })

  await t.test('saving an untouched form changes nothing', async () => {
    const stored = await admin('PATCH', '/key-managers/corp', {
      connection: { client_id: 'us', client_secret: 'our secret' },
      token_handling: [{ order: 4, kind: 'reference', value: 'one_' }, { order: 9, kind: 'reference', value: 'two_' }],
    })
    for (const part of ['connection', 'tokens', 'developers', 'settings']) {
      await window.goto(`${address}/portal/key-managers/corp?tab=${part}`)
      await save()
      assert.deepEqual(await admin('GET', '/key-managers/corp'), stored, part)
    }
  })

  await t.test('saving keeps what somebody else has changed meanwhile', async () => {
    await window.goto(`${address}/portal/key-managers/corp?tab=settings`)
    await field('Description').fill('Ours')
    const stored = await admin('PATCH', '/key-managers/corp', { alias: 'theirs', grant_types: ['client_credentials'] })
    await save()
    assert.deepEqual(await admin('GET', '/key-managers/corp'), { ...stored, description: 'Ours' })
  })

  await t.test('a limit for developers is set and removed', async () => {
    await window.goto(`${address}/portal/key-managers/resident?tab=developers`)
    await button('Add a limit').click()
    await field('Limit').fill('30')
    await save()
    assert.deepEqual(Object.values((await admin('GET', '/key-managers/resident')).constraints), [{ kind: 'max', values: ['1800'] }])
    await window.reload()
    await button('Remove row 1').click()
    await save()
    assert.equal((await admin('GET', '/key-managers/resident')).constraints, undefined)
  })

  await t.test('endpoints are loaded again', async () => {
    await window.goto(`${address}/portal/key-managers/corp?tab=connection`)
    await field('Discovery URL').fill(`${address}/.well-known/openid-configuration`)
    await button('Reload endpoints').click()
    await field('Token endpoint').and(window.locator(`[value="${address}/oauth2/token"]`)).waitFor()
  })

  await t.test('scopes are compared with those at the key manager, and copied there', async (t) => {
    const scopes = []
    const wso2 = createServer(async (request, response) => {
      const body = await text(request)
      if (request.method === 'PUT') scopes.push({ name: JSON.parse(body).displayName })
      response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(scopes))
    })
    await new Promise((done) => wso2.listen(0, '127.0.0.1', done))
    t.after(() => wso2.close().closeAllConnections())
    const issuer = `http://127.0.0.1:${wso2.address().port}`
    const endpoints = { token: `${issuer}/token`, jwks: `${issuer}/jwks`, register: `${issuer}/keymanager-operations/dcr/register` }
    await admin('POST', '/key-managers', { name: 'wso2', type: 'wso2is', issuer, endpoints, connection: { Username: 'us', Password: 'ours' } })
    await window.goto(`${address}/portal/key-managers/wso2?tab=comparison`)
    await button('Show scopes').click()
    await window.getByRole('row', { name: 'write missing' }).waitFor()
    await button('Copy scopes there').click()
    await window.getByRole('row', { name: 'write present' }).waitFor()
  })

  await t.test('another tenant cannot change the global one', async () => {
    await admin('POST', '/tenants', { id: 'guest' })
    await signIn('/t/guest/portal/key-managers/corp')
    await tab(window, 'Tokens')
    assert.ok(await field('Issuer').isDisabled())
    assert.equal(await button('Save').or(button('Delete')).or(button('Disable')).count(), 0)
  })
})

// renewingServer registers clients, gives them opaque tokens, and replaces a secret on each update. While `down` is set, it takes no update.
const renewingServer = async (t) => {
  const state = { clients: new Map(), tokens: new Map(), down: false }
  const server = createServer(async (request, response) => {
    const body = await text(request)
    const send = (status, answer) => response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(answer))
    const [, path, id = randomUUID()] = request.url.split('/')
    const [caller, secret] = atob(request.headers.authorization?.match(/^Basic (.*)/)?.[1] ?? '').split(':')
    const form = new URLSearchParams(body)
    if (path === '.well-known') return send(200, { issuer, authorization_endpoint: `${issuer}/authorize/`, jwks_uri: `${issuer}/.well-known/jwks`, token_endpoint: `${issuer}/token`, introspection_endpoint: `${issuer}/introspect`, registration_endpoint: `${issuer}/register` })
    if (path === 'authorize') {
      const asked = new URL(request.url, issuer).searchParams
      return response.writeHead(302, { location: `${asked.get('redirect_uri')}?code=1&state=${asked.get('state')}` }).end()
    }
    if (path === 'register') {
      if (state.down) return send(429, {})
      if (request.method === 'DELETE') return send(200, state.clients.delete(id))
      if (request.method !== 'GET') state.clients.set(id, { ...JSON.parse(body), client_id: id, client_secret: randomUUID(), registration_client_uri: `${issuer}/register/${id}` })
      return send(state.clients.has(id) ? 200 : 401, state.clients.get(id) ?? {})
    }
    if (caller && state.clients.get(caller)?.client_secret !== secret) return send(401, { error: 'invalid_client' })
    if (path === 'introspect') return send(200, state.tokens.get(form.get('token')) ?? { active: false })
    const access_token = randomUUID()
    state.tokens.set(access_token, { active: true, client_id: caller, token_type: 'Bearer', ...(form.has('code') && { sub: 'ann', auth_time: 1 }) })
    send(200, { access_token, token_type: 'Bearer' })
  })
  await new Promise((done) => server.listen(0, '127.0.0.1', done))
  t.after(() => server.close().closeAllConnections())
  const issuer = `http://127.0.0.1:${server.address().port}`
  return Object.assign(state, { issuer })
}

test('the check is offered for a new key manager, and a secret that its server changes is shown', async (t) => {
  const other = await renewingServer(t)
  const window = await visit(t, { allowed: /status of (400|404|503)/ }) // 503 while the server is down
  const button = (name) => window.getByRole('button', { name, exact: true })
  await window.goto(`${address}/portal/key-managers/new?name=renewing`)
  await window.getByLabel('Admin token').fill(process.env.KEYRAFT_TOKEN)
  await button('Use an admin token').click()
  await window.locator('input[type=url]').fill(other.issuer)
  await button('Load settings').click()
  await window.getByText('Settings loaded.').waitFor()
  await button('Save').click()
  await window.getByText('Run the check to see').waitFor()
  await button('Run check').click()
  await window.getByRole('row', { name: /^gateway No/i }).waitFor()
  await window.getByText('This key manager needs other settings').waitFor()
  await window.getByRole('row', { name: /^rotation (Yes|Limitation)/ }).waitFor()
  await button('Use these settings').click()
  await window.getByText('Saved.').waitFor()
  await button('Run check').click()
  await window.getByRole('row', { name: /^gateway Yes/i }).waitFor()
  await button('Check with a user').click()
  await window.getByRole('link', { name: 'Sign in at that server' }).click()
  await window.getByRole('row', { name: /^user_token Yes/i }).waitFor()
  assert.equal(other.clients.size, 0)

  const post = async (path, body) => (await fetch(`${address}/devportal/v1/applications${path}`, { method: 'POST', headers: { authorization: `Bearer ${process.env.KEYRAFT_TOKEN}`, 'content-type': 'application/json' }, body: JSON.stringify(body) })).json()
  const app = await post('', { name: 'Renewed' })
  const key = await post(`/${app.id}/keys`, { key_manager: 'renewing', key_type: 'PRODUCTION', grant_types: ['client_credentials'] })
  const showsSecret = async () => {
    await window.getByRole('dialog').waitFor()
    await window.getByRole('dialog').getByText(other.clients.get(key.consumer_key).client_secret, { exact: true }).waitFor()
    await window.getByRole('dialog').getByRole('button', { name: 'Close' }).last().click()
  }
  await window.goto(`${address}/portal/applications/${app.id}/${key.id}?tab=settings`)
  await button('Save').click()
  await showsSecret()
  other.down = true
  await button('Save').click()
  await window.getByRole('alert').getByText('so repeat it').waitFor()
  other.down = false
  await button('Save').click()
  await showsSecret()
})
