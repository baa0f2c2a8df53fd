// Every example beside a key or a client runs as it is copied, and prints a token that passes at a gateway.

import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { after, before, test } from 'node:test'
import { address, admin, newClient, newUser, redirect, settings, signIn, registerScopes } from '../lib/keyraft.mjs'
import { heading, launch, quit, visit } from './browser.mjs'
import { becomes, runGateway } from './gateway.mjs'
import { clipboard, copy, paste, tokensIn } from './terminal.mjs'

const device = 'urn:ietf:params:oauth:grant-type:device_code'
const exchange = 'urn:ietf:params:oauth:grant-type:token-exchange'
const hostile = "it's$(false)`x`&$y" // a valid scope, which a shell must not interpret

let user
before(async () => {
  await launch()
  user = await newUser()
  await settings({ grant_types: ['client_credentials', 'authorization_code', 'refresh_token', 'password', device, exchange] })
  await registerScopes('read')
  for (const api of [
    { name: 'orders', audience: ['https://orders.example'], operations: [{ path: '/*', scopes: ['read'] }] },
    { name: 'stock', audience: ['https://stock.example'] },
    { name: 'wiki' },
  ]) await admin('POST', '/apis', api)
})
after(quit)

const apis = ['orders', 'stock', 'wiki']
const subscribe = (who) => Promise.all(apis.map((api) => admin('POST', '/subscriptions', { api, state: 'active', ...who })))

// startChecker starts a gateway, and returns a function that waits until it accepts a token at each of the named APIs.
async function startChecker(t) {
  const { credential } = await admin('POST', '/gateways', { name: `edge-${crypto.randomUUID().slice(0, 8)}` })
  const { listen } = await runGateway(t, credential)
  const ask = async (token, api) => {
    const answer = await fetch(`http://${listen}/validate`, { headers: { authorization: `Bearer ${token}`, 'X-Keyraft-Api': api, 'X-Forwarded-Method': 'GET', 'X-Forwarded-Uri': '/1' } })
    return `${api} ${answer.headers.get('X-Keyraft-Reason') ?? answer.status}`
  }
  return (token, names) => Promise.all(names.map((api) => becomes(() => ask(token, api), `${api} 204`)))
}

const post = async (path, body, headers) => {
  const answer = await fetch(address + path, { method: 'POST', headers, body })
  assert.ok(answer.ok, await answer.clone().text())
  return answer.json()
}
const devportal = (path, body) => post(`/devportal/v1/applications${path}`, JSON.stringify(body), { authorization: `Bearer ${process.env.KEYRAFT_TOKEN}`, 'content-type': 'application/json' })

async function open(t, page) {
  const window = await visit(t, clipboard)
  await window.goto(`${address}/portal${page}`)
  await window.getByLabel('Admin token', { exact: true }).fill(process.env.KEYRAFT_TOKEN)
  await window.getByRole('button', { name: 'Use an admin token' }).click()
  return window
}

// copyAll copies the examples of a page: of every grant and tool, or of the tools in `only`.
async function copyAll(window, only) {
  const section = window.locator('section', { has: window.getByRole('heading', { name: 'Try it' }) })
  await section.getByRole('tab').first().waitFor()
  const grants = await section.locator('option').evaluateAll((all) => all.map((o) => o.value))
  const examples = []
  for (const grant of grants.length ? grants : ['']) {
    if (grant) await section.getByLabel('Example for').selectOption(grant)
    for (const tool of (await section.getByRole('tab').allInnerTexts()).filter((name) => only?.includes(name) ?? true)) {
      await section.getByRole('tab', { name: tool }).dispatchEvent('click') // a real click waits for two frames
      const button = section.getByRole('button', { name: `Copy: ${tool}` })
      const code = await copy(button, () => button.dispatchEvent('click'))
      const hints = await section.getByRole('tabpanel').innerText()
      examples.push({ grant, tool, code, variables: /variables: (.*)/.exec(hints)?.[1].split(' ') ?? [], run: /then run: (?:npm install .* && )?(.*)/.exec(hints)?.[1] })
    }
  }
  return examples
}

// runAll runs examples as their hints say. It sets only the variables that the hints name. check gets each token and its grant.
const runAll = (t, examples, values, check) => Promise.all(examples.map(({ grant, tool, code, variables, run }) => t.test(`${grant} ${tool}`, async (t) => {
  if (tool === 'k6' && !process.env.KEYRAFT_TEST_K6) return t.skip('runs with: .ci/run k6')
  const env = {}
  for (const name of variables) env[name] = await values[name]()
  const program = run ? paste(t, run, { env, files: { [run.split(' ').at(-1)]: code } }) : paste(t, code, { env })
  if (grant === 'authorization_code') program.type(await signIn((await program.prints(/(http\S+)\n/))[1], user))
  if (grant === 'device_code') {
    const [, userCode] = await program.prints(/(?:"user_code":"|enter the code )([A-Z-]+)["\n]/)
    await signIn(`${address}/oauth2/device?user_code=${userCode}`, user)
    program.type('')
  }
  const { scope, access_token: token } = tokensIn(await program.output)
  if (grant === 'client_credentials' && tool !== 'k6') assert.deepEqual(scope.split(' ').sort(), [hostile, 'read'])
  await check(token, grant)
})))

