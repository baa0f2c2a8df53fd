// Reads lines of a key set's URL and a token, and prints for each library which tokens it accepts.
import { createPublicKey } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { JwtVerifier } from 'aws-jwt-verify'
import { createVerifier } from 'fast-jwt'
import * as jose from 'jose'
import jsonwebtoken from 'jsonwebtoken'
import jwksRsa from 'jwks-rsa'

const fetchSet = async (url) => (await fetch(url)).json()
const kidOf = (token) => jose.decodeProtectedHeader(token).kid

const libraries = {
  'jose 6.3.3': (url, token) => jose.jwtVerify(token, jose.createRemoteJWKSet(new URL(url))),
  async 'jsonwebtoken 9.0.3 with jwks-rsa 4.1.0'(url, token) {
    jsonwebtoken.verify(token, (await jwksRsa({ jwksUri: url }).getSigningKey(kidOf(token))).getPublicKey())
  },
  async 'fast-jwt 6.4.1, given one key'(url, token) {
    const key = (await fetchSet(url)).keys.find(({ kid }) => kid === kidOf(token))
    const algorithms = [key.alg]
    createVerifier({ key: createPublicKey({ key, format: 'jwk' }).export({ type: 'spki', format: 'pem' }), algorithms })(token)
  },
  async 'aws-jwt-verify 5.2.1'(url, token) {
    const verifier = JwtVerifier.create({ issuer: jose.decodeJwt(token).iss, audience: null, jwksUri: url })
    verifier.cacheJwks(await fetchSet(url)) // it fetches only with HTTPS
    verifier.verifySync(token)
  },
}

const cases = readFileSync(0, 'utf8').trim().split('\n').map((line) => line.split(' '))
for (const [name, verify] of Object.entries(libraries)) {
  let marks = ''
  for (const [url, token] of cases) {
    marks += await verify(url, token).then(() => 1, (error) => (console.error(`${name}: ${url}: ${error}`), 0))
  }
  console.log(`${name}\t${marks}`)
}
