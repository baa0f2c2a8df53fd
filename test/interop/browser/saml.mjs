// The other side of SAML, by two libraries that others use: an application (node-saml) that
// has its users sign in at the server, and an identity provider (samlify) at which users of
// the server sign in. Both are of another site than the server.

import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inflateRawSync } from 'node:zlib'
import { SAML } from '@node-saml/node-saml'
import samlify from 'samlify'
import { admin, address } from '../lib/keyraft.mjs'
import { body, form, listen, page } from './app.mjs'

// pair makes a key and its certificate.
function pair() {
  const folder = mkdtempSync(join(tmpdir(), 'keyraft-saml-'))
  try {
    const [key, certificate] = [join(folder, 'key.pem'), join(folder, 'certificate.pem')]
    execFileSync('openssl', ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-days', '2', '-subj', '/CN=test', '-keyout', key, '-out', certificate], { stdio: 'pipe' })
    return { key: readFileSync(key, 'utf8'), certificate: readFileSync(certificate, 'utf8') }
  } finally {
    rmSync(folder, { recursive: true })
  }
}

const served = (server) => ({ url: `http://localhost:${server.address().port}`, close: () => new Promise((resolve) => { server.close(resolve); server.closeAllConnections() }) })
const html = (response, text) => response.writeHead(200, { 'content-type': 'text/html; charset=utf-8' }).end(text)
const metadataOfServer = async () => (await fetch(address + '/saml/metadata')).text()

// startSAMLApp registers an application of SAML and serves it; members change its record. It
// takes logouts by POST, as the library says of itself, or by redirect. One that is deaf gets
// requests and never answers them.
export async function startSAMLApp({ byRedirect = false, ...members } = {}) {
  const keys = pair()
  const server = await listen((request, response) => app.serve(request, response))
  const app = { ...served(server), got: [], told: [], deaf: false }
  const [, idpCert] = /<IDPSSODescriptor[\s\S]*?<ds:X509Certificate>([^<]+)</.exec(await metadataOfServer())
  const saml = new SAML({
    issuer: `${app.url}/metadata`, audience: `${app.url}/metadata`, callbackUrl: `${app.url}/acs`, logoutCallbackUrl: `${app.url}/left`, entryPoint: address + '/saml/sso', logoutUrl: address + '/saml/slo',
    idpCert, idpIssuer: address + '/saml/metadata', privateKey: keys.key, publicCert: keys.certificate, decryptionPvk: keys.key, signatureAlgorithm: 'sha256', digestAlgorithm: 'sha256',
    wantAuthnResponseSigned: true, wantAssertionsSigned: true, validateInResponseTo: 'always', identifierFormat: null, disableRequestedAuthnContext: true,
  })
  let metadata = saml.generateServiceProviderMetadata(keys.certificate, keys.certificate)
  if (byRedirect) metadata = metadata.replace(/(<SingleLogoutService Binding="[^"]*:HTTP-)POST/, '$1Redirect')
  await admin('POST', '/service-providers', { entity_id: `${app.url}/metadata`, display_name: 'Wiki', metadata, ...members })
  app.serve = async (request, response) => {
    const url = new URL(request.url, app.url)
    switch (url.pathname) {
      case '/': return response.writeHead(302, { location: await saml.getAuthorizeUrlAsync('deep/link', undefined, {}) }).end()
      case '/post': return html(response, await saml.getAuthorizeFormAsync('deep/link'))
      case '/acs': {
        const fields = Object.fromEntries(await body(request))
        const { profile } = await saml.validatePostResponseAsync(fields)
        app.got.push(profile)
        return html(response, page('Signed in', `<p id="name">${profile.nameID}</p><p id="relay">${fields.RelayState}</p>`))
      }
      case '/leave': return response.writeHead(302, { location: await saml.getLogoutUrlAsync(app.got.at(-1), '', {}) }).end()
      case '/left': { // its users have left here or elsewhere
        const posted = request.method === 'POST'
        const fields = Object.fromEntries(posted ? await body(request) : url.searchParams)
        const query = url.search.slice(1)
        if (fields.SAMLRequest) {
          const { profile } = posted ? await saml.validatePostRequestAsync(fields) : await saml.validateRedirectAsync(fields, query)
          app.told.push([profile.nameID, profile.sessionIndex])
          if (app.deaf) return
          return response.writeHead(302, { location: await saml.getLogoutResponseUrlAsync(profile, fields.RelayState, {}, true) }).end()
        }
        const answer = Buffer.from(fields.SAMLResponse, 'base64')
        app.answer = [...(posted ? answer : inflateRawSync(answer)).toString().matchAll(/status:(\w+)"/g)].map(([, status]) => status)
        const { loggedOut } = posted ? await saml.validatePostResponseAsync(fields) : await saml.validateRedirectAsync(fields, query)
        return html(response, page(loggedOut ? 'Left' : 'Still there'))
      }
    }
    return response.writeHead(404).end()
  }
  return app
}

const authenticated = (at, session) => `<saml:AuthnStatement AuthnInstant="${at}" SessionIndex="${session}"><saml:AuthnContext><saml:AuthnContextClassRef>urn:oasis:names:tc:SAML:2.0:ac:classes:Password</saml:AuthnContextClassRef></saml:AuthnContext></saml:AuthnStatement>`

// startIdentityProvider serves a provider that lets everybody be who they say, and registers
// it; members change its record. With encrypted its assertions are.
export async function startIdentityProvider(name, { encrypted = false, ...members } = {}) {
  samlify.setSchemaValidator({ validate: async () => 'its schema is not what is tested' })
  const server = await listen((request, response) => provider.serve(request, response))
  const provider = { ...served(server), keys: pair(), left: 0 }
  const binding = (kind, path) => ({ isDefault: true, Binding: `urn:oasis:names:tc:SAML:2.0:bindings:HTTP-${kind}`, Location: provider.url + path })
  const make = () => samlify.IdentityProvider({
    entityID: `${provider.url}/metadata`, signingCert: provider.keys.certificate, privateKey: provider.keys.key, wantAuthnRequestsSigned: true, wantLogoutRequestSigned: true, requestSignatureAlgorithm: 'http://www.w3.org/2001/04/xmldsig-more#rsa-sha256',
    isAssertionEncrypted: encrypted, dataEncryptionAlgorithm: 'http://www.w3.org/2009/xmlenc11#aes128-gcm', nameIDFormat: ['urn:oasis:names:tc:SAML:2.0:nameid-format:persistent'],
    singleSignOnService: [binding('Redirect', '/sso')], singleLogoutService: [binding('Redirect', '/slo')],
    loginResponseTemplate: { context: samlify.SamlLib.defaultLoginResponseTemplate.context, attributes: [{ name: 'mail', valueTag: 'mail', nameFormat: 'urn:oasis:names:tc:SAML:2.0:attrname-format:basic', valueXsiType: 'xs:string' }] },
  })
  let idp = make()
  const sp = samlify.ServiceProvider({ metadata: await metadataOfServer() })
  // roll changes the provider's key, as each has to some day.
  provider.roll = () => { provider.keys = pair(); idp = make(); return idp.getMetadata() }
  provider.metadata = () => idp.getMetadata()
  await admin('POST', '/identity-providers', { name, kind: 'saml', issuer: `${provider.url}/metadata`, metadata: idp.getMetadata(), display_name: name, provision: true, ...members })
  // says is a response about a user, in base64.
  provider.says = async (user, { asked = '', to, audience }) => {
    const now = new Date().toISOString()
    const soon = new Date(Date.now() + 300_000).toISOString()
    const id = `_${crypto.randomUUID()}`
    const { context } = await idp.createLoginResponse(sp, { extract: { request: { id: asked } } }, 'post', { email: user }, {
      customTagReplacement: (template) => ({
        id,
        context: samlify.SamlLib.replaceTagsByValue(template.replace('{AuthnStatement}', authenticated(now, `s-${user}`)), {
          ID: id, AssertionID: `_${crypto.randomUUID()}`, Destination: to, Audience: audience, SubjectRecipient: to, Issuer: `${provider.url}/metadata`, IssueInstant: now, StatusCode: 'urn:oasis:names:tc:SAML:2.0:status:Success',
          ConditionsNotBefore: now, ConditionsNotOnOrAfter: soon, SubjectConfirmationDataNotOnOrAfter: soon, NameIDFormat: 'urn:oasis:names:tc:SAML:2.0:nameid-format:persistent', NameID: user, InResponseTo: asked, attrMail: `${user}@corp.example`,
        }),
      }),
    })
    return context
  }
  const answer = async (asked, user, RelayState) => {
    const to = sp.entityMeta.getAssertionConsumerService('post')
    return page('Back', form(to, Object.entries({ SAMLResponse: await provider.says(user, { asked, to, audience: sp.entityMeta.getEntityID() }), RelayState })))
  }
  provider.serve = async (request, response) => {
    const url = new URL(request.url, provider.url)
    const query = Object.fromEntries(url.searchParams)
    const octetString = url.search.slice(1).split('&').filter((part) => !part.startsWith('Signature=')).join('&')
    switch (url.pathname) {
      case '/metadata': return response.writeHead(200, { 'content-type': 'application/samlmetadata+xml' }).end(idp.getMetadata())
      case '/sso': {
        const { extract } = await idp.parseLoginRequest(sp, 'redirect', { query, octetString })
        return html(response, page('Who are you?', `<form method="post" action="/answer"><input type="hidden" name="id" value="${extract.request.id}"><input type="hidden" name="relay" value="${query.RelayState}"><label>Name <input name="user"></label><button>Sign in</button></form>`))
      }
      case '/answer': {
        const fields = await body(request)
        return html(response, await answer(fields.get('id'), fields.get('user'), fields.get('relay')))
      }
      case '/slo': {
        const { extract } = await idp.parseLogoutRequest(sp, 'redirect', { query, octetString })
        provider.left++
        provider.ended = extract
        const { context } = idp.createLogoutResponse(sp, { extract }, 'redirect', { relayState: query.RelayState })
        return response.writeHead(302, { location: context }).end()
      }
    }
    return response.writeHead(404).end()
  }
  return provider
}
