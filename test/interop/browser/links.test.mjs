// The portal and the account pages stay below the issuer's URL, which may have a path. visit() fails a test if a script, style or image cannot be loaded.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { address, admin, newUser } from '../lib/keyraft.mjs'
import { enter, heading, launch, quit, visit } from './browser.mjs'
import { open } from './menu.mjs'

before(launch)
after(quit)

// watch opens a window that records every request which is not below the issuer's URL.
async function watch(t) {
  const failover = /\/admin\/v1\/cluster\/watch$/ // on a slow machine, the cluster page asks a node directly (ADR 54)
  const window = await visit(t, { allowed: new RegExp(`${failover.source}|status of 401`) }) // requests that are under way at the sign-out get a 401
  const outside = []
  window.on('request', (request) => request.url().startsWith(`${address}/`) || request.url().startsWith('data:') || failover.test(request.url()) || outside.push(request.url()))
  t.after(() => assert.deepEqual(outside, []))
  return window
}

test('an administrator signs in to the portal, opens its pages and the account, and signs out', async (t) => {
  const user = await newUser({ roles: ['admin'] })
  const window = await watch(t)
  await window.goto(`${address}/portal`)
  await window.getByRole('link', { name: 'Sign in' }).click()
  await enter(window, user)
  await heading(window, 'Welcome')
  for (const name of ['Users', 'OAuth clients', 'APIs']) { // each page loads its own script
    await open(window, name)
  }
  await window.reload()
  await heading(window, 'APIs')
  const cookies = await window.context().cookies()
  assert.deepEqual([...new Set(cookies.map((c) => c.path))], [new URL(address).pathname])
  await window.goto(`${address}/account`)
  await window.getByText(user.username).first().waitFor()
  await window.goto(`${address}/portal`)
  await window.getByRole('button', { name: 'Sign out', exact: true }).first().click()
  await heading(window, 'Sign in to Keyraft') // back at the portal, without a question
  await window.getByRole('link', { name: 'Sign in' }).click()
  await heading(window, 'Sign in')
})

test("an operator watches the cluster and opens a tenant's portal", async (t) => {
  const id = `l${crypto.randomUUID().slice(0, 5)}` // the list starts with the shortest IDs
  await admin('POST', '/tenants', { id })
  const window = await watch(t)
  await window.goto(`${address}/portal`)
  await window.getByLabel('Admin token', { exact: true }).fill(process.env.KEYRAFT_TOKEN)
  await window.getByRole('button', { name: 'Use an admin token' }).click()
  for (const name of ['Cluster', 'Tenants']) {
    await open(window, name)
  }
  await window.locator(`a[href$="/t/${id}/portal"]`).click()
  await window.getByRole('link', { name: 'Sign in' }).click()
  await heading(window, 'Sign in')
  await window.getByLabel('User name').waitFor()
  assert.ok(window.url().startsWith(`${address}/t/${id}/`), window.url())
})
