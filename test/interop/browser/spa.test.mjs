// A single-page application with oidc-client-ts. All calls to the server come from the
// page's script at another origin, so the browser applies CORS and the pages' policies.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, before, test } from 'node:test'
import { address, admin, newClient, newUser } from '../lib/keyraft.mjs'
import { listen, page, startFrontEnd } from './app.mjs'
import { enter, heading, launch, press, quit, visit } from './browser.mjs'

const library = readFileSync(new URL('node_modules/oidc-client-ts/dist/browser/oidc-client-ts.min.js', import.meta.url))
const { KEYRAFT_TEST_CERT: cert, KEYRAFT_TEST_KEY: key } = process.env

before(launch)
after(quit)

const closeAfter = (t, server) => t.after(() => new Promise((resolve) => { server.close(resolve); server.closeAllConnections() }))

// serveApp serves the application for a client, and returns its origin. Each page has the
// library's UserManager as the global "users".
async function serveApp(t, clientID, settings = {}) {
  const scripts = {
    '/': '',
    '/callback': 'users.signinCallback().then((user) => { if (user) document.querySelector("h1").textContent = "Signed in" })',
    '/bye': 'users.signoutCallback()',
  }
  const server = await listen(async (request, response) => {
    const { pathname } = new URL(request.url, 'http://localhost')
    if (pathname === '/library.js') return response.writeHead(200, { 'content-type': 'text/javascript' }).end(library)
    response.writeHead(200, { 'content-type': 'text/html; charset=utf-8' }).end(page(`Page ${pathname}`, `
      <script src="/library.js"></script>
      <script>
        var users = new oidc.UserManager({
          authority: ${JSON.stringify(address)}, client_id: ${JSON.stringify(clientID)}, scope: 'openid profile',
          loadUserInfo: !sessionStorage.dpop, // the library sends no DPoP proof to userinfo
          redirect_uri: origin + '/callback', post_logout_redirect_uri: origin + '/bye', automaticSilentRenew: false,
          dpop: sessionStorage.dpop ? { bind_authorization_code: true, store: new oidc.IndexedDbDPoPStore() } : undefined,
          ...${JSON.stringify(settings)},
        })
        ${scripts[pathname] ?? ''}
      </script>`))
  })
  closeAfter(t, server)
  return `http://localhost:${server.address().port}`
}

// startApp registers a public client and serves its application.
async function startApp(t) {
  const id = `spa-${crypto.randomUUID()}`
  const url = await serveApp(t, id)
  await newClient({ client_id: id, token_endpoint_auth_method: 'none', redirect_uris: [`${url}/callback`], post_logout_redirect_uris: [`${url}/bye`] })
  return { id, url }
}

async function signInByRedirect(window, user) {
  await window.evaluate(() => { users.signinRedirect() })
  await enter(window, user)
  await press(window, 'Allow')
  await heading(window, 'Signed in')
}

test('login by redirect, userinfo, refresh, revocation and logout', async (t) => {
  const app = await startApp(t)
  const window = await visit(t, { allowed: /status of 400/ })
  await window.goto(app.url)
  await signInByRedirect(window, await newUser())
  const first = await window.evaluate(() => users.getUser())
  assert.equal(first.profile.name, 'Ada Lovelace')
  const second = await window.evaluate(() => users.signinSilent())
  assert.notEqual(second.access_token, first.access_token)
  await window.evaluate(() => users.revokeTokens(['refresh_token']))
  const refusal = await window.evaluate(async ([at, client_id, refresh_token]) => {
    const answer = await fetch(at, { method: 'POST', body: new URLSearchParams({ grant_type: 'refresh_token', client_id, refresh_token }) })
    return (await answer.json()).error
  }, [`${address}/oauth2/token`, app.id, second.refresh_token])
  assert.equal(refusal, 'invalid_grant')
  await window.evaluate(() => { users.signoutRedirect() })
  await heading(window, 'Page /bye')
  await window.evaluate(() => { users.signinRedirect() })
  await heading(window, 'Sign in')
})

test('a page reads the DPoP nonce and gets a bound token', async (t) => {
  const app = await startApp(t)
  const window = await visit(t, { allowed: /status of 400/ }) // use_dpop_nonce
  await window.goto(app.url)
  await window.evaluate(() => { sessionStorage.dpop = 'yes' })
  await window.reload()
  await signInByRedirect(window, await newUser())
  assert.equal((await window.evaluate(() => users.getUser())).token_type, 'DPoP')
})

