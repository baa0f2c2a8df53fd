// What the portal says must agree with what happened: revocations, roles, checks, backups, joins and sign-ins.

import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { after, before, test } from 'node:test'
import { address, admin, newClient, newUser } from '../lib/keyraft.mjs'
import { enter, heading, launch, quit, visit } from './browser.mjs'

before(launch)
after(quit)

const open = async (window, path, title) => {
  await window.goto(`${address}/portal${path}`)
  await heading(window, title)
}

test('an operator comes in at the root, and each page says what is true', async (t) => {
  const window = await visit(t, { allowed: /Failed to load resource/ })
  await window.goto(`${address}/`)
  await window.getByLabel('Admin token', { exact: true }).fill(process.env.KEYRAFT_TOKEN)
  await window.getByRole('button', { name: 'Use an admin token' }).click()
  await heading(window, 'Welcome')

  const client = await newClient()
  await open(window, `/revoke?client_id=${client.client_id}`, 'Revoke tokens')
  await window.locator('form').getByRole('status').first().waitFor() // the preview moves the button below it
  await window.getByRole('button', { name: 'Revoke', exact: true }).click()
  const receipt = window.getByText(/^Revoked \(event/)
  await receipt.waitFor()
  await window.getByLabel('Client ID').fill('no-such-client')
  await window.getByText(/nothing was revoked/).waitFor()
  assert.equal(await receipt.count(), 0)

  await open(window, '/access', 'Scopes and roles')
  await window.getByRole('row').filter({ has: window.getByRole('link', { name: 'admin', exact: true }) }).getByText('built-in').waitFor()

  const other = createServer((request, answer) => {
    const at = `http://${request.headers.host}`
    answer.writeHead(request.method === 'POST' ? 400 : 200, { 'content-type': 'application/json' })
    answer.end(JSON.stringify({ issuer: at, token_endpoint: `${at}/token`, registration_endpoint: `${at}/register`, jwks_uri: `${at}/jwks` }))
  })
  await new Promise((resolve) => other.listen(0, '127.0.0.1', resolve))
  t.after(() => other.close().closeAllConnections())
  const { recognised, warnings, ...found } = await admin('POST', '/key-managers/discover', { url: `http://127.0.0.1:${other.address().port}`, type: 'oidc' })
  const name = `untested-${Date.now()}`
  await admin('POST', '/key-managers', { ...found, name })
  await window.goto(`${address}/portal/key-managers/${name}`)
  await window.getByRole('button', { name: 'Run check' }).click()
  await window.getByRole('row', { name: /^access_token Not tested/i }).waitFor()
  await admin('DELETE', `/key-managers/${name}`)

  await open(window, '/catalogue', 'API catalogue')
  assert.equal(await window.getByRole('link', { name: 'Add an API' }).evaluate((link) => getComputedStyle(link).textDecorationLine), 'underline', 'a link in a sentence looks like text')

  await fetch(`${address}/devportal/v1/applications`, { method: 'POST', headers: { authorization: `Bearer ${process.env.KEYRAFT_TOKEN}`, 'content-type': 'application/json' }, body: '{"name":"Shop"}' })
  await open(window, '/audit', 'Audit log')
  await window.getByText(/^create application \w+ \(Shop\)$/).waitFor()

  await open(window, '/cluster', 'Cluster')
  await window.getByText(/also needs the cluster’s sealing key/).waitFor()
  await window.getByRole('button', { name: 'Add a node' }).click()
  await window.getByRole('button', { name: 'Create join command' }).click()
  await window.getByRole('note').filter({ hasText: 'works only on the machine of this node' }).waitFor()
})

test('the audit log names who has signed in, and can hide sign-ins', async (t) => {
  const user = await newUser({ roles: ['admin'] })
  const window = await visit(t)
  await window.goto(`${address}/portal/`)
  await window.getByRole('link', { name: 'Sign in' }).click()
  await enter(window, user)
  await heading(window, 'Welcome')
  await open(window, '/audit', 'Audit log')
  await window.getByLabel('Who', { exact: true }).fill(user.username)
  await window.getByRole('button', { name: 'Search' }).click()
  const row = window.getByRole('row').filter({ hasText: `user ${user.username}` }).filter({ hasText: 'signed in' })
  await row.waitFor()
  await window.getByLabel('Hide sign-ins').check()
  await row.waitFor({ state: 'detached' })
})
