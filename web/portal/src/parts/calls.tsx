import { Button, Group, NativeSelect, SimpleGrid, Stack, Text } from '@mantine/core'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { call, save } from '../api/client'
import type { components } from '../api/schema'
import { count, moment, useText, type Text as Texts } from '../text/text'
import { idOf } from './mapping'
import { Empty, Failure, Figure, Loading, Rows, Section, useAct, type Column } from './parts'
import { describeLimits } from './plans'
import { managerName } from './references'
import { listSubscriptions } from './subscriptions'

// These parts show the usage of an API or a subscription: the calls that gateways have counted.

type Schemas = components['schemas']
type Figures = Schemas['UsageFigures']
type Series = Pick<Schemas['APIUsage'], 'by' | 'total' | 'intervals'>
type Query = { by: Series['by']; key_type?: 'PRODUCTION' | 'SANDBOX' }
type Kind = 'served' | 'failed' | 'refused' | 'throttled' | 'model_tokens'

const results: Kind[] = ['served', 'failed', 'refused', 'throttled']
const sumOf = (figures: Figures, kinds: Kind[]) => kinds.reduce((sum, kind) => sum + figures[kind], 0)
const hasAny = (figures: Figures) => sumOf(figures, [...results, 'model_tokens']) > 0

/** nameInterval shows hours in local time, but days and months in UTC, where they begin. */
const nameInterval = (t: Texts, by: Series['by'], start: number) =>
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

const figureColumns = <T extends Figures>(t: Texts, total: Figures): Column<T>[] =>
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
          <Text size="sm" c="dimmed">
            {t('calls.estimated', { n: count(t, total.estimated_tokens) })}
          </Text>
        )}
      </Group>
    </figure>
  )
}

/** Models lists the tokens of each model that a plan names, and then those of all others. */
const Models = ({ of }: { of: Schemas['ModelUsage'][] }) => {
  const t = useText()
  const kinds = ['input_tokens', 'output_tokens', 'cached_tokens'] as const
  return (
    <Rows
      rows={[...of.filter((m) => m.model), ...of.filter((m) => !m.model)]}
      rowKey={(m) => m.model}
      columns={[
        { head: t('calls.model'), cell: (m) => m.model || t('calls.other_models') },
        ...kinds.map((kind) => ({ head: t(`calls.${kind}`), cell: (m: Schemas['ModelUsage']) => count(t, m[kind]) })),
      ]}
    />
  )
}

/** Statement downloads one month of an API as CSV. It begins with the last month that is over. */
const Statement = ({ api }: { api: string }) => {
  const t = useText()
  const now = new Date()
  const months = Array.from({ length: 24 }, (_, ago) => {
    const start = new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - ago))
    return { value: start.toISOString().slice(0, 7), label: nameInterval(t, 'month', start.getTime() / 1000) }
  })
  const [month, setMonth] = useState(months[1].value)
  const path = `/admin/v1/apis/${idOf(api)}/statement?month=${month}`
  const download = useAct(() => save(path, `${api}-${month}.csv`), [])
  return (
    <Section title={t('calls.statement')} intro={t('calls.statement_help')}>
      <Failure error={download.error} />
      <Group align="end">
        <NativeSelect label={t('calls.month')} data={months} value={month} onChange={(e) => setMonth(e.currentTarget.value)} />
        <Button variant="default" loading={download.isPending} onClick={() => download.mutate()}>
          {t('calls.download')}
        </Button>
      </Group>
    </Section>
  )
}

