// The guide's web login, native login and revocation, with Chromium and openid-client. Each test goes on from the one before.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { after, before, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { decodeJwt } from 'jose'
import * as oidc from 'openid-client'
import { Secret, TOTP } from 'otpauth'
import { type Browser, chromium, type Page } from 'playwright-core'
import { waitFor } from '../mcp/programs.mjs'
import * as site from './site.ts'

type Tokens = oidc.TokenEndpointResponse & oidc.TokenEndpointResponseHelpers

const jwtBearer = 'urn:ietf:params:oauth:grant-type:jwt-bearer'
const appServer = createServer((_, response) => response.end('Back at the app'))
const shownPages: string[] = []
const held: Record<string, Tokens> = {} // the latest tokens of each tab and of the phone

let password: string
let browser: Browser
let firstTab: Page
let web: oidc.Configuration
let phone: oidc.Configuration
let askGateway: (token: string) => Promise<string>

before(async () => {
  await site.configureProxy(site.balanceTo(site.nodeList))
  password = await site.setUp()
  askGateway = await site.startGateway()
  web = await site.discover('web', await site.readSecret('web'))
  phone = await site.discover('phone')

  await once(appServer.listen(Number(new URL(site.app).port), '127.0.0.1'), 'listening')
  browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium', args: ['--disable-gpu'] })
  firstTab = await openWindow()
})

after(async () => {
  await browser?.close()
  appServer.close()
  await site.stopAll()
})

async function openWindow(): Promise<Page> {
  const context = await browser.newContext({ ignoreHTTPSErrors: true })
  context.setDefaultTimeout(120_000)
  context.on('response', (response) => {
    const isRedirect = Math.floor(response.status() / 100) === 3
    if (response.request().isNavigationRequest() && !isRedirect) shownPages.push(response.url())
  })
  return context.newPage()
}

// signIn does what the web app does. If the tab is to show a screen, atScreen fills it in.
async function signIn(tab: Page, parameters: Record<string, string>, atScreen?: (tab: Page) => Promise<void>): Promise<Tokens> {
  const [pkceCodeVerifier, expectedState] = [oidc.randomPKCECodeVerifier(), oidc.randomState()]
  const pkce = { code_challenge: await oidc.calculatePKCECodeChallenge(pkceCodeVerifier), code_challenge_method: 'S256' }
  const request = { redirect_uri: `${site.app}/callback`, scope: site.scope, state: expectedState, ...pkce, ...parameters }
  await tab.goto(oidc.buildAuthorizationUrl(web, request).href)
  await atScreen?.(tab)
  assert.ok(tab.url().startsWith(site.app), `the tab shows ${tab.url()}: ${await tab.innerText('body')}`)
  return oidc.authorizationCodeGrant(web, new URL(tab.url()), { pkceCodeVerifier, expectedState })
}

async function enter(tab: Page, fields: Record<string, string>): Promise<void> {
  assert.equal(await tab.getByRole('heading').innerText(), 'Sign in to Acme')
  for (const [label, value] of Object.entries(fields)) await tab.getByLabel(label).fill(value)
  await Promise.all([tab.waitForEvent('load'), tab.getByRole('button', { name: 'Sign in' }).click()])
}

async function postFromPhone(fields: Record<string, string>): Promise<Record<string, string>> {
  const answer = await fetch(`${site.login}/native/sign-in`, { method: 'POST', body: new URLSearchParams(fields) })
  return (await answer.json()) as Record<string, string>
}

function claimsOf({ access_token }: { access_token: string }): object {
  const { sub, tier, org } = decodeJwt(access_token)
  return { sub, tier, org }
}

async function refresh(name: string): Promise<Tokens> {
  held[name] = await oidc.refreshTokenGrant(name === 'phone' ? phone : web, held[name].refresh_token!)
  return held[name]
}

test('a newcomer needs at most five commands for both logins', () => {
  assert.ok(site.block('identity-provider create').match(/^keyraft /gm)!.length <= 5)
})

test("the web app gets tokens with the company's subject, tier and organisation", async () => {
  held.south = await signIn(firstTab, { org: 'south', login_hint: 'alice' }, async (tab) => {
    await enter(tab, { Password: 'not her password' })
    assert.match(await tab.getByRole('alert').innerText(), /is wrong/)
    await enter(tab, { Password: password })
  })

  assert.deepEqual(claimsOf(held.south), JSON.parse(site.block('"tier": "gold"')))
  assert.equal(held.south.claims()?.sub, '84211')
  assert.equal(await askGateway(held.south.access_token), 'passes')
})

test('she switches the organisation in one tab, and the other keeps its own', async () => {
  held.north = await signIn(await firstTab.context().newPage(), { org: 'north' })

  assert.deepEqual(claimsOf(held.north), { sub: '84211', tier: 'gold', org: 'north' })
  assert.deepEqual(claimsOf(await refresh('south')), { sub: '84211', tier: 'gold', org: 'south' })
  assert.deepEqual(claimsOf(await refresh('north')), { sub: '84211', tier: 'gold', org: 'north' })
})

test('the native app gets the same account, with ID and refresh tokens', async () => {
  site.env.PASSWORD = password
  const byHand = JSON.parse(await site.run(site.block('/native/sign-in')))
  assert.deepEqual(claimsOf(byHand), { sub: '84211', tier: 'gold', org: 'north' })

  const { assertion } = await postFromPhone({ username: 'alice', password, org: 'south' })
  held.phone = await oidc.genericGrantRequest(phone, jwtBearer, { assertion, scope: site.scope })
  assert.equal(held.phone.claims()?.sub, '84211')
  assert.deepEqual(claimsOf(await refresh('phone')), { sub: '84211', tier: 'gold', org: 'south' })
  assert.equal(await askGateway(held.phone.access_token), 'passes')
})

