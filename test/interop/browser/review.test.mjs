// What a security review and a leak ask of the portal.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, before, test } from 'node:test'
import { address, newDeveloper, newUser } from '../lib/keyraft.mjs'
import { launch, quit } from './browser.mjs'
import { becomes, startGateway } from './gateway.mjs'
import { signedIn } from './people.mjs'
import { api, operator } from './sweep.mjs'

before(launch)
after(quit)

const newKey = (application) => api('POST', `/applications/${application}/keys`, { key_type: 'PRODUCTION', grant_types: ['client_credentials'] })

test('the report of access', async (t) => {
  const owner = await newUser({ roles: ['api-developer'] })
  await api('POST', '/apis', { name: 'ledger', owner: owner.id })
  const { id } = await api('POST', '/applications', { name: 'Payroll' })
  const { consumer_key } = await newKey(id)
  const { approved_by } = await api('POST', '/subscriptions', { api: 'ledger', application: id })
  const rita = await signedIn(t, await newUser({ roles: ['keyraft-reader'] }))

  await t.test('a reader sees who has granted what, and downloads it', async () => {
    await rita.go('/apis/ledger?tab=subscriptions', 'ledger')
    await rita.row('Payroll').getByText(approved_by).waitFor()
    await rita.tab('Who may call')
    await rita.row(consumer_key).getByText(approved_by).waitFor()
    await rita.picture('access-report')
    const [file] = await Promise.all([rita.window.waitForEvent('download'), rita.button('Download as CSV')])
    assert.match(readFileSync(await file.path(), 'utf8'), new RegExp(`^ledger,client,Payroll,.*${consumer_key}`, 'm'))
  })

  await t.test('many callers are paged and searched', async () => {
    for (let i = 10; i < 70; i++) {
      const { client_id } = await api('POST', '/clients', { client_name: `caller ${i}.`, grant_types: ['client_credentials'] })
      await api('POST', '/subscriptions', { api: 'ledger', client_id })
    }
    await rita.go('/apis/ledger?tab=callers', 'ledger')
    await rita.row('caller 59.').waitFor()
    assert.equal(await rita.row('caller 60.').count(), 0)
    await rita.button('Show more')
    await rita.row('caller 69.').waitFor()
    await rita.main.getByRole('searchbox').fill('Caller 68.')
    await rita.row('caller 10.').waitFor({ state: 'detached' })
    await rita.row('caller 68.').waitFor()
  })

  await t.test("the API's developer is not offered it", async () => {
    const dora = await signedIn(t, owner)
    await dora.go('/apis/ledger?tab=callers', 'ledger')
    assert.equal(await dora.main.getByRole('link', { name: 'Who may call' }).count(), 0)
  })
})

test("ending a leaked secret ends its tokens, and not the new secret's", async (t) => {
  await api('POST', '/apis', { name: 'orders', subscription: 'open' })
  const decide = await startGateway(t, (await api('POST', '/gateways', { name: 'edge' })).credential)
  const tokenOf = async (client_id, client_secret) => {
    const body = new URLSearchParams({ grant_type: 'client_credentials', client_id, client_secret })
    return (await (await fetch(`${address}/oauth2/token`, { method: 'POST', body })).json()).access_token
  }
  const client = await api('POST', '/clients', { client_id: 'batch', grant_types: ['client_credentials'] })
  const { id } = await api('POST', '/applications', { name: 'Shop' })
  const key = await newKey(id)
  const ada = await operator(t)

  for (const [page, clientID, leaked, rotate] of [
    ['/clients/batch?tab=secrets', 'batch', client.client_secret, '/clients/batch/secret'],
    [`/applications/${id}/${key.id}`, key.consumer_key, key.consumer_secret, `/applications/${id}/keys/${key.id}/secrets`],
  ]) {
    const stolen = await tokenOf(clientID, leaked)
    const rotated = await api('POST', rotate, {})
    const healthy = await tokenOf(clientID, rotated.client_secret ?? rotated.consumer_secret)
    await becomes(() => decide(stolen), '204')

    await ada.window.goto(`${address}/portal${page}`)
    await ada.button('End the old secret as leaked')
    await ada.confirm('End the old secret as leaked')
    await ada.row('edge').getByText('confirmed').waitFor()
    assert.match(await decide(stolen), /^401/)
    assert.equal(await decide(healthy), '204')
    assert.equal(await tokenOf(clientID, leaked), undefined)
  }
})

test('a developer sees the titles of APIs, and no deletion that is left to administrators', async (t) => {
  const user = await newDeveloper()
  const { id } = await api('POST', '/applications', { name: 'Kiosk', owner: user.id })
  const key = await newKey(id)
  await api('POST', '/apis', { name: 'inv-v1', title: 'Invoices', subscription: 'open', api_keys: true })
  await api('POST', `/applications/${id}/api-keys`, { name: 'till', key_type: 'PRODUCTION', apis: ['inv-v1'] })
  const bob = await signedIn(t, user)
  const countDeletions = async () => {
    await bob.go(`/applications/${id}/${key.id}`, 'Key of Kiosk')
    const ofKey = await bob.main.getByRole('button', { name: 'Delete', exact: true }).count()
    await bob.go(`/applications/${id}?tab=api-keys`, 'Kiosk')
    await bob.row('till').getByRole('link', { name: 'Invoices' }).waitFor()
    return ofKey + (await bob.main.getByRole('button', { name: 'Delete', exact: true }).count())
  }

  assert.equal(await countDeletions(), 2)
  await api('PATCH', `/clients/${key.consumer_key}`, { enabled: false })
  assert.equal(await countDeletions(), 0)
})
