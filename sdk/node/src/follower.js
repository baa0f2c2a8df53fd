/** @import * as api from '../index.js' */
/** @typedef {{ token: api.VerifiedToken, end: (refusal: TokenRefusedError) => void }} Connection */
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { FormerTokens, mayBeFormer } from './former.js'
import { KINDS, readClocks, State } from './state.js'
import { isJose, VerifiedTokens } from './verified.js'

const TOLERATED = { algorithms: ['ES256', 'EdDSA', 'PS256', 'RS256', 'ML-DSA-44', 'ML-DSA-65', 'ML-DSA-87'], clockTolerance: 5 }
const PATIENCE_MS = 5000
const PRUNE_EVERY_MS = 60_000
const MAX_PAGE_BYTES = 64 << 20
const FORM = 'application/x-www-form-urlencoded'
const MESSAGES = {
  stale: 'this service has no recent revocations from Keyraft; try again later',
  untrusted: 'the issuer or signing key of the token is not trusted; get a new token',
  malformed: 'this is not an access token; send the access_token of the token response',
  expired: 'the token has expired; get a new one',
  revoked: 'the token is revoked; get a new one',
  inactive: 'the token is not active; get a new one',
  bound: 'the token is bound to a key, and this service takes only bearer tokens',
  sandbox: 'the token is from a sandbox key, and this service is no sandbox; use a production key',
  invalid: 'the token is not a valid JWT for this service; check its issuer and audience',
}

export class TokenRefusedError extends Error {
  name = 'TokenRefusedError'

  /** @param {api.Reason} reason */
  constructor(reason) {
    super(MESSAGES[reason])
    this.reason = reason
    this.status = /** @type {401 | 503} */ (reason === 'stale' ? 503 : 401)
  }
}

/** @implements {api.Follower} */
export class Follower {
  #state = new State()
  #former = new FormerTokens((token) => this.#askAbout(token))
  #verified = new VerifiedTokens()
  #closing = new AbortController()
  /** @type {Set<Connection>} */
  #watched = new Set()
  /** @type {NodeJS.Timeout | undefined} */
  #staleTimer
  #nodes
  #query
  #options
  #finished = Promise.resolve()

