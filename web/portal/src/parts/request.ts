import type { Operation } from './openapi'
import { quote } from './snippets'

/** requestFor returns a curl command for an operation. A value without an example comes from the environment. */
export const requestFor = (address: string | undefined, context: string, o: Operation, credential?: string) => {
  const variables = address ? [] : ['API_HOST']
  const valueOf = (place: string, name: string, encode = encodeURIComponent) => {
    const example = o.parameters?.find((p) => p.in === place && p.name === name)?.example
    if (example) return quote(encode(example))
    // The prefix keeps a parameter such as path from getting the value of a variable that the shell has set.
    const variable = `PARAM_${name
      .replace(/([a-z])([A-Z])/g, '$1_$2')
      .replace(/\W/g, '_')
      .toUpperCase()}`
    variables.push(variable)
    return `"\${${variable}:?}"`
  }
  const required = (place: string) => (o.parameters ?? []).filter((p) => p.in === place && p.required).map((p) => p.name)
  const [start, ...rest] = o.target.replace(/\/\*$/, '/').split(/\{([^{}]+)\}/)
  const url = [
    address ? quote(address.replace(/\/$/, '') + start) : `"https://\${API_HOST:?}"${quote(context.replace(/\/$/, '') + start)}`,
    ...rest.map((part, i) => (i % 2 === 0 ? valueOf('path', part) : part && quote(part))),
    ...required('query').map((name, i) => quote(`${i ? '&' : '?'}${encodeURIComponent(name)}=`) + valueOf('query', name)),
  ].join('')
  const method = { '*': '', GET: '', HEAD: '--head ' }[o.method] ?? `-X ${quote(o.method)} `
  const code = [
    `curl -sS -i ${method}${url}`,
    ...(credential && !o.public ? [`-H ${credential}`] : []),
    ...required('header')
      .filter((name) => /^[\w-]+$/.test(name) && !/^authorization$/i.test(name))
      .map((name) => `-H ${quote(`${name}: `)}${valueOf('header', name, String)}`),
    ...(o.body ? [`-H ${quote(`Content-Type: ${o.body.type}`)} --data-binary @body`] : []),
  ].join(' \\\n  ')
  return { code, variables }
}

export const setsOf = (o: Operation) => o.scope_sets ?? o.scopes.map((name) => [name])

/** isSimple reports whether a call changes nothing, and needs no values. */
const isSimple = (o: Operation) => ['GET', '*'].includes(o.method) && !o.users_only && requestFor('/', '', o).variables.length === 0

export const anyPath: Operation = { method: '*', target: '/*', scopes: [] }

/** metSet returns the scopes with which a holder of `has` may call an operation, or undefined if she may not. */
export const metSet = (o: Operation, has: string[]) =>
  setsOf(o).length ? setsOf(o).find((set) => set.every((name) => has.includes(name))) : []

/** firstToTry returns the operation that suits a first call with these scopes. */
export const firstToTry = (operations: Operation[], has: string[]) => {
  const simple = operations.filter((o) => isSimple(o) && !o.public)
  return simple.find((o) => metSet(o, has)) ?? simple.at(0) ?? operations.find((o) => o.method === 'GET') ?? operations[0]
}
