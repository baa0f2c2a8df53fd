import { useQuery } from '@tanstack/react-query'
import { useMemo } from 'react'
import { segmentOf, send } from '../api/client'
import type { EntryPage, Rule } from './catalogue'
import { idOf } from './mapping'

// An API developer has written the document, so any member may have any type. This file only reads it as data.

export type Part = Record<string, unknown>
export const partOf = (value: unknown): Part => (value && typeof value === 'object' && !Array.isArray(value) ? (value as Part) : {})
const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : [])

export type Parameter = { name: string; in: string; required?: boolean; example?: string; repeats?: boolean }
/** Body is a request's body. It has an example, or else a schema from which one can be made. */
export type Body = { type: string; example?: unknown; schema?: unknown }
/** Operation is what gateways require for an operation, with what the document says about its request. */
export type Operation = Rule & { parameters?: Parameter[]; body?: Body }

export const nameOf = (o: Operation) => `${o.method} ${o.target}`

const methods = ['get', 'put', 'post', 'delete', 'options', 'head', 'patch', 'trace', 'query']
const mostHops = 20

/** follow resolves a reference within the document. One that leads elsewhere or nowhere gives an empty object. */
const follow = (document: Part, value: unknown) => {
  let at = partOf(value)
  for (let hops = 0; typeof at.$ref === 'string'; hops++) {
    const [start, ...names] = at.$ref.replace(/%7B/gi, '{').replace(/%7D/gi, '}').split('/')
    if (start !== '#' || hops > mostHops) return {}
    at = partOf(
      names.reduce<unknown>((from, name) => (from as Part | undefined)?.[name.replaceAll('~1', '/').replaceAll('~0', '~')], document),
    )
  }
  return at
}

/** exampleOf returns the first example of a parameter or a media type. */
const exampleOf = (document: Part, of: Part) =>
  of.example ?? of['x-example'] ?? follow(document, Object.values(partOf(of.examples))[0]).value

const textOf = (value: unknown): string =>
  Array.isArray(value) ? value.map(textOf).join(',') : typeof value === 'object' ? JSON.stringify(value) : String(value)

const readParameter = (document: Part, p: Part): Parameter => {
  const schema = p.schema ? follow(document, p.schema) : p // as in Swagger 2
  const required = p.required === true || p.in === 'path'
  const example =
    exampleOf(document, p) ??
    schema.example ??
    listOf(schema.examples)[0] ??
    (required ? (schema.default ?? listOf(schema.enum)[0]) : undefined)
  const explodes = p.schema ? (p.explode ?? (p.style ?? 'form') === 'form') : p.collectionFormat === 'multi'
  return {
    name: String(p.name),
    in: String(p.in),
    required,
    example: example == null ? undefined : textOf(example),
    repeats: schema.type === 'array' && explodes === true,
  }
}

const readBody = (document: Part, operation: Part, parameters: Part[]): Body | undefined => {
  const content = partOf(follow(document, operation.requestBody).content)
  const type = Object.keys(content).find((name) => name.includes('json')) ?? Object.keys(content).at(0)
  if (type) return { type, example: exampleOf(document, partOf(content[type])), schema: partOf(content[type]).schema }

  // Swagger 2 has the body among the parameters.
  const consumes = listOf(operation.consumes ?? document.consumes).map(String)
  const body = parameters.find((p) => p.in === 'body')
  if (body) return { type: consumes.find((name) => name.includes('json')) ?? consumes.at(0) ?? 'application/json', schema: body.schema }
  const fields = parameters.filter((p) => p.in === 'formData').map((p) => [p.name, readParameter(document, p).example ?? ''])
  return fields.length
    ? { type: consumes.find((name) => name.includes('form')) ?? 'application/x-www-form-urlencoded', example: Object.fromEntries(fields) }
    : undefined
}

