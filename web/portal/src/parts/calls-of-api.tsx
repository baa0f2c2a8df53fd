import { Alert, Button, Group, NativeSelect, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { call, collect, save } from '../api/client'
import { useGet } from '../api/queries'
import { count, moment, useText } from '../text/text'
import { useAct } from './act'
import { figureColumns, hasAny, nameInterval, useUsage, type Schemas } from './calls-chart'
import { Failure } from './failure'
import { Rows } from './listing'
import { idOf } from './mapping'
import { Section, Small } from './parts'
import { managerName } from './references'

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
        <Alert color="yellow" role="alert" mt="sm">
          {t('calls.unreported', { n: count(t, unreported) })}
        </Alert>
      )}
    </Section>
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
      <Small>{s.application ?? (s.client_id && `${t('subs.client')} · ${managerName(t, s.key_manager ?? '')}`)}</Small>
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
