// The guide's move, from a real oidc-provider, through nginx with the guide's lines. The apps use openid-client, and keep the
// old server's metadata unless a test says otherwise. Each test goes on from the one before.

import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { decodeJwt, exportJWK, generateKeyPair } from 'jose'
import * as oidc from 'openid-client'
import { type Program, waitFor } from '../mcp/programs.mjs'
import { resource, startFormerServer } from './former-server.ts'
import * as site from './site.ts'

type Tokens = oidc.TokenEndpointResponse & oidc.TokenEndpointResponseHelpers

// Holder is one installation of an app, with its user's login.
interface Holder {
  sub: string
  config: oidc.Configuration
  DPoP?: oidc.DPoPHandle
  old: Tokens // its first from the old server
  tokens: Tokens // its latest
}

const crowdSize = 1000
const grace = 3600 // seconds, so that a busy machine stays within it
const crowd: Holder[] = []
const spares: Record<'web' | 'phone' | 'bound' | 'partner', Holder[]> = { web: [], phone: [], bound: [], partner: [] }

let former: Awaited<ReturnType<typeof startFormerServer>>
let mover: Program
let web: oidc.Configuration
let phone: oidc.Configuration
let askGateway: (token: string) => Promise<string>

before(async () => {
  await site.setUp()
  askGateway = await site.startGateway(`--audience ${resource}`)

  // Like many older libraries, the partner's names the token endpoint in its client assertions.
  const { privateKey, publicKey } = await generateKeyPair('ES256')
  const jwks = { keys: [await exportJWK(publicKey)] }
  await writeFile(join(site.example, 'partner.jwks'), JSON.stringify(jwks))
  await site.run(`keyraft client create --id partner --auth-method private_key_jwt --jwks-file partner.jwks --scope "${site.scope}" \
    --grant refresh_token --set assertion_audience_token_endpoint=true`)
  const signer = oidc.PrivateKeyJwt(privateKey, { [oidc.modifyAssertion]: (_, claims) => void (claims.aud = `${site.issuer}/token`) })

  const secret = await site.readSecret('web')
  former = await startFormerServer([
    { client_id: 'web', client_secret: secret },
    { client_id: 'phone', token_endpoint_auth_method: 'none' },
    { client_id: 'partner', token_endpoint_auth_method: 'private_key_jwt', jwks },
  ])
  await site.configureProxy(site.balanceTo(`server 127.0.0.1:${former.port};`))
  web = await site.discover('web', secret)
  phone = await site.discover('phone')
  const partner = new oidc.Configuration(web.serverMetadata(), 'partner', undefined, signer)
  oidc.allowInsecureRequests(partner)

  const subs: string[] = []
  const signIn = async (kind: string): Promise<Holder> => {
    const config = { web, partner }[kind] ?? phone
    const DPoP = kind === 'bound' ? oidc.getDPoPHandle(config, await oidc.randomDPoPKeyPair()) : undefined
    const sub = String(100_000 + subs.length)
    subs.push(sub)
    const tokens = await former.signIn(config, sub, DPoP)
    return { sub, config, DPoP, old: tokens, tokens }
  }
  for (let i = 0; i < crowdSize; i++) crowd.push(await signIn(['web', 'phone', 'bound'][i % 3]))
  for (const [kind, holders] of Object.entries(spares)) for (let i = 0; i < 12; i++) holders.push(await signIn(kind))
  await site.changeUsers((users) => users.push(...subs.map((sub) => ({ ...users[0], sub, username: `user${sub}` }))))

  await site.run(site.block('former_keys=').replace('--assertion-client web', '$& --assertion-client partner'))
  mover = site.openTerminal(`GRACE=${grace} ${site.block('node move.ts').replace('node', 'exec node')}`)
  await mover.expect(/is ready/)
})

after(async () => {
  await former?.stop()
  await site.stopAll()
})

const take = (kind: keyof typeof spares): Holder => spares[kind].pop()!

async function refresh(holder: Holder, parameters?: Record<string, string>): Promise<Tokens> {
  holder.tokens = await oidc.refreshTokenGrant(holder.config, holder.tokens.refresh_token!, parameters, { DPoP: holder.DPoP })
  return holder.tokens
}

const useOldToken = (holder: Holder): Promise<Tokens> => refresh({ ...holder, tokens: holder.old })

// isOutage reports whether a request has met a server that is down. Any other error would make an app's user sign in.
function isOutage(error: unknown): boolean {
  const { cause } = error as Error
  return cause instanceof Response ? cause.status >= 500 : error instanceof TypeError && error.message === 'fetch failed'
}

