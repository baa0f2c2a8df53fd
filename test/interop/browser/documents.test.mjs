// The portal's setting for clients by document, and the page of a client whose ID is a URL.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { address, admin } from '../lib/keyraft.mjs'
import { heading, isReal, launch, quit, visit } from './browser.mjs'
import { open } from './menu.mjs'

before(launch)
after(quit)

test('an administrator lists the hosts of client documents, and opens a client whose ID is a URL', async (t) => {
  const id = `documents-${Date.now()}`
  const client = 'https://app.example/oauth/client.json'
  await admin('POST', '/tenants', { id })
  const made = await fetch(`${address}/t/${id}/admin/v1/clients`, {
    method: 'POST', headers: { authorization: `Bearer ${process.env.KEYRAFT_TOKEN}`, 'content-type': 'application/json' }, body: JSON.stringify({ client_id: client, client_name: 'Agent' }),
  })
  assert.equal(made.status, 201)

  const window = await visit(t, { allowed: /400/ })
  await window.goto(`${address}/t/${id}/portal`)
  await window.getByLabel('Admin token', { exact: true }).fill(process.env.KEYRAFT_TOKEN)
  await window.getByRole('button', { name: 'Use an admin token' }).click()
  await heading(window, 'Welcome')

  await open(window, 'Token policy')
  await window.getByLabel('Accept client documents from').selectOption('listed')
  const hosts = window.getByLabel('Hosts', { exact: true })
  await hosts.fill('https://app.example')
  await window.getByRole('button', { name: 'Save' }).click()
  await window.getByText('is not a host').waitFor()
  await hosts.fill('app.example\n*.partner.example')
  const saved = window.waitForResponse((r) => r.request().method() === 'PATCH' && isReal(r) && r.ok())
  await window.getByRole('button', { name: 'Save' }).click()
  await saved
  assert.deepEqual((await admin('GET', `/tenants/${id}`)).client_id_metadata_documents, ['app.example', '*.partner.example'])

  await window.goto(`${address}/t/${id}/portal/clients`)
  await window.getByRole('link', { name: 'Agent', exact: true }).click()
  await heading(window, 'Agent')
  await window.reload()
  await heading(window, 'Agent')
})
