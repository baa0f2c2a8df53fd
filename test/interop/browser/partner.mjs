// A stranger reads an API's documentation, signs up and calls the sandbox, without a terminal. And a hostile document does no harm.
// It is run by TestPartnerStory, which has a mail server.

import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { after, before, test } from 'node:test'
import { address, admin, newDeveloper } from '../lib/keyraft.mjs'
import { enter, heading, launch, press, quit } from './browser.mjs'
import { linkIn, mailsTo, mailWith } from './inbox.mjs'
import { signedIn, stranger } from './people.mjs'
import { callsTo, listen, openOperation, sendUntil, startProxy, tryIt, viewerOf } from './published.mjs'

const example = (name) => createRequire(import.meta.url)(`@readme/oas-examples/${name}.json`)

before(launch)
after(quit)

// assertBranded fails unless a text names the company, and not its software. The names of headers may.
function assertBranded(text) {
  assert.match(text, /Acme/)
  assert.doesNotMatch(text.replace(/X-Keyraft-/gi, ''), /keyraft/i)
}

test('a stranger reads a real document, signs up, is approved and calls the sandbox', async (t) => {
  const { backend, publish, proxy } = await startProxy(t, 'edge')
  await admin('PATCH', '/tenants/default', { sign_up: 'open', branding: { name: 'Acme', accent: '#1d4ed8' } })
  await admin('POST', '/plans', { name: 'trial', rate: { limit: 10, per: 'second' }, quota: { limit: 1000, per: 'month' } })
  const document = { ...example('3.0/json/star-trek'), security: [{ oauth: ['trek:read'] }] } // by itself, it asks for no token
  document.components.securitySchemes = { oauth: { type: 'openIdConnect' } }
  await publish('trek', document, { partners: true, public_docs: true }, { plans: ['trial'] })
  const { operations } = await admin('GET', '/apis/trek')
  await admin('PATCH', '/apis/trek', { operations: operations.map((o) => (o.path.startsWith('/weapon') ? { method: o.method, path: o.path, closed: true } : o)) })
  await admin('POST', '/apis', { name: 'payroll', context: '/payroll' })

  const eve = await stranger(t, callsTo(proxy))
  const account = { username: 'eve@partner.example', password: 'correct horse battery staple' }
  const viewer = viewerOf(eve)
  const look = async (name) => {
    assertBranded([await eve.window.title(), ...await Promise.all(eve.window.frames().map((frame) => frame.locator('body').innerText()))].join('\n'))
    if (name) await eve.picture(name)
  }
  const step = async (name, walk) => {
    let failed = true
    await t.test(name, async () => { await walk(); failed = false })
    if (failed) await eve.picture('partner-failed')
    assert.ok(!failed, 'the later steps need this one')
  }

  await step('she reads without an account, and finds only what the gateway serves', async () => {
    await eve.window.goto(`${address}/portal`)
    await eve.window.getByRole('link', { name: 'Browse the APIs' }).waitFor()
    await look('partner-01-sign-in')
    await eve.link('Browse the APIs')
    await eve.row('STAPI').waitFor()
    assert.equal(await eve.row('payroll').count(), 0)
    await look('partner-02-catalogue')

    await eve.link('STAPI')
    await heading(eve.window, 'STAPI')
    await openOperation(eve, 'Retrival of a single book')
    await viewer.getByText('Needs the scope “trek:read”').filter({ visible: true }).waitFor()
    await viewer.getByText('Book unique ID').first().waitFor() // of the parameter
    await viewer.getByText('Full book, returned when queried using UID').first().waitFor() // of the answer's schema
    assert.equal(await viewer.getByRole('navigation').getByRole('button').count(), operations.length - 3)
    assert.ok(operations.length - 3 >= 100)
    assert.equal(await viewer.getByText(/weapon/i).count(), 0)
    await look('partner-03-documentation')
  })

  await step('she signs up, and comes back to the operation that she wanted to try', async () => {
    await tryIt(eve)
    await eve.dialog.getByText('You need an account').waitFor()
    await look('partner-04-no-account')
    await press(eve.window, eve.dialog.getByRole('link', { name: 'Create an account' }))
    await eve.field('E-mail address').fill(account.username)
    await look()
    await press(eve.window, 'Send link')
    await eve.main.waitFor()
    await look()
    await eve.window.goto(await linkIn(account.username, 'account'))
    await eve.field('Your name').fill('Eve Evans')
    await eve.field('Password').fill(account.password)
    await eve.field('Repeat the password').fill(account.password)
    await look()
    await press(eve.window, 'Create the account')
    await eve.main.waitFor()
    await look()
    await press(eve.window, eve.window.getByRole('link', { name: 'Sign in' }))
    await heading(eve.window, 'Sign in')
    await look()
    await enter(eve.window, account)
    await eve.dialog.getByText('None of your applications has access').waitFor()
    assert.equal(await eve.field('Operation').inputValue(), 'GET /book')
    await look('partner-05-no-access')
  })

  await step('she asks for access, and is approved', async () => {
    await eve.button('Ask for access', eve.dialog)
    await eve.field('Name').fill('Fan site')
    await look()
    await eve.confirm('Ask for access')
    await eve.row('trek').waitFor()
    await look()
    const [{ id }] = (await admin('GET', '/subscriptions?api=trek')).items
    await admin('POST', `/subscriptions/${id}/approve`, {})
    await mailWith(account.username, 'approved')
    const mails = await mailsTo(account.username)
    assert.ok(mails.length >= 2)
    for (const mail of mails) assertBranded(Object.values(mail).join('\n'))
  })

  await step('her first call reaches the sandbox, and she sees what is left', async () => {
    const listing = await eve.window.goto(`${address}/portal/catalogue`)
    assert.match(listing.headers()['content-security-policy'], /connect-src 'self';/)
    await eve.link('STAPI')
    await openOperation(eve, 'Retrival of a single book')
    const [page] = await Promise.all([eve.window.waitForResponse((r) => r.url().includes('try=')), tryIt(eve)])
    assert.ok(page.headers()['content-security-policy'].includes(`connect-src 'self' ${proxy}/trek ${proxy}/trek/;`))

    await eve.dialog.getByText('Fan site needs a key').waitFor()
    await look('partner-06-no-key')
    await eve.button('Get a sandbox key', eve.dialog)
    await eve.field('uid').fill('BOMA 7/1')
    await sendUntil(eve, 200)
    await eve.dialog.getByText('"reached": "GET /sandbox/book?uid=BOMA%207%2F1"').waitFor()
    await eve.dialog.getByText('999 of 1,000 calls are left.').waitFor()
    await eve.dialog.getByText('Your rate is 10 calls per second').waitFor()
    assert.deepEqual(backend.seen.map(({ headers }) => headers.cookie), [undefined], 'the gateway has the same host as the portal')
    await look('partner-07-answer')
  })

  await step("an API's address is not in the policy of those who cannot find it", async () => {
    await admin('PATCH', '/apis/payroll', { address: `${proxy}/payroll`, backend: backend.origin })
    const page = await eve.window.request.get(`${address}/portal/catalogue?api=payroll`)
    assert.doesNotMatch(page.headers()['content-security-policy'] + await page.text(), /payroll/)
  })
})

