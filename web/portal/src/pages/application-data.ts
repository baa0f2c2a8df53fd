import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { call } from '../api/client'
import { useGet } from '../api/queries'
import type { Back } from '../parts/parts'
import { titleOf, useSubscriptions } from '../parts/subscriptions'

export const lists = ['applications'] as const
export const back: Back = { to: '/applications', label: 'apps.title' }

export const pageOf = (id: string, key?: string) => `/applications/${encodeURIComponent(id)}${key ? `/${encodeURIComponent(key)}` : ''}`

export type Application = Awaited<ReturnType<typeof readApplication>>
export const readApplication = (id: string, signal?: AbortSignal) =>
  call('get', '/devportal/v1/applications/{id}', { path: { id }, signal })

// The server's search lists a key manager first if its name matches exactly.
export const useManagers = (id: string, search = '') =>
  useGet(
    ['applications', id, 'managers', search],
    '/devportal/v1/applications/{id}/key-managers',
    { path: { id }, query: { search: search || undefined } },
    { placeholderData: keepPreviousData },
  )
export type Manager = NonNullable<ReturnType<typeof useManagers>['data']>['items'][number]
export const useKeys = (id: string) =>
  useQuery({
    queryKey: ['applications', id, 'keys'],
    queryFn: async ({ signal }) => (await call('get', '/devportal/v1/applications/{id}/keys', { path: { id }, signal })).items,
  })

/** useKeyStates returns a function that tells a key's state, and the APIs that refuse it because they have approved only the sandbox. */
export const useKeyStates = (id: string) => {
  const active = useSubscriptions(id).data?.filter((s) => s.state === 'active') ?? []
  return (k: ApplicationKey) => {
    const refusing = k.key_type === 'PRODUCTION' ? active.filter((s) => s.key_type === 'SANDBOX').map(titleOf) : []
    const isUseless = k.state === 'created' && refusing.length > 0 && refusing.length === active.length
    return { state: isUseless ? ('sandbox_only' as const) : k.state, refusing }
  }
}

export const useApplication = (id: string) =>
  useQuery({ queryKey: ['applications', id], queryFn: ({ signal }) => readApplication(id, signal) })

export type ApplicationKey = NonNullable<ReturnType<typeof useKeys>['data']>[number]
/** Made is a key with its new secret. openScopes are those of the open API that it is for: a token has them only on request. */
export type Made = ApplicationKey & { consumer_secret?: string; openScopes?: string[] }

export type KeyPath = { id: string; key: string }
export const keepsSecrets = (m?: Manager) => Boolean(m?.abilities.includes('secrets'))