// refreshPatiently refreshes as an app does, which tries again after an outage.
function refreshPatiently(holder: Holder): Promise<Tokens> {
  const attempt = () => refresh(holder).catch((error) => (isOutage(error) ? undefined : Promise.reject(error)))
  return waitFor(attempt, () => `no tokens for ${holder.sub}:\n${mover.output}`)
}

// passGrace makes the old token's move older than the grace.
async function passGrace(holder: Holder): Promise<void> {
  const [tokens, value] = [former.store('RefreshToken'), holder.old.refresh_token!]
  const token = await tokens.find(value)
  if (token?.movedAt) await tokens.upsert(value, { ...token, movedAt: Number(token.movedAt) - grace - 1 }, 86_400)
}

const isKeyrafts = (tokens: Tokens): boolean => tokens.refresh_token!.startsWith('krr1_')

test('1,000 refresh tokens move while their clients refresh in a loop, and none has to sign in', async () => {
  const refreshesAtKeyraft = new Map<Holder, number>()
  let refreshes = 0
  const loop = async (holders: Holder[]): Promise<void> => {
    while (holders.some((holder) => (refreshesAtKeyraft.get(holder) ?? 0) < 3)) {
      for (const holder of holders) {
        const tokens = await refreshPatiently(holder)
        refreshes++
        if (isKeyrafts(tokens)) refreshesAtKeyraft.set(holder, (refreshesAtKeyraft.get(holder) ?? 0) + 1)

        const [is, was] = [tokens.claims()!, holder.old.claims()!]
        assert.deepEqual([is.iss, is.sub, is.aud, is.auth_time], [was.iss, was.sub, was.aud, was.auth_time])
        assert.deepEqual(decodeJwt(tokens.access_token).cnf, decodeJwt(holder.old.access_token).cnf)
      }
    }
  }
  const switchOver = async (): Promise<void> => {
    await waitFor(() => refreshes > crowdSize / 2, () => 'the apps do not refresh at the old server')
    await former.stop()
    await site.configureProxy(site.block('upstream move'))
  }

  const lanes = Map.groupBy(crowd, (_, i) => i % 20).values()
  await Promise.all([switchOver(), ...lanes.map(loop)])

  assert.equal(crowd.filter((holder) => isKeyrafts(holder.tokens)).length, crowdSize)
  assert.equal(await askGateway(crowd[0].tokens.access_token), 'passes')
})

test('a moved login has the scopes, the audience and the end of the old token, and the claims of today', async () => {
  const holder = take('web')
  const [tokens, value] = [former.store('RefreshToken'), holder.old.refresh_token!]
  const end = Math.floor(Date.now() / 1000) + 1800 // sooner than an access token would end
  await tokens.upsert(value, { ...(await tokens.find(value)), exp: end }, 86_400)

  for (const moved of [await refresh(holder), await refresh(holder)]) {
    const { aud, exp, tier, org } = decodeJwt(moved.access_token)
    assert.deepEqual({ aud: [aud].flat(), exp, tier, org }, { aud: [resource], exp: end, tier: 'gold', org: 'north' })
    assert.deepEqual(new Set(moved.scope?.split(' ')), new Set(site.scope.split(' ')))
  }
})

test('an app that asks for fewer scopes gets these and keeps the others, but gets no more', async () => {
  const holder = take('web')
  await assert.rejects(refresh(holder, { scope: 'orders:read write' }), { error: 'invalid_scope' })
  await assert.rejects(refresh(holder, { resource: 'https://other.example' }), { error: 'invalid_target' })

  assert.equal((await refresh(holder, { scope: 'orders:read' })).scope, 'orders:read')
  assert.deepEqual(new Set((await refresh(holder)).scope?.split(' ')), new Set(site.scope.split(' ')))
})

test('an app moves that has read the new metadata, or that names the old endpoint in its client assertion', async () => {
  for (const holder of [{ ...take('bound'), config: await site.discover('phone') }, take('partner')]) {
    assert.ok(isKeyrafts(await refresh(holder)))
    assert.ok(isKeyrafts(await refresh(holder)))
  }
})

test("only the token's own client moves it, with its secret or key, and a stranger does not use it up", async () => {
  const [holder, bound] = [take('web'), take('bound')]
  const guesser = new oidc.Configuration(web.serverMetadata(), 'web', undefined, oidc.ClientSecretPost('a guess'))
  oidc.allowInsecureRequests(guesser)
  const otherKey = oidc.getDPoPHandle(phone, await oidc.randomDPoPKeyPair())

  await assert.rejects(refresh({ ...holder, config: phone }), { error: 'invalid_grant' })
  await assert.rejects(refresh({ ...holder, config: guesser }), { status: 401 })
  await assert.rejects(refresh({ ...bound, DPoP: undefined }), { error: 'invalid_grant' })
  await assert.rejects(refresh({ ...bound, DPoP: otherKey }), { error: 'invalid_grant' })

  for (const owner of [holder, bound]) {
    await passGrace(owner)
    assert.ok(isKeyrafts(await refresh(owner)))
  }
})

