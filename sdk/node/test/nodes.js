import { on, once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Follower } from '../index.js'

export const token = { protectedHeader: { typ: 'at+jwt', kid: 'k' }, payload: { iss: 'sts', sub: 'ann', exp: 2e9, ev: '1.1' } }
export const page = { cursor: 'first', revocations: [], issuers: { sts: { tenant: 'default', keys: ['k'] } }, fresh_ms: 600_000 }
export const revocation = { seq: 2, tenant: 'default', kind: 'subject', target: 'ann' }

/** Starts a fresh follower of the nodes /a and /b. `answer` ends the waiting poll, and returns the next one. */
export async function start(t, options) {
  const folder = mkdtempSync(join(tmpdir(), 'keyraft-'))
  const credentialFile = join(folder, 'credential')
  writeFileSync(credentialFile, 'old\n')
  const server = createServer((req, res) => req.method === 'DELETE' && res.writeHead(204).end()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const requests = on(server, 'request')
  const base = `http://127.0.0.1:${server.address().port}`
  const follower = new Follower({ nodes: [`${base}/a`, `${base}/b`], credentialFile, log() {}, ...options })
  t.after(async () => {
    await follower.close()
    server.close().closeAllConnections()
    rmSync(folder, { recursive: true })
  })
  let [req, res] = (await requests.next()).value
  async function answer(body, status = 200) {
    if (body !== undefined) res.writeHead(status, { location: '/elsewhere' }).end(JSON.stringify(body))
    ;[req, res] = (await requests.next()).value
    return req
  }
  await answer(page)
  return { follower, answer, credentialFile }
}
