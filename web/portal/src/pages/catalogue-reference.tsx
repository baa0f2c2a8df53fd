import { useEffect, useEffectEvent, useRef, useState } from 'react'
import { root } from '../api/client'
import { alternativesOf } from '../parts/catalogue'
import { nameOf, type Operation } from '../parts/openapi'
import { useText, type Text } from '../text/text'
import type { FromViewer, ToViewer } from '../viewer/messages'

const mostHeight = 50_000 // pixels

/** colours names the portal's variables that the viewer gets. */
const colours = {
  page: '--mantine-color-body',
  rule: '--line',
  dimmed: '--mantine-color-dimmed',
  link: '--mantine-color-anchor',
  button: '--mantine-primary-color-filled',
  'on-button': '--mantine-primary-color-contrast',
}

const readLooks = (): ToViewer => {
  const style = getComputedStyle(document.documentElement)
  const scheme = document.documentElement.dataset.mantineColorScheme === 'dark' ? 'dark' : 'light'
  return {
    kind: 'looks',
    scheme,
    colours: Object.fromEntries(Object.entries(colours).map(([name, variable]) => [name, style.getPropertyValue(variable)])),
  }
}

/** needsOf says who may call an operation. */
const needsOf = (t: Text, o: Operation) => {
  const scopes = new Intl.ListFormat(t.language, { type: 'disjunction' }).format(
    alternativesOf(o).map((scope) => t('catalogue.quoted', { text: scope })),
  )
  const needs = o.public ? t('apis.public') : scopes ? t('catalogue.needs_scope', { scopes }) : t('catalogue.needs_no_scope')
  return [needs, o.users_only && t('apis.users_only'), o.method === '*' && t('catalogue.any_method')].filter(Boolean).join(' · ')
}

/**
 * Reference shows an OpenAPI document in a sandboxed frame. The frame gets the document and nothing of the session. It can ask the page
 * to open a link, or the dialog for an operation, but only the user can send a call.
 */
export const Reference = ({
  shown,
  operations,
  tried,
  onTry,
}: {
  shown: object
  operations: Operation[]
  tried?: string
  onTry?: (operation: string) => void
}) => {
  const t = useText()
  const frame = useRef<HTMLIFrameElement>(null)
  const [loads, setLoads] = useState(0)
  const [first] = useState(tried)
  const [height, setHeight] = useState(0)
  const tell = (message: ToViewer) => frame.current?.contentWindow?.postMessage(message, '*') // it has no origin to name

  useEffect(() => {
    if (!loads) return undefined
    tell(readLooks())
    const observer = new MutationObserver(() => tell(readLooks()))
    observer.observe(document.documentElement, { attributeFilter: ['data-mantine-color-scheme'] })
    return () => observer.disconnect()
  }, [loads])

  const tryLabel = onTry && t('catalogue.try')
  useEffect(() => {
    const notes = Object.fromEntries(operations.map((o) => [nameOf(o), needsOf(t, o)]))
    if (loads) tell({ kind: 'content', document: shown, notes, first, tryLabel, language: t.language })
  }, [loads, shown, operations, first, tryLabel, t])

  const hear = useEffectEvent(({ source, data }: MessageEvent<FromViewer | null>) => {
    if (source !== frame.current?.contentWindow || !data) return
    if (data.kind === 'height') setHeight(Math.min(Number(data.pixels) || 0, mostHeight))
    if (navigator.userActivation?.isActive === false) return
    if (data.kind === 'try') onTry?.(String(data.operation))
    if (data.kind === 'open' && /^(https?:\/\/|mailto:)/i.test(String(data.url))) open(String(data.url), '_blank', 'noopener,noreferrer')
  })
  useEffect(() => {
    const listener = (e: MessageEvent) => hear(e)
    addEventListener('message', listener)
    return () => removeEventListener('message', listener)
  }, [])

  return (
    <iframe
      ref={frame}
      className="reference"
      title={t('catalogue.reference')}
      src={`${root}/portal/viewer`}
      sandbox="allow-scripts"
      style={{ height: height || undefined }}
      onLoad={() => setLoads((n) => n + 1)}
    />
  )
}
