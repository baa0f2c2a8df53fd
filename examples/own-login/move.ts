// This program stands in front of Keyraft's token and revocation endpoints during a move. It trades the old server's refresh
// tokens for Keyraft's, and passes all else on. See docs/guides/users/own-login.md.

import { createServer, type IncomingMessage } from 'node:http'
import { deleteOldToken, findOldToken, markMoved, type OldToken } from './old-server.ts'
import { now, readBody, requireSetting, signAssertion } from './shared.ts'
import { claimsOf, findRisk, findUser } from './users.ts'

const nodes = requireSetting('NODES') // an address of Keyraft that does not lead back to this program
const grace = Number(process.env.GRACE ?? 60) // seconds in which a moved token works again, for retries and racing requests
if (!(grace >= 0)) throw new Error('GRACE must be a number of seconds, such as 60')

const hopHeaders = ['connection', 'keep-alive', 'transfer-encoding', 'content-length', 'content-encoding', 'expect', 'upgrade']

// forward sends a body to Keyraft with the request's own headers, and so with the app's credentials and its DPoP proof.
function forward(request: IncomingMessage, body: string | URLSearchParams): Promise<Response> {
  const headers = Object.entries(request.headersDistinct)
    .filter(([name]) => !hopHeaders.includes(name))
    .flatMap(([name, values = []]) => values.map((value): [string, string] => [name, value]))
  const { method } = request
  return fetch(nodes + request.url, { method, headers, body: body || undefined, redirect: 'manual', signal: AbortSignal.timeout(20_000) })
}

// refuse answers as Keyraft does, so that a web page can read the error too.
function refuse(error: string, description: string, status = 400): Response {
  const headers = { 'Cache-Control': 'no-store', 'Access-Control-Allow-Origin': '*' }
  return Response.json({ error, error_description: description }, { status, headers })
}

async function refreshTokenIn(answer: Response): Promise<string | undefined> {
  return answer.ok ? ((await answer.clone().json()) as { refresh_token?: string }).refresh_token : undefined
}

// trade asks Keyraft for a login like the old one. Keyraft authenticates the client, and refuses the assertion if it comes
// from another client, without the token's key, or for a user who was revoked after she had signed in.
async function trade(request: IncomingMessage, form: URLSearchParams, old: OldToken): Promise<Response> {
  if (old.movedAt !== undefined && now() - old.movedAt > grace) {
    console.warn(`A refresh token of user ${old.sub} at client ${old.clientId} came again after its move. It may have been stolen.`)
    return refuse('invalid_grant', 'the refresh token has been used; sign in again')
  }

  const user = findUser(old.sub)
  const org = old.org ?? user?.orgs[0] ?? ''
  if (!user || findRisk(user, org)) return refuse('invalid_grant', 'the refresh token has ended; sign in again')

  const [scopes, resources] = [form.get('scope')?.split(' ').filter(Boolean) ?? [], form.getAll('resource')]
  if (scopes.some((scope) => !old.scopes.includes(scope))) return refuse('invalid_scope', 'the refresh token lacks that scope')
  if (resources.some((uri) => !old.resources.includes(uri))) return refuse('invalid_target', 'the refresh token lacks that resource')

  const scope = old.scopes.join(' ')
  const { clientId, expires, authTime, acr, amr, cnf } = old
  const claims = { ...claimsOf(user, org), client_id: clientId, scope, cnf, session_expiry: expires, auth_time: authTime, acr, amr }
  const grant = new URLSearchParams([
    ...form.entries().filter(([name]) => name.startsWith('client_')),
    ['grant_type', 'urn:ietf:params:oauth:grant-type:jwt-bearer'],
    ['assertion', await signAssertion(claims)],
    ['scope', scope],
    ...old.resources.map((uri): [string, string] => ['resource', uri]),
  ])
  const answer = await forward(request, grant)

  // The new refresh token has all that the old one had. To get an access token with less, refresh it at once. A proof or a
  // client assertion works only once, so such an app gets all this time, as the response's scope tells it.
  const isPart = (asked: string[], all: string[]): boolean => asked.length > 0 && all.some((one) => !asked.includes(one))
  const wantsLess = isPart(scopes, old.scopes) || isPart(resources, old.resources)
  const refresh_token = wantsLess && !request.headers.dpop && !form.has('client_assertion') && (await refreshTokenIn(answer))
  if (!refresh_token) return answer

  const refresh = new URLSearchParams(form)
  refresh.set('refresh_token', refresh_token)
  const narrowed = await forward(request, refresh)
  if (!narrowed.ok) return narrowed
  return Response.json({ refresh_token, ...((await narrowed.json()) as object) }, { headers: narrowed.headers })
}

async function answerTo(request: IncomingMessage): Promise<Response> {
  const path = request.url?.split('?')[0]
  if (path !== '/oauth2/token' && path !== '/oauth2/revoke') return refuse('invalid_request', 'check the paths in your proxy', 404)
  const body = await readBody(request)
  if (body === undefined) return refuse('invalid_request', 'the request is too large', 413)
  const form = new URLSearchParams(body)

  if (path === '/oauth2/revoke') { // an app that signs out before its token has moved
    const answer = await forward(request, body)
    if (answer.ok) await deleteOldToken(form.get('token') ?? '')
    return answer
  }

  const value = form.get('refresh_token') ?? ''
  const old = form.get('grant_type') === 'refresh_token' && (await findOldToken(value))
  if (!old) return forward(request, body)

  // Only tokens that are complete, and that the app still waits for, use the old one up. After any failure it can try again.
  const answer = await trade(request, form, old)
  if ((await refreshTokenIn(answer)) && !request.socket.destroyed) await markMoved(value)
  return answer
}

const port = Number(process.argv[2] ?? 4001)
createServer(async (request, response) => {
  const send = async (answer: Response): Promise<void> => {
    const body = await answer.bytes()
    response.writeHead(answer.status, [...answer.headers].filter(([name]) => !hopHeaders.includes(name)).flat()).end(body)
  }
  try {
    await send(await answerTo(request))
  } catch (error) {
    console.error(error)
    await send(refuse('temporarily_unavailable', 'try again with the same token', 503))
  }
}).listen(port, '127.0.0.1', () => console.log(`The move is ready on port ${port}.`))
