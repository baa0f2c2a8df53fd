import { useDebouncedValue } from '@mantine/hooks'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useId, useState, type ChangeEvent } from 'react'
import { Problem } from '../api/client'
import type { components } from '../api/schema'
import { useText } from '../text/text'
import { useExplain } from './failure'
import { withLabels } from './labels'
import { changed, isSame, losesRows, merge } from './merge'

type Event = ChangeEvent<HTMLInputElement | HTMLTextAreaElement | HTMLSelectElement>

/** Preview is the server's validation result for the current form values. */
type Preview = components['schemas']['RegistrationPreview']

type Look<T> = (values: T, signal: AbortSignal) => Promise<Preview>

// Screen readers announce validation messages that appear while the user types. Conflicts finds a field's label by its name.
const wrap = (name: PropertyKey) => ({ 'aria-live': 'polite', 'data-field': String(name) }) as const

const member = (field: string) => field.split(/[.[]/)[0]

/**
 * useForm holds the values of a form. An error that names a visible field is shown at that field, and any other by `Submit`.
 * If `look` is given, the server validates the values as the user types.
 */
export const useForm = <T extends object>(initial: T, look?: Look<T>) => {
  const t = useText()
  const explain = useExplain()
  const [base, setBase] = useState(initial) // the values before the user's input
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
  const errorAt = (place: string) => {
    if (problem instanceof Problem && problem.field === place) return explain(problem)
    const detail = found.data?.problems.find((p) => p.field === place)?.detail
    return detail && withLabels(t, detail)
  }
  const errorOf = (name: keyof T) =>
    problem instanceof Problem && member(problem.field) === name ? explain(problem) : errorAt(name as string)
  /** warningsAt returns the warnings for a value that is accepted but risky. */
  const warningsAt = (place: string) => (found.data?.warnings ?? []).filter((w) => w.field === place).map((w) => w.detail)
  return {
    values,
    set,
    setValues,
    problem,
    setProblem,
    base,
    setBase,
    isEdited: !isSame(base, values),
    /** saved takes note that the present values are stored */
    saved: () => setBase(values),
    reset: () => {
      setValues(initial)
      setBase(initial)
      setProblem(undefined)
    },
    errorOf,
    errorAt,
    warningsAt,
    /** warnings holds all warnings but those that Callbacks shows at a redirect URI */
    warnings: (found.data?.warnings ?? []).filter((w) => !w.field.startsWith('redirect_uris[')).map((w) => w.detail),
    /** text binds a text field */
    text: (name: keyof T) => ({
      value: (values[name] ?? '') as string,
      onChange: (e: Event) => set(name, e.currentTarget.value as T[keyof T]),
      error: errorOf(name),
      wrapperProps: wrap(name),
    }),
    /** flag binds a check box or a switch */
    flag: (name: keyof T) => ({
      checked: Boolean(values[name]),
      onChange: (e: ChangeEvent<HTMLInputElement>) => set(name, e.currentTarget.checked as T[keyof T]),
      error: errorOf(name),
      wrapperProps: { 'data-field': String(name) },
    }),
    /** pick binds an input whose onChange passes a value instead of an event */
    pick: (name: keyof T) => ({
      value: values[name] as never,
      onChange: (value: unknown) => set(name, value as T[keyof T]),
      error: errorOf(name),
      wrapperProps: wrap(name),
    }),
  }
}

/** Conflict stops a save, because the record is no longer what its author has seen. */
export class Conflict extends Problem {
  constructor(
    readonly changes: { name: string; before: unknown; after: unknown }[],
    /** the fields that the user has edited. `isCut` says that the merge has dropped some of her input, and `drop` drops all of it. */
    readonly edits: { name: string; isCut: boolean; drop: () => void }[],
  ) {
    super(412, 'conflict', '')
  }
}

/**
 * useEdit is useForm for a stored record. The form follows `now`, but for the fields that the user has edited. Pass `seen` or
 * `edit` to `call`: a colleague's change then stops the save once, is shown, and is merged into the input.
 */
export const useEdit = <R, T extends object>(now: R, valuesOf: (record: R) => T, look?: Look<T>) => {
  const stored = valuesOf(now)
  const form = useForm(stored, look)
  const { base, values } = form
  const rebase = (theirs: T) => {
    form.setValues((mine) => merge(base, mine, theirs))
    form.setBase(theirs)
  }

  const [saves, setSaves] = useState(0)
  const version = JSON.stringify([stored, saves]) // a save also clears typed secrets, which change nothing that the server shows
  const [followed, follow] = useState(version)
  if (version !== followed) {
    follow(version)
    if (changed(base, stored).every((n) => isSame(values[n], base[n]) || isSame(values[n], stored[n]))) rebase(stored)
  }

  const seen = (record: R) => {
    const theirs = valuesOf(record)
    const unseen = changed(base, theirs).filter((n) => !isSame(values[n], theirs[n]))
    if (!unseen.length) return
    rebase(theirs)

    const merged = merge(base, values, theirs)
    const edits = changed(base, values).filter((n) => !isSame(values[n], theirs[n]))
    throw new Conflict(
      unseen.map((n) => ({ name: String(n), before: base[n], after: theirs[n] })),
      edits.map((n) => ({
        name: String(n),
        isCut: losesRows(base[n], values[n], merged[n], String(n)),
        drop: () => form.set(n, theirs[n]),
      })),
    )
  }
  /** patch returns a merge patch (RFC 7396) with only those members of the body that the user has changed */
  const patch = <B extends object>(bodyOf: (values: T) => B) => {
    const after = bodyOf(values)
    return Object.fromEntries(changed(bodyOf(base), after).map((name) => [name, after[name] ?? null])) as Partial<B>
  }
  /** edit returns the options of such a patch. It passes a colleague's change of other members, which it leaves alone. */
  const edit = <B extends object>(bodyOf: (values: T) => B) => {
    const body = patch(bodyOf)
    const overlaps = (record: R) => changed(bodyOf(base), bodyOf(valuesOf(record))).some((name) => name in body)
    return { body, seen: (record: R) => overlaps(record) && seen(record) }
  }
  return {
    ...form,
    seen,
    patch,
    edit,
    saves,
    saved: () => {
      form.saved()
      setSaves(saves + 1)
    },
  }
}

/** methods lists the HTTP methods that forms offer. */
export const methods = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE', 'HEAD', 'OPTIONS']
