// A session is one of the two official SDK clients, with a user at a browser.

import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:https'
import * as v2 from '@modelcontextprotocol/client'
import { ClientCredentialsProvider, PrivateKeyJwtProvider } from '@modelcontextprotocol/sdk/client/auth-extensions.js'
import { UnauthorizedError } from '@modelcontextprotocol/sdk/client/auth.js'
import { Client } from '@modelcontextprotocol/sdk/client/index.js'
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js'
import { signIn } from '../lib/keyraft.mjs'

// sdk1 speaks the protocol version 2025-11-25, which has no headers for the method and the tool.
export const sdk1 = {
  name: 'sdk 1.32', protocol: '2025-11-25', Client, StreamableHTTPClientTransport, UnauthorizedError, ClientCredentialsProvider, PrivateKeyJwtProvider,
  finishAuth: (transport, params) => transport.finishAuth(params.get('code')),
}
export const sdk2 = {
  ...v2, name: 'client 2.6', protocol: '2026-07-28', options: { versionNegotiation: { mode: 'auto' } },
  finishAuth: (transport, params) => transport.finishAuth(params),
}

const redirectUrl = 'http://127.0.0.1:7777/callback' // nothing listens here; signIn stops at this address

// describeClient returns the metadata of a public client with refresh tokens. members change it.
export const describeClient = (members) => ({
  client_name: 'Test agent', redirect_uris: [redirectUrl], grant_types: ['authorization_code', 'refresh_token'], token_endpoint_auth_method: 'none', ...members,
})

// publishDocument serves metadata as a client document until the test t ends, and returns the document's URL.
export async function publishDocument(t, metadata) {
  const tls = { cert: readFileSync(process.env.KEYRAFT_TEST_CERT), key: readFileSync(process.env.KEYRAFT_TEST_KEY) }
  const server = createServer(tls, (_, response) => response.setHeader('content-type', 'application/json').end(JSON.stringify({ ...metadata, client_id: url })))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `https://localhost:${server.address().port}/${randomUUID()}.json`
  t.after(() => server.close().closeAllConnections())
  return url
}

export class Session {
  saved = {} // what the SDK has stored: client, tokens, verifier and discovery
  requests = [] // the SDK's requests, each with url, headers, body and status
  signIns = [] // the parameters of the authorization requests
  #pending = []

  // The session ends with the test t. Without document, client or provider, the SDK registers a client.
  //
  // options.user signs in. options.metadata describes the client, and options.document is its URL.
  // options.client holds the credentials of a client that was made by hand. options.provider replaces the whole
  // OAuth provider. options.dpop is a DPoP session. options.changeResponse(url, response) and
  // options.changeCallback(params) change what the SDK gets to see.
  constructor(t, sdk, url, options) {
    Object.assign(this, { sdk, url, options })
    this.saved.client = options.client
    this.provider = options.provider ?? this.#newProvider()
    t.after(() => this.client?.close())
  }

  #newProvider() {
    const { saved, options } = this
    return {
      redirectUrl,
      clientMetadata: options.metadata ?? describeClient(),
      clientMetadataUrl: options.document,
      clientInformation: () => saved.client,
      saveClientInformation: (client) => { saved.client = client },
      tokens: () => saved.tokens,
      saveTokens: (tokens) => { saved.tokens = tokens },
      codeVerifier: () => saved.verifier,
      saveCodeVerifier: (verifier) => { saved.verifier = verifier },
      discoveryState: () => saved.discovery,
      saveDiscoveryState: (discovery) => { saved.discovery = discovery },
      invalidateCredentials: (what) => { for (const name of what === 'all' ? Object.keys(saved) : [what]) delete saved[name] },
      redirectToAuthorization: (url) => { this.authorizationUrl = url },
      ...(options.dpop && { dpop: () => options.dpop }),
    }
  }

  #fetch = (url, init = {}) => {
    const answer = fetch(url, init).then(async (sent) => {
      const response = (await this.options.changeResponse?.(new URL(url), sent)) ?? sent
      this.requests.push({ url: new URL(url), headers: new Headers(init.headers), body: new URLSearchParams(init.body), status: response.status })
      return response
    })
    this.#pending.push(answer.catch(() => {}))
    return answer
  }

  // tokenRequests lists the requests to the token endpoint.
  get tokenRequests() {
    return this.requests.filter(({ url }) => url.pathname.endsWith('/oauth2/token'))
  }

  async connect() {
    await this.#withSignIn(() => {
      this.client = new this.sdk.Client({ name: 'test', version: '1.0.0' }, this.sdk.options)
      this.transport = new this.sdk.StreamableHTTPClientTransport(new URL(this.url), { authProvider: this.provider, fetch: this.#fetch })
      return this.client.connect(this.transport)
    })
    // SDK 1.32 asks for an event stream in the background. That request must not overlap with a test's next step.
    await this.client.listTools()
    await Promise.all(this.#pending)
    return this
  }

  // call calls a tool and returns its answer. The user signs in at most once for it.
  call(name) {
    return this.#withSignIn(() => this.callWithoutUser(name))
  }

  async callWithoutUser(name) {
    return JSON.parse((await this.client.callTool({ name, arguments: {} })).content[0].text)
  }

  async #withSignIn(action) {
    try {
      return await action()
    } catch (error) {
      if (!(error instanceof this.sdk.UnauthorizedError)) throw error
    }
    this.signIns.push(this.authorizationUrl.searchParams)
    const { searchParams } = await signIn(this.authorizationUrl, this.options.user, { jar: this.options.user.cookies })
    if (searchParams.has('error')) throw new Error(`the sign-in failed: ${searchParams}`)
    this.options.changeCallback?.(searchParams)
    await this.sdk.finishAuth(this.transport, searchParams)
    return action()
  }
}
