// @ts-check
// An Express API, or with the argument "mcp" an MCP server. Its streams never end by themselves.
import { Follower, requireToken } from '@keyraft/follower'
import { toNodeHandler } from '@modelcontextprotocol/node'
import { createMcpHandler, McpServer } from '@modelcontextprotocol/server'
import express from 'express'
import { jwtVerify } from 'jose'
import { WebSocketServer } from 'ws'

const setting = (/** @type {string} */ name) => process.env[`KEYRAFT_${name}`] ?? ''
const follower = new Follower({
  nodes: setting('NODES').split(','),
  credentialFile: setting('CREDENTIAL_FILE'),
  instance: setting('INSTANCE'),
  boundMs: Number(setting('BOUND_MS')),
})
process.once('SIGTERM', () => follower.close().then(() => process.exit()))
const options = { jwtVerify, issuer: setting('ISSUER'), audience: setting('AUDIENCE'), metadata: process.argv[2] === 'mcp' }
const auth = requireToken(follower, options)
const app = express().use(auth)
const server = app.listen(Number(process.env.PORT), '127.0.0.1')

function createTools() {
  const tools = new McpServer({ name: 'orders', version: '1' })
  tools.registerTool('whoami', {}, ({ http }) => ({ content: [{ type: 'text', text: `caller ${http?.authInfo?.clientId}` }] }))
  tools.registerTool('wait', {}, async ({ mcpReq }) => {
    await mcpReq.notify({ method: 'notifications/progress', params: { progressToken: 1, progress: 1 } })
    return new Promise(() => {})
  })
  return tools
}

if (options.metadata) {
  app.all('/mcp', toNodeHandler(createMcpHandler(createTools)))
} else {
  app.get('/', (/** @type {express.Request & { auth?: import('@keyraft/follower').Auth }} */ req, res) => {
    res.send(`caller ${req.auth?.clientId}`)
  })
  app.get('/admin', requireToken(follower, { ...options, scopes: ['admin'] }), (_, res) => res.end())
  app.get('/events', (_, res) => res.type('text/event-stream').write('data: open\n\n'))
  const sockets = new WebSocketServer({ noServer: true })
  server.on('upgrade', (req, socket, head) => auth.upgrade(req, socket, () => sockets.handleUpgrade(req, socket, head, () => {})))
}
