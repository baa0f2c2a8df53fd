import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { VerifiedTokens } from '../src/verified.js'
import { page, revocation, start, token } from './nodes.js'

const encode = ({ protectedHeader, payload }) =>
  `${[protectedHeader, payload].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')}.signature`
const signed = { ...token, payload: { ...token.payload, aud: 'orders', roles: ['clerk'] } }
const text = encode(signed)

/** Starts a follower that has seen the token twice, and so keeps its claims. The tests with real services use jose itself. */
async function startWithKnownToken(t) {
  const nodes = await start(t)
  let count = 0
  const jwtVerify = async (given, _, { audience }) => {
    count++
    if (given.includes('..')) throw new Error('JWTs MUST NOT use unencoded payload')
    if (given !== text || audience !== 'orders') throw new Error('refused')
    if (Date.now() / 1000 >= signed.payload.exp) throw Object.assign(new Error('expired'), { code: 'ERR_JWT_EXPIRED' })
    return structuredClone(signed)
  }
  const verify = (options, given = text) => nodes.follower.verify(given, { jwtVerify, issuer: 'sts', audience: 'orders', ...options })
  await verify()
  ;(await verify()).payload.roles.push('first')
  return { ...nodes, verify, countVerifications: () => count, jwtVerify }
}

test('a known token is not verified again, and its claims are the same for each request', async (t) => {
  const { verify, countVerifications } = await startWithKnownToken(t)
  ;(await verify()).payload.roles.push('boss')
  assert.deepEqual(await verify(), signed)
  assert.equal(countVerifications(), 1)
})

for (const [name, reason, next] of [
  ['is revoked', 'revoked', { cursor: 'second', revocations: [revocation] }],
  ['loses its key', 'untrusted', { ...page, issuers: { sts: { tenant: 'default', keys: ['other'] } } }],
  ['is older than the feed knows', 'expired', { cursor: 'second', revocations: [], min_exp: signed.payload.exp + 1 }],
]) {
  test(`a known token is refused when it ${name}`, async (t) => {
    const { verify, answer } = await startWithKnownToken(t)
    await answer(next)
    await assert.rejects(verify(), { reason })
  })
}

test('a known token is refused when it expires', async (t) => {
  const { verify } = await startWithKnownToken(t)
  t.mock.method(Date, 'now', () => signed.payload.exp * 1000)
  await assert.rejects(verify(), { reason: 'expired' })
})

test('a known token is verified again when the keys change', async (t) => {
  const { verify, answer, countVerifications } = await startWithKnownToken(t)
  await answer(page)
  await verify()
  assert.equal(countVerifications(), 2)
})

test('a known token counts for nothing under other terms, or with another signature', async (t) => {
  const { verify } = await startWithKnownToken(t)
  await assert.rejects(verify({ audience: 'ledger' }), { reason: 'invalid' })
  await assert.rejects(verify({ jwtVerify: () => Promise.reject(new Error('stricter')) }), { reason: 'invalid' })
  await assert.rejects(verify({}, `${text}x`), { reason: 'invalid' })
  await assert.rejects(verify({}, `${text}x`), { reason: 'invalid' })
})

test('a wrapper around jose sees each call', async (t) => {
  const { verify, jwtVerify } = await startWithKnownToken(t)
  let isBlocked = false
  const wrapper = async (...args) => isBlocked ? Promise.reject(new Error('blocked')) : jwtVerify(...args)
  await verify({ jwtVerify: wrapper })
  isBlocked = true
  await assert.rejects(verify({ jwtVerify: wrapper }), { reason: 'invalid' })
})

test('a flood of tokens pushes out only those that are not in use', async () => {
  const tokens = new VerifiedTokens()
  const verified = []
  const use = (name) => tokens.verifyOnce(`${text}${name}`, '[]', async () => (verified.push(name), signed))
  await use('idle')
  for (let i = 0; i < 100_000; i++) {
    await use(i)
    if (i % 10_000 === 0) await use('busy')
  }
  await use('idle')
  assert.deepEqual(verified.filter((name) => typeof name === 'string'), ['idle', 'busy', 'idle'])
})

for (const [name, makeList] of Object.entries({
  groups: (i) => Array.from({ length: 70 }, (_, n) => `group-${i}-${n}`),
  'empty objects': () => Array.from({ length: 400 }, () => ({})),
})) {
  test(`a flood of tokens with many ${name} that each come twice stays within the stated memory`, async () => {
    setFlagsFromString('--expose-gc')
    const measure = () => (runInNewContext('gc')(), process.memoryUsage().heapUsed)
    const tokens = new VerifiedTokens()
    const before = measure()
    for (let i = 0; i < 7999; i++) {
      const given = encode({ ...signed, payload: { ...signed.payload, jti: String(i), list: makeList(i) } })
      await tokens.verifyOnce(given, '[]', async () => signed)
      await tokens.verifyOnce(given, '[]', assert.fail)
    }
    assert.ok(measure() - before < 30e6)
    assert.ok(tokens, 'in use until here')
  })
}
