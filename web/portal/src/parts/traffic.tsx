import { Group, Text } from '@mantine/core'
import type { components } from '../api/schema'
import { count, useText } from '../text/text'
import { Hint } from './parts'

type Traffic = components['schemas']['Traffic']

const fewestBars = 12
const mostBars = 48

/** mergeIntervals leaves out the time before the first request, and adds neighbouring intervals up until they fit a phone. */
const mergeIntervals = ({ intervals: all }: Traffic) => {
  const intervals = all.slice(-Math.max(fewestBars, all.length - all.findIndex((i) => i.tokens + i.refused > 0)))
  const size = Math.ceil(intervals.length / mostBars)
  return Array.from({ length: Math.ceil(intervals.length / size) }, (_, i) =>
    intervals
      .slice(i * size, (i + 1) * size)
      .reduce((sum, next) => ({ start: sum.start, tokens: sum.tokens + next.tokens, refused: sum.refused + next.refused })),
  )
}

/** TrafficChart draws the tokens and refusals of the last 24 hours. */
export const TrafficChart = ({ of }: { of: Traffic }) => {
  const t = useText()
  if (!of.tokens && !of.refused) return <Hint>{t('traffic.none')}</Hint>
  const bars = mergeIntervals(of)
  const highest = Math.max(...bars.map((bar) => bar.tokens + bar.refused))
  const time = (seconds: number) => new Date(seconds * 1000).toLocaleTimeString(t.language, { timeStyle: 'short' })
  const describe = (n: { tokens: number; refused: number }) =>
    t('traffic.sum', { tokens: count(t, n.tokens), refused: count(t, n.refused) })
  const part = (kind: string, n: number) => n > 0 && <span className={kind} style={{ height: `${(100 * n) / highest}%` }} />
  return (
    <div className="traffic" role="img" aria-label={describe(of)}>
      <Group gap="md">
        <Text inherit mr="auto">
          {count(t, highest)}
        </Text>
        <span>
          <i className="issued" /> {t('traffic.issued')}
        </span>
        <span>
          <i className="refused" /> {t('cluster.refused')}
        </span>
      </Group>
      <div className="bars">
        {bars.map((bar) => (
          <div key={bar.start} title={`${time(bar.start)}: ${describe(bar)}`}>
            {part('refused', bar.refused)}
            {part('issued', bar.tokens)}
          </div>
        ))}
      </div>
      <Group justify="space-between">
        <span>{time(bars[0].start)}</span>
        <span>{time(bars[Math.floor(bars.length / 2)].start)}</span>
        <span>{t('keys.now')}</span>
      </Group>
    </div>
  )
}
