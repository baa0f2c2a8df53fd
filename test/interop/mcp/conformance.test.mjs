// The authorization server scenarios of the official conformance suite.

import assert from 'node:assert/strict'
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { signIn } from '../lib/keyraft.mjs'
import { conformance, findFreePort, Program } from './programs.mjs'
import { describeClient, publishDocument } from './session.mjs'
import { openTenant } from './site.mjs'

const resource = 'https://mcp.example.com/mcp'

// The suite runs only with public clients, since it drops --client-secret if the server also lists the method "none".
const metadata = describeClient({ redirect_uris: ['http://127.0.0.1/callback'] })

for (const name of ['default', 'acme']) {
  test(`tenant ${name}`, async (t) => {
    const tenant = await openTenant(name)
    const user = await tenant.newUser()
    await tenant.admin('POST', '/scopes', { name: 'orders:read' })
    await tenant.admin('POST', '/apis', { name: 'orders', kind: 'mcp', subscription: 'open', audience: resource, scopes: ['orders:read'] })

    await t.test('with a client that was made by hand', async (t) => {
      const client = await tenant.admin('POST', '/clients', { ...metadata, scope: 'orders:read' })
      await runSuite(t, tenant, user, client.client_id)
    })
    await t.test('with a client by document', async (t) => runSuite(t, tenant, user, await publishDocument(t, metadata)))
  })
}

async function runSuite(t, tenant, user, clientId) {
  const results = await mkdtemp(join(tmpdir(), 'keyraft-mcp-'))
  const port = await findFreePort(20000)
  const suite = new Program(process.execPath, [
    conformance, 'authorization', '--url', tenant.issuer, '--client-id', clientId, '--resource', resource, '--port', port, '--output-dir', results,
  ])
  t.after(async () => {
    await suite.stop()
    await rm(results, { recursive: true })
  })
  const [, url] = await suite.expect(/^(http\S+\/oauth2\/authorize\S+)\n/m)
  await suite.expect(/Callback server started/)
  await fetch(await signIn(url, user))
  assert.equal(await suite.exitCode, 0, suite.output)

  // The exit code is also 0 after a warning or a skipped check.
  const checks = []
  for (const folder of await readdir(results)) checks.push(...JSON.parse(await readFile(join(results, folder, 'checks.json'))))
  assert.deepEqual(checks.map(({ id, status }) => `${id} ${status}`).sort(), [
    'authorization-code-grant SUCCESS', 'authorization-server-metadata SUCCESS', 'authorization-server-metadata-cimd SUCCESS',
  ], suite.output)
}