test('racing requests and a retry all get tokens that go on, and after its grace the used token gets nothing', async () => {
  const holder = take('phone')
  const answers = [...(await Promise.all([useOldToken(holder), useOldToken(holder), useOldToken(holder)])), await useOldToken(holder)]

  await passGrace(holder)
  await assert.rejects(useOldToken(holder), { error: 'invalid_grant' })
  await mover.expect(new RegExp(`user ${holder.sub} .* stolen`))
  for (const tokens of answers) assert.ok(isKeyrafts(await refresh({ ...holder, tokens })))
})

test('a token that the old server has replaced gets nothing', async () => {
  const isReplaced = async (holder: Holder) => {
    const token = await former.store('RefreshToken').find(holder.old.refresh_token!)
    return token?.consumed && !token.movedAt
  }
  assert.ok(await isReplaced(crowd[1]))
  await assert.rejects(useOldToken(crowd[1]), { error: 'invalid_grant' })
})

test('a user who was revoked before she moved gets nothing, and her old access token ends', async () => {
  const holder = take('web')
  assert.equal(await askGateway(holder.old.access_token), 'passes')
  await site.run(site.block('--id fraud'))

  await site.revokeAsFraudSystem(holder.sub)

  await assert.rejects(refresh(holder), { error: 'invalid_grant' })
  assert.notEqual(await askGateway(holder.old.access_token), 'passes')
})

test('nor does one who is blocked, whose grant the old server has revoked, or whose app has signed out', async () => {
  const [blocked, revoked, signedOut] = [take('web'), take('web'), take('phone')]
  await site.changeUsers((users) => (users.find((user) => user.sub === blocked.sub)!.blocked = true))
  await former.provider.Grant.adapter.destroy((await former.provider.RefreshToken.find(revoked.old.refresh_token!))!.grantId!)
  await oidc.tokenRevocation(phone, signedOut.old.refresh_token!)

  for (const holder of [blocked, revoked, signedOut]) await assert.rejects(refresh(holder), { error: 'invalid_grant' })
})

test('an old access token passes the gateway until it expires', async () => {
  assert.equal(await askGateway(crowd[0].old.access_token), 'passes')

  const short = await former.signShortToken(crowd[0].sub)
  while ((await askGateway(short)) === 'passes') await sleep(100)
  assert.ok(Date.now() / 1000 >= decodeJwt(short).exp!, 'it was refused before its end')
})

test("the old server's other paths lead to Keyraft", async () => {
  const old = web.serverMetadata()
  for (const holder of [crowd[0], crowd[2]]) {
    const user = await oidc.fetchUserInfo(holder.config, holder.tokens.access_token, holder.sub, { DPoP: holder.DPoP })
    assert.equal(user.sub, holder.sub)
  }
  assert.equal((await oidc.tokenIntrospection(web, crowd[0].tokens.access_token)).sub, crowd[0].sub)
  assert.equal(await (await fetch(old.jwks_uri!)).text(), await (await fetch(`${site.issuer}/oauth2/jwks`)).text())

  const request = { redirect_uri: `${site.app}/callback`, scope: 'openid' }
  for (const url of [oidc.buildAuthorizationUrl(web, request), await oidc.buildAuthorizationUrlWithPAR(web, request)]) {
    const answer = await fetch(url, { redirect: 'manual' })
    assert.ok(answer.headers.get('location')?.startsWith(site.login), `${url.pathname} answers ${answer.status}`)
  }
  assert.equal((await fetch(old.end_session_endpoint!)).status, 200)
})

test('nobody loses her token while Keyraft has no quorum, is down, or cannot fetch the keys of the login service', async () => {
  const holders = [take('web'), take('phone'), take('bound')]
  for (const stopped of [site.nodes.slice(1), site.nodes.slice(0, 1)]) {
    await Promise.all(stopped.map((node) => node.stop()))
    await Promise.all(holders.map((holder) => assert.rejects(refresh(holder), isOutage)))
  }
  await Promise.all(holders.map(passGrace))

  await site.loginService.stop()
  await Promise.all([0, 1, 2].map((i) => site.launchNode(i).readReadyLine()))
  await refreshPatiently(crowd[0])
  for (const holder of holders) await refresh(holder).catch((error) => assert.ok(isOutage(error), error)) // a node may have kept the keys
  await site.startLoginService()

  for (const holder of holders) assert.ok(isKeyrafts(await refreshPatiently(holder)))
})
