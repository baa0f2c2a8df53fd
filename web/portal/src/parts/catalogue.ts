import { useQuery } from '@tanstack/react-query'
import { call } from '../api/client'
import type { components } from '../api/schema'

export type Entry = components['schemas']['CatalogueEntry']

/** useEntry returns the catalogue's entry for an API, or null if the user may not see one of that name. */
export const useEntry = (name: string | null) => useQuery({
  queryKey: ['apis', 'catalogue', 'entry', name], enabled: Boolean(name),
  queryFn: async ({ signal }) => (await call('get', '/devportal/v1/apis', { query: { search: name!, limit: 1 }, signal })).items.find((api) => api.name === name) ?? null,
})

/** useCatalogueScopes returns the scopes of the catalogue's first APIs, as suggestions. */
export const useCatalogueScopes = () => useQuery({
  queryKey: ['apis', 'catalogue', 'scopes'],
  queryFn: async ({ signal }) => [...new Set((await call('get', '/devportal/v1/apis', { signal })).items.flatMap((api) => api.scopes.map((s) => s.name)))],
}).data ?? []

/** entryPage returns the path of an API's page in the catalogue. */
export const entryPage = (name: string) => `/catalogue?${new URLSearchParams({ api: name })}`

/** alternativesOf returns the ways to satisfy an operation, such as "read + write" and "admin". */
export const alternativesOf = (operation: { scopes?: string[] | null; scope_sets?: string[][] }) => operation.scope_sets?.map((set) => set.join(' + ')) ?? operation.scopes ?? []
