// What a partner finds on an API's page, and that its commands work as they are copied.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { after, before, test } from 'node:test'
import { admin, newDeveloper } from '../lib/keyraft.mjs'
import { heading, launch, quit } from './browser.mjs'
import { becomes, runGateway } from './gateway.mjs'
import { signedIn } from './people.mjs'
import { clipboard, copy, paste } from './terminal.mjs'

before(launch)
after(quit)

const document = JSON.stringify({
  openapi: '3.1.0',
  info: {
    title: 'Parcels', version: '1', contact: { name: 'Parcel team', email: 'parcels@example.com' },
    description: 'Tracks **parcels** &amp; letters. [Guide](https://docs.example/a) [Trap](javascript:alert(1)) ![Logo](https://evil.example/a.png)\n\n'
      + '<img src="https://evil.example/b.png" onerror="alert(1)"><script>alert(1)</script>\n\n| Size | Price |\n|-|-|\n| S | 4 |',
  },
  servers: [{ url: '/parcels' }],
  security: [{ oauth: ['parcels:read'] }],
  paths: {
    '/{id}': {
      get: { summary: 'Track a parcel', parameters: [{ name: 'id', in: 'path', required: true }, { name: 'note', in: 'query', required: true, description: 'For the driver', example: "it's $(id)" }] },
      'x-amazon-apigateway-integration': { uri: 'https://backend.internal' },
    },
  },
  components: { securitySchemes: { oauth: { type: 'openIdConnect' } } },
})

test('catalogue', async (t) => {
  const backend = createServer((request, response) => response.end(`reached ${request.url}`)).listen(0, '127.0.0.1')
  await once(backend, 'listening')
  t.after(() => backend.close().closeAllConnections())
  const origin = `http://127.0.0.1:${backend.address().port}`
  const { credential } = await admin('POST', '/gateways', { name: 'edge' })
  const { proxy_listen } = await runGateway(t, credential, '--proxy-listen', '127.0.0.1:0', '--allow-backend', origin)
  await admin('POST', '/api-imports', { document, audience: ['https://parcels.example'], address: `http://${proxy_listen}/parcels`, sandbox: true })
  await admin('PATCH', '/apis/parcels', { backend: `${origin}/production`, sandbox_backend: `${origin}/sandbox` })
  const [ada, bob] = [await signedIn(t), await signedIn(t, await newDeveloper(), clipboard)]
  const openPage = () => bob.go('/catalogue?api=parcels', 'Parcels')
  const secrets = {}
  let subscription

  await t.test('the page shows the document, and nothing that its author could attack with', async () => {
    await bob.go('/catalogue', 'API catalogue')
    await bob.row('parcels').getByText('Tracks parcels & letters.').waitFor()
    await bob.link('Parcels')
    const text = bob.main.locator('.markdown').last()
    await text.getByRole('cell', { name: '4' }).waitFor()
    assert.equal(await text.locator('p').first().innerText(), 'Tracks parcels & letters. Guide Trap Logo')
    assert.deepEqual(await text.locator('a, img, script').evaluateAll((all) => all.map((e) => e.href)), ['https://docs.example/a'])
    await bob.main.getByText('For the driver').waitFor()
    const [download] = await Promise.all([bob.window.waitForEvent('download'), bob.button('Download the OpenAPI document')])
    assert.deepEqual(Object.keys(JSON.parse(readFileSync(await download.path(), 'utf8')).paths['/{id}']), ['get'])
  })

  await t.test('a partner who waits sees whom to ask', async () => {
    await bob.button('Ask for access')
    await bob.field('Name').fill('Tracker')
    await bob.button('Ask for access', bob.dialog)
    await heading(bob.window, 'Tracker')
    await openPage()
    await bob.main.getByText('waits or is blocked').getByRole('link', { name: 'parcels@example.com' }).waitFor()
    subscription = (await admin('GET', '/subscriptions?api=parcels')).items[0]
    await admin('POST', `/subscriptions/${subscription.id}/approve`, {})
  })

  await t.test('the commands reach production and the sandbox, with a token and with an API key', async (t) => {
    const create = async (what, body) => (await fetch(`${process.env.KEYRAFT_ADDR}/devportal/v1/applications/${subscription.application}/${what}`, {
      method: 'POST', headers: { authorization: `Bearer ${process.env.KEYRAFT_TOKEN}`, 'content-type': 'application/json' }, body: JSON.stringify(body),
    })).json()
    for (const place of ['production', 'sandbox']) {
      const key_type = place.toUpperCase()
      const client = await create('keys', { key_manager: 'resident', key_type, grant_types: ['client_credentials'] })
      secrets[place] = client.consumer_secret
      const apiKey = await create('api-keys', { key_type })
      await openPage()
      for (const [label, env] of [[`Tracker · ${place}`, { CLIENT_SECRET: client.consumer_secret }], ['An API key', { API_KEY: apiKey.key }]]) {
        await bob.field('Call with').selectOption({ label })
        const command = await copy(bob.main.getByRole('button', { name: /^Cop(y|ied): Command$/ }))
        const lastLine = async () => (await paste(t, command, { env: { ...env, PARAM_ID: '7' } }).output).split('\n').at(-1)
        await becomes(lastLine, `reached /${place}/7?note=it%27s%20%24(id)`)
      }
    }
  })

  await t.test("the command for an API without an audience works although the application has another API's as its default", async (t) => {
    await admin('POST', '/apis', { name: 'stamps', context: '/stamps', address: `http://${proxy_listen}/stamps`, backend: origin, subscription: 'open' })
    const changed = await fetch(`${process.env.KEYRAFT_ADDR}/devportal/v1/applications/${subscription.application}`, {
      method: 'PATCH', headers: { authorization: `Bearer ${process.env.KEYRAFT_TOKEN}`, 'content-type': 'application/json' }, body: JSON.stringify({ default_audience: 'https://parcels.example' }),
    })
    assert.ok(changed.ok)
    await bob.go('/catalogue?api=stamps', 'stamps')
    await bob.field('Call with').selectOption({ label: 'Tracker · production' })
    const command = await copy(bob.main.getByRole('button', { name: /^Cop(y|ied): Command$/ }))
    const lastLine = async () => (await paste(t, command, { env: { CLIENT_SECRET: secrets.production } }).output).split('\n').at(-1)
    await becomes(async () => (await lastLine()).startsWith('reached /stamps'), true)
    await admin('DELETE', '/apis/stamps')
  })

  await t.test('the form hides the API from those without a subscription', async () => {
    await ada.go('/apis/parcels?tab=access', 'Parcels')
    await ada.field('Visible in the catalogue to').selectOption('subscribers')
    await ada.button('Save')
    await becomes(async () => (await admin('GET', '/apis/parcels')).visibility, 'subscribers')
    await openPage()
    await bob.button('Download the OpenAPI document')
    await admin('DELETE', `/subscriptions/${subscription.id}`)
    await bob.go('/catalogue', 'API catalogue')
    await bob.main.getByText('No API is open to you yet.').waitFor()
  })
})
