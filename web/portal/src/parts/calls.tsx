import { Alert, Button, Group, NativeSelect, SimpleGrid, Stack, Text } from '@mantine/core'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { call, collect, save } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { count, moment, useText, type Text as Texts } from '../text/text'
import { useAct } from './act'
import { Failure } from './failure'
import { Rows, type Column } from './listing'
import { idOf } from './mapping'
import { Empty, Figure, Loading, Section } from './parts'
import { describeLimits } from './plans'
import { managerName } from './references'
import { titleOf, useSubscriptions } from './subscriptions'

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

/** Statement downloads one month of an API as CSV. It begins with the last month that is over, if that has calls, or else the latest that has. */
const Statement = ({ api, createdAt }: { api: string; createdAt?: number }) => {
  const t = useText()
  const now = new Date()
  const months = Array.from({ length: 24 }, (_, ago) => {
    const start = new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - ago))
    return { value: start.toISOString().slice(0, 7), label: nameInterval(t, 'month', start.getTime() / 1000) }
  })
  const usage = useGet(['subscriptions', 'usage', 'months', api, createdAt], '/admin/v1/apis/{id}/usage', {
    path: { id: idOf(api) },
    query: { by: 'month', created_at_ms: createdAt },
  })
  const used = usage.data?.intervals.filter(hasAny).map((i) => new Date(i.start * 1000).toISOString().slice(0, 7)) ?? []
  const [chosen, setMonth] = useState<string>()
  const month = chosen ?? (used.includes(months[1].value) ? months[1].value : (used.at(-1) ?? months[0].value))
  const path = `/admin/v1/apis/${idOf(api)}/statement?month=${month}${createdAt ? `&created_at_ms=${createdAt}` : ''}`
  const download = useAct(() => save(path, `${[api, createdAt, month].filter(Boolean).join('-')}.csv`), [])
  const unreported = Number(download.data?.get('X-Keyraft-Unreported-Gateways') ?? 0)
  const choose = (value: string) => {
    setMonth(value)
    download.reset()
  }
  return (
    <Section title={t('calls.statement')} intro={t('calls.statement_help')}>
      <Failure error={download.error} />
      <Group align="end">
        <NativeSelect label={t('calls.month')} data={months} value={month} onChange={(e) => choose(e.currentTarget.value)} />
        <Button variant="default" disabled={usage.isPending} {...download.button()}>
          {t('calls.download')}
        </Button>
      </Group>
      {unreported > 0 && (
        <Alert color="yellow" variant="light" role="alert" mt="sm">
          {t('calls.unreported', { n: count(t, unreported) })}
        </Alert>
      )}
    </Section>
  )
}

/** useUsage loads usage every few seconds, and returns it with its chart, whose controls choose what is loaded. */
const useUsage = <T extends Series>(key: string[], ask: (query: Query, signal: AbortSignal) => Promise<T>, by: Query['by'] = 'hour') => {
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

/** listOpenUsage returns what an application has used of the open APIs that it calls without a subscription. */
export const listOpenUsage = async (id: string, signal: AbortSignal, query: Partial<Query> & { api?: string } = {}) =>
  (await call('get', '/devportal/v1/applications/{id}/open-api-usage', { path: { id }, query, signal })).items

/** SubscriptionUsage shows one subscription's calls and what is left of its plan, to the API's developer unless `isOwn` is set. */
export const SubscriptionUsage = ({ id, isOwn }: { id: string; isOwn?: boolean }) => (
  <CallerUsage
    of={['subscription', id]}
    ask={(query, signal) =>
      isOwn
        ? call('get', '/devportal/v1/subscriptions/{id}/usage', { path: { id }, query, signal })
        : call('get', '/admin/v1/subscriptions/{id}/usage', { path: { id }, query, signal })
    }
  />
)

const CallerUsage = ({ of, ask }: { of: string[]; ask: (query: Query, signal: AbortSignal) => Promise<Schemas['SubscriptionUsage']> }) => {
  const t = useText()
  const { data, chart } = useUsage(of, ask)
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

/** ApplicationUsage shows a developer her application's usage of one API at a time. ?of=orders chooses the first. */
export const ApplicationUsage = ({ id }: { id: string }) => {
  const t = useText()
  const [api, setAPI] = useState(new URLSearchParams(location.search).get('of'))
  const list = useSubscriptions(id)
  const open = useQuery({
    queryKey: ['subscriptions', 'usage', 'open', id],
    staleTime: 0,
    queryFn: ({ signal }) => listOpenUsage(id, signal),
  })
  if (list.isPending || open.isPending) return <Loading />
  if (!list.data) return <Failure error={list.error} />

  const called = (open.data ?? []).map(({ api }) => ({ api, id: '', state: 'active' }))
  const all = [...list.data.filter((s) => !called.some((c) => c.api === s.api)), ...called]
  const chosen = all.find((s) => s.api === api) ?? all.find((s) => s.state === 'active') ?? all[0]
  if (!chosen) return open.error ? <Failure error={open.error} /> : <Empty>{t('calls.no_subscription')}</Empty>
  return (
    <>
      <NativeSelect
        label={t('api_keys.api')}
        data={all.map((s) => ({ value: s.api, label: titleOf(s) }))}
        value={chosen.api}
        onChange={(e) => setAPI(e.currentTarget.value)}
        maw={320}
      />
      {chosen.id ? (
        <SubscriptionUsage id={chosen.id} isOwn key={chosen.id} />
      ) : (
        <CallerUsage
          key={chosen.api}
          of={['open', id, chosen.api]}
          ask={async (query, signal) => {
            const [found] = await listOpenUsage(id, signal, { ...query, api: chosen.api })
            if (!found) throw new Error(t('calls.empty'))
            return found
          }}
        />
      )}
    </>
  )
}

/** DeletedAPIUsage shows the usage and the statements of a deleted API that the reader chooses, if there is any. */
export const DeletedAPIUsage = () => {
  const t = useText()
  const [value, choose] = useState('')
  const { data } = useQuery({
    queryKey: ['apis', 'deleted with usage'],
    staleTime: 0,
    queryFn: ({ signal }) => collect((cursor) => call('get', '/admin/v1/usage/deleted-apis', { query: { cursor, limit: 1000 }, signal })),
  })
  if (!data?.length) return null

  const choices = data.map((d) => ({
    ...d,
    value: `${d.created_at_ms}/${d.api}`,
    label: d.deleted_at ? t('calls.deleted_at', { api: d.api, when: moment(t, d.deleted_at) }) : d.api,
  }))
  const chosen = choices.find((c) => c.value === value)
  return (
    <>
      <NativeSelect
        label={t('calls.deleted')}
        data={[{ value: '', label: '–' }, ...choices.map(({ value, label }) => ({ value, label }))]}
        value={value}
        onChange={(e) => choose(e.currentTarget.value)}
        maw={420}
      />
      {chosen && <APIUsage key={value} name={chosen.api} createdAt={chosen.created_at_ms} />}
    </>
  )
}

/** APIUsage shows an API's developer all its calls, and the sum for each subscriber. createdAt selects a deleted API. */
export const APIUsage = ({ name, createdAt }: { name: string; createdAt?: number }) => {
  const t = useText()
  const { data, chart } = useUsage(
    ['api', name, String(createdAt)],
    (query, signal) =>
      call('get', '/admin/v1/apis/{id}/usage', { path: { id: idOf(name) }, query: { ...query, created_at_ms: createdAt }, signal }),
    createdAt ? 'month' : 'hour',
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
      <Statement api={name} createdAt={createdAt} />
    </>
  )
}
