import type { paths } from './schema'

// This is the typed client for the public API. Paths, parameters, bodies and responses come from docs/openapi.yaml. The
// session is in a cookie that scripts cannot read. A header tells the server that the request comes from the portal.

// meta reads a meta tag that the node fills in. Under the vite development server, the values are empty.
const meta = (name: string) => (document.querySelector<HTMLMetaElement>(`meta[name=${name}]`)?.content ?? '').replace(/^__\w+__$/, '')

/** root is the path of the cluster's issuer, such as '' or '/auth'. */
export const root = meta('root')
/** base is the path prefix of this portal's tenant, such as '', '/t/acme' or '/auth/t/acme'. */
export const base = meta('base')
export const nonce = meta('nonce')
/** brand is the tenant's name, logo and colours. A colour is '' unless the tenant has chosen one. */
export const brand = { name: meta('brand') || 'Keyraft', logo: meta('logo'), accent: meta('accent'), background: meta('background') }
/** callable is the address of the one API that the Content Security Policy lets this page call, or ''. */
export const callable = decodeURIComponent(meta('callable'))

type Method = 'get' | 'post' | 'put' | 'patch' | 'delete'
export type Operation<P extends keyof paths, M extends Method> = paths[P] extends Record<M, infer O> ? O : never
type Json<T> = T extends { content: { 'application/json': infer B } } ? B : undefined
// Some writes answer 200 only for a dry run, which tryCall sends.
type Real<R> = R extends { 200: { content: { 'application/json': infer B } } } ? (keyof B extends 'access_changes' ? Omit<R, 200> : R) : R
type Success<R> = R extends { 200: infer A } ? A : R extends { 201: infer A } ? A : R extends { 202: infer A } ? A : undefined
type Body<O> = O extends { requestBody?: infer B } ? Json<NonNullable<B>> : undefined
type Answer<O> = O extends { responses: infer R } ? Json<Success<Real<R>>> : undefined
type PathParams<O> = O extends { parameters: { path: infer P } } ? Omit<P, 'tenant'> : Record<string, never>
type QueryParams<O> = O extends { parameters: { query?: infer Q } } ? Q : undefined

export type Options<O> = {
  path?: PathParams<O>
  query?: QueryParams<O>
  body?: Body<O>
  /** the ETag that a change is based on */
  match?: string
  /** gets the record as it is stored now, and throws if the user has not seen that. The change then names this version. */
  seen?: (stored: never) => void
  /** runs before a write, but not before its repeat, and can stop it by throwing */
  before?: () => Promise<unknown>
  signal?: AbortSignal
}

/** Problem is an API error (RFC 9457), with the message to show and the field that caused it. */
export class Problem extends Error {
  constructor(
    readonly status: number,
    readonly code: string,
    readonly detail: string,
    readonly field = '',
    readonly requestId = '',
    readonly members: Record<string, unknown> = {},
  ) {
    super(detail)
  }
}

/** isUnknown reports whether a write that has failed with this error may have happened all the same. */
export const isUnknown = (error: unknown) => error instanceof Problem && error.code === 'outcome_unknown'

// refused converts an error response to a Problem. The server words it for the portal, which it knows by its header.
const refused = async (answer: Response) => {
  let doc: Record<string, unknown> = {}
  try {
    doc = await answer.json()
  } catch {
    // The body is not JSON, for example a proxy's error page.
  }
  const text = (name: string) => (typeof doc[name] === 'string' ? (doc[name] as string) : '')
  return new Problem(
    answer.status,
    text('code') || text('error') || String(answer.status),
    text('detail') || text('error_description') || answer.statusText,
    text('field'),
    answer.headers.get('X-Request-Id') ?? '',
    doc,
  )
}

const maxRetries = 3
/** retryAfter returns the seconds after which a busy node wants the request again, or 0 if it names none or too many to wait for. */
const retryAfter = (answer: Response) => {
  const seconds = Number(answer.headers.get('Retry-After'))
  return answer.status === 503 && seconds > 0 && seconds <= 10 ? seconds : 0
}

/** changesNothing reports whether a request only reads, as previews and dry runs do too. */
const changesNothing = (path: string, { method = 'GET', body }: RequestInit) =>
  method === 'GET' ||
  /[?&]dry_run=true(&|$)/.test(path) ||
  (path.includes('/api-imports') && String(body).includes('"dry_run":true')) ||
  (method === 'POST' && /(\/(explain|discover|passes)|[/-]preview)$/.test(path))

const noAnswer = (reads: boolean) => new Problem(0, reads ? 'unreachable' : 'outcome_unknown', '')

