import { Text } from '@mantine/core'
import { useState } from 'react'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { moment, useText } from '../text/text'
import { Failure } from './failure'
import { Grant } from './grant'
import { fewRows, Listing, Rows, type Asked, type Column } from './listing'
import { builtIn } from './mapping'
import { WriteButton } from './offer'
import { Section, Small } from './parts'
import { Receipt } from './receipt'
import { Ref } from './record'
import { managerName } from './references'
import { nameOf, Requester, Review, shorten } from './review'
import { useRights } from './session'
import { SubscriptionActions } from './subscription-actions'
import { NewSubscription } from './subscription-new'
import { isWaiting, titleOf, useStateColumns, type Subscription } from './subscriptions'
import { useWaiting } from './waiting'

/** listDecided returns the next page that has a subscription which is more than a request. An active one may ask for more. */
const listDecided = async (api: string | undefined, page: Asked, signal: AbortSignal) => {
  for (let cursor = page.cursor; ;) {
    const found = await call('get', '/admin/v1/subscriptions', {
      query: { ...page, cursor, api, limit: api ? fewRows : undefined },
      signal,
    })
    const items = found.items.filter((s) => s.state !== 'requested')
    if (items.length || !found.next_cursor) return { ...found, items }
    cursor = found.next_cursor
  }
}

/** Decisions lets the user decide who may call one API, or all of hers. Waiting requests come first. */
export const Decisions = ({ api }: { api?: string }) => {
  const t = useText()
  const waiting = useWaiting(api)
  const [adding, setAdding] = useState(false)
  const [receipt, setReceipt] = useState<components['schemas']['Revocation']>()
  const ofAPI: Column<Subscription> = { head: t('api_keys.api'), cell: (s) => <Ref of="apis" value={s.api} name={titleOf(s)} /> }
  const columns: Column<Subscription>[] = [
    { head: t('subs.subscriber'), cell: (s) => <Subscriber of={s} /> },
    {
      head: t('subs.requester'),
      cell: (s) => (
        <>
          <Requester of={s} />
          {isWaiting(s) && s.message && (
            <Text size="xs" fs="italic" mt={4} maw={260} lineClamp={2}>
              {s.message}
            </Text>
          )}
        </>
      ),
    },
    ...(api ? [] : [ofAPI]),
    ...useStateColumns(),
    {
      head: t('subs.since'),
      cell: (s) => (
        <span className="one-line" title={moment(t, s.updated_at)}>
          {new Date(s.updated_at * 1000).toLocaleDateString(t.language, { dateStyle: 'medium' })}
        </span>
      ),
    },
  ]
  return (
    <>
      <Failure error={waiting.error} />
      {waiting.data && waiting.data.length > 0 && (
        <Section title={t('subs.waiting')}>
          <Rows
            rows={waiting.data.toSorted((a, b) => a.updated_at - b.updated_at)}
            rowKey={(s) => s.id}
            columns={[...columns, { cell: (s) => <Review of={s} report={setReceipt} /> }]}
          />
        </Section>
      )}
      <Section
        title={t('subs.decided')}
        actions={
          <WriteButton size="xs" variant="light" onClick={() => setAdding(true)}>
            {t('subs.new')}
          </WriteButton>
        }
      >
        <Listing
          of={['subscriptions', 'decided', api]}
          ask={(page, signal) => listDecided(api, page, signal)}
          search={t('common.search_names')}
          rowKey={(s) => s.id}
          empty={t('subs.empty')}
          columns={[
            ...columns.toSpliced(-1, 0, { head: t('report.granted_by'), cell: (s) => <Grant of={s} /> }),
            { cell: (s) => <SubscriptionActions of={s} report={setReceipt} /> },
          ]}
        />
      </Section>
      {receipt && <Receipt of={receipt} waiting={false} />}
      {adding && <NewSubscription api={api} report={setReceipt} onClose={() => setAdding(false)} />}
    </>
  )
}

/** Subscriber also shows an application's ID, because its developer chooses the name. */
const Subscriber = ({ of: s }: { of: Subscription }) => {
  const t = useText()
  const { admin } = useRights()
  const manager = s.key_manager && managerName(t, s.key_manager)
  const of = s.application ? 'applications' : s.key_manager === builtIn && 'clients'
  const details = s.application ? [s.application, s.shared_by && t('app.tenant', { tenant: s.shared_by })] : [t('subs.client'), manager]
  return (
    <>
      {admin && of ? <Ref of={of} value={s.application ?? s.client_id!} name={shorten(nameOf(s))} /> : shorten(nameOf(s))}
      <Small>{details.filter(Boolean).join(' · ')}</Small>
    </>
  )
}
