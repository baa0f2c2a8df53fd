// The portal's page of agents: an agent is created, its tree is shown, and each of the three stops is one press.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { address, admin, newUser } from '../lib/keyraft.mjs'
import { heading, launch, quit, visit } from './browser.mjs'

before(launch)
after(quit)

const post = async ({ client_id, client_secret }, path, form) => {
  const answer = await fetch(`${address}/oauth2/${path}`, { method: 'POST', body: new URLSearchParams({ client_id, client_secret, ...form }) })
  return answer.json()
}
const ownToken = async (agent) => (await post(agent, 'token', { grant_type: 'client_credentials' })).access_token
const isActive = async (agent, token) => (await post(agent, 'introspect', { token })).active

test('an agent is created, and a tree, the agent and its owner are stopped with one press each', async (t) => {
  const owner = await newUser()
  const name = `planner-${Date.now()}`
  const window = await visit(t)
  await window.goto(`${address}/portal`)
  await window.getByLabel('Admin token', { exact: true }).fill(process.env.KEYRAFT_TOKEN)
  await window.getByRole('button', { name: 'Use an admin token' }).click()
  await heading(window, 'Welcome')
  await window.getByRole('link', { name: 'Agents', exact: true }).click()
  await heading(window, 'Agents')
  await window.getByRole('button', { name: 'New agent' }).click()
  const dialog = window.getByRole('dialog')
  await dialog.getByLabel('Name').fill(name)
  await dialog.getByLabel('Owner').fill(owner.username)
  await window.getByRole('option', { name: owner.username }).click()
  await dialog.getByLabel('Purpose').fill('Plans trips')
  await dialog.getByLabel('Scopes').fill('read')
  await dialog.getByRole('button', { name: 'Create' }).click()
  await dialog.locator('pre').nth(1).waitFor()
  const [client_id, client_secret] = await dialog.locator('pre').allTextContents()
  const agent = { client_id, client_secret }

  const child = await post(agent, 'agents', { name: 'helper' })
  const token = await ownToken(child)
  await window.getByRole('dialog').getByRole('button', { name: 'Close', exact: true }).filter({ hasText: 'Close' }).click()
  await heading(window, name)
  await window.getByRole('link', { name: 'helper', exact: true }).waitFor()
  // press waits for the stop's request, and then for its receipt.
  const press = async (label) => {
    await Promise.all([window.waitForResponse((r) => /\/stops?\?wait=gateways/.test(r.url())), window.getByRole('button', { name: label }).click()])
    await window.getByRole('heading', { name: /^Revoked/ }).waitFor()
  }

  assert.equal(await isActive(child, token), true)
  await press('Stop this tree')
  assert.equal(await isActive(child, token), false)

  await press('Stop this agent')
  assert.equal(await ownToken(child), undefined)
  await window.getByRole('button', { name: 'Resume' }).click()
  await window.getByRole('button', { name: 'Stop this agent' }).waitFor()
  assert.ok(await ownToken(agent))

  await press(`Stop everything that ${owner.username} started`)
  assert.equal((await admin('GET', `/agents/${client_id}`)).stop_reason, 'owner')
})
