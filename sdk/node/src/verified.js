/** @import { VerifiedToken } from '../index.js' */
import { hash } from 'node:crypto'

const HASHES = 50_000
const BUSY_TOKENS = 2000
const MAX_BUSY_BYTES = 2048
const MAX_BUSY_VALUES = 100 // an empty object has two bytes, but takes 60

/**
 * A map that forgets. When the newer of its two halves is full, the older one goes, and with it all that nobody has used since.
 * @template V
 */
class Generations {
  /** @type {Map<string, V>} */
  #newer = new Map()
  /** @type {Map<string, V>} */
  #older = new Map()
  #size

  /** @param {number} size of each half */
  constructor(size) {
    this.#size = size
  }

  /** @param {string} key */
  get(key) {
    const recent = this.#newer.get(key)
    const value = recent ?? this.#older.get(key)
    if (value && !recent) this.set(key, value)
    return value
  }

  /** @param {string} key @param {V} value */
  set(key, value) {
    if (this.#newer.size >= this.#size) [this.#newer, this.#older] = [new Map(), this.#newer]
    this.#newer.set(key, value)
  }
}

/** Remembers which tokens have passed jose, by their SHA-256 hashes. Of the busiest it also keeps the claims, which spares the hash. */
export class VerifiedTokens {
  /** @type {Generations<true>} */
  #hashes = new Generations(HASHES)
  /** @type {Generations<{ terms: string, verified: VerifiedToken }>} */
  #busy = new Generations(BUSY_TOKENS)

  /**
   * Calls `verify`, unless it has accepted this token under the same terms and the token has not expired.
   * @param {string} token @param {string} terms all else that the verification depends on, as JSON
   * @param {() => Promise<VerifiedToken>} verify
   */
  async verifyOnce(token, terms, verify) {
    const busy = this.#busy.get(token)
    if (busy?.terms === terms && isLive(busy.verified)) return copy(busy.verified)

    const digest = hash('sha256', terms + token, 'base64')
    const known = this.#hashes.get(digest) && readUnverified(token)
    if (known && isLive(known)) {
      if (isSmall(token, known)) this.#busy.set(token, { terms, verified: copy(known) })
      return known
    }

    const verified = await verify()
    this.#hashes.set(digest, true)
    return verified
  }
}

/** @param {string} token @param {VerifiedToken} verified */
const isSmall = (token, verified) => token.length <= MAX_BUSY_BYTES && JSON.stringify(verified).split(/[[{,]/).length <= MAX_BUSY_VALUES

const isLive = (/** @type {VerifiedToken} */ { payload }) => Date.now() / 1000 < payload.exp

/**
 * Each request gets claims of its own, since its handler may change them. structuredClone would cost more than parsing them again.
 * @template T @param {T} value @returns {T}
 */
function copy(value) {
  if (typeof value !== 'object' || value === null) return value
  const own = /** @type {any} */ (Array.isArray(value) ? [...value] : { ...value })
  for (const name in own) if (typeof own[name] === 'object') own[name] = copy(own[name])
  return own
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
