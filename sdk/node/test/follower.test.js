import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { test } from 'node:test'
import { Follower, requireToken } from '../index.js'
import { readClocks, State } from '../src/state.js'
import { page, revocation, start, token } from './nodes.js'

const vectors = JSON.parse(readFileSync(new URL('../../testdata/revocation-feed.json', import.meta.url), 'utf8'))
for (const { name, steps } of vectors.cases) {
  test(`vectors: ${name}`, () => {
    const state = new State()
    for (const { response, checks = [] } of steps) {
      if (response) state.apply(response, readClocks())
      state.prune()
      for (const { name, header, claims, verdict } of checks) {
        assert.equal(state.judge({ protectedHeader: header, payload: claims }), verdict, name)
      }
    }
  })
}

for (const [name, body, status] of [
  ['silence', undefined],
  ['a redirect', { ...page, cursor: 'bad' }, 307],
  ['null', null],
  ['a page without revocations', { cursor: 'bad' }],
  ['a revocation without a target', { cursor: 'bad', revocations: [{ ...revocation, target: undefined }] }],
]) {
  test(`${name} leads to the next node with the same cursor`, async (t) => {
    const { follower, answer } = await start(t)
    assert.match((await answer(body, status)).url, /^\/b\/.*cursor=first/)
    follower.check(token)
  })
}

test('a 401 closes at once, and a replaced credential opens again', async (t) => {
  const { follower, answer, credentialFile } = await start(t)
  writeFileSync(credentialFile, 'new')
  assert.equal((await answer({}, 401)).headers.authorization, 'Bearer new')
  assert.throws(() => follower.check(token), { status: 503 })
  await answer(page)
  follower.check(token)
})

test('connections end before their revocation is confirmed', async (t) => {
  const { follower, answer } = await start(t)
  const ended = []
  follower.watch(token, () => assert.fail('a callback that throws must not spare the others'))
  follower.watch(token, ({ reason }) => ended.push(reason))
  follower.watch(token, () => ended.push('no longer watched'))()
  assert.match((await answer({ cursor: 'second', revocations: [revocation] })).url, /cursor=second/)
  assert.deepEqual(ended, ['revoked'])
})

for (const [name, body, isCut] of [['an upload that outlasts its response', '', true], ['no finished request', '0\r\n\r\n', false]]) {
  test(`a revocation cuts ${name}`, async (t) => {
    const { follower, answer } = await start(t)
    const guard = requireToken(follower, { jwtVerify: async () => token, issuer: 'sts', audience: 'orders' })
    const server = createServer().listen(0, '127.0.0.1')
    t.after(() => server.close().closeAllConnections())
    await once(server, 'listening')
    const client = connect(server.address().port, '127.0.0.1').on('error', () => {})
    client.write('POST / HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer a\r\nTransfer-Encoding: chunked\r\n\r\n')
    const [req, res] = await once(server, 'request')
    const { socket } = req
    await Promise.all([once(res, 'close'), guard(req.resume(), res, () => res.end())])
    if (body) await Promise.all([once(req, 'close'), client.write(body)])
    await answer({ cursor: 'second', revocations: [revocation] })
    assert.equal(socket.destroyed, isCut)
  })
}

test('connections end when the data goes stale', async (t) => {
  const { follower, answer } = await start(t)
  const ended = new Promise((resolve) => follower.watch(token, resolve))
  await answer({ ...page, fresh_ms: 200 })
  assert.equal((await ended).reason, 'stale')
})

test('no data passes between a pause and the timer that ends the connection', async (t) => {
  const { follower } = await start(t)
  const guard = requireToken(follower, { jwtVerify: async () => token, issuer: 'sts', audience: 'orders' })
  const server = createServer().listen(0, '127.0.0.1')
  t.after(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const client = connect(server.address().port, '127.0.0.1').on('error', () => {})
  client.write('POST / HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer a\r\nTransfer-Encoding: chunked\r\n\r\n')
  const [req, res] = await once(server, 'request')
  await guard(req, res, () => {})
  const later = Date.now() + page.fresh_ms
  t.mock.method(Date, 'now', () => later)
  client.write('4\r\nlate\r\n')
  const first = await new Promise((resolve) => req.on('error', () => {}).on('data', resolve).on('close', resolve))
  assert.equal(first, undefined)
})

for (const [method, data] of [['write', 'late'], ['end', 'late'], ['flushHeaders'], ['writeEarlyHints', { link: '</a>; rel=preload' }]]) {
  test(`${method} sends nothing between a pause and the timer that ends the connection`, async (t) => {
    const { follower } = await start(t)
    const guard = requireToken(follower, { jwtVerify: async () => token, issuer: 'sts', audience: 'orders' })
    const server = createServer().listen(0, '127.0.0.1')
    t.after(() => server.close().closeAllConnections())
    await once(server, 'listening')
    const client = connect(server.address().port, '127.0.0.1').on('error', () => {})
    client.write('GET / HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer a\r\n\r\n')
    const [req, res] = await once(server, 'request')
    await guard(req, res, () => {})
    const later = Date.now() + page.fresh_ms
    t.mock.method(Date, 'now', () => later)
    res[method](data)
    assert.equal(await new Promise((resolve) => client.on('data', resolve).on('close', () => resolve())), undefined)
  })
}

test('data goes stale while the machine sleeps', () => {
  const state = new State()
  state.apply(page, { ...readClocks(), wall: Date.now() - page.fresh_ms })
  assert.equal(state.judge(token), 'stale')
})

test('a bound token needs its proof', async (t) => {
  const { follower } = await start(t)
  const bound = { ...token, payload: { ...token.payload, cnf: { jkt: 'x' } } }
  assert.throws(() => follower.check(bound), { reason: 'bound', status: 401 })
  follower.check(bound, { possessionProven: true })
})

test('only a sandbox takes the token of a sandbox key', async (t) => {
  const ofSandbox = { ...token, payload: { ...token.payload, key_type: 'SANDBOX' } }
  const { follower: production } = await start(t)
  assert.throws(() => production.check(ofSandbox), { reason: 'sandbox', status: 401 })
  production.check(token)

  const { follower: sandbox } = await start(t, { sandbox: true })
  sandbox.check(ofSandbox)
  sandbox.check(token)
  assert.throws(() => new Follower({ nodes: ['http://127.0.0.1'], sandbox: 'false' }), /sandbox must be true or false/)
})

test('lingering connections are declared', async (t) => {
  const { answer } = await start(t, { lingerMs: Infinity })
  assert.match((await answer(page)).url, /linger_ms=unbounded/)
})

test('close refuses tokens before it signs off', async (t) => {
  const { follower, answer } = await start(t)
  follower.close()
  assert.throws(() => follower.check(token), { reason: 'stale' })
  assert.equal((await answer()).method, 'DELETE')
})

test('wrong options are refused at the start', () => {
  assert.throws(() => new Follower({ nodes: 'https://sts' }), /list of URLs/)
  assert.throws(() => new Follower({ nodes: ['https://sts'], boundMs: 30 }), /boundMs/)
  assert.throws(() => new Follower({ nodes: ['https://sts'] }), /credentialFile/)
  assert.throws(() => requireToken(null, { jwtVerify() {}, issuer: 'sts' }), /audience/)
})
