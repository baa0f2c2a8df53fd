import type { components } from '../api/schema'
import type { Values } from '../parts/fields'
import { useForm } from '../parts/form'
import { builtIn, pairsOf, pairsToText } from '../parts/mapping'
import { tlsOf, tlsValues } from '../parts/server-tls'
import { handlingOf, handlingToRows, limitsOf, limitsToRows } from './key-manager-rules'

export type Manager = Partial<components['schemas']['KeyManager']>
export type Connector = components['schemas']['Connector']

export const offers = ['registration', 'token_generation', 'out_of_band'] as const

export const readingLists = [
  'client_claims',
  'scope_claims',
  'user_claims',
  'user_marks',
  'client_marks',
  'access_token_marks',
  'default_audience',
] as const
type Reading = Record<(typeof readingLists)[number], string[]>

/** readingOf returns the lists that say how tokens are read. An empty one stands for the connector's. */
const readingOf = (m: Partial<Reading>) => Object.fromEntries(readingLists.map((name) => [name, m[name] ?? []])) as Reading

/** keysOf leaves out a key source that only repeats the JWKS endpoint, so that a change of that endpoint takes effect. */
const keysOf = (m: Manager) => (m.certificates?.value === m.endpoints?.jwks ? '' : (m.certificates?.value ?? ''))

export const valuesOf = (m: Manager) => ({
  name: m.name ?? '',
  display_name: m.display_name ?? '',
  description: m.description ?? '',
  enabled: m.enabled ?? true,
  global: m.global ?? false,
  issuer: m.issuer ?? '',
  further_issuers: m.further_issuers ?? [],
  alias: m.alias ?? '',
  jwts_without_iss: m.jwts_without_iss ?? false,
  token_type: m.token_type ?? 'direct',
  self_validate_jwt: m.self_validate_jwt ?? true,
  certificates: keysOf(m),
  well_known_url: m.well_known_url ?? '',
  endpoints: m.endpoints ?? {},
  connection: (m.connection ?? {}) as Values,
  ...readingOf(m),
  fixed_token_lifetime: String(m.fixed_token_lifetime ?? ''),
  claim_mappings: pairsToText(m.claim_mappings),
  signing_alg: m.signing_alg ?? '',
  subject_claim: m.subject_claim ?? '',
  max_token_lifetime: String(m.max_token_lifetime ?? ''),
  registration: m.registration ?? true,
  token_generation: m.token_generation ?? true,
  out_of_band: m.out_of_band ?? true,
  grant_types: m.grant_types ?? [],
  permissions: { kind: m.permissions?.kind ?? 'public', roles: m.permissions?.roles ?? [] },
  token_handling: handlingToRows(m.token_handling),
  constraints: limitsToRows(m.constraints),
  ...tlsValues(m),
})
export type Input = ReturnType<typeof useForm<ReturnType<typeof valuesOf>>>

export const claimRulesOf = (v: Input['values']) => ({
  ...readingOf(v),
  subject_claim: v.subject_claim,
  claim_mappings: pairsOf(v.claim_mappings, 'claim_mappings'),
})

export const bodyOf = (v: Input['values'], now: Manager) => {
  const { display_name, description, enabled, grant_types, registration, token_generation, out_of_band } = v
  const common = {
    display_name,
    description,
    enabled,
    grant_types,
    registration,
    token_generation,
    out_of_band,
    permissions: v.permissions.kind === 'public' ? { kind: 'public', roles: [] } : v.permissions,
    constraints: limitsOf(v.constraints, now.constraints),
  }
  if (now.type === builtIn) return common
  const keys = v.certificates || (now.certificates && v.endpoints.jwks)
  const isStoredSecret = (value: unknown) => typeof value === 'object' && !Array.isArray(value)
  return {
    ...v,
    ...common,
    ...tlsOf(v),
    ...claimRulesOf(v),
    name: undefined,
    token_handling: handlingOf(v.token_handling),
    max_token_lifetime: v.max_token_lifetime.trim() || (now.max_token_lifetime ? null : undefined),
    fixed_token_lifetime: v.fixed_token_lifetime.trim() || (now.fixed_token_lifetime ? null : undefined),
    certificates: keys ? { kind: /^https?:/.test(keys) ? 'jwks' : 'pem', value: keys } : now.certificates && null,
    connection: Object.fromEntries(Object.entries(v.connection).filter(([, value]) => !isStoredSecret(value))),
  }
}