/**
 * send requests a path under this tenant or another prefix. It retries once if the access token has expired. A read or a dry run
 * is also repeated when a busy node asks for that.
 */
export const send = async (path: string, init: RequestInit = {}, below = base): Promise<Response> => {
  const ask = () =>
    fetch(below + path, {
      ...init,
      credentials: 'same-origin',
      headers: { Accept: 'application/json', 'Accept-Language': document.documentElement.lang, 'X-Keyraft-Portal': '1', ...init.headers },
    })
  const reads = changesNothing(path, init)
  let answer: Response
  try {
    answer = await ask()
    if (answer.status === 401 && !path.startsWith('/portal/session') && !tooLongAgo(answer) && (await renew())) answer = await ask()
    for (let retries = 0; reads && retries < maxRetries && retryAfter(answer); retries++) {
      const seconds = retryAfter(answer)
      await new Promise((resume) => setTimeout(resume, seconds * 1000))
      answer = await ask()
    }
  } catch (e) {
    if (e instanceof DOMException && e.name === 'AbortError') throw e
    throw noAnswer(reads)
  }
  if (!reads && answer.status >= 500 && !answer.headers.get('Content-Type')?.includes('json')) throw noAnswer(reads) // a proxy gave up
  if (!answer.ok) {
    if (answer.status === 401 && !tooLongAgo(answer)) ended()
    throw await refused(answer)
  }
  const isChange = (init.method ?? 'GET') !== 'GET'
  if (isChange && answer.headers.get('Content-Type')?.includes('/json'))
    answered(
      await answer
        .clone()
        .json()
        .catch(() => undefined),
    )
  return answer
}

let answered: (body: unknown) => void = () => {}
/** onAnswer registers a callback that gets the JSON body of the answer to every change. */
export const onAnswer = (tell: typeof answered) => (answered = tell)

/** tooLongAgo reports whether the session is valid but the request requires a recent login (RFC 9470). */
const tooLongAgo = (answer: Response) => (answer.headers.get('WWW-Authenticate') ?? '').includes('insufficient_user_authentication')

let renewing: Promise<boolean> | undefined
/** renew gets a new access token. Concurrent calls share one request. */
const renew = () =>
  (renewing ??= fetch(`${base}/portal/session`, { method: 'POST', headers: { 'X-Keyraft-Portal': '1' } })
    .then(async (r) => r.ok && ((await r.json()) as { signed_in: boolean }).signed_in)
    .finally(() => (renewing = undefined)))

let ended = () => {}
/** onEnd registers a callback that runs when the session ends. */
export const onEnd = (tell: () => void) => (ended = tell)

/** segmentOf encodes a value for a path. A URL, such as the ID of a client by document, becomes a tilde and its base64url. */
export const segmentOf = (value: string) =>
  /^https:\/\/[!-~]+$/.test(value)
    ? `~${btoa(value).replace(/\+/g, '-').replace(/\//g, '_').replace(/=+$/, '')}`
    : encodeURIComponent(value)

export type Review = (method: string, path: string, o: { query?: object; body?: unknown }) => Promise<Record<string, true>>
let review: Review | undefined
/** onWrite registers a callback that runs before each write. It returns further query parameters, or stops the write by throwing. */
export const onWrite = (check: Review | undefined) => void (review = check)

type NewScopesAnswer = 'grant_new_scopes' | 'withhold_new_scopes'
let askAboutScopes: ((refusal: Problem) => Promise<NewScopesAnswer>) | undefined
/** onNewScopes registers a callback that says whether an API's approved subscribers get the scopes that a write brings. */
export const onNewScopes = (ask: typeof askAboutScopes) => void (askAboutScopes = ask)
const mayBringScopes = /^(post \/admin\/v1\/(apis|api-imports|apis\/\{id\}\/versions)|(put|patch) \/admin\/v1\/apis\/\{id\})$/

/** unsettled holds the headers and options of the writes that may have happened. A repeat sends them again, and so happens once. */
const unsettled = new Map<string, { headers: Record<string, string>; options: Record<string, true> }>()
/** forgetWrites ends an intent: the same request is a new write from now on. */
export const forgetWrites = () => unsettled.clear()

let writesUnderWay = 0
/** isWriting reports whether a write may have happened of which the page has not heard yet. */
export const isWriting = () => writesUnderWay > 0 || unsettled.size > 0

