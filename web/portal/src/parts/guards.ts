import { useEffect } from 'react'
import { useText, type Text as Texts } from '../text/text'
import { actions } from './act'

// The guards ask the document and not React, because the forms of hidden tabs run no effects.
const edited = 'form[data-edited]'

/** holdsInput reports whether there is unsaved input, or a secret that is shown only once. */
export const holdsInput = () => Boolean(document.querySelector(`${edited}, [data-once]`))

/** mayDiscard asks before unsaved input is dropped. The browser's own question is the only one that a navigation waits for. */
export const mayDiscard = (t: Texts, within: ParentNode = document) => !within.querySelector(edited) || confirm(t('common.discard'))

/** useGuards protects every page from a double click, and from being left by accident. An action may leave its own page. */
export const useGuards = () => {
  const t = useText()
  useEffect(() => {
    const end = new AbortController()
    const options = { capture: true, signal: end.signal }

    // The first click may have put another button under the pointer.
    const ignoreRepeat = (e: MouseEvent) => {
      if (e.detail < 2 || !(e.target as Element).closest('.mantine-Button-root, .mantine-Switch-root')) return
      e.preventDefault()
      e.stopPropagation()
    }
    addEventListener('click', ignoreRepeat, options)

    const askToLeave = (e: NavigateEvent) => {
      const to = e.destination
      if (actions.running || !e.cancelable || !to.sameDocument || new URL(to.url).pathname === location.pathname) return
      const hidesSecret = e.navigationType === 'traverse' && document.querySelector('[data-once]')
      if (hidesSecret || !mayDiscard(t)) e.preventDefault()
    }
    window.navigation?.addEventListener('navigate', askToLeave, options)
    addEventListener('beforeunload', (e) => holdsInput() && !actions.running && e.preventDefault(), options)
    return () => end.abort()
  }, [t])
}
