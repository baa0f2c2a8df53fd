import { skipToken, useQuery, useQueryClient, type QueryClient } from '@tanstack/react-query'
import { forgetWrites } from '../api/client'
import { refetch } from './act'
import { isHolding, lookForNews } from './hold'
import { announce } from './notice'

type Work<T> = { running: boolean; told?: T; error?: unknown }

/**
 * useWork runs a long task and keeps its progress and result when the user moves between pages. Closing the window ends
 * the task. The status of jobs that continue on a node must be fetched from that node.
 */
export const useWork = <A, T>(
  name: string,
  work: (argument: A, tell: (soFar: T) => void) => Promise<unknown>,
  changes: readonly string[],
) => {
  const queries = useQueryClient()
  const queryKey = ['work', name]
  const now = useQuery<Work<T>>({ queryKey, queryFn: skipToken, gcTime: Infinity }).data ?? { running: false }
  const put = (change: Partial<Work<T>>) => queries.setQueryData<Work<T>>(queryKey, (was) => ({ running: false, ...was, ...change }))
  /** run throws errors to its caller. begin only stores them, and is never a repeat. */
  const run = async (argument: A) => {
    announce() // an earlier confirmation must not stand beside an error
    put({ running: true, told: undefined, error: undefined })
    try {
      await work(argument, (told) => put({ told }))
      void refetch(queries, changes)
    } catch (error) {
      put({ error })
      void (isHolding() ? lookForNews(queries) : refetch(queries, changes)) // a dialog shows the error, and must stay
      throw error
    } finally {
      put({ running: false })
    }
  }
  const begin = (argument: A) => {
    forgetWrites()
    return run(argument).catch(() => {})
  }
  /** forget clears a result that must be shown only once, such as a secret. */
  const forget = () => put({ told: undefined, error: undefined })
  return { ...now, begin, run, forget }
}

/** keyWork names the task that creates an application's key. */
export const keyWork = (application: string) => `key of ${application}`

/** leaveResult leaves a result for the page that shows the task of this name. */
export const leaveResult = <T>(queries: QueryClient, name: string, told: T) =>
  queries.setQueryData<Work<T>>(['work', name], { running: false, told })
