// node-oidc-provider with registration and its management. SECRET is its initial access token and the secret of its first clients.
// With FORMAT=jwt, it issues JWTs for a resource, and has a client for machines.
import Provider from 'oidc-provider'

const { FORMAT, ISSUER, PORT, SECRET } = process.env
const on = { enabled: true }
const machine = { client_secret: SECRET, grant_types: ['client_credentials'], response_types: [], redirect_uris: [] }
const web = { client_id: 'web', client_secret: SECRET, redirect_uris: ['https://app.example/cb'] }
const resourceIndicators = { ...on, getResourceServerInfo: () => ({ scope: 'read write', accessTokenFormat: 'jwt' }) }
const settings = {
  scopes: ['openid', 'offline_access', 'read', 'write'],
  clients: [{ ...machine, client_id: 'keyraft' }, web],
  features: { clientCredentials: on, introspection: on, revocation: on, registrationManagement: on, registration: { ...on, initialAccessToken: SECRET } },
}
if (FORMAT === 'jwt') {
  web.grant_types = ['authorization_code', 'refresh_token']
  settings.clients.push({ ...machine, client_id: 'machine' })
  settings.features.resourceIndicators = resourceIndicators
  settings.issueRefreshToken = () => true
}
new Provider(ISSUER, settings).listen(PORT, '127.0.0.1')
