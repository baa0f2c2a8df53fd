import { isComposite, textOf } from './json'
import { alternativesIn, flatten, follow, listOf, membersOf, partOf, stringOf, typesOf, type Part } from './schema'

// This file reads what a call of an operation takes, in Swagger 2 and OpenAPI 3.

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
  /** of the body, or of one part of it */
  type?: string
}

/** Inputs are the parameters of a call, with its body or the fields of that. `form` is the media type of such fields. */
export type Inputs = { parameters: Parameter[]; form?: string }

const separators = new Map([
  ['ssv', ' '],
  ['tsv', '\t'],
  ['pipes', '|'],
])
const isForm = (type: string) => /^(application\/x-www-form-urlencoded|multipart\/form-data)\b/i.test(type)
const isTextual = (type: string) => /^text\/|^\*\/\*|\b(json|ndjson|xml|yaml|graphql|sql|jwt|urlencoded)\b/i.test(type)

/** exampleOf returns the first example of a parameter or a media type. */
const exampleOf = (document: Part, of: Part) => of.example ?? of['x-example'] ?? follow(document, membersOf(of.examples).at(0)?.[1]).value

/** parametersOf returns the parameters of an operation. Its own replace those of its path. */
export const parametersOf = (document: Part, item: Part, operation: Part) => {
  const all = [...listOf(item.parameters), ...listOf(operation.parameters)].map((p) => follow(document, p))
  return [...new Map(all.filter((p) => stringOf(p.name)).map((p) => [`${stringOf(p.in)} ${p.name}`, p])).values()]
}

/** requestBodyOf returns an operation's body as OpenAPI 3 writes it. Swagger 2 has it among the parameters. */
export const requestBodyOf = (document: Part, operation: Part): Part => {
  const body = listOf(operation.parameters)
    .map(partOf)
    .find((p) => p.in === 'body')
  if (!body) return follow(document, operation.requestBody)
  const types = listOf(operation.consumes ?? document.consumes).map(stringOf)
  return {
    ...body,
    content: Object.fromEntries((types.length ? types : ['application/json']).map((type) => [type, { schema: body.schema }])),
  }
}

const isFile = (schema: Part) =>
  schema.format === 'binary' ||
  schema.type === 'file' ||
  Boolean(schema.contentMediaType && !schema.contentEncoding && !isTextual(stringOf(schema.contentMediaType)))

const kindOf = (document: Part, schema: Part, example: unknown, takesFiles: boolean): Parameter['kind'] => {
  // A value that may be null often has its type in an alternative.
  const typed =
    [schema, ...alternativesIn(schema).map((one) => flatten(document, one))].find((one) => typesOf(one).some((type) => type !== 'null')) ??
    schema
  if (takesFiles && isFile(typed)) return 'file'
  if (takesFiles && isFile(flatten(document, typed.items))) return 'files'
  if (Array.isArray(example)) return 'list'
  if (isComposite(example)) return 'object'
  return typesOf(typed).includes('array') ? 'list' : typesOf(typed).includes('object') ? 'object' : 'text'
}

