import { useEffect } from 'react'
import { changeWarnings } from './warnings'

let opener: Element | null = null
/** here returns the focused element. If it is outside a dialog, here also records it as the opener of the next dialog. */
export const here = () => {
  const at = document.activeElement
  if (at !== document.body && !at?.closest('[role=dialog]')) opener = at
  return at
}

/** closeDropdown closes the dropdown of the focused field, so that it hides no error. Mantine offers only Escape for that. */
export const closeDropdown = () => {
  const at = document.activeElement
  if (at instanceof HTMLInputElement && at.dataset.expanded)
    at.dispatchEvent(new KeyboardEvent('keydown', { key: 'Escape', bubbles: true }))
}

/**
 * stay restores the focus after an action, because busy buttons and re-rendered forms lose it. If the request was
 * rejected, stay focuses the invalid field, and if the server has warned, the warnings.
 */
export const stay = (at: Element | null) =>
  setTimeout(() => {
    if (!(at instanceof HTMLElement) || ![document.body, at].includes(document.activeElement as HTMLElement)) return // after a fast response, the focus may not have moved
    const wrong = at.closest('form')?.querySelector<HTMLElement>('[aria-invalid=true]')
    const again = at.closest('[role=dialog]')
      ? opener?.isConnected && opener
      : [...document.querySelectorAll(at.tagName)].find((e) => e.textContent === at.textContent)
    const warned = !document.querySelector('[role=dialog]') && changeWarnings.findBox()
    const back = warned || (at.isConnected ? (wrong ?? at) : again) || document.getElementById('content')
    if (back instanceof HTMLElement) back.focus()
    if (!wrong) at.closest('form')?.querySelector('p[role=alert]')?.scrollIntoView({ block: 'nearest' }) // the error of a whole list
    setTimeout(closeDropdown) // the focus opens it
  }, 300) // long enough for a dialog to close

/**
 * useReturn restores the focus when a dialog closes. Mantine does not do this for a dialog that followed another dialog
 * or was mounted open.
 */
export const useReturn = (opened = true) =>
  useEffect(() => {
    if (!opened) return
    here()
    return () => void stay(opener)
  }, [opened])
