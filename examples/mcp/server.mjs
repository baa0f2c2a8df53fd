// An MCP server with two tools, for docs/start/mcp-server.md. It has no code for sign-in. The gateway checks each
// token, and names the user in a header. Only the gateway may be able to reach this server.

import { createServer } from 'node:http'
import { toNodeHandler } from '@modelcontextprotocol/node'
import {
  createMcpHandler, hostHeaderValidationResponse, localhostAllowedHostnames, localhostAllowedOrigins, McpServer, originValidationResponse,
} from '@modelcontextprotocol/server'
import { z } from 'zod'

const orders = new Map([[1, 'Tea'], [2, 'Coffee']])
const reply = (text) => ({ content: [{ type: 'text', text }] })

const handler = createMcpHandler(({ requestInfo }) => {
  const user = requestInfo.headers.get('X-Keyraft-Subject')
  const server = new McpServer({ name: 'orders', version: '1.0.0' })
  server.registerTool('list_orders', { description: 'List all orders' }, () => reply([...orders].map(([id, item]) => `${id}: ${item}`).join(', ')))
  server.registerTool('delete_order', { description: 'Delete an order', inputSchema: z.object({ id: z.number() }) }, ({ id }) => {
    if (!orders.delete(id)) return { ...reply(`Order ${id} does not exist.`), isError: true }
    console.log(`User ${user} deleted order ${id}.`)
    return reply(`Deleted order ${id}.`)
  })
  return server
})

// These checks keep web pages of other sites from calling the server through a browser on this machine.
const fetch = async (request) =>
  hostHeaderValidationResponse(request, localhostAllowedHostnames()) ?? originValidationResponse(request, localhostAllowedOrigins()) ?? handler.fetch(request)

const port = Number(process.argv[2] ?? 3000)
createServer(toNodeHandler({ fetch })).listen(port, '127.0.0.1', () => console.log(`The MCP server is ready on port ${port}.`))
