import { Group, NativeSelect, Stack, Text } from '@mantine/core'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import type { components } from '../api/schema'
import { count, useText, type Text as Texts } from '../text/text'
import { Failure } from './failure'
import { Rows, type Column } from './listing'
import { Empty, Hint, Loading, Section } from './parts'

export type Schemas = components['schemas']
type Figures = Schemas['UsageFigures']
type Series = Pick<Schemas['APIUsage'], 'by' | 'total' | 'intervals'>
export type Query = { by: Series['by']; key_type?: 'PRODUCTION' | 'SANDBOX' }
type Kind = 'served' | 'failed' | 'refused' | 'throttled' | 'model_tokens'

const results: Kind[] = ['served', 'failed', 'refused', 'throttled']
const sumOf = (figures: Figures, kinds: Kind[]) => kinds.reduce((sum, kind) => sum + figures[kind], 0)
export const hasAny = (figures: Figures) => sumOf(figures, [...results, 'model_tokens']) > 0

/** nameInterval shows hours in local time, but days and months in UTC, where they begin. */
export const nameInterval = (t: Texts, by: Series['by'], start: number) =>
  new Date(start * 1000).toLocaleString(
    t.language,
    (
      {
        hour: { weekday: 'short', hour: '2-digit', minute: '2-digit' },
        day: { day: 'numeric', month: 'short', timeZone: 'UTC' },
        month: { month: 'short', year: 'numeric', timeZone: 'UTC' },
      } as const
    )[by],
  )

export const figureColumns = <T extends Figures>(t: Texts, total: Figures): Column<T>[] =>
  [...results, ...(total.model_tokens ? ['model_tokens' as const] : [])].map((kind) => ({
    head: t(`calls.${kind}`),
    cell: (row) => count(t, row[kind]),
  }))

/** Bars draws a stacked bar for each interval. Patterns tell the kinds apart without colour. */
const Bars = ({ of: { by, intervals, total }, kinds }: { of: Series; kinds: Kind[] }) => {
  const t = useText()
  const top = Math.max(1, ...intervals.map((i) => sumOf(i, kinds)))
  const describe = (figures: Figures) => kinds.map((kind) => `${t(`calls.${kind}`)}: ${count(t, figures[kind])}`).join(', ')
  const marks = [0, intervals.length >> 1, intervals.length - 1].map((i) => nameInterval(t, by, intervals[i].start))
  return (
    <figure className="calls">
      <Text size="xs" c="dimmed" aria-hidden>
        {count(t, top)}
      </Text>
      <div className="calls-bars" role="img" aria-label={`${t(`calls.by.${by}`)}. ${describe(total)}`}>
        {intervals.map((i) => (
          <div key={i.start} title={`${nameInterval(t, by, i.start)}\n${describe(i)}`}>
            {kinds.map((kind) => i[kind] > 0 && <span key={kind} data-kind={kind} style={{ height: `${(100 * i[kind]) / top}%` }} />)}
          </div>
        ))}
      </div>
      <Group justify="space-between" wrap="nowrap" aria-hidden>
        {marks.map((text, i) => (
          <Text key={i} size="xs" c="dimmed">
            {text}
          </Text>
        ))}
      </Group>
      <Group component="figcaption" gap="0 1rem" mt="xs">
        {kinds.map((kind) => (
          <Text key={kind} size="sm">
            <span data-kind={kind} aria-hidden /> {t(`calls.${kind}`)}: <b>{count(t, total[kind])}</b>
          </Text>
        ))}
        {kinds.includes('model_tokens') && total.estimated_tokens > 0 && (
          <Hint>{t('calls.estimated', { n: count(t, total.estimated_tokens) })}</Hint>
        )}
      </Group>
    </figure>
  )
}

/** Models lists the tokens of each model that a plan names, and then those of all others. */
const Models = ({ of }: { of: Schemas['ModelUsage'][] }) => {
  const t = useText()
  const writes = of.some((m) => m.cache_write_tokens) ? (['cache_write_tokens'] as const) : []
  const kinds = ['input_tokens', 'output_tokens', 'cached_tokens', ...writes] as const
  return (
    <Rows
      rows={[...of.filter((m) => m.model), ...of.filter((m) => !m.model)]}
      rowKey={(m) => m.model}
      columns={[
        { head: t('calls.model'), cell: (m) => m.model || t('calls.other_models') },
        ...kinds.map((kind) => ({ head: t(`calls.${kind}`), cell: (m: Schemas['ModelUsage']) => count(t, m[kind] ?? 0) })),
      ]}
    />
  )
}

/** useUsage loads usage every few seconds, and returns it with its chart, whose controls choose what is loaded. */
export const useUsage = <T extends Series>(
  key: string[],
  ask: (query: Query, signal: AbortSignal) => Promise<T>,
  by: Query['by'] = 'hour',
) => {
  const t = useText()
  const [query, setQuery] = useState<Query>({ by })
  const { data, error, isPending } = useQuery({
    queryKey: ['subscriptions', 'usage', ...key, query],
    queryFn: ({ signal }) => ask(query, signal),
    placeholderData: keepPreviousData,
    staleTime: 0,
    refetchInterval: 10_000,
  })
  const spans = (['hour', 'day', 'month'] as const).map((value) => ({ value, label: t(`calls.by.${value}`) }))
  const keys = [
    { value: '', label: t('calls.all_keys') },
    ...(['PRODUCTION', 'SANDBOX'] as const).map((value) => ({ value, label: t(`apps.type.${value}`) })),
  ]
  const chart = (
    <Section
      title={t('calls.calls')}
      actions={
        <Group gap="xs">
          <NativeSelect
            size="xs"
            aria-label={t('calls.period')}
            data={spans}
            value={query.by}
            onChange={(e) => setQuery({ ...query, by: e.currentTarget.value as Query['by'] })}
          />
          <NativeSelect
            size="xs"
            aria-label={t('calls.keys')}
            data={keys}
            value={query.key_type ?? ''}
            onChange={(e) => setQuery({ ...query, key_type: (e.currentTarget.value || undefined) as Query['key_type'] })}
          />
        </Group>
      }
    >
      <Failure error={error} />
      {isPending && <Loading />}
      {data &&
        (!hasAny(data.total) ? (
          <Empty>{t('calls.empty')}</Empty>
        ) : (
          <Stack>
            <Bars of={data} kinds={results} />
            {data.total.model_tokens > 0 && <Bars of={data} kinds={['model_tokens']} />}
            {data.total.models && <Models of={data.total.models} />}
            <details>
              <summary style={{ cursor: 'pointer' }}>
                <Text span size="sm" fw={500}>
                  {t('calls.table')}
                </Text>
              </summary>
              <Rows
                rows={data.intervals.filter(hasAny).reverse()}
                rowKey={(i) => String(i.start)}
                columns={[{ head: t('calls.period'), cell: (i) => nameInterval(t, data.by, i.start) }, ...figureColumns(t, data.total)]}
              />
            </details>
          </Stack>
        ))}
    </Section>
  )
  return { data, chart }
}
