// A company's login service: an OpenID provider whose only client is Keyraft. See docs/guides/users/own-login.md.

import { readFileSync } from 'node:fs'
import { createServer } from 'node:https'
import Provider, { errors, interactionPolicy } from 'oidc-provider'
import { showError, showLogin, showLogout, showSignedOut } from './screens.ts'
import { keyraftIssuer, loginIssuer, now, readBody, signAssertion, signingKey } from './shared.ts'
import { openStore } from './store.ts'
import { acrValues, authenticate, claimsOf, findRisk, findUser } from './users.ts'

const nativeClient = 'phone'
const loginLifetime = 30 * 86_400 // seconds; a login at Keyraft ends with its refresh token here

const store = openStore('data/login.db')
const orgsByGrant = store('Organisation')

const policy = interactionPolicy.base()
policy.get('consent')?.checks.clear() // Keyraft is the company's own, so nobody has to allow it

const provider = new Provider(loginIssuer, {
  adapter: store,
  jwks: { keys: [signingKey] },
  cookies: { keys: [readFileSync('data/cookie.secret', 'utf8')] },
  clients: [{
    client_id: 'keyraft',
    client_secret: readFileSync('data/keyraft.secret', 'utf8'),
    grant_types: ['authorization_code', 'refresh_token'],
    redirect_uris: [`${keyraftIssuer}/login/callback/acme`],
    post_logout_redirect_uris: [`${keyraftIssuer}/login/left`],
  }],
  responseTypes: ['code'],
  scopes: ['openid'],
  claims: { openid: ['sub', 'acr', 'amr', 'preferred_username', 'tier', 'org'] },
  acrValues: Object.values(acrValues),
  extraParams: ['org'],

  // Keyraft gets a refresh token for every login, and uses it to ask again.
  issueRefreshToken: () => true,
  rotateRefreshToken: false,
  expiresWithSession: () => false,
  ttl: { Interaction: 900, AccessToken: 300, IdToken: 300, Session: 12 * 3600, Grant: loginLifetime, RefreshToken: loginLifetime },

  // This runs at every authorization, also if she is signed in. Each gets a grant of its own, which keeps its organisation.
  async loadExistingGrant({ oidc }) {
    const user = findUser(oidc.account!.accountId)!
    const org = String(oidc.params?.org ?? user.orgs[0])
    const risk = findRisk(user, org)
    if (risk) throw new errors.AccessDenied(risk)

    const grant = new provider.Grant({ accountId: user.sub, clientId: 'keyraft' })
    grant.addOIDCScope('openid')
    await orgsByGrant.upsert(await grant.save(), { org }, loginLifetime)
    return grant
  },

  // With a token, this is a redeemed code or a recheck. Returning nothing ends that login at Keyraft.
  async findAccount(_, sub, token) {
    const user = findUser(sub)
    if (!user) return undefined
    if (!token?.grantId) return { accountId: sub, claims: () => ({ sub }) }

    const org = String((await orgsByGrant.find(token.grantId))?.org)
    return findRisk(user, org) ? undefined : { accountId: sub, claims: () => claimsOf(user, org) }
  },

  interactions: { policy, url: (_, interaction) => `/sign-in/${interaction.uid}` },
  renderError: (ctx, out) => showError(ctx, out.error_description ?? out.error),
  clientBasedCORS: () => false,
  features: {
    devInteractions: { enabled: false },
    resourceIndicators: { enabled: false },
    revocation: { enabled: true },
    rpInitiatedLogout: { logoutSource: showLogout, postLogoutSuccessSource: showSignedOut },
  },
})
provider.on('server_error', (_, error) => console.error(error))

// The web page. The interaction's cookie is SameSite, so no other site can post this form.
provider.use(async (ctx, next) => {
  if (!ctx.path.startsWith('/sign-in/')) return next()

  const interaction = await provider.interactionDetails(ctx.req, ctx.res).catch((error: unknown) => {
    if (!(error instanceof errors.SessionNotFound)) throw error
  })
  if (!interaction) {
    ctx.status = 400
    return showError(ctx, 'This page has expired. Go back to the application, and sign in from there.')
  }
  if (ctx.method !== 'POST') return showLogin(ctx, String(interaction.params.login_hint ?? ''))

  const form = new URLSearchParams((await readBody(ctx.req)) ?? ctx.throw(413))
  const login = await authenticate(form)
  if (typeof login === 'string') return showLogin(ctx, form.get('username') ?? '', login)

  ctx.status = 303
  ctx.redirect(await provider.interactionResult(ctx.req, ctx.res, { login: { accountId: login.user.sub, acr: login.acr, amr: login.amr } }))
})

// The native app shows screens of its own, posts their fields here, and takes the assertion to Keyraft.
provider.use(async (ctx, next) => {
  if (ctx.path !== '/native/sign-in' || ctx.method !== 'POST') return next()
  ctx.set('Cache-Control', 'no-store')
  const refuse = (error: string, description?: string): void => {
    ctx.status = 400
    ctx.body = { error, error_description: description }
  }

  const form = new URLSearchParams((await readBody(ctx.req)) ?? ctx.throw(413))
  const login = await authenticate(form)
  if (typeof login === 'string') return refuse(login)

  const { user, acr, amr } = login
  const org = form.get('org') || user.orgs[0]
  const risk = findRisk(user, org)
  if (risk) return refuse('access_denied', risk)

  const jkt = form.get('dpop_jkt')
  const cnf = jkt ? { jkt } : undefined
  ctx.body = { assertion: await signAssertion({ ...claimsOf(user, org), client_id: nativeClient, auth_time: now(), acr, amr, cnf }) }
})

const port = Number(process.argv[2] ?? 4000)
const tls = { cert: readFileSync('data/tls.crt'), key: readFileSync('data/tls.key') }
createServer(tls, provider.callback()).listen(port, '127.0.0.1', () => console.log(`The login service is ready on port ${port}.`))
