import { sample } from 'openapi-sampler'
import { isComposite, textOf, withDigitsAsText } from './json'
import { essenceOf, isJSON, isXML } from './media'
import { flatten, isNull, listOf, membersOf, partOf, typesOf, type Part } from './schema'

const bounds = /^(exclusiveM|m)(in|ax)imum$/

/** forSampler returns a copy that the sampler reads rightly. It overlooks a bound such as 1.0, and takes the first type even if null. */
const forSampler = (value: unknown): unknown => {
  if (Array.isArray(value)) return value.map(forSampler)
  if (!isComposite(value)) return value
  const isNumber = [partOf(value).type].flat().some((type) => type === 'number' || type === 'integer')
  const members = membersOf(value).map(([name, member]) => {
    if (isNumber && bounds.test(name) && typeof member === 'object' && Math.abs(Number(member)) <= Number.MAX_SAFE_INTEGER)
      return [name, Number(member)]
    if (!/^(type|anyOf|oneOf)$/.test(name) || !Array.isArray(member)) return [name, forSampler(member)]
    const rank = (one: unknown) => Number(one === 'null' || isNull(one))
    return [name, member.map(forSampler).toSorted((a, b) => rank(a) - rank(b))]
  })
  return Object.fromEntries(members)
}

const prepared = { json: new WeakMap<Part, Part>(), xml: new WeakMap<Part, Part>() }

/**
 * withoutStubs removes the empty objects with which the sampler ends a schema that contains itself, since they lack its required
 * fields. It returns undefined for such an object.
 */
const withoutStubs = (document: Part, schema: unknown, value: unknown): unknown => {
  if (!isComposite(value)) return value
  const flat = flatten(document, schema)
  if (Array.isArray(value)) return value.map((item) => withoutStubs(document, flat.items, item)).filter((item) => item !== undefined)
  if (!Object.keys(value).length) return listOf(flat.required).length ? undefined : value

  const members = membersOf(value).map(([name, member]) => {
    const field = partOf(flat.properties)[name] ?? flat.additionalProperties
    const kept = withoutStubs(document, field, member)
    if (kept !== undefined || !listOf(flat.required).includes(name)) return [name, kept]
    return [name, typesOf(flatten(document, field)).includes('null') || flatten(document, field).nullable ? null : member]
  })
  return Object.fromEntries(members)
}

/** bodyText writes a value as a body of the media type. Some types have one line of JSON for each item. */
export const bodyText = (value: unknown, type: string) =>
  typeof value !== 'string' && /ndjson|jsonl/.test(essenceOf(type))
    ? [value]
        .flat()
        .map((item) => `${JSON.stringify(item)}\n`)
        .join('')
    : textOf(value, 2)

/** sampleText returns a text of the media type that fits a schema, or '' if there is none. */
export const sampleText = (document: Part, schema: unknown, type: string, side: 'request' | 'response') => {
  const format = isXML(type) ? 'xml' : 'json'
  const prepare = (value: unknown) => partOf(format === 'xml' ? withDigitsAsText(forSampler(value)) : forSampler(value))
  const options = { skipReadOnly: side === 'request', skipWriteOnly: side === 'response', maxSampleDepth: 6, maxSampleNodes: 5000 }
  try {
    if (!prepared[format].has(document)) prepared[format].set(document, prepare(document))
    const value = sample(prepare(schema), { ...options, quiet: true, format }, prepared[format].get(document))
    if (typeof value === 'string' && isJSON(type)) return JSON.stringify(value)
    return bodyText(withoutStubs(document, schema, value) ?? value ?? '', type)
  } catch {
    return '' // the schema is broken, or refers to another file
  }
}
