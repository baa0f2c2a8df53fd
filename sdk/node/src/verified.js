/** @import { VerifiedToken } from '../index.js' */
import { hash } from 'node:crypto'

const GENERATION = 50_000

/**
 * Remembers which tokens have passed jose, by their SHA-256 hashes. When the newer of its two sets is full, the older one goes, and
 * with it the tokens that nobody has used since.
 */
export class VerifiedTokens {
  /** @type {Set<string>} */
  #newer = new Set()
  /** @type {Set<string>} */
  #older = new Set()

  /**
   * Calls `verify`, unless it has accepted this token under the same terms and the token has not expired.
   * @param {string} token @param {unknown[]} terms all else that the verification depends on
   * @param {() => Promise<VerifiedToken>} verify
   */
  async verifyOnce(token, terms, verify) {
    const digest = hash('sha256', JSON.stringify(terms) + token, 'base64')

    // Each request gets claims of its own, since its handler may change them.
    const isRecent = this.#newer.has(digest)
    const known = isRecent || this.#older.has(digest) ? readUnverified(token) : undefined
    const verified = known && Date.now() / 1000 < known.payload.exp ? known : await verify()
    if (isRecent) return verified

    if (this.#newer.size >= GENERATION) [this.#newer, this.#older] = [new Set(), this.#newer]
    this.#newer.add(digest)
    return verified
  }
}

/** @type {WeakMap<Function, boolean>} */
const judged = new WeakMap()

/**
 * Reports whether a function is jose's own jwtVerify. A wrapper may check a token's age or a list of its own, so it must see each call.
 * The application brings its own copy of jose, perhaps in a bundle, so only the function's text can tell.
 * @param {Function} jwtVerify
 */
export const isJose = (jwtVerify) =>
  judged.getOrInsertComputed(jwtVerify, () => String(jwtVerify).includes('JWTs MUST NOT use unencoded payload'))

const readPart = (/** @type {string} */ part) => JSON.parse(Buffer.from(part, 'base64url').toString())
let lastHeader = { text: '', value: {} }

/**
 * Returns the header and claims of a JWT, or nothing if it has none.
 * @param {string} token @returns {VerifiedToken | undefined}
 */
export function readUnverified(token) {
  try {
    const [header, claims] = token.split('.', 2)
    if (header !== lastHeader.text) lastHeader = { text: header, value: readPart(header) } // all tokens of one key have the same
    const [protectedHeader, payload] = [{ ...lastHeader.value }, readPart(claims)]
    return payload ? { protectedHeader, payload } : undefined
  } catch {
    return undefined
  }
}
