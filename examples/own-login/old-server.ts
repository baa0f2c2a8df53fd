// The refresh tokens of the server that Keyraft replaces. Here that is an oidc-provider with the adapter of store.ts, whose
// database OLD_DATABASE names. For another server, rewrite these three functions.

import { existsSync } from 'node:fs'
import { now, requireSetting } from './shared.ts'
import { openStore } from './store.ts'

export interface OldToken {
  clientId: string
  sub: string
  org?: string // if the old server has kept one for the login
  scopes: string[]
  resources: string[]
  cnf?: { jkt?: string; 'x5t#S256'?: string } // its DPoP key or certificate
  expires: number // in Unix seconds, like the other times
  authTime: number
  acr?: string
  amr?: string[]
  movedAt?: number
}

const file = requireSetting('OLD_DATABASE')
if (!existsSync(file)) throw new Error(`${file} does not exist; set OLD_DATABASE to the old server's database`)
const store = openStore(file)
const [tokens, grants, sessions] = ['RefreshToken', 'Grant', 'Session'].map(store)

// findOldToken returns nothing for a token that the old server would have refused.
export async function findOldToken(value: string): Promise<OldToken | undefined> {
  const token = await tokens.find(value)
  if (!token?.grantId || !token.clientId || !token.accountId || (token.consumed && !token.movedAt)) return undefined
  if (token.rar || token.attestationJkt) return undefined // an assertion cannot carry these limits

  const grant = await grants.find(token.grantId)
  if (!grant) return undefined
  let expires = Math.min(token.exp ?? 0, grant.exp ?? Infinity)

  if (token.expiresWithSession) {
    const session = await sessions.findByUid(token.sessionUid ?? '')
    if (session?.accountId !== token.accountId || session.authorizations?.[token.clientId]?.grantId !== token.grantId) return undefined
    expires = Math.min(expires, session.exp ?? Infinity)
  }
  if (expires <= now()) return undefined

  const { jkt, 'x5t#S256': x5t } = token
  return {
    clientId: token.clientId,
    sub: token.accountId,
    scopes: token.scope?.split(' ') ?? [],
    resources: [token.resource ?? []].flat(),
    cnf: jkt || x5t ? { jkt, 'x5t#S256': x5t } : undefined,
    expires,
    authTime: token.authTime ?? Number(token.iiat),
    acr: token.acr,
    amr: token.amr,
    movedAt: token.movedAt as number | undefined,
  }
}

// markMoved keeps the time of the first move. The token also counts as used if you start the old server again.
export async function markMoved(value: string): Promise<void> {
  const token = await tokens.find(value)
  if (token) await tokens.upsert(value, { movedAt: now(), consumed: now(), ...token }, (token.exp ?? 0) - now())
}

export async function deleteOldToken(value: string): Promise<void> {
  await tokens.destroy(value)
}
