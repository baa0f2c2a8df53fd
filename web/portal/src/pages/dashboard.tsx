import { Anchor, SimpleGrid, Stack, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { Link } from 'wouter'
import { call, collect, root } from '../api/client'
import { Expiring } from '../parts/expiring'
import { Failure, Figure, Section } from '../parts/parts'
import { useStatus } from '../parts/quorum'
import { useRights } from '../parts/session'
import { TrafficChart } from '../parts/traffic'
import { Warnings } from '../parts/warnings'
import { count, moment, span, useText } from '../text/text'

const refetchInterval = 10_000 // ms
const toleratedLag = 2000 // ms
const mostShown = 4
const stale = { consistency: 'stale' } as const // the overview matters most when there is no leader

/** readGateways returns the number of gateway processes, and those that are silent or behind, the worst first. */
const readGateways = async (signal: AbortSignal) => {
  // The head is read first, so that a change between the two requests makes no gateway look late.
  const { revocation_head: head } = await call('get', '/admin/v1/cluster/status', { signal })
  const all = await collect((cursor) => call('get', '/admin/v1/gateways', { query: { ...stale, limit: 1000, cursor }, signal }))
  const processes = all.filter((g) => g.instance)
  const lagging = processes.filter((g) => !g.live || (g.head < head && g.head_age_ms > toleratedLag))
  return { total: processes.length, lagging: lagging.sort((a, b) => b.head_age_ms - a.head_age_ms) }
}
const useGateways = () => useQuery({ queryKey: ['gateways', 'lag'], refetchInterval, queryFn: ({ signal }) => readGateways(signal) })

/** Dashboard shows an administrator how the tenant is doing, and an operator also the cluster and its gateways. */
export const Dashboard = () => {
  const t = useText()
  const { cluster } = useRights()
  const { data: traffic, error } = useQuery({
    queryKey: ['traffic'], refetchInterval, queryFn: ({ signal }) => call('get', '/admin/v1/traffic', { query: stale, signal }),
  })
  return (
    <>
      <SimpleGrid cols={{ base: 2, md: cluster ? 4 : 3 }}>
        {cluster ? <><ClusterHealth /><GatewayHealth /></> : <NodeHealth />}
        <Figure name={t('overview.tokens')} value={count(t, traffic?.tokens)} note={t('traffic.day')} />
        <Figure name={t('overview.refused')} value={count(t, traffic?.refused)} note={t('traffic.day')} />
      </SimpleGrid>
      <Section title={t('traffic.title')}>
        <Failure error={error} />
        {traffic?.complete === false && <Warnings of={[t('refusals.incomplete')]} />}
        {traffic && <TrafficChart of={traffic} />}
      </Section>
      <SimpleGrid cols={{ base: 1, md: cluster ? 2 : 1 }}><LatestRefusals />{cluster && <LaggingGateways />}</SimpleGrid>
      <Expiring cluster={cluster} />
    </>
  )
}

const Health = ({ tone, note }: { tone?: 'green' | 'yellow' | 'red'; note?: string }) => {
  const t = useText()
  return <Figure name={t('health.title')} value={tone ? t(`health.${tone}`) : '–'} tone={tone} note={note} />
}

const ClusterHealth = () => {
  const t = useText()
  const { data: status, isError } = useStatus()
  if (isError) return <Health tone="red" note={t('health.silent')} />
  if (!status) return <Health />
  const { voters, missing_voters: missing = [], dead_voters: dead = [] } = status
  if (!status.healthy || !voters) return <Health tone="red" note={status.reason ?? t('health.no_leader')} />
  const note = t('health.voters', { answering: voters - missing.length, voters: voters + dead.length })
  return <Health tone={missing.length || dead.length ? 'yellow' : 'green'} note={note} />
}

const NodeHealth = () => {
  const t = useText()
  const { data: ready } = useQuery({
    queryKey: ['ready'], refetchInterval, queryFn: ({ signal }) => fetch(`${root}/readyz`, { signal }).then((r) => r.ok, () => false),
  })
  if (ready === undefined) return <Health />
  return <Health tone={ready ? 'green' : 'red'} note={t(ready ? 'health.ready' : 'health.not_ready')} />
}

const GatewayHealth = () => {
  const t = useText()
  const { data, isError } = useGateways()
  const name = t('gateways.title')
  if (!data || isError) return <Figure name={name} value="–" />
  if (!data.total) return <Figure name={name} value="0" note={t('gateways.connected')} />
  const value = t('common.of', { n: count(t, data.total - data.lagging.length), all: count(t, data.total) })
  return <Figure name={name} value={value} tone={data.lagging.length ? 'yellow' : 'green'} note={t('overview.current')} />
}

const More = ({ to, label }: { to: string; label: string }) => <Anchor component={Link} href={to} size="sm">{label}</Anchor>

const Line = ({ text, notes }: { text: string; notes: (string | undefined)[] }) => (
  <div><Text size="sm" lineClamp={2}>{text}</Text><Text size="xs" c="dimmed">{notes.filter(Boolean).join(' · ')}</Text></div>
)

const LatestRefusals = () => {
  const t = useText()
  const { data, error } = useQuery({
    queryKey: ['refusals', 'latest'], refetchInterval,
    queryFn: ({ signal }) => call('get', '/admin/v1/refusals', { query: { ...stale, limit: mostShown }, signal }),
  })
  return (
    <Section title={t('overview.refusals')} actions={<More to="/refusals" label={t('usage.all')} />}>
      <Stack gap="xs">
        <Failure error={error} />
        {data?.items.length === 0 && <Text size="sm" c="dimmed">{t('refusals.empty')}</Text>}
        {data?.items.map((r, i) => <Line key={i} text={r.cause} notes={[r.client_id ?? r.caller, r.route, moment(t, r.at_ms / 1000)]} />)}
      </Stack>
    </Section>
  )
}

const LaggingGateways = () => {
  const t = useText()
  const { data, error } = useGateways()
  return (
    <Section title={t('overview.lagging')} actions={<More to="/gateways" label={t('overview.all_gateways')} />}>
      <Stack gap="xs">
        <Failure error={error} />
        {!error && data?.lagging.length === 0 && <Text size="sm" c="dimmed">{t(data.total ? 'overview.no_lag' : 'next.gateway')}</Text>}
        {data?.lagging.slice(0, mostShown).map((g) => (
          <Line key={`${g.id} ${g.instance}`} text={g.name || g.id} notes={[
            g.instance, t(g.live ? 'gateways.connected' : 'gateways.disconnected'),
            g.head_age_ms < 0 ? undefined : t('overview.behind', { time: span(t, g.head_age_ms) }),
          ]} />
        ))}
      </Stack>
    </Section>
  )
}