/** listText writes a list with commas, unless that would be read as another list. */
const listText = (items: unknown[]) =>
  items.every((item) => /^[^,[{][^,]*$/.test(textOf(item))) ? items.map((item) => textOf(item)).join(',') : textOf(items)

const readParameter = (document: Part, p: Part, place: Parameter['in'], takesFiles = false): Parameter => {
  const media = p.content ? partOf(membersOf(p.content).at(0)?.[1]) : undefined
  const isSwagger = !p.schema && !media
  const schema = flatten(document, isSwagger ? p : (media ?? p).schema)
  const required = p.required === true || place === 'path'
  const example =
    exampleOf(document, p) ??
    (media && exampleOf(document, media)) ??
    schema.example ??
    listOf(schema.examples)[0] ??
    (required ? (schema.default ?? listOf(schema.enum)[0]) : undefined)

  const kind = media ? 'text' : kindOf(document, schema, example, takesFiles)
  const hasExample = example != null && !kind.startsWith('file')
  const style = stringOf(p.style) || (place === 'path' || place === 'header' ? 'simple' : 'form')
  return {
    name: stringOf(p.name),
    in: place,
    kind,
    required,
    example: hasExample ? (kind === 'list' && Array.isArray(example) ? listText(example) : textOf(example)) : undefined,
    schema,
    style,
    explode: isSwagger ? p.collectionFormat === 'multi' : (p.explode ?? style === 'form') === true,
    allowReserved: p.allowReserved === true,
    separator: separators.get(stringOf(p.collectionFormat)),
    type: stringOf(p.contentType) || undefined,
  }
}

/** readFields returns the fields of a form. An object without a style is sent as JSON. */
const readFields = (document: Part, media: Part, type: string) => {
  const schema = flatten(document, media.schema)
  const examples = new Map(membersOf(exampleOf(document, media) ?? schema.example))
  const fields = new Map([...[...examples.keys()].map((name): [string, unknown] => [name, {}]), ...membersOf(schema.properties)])
  const encodings = new Map(membersOf(media.encoding))
  return [...fields]
    .filter(([, field]) => !flatten(document, field).readOnly)
    .map(([name, field]): Parameter => {
      const encoding = partOf(encodings.get(name))
      const described = { ...encoding, name, schema: field, example: examples.get(name), required: listOf(schema.required).includes(name) }
      const p = readParameter(document, described, 'form', type.startsWith('multipart/'))
      return p.kind === 'object' && (encoding.style ?? encoding.explode) === undefined ? { ...p, style: 'json' } : p
    })
}

const readBody = (document: Part, operation: Part): Inputs => {
  const formData = listOf(operation.parameters)
    .map(partOf)
    .filter((p) => p.in === 'formData')
  if (formData.length) {
    const parameters = formData.map((p) => readParameter(document, p, 'form', true))
    const declared = listOf(operation.consumes ?? document.consumes)
      .map(stringOf)
      .find(isForm)
    const hasFile = parameters.some((p) => p.kind.startsWith('file'))
    return { parameters, form: hasFile ? 'multipart/form-data' : (declared ?? 'application/x-www-form-urlencoded') }
  }

  const body = requestBodyOf(document, operation)
  const content = membersOf(body.content)
  const chosen = content.find(([type]) => type.includes('json')) ?? content.find(([type]) => isForm(type)) ?? content.at(0)
  if (!chosen) return { parameters: [] }
  const [type, media] = [chosen[0], partOf(chosen[1])]
  const fields = isForm(type) ? readFields(document, media, type) : []
  if (fields.length) return { parameters: fields, form: type }

  const kind = isFile(flatten(document, media.schema)) || !(isTextual(type) || type.includes('json')) ? 'file' : 'text'
  const given = exampleOf(document, media)
  const isJSONString = typeof given === 'string' && type.includes('json') && flatten(document, media.schema).type === 'string'
  const example = isJSONString ? JSON.stringify(given) : given // beside another schema, a string holds the JSON itself
  const isUsable = kind === 'text' && (typeof example === 'string' || (example != null && !type.includes('xml')))
  const sent = type.includes('*') ? (kind === 'file' ? undefined : 'application/json') : type
  const required = kind === 'file'
  return {
    parameters: [
      { name: 'body', in: 'body', kind, required, type: sent, schema: media.schema, example: isUsable ? textOf(example, 2) : undefined },
    ],
  }
}

/** readInputs returns what a call takes. The operation's parameters must be those of parametersOf. */
export const readInputs = (document: Part, operation: Part): Inputs => {
  const body = readBody(document, operation)
  const parameters = listOf(operation.parameters)
    .map(partOf)
    .flatMap((p) => (p.in === 'path' || p.in === 'query' || p.in === 'header' ? [readParameter(document, p, p.in)] : []))
  return { ...body, parameters: [...parameters, ...body.parameters] }
}