test('a key has its issuer, its endpoints, and examples for each of its grants', { concurrency: 4 }, async (t) => {
  await registerScopes(hostile)
  const { id } = await devportal('', { name: `Examples ${Date.now()}` })
  const key = await devportal(`/${id}/keys`, {
    key_type: 'PRODUCTION', grant_types: ['client_credentials', 'authorization_code', 'refresh_token', 'password', device, exchange], redirect_uris: [redirect], scopes: ['openid', 'read', hostile],
  })
  await subscribe({ application: id })
  const passes = await startChecker(t)
  const window = await open(t, `/applications/${id}/${key.id}?tab=examples`)
  const addresses = window.locator('section', { has: window.getByRole('heading', { name: 'Issuer and endpoints' }) })
  await addresses.waitFor()
  const metadata = await (await fetch(`${address}/.well-known/openid-configuration`)).json()
  const shown = await addresses.locator('pre').allInnerTexts()
  for (const name of ['issuer', 'token_endpoint', 'authorization_endpoint', 'jwks_uri']) assert.ok(shown.includes(metadata[name]), name)

  const examples = await copyAll(window)
  assert.equal(examples.length, 23)
  assert.doesNotMatch(examples.find((e) => e.tool === 'openid-client').code, /ClientSecret/, 'a key needs no setting in openid-client')
  const login = () => post('/oauth2/token', new URLSearchParams({ grant_type: 'password', username: user.username, password: user.password, scope: 'read', client_id: key.consumer_key, client_secret: key.consumer_secret }))
  await runAll(t, examples.sort((a, b) => (b.grant === 'device_code') - (a.grant === 'device_code')), { // a device waits five seconds
    CLIENT_SECRET: () => key.consumer_secret, LOGIN_NAME: () => user.username, LOGIN_PASSWORD: () => user.password,
    REFRESH_TOKEN: async () => (await login()).refresh_token, SUBJECT_TOKEN: async () => (await login()).access_token,
  }, (token, grant) => passes(token, grant === 'client_credentials' ? apis : ['orders', 'wiki'])) // a login names its scopes
})

test('the command beside a new secret, and those in the help of the command line, get a token that passes', async (t) => {
  const passes = await startChecker(t)
  await admin('POST', '/apis', { name: 'news', subscription: 'open', audience: ['https://news.example'] })
  const { id } = await devportal('', { name: `Reader ${Date.now()}`, default_audience: 'https://orders.example' })
  await subscribe({ application: id })
  const window = await open(t, `/applications/${id}?api=news&type=PRODUCTION`)
  await window.getByRole('dialog').getByRole('button', { name: 'Get a key', exact: true }).click()
  const first = await copy(window.getByRole('button', { name: 'Copy: Get a token now' }))
  await passes(tokensIn(await paste(t, first).output).access_token, [...apis, 'news'])

  const env = { KEYRAFT_ADDR: address }
  const [bySecret, byKey, forUser, ...others] = (await paste(t, 'keyraft token issue --help').output).match(/^ .*keyraft token issue --client-id.*$/gm)
  assert.deepEqual(others, [])
  const client = await admin('POST', '/clients', { client_id: 'orders' })
  await subscribe({ client_id: 'orders' })
  const printed = await paste(t, `${bySecret}\necho "token $TOKEN"`, { env, files: { 'orders.secret': client.client_secret } }).output
  await passes(/^token (.+)$/m.exec(printed)[1], ['orders'])

  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  await admin('PATCH', '/clients/orders', { token_endpoint_auth_method: 'private_key_jwt', jwks: { keys: [{ ...publicKey.export({ format: 'jwk' }), kid: 'k1' }] } })
  const files = { 'orders.pem': privateKey.export({ type: 'pkcs8', format: 'pem' }) }
  await passes(tokensIn(await paste(t, byKey, { env, files }).output).access_token, apis)

  await admin('POST', '/users', { username: 'alice' })
  await admin('POST', '/clients', { client_id: 'web', grant_types: ['authorization_code'], redirect_uris: ['https://web.example/cb'], scope: 'read' })
  await subscribe({ client_id: 'web' })
  const issued = await paste(t, `TOKEN=$(${forUser} --scope read)\necho "token $TOKEN"`, { env: { ...env, KEYRAFT_TOKEN: process.env.KEYRAFT_TOKEN } }).output
  await passes(/^token (.+)$/m.exec(issued)[1], ['orders'])
})

test('examples authenticate as the client is registered', { concurrency: 4 }, async (t) => {
  const service = { grant_types: ['client_credentials'], redirect_uris: undefined, response_types: undefined, scope: 'read' }
  const passes = await startChecker(t)
  const window = await open(t, '/clients')
  await window.getByRole('button', { name: 'New client' }).click()
  await window.getByRole('button', { name: 'Create' }).click()
  tokensIn(await paste(t, await copy(window.getByRole('button', { name: 'Copy: Get a token now' }))).output)
  const [id] = await window.getByRole('dialog').locator('pre').allInnerTexts()
  assert.equal((await admin('GET', `/clients/${id}`)).client_secret_post_allowed, true) // the default of openid-client

  for (const [members, only] of [
    [{ ...service, token_endpoint_auth_method: 'client_secret_basic' }, ['openid-client']],
    [{ ...service, token_endpoint_auth_method: 'client_secret_post' }, ['curl', 'JavaScript', 'openid-client', 'Python']],
    [{ grant_types: ['authorization_code'], scope: 'openid', token_endpoint_auth_method: 'none' }],
  ]) {
    const client = await newClient({ ...members, client_name: members.token_endpoint_auth_method })
    await subscribe({ client_id: client.client_id })
    await window.goto(`${address}/portal/clients/${client.client_id}?tab=examples`)
    await heading(window, client.client_name)
    const examples = (await copyAll(window, only)).map((e) => ({ ...e, grant: client.client_secret ? client.client_name : 'authorization_code' }))
    assert.equal(examples.length, only?.length ?? 3)
    await runAll(t, examples, { CLIENT_SECRET: () => client.client_secret }, (token) => passes(token, client.client_secret ? apis : ['wiki']))
  }
})
