import { call } from '../api/client'
import type { components } from '../api/schema'
import { entryPage, keyPage } from '../parts/catalogue'
import { listSubscriptions, titleOf, type Subscription } from '../parts/subscriptions'
import { moment, type Text as Texts } from '../text/text'
import { pageOf } from './application-data'

type Schemas = components['schemas']
export type Usage = Schemas['SubscriptionUsage']
type Limit = Usage['limits'][number]
/** Access is a subscription, or stands for one at an open API that an application calls without. */
export type Access = Pick<Subscription, 'id' | 'api' | 'state'> & Partial<Subscription>

const mostApplications = 10

const soon = 30 * 86_400 // seconds
const low = 0.1 // of a limit

export const usagePage = (s: Access) => `${pageOf(s.application!)}?${new URLSearchParams({ tab: 'usage', of: s.api })}`
export const toneOf = (l: Limit) => (!l.remaining ? 'red' : l.remaining <= l.limit * low ? 'yellow' : undefined)

/** readApplications returns the user's first applications, with their subscriptions and credentials. */
export const readApplications = async (signal: AbortSignal) => {
  const list = await call('get', '/devportal/v1/applications', { query: { limit: mostApplications }, signal })
  const items = await Promise.all(
    list.items.map(async (a) => {
      const path = { id: a.id }
      const [whole, subscriptions, keys, apiKeys] = await Promise.all([
        call('get', '/devportal/v1/applications/{id}', { path, signal }), // the list leaves known_secrets out
        listSubscriptions(a.id, signal),
        call('get', '/devportal/v1/applications/{id}/keys', { path, signal }),
        call('get', '/devportal/v1/applications/{id}/api-keys', { path, signal }),
      ])
      return { ...whole, subscriptions, keys: keys.items, apiKeys: apiKeys.items }
    }),
  )
  return { items: items.sort((a, b) => a.name.localeCompare(b.name)), hasMore: Boolean(list.next_cursor) }
}
export type Application = Awaited<ReturnType<typeof readApplications>>['items'][number]

export type Todo = { text: string; note?: string; tone?: 'red' | 'yellow'; to: string; label: string }

/**
 * listExpiring returns an application's secrets and API keys that expire within a month, or have done so within the last. One that was
 * made for a short time is listed only in its last quarter.
 */
const listExpiring = (t: Texts, a: Application): Todo[] =>
  [
    ...a.keys.map((k) => ({
      what: t('home.secret', { type: t(`apps.type.${k.key_type}`) }),
      since: k.created_at, // its secret may be younger
      at: k.consumer_secret_expires_at,
      to: `${pageOf(a.id)}/${encodeURIComponent(k.id)}`,
    })),
    ...a.apiKeys.map((k) => ({
      what: t('home.api_key', { name: k.name ?? k.id }),
      since: k.created_at,
      at: k.expires_at,
      to: `${pageOf(a.id)}?tab=api-keys`,
    })),
  ].flatMap(({ what, since, at = 0, to }) => {
    const left = at - Date.now() / 1000
    if (Math.abs(left) > soon || left > Math.max(at - since, 0) / 4) return []
    return {
      text: t(left > 0 ? 'home.expires' : 'home.expired', { what, time: moment(t, at) }),
      note: a.name,
      tone: left > 0 ? 'yellow' : 'red',
      to,
      label: t('home.replace'),
    }
  })

/** listTroubles returns what a developer should know of an application as a whole. */
export const listTroubles = (t: Texts, a: Application) => {
  const todos = listExpiring(t, a)
  const about = { note: a.name, to: pageOf(a.id) }
  if (a.suspended)
    todos.push({
      ...about,
      text: t(a.undeleted ? 'home.undeleted' : a.enabled === false ? 'home.disabled' : 'home.suspended'),
      tone: 'red',
      label: t('home.view'),
    })
  if (a.known_secrets) todos.push({ ...about, text: t('home.known_secrets'), tone: 'yellow', label: t('home.replace') })
  return todos
}

/** listTodos returns what a developer should know of one subscription. */
export const listTodos = (t: Texts, a: Application, s: Access, usage?: Usage) => {
  const todos: Todo[] = []
  const api = titleOf(s)
  for (const l of usage?.limits ?? []) {
    const tone = toneOf(l)
    const note = [a.name, t(`apps.type.${l.key_type}`), t('calls.resets', { when: moment(t, l.resets_at) })].join(' · ')
    if (tone)
      todos.push({
        text: t(`home.${l.remaining ? 'low' : 'used_up'}.${l.kind}`, { api }),
        note,
        tone,
        to: usagePage(s),
        label: t('home.view_usage'),
      })
  }

  if (s.state === 'declined' || s.state === 'blocked')
    todos.push({
      text: t(`home.${s.state}`, { api }),
      tone: s.state === 'blocked' ? 'red' : 'yellow',
      note: [a.name, s.reason].filter(Boolean).join(' · '),
      to: pageOf(a.id),
      label: t('home.view'),
    })
  if (s.state !== 'active' || s.api_disabled) return todos

  if (s.api_deprecated) {
    const hasEnded = (s.api_sunset_at ?? Infinity) * 1000 <= Date.now()
    const text = t(hasEnded ? 'home.ended' : s.api_sunset_at ? 'home.ends' : 'home.deprecated', { api, time: moment(t, s.api_sunset_at) })
    todos.push({ text, note: a.name, tone: hasEnded ? 'red' : 'yellow', to: entryPage(s.api), label: t('home.view_api') })
  } else if (!a.keys.length && !a.apiKeys.length && !a.suspended) {
    todos.push({
      text: t('home.no_key', { api }),
      note: a.name,
      to: keyPage(a.id, s.api, s.key_type ?? 'PRODUCTION'),
      label: t('catalogue.get_key'),
    })
  }
  return todos
}
