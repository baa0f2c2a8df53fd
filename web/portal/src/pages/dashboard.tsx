import { Anchor, SimpleGrid, Stack, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { Link } from 'wouter'
import { call, root } from '../api/client'
import { Expiring } from '../parts/expiring'
import { Failure } from '../parts/failure'
import { ClusterHealth, GatewayHealth, Health, useGateways } from '../parts/health'
import { Figure, Hint, Section, Small } from '../parts/parts'
import { useStatus } from '../parts/quorum'
import { useRights } from '../parts/session'
import { TrafficChart } from '../parts/traffic'
import { Warnings } from '../parts/warnings'
import { count, moment, span, useText } from '../text/text'

const refetchInterval = 10_000 // ms
const mostShown = 4
const stale = { consistency: 'stale' } as const // the overview matters most when there is no leader

/** Dashboard shows an administrator how the tenant is doing, and an operator also the cluster and its gateways. */
export const Dashboard = () => {
  const t = useText()
  const { cluster } = useRights()
  const status = useStatus()
  const { data: traffic, error } = useQuery({
    queryKey: ['traffic'],
    refetchInterval,
    queryFn: ({ signal }) => call('get', '/admin/v1/traffic', { query: stale, signal }),
  })
  return (
    <>
      <SimpleGrid cols={{ base: 2, md: cluster ? 4 : 3 }}>
        {cluster ? (
          <>
            <ClusterHealth status={status.data} isSilent={status.isError} />
            <GatewayHealth />
          </>
        ) : (
          <NodeHealth />
        )}
        <Figure name={t('overview.tokens')} value={count(t, traffic?.tokens)} note={t('traffic.day')} />
        <Figure name={t('overview.refused')} value={count(t, traffic?.refused)} note={t('traffic.day')} />
      </SimpleGrid>
      <Section title={t('traffic.title')}>
        <Failure error={error} />
        {traffic?.complete === false && <Warnings of={[t('refusals.incomplete')]} />}
        {traffic && <TrafficChart of={traffic} />}
      </Section>
      <SimpleGrid cols={{ base: 1, md: cluster ? 2 : 1 }}>
        <LatestRefusals />
        {cluster && <LaggingGateways />}
      </SimpleGrid>
      <Expiring cluster={cluster} />
    </>
  )
}

const NodeHealth = () => {
  const t = useText()
  const { data: ready } = useQuery({
    queryKey: ['ready'],
    refetchInterval,
    queryFn: ({ signal }) =>
      fetch(`${root}/readyz`, { signal }).then(
        (r) => r.ok,
        () => false,
      ),
  })
  if (ready === undefined) return <Health />
  return <Health tone={ready ? 'green' : 'red'} note={t(ready ? 'health.ready' : 'health.not_ready')} />
}

const More = ({ to, label }: { to: string; label: string }) => (
  <Anchor component={Link} href={to} size="sm">
    {label}
  </Anchor>
)

const Line = ({ text, notes }: { text: string; notes: (string | undefined)[] }) => (
  <div>
    <Text size="sm" lineClamp={2}>
      {text}
    </Text>
    <Small>{notes.filter(Boolean).join(' · ')}</Small>
  </div>
)

const LatestRefusals = () => {
  const t = useText()
  const { data, error } = useQuery({
    queryKey: ['refusals', 'latest'],
    refetchInterval,
    queryFn: ({ signal }) => call('get', '/admin/v1/refusals', { query: { ...stale, limit: mostShown }, signal }),
  })
  return (
    <Section title={t('overview.refusals')} actions={<More to="/refusals" label={t('usage.all')} />}>
      <Stack gap="xs">
        <Failure error={error} />
        {data?.items.length === 0 && <Hint>{t('refusals.empty')}</Hint>}
        {data?.items.map((r, i) => (
          <Line
            key={i}
            text={r.cause}
            notes={[
              r.client_id ?? r.caller,
              r.gateway && t('refusals.gateway', { name: r.gateway }),
              r.route ?? r.path,
              moment(t, r.at_ms / 1000),
            ]}
          />
        ))}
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
        {!error && data?.lagging.length === 0 && <Hint>{t(data.total ? 'overview.no_lag' : 'next.gateway')}</Hint>}
        {data?.lagging.slice(0, mostShown).map((g) => (
          <Line
            key={`${g.id} ${g.instance}`}
            text={g.name || g.id}
            notes={[
              g.instance,
              t(g.live ? 'gateways.connected' : 'gateways.disconnected'),
              g.head_age_ms < 0 ? undefined : t('overview.behind', { time: span(t, g.head_age_ms) }),
            ]}
          />
        ))}
      </Stack>
    </Section>
  )
}
