// This is the script of the frame that shows an API's document. The frame has no origin and no network (httpapi/portal/catalogue.go).

import 'rapidoc'
import { clean } from './clean'
import type { Content, FromViewer, Looks, ToViewer } from './messages'
import styles from './viewer.css?inline'

const tell = (message: FromViewer) => parent.postMessage(message, location.origin)

const options = {
  'render-style': 'focused',
  layout: 'column',
  'sort-endpoints-by': 'none',
  'generate-missing-tags': 'true',
  radius: 'md',
  'show-method-in-nav-bar': 'as-colored-text',
  'nav-item-overflow': 'wrap',
  'scroll-behavior': 'auto',
  'update-route': 'false',
  'schema-style': 'table',
  'default-schema-tab': 'schema',
  'schema-expand-level': '2',
  'schema-description-expanded': 'true',
  'show-header': 'false',
  'show-info': 'false',
  'allow-advanced-search': 'false',
  'allow-try': 'false',
  'allow-authentication': 'false',
  'allow-server-selection': 'false',
}
const renderer = document.createElement('rapi-doc')
for (const [name, value] of Object.entries(options)) renderer.setAttribute(name, value)
document.body.append(renderer)

const sheet = new CSSStyleSheet()
sheet.replaceSync(styles)
document.adoptedStyleSheets = [sheet]
renderer.shadowRoot!.adoptedStyleSheets.push(sheet)

type Rendered = { tags?: { paths: { elementId: string; method: string; path: string; isWebhook: boolean }[] }[] }
let content: Content

/** addNotes puts what an operation needs, and the button that tries it, into the renderer's slot for it. */
const addNotes = ({ tags = [] }: Rendered) =>
  renderer.replaceChildren(
    ...tags
      .flatMap((tag) => tag.paths)
      .flatMap((o) => {
        const operation = [`${o.method.toUpperCase()} ${o.path}`, `* ${o.path}`].find((name) => Object.hasOwn(content.notes, name))
        if (!operation || o.isWebhook) return []

        if (operation === content.first) setTimeout(() => void renderer.scrollToPath(o.elementId))

        const note = Object.assign(document.createElement('div'), { slot: o.elementId, className: 'needs', lang: content.language })
        note.append(Object.assign(document.createElement('span'), { textContent: content.notes[operation] }))
        if (content.tryLabel)
          note.append(
            Object.assign(document.createElement('button'), {
              textContent: content.tryLabel,
              onclick: () => tell({ kind: 'try', operation }),
            }),
          )
        return note
      }),
  )
renderer.addEventListener('spec-loaded', (e) => addNotes((e as CustomEvent<Rendered>).detail ?? {}))

const dress = ({ scheme, colours }: Looks) => {
  renderer.setAttribute('color-scheme', scheme)
  document.documentElement.style.colorScheme = scheme
  for (const [name, colour] of Object.entries(colours)) document.documentElement.style.setProperty(`--${name}`, colour)
}

addEventListener('message', ({ source, origin, data }: MessageEvent<ToViewer>) => {
  if (source !== parent || origin !== location.origin) return
  if (data.kind === 'looks') return dress(data)
  content = data
  void renderer.loadSpec(clean(data.document) as object)
})

// The frame can open no window, so the page opens a link.
addEventListener(
  'click',
  (e) => {
    const link = e.composedPath().find((at) => at instanceof HTMLAnchorElement)
    if (!link) return
    e.preventDefault()
    const url = link.getAttribute('href')
    if (url === null)
      e.stopPropagation() // the renderer has removed its target, and would fail on that
    else if (!url.startsWith('#')) tell({ kind: 'open', url })
  },
  { capture: true },
)

const narrow = matchMedia('(width < 768px)')
new ResizeObserver(() => tell({ kind: 'height', pixels: narrow.matches ? renderer.offsetHeight : 0 })).observe(renderer)
