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

/** flatten returns a schema with its reference followed, and with the parts of its allOf merged into it. */
export const flatten = (document: Part, value: unknown, seen = new Set<unknown>()): Part => {
  const name = partOf(value).$ref ?? value
  if (seen.has(name)) return {}
  seen.add(name)

  const { allOf, ...own } = follow(document, value)
  const parts = [...listOf(allOf).map((part) => flatten(document, part, seen)), own]
  const properties = new Map<string, unknown>()
  for (const [name, schema] of parts.flatMap((part) => membersOf(part.properties)))
    properties.set(name, properties.has(name) ? { allOf: [properties.get(name), schema] } : schema)
  return {
    ...Object.fromEntries(parts.flatMap(membersOf)),
    properties: Object.fromEntries(properties),
    required: parts.flatMap((part) => listOf(part.required)),
  }
}

/** typesOf returns the types that a flattened schema names, or else the one that its keywords imply. */
export const typesOf = (schema: Part) => {
  const named = [schema.type].flat().map(stringOf).filter(Boolean)
  if (named.length) return named
  if (schema.items) return ['array']
  return membersOf(schema.properties).length || schema.additionalProperties ? ['object'] : []
}

export const alternativesIn = (schema: Part) => [...listOf(schema.oneOf), ...listOf(schema.anyOf)]

/** nameIn returns the name under which a schema is referred to, or ''. */
export const nameIn = (schema: unknown) => stepsOf(stringOf(partOf(schema).$ref))?.at(-1) ?? ''
