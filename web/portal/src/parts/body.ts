import { anyBytes, covers, essenceOf, isForm, isJSON, isMultipart, isRange, isTextual, isXML, typeOfText } from './media'
import { exampleOf, readParameter, typedOf, type Parameter } from './parameters'
import { bodyText } from './samples'
import { alternativesIn, flatten, follow, listOf, membersOf, partOf, stringOf, typesOf, type Part } from './schema'

// This file reads the bodies of an operation, in Swagger 2 and OpenAPI 3.

/** Inputs are the parameters of a call, with its body or the fields of that. `type` is the chosen one of the body's media types. */
export type Inputs = { parameters: Parameter[]; types: string[]; type?: string; isRequiredForm?: boolean }

/** anyFields stands for the fields of a form whose schema names none. */
export const anyFields = ''

const [urlEncoded, formData] = ['application/x-www-form-urlencoded', 'multipart/form-data']

const consumedBy = (document: Part, operation: Part) => listOf(operation.consumes ?? document.consumes).map(stringOf)

/** requestBodyOf returns an operation's body as OpenAPI 3 writes it. Swagger 2 has it among the parameters. */
export const requestBodyOf = (document: Part, operation: Part): Part => {
  const body = listOf(operation.parameters)
    .map(partOf)
    .find((p) => p.in === 'body')
  if (!body) return follow(document, operation.requestBody)
  const types = consumedBy(document, operation)
  return {
    ...body,
    content: Object.fromEntries((types.length ? types : ['application/json']).map((type) => [type, { schema: body.schema }])),
  }
}

/** isFile reports whether a schema says that it is a file. OpenAPI 3.1 names its media type, and earlier versions have a format. */
const isFile = (schema: Part) => {
  const type = stringOf(schema.contentMediaType)
  return schema.format === 'binary' || typesOf(schema).includes('file') || (type !== '' && !isTextual(type))
}

/** isShapeless reports whether a schema says nothing about its value. That is how OpenAPI 3.1 describes bytes. */
const isShapeless = (schema: Part) =>
  !typesOf(schema).some((type) => type !== 'null') &&
  !alternativesIn(schema).length &&
  [schema.example, schema.examples, schema.default].every((value) => value == null)

const encodingOf = (schema: Part) =>
  (['base64', 'base64url'] as const).find((name) => name === (stringOf(schema.contentEncoding) || stringOf(schema.format)).toLowerCase())

/** asPart adapts a field to a multipart form, in which it may be a file, and has the media types that its encoding lists. */
const asPart = (document: Part, p: Parameter, contentType: unknown): Parameter => {
  const schema = typedOf(document, partOf(p.schema))
  const isList = typesOf(schema).includes('array')
  const item = isList ? typedOf(document, flatten(document, schema.items)) : schema
  const listed = stringOf(contentType)
    .split(',')
    .map((type) => type.trim())
    .filter(Boolean)
  const types = listed.length ? listed : [stringOf(item.contentMediaType)].filter((type) => type && type !== anyBytes)

  const isString = typesOf(item).includes('string')
  const mayBeBytes =
    isShapeless(item) &&
    p.example === undefined &&
    !types.some(isJSON) &&
    (types.length > 0 || !/^[23]\.0/.test(String(document.openapi ?? '2.0')))
  const isDocument = isString && types.some((type) => !isJSON(type) && essenceOf(type) !== 'text/plain')
  const [type, encoding] = [types.find((one) => !isRange(one)), encodingOf(item)]
  if (!isFile(item) && !mayBeBytes && !(isDocument && (p.example === undefined || !types.every(isTextual))))
    return { ...p, type, fileTypes: types, encoding, takesEither: !isList && (isDocument || isShapeless(item)) && p.kind === 'text' }

  const takesEither = !isFile(item) && (!types.length || types.some(isTextual))
  return { ...p, kind: isList ? 'files' : 'file', example: undefined, type, fileTypes: types, encoding, takesEither }
}

/** readFields returns the fields of a form, also those of its alternatives. An object without a style is sent as JSON. */
const readFields = (document: Part, media: Part, type: string): Parameter[] => {
  const schema = flatten(document, media.schema)
  const examples = new Map(membersOf(exampleOf(document, media) ?? schema.example))
  const declared = [...alternativesIn(schema).map((one) => flatten(document, one)), schema].flatMap((one) => membersOf(one.properties))
  const fields = new Map([...[...examples.keys()].map((name): [string, unknown] => [name, {}]), ...declared])
  const encodings = new Map(membersOf(media.encoding))
  return [...fields]
    .filter(([, field]) => !flatten(document, field).readOnly)
    .map(([name, field]): Parameter => {
      const encoding = partOf(encodings.get(name))
      const described = { ...encoding, name, schema: field, example: examples.get(name), required: listOf(schema.required).includes(name) }
      const p = readParameter(document, described, 'form')
      const isWhole = (p.kind === 'object' || isJSON(stringOf(encoding.contentType))) && (encoding.style ?? encoding.explode) === undefined
      const styled = isWhole ? { ...p, style: 'json' } : p
      return isMultipart(type) ? asPart(document, styled, encoding.contentType) : styled
    })
}

