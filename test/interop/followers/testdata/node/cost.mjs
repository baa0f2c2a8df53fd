// Prints what a check costs in CPU time beside jose's verification, for the tokens in the file that the argument names.
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Follower } from '@keyraft/follower'
import { importJWK, jwtVerify, decodeProtectedHeader } from 'jose'

const { KEYRAFT_NODES, KEYRAFT_CREDENTIAL_FILE, KEYRAFT_ISSUER } = process.env
const follower = new Follower({ nodes: [KEYRAFT_NODES], credentialFile: KEYRAFT_CREDENTIAL_FILE, boundMs: 600_000 })
while (!follower.fresh) await sleep(100)
const tokens = readFileSync(process.argv[2], 'utf8').split('\n')
const header = decodeProtectedHeader(tokens[0])
const key = await importJWK(await follower.keys(KEYRAFT_ISSUER)(header))

async function measure(work) {
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / tokens.length
}

const verifications = []
const checks = []
for (let round = 0; round < 21; round++) {
  const verified = []
  verifications.push(await measure(async () => {
    for (const token of tokens) verified.push(await jwtVerify(token, key))
  }))
  checks.push(await measure(() => verified.forEach((token) => follower.check(token))))
}
const [check, verify] = [checks, verifications].map((times) => times.sort((a, b) => a - b)[times.length >> 1])
console.log(`Node, ${header.alg}: check ${check.toFixed(1)} µs / jose ${verify.toFixed(1)} µs = ${(check / verify).toFixed(3)}`)
await follower.close()
