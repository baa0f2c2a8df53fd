// What the login service and the program for the move have in common.

import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { type JWK, type JWTPayload, SignJWT } from 'jose'

export function requireSetting(name: string): string {
  const value = process.env[name]
  if (value) return value
  console.error(`Set ${name} in the environment; see docs/guides/users/own-login.md.`)
  process.exit(1)
}

export const keyraftIssuer = requireSetting('ISSUER')
export const loginIssuer = requireSetting('LOGIN')
export const signingKey: JWK = JSON.parse(readFileSync('data/signing-key.json', 'utf8'))

export const now = (): number => Math.floor(Date.now() / 1000)

// signAssertion returns a JWT for which Keyraft gives the client the tokens of a login, once.
export function signAssertion(claims: JWTPayload & { sub: string; client_id: string }): Promise<string> {
  return new SignJWT(claims)
    .setProtectedHeader({ typ: 'login-assertion+jwt', alg: 'RS256', kid: signingKey.kid })
    .setIssuer(loginIssuer)
    .setAudience(keyraftIssuer)
    .setJti(randomUUID())
    .setIssuedAt()
    .setExpirationTime('1 minute')
    .sign(signingKey)
}

// readBody returns undefined for a body of more than 256 kB.
export async function readBody(request: IncomingMessage): Promise<string | undefined> {
  let body = ''
  for await (const text of request.setEncoding('utf8').iterator({ destroyOnReturn: false })) {
    body += text
    if (body.length > 256_000) return undefined
  }
  return body
}
