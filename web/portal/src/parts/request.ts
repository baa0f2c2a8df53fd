import type { Operation } from './openapi'
import type { Parameter } from './parameters'
import { buildCall, examplesOf, inputsOf, keyOf, valueOf, type Call, type FormPart } from './serialize'
import { quote } from './snippets'

// A value that a command takes from the environment passes the serializer as ~~NAME~~, which no encoding changes.
const placeholder = /~~(PARAM_\w+|API_HOST)~~/

/** word quotes a text for the shell, and lets it expand the placeholders. */
const word = (text: string) =>
  text
    .split(placeholder)
    .map((part, i) => (i % 2 ? `"\${${part}:?}"` : part && quote(part)))
    .join('')

/** optionOf returns curl's option for one part of a form. In -F, a name ends at = and a value may name a file, so both are escaped. */
const optionOf = ({ name, value, type }: FormPart) => {
  const start = `${name.replaceAll('=', '%3D')}=`
  const quoted = (text: string) => `"${text.replace(/["\\]/g, '\\$&')}"`
  if (typeof value === 'string' && !type) return `--form-string ${word(start + value)}`
  if (typeof value === 'string') return `-F ${word(`${start}${quoted(value)};filename=blob;type=${type}`)}`
  const sent = type ?? value.type
  return `-F ${word(`${start}@${quoted(value.name)}${sent && `;type=${sent}`}`)}`
}

const optionsOf = (body: Call['body']) => {
  if (body === undefined) return []
  if (Array.isArray(body)) return body.map(optionOf)
  return [typeof body === 'string' ? `--data-raw ${word(body)}` : `--data-binary ${word(`@${body.name}`)}`]
}

/** commandOf returns the curl command that sends a call. It reads files from the current folder. `credential` is a header, quoted for the shell. */
export const commandOf = ({ method, url, headers, body }: Call, credential?: string) =>
  [
    `curl -sS -i ${/[[\]{}]/.test(url) ? '-g ' : ''}${{ GET: '', HEAD: '--head ' }[method] ?? `-X ${quote(method)} `}${word(url)}`,
    ...(credential ? [`-H ${credential}`] : []),
    ...headers.map(([name, value]) => `-H ${word(`${name}: ${value}`)}`),
    ...optionsOf(body),
  ].join(' \\\n  ')

// The prefix keeps a parameter such as path from getting the value of a variable that the shell has set.
const variableOf = (p: Parameter) =>
  `PARAM_${p.name
    .replace(/([a-z])([A-Z])/g, '$1_$2')
    .replace(/\W/g, '_')
    .toUpperCase()}`

export const methodOf = (o: Operation) => (o.method === '*' ? 'GET' : o.method)

const unknownHost = 'https://host.invalid'

/** requestFor returns a curl command for an operation. A file, and a required value without an example, come from the environment. */
export const requestFor = (address: string | undefined, context: string, o: Operation, credential?: string) => {
  const inputs = inputsOf(o, methodOf(o))
  const examples = examplesOf(o, inputs)
  const build = (usesExamples: boolean) => {
    const variables = address ? [] : ['API_HOST']
    const values = inputs.parameters.map((p) => {
      const example = examples[keyOf(p)]
      if (usesExamples && typeof example === 'string' && example && valueOf(p, example) !== undefined) return [keyOf(p), example]
      if (!p.required && !p.kind.startsWith('file')) return [keyOf(p), undefined]
      variables.push(variableOf(p))
      return [keyOf(p), p.kind.startsWith('file') ? [new File([], `~~${variableOf(p)}~~`)] : `~~${variableOf(p)}~~`]
    })
    const call = buildCall(address ?? unknownHost + context, o.target, methodOf(o), inputs, Object.fromEntries(values))
    const url = call?.url.replace(unknownHost, 'https://~~API_HOST~~')
    return call && { code: commandOf({ ...call, url: url! }, o.public ? undefined : credential), variables: [...new Set(variables)] }
  }
  return build(true) ?? build(false) ?? { code: '', variables: [] } // an example such as .. leads away from the API
}

export const setsOf = (o: Operation) => o.scope_sets ?? o.scopes.map((name) => [name])

/** isSimple reports whether a call changes nothing, and needs no values. */
const isSimple = (o: Operation) =>
  methodOf(o) === 'GET' && !o.users_only && inputsOf(o, 'GET').parameters.every((p) => !p.required || p.example)

export const anyPath: Operation = { method: '*', target: '/*', scopes: [] }

/** metSet returns the scopes with which a holder of `has` may call an operation, or undefined if she may not. */
export const metSet = (o: Operation, has: string[]) =>
  setsOf(o).length ? setsOf(o).find((set) => set.every((name) => has.includes(name))) : []

/** firstToTry returns the operation that suits a first call with these scopes. */
export const firstToTry = (operations: Operation[], has: string[]) => {
  const simple = operations.filter((o) => isSimple(o) && !o.public)
  return simple.find((o) => metSet(o, has)) ?? simple.at(0) ?? operations.find((o) => o.method === 'GET') ?? operations[0]
}
