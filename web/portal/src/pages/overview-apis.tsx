import { Anchor, Badge } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Link } from 'wouter'
import { call, collect } from '../api/client'
import type { components } from '../api/schema'
import { titleIn } from '../parts/catalogue'
import { Failure } from '../parts/failure'
import { Rows, type Column } from '../parts/listing'
import { useMayWrite } from '../parts/offer'
import { Hint, Section } from '../parts/parts'
import { Receipt } from '../parts/receipt'
import { kinds } from '../parts/references'
import { nameOf, Review, shorten } from '../parts/review'
import { useOwns, useRights } from '../parts/session'
import { titleOf } from '../parts/subscriptions'
import { Task, TaskLink } from '../parts/task'
import { useWaiting } from '../parts/waiting'
import { count, moment, useText } from '../text/text'
import { useUnapproved } from './sign-up'

// These parts are the home page of an API's developer, and the top of an administrator's.

type Schemas = components['schemas']

const mostTasks = 5 // of each kind
const mostAPIs = 8
const mostRanked = 5000

/** Waiting lists the requests, APIs and accounts that wait for the user, and her APIs that wait for an administrator. */
export const Waiting = ({ hidesEmpty }: { hidesEmpty: boolean }) => {
  const t = useText()
  const { admin } = useRights()
  const owns = useOwns()
  const mayWrite = useMayWrite()
  const [receipt, setReceipt] = useState<Schemas['Revocation']>()
  const waiting = useWaiting()
  const unconfirmed = useQuery({
    queryKey: ['apis', { unconfirmed: true }],
    staleTime: 0,
    refetchInterval: 60_000,
    queryFn: ({ signal }) =>
      collect((cursor) => call('get', '/admin/v1/apis', { query: { unconfirmed: true, cursor }, signal }), mostTasks + 1),
  })
  const accounts = useUnapproved().data?.items ?? []
  const requests = waiting.data?.toSorted((a, b) => a.updated_at - b.updated_at) ?? []
  const apis = unconfirmed.data?.filter(owns) ?? []
  const error = waiting.error ?? unconfirmed.error
  const isEmpty = requests.length + apis.length + accounts.length === 0 && !error
  const all = requests.length > 0 && (
    <Anchor component={Link} href="/subscriptions" size="sm">
      {t('home.all_requests')}
    </Anchor>
  )
  return (
    <>
      {!(isEmpty && (hidesEmpty || !mayWrite || waiting.isPending || unconfirmed.isPending)) && (
        <Section title={t(mayWrite ? 'home.waiting' : 'home.undecided')} actions={all}>
          <Failure error={error} />
          {isEmpty && <Hint>{t('home.nothing_waits')}</Hint>}
          <ul className="tasks">
            {requests.slice(0, mostTasks).map((s) => (
              <Task
                key={s.id}
                text={t(s.state === 'active' ? 'home.asks_more' : 'home.asks', { name: shorten(nameOf(s)), api: titleOf(s) })}
                note={[shorten(s.requester?.name ?? s.requester?.username ?? ''), moment(t, s.updated_at)].filter(Boolean).join(' · ')}
              >
                <Review of={s} report={setReceipt} />
              </Task>
            ))}
            {requests.length > mostTasks && (
              <Task text={t('home.more_requests')}>
                <TaskLink to="/subscriptions" label={t(mayWrite ? 'subs.review' : 'home.view')} />
              </Task>
            )}
            {apis.slice(0, mostTasks).map((a) => (
              <Task
                key={a.name}
                text={t(!mayWrite ? 'home.any_api_waits' : admin ? 'home.api_waits' : 'home.own_api_waits', { api: shorten(titleIn(a)) })}
              >
                <TaskLink to={kinds.apis.page(a.name)} label={t(admin && mayWrite ? 'apis.review' : 'home.view')} />
              </Task>
            ))}
            {apis.length > mostTasks && (
              <Task text={t('home.more_apis')}>
                <TaskLink to="/apis" label={t('home.view')} />
              </Task>
            )}
            {accounts.length > 0 && (
              <Task
                text={t('sign_up.waiting')}
                note={accounts
                  .slice(0, mostTasks)
                  .map((u) => shorten(u.username))
                  .join(', ')}
              >
                <TaskLink to="/users" label={t(mayWrite ? 'home.review_accounts' : 'home.view')} />
              </Task>
            )}
          </ul>
        </Section>
      )}
      {receipt && <Receipt of={receipt} waiting={false} />}
    </>
  )
}

type Usage = Schemas['RecentUsage']

const callsOf = (u: Usage) => u.accepted + u.refused + u.throttled
/** failingOf returns the share of an API's accepted calls that have failed, or 0 if that is below one in a hundred. */
const failingOf = (u: Usage) => (u.failed * 100 >= u.accepted && u.failed ? Math.min(u.failed / u.accepted, 1) : 0)
const results = ['served', 'failed', 'refused', 'throttled'] as const

/** BusyAPIs ranks the user's APIs by their last 24 hours: first those that fail, then those with the most calls. */
export const BusyAPIs = ({ hidesEmpty }: { hidesEmpty: boolean }) => {
  const t = useText()
  const mayWrite = useMayWrite()
  const { data, error } = useQuery({
    queryKey: ['usage', 'recent'],
    refetchInterval: 30_000,
    queryFn: ({ signal }) =>
      collect((cursor) => call('get', '/admin/v1/usage', { query: { cursor, limit: 1000, consistency: 'stale' }, signal }), mostRanked),
  })
  if (!error && (!data || (hidesEmpty && !data.length))) return null

  const rows =
    data?.toSorted((a, b) => Math.sign(failingOf(b)) - Math.sign(failingOf(a)) || callsOf(b) - callsOf(a)).slice(0, mostAPIs) ?? []
  const top = Math.max(...rows.map(callsOf))
  const percent = (share: number) => share.toLocaleString(t.language, { style: 'percent' })
  const columns: Column<Usage>[] = [
    {
      head: t('api_keys.api'),
      cell: (u) => (
        <>
          <Anchor component={Link} href={`${kinds.apis.page(u.api)}?tab=usage`} mr="xs">
            {titleOf(u)}
          </Anchor>
          {failingOf(u) > 0 && <Badge color="red">{t('home.failing', { share: percent(failingOf(u)) })}</Badge>}
        </>
      ),
    },
    {
      head: `!${t('calls.calls')}`,
      cell: (u) => (
        <div className="calls share" aria-hidden>
          {results.map((kind) => u[kind] > 0 && <span key={kind} data-kind={kind} style={{ width: `${(100 * u[kind]) / top}%` }} />)}
        </div>
      ),
    },
    ...results.map((kind) => ({ head: t(`calls.${kind}`), end: true, cell: (u: Usage) => count(t, u[kind]) })),
  ]
  const intro = data && data.length >= mostRanked ? t('home.busy_some', { n: count(t, data.length) }) : t('home.busy_help')
  return (
    <Section
      title={t(mayWrite ? 'home.busy' : 'home.busy_all')}
      intro={intro}
      actions={
        <Anchor component={Link} href="/apis" size="sm">
          {t('home.all_apis')}
        </Anchor>
      }
    >
      <Failure error={error} />
      {rows.length > 0 ? <Rows rows={rows} rowKey={(u) => u.api} columns={columns} /> : data && <Hint>{t('calls.empty')}</Hint>}
    </Section>
  )
}
