import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'
import type { SecureContextOptions } from 'node:tls'

/** What jose's jwtVerify returns. */
export interface VerifiedToken {
  protectedHeader: { typ?: string; kid?: string }
  payload: Record<string, any>
}

export type Reason = 'stale' | 'untrusted' | 'malformed' | 'expired' | 'revoked' | 'inactive' | 'bound' | 'sandbox' | 'invalid'

/** Says why a token must not be accepted. Its message is safe to send to the client. */
export class TokenRefusedError extends Error {
  constructor(reason: Reason)
  readonly reason: Reason
  /** 503 if the follower is stale, since a new token would not help. */
  readonly status: 401 | 503
}

export interface FollowerOptions {
  /** URLs of the nodes. When one fails, the next is asked. */
  nodes: string[]
  /** The file from `keyraft gateway register --revocations-only`. It may be replaced at any time. */
  credentialFile: string
  /** The name on receipts. Defaults to the host's name and the process ID. */
  instance?: string
  /** How old the data may become before all tokens are refused. Defaults to 30,000. */
  boundMs?: number
  /** For how long a connection that you do not `watch` outlives its check, or Infinity. Receipts wait that long. */
  lingerMs?: number
  /** This service is a sandbox, or tells test calls from real ones by the claim `key_type`. Otherwise a sandbox key's token is refused. */
  sandbox?: boolean
  /** TLS settings for the nodes, such as `ca`. */
  tls?: SecureContextOptions
  /** Gets each new problem with a node. Defaults to console.warn. */
  log?: (message: string) => void
}

/** Keeps Keyraft's revocations and public keys in memory, from its creation until `close`. */
export class Follower {
  /** Throws if an option is wrong or the credential cannot be read, but not if the nodes are down. */
  constructor(options: FollowerOptions)
  /** Resolves when the first data has arrived, or after five seconds without it. */
  readonly started: Promise<void>
  /** Whether tokens can be accepted now, for a readiness probe. */
  readonly fresh: boolean
  /**
   * Verifies a bearer token with jose, or a former server's at a node, and then does what `check` does. It rejects with
   * TokenRefusedError. The signatures of the last 50,000 to 100,000 tokens are not verified again.
   */
  verify(token: string, options: Pick<TokenOptions, 'jwtVerify' | 'issuer' | 'audience'>): Promise<VerifiedToken>
  /** Returns the issuer's keys as the second argument of jwtVerify, which may then throw TokenRefusedError. */
  keys(issuer: string): (header: { kid?: string }) => Promise<{ kty: string }>
  /**
   * Stands in for jwtVerify if the token may be from the server that had the issuer before (`former_keys`), and otherwise resolves to
   * nothing. It asks a node, which puts the claims into Keyraft's form, and may reject with TokenRefusedError.
   */
  verifyFormer(token: string, expected: { issuer: string; audience: string | string[] }): Promise<VerifiedToken | undefined>
  /** Throws TokenRefusedError unless this is a live access token. One with `cnf` (RFC 7800) needs `possessionProven`. */
  check(token: VerifiedToken, options?: { possessionProven?: boolean }): void
  /**
   * Calls `end` once when a checked token is no longer accepted, and before any receipt says so. It must stop the
   * connection before it returns. Call the returned function when the connection closes by itself.
   */
  watch(token: VerifiedToken, end: (refusal: TokenRefusedError) => void): () => void
  /** Refuses all tokens from now on, ends the watched connections, and tells receipts not to wait. Never rejects. */
  close(): Promise<void>
}

export interface TokenOptions {
  /** From jose 6. It is not called again for a token that it has accepted. A wrapper around it is, at the price of a signature each time. */
  jwtVerify: (token: string, keys: any, options: any) => Promise<VerifiedToken>
  issuer: string
  /** The token's `aud` must contain one of these exactly. */
  audience: string | string[]
  /** The token needs all of these, or the answer is 403. */
  scopes?: string[]
  /** Serves the metadata of the first audience (RFC 9728), by which MCP clients find Keyraft. */
  metadata?: boolean
}

/** The value of `req.auth`. It is also the MCP SDK's AuthInfo, whose `extra` holds the claims. */
export interface Auth {
  token: string
  clientId: string
  scopes: string[]
  expiresAt: number
  claims: Record<string, unknown>
  extra: Record<string, unknown>
}

export interface TokenMiddleware {
  (req: IncomingMessage, res: ServerResponse, next: () => void): Promise<void>
  /** Does the same in a server's event "upgrade", for WebSockets. */
  upgrade(req: IncomingMessage, socket: Duplex, next: () => void): Promise<void>
}

/**
 * Returns middleware that demands a bearer token (RFC 6750) and sets `req.auth`. It drops the connection if the
 * token is refused before the response has ended.
 */
export function requireToken(follower: Follower, options: TokenOptions): TokenMiddleware
