// better-auth's OAuth provider in memory. SECRET is its initial access token and the secret of its first clients.
import { createServer } from 'node:http'
import { oauthProvider, oauthProviderAuthServerMetadata } from '@better-auth/oauth-provider'
import { betterAuth } from 'better-auth'
import { memoryAdapter } from 'better-auth/adapters/memory'
import { toNodeHandler } from 'better-auth/node'
import { jwt } from 'better-auth/plugins'

const { ISSUER, PORT, SECRET } = process.env
const client = (clientId, grant) => ({
  id: clientId, clientId, clientSecret: SECRET, grantTypes: [grant], redirectUris: ['https://app.example/cb'],
  tokenEndpointAuthMethod: 'client_secret_basic', scopes: ['read'], clientCredentialsScopes: grant === 'client_credentials' ? ['read'] : [],
})
const tables = 'user session account verification jwks oauthAccessToken oauthRefreshToken oauthConsent oauthResource oauthClientResource'
const rows = Object.fromEntries(tables.split(' ').map((table) => [table, []]))
rows.oauthClient = [client('keyraft', 'client_credentials'), client('machine', 'client_credentials'), client('web', 'authorization_code')]
const auth = betterAuth({
  baseURL: new URL(ISSUER).origin,
  secret: SECRET,
  database: memoryAdapter(rows),
  plugins: [jwt(), oauthProvider({
    loginPage: '/login', consentPage: '/consent', scopes: ['openid', 'read', 'write'], storeClientSecret: { hash: (secret) => secret },
    resources: ['https://orders.example'], enforcePerClientResources: false,
    allowDynamicClientRegistration: true, validateInitialAccessToken: ({ initialAccessToken }) => initialAccessToken === SECRET && {},
  })],
})
const metadata = oauthProviderAuthServerMetadata(auth)
createServer(toNodeHandler((request) => (request.url.includes('/oauth-authorization-server') ? metadata(request) : auth.handler(request)))).listen(PORT, '127.0.0.1')
