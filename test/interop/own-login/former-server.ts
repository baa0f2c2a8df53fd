// The server that the guide's reader leaves: an oidc-provider with its default paths, rotation and DPoP, and JWT access tokens.

import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { exportJWK, generateKeyPair } from 'jose'
import Provider, { type ClientMetadata } from 'oidc-provider'
import * as oidc from 'openid-client'
import { openStore } from '../../../examples/own-login/store.ts'
import * as site from './site.ts'

export const resource = 'https://orders.example'
const redirectUri = `${site.app}/callback`

export async function startFormerServer(clients: ClientMetadata[]) {
  const store = openStore(join(site.example, 'old.db'))
  const { privateKey } = await generateKeyPair('RS256', { extractable: true })
  const api = { scope: 'orders:read', audience: resource, accessTokenFormat: 'jwt' } as const
  const provider = new Provider(site.issuer, {
    adapter: store,
    jwks: { keys: [await exportJWK(privateKey)] },
    clients: clients.map((client) => ({ redirect_uris: [redirectUri], grant_types: ['authorization_code', 'refresh_token'], ...client })),
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub }) }),
    claims: { openid: ['sub', 'auth_time'] },
    features: {
      revocation: { enabled: true },
      introspection: { enabled: true },
      resourceIndicators: { getResourceServerInfo: () => api, useGrantedResource: () => true },
    },
  })
  const server = provider.listen(0, '127.0.0.1')
  await once(server, 'listening')

  return {
    store,
    provider,
    port: (server.address() as AddressInfo).port,
    stop: () => new Promise((resolve) => server.close(resolve)),

    // signIn stands for a login of an hour ago. It stores that login's code, which the app redeems over HTTP.
    async signIn(config: oidc.Configuration, sub: string, DPoP?: oidc.DPoPHandle) {
      const client = (await provider.Client.find(config.clientMetadata().client_id))!
      const grant = new provider.Grant({ accountId: sub, clientId: client.clientId })
      grant.addOIDCScope('openid offline_access')
      grant.addResourceScope(resource, 'orders:read')

      const pkceCodeVerifier = oidc.randomPKCECodeVerifier()
      const code = await new provider.AuthorizationCode({
        client, accountId: sub, grantId: await grant.save(), gty: 'authorization_code', scope: site.scope, resource, redirectUri,
        authTime: Math.floor(Date.now() / 1000) - 3600,
        codeChallenge: await oidc.calculatePKCECodeChallenge(pkceCodeVerifier), codeChallengeMethod: 'S256',
      }).save()
      const callback = new URL(`${redirectUri}?${new URLSearchParams({ code, iss: site.issuer })}`)
      return oidc.authorizationCodeGrant(config, callback, { pkceCodeVerifier }, undefined, { DPoP })
    },

    // signShortToken returns an access token that ends in a few seconds.
    async signShortToken(sub: string): Promise<string> {
      const client = (await provider.Client.find('web'))!
      const resourceServer = new provider.ResourceServer(resource, api)
      const claims = { client, accountId: sub, grantId: 'short', gty: 'authorization_code', scope: 'orders:read' }
      return new provider.AccessToken({ ...claims, resourceServer, expiresIn: 5 }).save()
    },
  }
}
