import { sample } from 'openapi-sampler'
import { partOf, type Body, type Operation, type Parameter } from './openapi'

// The portal's page sends a real call to an API. Nodes relay nothing.

const mostBytes = 100_000 // of an answer that are read
const patience = 30_000 // ms

/** rest stands for the * at the end of a rule's path. */
export const rest = '*'
/** ownHeaders are set by the page or by the browser. */
const ownHeaders = /^(authorization|content-type|content-length|cookie|host|origin)$/i

export const keyOf = (p: Parameter) => `${p.in} ${p.name}`

/** fieldsOf returns the parameters that a user can fill in, starting with those that the path has. */
export const fieldsOf = (o: Operation): Parameter[] => [
  ...[...o.target.matchAll(/\{([^{}]+)\}/g)].map(
    ([, name]) =>
      o.parameters?.find((p) => p.in === 'path' && p.name === name.replace(/\+$/, '')) ?? {
        name: name.replace(/\+$/, ''),
        in: 'path',
        required: true,
      },
  ),
  ...(o.target.endsWith('/*') ? [{ name: rest, in: 'path' }] : []),
  ...(o.parameters ?? []).filter((p) => p.in === 'query' || (p.in === 'header' && !ownHeaders.test(p.name))),
]

/** exampleBody returns the document's example of a body, or else one that fits its schema. */
export const exampleBody = ({ type, example, schema }: Body, document?: object) => {
  let value = example
  try {
    value ??= sample(
      partOf(schema),
      { skipReadOnly: true, quiet: true, maxSampleDepth: 6, format: type.includes('xml') ? 'xml' : 'json' },
      document,
    )
  } catch {
    return '' // the schema is broken, or refers to another file
  }
  if (value == null || typeof value === 'string') return value ?? ''
  if (!type.includes('form')) return JSON.stringify(value, null, 2)
  return String(
    new URLSearchParams(
      Object.entries(value).map(([name, field]) => [name, typeof field === 'object' ? JSON.stringify(field) : String(field)]),
    ),
  )
}

/** urlOf returns the URL of a call, or undefined if the values would lead it away from the API's address. */
export const urlOf = (address: string, o: Operation, values: Record<string, string>) => {
  const base = new URL(address).href.replace(/\/$/, '')
  const segments = (name: string) => (values[`path ${name}`] ?? '').split('/').map(encodeURIComponent)
  const path = o.target
    .replace(/\/\*$/, () => `/${segments(rest).filter(Boolean).join('/')}`)
    .replace(/\{([^{}]+?)(\+?)\}/g, (all, name: string, isRest: string) => segments(name).join(isRest ? '/' : '%2F') || all)
  if (!path.startsWith('/')) return undefined

  const url = new URL(base + path)
  for (const p of fieldsOf(o).filter((p) => p.in === 'query' && values[keyOf(p)])) {
    for (const value of p.repeats ? values[keyOf(p)].split(',') : [values[keyOf(p)]]) url.searchParams.append(p.name, value)
  }
  return url.href.startsWith(`${base}/`) ? url.href : undefined
}

export type Trial = { method: string; url: string; headers: [string, string][]; body?: { type: string; text: string } }
export type Answer = { status: number; statusText: string; headers: Headers; text: string; isCut: boolean; ms: number }

const readStart = async (answer: Response) => {
  const reader = answer.body?.pipeThrough(new TextDecoderStream()).getReader()
  let text = ''
  while (reader && text.length <= mostBytes) {
    const part = await reader.read().catch(() => undefined) // a stream may outlast our patience
    if (!part) return { text, isCut: true }
    if (part.done) return { text, isCut: false }
    text += part.value
  }
  void reader?.cancel()
  return { text: text.slice(0, mostBytes), isCut: Boolean(reader) }
}

/** sendTrial sends a call without cookies, and follows no redirect, which gives the status 0. It throws if no answer can be read. */
export const sendTrial = async ({ method, url, headers, body }: Trial): Promise<Answer> => {
  const init: RequestInit = {
    method,
    headers,
    credentials: 'omit',
    redirect: 'manual',
    cache: 'no-store',
    referrerPolicy: 'strict-origin',
    signal: AbortSignal.timeout(patience),
  }
  if (body?.type.startsWith('multipart/')) {
    const form = new FormData()
    new URLSearchParams(body.text).forEach((value, name) => form.append(name, value))
    init.body = form
  } else if (body) {
    init.body = body.text
    init.headers = [...headers, ['Content-Type', body.type.includes('*') ? 'application/json' : body.type]]
  }

  const start = performance.now()
  const answer = await fetch(url, init)
  const ms = performance.now() - start
  return { status: answer.status, statusText: answer.statusText, headers: answer.headers, ms, ...(await readStart(answer)) }
}

/** indent makes JSON readable, unless parsing would round one of its numbers. */
export const indent = (text: string) => {
  try {
    return /\d{16}/.test(text) ? text : JSON.stringify(JSON.parse(text), null, 2)
  } catch {
    return text
  }
}