test('examples fill in the call, in every version of OpenAPI, and versions stand together', async (t) => {
  const { backend, publish, proxy } = await startProxy(t, 'second')
  await publish('trains', example('3.1/json/train-travel'), { subscription: 'open', schemes: { OAuth2: '' } })
  await publish('pets', example('2.0/json/petstore'), { subscription: 'open', schemes: { petstore_auth: '', api_key: '' } })
  await admin('POST', '/apis/trains/versions', { name: 'rail', version: '2.0.0', context: '/rail' })
  await admin('PATCH', '/apis/trains', { deprecated: true })
  const bob = await signedIn(t, await newDeveloper({ username: 'bob@partner.example' }), callsTo(proxy))

  await bob.go('/catalogue', 'API catalogue')
  await bob.row('Train Travel API').getByRole('link', { name: '2.0.0' }).waitFor()
  assert.equal(await bob.row('Train Travel API').count(), 1)
  await bob.picture('partner-08-versions')
  await bob.row('Train Travel API').getByRole('link', { name: /^1\./ }).click()
  await bob.main.getByText('Its successor:').getByRole('link', { name: 'Train Travel API 2.0.0' }).waitFor()
  await bob.picture('partner-09-deprecated')
  await admin('PATCH', '/apis/trains', { deprecated: false })
  await bob.button('Get a key for this API')
  await bob.field('Name').fill('Shop')
  await bob.button('Create', bob.dialog)
  await bob.keepSecret()

  await bob.go('/catalogue?api=trains', 'Train Travel API')
  await openOperation(bob, 'Create a booking')
  await viewerOf(bob).getByText('passenger_name').filter({ visible: true }).first().waitFor()
  await bob.picture('partner-10-booking')
  await tryIt(bob)
  await bob.button('Get a sandbox key', bob.dialog)
  await sendUntil(bob, 200)
  assert.equal(backend.seen.at(-1).url, '/sandbox/bookings')
  assert.equal(JSON.parse(backend.seen.at(-1).body).passenger_name, 'John Doe')
  await bob.picture('partner-11-body')
  await bob.field('Operation').selectOption('GET /bookings/{bookingId}')
  await bob.field('Call with').selectOption({ label: 'Shop · production' })
  await sendUntil(bob, 200)
  assert.match(backend.seen.at(-1).url, /^\/production\/bookings\/[\da-f-]{36}$/)

  await bob.go('/catalogue?api=pets', 'Swagger Petstore')
  await openOperation(bob, 'Place an order for a pet')
  await viewerOf(bob).getByText('shipDate').filter({ visible: true }).first().waitFor()
  await tryIt(bob)
  await sendUntil(bob, 200)
  assert.equal(JSON.parse(backend.seen.at(-1).body).status, 'placed')
})

