import { call, collect, segmentOf } from '../api/client'
import type { Key } from '../text/en'
import type { Text } from '../text/text'
import { entryPage, titleIn } from './catalogue'
import { builtIn, idOf } from './mapping'
import { isUnchecked } from './self-registered'
import type { Right } from './session'

// This is what the portal knows of each kind of record that others refer to. Links, pickers and the search all use it.

/** Choice is a record as a picker or the search offers it. `value` is what refers to it. */
export type Choice = { value: string; name: string; detail?: string }
export type Finder = (search: string, limit: number, signal: AbortSignal, t: Text) => Promise<Choice[]>
type Request = { query: { search: string; limit: number; cursor?: string }; signal: AbortSignal }

/** finder returns a function that searches a list until it has `limit` records. */
export const finder =
  <T>(
    ask: (request: Request) => Promise<{ items: T[]; next_cursor?: string }>,
    describe: (item: T, t: Text) => Choice | Choice[],
  ): Finder =>
  async (search, limit, signal, t) => {
    const items = await collect((cursor) => ask({ query: { search, limit, cursor }, signal }), limit)
    return [...new Map(items.flatMap((item) => describe(item, t)).map((choice) => [choice.value, choice])).values()]
  }

/** managerName returns what the portal calls a key manager. */
export const managerName = (t: Text, name: string, displayName?: string) =>
  name === builtIn ? t('managers.built_in') : displayName || name

type Kind = {
  title: Key
  /** who may list these records */
  needs: Right
  /** who may open one of them, if that takes more */
  opens?: Right
  /** the page of their list */
  list: string
  page: (value: string) => string
  find: Finder
  /** nameOf is set if the records have random IDs, so that a picker must show their names. */
  nameOf?: (id: string, signal: AbortSignal) => Promise<string>
}

const below = (list: string, folder = list) => ({ list, page: (name: string) => `${folder}/${idOf(name)}` })
const named = (x: { name: string; display_name?: string }): Choice => ({ value: x.name, name: x.name, detail: x.display_name })
const ofAPI = (a: { name: string; title?: string; address?: string; context?: string }): Choice => ({
  value: a.name,
  name: a.name,
  detail: [a.title, a.address ?? a.context].filter(Boolean).join(' · '),
})
const titled = (value: string, title?: string): Choice =>
  title && title !== value ? { value, name: title, detail: value } : { value, name: value }

const table = {
  apis: { title: 'apis.title', needs: 'apis', ...below('/apis'), find: finder((r) => call('get', '/admin/v1/apis', r), ofAPI) },
  catalogue: {
    title: 'apis.title',
    needs: 'developer',
    list: '/catalogue',
    page: entryPage,
    find: finder(
      (r) => call('get', '/devportal/v1/apis', r),
      (a) => ({ value: a.name, name: titleIn(a), detail: a.address ?? a.context }),
    ),
  },
  applications: {
    title: 'apps.title',
    needs: 'developer',
    list: '/applications',
    page: (id) => `/applications/${encodeURIComponent(id)}`,
    find: finder(
      (r) => call('get', '/devportal/v1/applications', r),
      (a) => ({
        value: a.id,
        name: a.name,
        detail: [a.owner_name, a.id].filter(Boolean).join(' · '),
      }),
    ),
    nameOf: async (id, signal) => (await call('get', '/devportal/v1/applications/{id}', { path: { id }, signal })).name,
  },
  clients: {
    title: 'clients.title',
    needs: 'admin',
    list: '/clients',
    page: (id) => `/clients/${segmentOf(id)}`,
    find: finder(
      (r) => call('get', '/admin/v1/clients', r),
      (c, t) => {
        const choice = titled(c.client_id, c.client_name)
        return isUnchecked(c) ? { ...choice, detail: [t('clients.self_registered'), choice.detail].filter(Boolean).join(' · ') } : choice
      },
    ),
  },
  users: {
    title: 'users.title',
    needs: 'admin',
    list: '/users',
    page: (id) => `/users/${encodeURIComponent(id)}`,
    find: finder(
      ({ query, signal }) => call('get', '/admin/v1/users', { query: { ...query, order: 'name' }, signal }),
      (u) => ({ value: u.id, name: u.username, detail: u.email ?? u.name }),
    ),
    nameOf: async (id, signal) => (await call('get', '/admin/v1/users/{id}', { path: { id }, signal })).username,
  },
  managers: {
    title: 'managers.title',
    needs: 'apis',
    opens: 'admin',
    ...below('/key-managers'),
    find: finder(
      (r) => call('get', '/admin/v1/key-managers', r),
      (m, t) => (m.name === builtIn ? { value: m.name, name: managerName(t, m.name) } : named(m)),
    ),
  },
  scopes: {
    title: 'access.scopes',
    needs: 'apis',
    ...below('/access', '/access/scopes'),
    find: finder((r) => call('get', '/admin/v1/scopes', r), named),
  },
  roles: {
    title: 'access.roles',
    needs: 'apis',
    opens: 'admin',
    ...below('/access', '/access/roles'),
    find: finder((r) => call('get', '/admin/v1/roles', r), named),
  },
  groups: {
    title: 'access.groups',
    needs: 'admin',
    ...below('/access', '/access/groups'),
    find: finder((r) => call('get', '/admin/v1/groups', r), named),
  },
  gateways: {
    title: 'gateways.title',
    needs: 'cluster',
    ...below('/gateways'),
    find: finder(
      (r) => call('get', '/admin/v1/gateways', r),
      (g) => (g.deleted ? [] : { value: g.id, name: g.name || g.id }),
    ),
  },
  tenants: {
    title: 'tenants.title',
    needs: 'cluster',
    ...below('/tenants'),
    find: finder(
      (r) => call('get', '/admin/v1/tenants', r),
      (x) => titled(x.id, x.display_name),
    ),
  },
  issuers: {
    title: 'issuers.title',
    needs: 'admin',
    ...below('/issuers'),
    find: finder((r) => call('get', '/admin/v1/trusted-issuers', r), named),
  },
  providers: {
    title: 'providers.title',
    needs: 'admin',
    ...below('/identity-providers', '/identity-providers/provider'),
    find: finder((r) => call('get', '/admin/v1/identity-providers', r), named),
  },
  stores: {
    title: 'stores.title',
    needs: 'admin',
    ...below('/user-stores'),
    find: finder((r) => call('get', '/admin/v1/user-stores', r), named),
  },
  realms: {
    title: 'kerberos.title',
    needs: 'admin',
    ...below('/kerberos'),
    find: finder((r) => call('get', '/admin/v1/kerberos-realms', r), named),
  },
  'scim-sources': {
    title: 'scim.title',
    needs: 'admin',
    ...below('/scim', '/scim/sources'),
    find: finder((r) => call('get', '/admin/v1/scim-sources', r), named),
  },
} satisfies Record<string, Kind>

/** Of names a kind. It is also the first part of the keys of its queries, so that a change renews them. */
export type Of = keyof typeof table
export const kinds: Record<Of, Kind> = table

/** findAudiences offers the audiences of the APIs in the catalogue. */
export const findAudiences = finder(
  (r) => call('get', '/devportal/v1/apis', r),
  (a) => (a.audience ?? []).map((value) => ({ value, name: value, detail: a.name })),
)
