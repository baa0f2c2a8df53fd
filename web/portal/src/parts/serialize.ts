import { defaultPathSerializer, serializeArrayParam, serializeObjectParam, serializePrimitiveParam } from 'openapi-fetch'
import { isComposite, parseJSON, textOf } from './json'
import type { Operation } from './openapi'
import { readInputs, type Inputs, type Parameter } from './parameters'
import { sampleText } from './samples'

// This file turns what a user has typed into a request. "Try it" sends that request, and the copied command is made from it.

/** rest stands for the * at the end of a rule's path. */
export const rest = '*'
/** ownHeaders are set by the page or by the browser. */
const ownHeaders = /^(authorization|content-type|content-length|cookie|host|origin)$/i

export const keyOf = (p: Parameter) => `${p.in} ${p.name}`
export type Values = Record<string, string | File[] | undefined>

/** FormPart is one part of a multipart body. */
export type FormPart = { name: string; value: string | File; type?: string }
export type Call = { method: string; url: string; headers: [string, string][]; body?: string | File | FormPart[] }

/** inputsOf returns what a user can fill in for a call with this method, starting with the parameters that the path has. */
export const inputsOf = (o: Operation, method: string): Inputs => {
  // Without a document, nothing says whether an operation takes a body.
  const { parameters, form }: Inputs = o.described
    ? readInputs(o.described.document, o.described.operation)
    : { parameters: [{ name: 'body', in: 'body', kind: 'text', type: 'application/json' }] }
  const inPath = [...o.target.matchAll(/\{([^{}]+?)\+?\}/g)].map(
    ([, name]): Parameter =>
      parameters.find((p) => p.in === 'path' && p.name === name) ?? { name, in: 'path', kind: 'text', required: true },
  )
  const isSent = (p: Parameter) =>
    p.in === 'header'
      ? /^[\w!#$%&'*+.^`|~-]+$/.test(p.name) && !ownHeaders.test(p.name)
      : p.in === 'query' || (p.in !== 'path' && !['GET', 'HEAD'].includes(method))
  const tail: Parameter[] = o.target.endsWith('/*') ? [{ name: rest, in: 'path', kind: 'text' }] : []
  return { parameters: [...inPath, ...tail, ...parameters.filter(isSent)], form }
}

/** examplesOf returns the document's examples. A body or a required object without one gets a value that fits its schema. */
export const examplesOf = (o: Operation, { parameters }: Inputs): Values => {
  const sampleOf = (p: Parameter) => {
    if (!o.described || !p.schema) return undefined
    if (p.in === 'body' && p.kind === 'text') return sampleText(o.described.document, p.schema, p.type ?? '', 'request')
    return p.kind === 'object' && p.required
      ? sampleText(o.described.document, p.schema, 'json', 'request').replace(/\n */g, '')
      : undefined
  }
  return Object.fromEntries(parameters.map((p) => [keyOf(p), p.example ?? sampleOf(p)]))
}

/** valueOf returns what a text stands for. It is undefined for a text that begins like JSON and is none, or fits no header. */
export const valueOf = (p: Parameter, text: string): unknown => {
  if (p.in === 'header' && /\P{ASCII}/u.test(text)) return undefined // browsers and curl would send different bytes
  if (p.kind === 'list' && !text.trimStart().startsWith('[')) return text.split(',')
  if (p.kind === 'text' || !/^\s*[[{]/.test(text)) return text
  try {
    return parseJSON(text)
  } catch {
    return undefined
  }
}

const encode = (text: string) => encodeURIComponent(text)

/** shallow returns a value as the serializer takes it: one level of strings. It encodes values, but not always names. */
const shallow = (p: Parameter, value: unknown, encodeName = encode) => {
  if (!isComposite(value) || p.style === 'json') return textOf(value)
  if (!Array.isArray(value)) return Object.fromEntries(Object.entries(value).map(([name, member]) => [encodeName(name), textOf(member)]))
  const items = value.map((item) => textOf(item))
  return p.separator ? items.join(p.separator) : items
}

/** deepPairs goes on with brackets where OpenAPI defines one level only, as the APIs that nest expect. */
const deepPairs = (name: string, value: unknown): string[] =>
  isComposite(value)
    ? Object.entries(value).flatMap(([key, member]) => deepPairs(`${name}[${encode(key)}]`, member))
    : [serializePrimitiveParam(name, textOf(value))]

const serializePairs = (p: Parameter, value: unknown) => {
  const [name, plain, explode] = [encode(p.name), shallow(p, value), p.explode === true]
  if (p.style === 'deepObject') return deepPairs(name, value).join('&')
  if (typeof plain === 'string') return serializePrimitiveParam(name, plain)
  const style = p.style === 'spaceDelimited' || p.style === 'pipeDelimited' ? p.style : 'form'
  if (Array.isArray(plain)) return serializeArrayParam(name, plain, { style, explode })
  if (explode) return serializeObjectParam(name, plain, { style: 'form', explode })
  return serializeArrayParam(name, Object.entries(shallow(p, value, String)).flat(), { style, explode })
}

/** pairsOf writes a parameter for a query or a form. Brackets and bars are encoded, since some servers refuse them otherwise. */
const pairsOf = (p: Parameter, value: unknown) => {
  const pairs = serializePairs(p, value).replace(/[[\]|]/g, encodeURIComponent)
  return p.allowReserved ? pairs.replace(/%(24|2C|2F|3A|3B|3F|40)/g, (escape) => decodeURIComponent(escape)) : pairs
}

/** segmentOf writes a parameter for the path, by a template of RFC 6570. */
const segmentOf = (p: Parameter, value: unknown) => {
  const [operator, name] = p.style === 'matrix' ? [';', encode(p.name)] : [p.style === 'label' ? '.' : '', 'value']
  return defaultPathSerializer(`{${operator}${name}${p.explode ? '*' : ''}}`, { [name]: shallow(p, value) })
}

/** partsOf writes a field of a multipart form. Its media type goes into a command too, so it must be a plain one. */
const partsOf = (p: Parameter, value: unknown): FormPart[] => {
  const { name } = p
  const type = /^[\w.+-]+\/[\w.+-]+$/.test(p.type ?? '') && p.type !== 'text/plain' ? p.type : undefined
  if (p.kind.startsWith('file')) return (value as File[]).map((file) => ({ name, value: file, type }))
  if (type?.includes('json') || !isComposite(value)) return [{ name, value: textOf(value), type }]
  return [...new URLSearchParams(pairsOf(p, value))].map(([name, value]) => ({ name, value, type }))
}

/** buildCall returns the request for these values, or undefined if one cannot be read, or would lead to another address. */
export const buildCall = (address: string, target: string, method: string, inputs: Inputs, values: Values): Call | undefined => {
  const filled = inputs.parameters.flatMap((p) => {
    const typed = values[keyOf(p)]
    return typed?.length ? [{ p, value: typeof typed === 'string' ? valueOf(p, typed) : typed }] : []
  })
  if (filled.some(({ value }) => value === undefined)) return undefined
  const at = (place: Parameter['in']) => filled.filter(({ p }) => p.in === place)

  const segment = (name: string, keepsSlashes: boolean) => {
    const found = at('path').find(({ p }) => p.name === name)
    const text = found ? segmentOf(found.p, found.value) : ''
    return keepsSlashes ? text.replaceAll('%2F', '/') : text
  }
  const path = target
    .replace(/\{([^{}]+?)(\+?)\}/g, (all, name: string, plus: string) => segment(name, plus === '+') || all)
    .replace(/\/\*$/, () => `/${segment(rest, true).replace(/^\/+/, '')}`)
  if (/[/\\](\.|%2e){1,2}([/\\?#]|$)/i.test(path)) return undefined // a URL drops it, and is then that of another operation
  const base = URL.parse(address)?.href.replace(/\/$/, '')
  const url = base && /^(\/|$)/.test(path) && URL.parse(base + path)
  if (!url || !`${url.href}/`.startsWith(`${base}/`)) return undefined
  url.search = [url.search.slice(1), ...at('query').map(({ p, value }) => pairsOf(p, value))].filter(Boolean).join('&')
  url.hash = ''

  const headers = at('header').map(({ p, value }): [string, string] => [
    p.name,
    decodeURIComponent(segmentOf(p, value)).replace(/[\r\n]+/g, ' '),
  ])
  const call = { method, url: url.href, headers }
  const withBody = (body: string | File, type: string): Call => ({
    ...call,
    headers: [...headers, ['Content-Type', type.replace(/[\r\n]+/g, ' ')]],
    body,
  })

  const [fields, [whole]] = [at('form'), at('body')]
  if (whole) {
    const body = typeof whole.value === 'string' ? whole.value : (whole.value as File[])[0]
    return withBody(body, whole.p.type ?? ((body as File).type || 'application/octet-stream'))
  }
  if (!fields.length) return call
  if (inputs.form!.startsWith('multipart/')) return { ...call, body: fields.flatMap(({ p, value }) => partsOf(p, value)) }
  return withBody(
    fields
      .map(({ p, value }) => pairsOf(p, value))
      .filter(Boolean)
      .join('&'),
    inputs.form!,
  )
}