/** useUsage loads usage every few seconds, and returns it with its chart, whose controls choose what is loaded. */
const useUsage = <T extends Series>(key: string[], ask: (query: Query, signal: AbortSignal) => Promise<T>) => {
  const t = useText()
  const [query, setQuery] = useState<Query>({ by: 'hour' })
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

/** SubscriptionUsage shows one subscription's calls and what is left of its plan, to the API's developer unless `isOwn` is set. */
export const SubscriptionUsage = ({ id, isOwn }: { id: string; isOwn?: boolean }) => {
  const t = useText()
  const { data, chart } = useUsage(['subscription', id], (query, signal) =>
    isOwn
      ? call('get', '/devportal/v1/subscriptions/{id}/usage', { path: { id }, query, signal })
      : call('get', '/admin/v1/subscriptions/{id}/usage', { path: { id }, query, signal }),
  )
  return (
    <>
      {data?.plan && (
        <Text size="sm">
          <b>
            {t('plans.plan')} {data.plan.name}:
          </b>{' '}
          {describeLimits(t, data.plan)}
        </Text>
      )}
      {data && data.limits.length > 0 && (
        <SimpleGrid cols={{ base: 1, sm: 2 }}>
          {data.limits.map((l) => (
            <Figure
              key={l.kind + l.key_type}
              name={`${t(`calls.left.${l.kind}`)} · ${t(`apps.type.${l.key_type}`)}`}
              tone={l.remaining ? undefined : 'red'}
              value={t('calls.left_of', { left: count(t, l.remaining), limit: count(t, l.limit) })}
              note={t('calls.resets', { when: moment(t, l.resets_at) })}
            />
          ))}
        </SimpleGrid>
      )}
      {data?.limits[0]?.count_of === 'owner' && (
        <Text size="sm" c="dimmed">
          {t('calls.count_of_owner')}
        </Text>
      )}
      {data?.plan?.per_user && data.limits.length > 0 && (
        <Text size="sm" c="dimmed">
          {t('calls.count_without_user')}
        </Text>
      )}
      {chart}
      {data && data.refusals.length > 0 && (
        <Section title={t('calls.refusals')}>
          <Rows
            rows={data.refusals}
            rowKey={(r) => r.key_type + r.reason}
            columns={[
              { head: t('calls.when'), cell: (r) => moment(t, r.at) },
              { head: t('calls.keys'), cell: (r) => t(`apps.type.${r.key_type}`) },
              {
                head: t('calls.reason'),
                cell: (r) => (
                  <>
                    {r.reason}
                    <Text size="xs" c="dimmed">
                      {r.message}
                    </Text>
                  </>
                ),
              },
            ]}
          />
        </Section>
      )}
    </>
  )
}

/** ApplicationUsage shows a developer the usage of one of her application's subscriptions at a time. ?of=orders chooses the first. */
export const ApplicationUsage = ({ id }: { id: string }) => {
  const t = useText()
  const [api, setAPI] = useState(new URLSearchParams(location.search).get('of'))
  const list = useQuery({ queryKey: ['applications', id, 'subscriptions'], queryFn: ({ signal }) => listSubscriptions(id, signal) })
  if (!list.data) return list.isPending ? <Loading /> : <Failure error={list.error} />
  const chosen = list.data.find((s) => s.api === api) ?? list.data.find((s) => s.state === 'active') ?? list.data[0]
  if (!chosen) return <Empty>{t('calls.no_subscription')}</Empty>
  return (
    <>
      <NativeSelect
        label={t('api_keys.api')}
        data={list.data.map((s) => s.api)}
        value={chosen.api}
        onChange={(e) => setAPI(e.currentTarget.value)}
        maw={320}
      />
      <SubscriptionUsage id={chosen.id} isOwn key={chosen.id} />
    </>
  )
}

/** APIUsage shows an API's developer all its calls, and the sum for each subscriber. */
export const APIUsage = ({ name }: { name: string }) => {
  const t = useText()
  const { data, chart } = useUsage(['api', name], (query, signal) =>
    call('get', '/admin/v1/apis/{id}/usage', { path: { id: idOf(name) }, query, signal }),
  )
  const rows: Schemas['SubscriberUsage'][] = data
    ? [...data.subscribers, { ...data.others, subscription: '', application_name: t('calls.others') }].filter(hasAny)
    : []
  const subscriber = (s: Schemas['SubscriberUsage']) => (
    <>
      {s.application_name ?? s.client_id ?? s.application}
      <Text size="xs" c="dimmed">
        {s.application ?? (s.client_id && `${t('subs.client')} · ${managerName(t, s.key_manager ?? '')}`)}
      </Text>
    </>
  )
  return (
    <>
      {chart}
      {data && rows.length > 0 && (
        <Section title={t('subs.decided')} intro={t(`calls.by.${data.by}`)}>
          <Rows
            rows={rows}
            rowKey={(s) => s.subscription}
            columns={[{ head: t('subs.subscriber'), cell: subscriber }, ...figureColumns(t, data.total)]}
          />
          {data.more_subscribers > 0 && (
            <Text size="sm" c="dimmed" mt="sm">
              {t('calls.more', { n: count(t, data.more_subscribers) })}
            </Text>
          )}
        </Section>
      )}
      <Statement api={name} />
    </>
  )
}