const versions = new WeakMap<object, string>()
const etagOf = (answer: Response) => answer.headers.get('ETag')?.replace(/^W\//, '') // a proxy that compresses makes it weak

/** versionOf returns the ETag with which a record was loaded. As `match`, it keeps a deletion from hitting a later record of that name. */
export const versionOf = (record: unknown) => versions.get(record as object)

/** withVersion notes the version of a record, or of its copy. */
export const withVersion = <T>(record: T, version?: string) => {
  if (version && record instanceof Object) versions.set(record, version)
  return record
}

/** call sends an API request. It throws a Problem on failure. */
export const call = async <P extends keyof paths, M extends Method>(
  method: M,
  path: P,
  o: Options<Operation<P, M>> = {},
): Promise<Answer<Operation<P, M>>> => {
  const params = (o.path ?? {}) as Record<string, string>
  const at = (path as string).replace(/\{(\w+)\}/g, (_, name: string) => segmentOf(params[name] ?? ''))
  const query = new URLSearchParams()
  for (const [name, value] of Object.entries((o.query ?? {}) as Record<string, unknown>)) {
    if (value !== undefined && value !== '' && value !== null) query.set(name, String(value))
  }
  const target = () => (query.size ? `${at}?${query}` : at)
  const init = { method: method.toUpperCase(), body: JSON.stringify(o.body), signal: o.signal }
  const reads = changesNothing(target(), init)
  const request = `${method} ${at} ${init.body}`

  if (!reads && askAboutScopes && mayBringScopes.test(`${method} ${path}`)) query.set('ask_new_scopes', 'true')

  const prepare = async () => {
    const headers: Record<string, string> = reads ? {} : { 'Idempotency-Key': crypto.randomUUID() }
    if (init.body) headers['Content-Type'] = method === 'patch' ? 'application/merge-patch+json' : 'application/json'
    let match = o.match
    if (o.seen && !reads) {
      const stored = await send(at)
      o.seen((await stored.json()) as never)
      match = etagOf(stored)
    }
    return match ? { ...headers, 'If-Match': match } : headers
  }
  const repeated = reads ? undefined : unsettled.get(request)
  let headers = repeated?.headers ?? (await prepare())
  let options = repeated?.options ?? {}
  if (!reads && !repeated) {
    await o.before?.()
    options = (await review?.(method, path, o as Parameters<Review>[2])) ?? {}
  }
  for (const name of Object.keys(options)) query.set(name, 'true')

  for (let attempt = 1; ; attempt++) {
    try {
      if (!reads) writesUnderWay++
      const answer = await send(target(), { ...init, headers }).finally(() => reads || writesUnderWay--)
      const isJSON = answer.status !== 204 && answer.headers.get('Content-Type')?.includes('json')
      const body = isJSON ? await answer.json().catch(() => Promise.reject(noAnswer(reads))) : undefined
      if (!reads) unsettled.delete(request)
      return withVersion(body, etagOf(answer))
    } catch (e) {
      if (isUnknown(e)) unsettled.set(request, { headers, options })
      if (!(e instanceof Problem) || attempt > maxRetries) throw e
      if (repeated && method === 'delete' && e.status === 404) {
        unsettled.delete(request)
        return undefined as never // the first attempt has deleted it
      }
      if (e.code === 'new_scopes' && askAboutScopes) {
        const answer = reads ? 'grant_new_scopes' : await askAboutScopes(e)
        options = { ...options, [answer]: true }
        query.set(answer, 'true')
      } else if (e.status === 412 && !reads) {
        unsettled.delete(request)
        if (!o.seen) throw e
      } else throw e
      headers = await prepare()
    }
  }
}

/** collect reads a list until it ends or has given enough items. The server searches in parts, so a page may be empty. */
export const collect = async <T>(ask: (cursor?: string) => Promise<{ items: T[]; next_cursor?: string }>, enough = Infinity) => {
  const items: T[] = []
  let cursor: string | undefined
  do {
    const page = await ask(cursor)
    items.push(...page.items)
    cursor = page.next_cursor
  } while (cursor && items.length < enough)
  return items
}

/** told passes each server-sent event in a response to tell, and returns when the response ends. */
const told = async <T>(answer: Response, tell: (event: T) => void) => {
  if (!answer.ok) throw await refused(answer)
  const body = answer.body!.pipeThrough(new TextDecoderStream()).getReader()
  for (let rest = ''; ;) {
    const { done, value } = await body.read()
    if (done) return
    const lines = (rest + value).split('\n')
    rest = lines.pop()!
    for (const line of lines) if (line.startsWith('data: ')) tell(JSON.parse(line.slice(6)))
  }
}

/** stream requests an event stream and passes each event to tell. It throws a Problem on failure. */
const stream = async <T>(path: string, tell: (event: T) => void, init: RequestInit = {}) =>
  told(await send(path, { ...init, headers: { Accept: 'text/event-stream', ...init.headers } }), tell)

/** streamWrite posts a write that reports its progress as events, such as a revocation. */
export const streamWrite = async <T>(path: string, body: object, tell: (event: T) => void) => {
  const init = { method: 'POST', body: JSON.stringify(body) }
  const request = `post ${path} ${init.body}`
  const headers = unsettled.get(request)?.headers ?? { 'Content-Type': 'application/json', 'Idempotency-Key': crypto.randomUUID() }
  unsettled.set(request, { headers, options: {} })
  await stream(`${path}?wait=gateways&timeout=10s`, tell, { ...init, headers }).catch((e) =>
    Promise.reject(e instanceof Problem ? e : noAnswer(false)),
  )
  unsettled.delete(request)
}

// others lists the nodes that the Content Security Policy allows this page to call if its own node fails.
const others = meta('nodes')
  .split(' ')
  .filter((origin) => origin && origin !== location.origin)
const silence = 4000 // ms without an event before a node counts as down; nodes send one per second

/**
 * watch passes each cluster event to tell until signal is aborted. If the page's own node is down, watch reads from
 * another node and authenticates with a pass (ADR 54). The pass is stored only in this function. tell receives undefined
 * when no node responds. A reader gets no pass, so she watches only her own node.
 */
export const watch = async <T>(tell: (event: T | undefined, elsewhere: boolean) => void, signal: AbortSignal, getsPass = true) => {
  const places = getsPass ? ['', ...others] : ['']
  let pass = ''
  for (let at = 0, failed = 0; !signal.aborted;) {
    let next = (at + 1) % places.length
    let events = 0
    const given = new AbortController()
    const until = AbortSignal.any([signal, given.signal])
    const giveUp = () => given.abort()
    let timer = setTimeout(giveUp, silence)
    const home =
      at > 0 &&
      setInterval(async () => {
        if (!(await fetch(`${root}/readyz`, { signal: AbortSignal.timeout(silence) }).catch(() => undefined))?.ok) return
        next = 0
        giveUp()
      }, silence)
    const heard = (event: T) => {
      clearTimeout(timer)
      timer = setTimeout(giveUp, silence)
      events++
      failed = 0
      tell(event, at > 0)
    }
    try {
      if (at > 0)
        await told(
          await fetch(`${places[at]}${root}/admin/v1/cluster/watch`, {
            method: 'POST',
            body: new URLSearchParams({ pass }),
            credentials: 'omit',
            signal: until,
          }),
          heard,
        )
      else {
        if (getsPass) pass = (await call('post', '/admin/v1/cluster/passes', { signal: until })).pass
        await stream('/admin/v1/cluster/metrics', heard, { signal: until })
      }
      if (!events) throw noAnswer(true)
    } catch {
      at = next
      if (++failed >= places.length && !signal.aborted) {
        tell(undefined, true)
        await new Promise((done) => setTimeout(done, 1000))
      }
    }
    clearTimeout(timer)
    if (home) clearInterval(home)
  }
}

/** save downloads an API response as a file. */
export const save = async (path: string, name: string) => {
  const answer = await send(path, { headers: { Accept: '*/*' } })
  saveBlob(await answer.blob(), name)
  return answer.headers
}

/** saveBlob hands content to the browser as a download. */
export const saveBlob = (content: Blob, name: string) => {
  const url = URL.createObjectURL(content)
  Object.assign(document.createElement('a'), { href: url, download: name }).click()
  URL.revokeObjectURL(url)
}

/**
 * saveLarge lets the browser stream a download directly to disk. The server accepts the session cookie because the
 * browser marks the request as same-origin. Browsers do that only over TLS or on localhost.
 */
export const saveLarge = async (path: string, name: string) => {
  // The page never hears how the browser's download ends, and cannot repeat it. So it renews its token, and asks first.
  const asked = await renew()
    .then(() => fetch(base + path, { method: 'HEAD', headers: { 'X-Keyraft-Portal': '1' } }))
    .catch(() => Promise.reject(noAnswer(true)))
  if (asked.status === 503) throw await refused(asked)
  if (!isSecureContext || !asked.ok) return void (await save(path, name)) // which gets the reason for a refusal
  Object.assign(document.createElement('a'), { href: base + path, download: name }).click()
}

/** stamp formats the current time for use in a file name. */
export const stamp = () => new Date().toISOString().slice(0, 16).replace(/[:T]/g, '-')
