import { Card, Group, SimpleGrid, Text, Title } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { Link } from 'wouter'
import { call } from '../api/client'
import { Expiring } from '../parts/expiring'
import { Page, State } from '../parts/parts'
import { QuorumWarning } from '../parts/quorum'
import { useRights } from '../parts/session'
import type { Key } from '../text/en'
import { useText } from '../text/text'

/** Step is a task. `to` leads to where it starts, and `then` to its list once the task is done. */
type Step = { to: string; then?: string; title: Key; help: Key; who: 'admin' | 'apis' | 'developer' | 'cluster'; done?: () => Promise<boolean> }

const some = async (list: Promise<{ items: unknown[] }>, atLeast = 1) => (await list).items.length >= atLeast
const query = { limit: 2 }

// firstSteps lead from an empty cluster to a gateway that refuses a revoked token. Each step's page links to the next.
const firstSteps: Step[] = [
  { to: '/apis/new', then: '/apis', title: 'overview.step.api', help: 'overview.step.api_help', who: 'apis', done: () => some(call('get', '/admin/v1/apis', { query })) },
  { to: '/catalogue', title: 'overview.step.key', help: 'overview.step.key_help', who: 'developer', done: () => some(call('get', '/devportal/v1/applications', { query })) },
  { to: '/gateways?new', then: '/gateways', title: 'overview.step.gateway', help: 'overview.step.gateway_help', who: 'cluster', done: async () => (await call('get', '/admin/v1/gateways')).items.some((g) => g.live) },
  { to: '/revoke', title: 'overview.step.revoke', help: 'overview.step.revoke_help', who: 'admin' },
]

const laterSteps: Step[] = [
  { to: '/users', title: 'overview.step.user', help: 'overview.step.user_help', who: 'admin', done: () => some(call('get', '/admin/v1/users', { query })) },
  { to: '/access', title: 'overview.step.scope', help: 'overview.step.scope_help', who: 'admin', done: () => some(call('get', '/admin/v1/scopes', { query })) },
  { to: '/key-managers', title: 'overview.step.key_manager', help: 'overview.step.key_manager_help', who: 'admin', done: () => some(call('get', '/admin/v1/key-managers', { query }), 2) },
  { to: '/applications', title: 'overview.step.application', help: 'overview.step.application_help', who: 'developer' },
]

const Overview = () => {
  const t = useText()
  const rights = useRights()
  const status = useQuery({ queryKey: ['cluster', 'status'], enabled: rights.cluster, refetchInterval: 5000, queryFn: ({ signal }) => call('get', '/admin/v1/cluster/status', { signal }) })
  const first = firstSteps.filter((s) => rights[s.who])
  const later = laterSteps.filter((s) => rights[s.who])
  return (
    <Page title={t('overview.title')} intro={t(first.length ? 'overview.intro' : 'overview.nothing')}>
      <QuorumWarning status={status.data} link />
      {rights.admin && <Expiring cluster={rights.cluster} />}
      {first.length > 0 && <Title order={2} size="h4">{t('overview.first')}</Title>}
      <SimpleGrid cols={{ base: 1, sm: 2 }}>{first.map((s, i) => <One key={s.to} of={s} number={i + 1} />)}</SimpleGrid>
      {later.length > 0 && <Title order={2} size="h4">{t('overview.later')}</Title>}
      <SimpleGrid cols={{ base: 1, sm: 2 }}>{later.map((s) => <One key={s.to} of={s} />)}</SimpleGrid>
    </Page>
  )
}
export default Overview

const One = ({ of, number }: { of: Step; number?: number }) => {
  const t = useText()
  const done = useQuery({ queryKey: ['done', of.to], queryFn: () => of.done?.() ?? false, staleTime: 0 }).data
  return (
    <Card component={Link} href={(done && of.then) || of.to} withBorder padding="lg" c="inherit">
      <Group justify="space-between" wrap="nowrap" align="flex-start"><Text fw={600}>{number && `${number}. `}{t(of.title)}</Text>{done && <State on yes={t('overview.done')} />}</Group>
      <Text size="sm" c="dimmed" mt={4}>{t(of.help)}</Text>
    </Card>
  )
}
