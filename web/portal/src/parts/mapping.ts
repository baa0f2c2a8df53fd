import { lines, Unparsed } from './parse'

export type Pair = { remote: string; local: string }

const pair = /^(.+)=([^=]+)$/

/** pairsToText formats a mapping as one "remote = local" pair per line. */
export const pairsToText = (pairs?: Pair[]) => (pairs ?? []).map((p) => `${p.remote} = ${p.local}`).join('\n')
export const pairsOf = (text: string, field = 'claim_mapping'): Pair[] =>
  lines(text).map((line) => {
    const [, remote, local] = pair.exec(line) ?? []
    if (!remote) throw new Unparsed(field, 'parse.pair', line)
    return { remote: remote.trim(), local: local.trim() }
  })
/** onlyPairs leaves out the lines that are still being typed. */
export const onlyPairs = (text: string) =>
  lines(text)
    .filter((line) => pair.test(line))
    .join('\n')

type Bound = Record<string, unknown>

/** boundToText formats claim conditions as one "claim = value" pair per line. */
export const boundToText = (bound?: Bound) =>
  Object.entries(bound ?? {})
    .flatMap(([name, values]) => [values].flat().map((value) => `${name} = ${value}`))
    .join('\n')

/** boundOf parses claim conditions. Claims that appear only in `before` become null, which deletes them (RFC 7396). */
export const boundOf = (text: string, before?: Bound, field = 'bound_claims') => {
  const bound: Record<string, string[] | null> = Object.fromEntries(Object.keys(before ?? {}).map((name) => [name, null]))
  for (const line of lines(text)) {
    const cut = line.indexOf('=')
    if (cut < 1) throw new Unparsed(field, 'parse.pair', line)
    const name = line.slice(0, cut).trim()
    bound[name] = [...(bound[name] ?? []), line.slice(cut + 1).trim()]
  }
  return bound
}

/**
 * idOf encodes a name for API and portal paths. A simple name is unchanged. Any other name becomes a tilde followed by
 * its base64url encoding.
 */
export const idOf = (name: string) =>
  /^[\w.-]+$/.test(name) && /[^.]/.test(name) && name !== 'new' // that is the address of a form
    ? name
    : `~${btoa(String.fromCharCode(...new TextEncoder().encode(name)))
        .replace(/\+/g, '-')
        .replace(/\//g, '_')
        .replace(/=+$/, '')}`

type ClientRule = { client_id: string; bound_claims: Bound }

/** clientRulesToText formats a client mapping as one "client: claim = value" condition per line. */
export const clientRulesToText = (rules?: ClientRule[]) =>
  (rules ?? [])
    .map((rule) =>
      lines(boundToText(rule.bound_claims))
        .map((line) => `${rule.client_id}: ${line}`)
        .join('\n'),
    )
    .join('\n\n')

/** clientRulesOf parses a client mapping. Neighbouring lines of one client form a rule, and an empty line ends it. */
export const clientRulesOf = (text: string) => {
  const rules: { client_id: string; conditions: string[] }[] = []
  let previous: string | undefined
  for (const line of text.split('\n').map((one) => one.trim())) {
    const [, client = '', condition = line] = /^(\S+):\s+(.*)$/.exec(line) ?? []
    if (line && client !== previous) rules.push({ client_id: client, conditions: [] })
    if (line) rules[rules.length - 1].conditions.push(condition)
    previous = line ? client : undefined
  }
  return rules.map(({ client_id, conditions }) => ({ client_id, bound_claims: boundOf(conditions.join('\n'), {}, 'client_mapping') }))
}

/** builtIn is the name and the type of the built-in key manager in the API. */
export const builtIn = 'resident'
