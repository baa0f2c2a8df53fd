import { root, send } from '../api/client'

// This module reads the server's OpenAPI 3.0 document for the API explorer. It extracts each operation with its
// descriptions, parameters and an example body. The portal therefore needs no list of operations.

type Schema = {
  $ref?: string
  type?: string
  example?: unknown
  default?: unknown
  enum?: unknown[]
  required?: string[]
  properties?: Record<string, Schema>
  oneOf?: Schema[]
  anyOf?: Schema[]
  allOf?: Schema[]
}
type Parameter = { $ref?: string; name: string; in: string; required?: boolean; description?: string }
type Described = {
  tags?: string[]
  summary?: string
  description?: string
  parameters?: Parameter[]
  requestBody?: { $ref?: string; content?: Record<string, { schema: Schema }> }
}
type Document = { paths: Record<string, Record<string, Described> & { parameters?: Parameter[] }> }

export type Operation = {
  method: string
  path: string
  tag: string
  summary: string
  description: string
  /** media type of the body, if there is one */
  type?: string
  parameters: Parameter[]
  /** an example of the body */
  body: string
}

const methods = ['get', 'post', 'put', 'patch', 'delete'] as const

/** operationsOf returns the operations in document order. */
export const operationsOf = (document: Document): Operation[] => {
  const full = <T extends { $ref?: string }>(o: T): T =>
    o.$ref
      ? full(
          o.$ref
            .slice(2)
            .split('/')
            .reduce((at, name) => at[name] as Record<string, unknown>, document as unknown as Record<string, unknown>) as T,
        )
      : o
  const example = (schema: Schema, depth = 0): unknown => {
    const s = full(schema)
    const [first] = s.oneOf ?? s.anyOf ?? s.allOf ?? []
    if (depth > 4) return undefined
    if (s.example !== undefined) return s.example
    if (s.default !== undefined) return s.default
    if (s.enum) return s.enum[0]
    if (first && !s.properties) return example(first, depth)
    if (s.properties) {
      const needed = s.required?.length ? s.required : Object.keys(s.properties).slice(0, 3)
      return Object.fromEntries(needed.filter((n) => s.properties![n]).map((n) => [n, example(s.properties![n], depth + 1)]))
    }
    return { array: [], integer: 0, number: 0, boolean: false, object: {} }[s.type ?? ''] ?? ''
  }
  return Object.entries(document.paths).flatMap(([path, item]) =>
    methods
      .filter((method) => item[method])
      .map((method) => {
        const o = item[method]
        const [type, body] = Object.entries(o.requestBody ? (full(o.requestBody).content ?? {}) : {})[0] ?? []
        return {
          method,
          path,
          type,
          tag: o.tags?.[0] ?? '',
          summary: o.summary ?? '',
          description: o.description ?? '',
          parameters: [...(item.parameters ?? []), ...(o.parameters ?? [])].map(full).filter((p) => p.in === 'path' || p.in === 'query'),
          body: type?.includes('json') && body ? JSON.stringify(example(body.schema) ?? {}, null, 2) : '',
        }
      }),
  )
}

export const operations = async (): Promise<Operation[]> => operationsOf(await (await send('/openapi.json', {}, root)).json())