test("an assertion for the phone's DPoP key works only with that key", async () => {
  const DPoP = oidc.getDPoPHandle(phone, await oidc.randomDPoPKeyPair())
  const { assertion } = await postFromPhone({ username: 'alice', password, dpop_jkt: await DPoP.calculateThumbprint() })

  await assert.rejects(oidc.genericGrantRequest(phone, jwtBearer, { assertion, scope: site.scope }), { error: 'invalid_grant' })
  assert.equal((await oidc.genericGrantRequest(phone, jwtBearer, { assertion, scope: site.scope }, { DPoP })).token_type, 'dpop')
})

test('the first refresh after recheck_after shows a lowered tier', async () => {
  await site.run(site.block('--recheck-after').replace('5m', '1s'))
  await site.changeUsers(([alice]) => (alice.tier = 'basic'))
  await sleep(2100) // recheck_after must have passed, in whole seconds

  // A refresh waits only a second for the provider, and on a busy machine gets a short token with the claims that it had.
  let tokens = await refresh('south')
  while (tokens.expires_in! <= 300) tokens = await refresh('south')
  assert.deepEqual(claimsOf(tokens), { sub: '84211', tier: 'basic', org: 'south' })
})

test('the app gets the error when the company refuses a login', async () => {
  await assert.rejects(signIn(firstTab, { org: 'west' }), { error: 'access_denied' })

  await site.changeUsers(([alice]) => (alice.blocked = true))
  const typePassword = (tab: Page) => enter(tab, { Name: 'alice', Password: password })
  await assert.rejects(signIn(await openWindow(), {}, typePassword), { error: 'access_denied' })
  assert.equal((await postFromPhone({ username: 'alice', password })).error, 'access_denied')
  await site.changeUsers(([alice]) => (alice.blocked = false))
})

test("the company's second factor counts, and a code works once", async () => {
  const totp = new TOTP({ secret: new Secret() })
  await site.changeUsers((users) => users.push({ ...users[0], sub: '84212', username: 'bob', totp: totp.secret.base32 }))
  assert.equal(held.south.claims()?.acr, 'urn:keyraft:acr:1fa')

  let code = ''
  const tokens = await signIn(await openWindow(), { acr_values: 'urn:keyraft:acr:2fa' }, async (tab) => {
    await enter(tab, { Name: 'bob', Password: password })
    assert.match(await tab.getByRole('alert').innerText(), /with the code/)
    code = totp.generate()
    await enter(tab, { Password: password, Code: code })
  })
  assert.equal(tokens.claims()?.acr, 'urn:keyraft:acr:2fa')
  assert.equal((await postFromPhone({ username: 'bob', password, code })).error, 'wrong_credentials')

  const { assertion } = await postFromPhone({ username: 'bob', password, code: totp.generate({ timestamp: Date.now() + 30_000 }) })
  assert.equal((await oidc.genericGrantRequest(phone, jwtBearer, { assertion, scope: site.scope })).claims()?.acr, 'urn:keyraft:acr:2fa')
})

test('the login service stops a guesser', async () => {
  const guess = async () => (await postFromPhone({ username: 'nobody', password: 'guess' })).error
  const answers = await Promise.all(Array.from({ length: 12 }, guess))
  assert.equal(answers.filter((error) => error === 'too_many_attempts').length, 2)
})

test("nobody has seen a page of Keyraft's", () => {
  assert.deepEqual(new Set(shownPages.map((url) => new URL(url).origin)), new Set([site.login, site.app]))
})

test("after the fraud system's receipt, no token of either app passes, nor one that was exchanged", async () => {
  await site.run(`keyraft client create --id shop --grant urn:ietf:params:oauth:grant-type:token-exchange --scope orders:read \
    --set 'token_exchange_subjects=["${site.issuer}"]' --set skip_consent=true --secret-out data/shop.secret`)
  const shop = await site.discover('shop', await site.readSecret('shop'))
  const accessTokens: string[] = []
  for (const name of ['south', 'north', 'phone']) {
    const { access_token } = await refresh(name)
    const subject = { subject_token: access_token, subject_token_type: 'urn:ietf:params:oauth:token-type:access_token' }
    const exchanged = await oidc.genericGrantRequest(shop, 'urn:ietf:params:oauth:grant-type:token-exchange', subject)
    accessTokens.push(access_token, exchanged.access_token)
  }
  await site.run(site.block('--id fraud'))
  for (const token of accessTokens) await waitFor(async () => (await askGateway(token)) === 'passes', () => 'the gateway refuses a token')

  await site.revokeAsFraudSystem('84211')

  for (const token of accessTokens) assert.equal(await askGateway(token), 'revoked')
  for (const name of ['south', 'north', 'phone']) await assert.rejects(refresh(name), { error: 'invalid_grant' })
})

test("signing out of the app ends the company's session too", async () => {
  const tab = await openWindow()
  const { id_token } = await signIn(tab, {}, () => enter(tab, { Name: 'alice', Password: password }))
  await site.run(`keyraft client update web --set 'post_logout_redirect_uris=["${site.app}/bye"]'`)

  await tab.goto(oidc.buildEndSessionUrl(web, { id_token_hint: id_token!, post_logout_redirect_uri: `${site.app}/bye` }).href)
  await tab.getByRole('heading', { name: 'Sign out of Acme?' }).waitFor()
  await tab.getByRole('button', { name: 'Sign out' }).click()
  await tab.waitForURL(`${site.app}/bye`)

  await assert.rejects(signIn(tab, { prompt: 'none' }), { error: 'login_required' })
})