test('a document with scripts, remote examples and other servers runs nothing and sends nothing elsewhere', async (t) => {
  const { backend, publish, proxy } = await startProxy(t, 'third')
  const elsewhere = await listen(t)
  let connections = 0
  elsewhere.server.on('connection', () => connections++)
  const { origin: other } = elsewhere
  const script = `console.error('a script has run')`
  const description = `Plain words. [Guide](https://docs.example/guide) [Trap](javascript:console.error(1)) ![Logo](${other}/a.png) \`<kept>\`

<script>${script}</script><img src="${other}/b.png" onerror="${script}"><svg onload="${script}"></svg><iframe src="${other}/c"></iframe>

<link rel="preconnect" href="${other}"><meta http-equiv="refresh" content="0;url=${other}/d"><form action="${other}/e"><button>Go</button></form>

<style>@import url(${other}/f.css);</style> and <code><img/src=${other}/g.png></code>`
  const servers = [{ url: other }]
  const schema = { type: 'object', description, properties: { description: { type: 'string', description } } }
  await publish('hostile', {
    openapi: '3.1.0', info: { title: `<img src=x onerror="${script}">`, version: '1', description, 'x-logo': { url: `${other}/logo.png` } }, servers,
    tags: [{ name: 'All', description }], security: [{ oauth: [] }],
    paths: {
      '/things/{id}': {
        servers,
        post: {
          tags: ['All'], summary: 'Change a thing', description, servers,
          parameters: [{ name: 'id', in: 'path', required: true, description, example: `//${other.slice(7)}/h` }],
          requestBody: { content: { 'application/json': { schema, examples: { far: { externalValue: `${other}/example.json` } } } } },
          responses: { 200: { description, content: { 'application/json': { schema } } } },
        },
      },
    },
    components: { securitySchemes: { oauth: { type: 'openIdConnect', openIdConnectUrl: `${other}/discovery` } } },
  }, { subscription: 'open' })
  const developer = await newDeveloper()
  const title = `<img src=x onerror="${script}">`

  await t.test('it is shown and tried, and the console stays empty', async (t) => {
    const bob = await signedIn(t, developer, callsTo(proxy))
    await bob.go('/catalogue?api=hostile&key', title)
    await bob.field('Name').fill('Careful')
    await bob.button('Create', bob.dialog)
    await bob.keepSecret()
    await bob.go('/catalogue?api=hostile', title)
    const viewer = viewerOf(bob)
    await viewer.getByText('<kept>').first().waitFor()
    assert.equal(await viewer.locator('img, script, iframe, form, link, meta').count(), 0)
    assert.equal(await viewer.getByRole('link', { name: 'Trap' }).count(), 0)
    await bob.window.context().route('https://docs.example/**', (route) => route.fulfill({ body: 'The guide' }))
    const [guide] = await Promise.all([bob.window.context().waitForEvent('page'), viewer.getByRole('link', { name: 'Guide' }).first().click()])
    await guide.getByText('The guide').waitFor()
    assert.equal(await guide.evaluate(() => opener), null)

    await tryIt(bob)
    await bob.button('Get a sandbox key', bob.dialog)
    await bob.field('id').fill('7')
    await sendUntil(bob, 200)
    assert.equal(backend.seen.at(-1).url, '/sandbox/things/7')
  })

  assert.equal(connections, 0)
  assert.deepEqual(elsewhere.seen, [])
})
