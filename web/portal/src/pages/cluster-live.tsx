import { Alert, Anchor, SimpleGrid } from '@mantine/core'
import { useQueryClient } from '@tanstack/react-query'
import { useContext, useEffect, useState } from 'react'
import { watch } from '../api/client'
import type { components } from '../api/schema'
import { setUnlessHeld } from '../parts/hold'
import { Section } from '../parts/parts'
import { Plot, type Line } from '../parts/plot'
import { SessionContext } from '../parts/session'
import { useText } from '../text/text'

export type Told = components['schemas']['ClusterMetrics']

/** useWatch returns the cluster's metrics for the last two minutes, and its current status and members. */
export const useWatch = () => {
  const queries = useQueryClient()
  const getsPass = !useContext(SessionContext).read_only
  const [seen, setSeen] = useState<{ figures: Told[]; from: 'here' | 'elsewhere' | 'nowhere' }>({ figures: [], from: 'here' })
  useEffect(() => {
    const end = new AbortController()
    void watch<Told>(
      (told, elsewhere) => {
        if (!told) return setSeen((was) => ({ ...was, from: 'nowhere' }))
        queries.setQueryData(['cluster', 'status'], told.status)
        setUnlessHeld(queries, ['cluster', 'members'], { items: told.members })
        // The clock of another node may be a little behind.
        setSeen((was) => ({
          figures: [...was.figures.filter((f) => f.time < told.time), told].slice(-120),
          from: elsewhere ? 'elsewhere' : 'here',
        }))
      },
      end.signal,
      getsPass,
    )
    return () => end.abort()
  }, [queries, getsPass])
  return seen
}

const perSecond = (n: number) => `${n >= 100 ? Math.round(n) : Math.round(n * 10) / 10}/s`
const milliseconds = (n: number) => `${n >= 0.1 ? Math.round(n * 1000) : Math.round(n * 1e5) / 100} ms`

export const Live = ({ all }: { all: Told[] }) => {
  const t = useText()
  const x = all.map((f) => f.time)
  const grants = [...new Set(all.flatMap((f) => Object.keys(f.tokens_per_second).filter((g) => f.tokens_per_second[g] > 0)))].sort()
  const of = (name: string, value: (f: Told) => number): Line => ({ name, values: all.map(value) })
  const time = (name: string, value: (f: Told) => number): Line => ({ name, values: all.map((f) => value(f) || null) })
  const tokens = grants.map((g) => of(g.split(':').pop()!, (f) => f.tokens_per_second[g] ?? 0))
  return (
    <SimpleGrid cols={{ base: 1, md: 3 }}>
      <Section title={t('cluster.tokens')}>
        <Plot
          x={x}
          show={perSecond}
          label={t('cluster.tokens')}
          lines={[...tokens, of(t('cluster.refused'), (f) => f.refused_per_second)]}
        />
      </Section>
      <Section title={t('cluster.times')}>
        <Plot
          x={x}
          show={milliseconds}
          label={t('cluster.times')}
          lines={[time(t('cluster.p50'), (f) => f.token_p50_seconds), time(t('cluster.p99'), (f) => f.token_p99_seconds)]}
        />
      </Section>
      <Section title={t('cluster.changes')}>
        <Plot
          x={x}
          show={milliseconds}
          label={t('cluster.changes')}
          lines={[
            time(t('cluster.commit'), (f) => f.commit_p99_seconds),
            time(t('cluster.reach_p50'), (f) => f.gateways_p50_seconds),
            time(t('cluster.reach_p99'), (f) => f.gateways_p99_seconds),
          ]}
        />
      </Section>
    </SimpleGrid>
  )
}

/** Lost warns that this page's node is down. It names the node that now supplies the data, and links to other nodes. */
export const Lost = ({ teller, nodes }: { teller?: string; nodes: (string | undefined)[] }) => {
  const t = useText()
  const others = nodes.filter((n) => n && n !== location.host)
  return (
    <Alert color="yellow" role="status">
      {teller ? (
        t('cluster.told_by', { node: teller })
      ) : (
        <>
          {t('cluster.lost')} {others.length > 0 && t('cluster.elsewhere')}
        </>
      )}{' '}
      {others.map((n) => (
        <Anchor key={n} mr="xs" size="sm" c="inherit" underline="always" href={`${location.protocol}//${n}${location.pathname}`}>
          {n}
        </Anchor>
      ))}
    </Alert>
  )
}
