import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { address, admin, newClient, newUser } from '../lib/keyraft.mjs'
import { startApp } from './app.mjs'
import { eachWay, enter, heading, launch, press, quit, visit } from './browser.mjs'
import { startIdentityProvider, startSAMLApp } from './saml.mjs'

let app, wiki, shop, framed, corp, sealed
const name = (text) => `${text}-${process.pid}-${Date.now()}`
before(async () => {
  await launch()
  app = await startApp()
  wiki = await startSAMLApp({ encrypt_assertions: true, signed_requests: true, name_format: 'email' })
  shop = await startSAMLApp({ byRedirect: true, signed_requests: true, display_name: 'Shop' })
  framed = await startApp({ skip_consent: true, framed: true })
  corp = await startIdentityProvider(name('corp'))
  sealed = await startIdentityProvider(name('sealed'), { encrypted: true })
})
after(async () => {
  for (const one of [app, wiki, shop, framed, corp, sealed]) await one?.close()
  await quit()
})

// back posts what a provider answers, and waits for the page of the server to which it leads.
async function back(window) {
  await heading(window, 'Back')
  await window.getByRole('button', { name: 'Go' }).click()
}

// everywhere signs a new user in to all three applications by one session, and gives what each
// of those of SAML was told.
async function everywhere(window, through) {
  await window.goto(wiki.url)
  await enter(window, await newUser())
  await through()
  await heading(window, 'Signed in')
  await window.goto(shop.url)
  await through()
  await heading(window, 'Signed in')
  await window.goto(framed.start())
  await heading(window, 'Signed in')
  for (const one of [wiki, shop, framed]) one.told = []
  return [wiki, shop].map((one) => [[one.got.at(-1).nameID, one.got.at(-1).sessionIndex]])
}

for (const { way, ...options } of eachWay) {
  const scripted = options.javaScriptEnabled !== false

  test(`${way}: what ends a session at one application ends it at the others`, async (t) => {
    const window = await visit(t, options)
    const through = async () => { if (!scripted) await window.locator('form button').first().click() }
    const onward = async () => { if (!scripted) await window.getByRole('link', { name: 'Back to the application' }).click() }
    const all = scripted ? ['Success'] : ['Success', 'PartialLogout'] // without script nobody counts who has answered

    let [, known] = await everywhere(window, through)
    await window.goto(`${wiki.url}/leave`) // the shop takes a redirect
    await onward()
    await through()
    await heading(window, 'Left')
    assert.deepEqual([wiki.told, shop.told, framed.told.length, wiki.answer], [[], known, 1, all])

    ;[known] = await everywhere(window, through)
    await window.goto(`${shop.url}/leave`) // the wiki takes a form alone
    if (!scripted) {
      const opened = window.waitForEvent('popup')
      await window.getByRole('button', { name: 'Sign out at Wiki' }).click()
      await heading(await opened, 'You are signed out')
    }
    await onward()
    await heading(window, 'Left')
    assert.deepEqual([shop.told, wiki.told, framed.told.length, shop.answer], [[], known, 1, all])

    ;[, known] = await everywhere(window, through)
    await window.goto(framed.logout(true)) // a client of OpenID
    await onward()
    await heading(window, 'Left')
    assert.deepEqual([shop.told, framed.told.length], [known, 1])
  })

  test(`${way}: an application of SAML has its users sign in, and out again`, async (t) => {
    const user = await newUser()
    const window = await visit(t, options)
    const through = async () => { // without script a page of the server asks to go on
      if (options.javaScriptEnabled === false) await window.locator('form button').first().click()
    }
    await window.goto(wiki.url)
    await enter(window, user)
    await through()
    await heading(window, 'Signed in')
    assert.equal(await window.locator('#name').innerText(), user.email)
    assert.equal(await window.locator('#relay').innerText(), 'deep/link')
    assert.deepEqual([wiki.got.at(-1).email, wiki.got.at(-1).given_name], [user.email, 'Ada'])
    await window.goto(`${wiki.url}/leave`)
    await through()
    await heading(window, 'Left')
    await window.goto(wiki.url)
    await heading(window, 'Sign in')
  })

  for (const kind of ['signed', 'signed and encrypted']) {
    test(`${way}: a user signs in at a provider of SAML, by an assertion that is ${kind}`, async (t) => {
      const provider = kind === 'signed' ? corp : sealed
      const window = await visit(t, options)
      const who = name('ada')
      await window.goto(app.start())
      const { display_name } = (await admin('GET', '/identity-providers')).items.find((one) => one.issuer.startsWith(provider.url))
      await window.getByRole('link', { name: display_name }).click()
      await window.getByLabel('Name').fill(who)
      await press(window, 'Sign in')
      await back(window)
      if (options.javaScriptEnabled === false) await window.locator('form button').first().click()
      await heading(window, 'Allow access?')
      assert.match(await window.locator('main').innerText(), new RegExp(`${display_name}/${who}`))
      await press(window, 'Allow')
      await heading(window, 'Signed in')
      await window.goto(address + '/oauth2/logout')
      await press(window, 'Sign out')
      if (options.javaScriptEnabled === false) await window.getByRole('link', { name: 'Sign out at the provider, too' }).click()
      await window.getByText('You can close this window.').waitFor()
      assert.equal(provider.ended.nameID, who)
    })
  }
}

