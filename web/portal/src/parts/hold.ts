import { useQueryClient, type Query, type QueryClient, type QueryKey } from '@tanstack/react-query'
import { useLayoutEffect, useSyncExternalStore } from 'react'
import { isWriting, Problem } from '../api/client'

// The page behind an open dialog holds still. Newer data could take the dialog's row away, and with it the dialog, its input
// and its error. So that data is only noted here, for the dialog to tell, until the last dialog closes.

/** News is what the server now answers to a query that still shows `shown`. `now` is undefined if the record is gone. */
export type News = { shown: unknown; now: unknown }

const held = new Set<Query>()
const overdue = new Set<Query>() // they had failed to load when the dialog opened
const behind = new Set<Query>()
const noted = new Map<Query, News>()
let dialogs = 0

let allNews: News[] = []
const listeners = new Set<() => void>()
const subscribe = (listener: () => void) => {
  listeners.add(listener)
  return () => void listeners.delete(listener)
}
const publish = () => {
  allNews = [...noted.values()]
  listeners.forEach((listener) => listener())
}

export const useNews = () => useSyncExternalStore(subscribe, () => allNews)

export const isHolding = () => dialogs > 0

/** useHold holds the page's queries while a dialog is open. It runs before the dialog's own queries become active. */
export const useHold = (isOpen: boolean) => {
  const client = useQueryClient()
  useLayoutEffect(() => {
    if (!isOpen) return
    if (++dialogs === 1) {
      for (const query of client.getQueryCache().findAll({ type: 'active' })) if (query.queryKey[0] !== 'session') held.add(query)
      for (const query of held) if (query.state.fetchFailureCount > 0) overdue.add(query)
    }
    return () => {
      if (--dialogs > 0) return
      void client.invalidateQueries({ predicate: (query) => behind.has(query) }).catch(() => {})
      for (const queries of [held, overdue, behind, noted]) queries.clear()
      publish()
    }
  }, [client, isOpen])
}

/** isLateRetry reports whether a load began before the dialog opened, and was kept back by the network. */
const isLateRetry = (query: Query) => overdue.has(query) && query.state.fetchFailureCount > 0

/** isHeld is false for what the user has caused herself: a query that her write has outdated, or a further page of a list. */
const isHeld = (query: Query) =>
  held.has(query) &&
  query.state.data !== undefined &&
  (!query.state.isInvalidated || isLateRetry(query)) &&
  !query.state.fetchMeta?.fetchMore

const note = (query: Query, now: unknown) => {
  behind.add(query)
  if (isWriting()) return // it may be the user's own change
  noted.set(query, { shown: query.state.data, now })
  publish()
}

/** loadUnlessHeld wraps every query's function, as the option `persister` of the query client. */
export const loadUnlessHeld = async <C>(load: (context: C) => unknown, context: C, query: Query) => {
  try {
    const now = await load(context)
    if (!isHeld(query)) {
      if (noted.delete(query)) publish()
      return now
    }
    note(query, now)
  } catch (error) {
    if (!isHeld(query) || !(error instanceof Problem)) throw error
    if (error.status === 404) note(query, undefined)
    behind.add(query)
  }
  return query.state.data
}

/** setUnlessHeld is setQueryData for data that the server pushes. */
export const setUnlessHeld = (client: QueryClient, queryKey: QueryKey, now: unknown) => {
  const query = client.getQueryCache().find({ queryKey })
  if (query && isHeld(query)) note(query, now)
  else client.setQueryData(queryKey, now)
}

/** lookForNews asks the server again about all that is held. */
export const lookForNews = (client: QueryClient) => client.refetchQueries({ predicate: (query) => held.has(query), type: 'active' })
