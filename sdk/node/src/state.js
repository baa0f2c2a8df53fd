/** @import { Reason, VerifiedToken } from '../index.js' */
/**
 * @typedef {{ seq: number, tenant: string, kind: string, target: string, expires_at?: number,
 *   issued_before?: number }} Revocation
 * @typedef {{ tenant: string, keys: string[], former_until?: number, jwks?: { keys: { kty: string, kid: string }[] } }} Issuer
 * @typedef {{ cursor: string, revocations: Revocation[], issuers?: Record<string, Issuer>, min_exp?: number, fresh_ms?: number }} Page
 */
import { isDeepStrictEqual } from 'node:util'

export const KINDS = 'apikey,application,client,grant,key,keymanager,root,session,subject,token'
const CLAIMS = [
  ['token', 'jti'], ['token', 'root'], ['root', 'root'], ['grant', 'gid'],
  ['client', 'client_id'], ['client', 'root_client'], ['subject', 'sub'], ['application', 'app'],
]

/** Reads both clocks, since the monotonic one stops while the machine sleeps and the other can be set back. */
export const readClocks = () => ({ monotonic: performance.now(), wall: Date.now() })

/** What a follower knows, with the rules of docs/reference/revocation-feed.md. */
export class State {
  /** @type {Map<string, Issuer>} */
  issuers = new Map()
  /** Rises with each change of the issuers or their keys. */
  issuersVersion = 0
  /** @type {Map<string, Map<string, Revocation[]>>} by kind and target */
  #revocations = new Map(KINDS.split(',').map((kind) => [kind, new Map()]))
  #minExp = 0
  #dropBelow = 0 // 0 within a snapshot, whose last page may lower #minExp
  #freshUntil = { monotonic: 0, wall: 0 }

  get freshMs() {
    return Math.min(this.#freshUntil.monotonic - performance.now(), this.#freshUntil.wall - Date.now())
  }

  expire() {
    this.#freshUntil = { monotonic: 0, wall: 0 }
  }

  /** @param {Page} page @param {ReturnType<typeof readClocks>} sent */
  apply(page, sent) {
    if (!isWellFormed(page)) throw new Error('the answer is not a page of the revocation feed')
    for (const revocation of page.revocations) {
      const targets = this.#revocations.get(revocation.kind)
      const known = targets?.get(revocation.target) ?? []
      const isKnown = known.some((other) => other.seq === revocation.seq && isDeepStrictEqual(other, revocation))
      if (!isKnown) targets?.set(revocation.target, known.concat(revocation))
    }
    if (page.issuers) {
      this.issuers = new Map(Object.entries(page.issuers))
      this.issuersVersion++
    }
    this.#minExp = page.min_exp ?? this.#minExp
    this.#dropBelow = page.min_exp ?? 0
    if (page.fresh_ms !== undefined) this.#freshUntil = { monotonic: sent.monotonic + page.fresh_ms, wall: sent.wall + page.fresh_ms }
  }

  prune() {
    const isLive = (/** @type {Revocation} */ revocation) => !revocation.expires_at || revocation.expires_at >= this.#dropBelow
    for (const targets of this.#revocations.values()) {
      for (const [target, known] of targets) {
        if (!known.some(isLive)) targets.delete(target)
        else if (!known.every(isLive)) targets.set(target, known.filter(isLive))
      }
    }
  }

  /** @param {VerifiedToken} token @returns {Reason | 'ok'} */
  judge({ protectedHeader: { typ, kid = '' }, payload }) {
    if (this.freshMs <= 0) return 'stale'
    const issuer = this.issuers.get(payload.iss)
    if (!issuer?.keys.includes(kid)) return 'untrusted'
    const isAccessToken = typ === 'at+jwt' || (typ === 'JWT' && payload.token_use === 'access')
    const ev = typeof payload.ev === 'string' && /^\d+\.(\d+)$/.exec(payload.ev)
    if (!isAccessToken || !ev || typeof payload.exp !== 'number') return 'malformed'
    const sources = payload.derived_from ?? []
    if (!Array.isArray(sources) || !sources.every(isText)) return 'malformed'
    if (payload.exp < this.#minExp) return 'expired'

    /** @type {(kind: string, target: string) => boolean | undefined} */
    const isRevoked = (kind, target) =>
      this.#revocations.get(kind)?.get(target)?.some((r) => r.tenant === issuer.tenant && covers(r, Number(ev[1]), payload.iat ?? 0))
    if (isRevoked('key', kid) || isRevoked('keymanager', 'resident')) return 'revoked'
    if (CLAIMS.some(([kind, claim]) => isRevoked(kind, payload[claim]))) return 'revoked'
    for (const source of sources) {
      const colon = source.indexOf(':')
      if (isRevoked(source.slice(0, colon), source.slice(colon + 1))) return 'revoked'
    }
    return 'ok'
  }
}

/** @param {Revocation} revocation @param {number} event @param {number} issuedAt */
function covers({ seq, kind, issued_before }, event, issuedAt) {
  if (seq <= event && kind !== 'key') return false
  return !issued_before || issuedAt <= issued_before
}

const isText = (/** @type {unknown} */ value) => typeof value === 'string'

/** @param {Page} page */
function isWellFormed({ cursor, revocations, issuers = {}, min_exp = 0, fresh_ms = 0 }) {
  /** @param {Revocation} revocation */
  const isRevocation = ({ tenant, kind, target, seq, expires_at = 0, issued_before = 0 }) =>
    [tenant, kind, target].every(isText) && [seq, expires_at, issued_before].every(Number.isInteger)
  if (!isText(cursor) || !Array.isArray(revocations) || ![min_exp, fresh_ms].every(Number.isInteger)) return false
  return revocations.every(isRevocation) && Object.values(issuers).every(({ tenant, keys }) => isText(tenant) && Array.isArray(keys))
}
