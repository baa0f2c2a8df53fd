import { isComposite, textOf } from './json'
import { alternativesIn, flatten, follow, listOf, membersOf, partOf, stringOf, typesOf, type Part } from './schema'

// This file reads the parameters of an operation, in Swagger 2 and OpenAPI 3.

export type Parameter = {
  name: string
  in: 'path' | 'query' | 'header' | 'form' | 'body'
  /** what its text stands for. A list is JSON, or has commas between its items. An object is JSON. */
  kind: 'text' | 'list' | 'object' | 'file' | 'files'
  required?: boolean
  example?: string
  schema?: unknown
  style?: string
  explode?: boolean
  allowReserved?: boolean
  /** of a list in Swagger 2, if it is no comma */
  separator?: string
  /** values to offer */
  choices?: string[]
  /** the media type of a typed body, or of a typed part of it */
  type?: string
  /** the media types that a file may have. With none, it may have any. */
  fileTypes?: string[]
  /** how a file is turned into text */
  encoding?: 'base64' | 'base64url'
  /** it may be typed or be a file. `kind` says which is usual. */
  takesEither?: boolean
}

const separators = new Map([
  ['ssv', ' '],
  ['tsv', '\t'],
  ['pipes', '|'],
])

/** exampleOf returns the first example of a parameter or a media type. */
export const exampleOf = (document: Part, of: Part) =>
  of.example ?? of['x-example'] ?? follow(document, membersOf(of.examples).at(0)?.[1]).value

/** parametersOf returns the parameters of an operation. Its own replace those of its path. */
export const parametersOf = (document: Part, item: Part, operation: Part) => {
  const all = [...listOf(item.parameters), ...listOf(operation.parameters)].map((p) => follow(document, p))
  return [...new Map(all.filter((p) => stringOf(p.name)).map((p) => [`${stringOf(p.in)} ${p.name}`, p])).values()]
}

/** typedOf returns a flattened schema, or else the first of its alternatives that has a type. */
export const typedOf = (document: Part, schema: Part) =>
  [schema, ...alternativesIn(schema).map((one) => flatten(document, one))].find((one) => typesOf(one).some((type) => type !== 'null')) ??
  schema

const kindOf = (schema: Part, example: unknown): Parameter['kind'] => {
  if (Array.isArray(example)) return 'list'
  if (isComposite(example)) return 'object'
  return typesOf(schema).includes('array') ? 'list' : typesOf(schema).includes('object') ? 'object' : 'text'
}

const choicesOf = (schema: Part) =>
  (typesOf(schema).includes('boolean') ? [true, false] : listOf(schema.enum)).filter((one) => one !== null).map((one) => textOf(one))

/** listText writes a list with commas, unless that would be read as another list. */
const listText = (items: unknown[]) =>
  items.every((item) => /^[^,[{][^,]*$/.test(textOf(item))) ? items.map((item) => textOf(item)).join(',') : textOf(items)

/** readParameter reads a parameter, or a field of a form that is written as one. */
export const readParameter = (document: Part, p: Part, place: Parameter['in']): Parameter => {
  const media = p.content ? partOf(membersOf(p.content).at(0)?.[1]) : undefined
  const isSwagger = !p.schema && !media
  const schema = flatten(document, isSwagger ? p : (media ?? p).schema)
  const required = p.required === true || place === 'path'
  const example =
    exampleOf(document, p) ??
    (media && exampleOf(document, media)) ??
    schema.example ??
    listOf(schema.examples)[0] ??
    (required ? (schema.default ?? schema.const ?? listOf(schema.enum)[0]) : undefined)

  const kind = media ? 'text' : kindOf(typedOf(document, schema), example)
  const style = stringOf(p.style) || (place === 'path' || place === 'header' ? 'simple' : 'form')
  return {
    name: stringOf(p.name),
    in: place,
    kind,
    required,
    example: example != null ? (kind === 'list' && Array.isArray(example) ? listText(example) : textOf(example)) : undefined,
    schema,
    style,
    explode: isSwagger ? p.collectionFormat === 'multi' : (p.explode ?? style === 'form') === true,
    allowReserved: p.allowReserved === true,
    separator: separators.get(stringOf(p.collectionFormat)),
    choices: choicesOf(schema),
  }
}

/** readParameters returns the parameters of a path, a query and headers. The operation's must be those of parametersOf. */
export const readParameters = (document: Part, operation: Part) =>
  listOf(operation.parameters)
    .map(partOf)
    .flatMap((p) => (p.in === 'path' || p.in === 'query' || p.in === 'header' ? [readParameter(document, p, p.in)] : []))
