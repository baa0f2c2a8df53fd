// The portal's claim rules and its preview of tokens.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { address, admin } from '../lib/keyraft.mjs'
import { heading, launch, quit, visit } from './browser.mjs'

before(launch)
after(quit)

test('an administrator gives a client claims, and sees them in the preview', async (t) => {
  const id = `claims-${Date.now()}`
  await admin('POST', '/clients', { client_id: id, attributes: { old: 1 } })
  const window = await visit(t, { allowed: /400/ })
  await window.goto(`${address}/portal`)
  await window.getByLabel('Admin token', { exact: true }).fill(process.env.KEYRAFT_TOKEN)
  await window.getByRole('button', { name: 'Use an admin token' }).click()
  await heading(window, 'Welcome')
  await window.goto(`${address}/portal/clients/${id}`)

  const press = (name) => window.getByRole('button', { name }).click()
  for (const [rules, error] of [['[{', 'This is not JSON'], ['[{"claim":"sub.x","value":1}]', 'is reserved']]) {
    await window.getByLabel('Claim rules').fill(rules)
    await press('Update claims')
    await window.getByText(error).waitFor()
  }
  await window.getByLabel('Claim rules').fill('')
  await press('Insert a fixed value')
  await press('Insert an attribute')
  await window.getByLabel('Attributes of the client itself').fill('{"office": 7}')
  await press('Update claims')
  await window.getByText('All fields').click()
  await window.getByText('"claim_rules"').waitFor()
  assert.deepEqual((await admin('GET', `/clients/${id}`)).attributes, { office: 7 })

  await press('Show claims')
  const token = JSON.parse(await window.getByText('"jti"').first().textContent())
  assert.deepEqual([token.shop, token.office], [{ region: 'eu' }, '7'])
})
