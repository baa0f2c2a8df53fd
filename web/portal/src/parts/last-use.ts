import type { components } from '../api/schema'
import type { Text } from '../text/text'

type Use = Pick<components['schemas']['AccessReportRow'], 'last_used_at' | 'last_used_within'>

/** lastUse writes the time no more exactly than it is known. Gateways count by the hour, and days and months in UTC. */
export const lastUse = (t: Text, { last_used_at: at = 0, last_used_within: within }: Use) => {
  if (within === 'never' || within === 'unknown') return t(`report.used.${within}`)

  const start = at * 1000
  if (within === 'hour')
    return new Intl.DateTimeFormat(t.language, { dateStyle: 'medium', timeStyle: 'short' }).formatRange(start, start + 3_599_000)
  const day = within === 'day' ? 'numeric' : undefined
  return new Date(start).toLocaleDateString(t.language, { year: 'numeric', month: 'short', day, timeZone: 'UTC' })
}
