import { useQuery } from '@tanstack/react-query'
import { call, Problem } from '../api/client'
import type { components } from '../api/schema'
import { builtIn, idOf } from './mapping'

export type Entry = components['schemas']['CatalogueEntry']
export type EntryPage = components['schemas']['CataloguePage']
/** Rule is what gateways require for an operation. */
export type Rule = EntryPage['operations'][number]

/** useEntry returns the catalogue's entry for an API, or null if the user may not see one of that name. */
export const useEntry = (name: string | null) =>
  useQuery({
    queryKey: ['apis', 'catalogue', 'entry', name],
    enabled: Boolean(name),
    queryFn: ({ signal }) =>
      call('get', '/devportal/v1/apis/{id}', { path: { id: idOf(name!) }, signal }).catch((e) => {
        if (e instanceof Problem && e.status === 404) return null
        throw e
      }),
  })

/** titleIn returns what people call an API: its title and version, or else its name. */
export const titleIn = (api: { name: string; title?: string; version?: string }) =>
  api.title ? [api.title, api.version].filter(Boolean).join(' ') : api.name

/** useTitle is titleIn for an API of which only the name is known. */
export const useTitle = (name: string) => titleIn(useEntry(name).data ?? { name })

/** useCatalogueScopes returns the scopes of the catalogue's first APIs, as suggestions. */
export const useCatalogueScopes = () =>
  useQuery({
    queryKey: ['apis', 'catalogue', 'scopes'],
    queryFn: async ({ signal }) => [
      ...new Set((await call('get', '/devportal/v1/apis', { signal })).items.flatMap((api) => api.scopes.map((s) => s.name))),
    ],
  }).data ?? []

/** entryPage returns the path of an API's page in the catalogue. */
export const entryPage = (name: string) => `/catalogue?${new URLSearchParams({ api: name })}`

/** keyPage returns the path of an application's page, with the form that gets credentials for an API. */
export const keyPage = (application: string, api: string, type: 'PRODUCTION' | 'SANDBOX', isAPIKey = false) =>
  `/applications/${encodeURIComponent(application)}?${new URLSearchParams({ api, type })}${isAPIKey ? '&api-key' : ''}`

/**
 * adoptAudience lets the plain token of an application's next key reach an API. It makes the API's audience the default, unless that
 * would change tokens which are in use. An open API then needs a scope or a subscription to bring its audience.
 */
export const adoptAudience = async (id: string, api: Entry) => {
  const path = { id }
  const [now, keys] = await Promise.all([
    call('get', '/devportal/v1/applications/{id}', { path }),
    call('get', '/devportal/v1/applications/{id}/keys', { path }),
  ])
  if (api.audience?.length && !now.default_audience && !keys.items.some((k) => k.key_manager === builtIn)) {
    await call('patch', '/devportal/v1/applications/{id}', {
      path,
      match: `"${now.generation}"`,
      body: { default_audience: api.audience[0] },
    })
    return
  }
  const takesDefault = api.audience?.length ? api.audience.includes(now.default_audience ?? '') : !now.default_audience
  if (api.subscription === 'open' && !takesDefault && !openScopesOf(api).length)
    await call('post', '/devportal/v1/subscriptions', { body: { application: id, api: api.name } })
}

/** alternativesOf returns the ways to satisfy an operation, such as "read + write" and "admin". */
export const alternativesOf = (operation: { scopes?: string[] | null; scope_sets?: string[][] }) =>
  operation.scope_sets?.map((set) => set.join(' + ')) ?? operation.scopes ?? []

/** openScopesOf returns the scopes of an open API that any key may ask for, unless it names its own. */
export const openScopesOf = (api: Entry) =>
  api.subscription === 'open' ? api.scopes.filter((s) => !s.restricted && !s.assigned_only).map((s) => s.name) : []

const builtInScope = /^(openid|offline_access|profile|email|address|phone|keyraft:.*)$/

/** isSubscribable reports whether a subscription can give a scope. */
export const isSubscribable = (scope: string) => !builtInScope.test(scope)