test('another origin reads the metadata, and tokens only once the client allows that origin', async (t) => {
  const app = await startApp(t)
  const other = await serveApp(t, app.id)
  const window = await visit(t, { allowed: /CORS policy|ERR_FAILED|status of 400/ })
  await window.goto(other)
  assert.ok((await window.evaluate(() => users.metadataService.getSigningKeys())).length > 0)
  const redeem = () => window.evaluate(([at, client_id]) =>
    fetch(at, { method: 'POST', body: new URLSearchParams({ grant_type: 'authorization_code', code: 'x', client_id }) }).then((answer) => answer.status, () => 'blocked'), [`${address}/oauth2/token`, app.id])
  assert.equal(await redeem(), 'blocked')
  await admin('PATCH', `/clients/${app.id}`, { allowed_origins: [other] })
  assert.equal(await redeem(), 400)
})

test('login and logout in a popup', async (t) => {
  const app = await startApp(t)
  const user = await newUser()
  const window = await visit(t)
  await window.goto(app.url)
  let opened = window.waitForEvent('popup')
  await window.evaluate(() => { globalThis.result = users.signinPopup() })
  let popup = await opened
  await enter(popup, user, 'a wrong password')
  await enter(popup, user)
  await popup.getByRole('button', { name: 'Allow', exact: true }).click()
  assert.equal((await window.evaluate(() => result)).profile.sub, user.id)

  await window.evaluate(() => users.removeUser()) // without an ID token, the server shows its logout page
  opened = window.waitForEvent('popup')
  await window.evaluate(() => { globalThis.result = users.signoutPopup({ state: 'left' }) })
  popup = await opened
  await popup.getByRole('button', { name: 'Sign out', exact: true }).click()
  await window.evaluate(() => result)
  await window.evaluate(() => { users.signinRedirect() })
  await heading(window, 'Sign in')
})

for (const mode of ['query', 'form_post']) {
  test(`MISS-C3 an https callback redirects to http on localhost (${mode})`, async (t) => {
    if (!cert || !key) {
      assert.notEqual(process.env.KEYRAFT_REQUIRE, 'all', 'KEYRAFT_TEST_CERT and KEYRAFT_TEST_KEY are not set')
      return t.skip('KEYRAFT_TEST_CERT and KEYRAFT_TEST_KEY are not set')
    }
    const front = await startFrontEnd()
    t.after(front.close)
    const callback = await listen(async (_, response) => response.writeHead(302, { location: front.url }).end(), { cert: readFileSync(cert), key: readFileSync(key) })
    closeAfter(t, callback)
    const at = `https://localhost:${callback.address().port}/cb`
    const { client_id } = await newClient({ redirect_uris: [at], post_logout_redirect_uris: [at] })
    const start = (more) => `${address}/oauth2/authorize?${new URLSearchParams({ client_id, redirect_uri: at, response_type: 'code', response_mode: mode, scope: 'openid', ...more })}`
    const user = await newUser()
    const window = await visit(t)
    await window.goto(start())
    await enter(window, user)
    await press(window, 'Allow')
    await heading(window, 'The front end')
    await window.goto(start({ prompt: 'login' }))
    await enter(window, user)
    await heading(window, 'The front end')
    await window.goto(`${address}/oauth2/logout?${new URLSearchParams({ client_id, post_logout_redirect_uri: at })}`)
    await press(window, 'Sign out')
    await heading(window, 'The front end')
  })
}

test('the library notices a logout through the check_session_iframe, without cookies in the frame', async (t) => {
  // A tenant of its own, because the setting adds session_state to every login of the tenant.
  const tenant = `watched-${crypto.randomUUID().slice(0, 8)}`
  await admin('POST', '/tenants', { id: tenant, settings: { session_management: true } })
  const url = await serveApp(t, 'watcher', { authority: `${address}/t/${tenant}`, monitorSession: true, checkSessionIntervalInSeconds: 0.2 })
  await admin('POST', '/clients', {
    client_id: 'watcher', token_endpoint_auth_method: 'none', redirect_uris: [`${url}/callback`], grant_types: ['authorization_code'], response_types: ['code'], scope: 'openid profile',
  }, tenant)
  const password = crypto.randomUUID()
  const user = { ...(await admin('POST', '/users', { username: 'ada', password }, tenant)), password }
  const window = await visit(t)
  await window.goto(url)
  await signInByRedirect(window, user)
  await window.evaluate(() => {
    globalThis.answers = []
    addEventListener('message', (event) => answers.push(event.data))
    globalThis.signedOut = new Promise((resolve) => users.events.addUserSignedOut(resolve))
  })
  await window.waitForFunction(() => answers.length > 1)
  assert.deepEqual([...new Set(await window.evaluate(() => answers))], ['unchanged'])
  await admin('DELETE', `/users/${user.id}/logins`, undefined, tenant)
  await window.waitForFunction(() => answers.includes('changed'))
  await window.evaluate(() => signedOut)
})
