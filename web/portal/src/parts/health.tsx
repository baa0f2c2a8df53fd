import { useQuery } from '@tanstack/react-query'
import { call, collect } from '../api/client'
import type { components } from '../api/schema'
import { count, useText } from '../text/text'
import { Figure } from './parts'

const toleratedLag = 2000 // ms

/** readGateways returns the number of gateway processes, and those that are silent or behind, the worst first. */
const readGateways = async (signal: AbortSignal) => {
  // The head is read first, so that a change between the two requests makes no gateway look late.
  const { revocation_head: head } = await call('get', '/admin/v1/cluster/status', { signal })
  const all = await collect((cursor) => call('get', '/admin/v1/gateways', { query: { consistency: 'stale', limit: 1000, cursor }, signal }))
  const processes = all.filter((g) => g.instance)
  const lagging = processes.filter((g) => !g.live || (g.head < head && g.head_age_ms > toleratedLag))
  return { total: processes.length, lagging: lagging.sort((a, b) => b.head_age_ms - a.head_age_ms) }
}
export const useGateways = () =>
  useQuery({ queryKey: ['gateways', 'lag'], refetchInterval: 10_000, queryFn: ({ signal }) => readGateways(signal) })

export const Health = ({ tone, note }: { tone?: 'green' | 'yellow' | 'red'; note?: string }) => {
  const t = useText()
  return <Figure name={t('health.title')} value={tone ? t(`health.${tone}`) : '–'} tone={tone} note={note} />
}

/** ClusterHealth says whether the cluster works. `isSilent` means that no node answers. */
export const ClusterHealth = ({ status, isSilent }: { status?: components['schemas']['Status']; isSilent: boolean }) => {
  const t = useText()
  if (isSilent) return <Health tone="red" note={t('health.silent')} />
  if (!status) return <Health />
  const { voters, missing_voters: missing = [], dead_voters: dead = [] } = status
  if (!status.healthy || !voters) return <Health tone="red" note={status.reason ?? t('health.no_leader')} />
  const note = t('health.voters', { answering: voters - missing.length, voters: voters + dead.length })
  return <Health tone={missing.length || dead.length ? 'yellow' : 'green'} note={note} />
}

/** GatewayHealth says how many gateways are up to date. Without a leader, nobody knows. */
export const GatewayHealth = ({ isLed = true }: { isLed?: boolean }) => {
  const t = useText()
  const { data, isError } = useGateways()
  const name = t('gateways.title')
  if (!data || isError || !isLed) return <Figure name={name} value="–" />
  if (!data.total) return <Figure name={name} value="0" note={t('gateways.connected')} />
  const value = t('common.of', { n: count(t, data.total - data.lagging.length), all: count(t, data.total) })
  return <Figure name={name} value={value} tone={data.lagging.length ? 'yellow' : 'green'} note={t('overview.current')} />
}
