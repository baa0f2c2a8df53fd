// oidc-provider with its default settings and login pages. It gets only what it lacks: a client, accounts with groups, and a store
// that forgets nothing. POST /clock?SECONDS puts its clock forward, and POST /fate?NAME=FATE changes an account.
import { createServer } from 'node:http'
import Provider from 'oidc-provider'

const { CALLBACK, ISSUER, PORT } = process.env

let ahead = 0
const realNow = Date.now
Date.now = () => realNow() + ahead

const rows = new Map()
const adapter = (model) => ({
  upsert: async (id, row) => void rows.set(`${model} ${id}`, row),
  find: async (id) => rows.get(`${model} ${id}`),
  findByUid: async (uid) => rows.values().find((row) => row.kind === model && row.uid === uid),
  consume: async (id) => void Object.assign(rows.get(`${model} ${id}`), { consumed: Math.floor(Date.now() / 1000) }),
  destroy: async (id) => void rows.delete(`${model} ${id}`),
  revokeByGrantId: async (id) => rows.forEach((row, key) => row.grantId === id && rows.delete(key)),
})

const fates = new Map()
const findAccount = (_, sub) => {
  const fate = fates.get(sub)
  if (fate === 'disabled' || fate === 'deleted') return undefined
  return { accountId: sub, claims: () => ({ sub, groups: fate === 'ungrouped' ? [] : ['approvers'] }) }
}

const client = { client_id: 'keyraft', client_secret: 's3cret', redirect_uris: [CALLBACK], grant_types: ['authorization_code', 'refresh_token'] }
const claims = { openid: ['sub'], profile: ['groups'], email: ['email'] }
const serve = new Provider(ISSUER, { adapter, findAccount, claims, clients: [client] }).callback()

createServer((request, response) => {
  const { pathname, search, searchParams } = new URL(request.url, ISSUER)
  if (pathname === '/clock') ahead = 1000 * Number(search.slice(1))
  else if (pathname === '/fate') searchParams.forEach((fate, name) => fates.set(name, fate))
  else return serve(request, response)
  return response.writeHead(204).end()
}).listen(PORT, '127.0.0.1')
