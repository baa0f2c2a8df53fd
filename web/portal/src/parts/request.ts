import { answerFileOf } from './body'
import { isRange } from './media'
import type { Operation } from './openapi'
import type { Parameter } from './parameters'
import { buildCall, examplesOf, inputsOf, keyOf, valueOf, type Call, type FormPart, type Upload } from './serialize'
import { dispositionOf } from './multipart'
import { quote } from './snippets'

// A value that a command takes from the environment passes the serializer as ~~NAME~~, which no encoding changes.
const placeholder = /~~(PARAM_\w+|API_HOST)~~/

/** word quotes a text for the shell, and lets it expand the placeholders. */
const word = (text: string) =>
  text
    .split(placeholder)
    .map((part, i) => (i % 2 ? `"\${${part}:?}"` : part && quote(part)))
    .join('')

/** sourceOf returns the name of the file that curl reads. */
const sourceOf = ({ file, encoding }: Upload) => (encoding ? `${file.name}.${encoding}` : file.name)

/** optionOf returns curl's option for one part of a form. In -F, a name ends at = and a value may name a file, so both are escaped. */
const optionOf = (part: FormPart, isFormData: boolean) => {
  const { name, value, type } = part
  const start = `${name.replaceAll('=', '%3D')}=`
  if (typeof value === 'string' && !type && isFormData) return `--form-string ${word(start + value)}`

  const quoted = (text: string) => `"${text.replace(/["\\]/g, '\\$&')}"`
  const settings = [
    typeof value === 'string' ? quoted(value) : `@${quoted(sourceOf(value))}`,
    typeof value !== 'string' && value.encoding && `filename=${quoted(value.file.name)}`,
    !isFormData && `headers=${quoted(dispositionOf(part))}`, // curl would call it an attachment
    type && `type=${type}`,
  ]
  const field = word(start + settings.filter(Boolean).join(';'))

  // An optional file from the environment is left out while its variable is empty.
  const variable = part.isOptional && typeof value !== 'string' && !value.encoding && placeholder.exec(value.file.name)?.[1]
  return variable ? `\${${variable}:+-F} \${${variable}:+${field}}` : `-F ${field}`
}

const optionsOf = (body: Call['body']) => {
  if (body === undefined) return []
  if (typeof body === 'string') return [`--data-raw ${word(body) || "''"}`]
  if ('file' in body) return [`--data-binary ${word(`@${sourceOf(body)}`)}`]
  const isFormData = body.type === 'multipart/form-data'
  return [...(isFormData ? [] : [`-H ${word(`Content-Type: ${body.type}`)}`]), ...body.parts.map((part) => optionOf(part, isFormData))]
}

/** encodingsOf returns the commands that turn a body's files into text. */
const encodingsOf = (body: Call['body']) =>
  (typeof body === 'object' && 'parts' in body ? body.parts.map((part) => part.value) : [body]).flatMap((one) =>
    typeof one === 'object' && one.encoding
      ? `base64 < ${word(one.file.name)} | tr -d '\\n' ${one.encoding === 'base64url' ? "| tr '+/' '-_' " : ''}> ${word(sourceOf(one))}`
      : [],
  )

/**
 * commandOf returns the curl command that sends a call of an operation. It reads files from the current folder, and writes an answer
 * there that is no text. `credential` is a header, quoted for the shell.
 */
export const commandOf = (o: Operation, { method, url, headers, body }: Call, credential?: string) => {
  const accepted = headers.find(([name]) => /^accept$/i.test(name))?.[1]
  const output = method !== 'HEAD' && o.described && answerFileOf(o.described.document, o.described.operation, accepted)
  const start = `curl -sS ${output ? `-D - -o ${output}` : '-i'} ${/[[\]{}]/.test(url) ? '-g ' : ''}`
  const curl = [
    `${start}${{ GET: '', HEAD: '--head ' }[method] ?? `-X ${quote(method)} `}${word(url)}`,
    ...(credential && !o.public ? [`-H ${credential}`] : []),
    ...headers.map(([name, value]) => `-H ${word(`${name}: ${value}`)}`),
    ...optionsOf(body),
  ]
  return [...encodingsOf(body), curl.join(' \\\n  ')].join(' &&\n')
}

// The prefix keeps a parameter such as path from getting the value of a variable that the shell has set.
const variableOf = (p: Parameter) =>
  `PARAM_${p.name
    .replace(/([a-z])([A-Z])/g, '$1_$2')
    .replace(/\W/g, '_')
    .toUpperCase()}`

export const methodOf = (o: Operation) => (o.method === '*' ? 'GET' : o.method)

const unknownHost = 'https://host.invalid'

const typeVariable = 'PARAM_CONTENT_TYPE'

/** forAnyFile adapts a parameter to a file that is yet unknown. Among several media types, curl chooses a part's by the file's name. */
const forAnyFile = (p: Parameter): Parameter => {
  const [first, ...others] = p.fileTypes ?? []
  if (others.length) return { ...p, fileTypes: [] }
  const needsType = p.in === 'body' && p.kind === 'file' && first && isRange(first) && !first.startsWith('*/*')
  return needsType ? { ...p, fileTypes: [`~~${typeVariable}~~`] } : p
}

/**
 * requestFor returns a curl command for an operation. A file, and a required value without an example, come from the environment.
 * `type` chooses among the media types of the body.
 */
export const requestFor = (address: string | undefined, context: string, o: Operation, credential?: string, type?: string) => {
  const described = inputsOf(o, methodOf(o), type)
  const inputs = { ...described, parameters: described.parameters.map(forAnyFile) }
  const examples = examplesOf(o, inputs)
  const build = (usesExamples: boolean) => {
    const variables = address ? [] : ['API_HOST']
    const values = inputs.parameters.map((p) => {
      const example = examples[keyOf(p)]
      if (usesExamples && typeof example === 'string' && example && valueOf(p, example) !== undefined) return [keyOf(p), example]
      if (!p.required && !p.kind.startsWith('file')) return [keyOf(p), undefined]
      variables.push(variableOf(p))
      if (p.fileTypes?.includes(`~~${typeVariable}~~`)) variables.push(typeVariable)
      return [keyOf(p), p.kind.startsWith('file') ? [new File([], `~~${variableOf(p)}~~`)] : `~~${variableOf(p)}~~`]
    })
    const call = buildCall(address ?? unknownHost + context, o.target, methodOf(o), inputs, Object.fromEntries(values))
    const url = call?.url.replace(unknownHost, 'https://~~API_HOST~~')
    return call && { code: commandOf(o, { ...call, url: url! }, credential), variables: [...new Set(variables)] }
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
