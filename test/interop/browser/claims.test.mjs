// The portal's claim rules and its preview of tokens.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { address, admin } from '../lib/keyraft.mjs'
import { heading, launch, quit, visit } from './browser.mjs'

before(launch)
after(quit)

test('an administrator gives a client claims, and sees them in the preview', async (t) => {
  const id = `claims-${Date.now()}`
  const { claim_rules: rules } = await admin('POST', '/clients', {
    client_id: id, attributes: { old: 1 },
    claim_rules: [ // the form must keep every member of these
      { claim: 'teams', source: 'client:groups', scope: 'read', for: 'clients', only: ['a/b'], strip_prefix: 'a', last_segment: true, prefix: 'x', list: false },
      { claim: 'limits', value: { daily: 5, tags: ['1'] }, targets: ['userinfo'] }, { claim: 'digit', value: '1' }, { claim: 'off', value: false },
    ],
  })
  const window = await visit(t, { allowed: /400/ })
  await window.goto(`${address}/portal`)
  await window.getByLabel('Admin token', { exact: true }).fill(process.env.KEYRAFT_TOKEN)
  await window.getByRole('button', { name: 'Use an admin token' }).click()
  await heading(window, 'Welcome')
  await window.goto(`${address}/portal/clients/${id}?tab=claims`)

  const press = (name) => window.getByRole('button', { name }).click()
  const last = (label) => window.getByLabel(new RegExp(`^${label}( \\*)?$`)).last()
  await press('Add a claim')
  await last('Claim').fill('sub.x')
  await last('Its value is').selectOption('fixed JSON')
  for (const [value, error] of [['[{', 'This is not JSON'], ['1', 'is reserved']]) {
    await last('Value').fill(value)
    await press('Update claims')
    await window.getByText(error).waitFor()
  }
  await last('Claim').fill('shop.region')
  await last('Its value is').selectOption('a fixed text')
  await last('Value').fill('eu')
  await press('Add a claim')
  await last('Claim').fill('office')
  await last('Its value is').selectOption('an attribute of the subject')
  await last('Attribute').fill('office')
  await last('ID token').check()
  await window.getByText('Conditions and conversion').last().click()
  await last('Convert to').selectOption('string')
  await window.getByLabel('Attributes of the client itself').fill('{"office": 7}')
  const form = await last('Claim').elementHandle()
  await press('Update claims')
  await form.waitForElementState('hidden') // a new form shows what was stored
  const { attributes, claim_rules } = await admin('GET', `/clients/${id}`)
  assert.deepEqual(attributes, { office: 7 })
  assert.deepEqual(claim_rules, [
    ...rules, { claim: 'shop.region', value: 'eu' }, { claim: 'office', source: 'attribute:office', type: 'string', targets: ['access_token', 'id_token'] },
  ])

  await press('Show claims')
  const token = JSON.parse(await window.getByText('"jti"').first().textContent())
  assert.deepEqual([token.shop, token.office], [{ region: 'eu' }, '7'])
})