const readRequest = (document: Part, item: Part, operation: Part) => {
  const all = [...listOf(item.parameters), ...listOf(operation.parameters)].map((p) => follow(document, p))
  const distinct = [...new Map(all.map((p) => [`${p.in} ${p.name}`, p])).values()] // that of an operation replaces that of its path
  const parameters = distinct.filter((p) => ['path', 'query', 'header'].includes(p.in as string)).map((p) => readParameter(document, p))
  return { parameters, body: readBody(document, operation, distinct) }
}

const shapeOf = (path: string) => path.replace(/\{[^{}]*\}/g, '{}').replace(/\/$/, '')

/** covers reports whether a rule applies to a path of the document that has another shape. */
const covers = (rule: Rule, method: string, path: string) => {
  const [pattern, segments] = [rule.target, path].map((text) => shapeOf(text).split('/'))
  const hasRest = pattern.at(-1) === '*'
  const fits = (hasRest ? pattern.slice(0, -1) : pattern).every((part, i) => part === segments[i] || (part === '{}' && i < segments.length))
  return [method, '*'].includes(rule.method) && fits && (hasRest || pattern.length === segments.length)
}

/** describe joins an API's document, which may be missing, and its rules. What only a rule names is added to the document. */
const describe = (api: EntryPage, imported?: Part) => {
  const document = imported ?? { openapi: '3.1.0', info: { title: api.name, version: api.version ?? '' } }
  const paths = new Map(
    Object.entries({ ...partOf(document['x-ms-paths']), ...partOf(document.paths) }).map(([path, item]) => [path, { ...partOf(item) }]),
  )
  const byShape = new Map(api.operations.map((rule) => [`${rule.method} ${shapeOf(rule.target)}`, rule]))
  const closest = api.operations.toSorted(
    (a, b) => b.target.replace(/\{[^{}]*\}|\*/g, '').length - a.target.replace(/\{[^{}]*\}|\*/g, '').length,
  )
  const unused = new Set(api.operations)

  const operations: Operation[] = []
  for (const [target, item] of paths) {
    for (const name of Object.keys(item).filter((name) => methods.includes(name))) {
      const method = name.toUpperCase()
      const rule = byShape.get(`${method} ${shapeOf(target)}`) ?? closest.find((r) => covers(r, method, target))
      if (rule) unused.delete(rule)
      const { summary } = partOf(item[name])
      operations.push({
        scopes: [],
        ...rule,
        method,
        target,
        summary: typeof summary === 'string' ? summary : undefined,
        ...readRequest(document, item, partOf(item[name])),
      })
    }
  }

  for (const rule of unused) {
    const item = paths.get(rule.target) ?? {}
    const name = rule.method === '*' ? 'get' : rule.method.toLowerCase() // OpenAPI cannot say "any method"
    operations.push(rule)
    if (rule.target === '/*' || !methods.includes(name) || name in item) continue
    const parameters = [...rule.target.matchAll(/\{([^{}]+)\}/g)].map(([, name]) => ({
      name,
      in: 'path',
      required: true,
      type: 'string',
      schema: { type: 'string' },
    }))
    paths.set(rule.target, { ...item, [name]: { summary: rule.summary, deprecated: rule.deprecated, parameters, responses: {} } })
  }
  return { document: paths.size ? { ...document, paths: Object.fromEntries(paths) } : undefined, operations }
}

export const documentPath = (api: string) => `/devportal/v1/apis/${segmentOf(idOf(api))}/document`

/** useOperations returns an API's document and operations. Until the document is there, it has only what the rules say. */
export const useOperations = (api?: EntryPage | null) => {
  const { data, error, isLoading } = useQuery({
    queryKey: ['apis', 'catalogue', 'document', api?.name],
    enabled: Boolean(api?.has_document),
    refetchOnWindowFocus: false,
    queryFn: async ({ signal }) => partOf(await (await send(documentPath(api!.name), { signal })).json()),
  })
  const described = useMemo(() => (api && api.kind !== 'mcp' ? describe(api, data) : { document: undefined, operations: [] }), [api, data])
  return { ...described, error, isLoading }
}
