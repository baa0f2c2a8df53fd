/** @import * as api from '../index.js' */
/** @import { IncomingMessage, ServerResponse } from 'node:http' */
import { STATUS_CODES } from 'node:http'
import { TokenRefusedError } from './follower.js'

/**
 * Calls `done` when no more of a request can arrive, which may be long after its response.
 * @param {IncomingMessage} req @param {IncomingMessage['socket']} socket @param {() => void} done
 */
function afterUpload(req, socket, done) {
  if (req.complete || socket.destroyed) return done()
  socket.once('close', done) // a request that has been answered does not learn of that
  req.once('end', () => {
    socket.off('close', done)
    done()
  })
}

/**
 * Runs `check` before a stream sends data. It may destroy the socket, so that a write fails as usual.
 * @param {any} stream @param {() => void} check
 */
function checkBeforeWrites(stream, check) {
  // Below Express, each property that a response gains takes microseconds. All of HTTP/1's output passes one method.
  const methods = '_writeRaw' in stream ? ['_writeRaw'] : ['write', 'end', 'flushHeaders', 'writeEarlyHints']
  for (const method of methods.filter((name) => name in stream)) {
    const pass = stream[method]
    stream[method] = (/** @type {unknown[]} */ ...args) => {
      check()
      return pass.apply(stream, args)
    }
  }
}

/** @type {typeof api.requireToken} */
export function requireToken(follower, { jwtVerify, issuer, audience, scopes = [], metadata = false }) {
  const [resource] = [audience].flat()
  if (!jwtVerify || !issuer || !resource) throw new TypeError("requireToken needs jose's jwtVerify, an issuer and an audience")
  const metadataUrl = metadata ? new URL(resource) : undefined
  if (metadataUrl) metadataUrl.pathname = `/.well-known/oauth-protected-resource${metadataUrl.pathname.replace(/^\/$/, '')}`
  const hints = { scope: scopes.join(' '), resource_metadata: metadataUrl }

  /** @param {number} status @param {string} [error] @param {string} [error_description] */
  function refuse(status, error, error_description) {
    const parameters = Object.entries({ error, error_description, ...hints }).filter(([, value]) => value)
    const challenge = `Bearer ${parameters.map(([name, value]) => `${name}="${value}"`).join(', ')}`.trim()
    const headers = status === 503 ? { 'retry-after': '1' } : { 'www-authenticate': challenge }
    return { status, headers: { ...headers, 'content-type': 'application/json' }, body: JSON.stringify({ error, error_description }) }
  }

  /**
   * Returns a refusal, or else watches the token until the exchange has closed and the whole request has arrived.
   * @param {IncomingMessage & { auth?: api.Auth }} req @param {NodeJS.EventEmitter} exchange
   */
  async function admit(req, exchange) {
    const { socket } = req
    const token = /^Bearer +(.+)$/i.exec(req.headers.authorization ?? '')?.[1]
    if (!token) return refuse(401)
    try {
      const verified = await follower.verify(token, { jwtVerify, issuer, audience })
      const claims = { ...verified.payload }
      const granted = claims.scope ? claims.scope.split(' ') : []
      if (!scopes.every((scope) => granted.includes(scope))) return refuse(403, 'insufficient_scope', 'get a token with more scopes')
      req.auth = { token, clientId: claims.client_id, scopes: granted, expiresAt: claims.exp, claims, extra: claims }
      if (socket.destroyed) return
      const release = follower.watch(verified, () => socket.destroy())
      let isWatched = true
      const isCut = () => { // the follower's timer would come too late after the process was paused
        if (!isWatched || follower.fresh) return false
        socket.destroy()
        return true
      }
      const incoming = exchange === socket ? socket : req
      const { push } = incoming
      if (incoming === socket || !req.complete) incoming.push = (...args) => !isCut() && push.apply(incoming, args)
      checkBeforeWrites(exchange, isCut)
      exchange.once('close', () => afterUpload(req, socket, () => {
        isWatched = false
        release()
      }))
    } catch (error) {
      const { status, message } = error instanceof TokenRefusedError ? error : new TokenRefusedError('invalid')
      return refuse(status, status === 503 ? 'temporarily_unavailable' : 'invalid_token', message)
    }
  }

  /** @param {IncomingMessage} req @param {ServerResponse} res @param {() => void} next */
  async function middleware(req, res, next) {
    if (metadataUrl && req.url === metadataUrl.pathname) {
      res.writeHead(200, { 'content-type': 'application/json', 'access-control-allow-origin': '*', 'access-control-allow-headers': '*' })
      res.end(JSON.stringify({ resource, authorization_servers: [issuer], scopes_supported: scopes.length ? scopes : undefined }))
      return
    }
    const refusal = await admit(req, res)
    if (!refusal) return next()
    res.writeHead(refusal.status, refusal.headers)
    res.end(refusal.body)
  }

  /** @type {api.TokenMiddleware['upgrade']} */
  const upgrade = async (req, socket, next) => {
    socket.on('error', () => {}) // Node has removed its own listener, so a reset would end the process
    const refusal = await admit(req, socket)
    if (!refusal) return next()
    const { status, headers, body } = refusal
    const lines = Object.entries({ ...headers, connection: 'close' }).map(([name, value]) => `${name}: ${value}\r\n`)
    socket.end(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${lines.join('')}\r\n${body}`, () => socket.destroy())
  }
  return Object.assign(middleware, { upgrade })
}
