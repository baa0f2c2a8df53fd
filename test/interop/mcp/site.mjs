// A site is a tenant with three MCP servers behind a real gateway.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { toNodeHandler } from '@modelcontextprotocol/node'
import { createMcpHandler, McpServer } from '@modelcontextprotocol/server'
import { address, admin } from '../lib/keyraft.mjs'
import { keyraft, Program, waitFor } from './programs.mjs'

const password = 'tea-for-two-at-noon'

// openTenant returns the tenant with this name, and creates it unless it is the default tenant. The tenant
// accepts clients by document and by registration.
export async function openTenant(name) {
  const isDefault = name === 'default'
  if (!isDefault) await admin('POST', '/tenants', { id: name })
  await admin('PATCH', `/tenants/${name}`, { client_id_metadata_documents: 'all', id_jag: true })
  const call = (method, path, body) => admin(method, path, body, isDefault ? undefined : name)
  await call('PUT', '/registration-policy', { open: true })
  let users = 0
  return {
    name,
    issuer: isDefault ? address : `${address}/t/${name}`,
    admin: call,
    newUser: async (members) => ({ ...(await call('POST', '/users', { username: `user-${++users}`, password, ...members })), password, cookies: new Map() }),
  }
}

// startSite starts the servers orders, billing and open. The tool delete_order of orders needs a second scope,
// billing accepts the same scope as orders, and open needs no scope. site.received lists the headers of all
// requests that have passed the gateway.
export async function startSite(name) {
  const tenant = await openTenant(name)
  const received = []
  const serve = toNodeHandler(createMcpHandler(newMcpServer))
  const upstream = createServer((request, response) => {
    received.push(request.headers)
    serve(request, response)
  })
  await once(upstream.listen(0, '127.0.0.1'), 'listening')

  const folder = await mkdtemp(join(tmpdir(), 'keyraft-mcp-'))
  const credentialFile = join(folder, 'gateway.cred')
  const { credential } = await admin('POST', '/gateways', { name: `edge-${name}`, tenants: [name] })
  await writeFile(credentialFile, credential, { mode: 0o600 })
  const servers = {
    orders: { host: '127.0.0.1', scopes: ['orders:read'], operations: [{ tool: 'delete_order', scopes: ['orders:admin'] }] },
    billing: { host: 'localhost', scopes: ['orders:read'] },
    open: { host: 'localhost' },
  }
  const gateway = new Program(keyraft, [
    'gateway', '--nodes', address, '--credential-file', credentialFile, '--listen', '127.0.0.1:0', '--proxy-listen', '127.0.0.1:0',
    ...Object.keys(servers).flatMap((api) => ['--backend', `${api}=http://127.0.0.1:${upstream.address().port}`]),
  ])
  const stop = async () => {
    await gateway.stop()
    upstream.close().closeAllConnections()
    await rm(folder, { recursive: true })
  }

  const urls = {}
  try {
    const { port } = new URL(`http://${(await gateway.readReadyLine()).proxy_listen}`)
    await tenant.admin('POST', '/roles', { name: 'manager' })
    await tenant.admin('POST', '/scopes', { name: 'orders:read' })
    await tenant.admin('POST', '/scopes', { name: 'orders:admin', roles: ['manager'] })
    for (const [api, { host, ...rules }] of Object.entries(servers)) {
      urls[api] = `http://${host}:${port}/${api}`
      await tenant.admin('POST', '/apis', { name: api, kind: 'mcp', subscription: 'open', audience: urls[api], ...rules })
      await waitFor(async () => (await fetch(new URL(`/.well-known/oauth-protected-resource/${api}`, urls[api]))).ok, () => gateway.output)
    }
  } catch (error) {
    await stop()
    throw error
  }
  const revoke = async (target) => {
    const { receipt } = await tenant.admin('POST', '/revocations?wait=gateways&timeout=30s', target)
    assert.ok(receipt.some(({ gateway, ok }) => ok && gateway.startsWith(`edge-${name}`)), JSON.stringify(receipt))
  }
  return { ...tenant, urls, received, stop, revoke }
}

// newMcpServer returns a server whose tools answer with their name and the caller that the gateway has named.
function newMcpServer({ requestInfo }) {
  const server = new McpServer({ name: 'orders', version: '1.0.0' })
  for (const tool of ['list_orders', 'delete_order']) {
    const seen = { tool, subject: requestInfo.headers.get('x-keyraft-subject'), client: requestInfo.headers.get('x-keyraft-client') }
    server.registerTool(tool, {}, () => ({ content: [{ type: 'text', text: JSON.stringify(seen) }] }))
  }
  server.registerTool('wait', {}, async ({ mcpReq }) => {
    await mcpReq.notify({ method: 'notifications/progress', params: { progressToken: mcpReq._meta.progressToken, progress: 1 } })
    await once(mcpReq.signal, 'abort')
    return { content: [] }
  })
  return server
}
