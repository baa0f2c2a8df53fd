// An API behind a real gateway, and its page in the catalogue.

import { once } from 'node:events'
import { createServer } from 'node:http'
import { address, admin } from '../lib/keyraft.mjs'
import { becomes, runGateway } from './gateway.mjs'

// listen starts a server that answers with the request or the given text, and keeps all requests in seen.
export async function listen(t, answer) {
  const seen = []
  const server = createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray()).toString()
    seen.push({ url: request.url, headers: request.headers, body })
    response.setHeader('Content-Type', 'application/json').end(answer ?? JSON.stringify({ reached: `${request.method} ${request.url}`, body: body || undefined }))
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close().closeAllConnections())
  return { server, seen, origin: `http://127.0.0.1:${server.address().port}` }
}

// startProxy returns a backend, and a function that publishes a document behind a gateway's proxy.
export async function startProxy(t, gateway, answer) {
  const backend = await listen(t, answer)
  const { credential } = await admin('POST', '/gateways', { name: gateway })
  const { proxy_listen } = await runGateway(t, credential, '--proxy-listen', '127.0.0.1:0', '--allow-backend', backend.origin)
  const publish = async (name, document, members, settings) => {
    await admin('POST', '/api-imports', { name, document: typeof document === 'string' ? document : JSON.stringify(document), context: `/${name}`, address: `http://${proxy_listen}/${name}`, sandbox: true, ...members })
    await admin('PATCH', `/apis/${name}`, { backend: `${backend.origin}/production`, sandbox_backend: `${backend.origin}/sandbox`, ...settings })
  }
  return { backend, publish, proxy: `http://${proxy_listen}` }
}

// callsTo lets a person's pages call the proxy. It may refuse the first calls of a new key.
export const callsTo = (proxy) => ({ allowed: new RegExp(`fetched ${proxy}/|status of 40[13]`) })

export const viewerOf = (person) => person.main.getByRole('region', { name: 'Documentation of the operations' })
export const openOperation = (person, name) => viewerOf(person).getByRole('navigation').getByRole('button', { name }).first().click()
export const tryIt = (person) => viewerOf(person).getByRole('button', { name: 'Try it' }).click()

// sendUntil sends the call until it gets the status, since a new key reaches the gateway a moment later.
export const sendUntil = (person, status) => becomes(async () => {
  const isCall = (r) => !r.url().startsWith(address) && r.request().method() !== 'OPTIONS'
  const [answer] = await Promise.all([person.window.waitForResponse(isCall), person.button('Send', person.dialog)])
  return answer.status()
}, status)
