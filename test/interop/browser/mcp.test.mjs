// An administrator connects an MCP server in one form.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { address, admin } from '../lib/keyraft.mjs'
import { heading, launch, patched, quit, visit } from './browser.mjs'
import { tab } from './menu.mjs'

before(() => launch())
after(quit)

test('one form registers an MCP server and its scopes, and shows what to paste', async (t) => {
  const name = `orders-${Date.now()}`
  const url = `https://${name}.example/mcp`
  await admin('POST', '/scopes', { name: `${name}:read`, description: 'kept' })
  const window = await visit(t)
  await window.goto(`${address}/portal`)
  await window.getByLabel('Admin token', { exact: true }).fill(process.env.KEYRAFT_TOKEN)
  await window.getByRole('button', { name: 'Use an admin token' }).click()
  await heading(window, 'Welcome')
  await window.getByRole('link', { name: 'APIs', exact: true }).click()
  await window.getByRole('link', { name: 'Connect an MCP server' }).click()
  await heading(window, 'Connect an MCP server')
  await window.getByLabel(/^Name/).fill(name)
  await window.getByLabel(/^Address/).fill(url)
  await window.getByLabel('Accept clients by document').check()
  await window.getByLabel('Scopes for every request').fill(`${name}:read`)
  await window.getByRole('button', { name: 'Add a rule for a tool' }).click()
  await window.getByLabel('Tool', { exact: true }).fill('delete_order')
  await window.getByLabel('Additional scopes').fill(`${name}:admin`)
  await window.getByRole('button', { name: 'Connect', exact: true }).click()
  await heading(window, name)
  await window.getByText(`--backend ${name}=http://127.0.0.1:3000`).waitFor()
  await window.getByText(`"url": "${url}"`).waitFor()

  const api = await admin('GET', `/apis/${name}`)
  assert.deepEqual([api.kind, api.context, api.scopes, api.operations], ['mcp', '/mcp', [`${name}:read`], [{ tool: 'delete_order', scopes: [`${name}:admin`] }]])
  assert.equal(api.subscription, 'open')
  assert.equal((await admin('GET', '/tenants/default')).client_id_metadata_documents, 'all')
  const { items } = await admin('GET', `/scopes?search=${name}`)
  assert.deepEqual(items.map((s) => [s.name, s.description]).sort(), [[`${name}:admin`, undefined], [`${name}:read`, 'kept']])

  await tab(window, 'Settings')
  await window.getByLabel('Tool', { exact: true }).fill('cancel_order')
  const saved = patched(window)
  await window.getByRole('button', { name: 'Save' }).click()
  assert.equal((await saved).status(), 200)
  assert.equal((await admin('GET', `/apis/${name}`)).operations[0].tool, 'cancel_order')
})
