import { Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { call, collect } from '../api/client'
import type { components } from '../api/schema'
import { count, useText } from '../text/text'
import { Failure } from './failure'

type User = components['schemas']['User']
type Of = { role?: string; group?: string; store?: string; source?: string }

const mostUsers = 10_000 // the server keeps no count, so a larger tenant gets a lower bound

const countHolders = async ({ role, group, store, source }: Of, signal: AbortSignal) => {
  const page = (cursor?: string) => ({ query: { limit: 1000, cursor }, signal })
  const users = await collect((cursor) => call('get', '/admin/v1/users', page(cursor)), mostUsers)
  const groups = role ? await collect((cursor) => call('get', '/admin/v1/groups', page(cursor))) : []
  const through = new Set([group, ...groups.filter((g) => g.roles?.includes(role!)).map((g) => g.name)])
  const holds = (u: User) =>
    (role && u.roles?.includes(role)) ||
    (store && u.user_store?.toLowerCase() === store.toLowerCase()) ||
    (source && u.scim_source === source) ||
    u.groups?.some((name) => through.has(name))
  return { n: users.filter(holds).length, isAll: users.length < mostUsers }
}

/** Holders says how many users the deletion of a role, a group, a user store or a SCIM source affects. */
export const Holders = (of: Of) => {
  const t = useText()
  const { data, error } = useQuery({ queryKey: ['holders', of], gcTime: 0, queryFn: ({ signal }) => countHolders(of, signal) })
  return (
    <Text component="div" mt="xs" aria-live="polite">
      <Failure error={error} />
      {data ? t(data.isAll ? 'users.affected' : 'users.affected_at_least', { n: count(t, data.n) }) : !error && t('common.looking')}
    </Text>
  )
}
