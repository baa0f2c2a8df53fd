import { isComposite } from './json'

// An API developer has written the document, so any member may have any type. These functions only read it as data.

export type Part = Record<string, unknown>
export const partOf = (value: unknown): Part => (isComposite(value) && !Array.isArray(value) ? (value as Part) : {})
export const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : [])
export const stringOf = (value: unknown) => (typeof value === 'string' ? value : '')
export const membersOf = (value: unknown) => Object.entries(partOf(value))

const mostHops = 20

/** stepsOf returns the names along a reference within the document, or undefined if it leads elsewhere. */
const stepsOf = (ref: string) => {
  const decode = (name: string) => new URLSearchParams(`a=${name.replace(/[+&]/g, encodeURIComponent)}`).get('a')! // takes a lone % too
  const [start, ...names] = ref.split('/')
  return start === '#' ? names.map((name) => decode(name).replaceAll('~1', '/').replaceAll('~0', '~')) : undefined
}

/** follow resolves a reference within the document, and keeps what stands beside it. One that leads elsewhere or nowhere adds nothing. */
export const follow = (document: Part, value: unknown) => {
  let at = partOf(value)
  for (let hops = 0; typeof at.$ref === 'string' && hops < mostHops; hops++) {
    const { $ref, ...beside } = at
    at = { ...partOf(stepsOf($ref)?.reduce<unknown>((from, name) => (from as Part | undefined)?.[name], document)), ...beside }
  }
  return at
}

export const alternativesIn = (schema: Part) => [...listOf(schema.oneOf), ...listOf(schema.anyOf)]

/** isNull reports whether a schema allows nothing but null. */
export const isNull = (value: unknown) => {
  const schema = partOf(value)
  return String(schema.type) === 'null' || schema.const === null || (listOf(schema.enum).length === 1 && listOf(schema.enum)[0] === null)
}

/** soleAlternativeIn returns the alternative of a schema that has only one besides null, as generators write an optional field. */
const soleAlternativeIn = (schema: Part) => {
  const others = alternativesIn(schema).filter((one) => !isNull(one))
  return others.length === 1 ? others[0] : undefined
}

/** flatten returns a schema with its reference followed, and with the parts of its allOf and a sole alternative merged into it. */
export const flatten = (document: Part, value: unknown, seen = new Set<unknown>()): Part => {
  const name = partOf(value).$ref ?? value
  if (seen.has(name)) return {}
  seen.add(name)

  const { allOf, ...own } = follow(document, value)
  const sole = soleAlternativeIn(own)
  const mayBeNull = sole !== undefined && alternativesIn(own).some(isNull)
  if (sole !== undefined) for (const word of ['oneOf', 'anyOf']) delete own[word]
  const parts = [...[...listOf(allOf), sole].map((part) => flatten(document, part, seen)), own]

  const properties = new Map<string, unknown>()
  for (const [name, schema] of parts.flatMap((part) => membersOf(part.properties)))
    properties.set(name, properties.has(name) ? { allOf: [properties.get(name), schema] } : schema)
  const flat = {
    ...Object.fromEntries(parts.flatMap(membersOf)),
    properties: Object.fromEntries(properties),
    required: parts.flatMap((part) => listOf(part.required)),
  }
  return mayBeNull && typesOf(flat).length ? { ...flat, type: [...new Set([...typesOf(flat), 'null'])] } : flat
}

const typeOfValue = (value: unknown) => {
  if (value === null) return 'null'
  if (isComposite(value)) return Array.isArray(value) ? 'array' : 'object'
  return typeof value === 'object' ? 'number' : typeof value
}

/** typesOf returns the types that a flattened schema names, or else those that its keywords imply. */
export const typesOf = (schema: Part): string[] => {
  const named = [schema.type].flat().map(stringOf).filter(Boolean)
  if (named.length) return named
  if (schema.items) return ['array']
  if (membersOf(schema.properties).length || schema.additionalProperties) return ['object']
  return [...new Set((schema.const === undefined ? listOf(schema.enum) : [schema.const]).map(typeOfValue))]
}

/** nameIn returns the name under which a schema is referred to, or ''. A reference may be wrapped, to describe it or to allow null. */
export const nameIn = (value: unknown): string => {
  const schema = partOf(value)
  const wrapped = listOf(schema.allOf).length === 1 ? listOf(schema.allOf)[0] : soleAlternativeIn(schema)
  return stepsOf(stringOf(schema.$ref))?.at(-1) ?? (wrapped === undefined ? '' : nameIn(wrapped))
}