test('a provider changes its certificate: the new one is good once it is registered beside the old', async (t) => {
  const window = await visit(t, { allowed: /status of 400/ })
  const provider = await startIdentityProvider(name('roll'))
  t.after(provider.close)
  const { name: record } = (await admin('GET', '/identity-providers')).items.find((one) => one.issuer.startsWith(provider.url))
  const old = /<ds:X509Certificate>[^<]+/.exec(provider.metadata())[0]
  const next = provider.roll()
  const signIn = async () => {
    await window.goto(app.start({ prompt: 'login' }))
    await window.getByRole('link', { name: record }).click()
    await window.getByLabel('Name').fill('ada')
    await press(window, 'Sign in')
    await back(window)
  }
  await signIn()
  await heading(window, 'This did not work')
  await admin('PATCH', `/identity-providers/${record}`, { metadata: next.replace('<KeyDescriptor', `<KeyDescriptor use="signing"><ds:KeyInfo xmlns:ds="http://www.w3.org/2000/09/xmldsig#"><ds:X509Data>${old}</ds:X509Certificate></ds:X509Data></ds:KeyInfo></KeyDescriptor><KeyDescriptor`) })
  await signIn()
  await heading(window, 'Allow access?')
})

test('an application of SAML that never answers holds nobody up, and the one that asked hears of it', async (t) => {
  const window = await visit(t, { allowed: /ERR_/ })
  const [, known] = await everywhere(window, async () => {})
  shop.deaf = true
  t.after(() => { shop.deaf = false })
  await window.goto(`${wiki.url}/leave`, { waitUntil: 'commit' })
  await heading(window, 'Left')
  assert.deepEqual([shop.told, framed.told.length, wiki.answer], [known, 1, ['Success', 'PartialLogout']])
})

test('what a provider of SAML says becomes an access token, once (RFC 7522)', async () => {
  const { token_endpoint, issuer } = app.metadata
  const grant = 'urn:ietf:params:oauth:grant-type:saml2-bearer'
  const client = await newClient({ grant_types: [grant], response_types: [], redirect_uris: [], scope: 'openid' })
  await admin('POST', '/trusted-issuers', { issuer: `${corp.url}/metadata`, kind: 'saml', metadata: corp.metadata(), scopes: ['openid'] })
  const ask = async (assertion) => {
    const answer = await fetch(token_endpoint, {
      method: 'POST', headers: { authorization: `Basic ${btoa(`${client.client_id}:${client.client_secret}`)}` }, body: new URLSearchParams({ grant_type: grant, assertion: Buffer.from(assertion, 'base64').toString('base64url') }),
    })
    return answer.json()
  }
  const good = await corp.says('ada', { to: token_endpoint, audience: issuer })
  assert.ok((await ask(good)).access_token)
  assert.equal((await ask(good)).error, 'invalid_grant')
  assert.equal((await ask(await corp.says('ada', { to: token_endpoint, audience: 'https://other.example' }))).error, 'invalid_grant')
})