/** readUnnamed returns what a form takes whose schema names no field. For a whole form that is a file, servers expect the name file. */
const readUnnamed = (document: Part, media: Part, type: string): Parameter =>
  isMultipart(type) && isFile(flatten(document, media.schema))
    ? { name: 'file', in: 'form', kind: 'file' }
    : { name: anyFields, in: 'form', kind: 'object', style: 'form', explode: true }

/** readWhole returns a body that has no fields. */
const readWhole = (document: Part, media: Part, type: string, isRequired: boolean): Parameter => {
  const schema = flatten(document, media.schema ?? media.itemSchema)
  const given = exampleOf(document, media)
  const isText = isTextual(type) || (isRange(type) && covers(type, 'application/json') && typesOf(schema).includes('object'))
  const isUndescribed = isShapeless(schema) && given == null && !isJSON(type) && essenceOf(type) !== 'text/plain'
  const isJSONString = isJSON(type) && typesOf(schema).includes('string')
  const isBytes = !isText || isUndescribed || type.startsWith('image/') || (isFile(schema) && !(isJSONString && encodingOf(schema)))
  const body = {
    name: 'body',
    in: 'body',
    type: typeOfText(type),
    fileTypes: [type],
    schema: media.schema ?? media.itemSchema,
  } as Parameter
  if (isBytes) return { ...body, kind: 'file', required: isRequired, encoding: encodingOf(schema), takesEither: isText }

  const example = typeof given === 'string' && isJSONString ? JSON.stringify(given) : given // else a string holds the JSON itself
  const isUsable = typeof example === 'string' || (example != null && !isXML(type))
  return { ...body, kind: 'text', takesEither: true, example: isUsable ? bodyText(example, type) : undefined }
}

/** choose returns the wanted media type if it is offered, or else the one that is easiest to fill in. */
const choose = (types: string[], wanted?: string) =>
  types.find((type) => type === wanted) ??
  types.find((type) => essenceOf(type) === 'application/json') ??
  types.find(isJSON) ??
  types.find(isForm) ??
  types[0]

/** readFormData returns the form of a Swagger 2 operation. */
const readFormData = (document: Part, operation: Part, described: Part[], wanted?: string): Inputs => {
  const parameters = described.map((p) => asPart(document, readParameter(document, p, 'form'), ''))
  const declared = [...new Set(consumedBy(document, operation).filter(isForm))]
  const types = parameters.some((p) => p.kind.startsWith('file')) ? [formData] : declared.length ? declared : [urlEncoded]
  return { parameters: parameters.map((p) => ({ ...p, takesEither: false })), types, type: choose(types, wanted) }
}

/** readBody returns what the body of a call takes, in the wanted media type if that is one of its own. */
export const readBody = (document: Part, operation: Part, wanted?: string): Inputs => {
  const described = listOf(operation.parameters)
    .map(partOf)
    .filter((p) => p.in === 'formData')
  if (described.length) return readFormData(document, operation, described, wanted)

  const body = requestBodyOf(document, operation)
  const types = Object.keys(partOf(body.content))
  if (!types.length) return { parameters: [], types }
  const type = choose(types, wanted)
  const media = follow(document, partOf(body.content)[type])
  if (!isForm(type)) return { parameters: [readWhole(document, media, type, body.required === true)], types, type }

  const fields = readFields(document, media, type)
  return { parameters: fields.length ? fields : [readUnnamed(document, media, type)], types, type, isRequiredForm: body.required === true }
}

/** answersOf returns the media types of an operation's successful answers, each with its schema. */
const answersOf = (document: Part, operation: Part) =>
  membersOf(operation.responses)
    .filter(([status]) => status.startsWith('2'))
    .flatMap(([, one]) => {
      const { content, schema } = follow(document, one)
      const produced = schema
        ? listOf(operation.produces ?? document.produces ?? ['*/*']).map((type) => [stringOf(type), { schema }] as const)
        : []
      return [...membersOf(content), ...produced].map(([type, media]) => ({ type, schema: partOf(media).schema }))
    })

export const answerTypesOf = (document: Part, operation: Part) => [...new Set(answersOf(document, operation).map((one) => one.type))]

/** answerFileOf returns a name for the file that holds an operation's answer, or undefined if that is text. */
export const answerFileOf = (document: Part, operation: Part, accepted = '*/*') => {
  // Some generators list JSON without a schema beside the media type that the operation really has.
  const all = answersOf(document, operation).filter(({ type }) => isRange(type) || covers(accepted, essenceOf(type)))
  const files = all.filter(({ type, schema }) => !isTextual(type) || (isRange(type) && isFile(flatten(document, schema))))
  if (!files.length || all.some((one) => !files.includes(one) && !isShapeless(flatten(document, one.schema)))) return undefined
  const extension = files.length === 1 && /^\w+\/([a-z\d]{2,4})$/.exec(essenceOf(files[0].type))?.[1]
  return `answer.${extension || 'bin'}`
}
