import { defaultPathSerializer, serializeArrayParam, serializePrimitiveParam } from 'openapi-fetch'
import { answerTypesOf, readBody, type Inputs } from './body'
import { isComposite, parseJSON, textOf } from './json'
import { anyBytes, essenceOf, isJSON, isMultipart, isRange, typeOfFile } from './media'
import type { Operation } from './openapi'
import { readParameters, type Parameter } from './parameters'
import { sampleText } from './samples'

// This file turns what a user has typed into a request. "Try it" sends that request, and the copied command is made from it.

/** rest stands for the * at the end of a rule's path. */
export const rest = '*'
/** ownHeaders are set by the page or by the browser. */
const ownHeaders = /^(authorization|content-type|content-length|cookie|host|origin)$/i

/** keyOf names a value. Each media type has its own text for the body, while a file stays when the type changes. */
export const keyOf = (p: Parameter) => [p.in, p.name, p.kind, p.in === 'body' && p.kind === 'text' && p.type].filter(Boolean).join(' ')
export type Values = Record<string, string | File[] | undefined>

/** Upload is a file, and how it is turned into text if it must be. */
export type Upload = { file: File; encoding?: Parameter['encoding'] }
/** FormPart is one part of a multipart body. */
export type FormPart = { name: string; value: string | Upload; type?: string; isOptional?: boolean }
export type Multipart = { type: string; parts: FormPart[] }
export type Call = { method: string; url: string; headers: [string, string][]; body?: string | Upload | Multipart }

/** Without a document, nothing says whether an operation takes a body. */
const anyBody: Inputs = { parameters: [{ name: 'body', in: 'body', kind: 'text', type: 'application/json', takesEither: true }], types: [] }

/**
 * inputsOf returns what a user can fill in for a call with this method, starting with the parameters that the path has.
 * `type` chooses among the media types of the body.
 */
export const inputsOf = (o: Operation, method: string, type?: string): Inputs => {
  const { document, operation } = o.described ?? { document: {}, operation: {} }
  const body = ['GET', 'HEAD'].includes(method)
    ? { parameters: [], types: [] }
    : o.described
      ? readBody(document, operation, type)
      : anyBody
  const parameters = readParameters(document, operation)

  const choices = answerTypesOf(document, operation).filter((one) => !isRange(one))
  if (choices.length > 1 && !parameters.some((p) => p.in === 'header' && /^accept$/i.test(p.name)))
    parameters.push({ name: 'Accept', in: 'header', kind: 'text', choices })

  const inPath = [...o.target.matchAll(/\{([^{}]+?)\+?\}/g)].map(
    ([, name]): Parameter =>
      parameters.find((p) => p.in === 'path' && p.name === name) ?? { name, in: 'path', kind: 'text', required: true },
  )
  const isSent = (p: Parameter) => (p.in === 'header' ? /^[\w!#$%&'*+.^`|~-]+$/.test(p.name) && !ownHeaders.test(p.name) : p.in === 'query')
  const tail: Parameter[] = o.target.endsWith('/*') ? [{ name: rest, in: 'path', kind: 'text' }] : []
  return { ...body, parameters: [...inPath, ...tail, ...parameters.filter(isSent), ...body.parameters] }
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
  if ((p.kind !== 'list' && p.kind !== 'object') || !/^\s*[[{]/.test(text)) return text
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

const serializePairs = (p: Parameter, value: unknown): string => {
  const [name, plain, explode] = [encode(p.name), shallow(p, value), p.explode === true]
  if (p.style === 'deepObject') return deepPairs(name, value).join('&')
  if (typeof plain === 'string') return serializePrimitiveParam(name, plain)
  const style = p.style === 'spaceDelimited' || p.style === 'pipeDelimited' ? p.style : 'form'
  if (Array.isArray(plain)) return serializeArrayParam(name, plain, { style, explode })
  if (explode)
    // a list in it repeats its name, as the sort of Spring's Pageable must
    return Object.entries(value as object)
      .map(([member, one]) => serializePairs({ ...p, name: member, style: 'form' }, one))
      .filter(Boolean)
      .join('&')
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

/** plainType returns the media type of a part. It goes into a command too, so it must be a plain one. */
const plainType = (type = '') => (/^[\w.+-]+\/[\w.+-]+$/.test(essenceOf(type)) ? essenceOf(type) : undefined)

/** partsOf writes a field of a multipart form. An object without a style is JSON, and so is each object of a list. */
const partsOf = ({ p, value, files }: Filled): FormPart[] => {
  const { name, encoding } = p
  if (files)
    return files.map((file) => ({
      name,
      value: { file, encoding },
      type: plainType(typeOfFile(file, p.fileTypes)),
      isOptional: !p.required,
    }))

  const type = plainType(p.type) === 'text/plain' ? undefined : plainType(p.type)
  const part = (one: unknown) => ({ name, value: textOf(one), type: type ?? (isComposite(one) ? 'application/json' : undefined) })
  if (isJSON(type ?? '') || !isComposite(value) || p.style === 'json') return [part(value)]
  if (Array.isArray(value) && p.style === 'form' && p.explode) return value.map(part)
  return [...new URLSearchParams(pairsOf(p, value))].map(([name, value]) => ({ name, value, type }))
}

/** Filled is a parameter with its files, or with what its text stands for. */
type Filled = { p: Parameter; value: unknown; files?: File[] }

/** bodyOf returns the body of a call, and its Content-Type unless that depends on the boundary between its parts. */
const bodyOf = ({ type = '', isRequiredForm }: Inputs, fields: Filled[], whole?: Filled): [Call['body'], string?] => {
  if (whole?.files) return [{ file: whole.files[0], encoding: whole.p.encoding }, typeOfFile(whole.files[0], whole.p.fileTypes) || anyBytes]
  if (whole) return [textOf(whole.value), whole.p.type]
  if (!fields.length && !isRequiredForm) return [undefined]
  if (!isMultipart(type))
    return [
      fields
        .map(({ p, value }) => pairsOf(p, value))
        .filter(Boolean)
        .join('&'),
      type,
    ]

  const parts = fields.flatMap(partsOf)
  const multipart = plainType(type) ?? 'multipart/form-data'
  return parts.length ? [{ type: multipart, parts }] : ['--empty--', `${multipart}; boundary=empty`] // curl makes no form without parts
}

/** buildCall returns the request for these values, or undefined if one cannot be read, or would lead to another address. */
export const buildCall = (address: string, target: string, method: string, inputs: Inputs, values: Values): Call | undefined => {
  const filled = inputs.parameters.flatMap((p): Filled[] => {
    const typed = values[keyOf(p)]
    if (!typed?.length) return []
    return [typeof typed === 'string' ? { p, value: valueOf(p, typed) } : { p, value: typed, files: typed }]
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
  const [body, type] = bodyOf(inputs, at('form'), at('body').at(0))
  if (type) headers.push(['Content-Type', type.replace(/[\r\n]+/g, ' ')])
  return { method, url: url.href, headers, body }
}
