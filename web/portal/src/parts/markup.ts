import { Marked } from 'marked'

// These tags format a text. Others, such as in List<Tweet> or Bearer <token>, are words. apis/applications has such a list too.
const formatting = new Set(
  `a b big blockquote br caption center code col colgroup dd del details div dl dt em font h1 h2 h3 h4 h5 h6 hr i img kbd li ol p pre
  small span strong sub summary sup table tbody td tfoot th thead tr tt u ul`.split(/\s+/),
)

const unseen = /<(script|style)\b[^]*?<\/\1>|<!--[^]*?-->/gi
const tagOrBracket = /<(\/?)([a-z][a-z\d]*)(\s(?:"[^"<]*"|'[^'<]*'|[^<>"'])*)?\/?>|</gi
const attribute = /([^\s="']+)\s*=\s*("[^"]*"|'[^']*'|[^\s"']+)/g

/**
 * keepFormatting escapes the tags of a piece of HTML that are words. The others lose most attributes, since the Content Security Policy
 * reports a style even in a document that is never shown. A tag in capitals, unlike the B of List<B>, is closed somewhere in the text.
 */
const keepFormatting = (html: string, text: string) =>
  html.replace(unseen, '').replace(tagOrBracket, (all, slash: string, name: string = '', attributes: string = '') => {
    const isTag =
      formatting.has(name.toLowerCase()) && (formatting.has(name) || /^(BR|HR|IMG|LI|P|T[DHR])$/.test(name) || text.includes(`</${name}>`))
    if (!isTag) return all.replaceAll('<', '&lt;')
    const kept = [...attributes.matchAll(attribute)].filter(([, key]) => /^(href|alt|start|colspan|rowspan)$/i.test(key))
    return `<${slash}${[name, ...kept.map(([pair]) => pair)].join(' ')}>`
  })

/**
 * parseMarkdown returns a text in Markdown and HTML as a tree. It belongs to a document of its own, which runs and loads nothing.
 * It is not safe for the page: only read it.
 */
export const parseMarkdown = (text: string) => {
  const parser = new Marked({
    renderer: {
      html: (token) => keepFormatting(token.text, text),
      text: (token) => ('escaped' in token && token.escaped ? keepFormatting(token.text, text) : false), // as within <code>
    },
  })
  return new DOMParser().parseFromString(`<!doctype html><body>${parser.parse(text, { async: false })}`, 'text/html').body
}
