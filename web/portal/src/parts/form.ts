import { useDebouncedValue } from '@mantine/hooks'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useId, useState, type ChangeEvent } from 'react'
import { Problem } from '../api/client'
import type { components } from '../api/schema'
import { useText } from '../text/text'

type Event = ChangeEvent<HTMLInputElement | HTMLTextAreaElement | HTMLSelectElement>

/** Preview is the server's validation result for the current form values. */
type Preview = components['schemas']['RegistrationPreview']

// Screen readers announce validation messages that appear while the user types.
const told = { 'aria-live': 'polite' } as const

const member = (field: string) => field.split(/[.[]/)[0]

const difference = <B extends object>(before: B, after: B) =>
  Object.fromEntries(
    (Object.keys({ ...before, ...after }) as (keyof B)[])
      .filter((name) => JSON.stringify(before[name]) !== JSON.stringify(after[name]))
      .map((name) => [name, after[name] ?? null]),
  ) as Partial<B>

/**
 * useForm holds the values of a form. An error that names a visible field is shown at that field. Other errors are
 * returned in `rest`. If `look` is given, the server validates the values as the user types.
 */
export const useForm = <T extends object>(initial: T, look?: (values: T, signal: AbortSignal) => Promise<Preview>) => {
  const [first] = useState(initial)
  const [values, setValues] = useState(initial)
  const [problem, setProblem] = useState<unknown>()
  const [typed] = useDebouncedValue(JSON.stringify(values), 400)
  const found = useQuery({
    queryKey: ['preview', useId(), typed],
    enabled: Boolean(look),
    placeholderData: keepPreviousData,
    gcTime: 0,
    retry: false,
    queryFn: ({ signal }) => look!(JSON.parse(typed) as T, signal),
  })
  const set = <K extends keyof T>(name: K, value: T[K]) => {
    setValues((now) => ({ ...now, [name]: value }))
    if (problem instanceof Problem && member(problem.field) === name) setProblem(undefined)
  }
  /** errorAt returns the error at an exact path, such as redirect_uris[1]. errorOf also includes a field's nested paths. */
  const errorAt = (place: string) =>
    problem instanceof Problem && problem.field === place ? problem.detail : found.data?.problems.find((p) => p.field === place)?.detail
  const errorOf = (name: keyof T) =>
    problem instanceof Problem && member(problem.field) === name ? problem.detail : errorAt(name as string)
  /** warningsAt returns the warnings for a value that is accepted but risky. */
  const warningsAt = (place: string) => (found.data?.warnings ?? []).filter((w) => w.field === place).map((w) => w.detail)
  return {
    values,
    set,
    setValues,
    setProblem,
    /** patch returns a merge patch (RFC 7396) with only those members of the body that the user has changed */
    patch: <B extends object>(bodyOf: (values: T) => B) => difference(bodyOf(first), bodyOf(values)),
    errorOf,
    errorAt,
    warningsAt,
    /** warnings holds all warnings but those that Callbacks shows at a redirect URI */
    warnings: (found.data?.warnings ?? []).filter((w) => !w.field.startsWith('redirect_uris[')).map((w) => w.detail),
    rest: problem instanceof Problem && member(problem.field) in values ? undefined : problem,
    /** text binds a text field */
    text: (name: keyof T) => ({
      value: (values[name] ?? '') as string,
      onChange: (e: Event) => set(name, e.currentTarget.value as T[keyof T]),
      error: errorOf(name),
      wrapperProps: told,
    }),
    /** flag binds a check box or a switch */
    flag: (name: keyof T) => ({
      checked: Boolean(values[name]),
      onChange: (e: ChangeEvent<HTMLInputElement>) => set(name, e.currentTarget.checked as T[keyof T]),
      error: errorOf(name),
    }),
    /** pick binds an input whose onChange passes a value instead of an event */
    pick: (name: keyof T) => ({
      value: values[name] as never,
      onChange: (value: unknown) => set(name, value as T[keyof T]),
      error: errorOf(name),
      wrapperProps: told,
    }),
  }
}

/** methods lists the HTTP methods that forms offer. */
export const methods = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE', 'HEAD', 'OPTIONS']

/** lines splits a text at line breaks. words splits a text at spaces. */
export const lines = (text: string) =>
  text
    .split('\n')
    .map((s) => s.trim())
    .filter(Boolean)
export const words = (text: string) => text.split(/\s+/).filter(Boolean)

/** numberOf parses a number. Invalid input is returned unchanged, so that the server reports the error. */
export const numberOf = (text: string) => (Number.isNaN(Number(text)) ? text : Number(text)) as number

/**
 * sure returns the confirmation parameters for retrying a rejected request. The server requires them when users remove
 * their own access, or remove something that is in use.
 */
export const sure = (error: unknown, forced = false): { confirm_lockout?: true; force?: true } => {
  const code = error instanceof Problem ? error.code : ''
  return code === 'locks_you_out' ? { confirm_lockout: true } : forced && code === 'in_use' ? { force: true } : {}
}

/** useExplain returns a function that converts an error to a message for the user. */
export const useExplain = () => {
  const t = useText()
  return (error: unknown) => {
    if (!(error instanceof Problem)) return String(error)
    if (error.status === 0) return t('common.unreachable')
    if (error.status === 412 || error.code === 'conflict') return `${error.detail} ${t('common.changed')}`
    return error.detail
  }
}
