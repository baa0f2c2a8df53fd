import { notifyManager, useMutation, useQueryClient, type QueryClient } from '@tanstack/react-query'
import { useEffect, useRef, useState } from 'react'
import { forgetWrites, isUnknown, Problem } from '../api/client'
import type { Key } from '../text/en'
import { closeDropdown, here, stay } from './focus'
import { isHolding, lookForNews } from './hold'
import { isSame } from './merge'
import { announce } from './notice'
import { changeWarnings } from './warnings'

/** actions counts the actions under way, and knows which began last. `steps` grows whenever one begins or is dropped. */
export const actions = { running: 0, steps: 0, latest: undefined as unknown }

let tellStray: ((error: unknown) => void) | undefined
/** onStrayFailure registers a callback for the error of a write that its page may be unable to show. */
export const onStrayFailure = (tell: typeof tellStray) => void (tellStray = tell)

/** isOvertaken reports whether somebody else's change can be the reason for an error. */
export const isOvertaken = (error: unknown): error is Problem => error instanceof Problem && [404, 409, 410, 412].includes(error.status)

/** isMerged reports whether the error is a Conflict, which its form shows and merges. */
const isMerged = (error: unknown) => error instanceof Problem && error.status === 412 && error.code === 'conflict'

/**
 * useAct runs an action, then refetches the queries named in `changes`. An action with changes is confirmed to the user
 * with the text `said`. Running it again after a lost answer is a repeat, until it succeeds or is reset, or another action runs.
 */
export const useAct = <A = void, R = unknown>(
  act: (argument: A) => Promise<R>,
  changes: readonly string[],
  done?: (result: R, argument: A) => void,
  said: Key | false = changes.length > 0 && 'common.saved',
) => {
  const client = useQueryClient()
  const [underWay] = useState(() => new Set<string>())
  const mutation = useMutation({
    mutationFn: act,
    onError: closeDropdown,
    onSuccess: async (result, argument) => {
      if (actions.latest === underWay) forgetWrites()
      if (said) announce(said)
      await refetch(client, changes)
      done?.(result, argument)
      changeWarnings.follow()
    },
  })

  const isMounted = useRef(false)
  useEffect(() => {
    isMounted.current = true
    return () => void (isMounted.current = false)
  }, [])

  /** followFailure shows what is true now. That can take the place for the error away, unless a dialog holds the page. */
  const followFailure = async (error: unknown) => {
    const isStale = isUnknown(error) || (error instanceof Problem && error.status === 412)
    if (isMounted.current && isHolding()) {
      if (isOvertaken(error) && !isMerged(error)) await lookForNews(client)
      return
    }

    const wasShown = isMounted.current
    const [steps, page] = [actions.steps, location.href]
    if (isStale) await refetch(client, changes)

    const hasMovedOn = steps !== actions.steps || page !== location.href // so she has seen it
    const mayBeHidden = !wasShown || (isStale && !isMerged(error) && !hasMovedOn)
    if (error && changes.length > 0 && mayBeHidden) tellStray?.(error)
  }

  /** run rejects with null, as for a cancelled question, if the same action is still under way. */
  const run = async (argument: A) => {
    const name = JSON.stringify(argument)
    if (underWay.has(name)) throw null
    underWay.add(name)
    if (actions.latest !== underWay) forgetWrites()
    actions.latest = underWay
    actions.running++
    actions.steps++
    announce() // an earlier confirmation must not stand beside an error
    changeWarnings.clear()
    const at = here()
    try {
      return await mutation.mutateAsync(argument)
    } catch (error) {
      void followFailure(error)
      throw error
    } finally {
      underWay.delete(name)
      actions.running--
      stay(at)
    }
  }
  const reset = () => {
    if (actions.latest === underWay) {
      forgetWrites()
      actions.steps++
    }
    if (isUnknown(mutation.error) || isMerged(mutation.error)) void refetch(client, changes)
    mutation.reset()
  }
  const mutate = (argument: A) => void run(argument).catch(() => {})
  /** button binds a button that runs the action at once */
  const button = (argument: A) => ({ loading: mutation.isPending && isSame(mutation.variables, argument), onClick: () => mutate(argument) })
  return { ...mutation, mutateAsync: run, mutate, reset, button }
}

/** refetch loads the named queries again. A write may also change what other pages show, so these load anew when they next open. */
export const refetch = async (client: QueryClient, names: readonly string[]) => {
  if (names.length > 0) void client.invalidateQueries({ type: 'inactive', refetchType: 'none' })
  await Promise.all(names.map((name) => client.invalidateQueries({ queryKey: name === 'everything' ? undefined : [name] })))
  await new Promise((resume) => notifyManager.schedule(() => resume(undefined))) // pages learn of it a moment later
}

export type Sure = { confirm_lockout?: true; force?: true }

/**
 * sure returns the confirmation parameters for retrying a rejected request. The server requires them when users remove
 * their own access, or remove something that is in use.
 */
export const sure = (error: unknown, forced = false): Sure => {
  const code = error instanceof Problem ? error.code : ''
  return code === 'locks_you_out' ? { confirm_lockout: true } : forced && code === 'in_use' ? { force: true } : {}
}
