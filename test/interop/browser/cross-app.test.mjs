// The portal's page for cross-app rules.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { address, admin } from '../lib/keyraft.mjs'
import { heading, launch, quit, visit } from './browser.mjs'
import { open, tab } from './menu.mjs'

before(launch)
after(quit)

test('an administrator creates, changes and deletes a cross-app rule', async (t) => {
  const name = `editor-${Date.now()}`
  await admin('POST', '/clients', { client_id: name })
  const window = await visit(t, { allowed: /status of 40[04]/ })
  const field = (label) => window.locator('input').and(window.getByLabel(new RegExp(`^${label}( \\*)?$`))).last()
  const save = async (method) => {
    const answer = window.waitForResponse((r) => r.request().method() === method && r.url().includes('/cross-app-rules'))
    await window.getByRole('button', { name: 'Save' }).click()
    return (await answer).status()
  }
  await window.goto(`${address}/portal`)
  await window.getByLabel('Admin token', { exact: true }).fill(process.env.KEYRAFT_TOKEN)
  await window.getByRole('button', { name: 'Use an admin token' }).click()
  await heading(window, 'Welcome')
  await open(window, 'Cross-app access')
  await window.getByRole('link', { name: 'New rule' }).click()
  await heading(window, 'New rule')
  await field('Name').fill(name)
  await field('Client').fill(name)
  await field('Authorization server').fill('https://auth.chat.example')
  await field('Scopes').fill('chat.read')
  await window.keyboard.press('Enter')
  assert.equal(await save('POST'), 400) // a rule covers nobody by default
  await window.getByText('say whom the rule covers').waitFor()
  await field('All users').check()
  assert.equal(await save('POST'), 201)
  await heading(window, name)
  await tab(window, 'Settings')
  await field('Include the verified e-mail address').check()
  assert.equal(await save('PATCH'), 200)
  const rule = await admin('GET', `/cross-app-rules/${name}`)
  assert.deepEqual([rule.client_id, rule.scopes, rule.all_users, rule.include_email], [name, ['chat.read'], true, true])
  await window.reload() // the form is drawn anew after saving
  await window.getByRole('button', { name: 'Delete' }).click()
  await window.getByRole('dialog').getByRole('button', { name: 'Delete' }).click()
  await heading(window, 'Cross-app access')
  await assert.rejects(admin('GET', `/cross-app-rules/${name}`))
})
