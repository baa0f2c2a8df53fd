import { useSyncExternalStore } from 'react'
import type { Key } from '../text/en'
import { useText } from '../text/text'

const shownFor = 5000 // ms

let notice: { key: Key; number: number } | undefined
let count = 0
let timer: number | undefined
const listeners = new Set<() => void>()

const subscribe = (listener: () => void) => {
  listeners.add(listener)
  return () => void listeners.delete(listener)
}

/** announce shows a short confirmation, such as "Saved.". Without a key, it removes the current one. */
export const announce = (key?: Key) => {
  clearTimeout(timer)
  notice = key && { key, number: ++count }
  if (key) timer = window.setTimeout(() => announce(), shownFor)
  listeners.forEach((listener) => listener())
}

/**
 * Notice shows what announce was given. It outlives forms and pages, because saving often replaces them. The live region
 * is always there, because screen readers ignore a region that appears together with its text.
 */
export const Notice = () => {
  const t = useText()
  const now = useSyncExternalStore(subscribe, () => notice)
  return (
    <div role="status" className="notice">
      {now && <div key={now.number}>{t(now.key)}</div>}
    </div>
  )
}
