import { Alert } from '@mantine/core'
import { notifyManager, useQueryClient } from '@tanstack/react-query'
import { useCallback, useEffect, useSyncExternalStore } from 'react'
import { onAnswer } from '../api/client'
import { useText } from '../text/text'
import { Caution } from './icons'
import { withLabels } from './labels'

// Any answer of the server may have a member `warnings`. No page has to know that: Page shows those of the records that it
// has loaded, Rows those of each row, and pages and dialogs those of the latest change.

const warningsOf = (answer: unknown) => {
  const warnings = (answer as { warnings?: unknown } | undefined)?.warnings
  return Array.isArray(warnings) ? warnings.filter((w) => typeof w === 'string') : [] // those of a preview belong to useForm
}

let latest = { texts: [] as string[], path: '' }
let openDialogs = 0
const listeners = new Set<() => void>()
const subscribe = (listener: () => void) => {
  listeners.add(listener)
  return () => void listeners.delete(listener)
}
const notify = () => listeners.forEach((listener) => listener())
const setLatest = (texts: string[]) => {
  latest = { texts, path: location.pathname }
  notify()
}
const useLatest = () => useSyncExternalStore(subscribe, () => latest.texts)

onAnswer((answer) => {
  const texts = warningsOf(answer)
  if (texts.length) setLatest([...latest.texts, ...texts])
})

/** changeWarnings decides how long the warnings of a change stay: until the next change, or until the user leaves. */
export const changeWarnings = {
  clear: () => setLatest([]),
  /** follow takes them along to the page that the change itself has opened. */
  follow: () => setLatest(latest.texts),
  clearIfLeft: () => latest.path !== location.pathname && setLatest([]),
  /** findBox returns the element that shows them on the page. */
  findBox: () => (latest.texts.length ? document.querySelector<HTMLElement>('main .warnings') : null),
}

const Texts = ({ of }: { of: string[] }) => {
  const t = useText()
  return [...new Set(of)].map((text) => (
    <div key={text} className="warning">
      {withLabels(t, text)}
    </div>
  ))
}

/** Warnings shows messages about things that are allowed, but probably not meant. */
export const Warnings = ({ of = [] }: { of?: string[] }) => (
  <div aria-live="polite" className="warnings" tabIndex={-1}>
    {of.length > 0 && (
      <Alert color="yellow" role="note" icon={<Caution />} p="sm">
        <Texts of={of} />
      </Alert>
    )}
  </div>
)

export const PageWarnings = () => {
  const cache = useQueryClient().getQueryCache()
  const watch = useCallback((listener: () => void) => cache.subscribe(notifyManager.batchCalls(listener)), [cache])
  const read = () => JSON.stringify(cache.findAll({ type: 'active' }).flatMap((query) => warningsOf(query.state.data)))
  const ofRecords = JSON.parse(useSyncExternalStore(watch, read)) as string[]
  const ofChange = useLatest()
  const isCovered = useSyncExternalStore(subscribe, () => openDialogs > 0)
  return <Warnings of={isCovered ? ofRecords : [...ofRecords, ...ofChange]} />
}

export const DialogWarnings = () => {
  useEffect(() => {
    openDialogs++
    notify()
    return () => {
      openDialogs--
      notify()
    }
  }, [])
  return <Warnings of={useLatest()} />
}

export const RowWarnings = ({ row }: { row: unknown }) => {
  const t = useText()
  const texts = warningsOf(row)
  return (
    texts.length > 0 && (
      <details className="row-warnings">
        <summary>{t(texts.length > 1 ? 'common.warnings' : 'common.warning', { n: texts.length })}</summary>
        <Texts of={texts} />
      </details>
    )
  )
}