  /** @param {api.FollowerOptions} options */
  constructor({ nodes, credentialFile, instance, boundMs = 30_000, lingerMs = 0, sandbox = false, tls, log = console.warn }) {
    instance ??= `${hostname().replace(/[^\w.-]/g, '-').slice(0, 50)}-${process.pid}`
    if (!Array.isArray(nodes) || !nodes.length || !nodes.every((node) => /^https?:\/\/[^@?#]+$/.test(node))) {
      throw new TypeError('nodes must be a list of URLs, such as ["https://sts.example.com"]')
    }
    if (!/^[\w.-]{1,64}$/.test(instance)) throw new TypeError('instance must be 1 to 64 letters, digits, "-", "_" and "."')
    if (!(boundMs >= 1000 && boundMs <= 86_400_000)) throw new RangeError('boundMs must be from 1000 to 86400000')
    if (!(lingerMs >= 0)) throw new RangeError('lingerMs must not be negative')
    if (typeof sandbox !== 'boolean') throw new TypeError('sandbox must be true or false')
    readCredential(credentialFile)
    this.#nodes = nodes.map((node) => new URL(`${node.replace(/\/+$/, '')}/gateway/v1/feed`))
    this.#query = new URLSearchParams({ instance, process: randomUUID(), kinds: KINDS, bound_ms: `${Math.ceil(boundMs)}` })
    if (lingerMs) this.#query.set('linger_ms', lingerMs === Infinity ? 'unbounded' : `${Math.ceil(lingerMs)}`)
    this.#options = { credentialFile, sandbox, tls, log, timeout: Math.min(PATIENCE_MS, boundMs / 2) }
    /** @type {Promise<void>} */
    this.started = new Promise((resolve) => {
      setTimeout(resolve, PATIENCE_MS).unref()
      this.#finished = this.#follow(resolve).then(resolve).then(() => this.#signOff())
    })
  }

  get fresh() {
    return this.#state.freshMs > 0
  }

  /** @type {api.Follower['verify']} */
  async verify(token, { jwtVerify, issuer, audience }) {
    if (!jwtVerify || !issuer || !audience) throw new TypeError("verify needs jose's jwtVerify, an issuer and an audience")
    const verifyWithJose = () => jwtVerify(token, this.keys(issuer), { issuer, audience, ...TOLERATED }).catch(toRefusal)
    const verifyOnce = () =>
      this.#verified.verifyOnce(token, JSON.stringify([this.#state.issuersVersion, issuer, audience]), verifyWithJose)
    const verified = await this.verifyFormer(token, { issuer, audience }) ?? await (isJose(jwtVerify) ? verifyOnce() : verifyWithJose())
    this.check(verified)
    return verified
  }

  /** @type {api.Follower['keys']} */
  keys(issuer) {
    return async ({ kid }) => {
      await this.started
      if (!this.fresh) throw new TokenRefusedError('stale')
      const key = this.#state.issuers.get(issuer)?.jwks?.keys.find((candidate) => candidate.kid === kid)
      if (!key) throw new TokenRefusedError('untrusted')
      return key
    }
  }

  /** @type {api.Follower['verifyFormer']} */
  async verifyFormer(token, { issuer, audience }) {
    await this.started
    const known = this.#state.issuers.get(issuer)
    if (!known || !mayBeFormer(token, issuer, known)) return undefined
    if (!this.fresh) throw new TokenRefusedError('stale')
    const found = await this.#former.find(token, known)
    if (!found) throw new TokenRefusedError('inactive')
    if (found.payload.exp <= Date.now() / 1000) throw new TokenRefusedError('expired')
    if (![audience].flat().some((name) => [found.payload.aud].flat().includes(name))) throw new TokenRefusedError('invalid')
    return structuredClone(found)
  }

  /** @type {api.Follower['check']} */
  check(token, options) {
    const verdict = this.#state.judge(token)
    if (verdict !== 'ok') throw new TokenRefusedError(verdict)
    if ('cnf' in token.payload && !options?.possessionProven) throw new TokenRefusedError('bound')
    if (token.payload.key_type === 'SANDBOX' && !this.#options.sandbox) throw new TokenRefusedError('sandbox')
  }

  /** @type {api.Follower['watch']} */
  watch(token, end) {
    const connection = { token, end }
    this.#watched.add(connection)
    this.#endRefused([connection])
    return () => this.#watched.delete(connection)
  }

  close() {
    this.#closing.abort()
    this.#state.expire()
    this.#review()
    return this.#finished
  }

  /** @param {Iterable<Connection>} connections */
  #endRefused(connections = this.#watched) {
    for (const connection of connections) {
      const verdict = this.#state.judge(connection.token)
      if (verdict === 'ok') continue
      this.#watched.delete(connection)
      try {
        connection.end(new TokenRefusedError(verdict))
      } catch (error) {
        this.#options.log(`keyraft: cannot end a connection: ${error}`)
      }
    }
  }

  /** Ends the connections of refused tokens now, and again when the data goes stale. */
  #review() {
    clearTimeout(this.#staleTimer)
    if (this.fresh) this.#staleTimer = setTimeout(() => this.#review(), Math.max(this.#state.freshMs, 1))
    this.#endRefused()
  }

  /** @param {() => void} onFresh */
  async #follow(onFresh) {
    const { signal } = this.#closing
    const problems = new Map()
    let pruned = performance.now()
    for (let failures = 0; !signal.aborted; ) {
      const [node, ...others] = this.#nodes
      try {
        const sent = readClocks()
        const page = JSON.parse(await this.#request('GET', node, signal))
        signal.throwIfAborted()
        this.#state.apply(page, sent)
        this.#review()
        this.#query.set('cursor', page.cursor)
        if (this.fresh) onFresh()
        if (sent.monotonic - pruned > PRUNE_EVERY_MS) {
          pruned = sent.monotonic
          this.#state.prune()
        }
        problems.delete(node)
        failures = 0
      } catch (error) {
        if (signal.aborted) return
        const problem = `keyraft: cannot follow ${node.origin}: ${error instanceof AggregateError ? error.errors : error}`
        if (problems.get(node) !== problem) this.#options.log(problem)
        problems.set(node, problem)
        this.#nodes = [...others, node]
        if (++failures % this.#nodes.length === 0) await sleep(Math.random() * 1000)
      }
    }
  }

  async #signOff() {
    for (const node of this.#nodes) {
      try {
        await this.#request('DELETE', node, AbortSignal.timeout(PATIENCE_MS))
        return
      } catch (error) {
        this.#options.log(`keyraft: cannot sign off at ${node.origin}: ${error}`)
      }
    }
  }

  /** @param {string} token of a former server */
  async #askAbout(token) {
    for (const node of this.#nodes) {
      try {
        return await this.#request('POST', new URL(`${node}/former`), AbortSignal.timeout(PATIENCE_MS), new URLSearchParams({ token }))
      } catch {
        // The next node may answer. The poll logs what is wrong with this one.
      }
    }
    throw new TokenRefusedError('stale')
  }

  /** @param {string} method @param {URL} node @param {AbortSignal} signal @param {URLSearchParams} [form] in place of the query */
  async #request(method, node, signal, form) {
    const { credentialFile, tls, timeout } = this.#options
    const headers = { authorization: `Bearer ${readCredential(credentialFile)}`, ...(form && { 'content-type': FORM }) }
    const options = { ...tls, method, signal, timeout, headers }
    /** @type {http.IncomingMessage} */
    const response = await new Promise((resolve, reject) => {
      const request = (node.protocol === 'https:' ? https : http).request(form ? node : `${node}?${this.#query}`, options, resolve)
      request.on('error', reject).on('timeout', () => request.destroy(new Error('the node is silent'))).end(form?.toString())
    })
    if (response.statusCode === 401) {
      this.#state.expire()
      this.#review()
    }
    let body = ''
    for await (const chunk of response.setEncoding('utf8')) {
      body += chunk
      if (body.length > MAX_PAGE_BYTES) throw new Error('the answer is too long')
    }
    if (response.statusCode === 200 || response.statusCode === 204) return body
    const isProblem = response.headers['content-type']?.includes('json')
    throw new Error(`status ${response.statusCode}: ${isProblem ? JSON.parse(body).detail : 'check the URL of the node'}`)
  }
}

/** @param {any} error from jose @returns {never} */
function toRefusal(error) {
  throw error instanceof TokenRefusedError ? error : new TokenRefusedError(error.code === 'ERR_JWT_EXPIRED' ? 'expired' : 'invalid')
}

/** @param {string} file */
function readCredential(file) {
  const credential = file ? readFileSync(file, 'utf8').trim() : ''
  if (!/^[!-~]+$/.test(credential)) throw new TypeError('credentialFile must name a file with the credential on one line')
  return credential
}
