import { useQuery } from '@tanstack/react-query'
import { useMemo } from 'react'
import { segmentOf, send } from '../api/client'
import type { EntryPage, Rule } from './catalogue'
import { parseJSON } from './json'
import { idOf } from './mapping'
import { parametersOf } from './parameters'
import { follow, membersOf, partOf, stringOf, type Part } from './schema'

/** Operation is what gateways require for an operation, with what the document says about it. */
export type Operation = Rule & { described?: { document: Part; operation: Part } }

export const nameOf = (o: Operation) => `${o.method} ${o.target}`

const methods = ['get', 'put', 'post', 'delete', 'options', 'head', 'patch', 'trace', 'query']

/** operationsIn returns the operations of paths, webhooks or a callback. Each has the parameters of its path too. */
export const operationsIn = (document: Part, paths: unknown) =>
  membersOf(paths).flatMap(([target, value]) => {
    const item = follow(document, value)
    const all = [...membersOf(item).filter(([name]) => methods.includes(name)), ...membersOf(item.additionalOperations)]
    return all.map(([name, own]) => {
      const shared = { summary: item.summary, description: item.description }
      const operation: Part = { ...shared, ...partOf(own), parameters: parametersOf(document, item, partOf(own)) }
      return { method: name.toUpperCase(), target, operation }
    })
  })

const shapeOf = (path: string) => path.replace(/\{[^{}]*\}/g, '{}').replace(/\/$/, '')

/** covers reports whether a rule applies to a path of the document that has another shape. */
const covers = (rule: Rule, method: string, path: string) => {
  const [pattern, segments] = [rule.target, path].map((text) => shapeOf(text).split('/'))
  const hasRest = pattern.at(-1) === '*'
  const fits = (hasRest ? pattern.slice(0, -1) : pattern).every((part, i) => part === segments[i] || (part === '{}' && i < segments.length))
  return [method, '*'].includes(rule.method) && fits && (hasRest || pattern.length === segments.length)
}

/** describe joins an API's document, which may be empty, and its rules. */
const describe = (api: EntryPage, document: Part): Operation[] => {
  const byShape = new Map(api.operations.map((rule) => [`${rule.method} ${shapeOf(rule.target)}`, rule]))
  const closest = api.operations.toSorted(
    (a, b) => b.target.replace(/\{[^{}]*\}|\*/g, '').length - a.target.replace(/\{[^{}]*\}|\*/g, '').length,
  )
  const unused = new Set(api.operations)

  const paths = { ...partOf(document['x-ms-paths']), ...partOf(document.paths) }
  const documented = operationsIn(document, paths).map(({ method, target, operation }) => {
    const rule = byShape.get(`${method} ${shapeOf(target)}`) ?? closest.find((r) => covers(r, method, target))
    if (rule) unused.delete(rule)
    return { scopes: [], ...rule, method, target, summary: stringOf(operation.summary), described: { document, operation } }
  })
  return [...documented, ...unused]
}

const noDocument: Part = {}

export const documentPath = (api: string) => `/devportal/v1/apis/${segmentOf(idOf(api))}/document`

/** useOperations returns an API's document and operations. Until the document is there, it has only what the rules say. */
export const useOperations = (api?: EntryPage | null) => {
  const {
    data: document = noDocument,
    error,
    isLoading,
  } = useQuery({
    queryKey: ['apis', 'catalogue', 'document', api?.name],
    enabled: Boolean(api?.has_document),
    refetchOnWindowFocus: false,
    structuralSharing: false,
    queryFn: async ({ signal }) => partOf(parseJSON(await (await send(documentPath(api!.name), { signal })).text())),
  })
  const operations = useMemo(() => (api && api.kind !== 'mcp' ? describe(api, document) : []), [api, document])
  return { document, operations, error, isLoading }
}
