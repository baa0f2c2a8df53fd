// The company's users and its risk check. Replace this file with calls to your own systems.

import { argon2, randomBytes, timingSafeEqual } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { TOTP } from 'otpauth'

export interface User {
  sub: string
  username: string
  password: string // from hashPassword
  totp?: string // the secret of her authenticator app, in base32
  tier: string
  orgs: string[]
  blocked?: boolean
}

export interface Login {
  user: User
  acr: string
  amr: string[]
}

export type Failure = 'wrong_credentials' | 'code_required' | 'too_many_attempts'

export const acrValues = { password: 'urn:acme:password', secondFactor: 'urn:acme:mfa' }

const readUsers = (): User[] => JSON.parse(readFileSync('data/users.json', 'utf8'))

export const findUser = (sub: string): User | undefined => readUsers().find((user) => user.sub === sub)

// findRisk says why the user must get no tokens for this organisation. It runs at every login, recheck and move.
export function findRisk(user: User, org: string): string | undefined {
  if (user.blocked) return 'This account is blocked.'
  if (!user.orgs.includes(org)) return 'You are no member of this organisation.'
}

// claimsOf returns what Keyraft learns about a login.
export const claimsOf = (user: User, org: string) => ({ sub: user.sub, preferred_username: user.username, tier: user.tier, org })

export async function hashPassword(password: string, salt = randomBytes(16).toString('hex')): Promise<string> {
  const cost = { memory: 19_456, passes: 2, parallelism: 1, tagLength: 32 }
  const hash = await promisify(argon2)('argon2id', { message: password, nonce: salt, ...cost })
  return `${salt}:${hash.toString('hex')}`
}

const nobodysHash = await hashPassword(randomBytes(16).toString('hex')) // so that an unknown name takes as long as a known one
const attempts = new Map<string, number>() // by name, since the last success
const lastCodeSteps = new Map<string, number>() // by subject, so that a code works once
setInterval(() => attempts.clear(), 15 * 60_000).unref()

// authenticate checks the fields username, password and code, from the web page or from the native app.
export async function authenticate(form: URLSearchParams): Promise<Login | Failure> {
  const username = form.get('username')?.slice(0, 256) ?? ''
  const count = (attempts.get(username) ?? 0) + 1
  attempts.set(username, count) // before the slow hash, so that parallel guesses count too
  if (count > 10) return 'too_many_attempts'

  const user = readUsers().find((user) => user.username === username)
  const stored = user?.password ?? nobodysHash
  const given = await hashPassword(form.get('password') ?? '', stored.split(':')[0])
  if (!timingSafeEqual(Buffer.from(given), Buffer.from(stored)) || !user) return 'wrong_credentials'

  if (user.totp) {
    const code = form.get('code')
    if (!code) return 'code_required'
    const [totp, timestamp] = [new TOTP({ secret: user.totp }), Date.now()]
    const step = totp.counter({ timestamp }) + (totp.validate({ token: code, timestamp }) ?? -Infinity)
    if (step <= (lastCodeSteps.get(user.sub) ?? 0)) return 'wrong_credentials'
    lastCodeSteps.set(user.sub, step)
  }

  attempts.delete(username)
  return user.totp ? { user, acr: acrValues.secondFactor, amr: ['pwd', 'otp'] } : { user, acr: acrValues.password, amr: ['pwd'] }
}
