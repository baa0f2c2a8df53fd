/** @import { VerifiedToken } from '../index.js' */
/** @import { Issuer } from './state.js' */
import { readUnverified } from './verified.js'

const KEEP_MS = 10_000
const MAX_KEPT = 10_000
const MAX_TOKEN_BYTES = 16 << 10

/** What nodes have said about the JWTs of the server that had an issuer before. Only they can tell whom such a token stands for. */
export class FormerTokens {
  /** @type {Map<string, { keys: string, until: number, answer: Promise<VerifiedToken | undefined> }>} */
  #kept = new Map()
  #ask

  /** @param {(token: string) => Promise<string>} ask returns the body of a node's answer */
  constructor(ask) {
    this.#ask = ask
  }

  /**
   * Returns the token as one of Keyraft's, or nothing if it is not active. It rejects if no node answers.
   * @param {string} token @param {Issuer} issuer
   */
  find(token, issuer) {
    const [kept, keys] = [this.#kept.get(token), issuer.keys.join()]
    if (kept?.keys === keys && performance.now() < kept.until) return kept.answer

    const answer = this.#ask(token).then((body) => {
      const { header, claims } = JSON.parse(body)
      return header && claims ? { protectedHeader: header, payload: claims } : undefined
    })
    const forget = () => this.#kept.delete(token)
    answer.then((found) => found ?? forget(), forget)
    forget()
    if (this.#kept.size >= MAX_KEPT) this.#kept.delete(this.#kept.keys().next().value ?? '')
    this.#kept.set(token, { keys, until: performance.now() + KEEP_MS, answer })
    return answer
  }
}

/**
 * Reports whether an unverified token may be from the former server of the issuer with this name.
 * @param {string} token @param {string} name @param {Issuer} issuer
 */
export function mayBeFormer(token, name, { former_until = 0, keys }) {
  if (Date.now() / 1000 >= former_until || token.length > MAX_TOKEN_BYTES) return false
  const read = readUnverified(token)
  return read?.payload.iss === name && !keys.includes(read.protectedHeader.kid ?? '')
}
