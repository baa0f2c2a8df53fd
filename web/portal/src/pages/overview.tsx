import { Card, Group, SimpleGrid, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { Link } from 'wouter'
import { call } from '../api/client'
import { Page, State } from '../parts/parts'
import { QuorumWarning } from '../parts/quorum'
import { useRights } from '../parts/session'
import type { Key } from '../text/en'
import { useText } from '../text/text'

type Step = { to: string; title: Key; help: Key; who: 'admin' | 'apis' | 'developer' | 'cluster'; done: () => Promise<boolean> }

const some = async (list: Promise<{ items: unknown[] }>, atLeast = 1) => (await list).items.length >= atLeast
const query = { limit: 2 }

// steps lists, in order, the tasks that lead from an empty cluster to a protected API.
const steps: Step[] = [
  { to: '/users', title: 'overview.step.user', help: 'overview.step.user_help', who: 'admin', done: () => some(call('get', '/admin/v1/users', { query })) },
  { to: '/key-managers', title: 'overview.step.key_manager', help: 'overview.step.key_manager_help', who: 'admin', done: () => some(call('get', '/admin/v1/key-managers', { query }), 2) },
  { to: '/access', title: 'overview.step.scope', help: 'overview.step.scope_help', who: 'admin', done: () => some(call('get', '/admin/v1/scopes', { query })) },
  { to: '/apis', title: 'overview.step.api', help: 'overview.step.api_help', who: 'apis', done: () => some(call('get', '/admin/v1/apis', { query })) },
  { to: '/applications', title: 'overview.step.application', help: 'overview.step.application_help', who: 'developer', done: () => some(call('get', '/devportal/v1/applications', { query })) },
  { to: '/gateways', title: 'overview.step.gateway', help: 'overview.step.gateway_help', who: 'cluster', done: async () => (await call('get', '/admin/v1/gateways')).items.some((g) => g.live) },
]

const Overview = () => {
  const t = useText()
  const rights = useRights()
  const status = useQuery({ queryKey: ['cluster', 'status'], enabled: rights.cluster, refetchInterval: 5000, queryFn: ({ signal }) => call('get', '/admin/v1/cluster/status', { signal }) })
  const mine = steps.filter((s) => rights[s.who])
  return (
    <Page title={t('overview.title')} intro={t(mine.length ? 'overview.intro' : 'overview.nothing')}>
      <QuorumWarning status={status.data} link />
      <SimpleGrid cols={{ base: 1, sm: 2, lg: 3 }}>{mine.map((s, i) => <One key={s.to} of={s} number={i + 1} />)}</SimpleGrid>
    </Page>
  )
}
export default Overview

const One = ({ of, number }: { of: Step; number: number }) => {
  const t = useText()
  const done = useQuery({ queryKey: ['done', of.to], queryFn: of.done })
  return (
    <Card component={Link} href={of.to} withBorder padding="lg" c="inherit">
      <Group justify="space-between" wrap="nowrap" align="flex-start"><Text fw={600}>{number}. {t(of.title)}</Text>{done.data && <State on yes={t('overview.done')} />}</Group>
      <Text size="sm" c="dimmed" mt={4}>{t(of.help)}</Text>
    </Card>
  )
}
