// Creates the folder data, with new secrets and one user. See docs/guides/users/own-login.md.

import { randomBytes, randomUUID } from 'node:crypto'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { exportJWK, generateKeyPair } from 'jose'
import { hashPassword, type User } from './users.ts'

if (existsSync('data')) {
  console.error('The folder data exists. To start again with new secrets, remove it.')
  process.exit(1)
}

const newSecret = (bytes: number): string => randomBytes(bytes).toString('base64url')
const { privateKey } = await generateKeyPair('RS256', { extractable: true })
const password = newSecret(12)
const users: User[] = [{ sub: '84211', username: 'alice', password: await hashPassword(password), tier: 'gold', orgs: ['north', 'south'] }]

mkdirSync('data', { mode: 0o700 })
writeFileSync('data/signing-key.json', JSON.stringify({ ...(await exportJWK(privateKey)), kid: randomUUID(), alg: 'RS256' }))
writeFileSync('data/cookie.secret', newSecret(32))
writeFileSync('data/keyraft.secret', newSecret(32))
writeFileSync('data/users.json', JSON.stringify(users, null, 2))
console.log(`Sign in as alice with the password ${password}`)
