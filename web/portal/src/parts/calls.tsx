import { NativeSelect, SimpleGrid, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { call } from '../api/client'
import { count, moment, useText } from '../text/text'
import { useUsage, type Query, type Schemas } from './calls-chart'
import { Failure } from './failure'
import { Rows } from './listing'
import { Empty, Figure, Hint, Loading, Section, Small } from './parts'
import { describeLimits } from './plans'
import { titleOf, useSubscriptions } from './subscriptions'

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
      {data?.limits[0]?.count_of === 'owner' && <Hint>{t('calls.count_of_owner')}</Hint>}
      {data?.plan?.per_user && data.limits.length > 0 && <Hint>{t('calls.count_without_user')}</Hint>}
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
                    <Small>{r.message}</Small>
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
