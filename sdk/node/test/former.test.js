import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { Follower } from '../index.js'

const vectors = JSON.parse(readFileSync(new URL('../../testdata/former-tokens.json', import.meta.url), 'utf8'))
const encode = (part) => Buffer.from(JSON.stringify(part)).toString('base64url')
const tokenOf = ({ header, claims }) => `${encode({ alg: 'RS256', kid: 'old', ...header })}.${encode(claims)}.c2lnbmF0dXJl`

/** Starts a follower of a node that gives the answers of the vectors. `asked` lists the tokens that it was asked about. */
async function start(t, page = vectors.response) {
  const folder = mkdtempSync(join(tmpdir(), 'keyraft-'))
  const credentialFile = join(folder, 'credential')
  writeFileSync(credentialFile, 'secret')
  const node = { asked: [], status: 200 }
  const server = createServer(async (req, res) => {
    if (req.method === 'DELETE') return res.writeHead(204).end()
    if (req.method === 'GET') return req.url.includes('cursor=') || res.end(JSON.stringify(page))
    const token = new URLSearchParams(await text(req)).get('token')
    node.asked.push(token)
    res.writeHead(node.status).end(JSON.stringify(vectors.cases.find((c) => tokenOf(c) === token).answer))
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const follower = new Follower({ nodes: [`http://127.0.0.1:${server.address().port}`], credentialFile, log() {} })
  t.after(async () => {
    await follower.close()
    server.close().closeAllConnections()
    rmSync(folder, { recursive: true })
  })
  await follower.started
  return { follower, node }
}

for (const c of vectors.cases) {
  test(`former vectors: ${c.name}`, async (t) => {
    const { follower } = await start(t)
    const verdict = await follower.verifyFormer(tokenOf(c), vectors).then((token) => {
      follower.check(token)
      assert.deepEqual(token.payload, c.answer.claims)
      return 'ok'
    }).catch((error) => error.reason ?? error)
    assert.equal(verdict, c.verdict)
  })
}

test('requests with one former token share an answer, but no failure', async (t) => {
  const { follower, node } = await start(t)
  const token = tokenOf(vectors.cases[0])
  node.status = 503
  await assert.rejects(follower.verifyFormer(token, vectors), { status: 503 })
  node.status = 200
  await Promise.all([follower.verifyFormer(token, vectors), follower.verifyFormer(token, vectors)])
  assert.equal(node.asked.length, 2)
})

test('no node is asked about our own tokens, junk, or after the former keys have ended', async (t) => {
  const [c] = vectors.cases
  const { follower } = await start(t)
  for (const token of [tokenOf({ ...c, header: { kid: 'k1' } }), tokenOf({ ...c, claims: { iss: 'other' } }), 'junk']) {
    assert.equal(await follower.verifyFormer(token, vectors), undefined)
  }
  const issuers = { [vectors.issuer]: { ...vectors.response.issuers[vectors.issuer], former_until: 1 } }
  const later = await start(t, { ...vectors.response, issuers })
  assert.equal(await later.follower.verifyFormer(tokenOf(c), vectors), undefined)
})
