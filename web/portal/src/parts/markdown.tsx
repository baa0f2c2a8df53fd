import { Anchor, Code } from '@mantine/core'
import { createElement, Fragment, useMemo, type ReactNode } from 'react'
import { parseMarkdown } from './markup'

// An API developer writes these texts, and administrators read them too. So they are only parsed, and React builds the
// elements: no text becomes HTML of the page, and nothing is loaded from elsewhere.

/** OutsideLink opens a web page or a mail. For any other address, it shows only its text. */
export const OutsideLink = ({ to, children }: { to: string; children: ReactNode }) =>
  /^(https?:\/\/|mailto:)/i.test(to) ? (
    <Anchor href={to} target="_blank" rel="noopener noreferrer nofollow" underline="always" inherit>
      {children}
    </Anchor>
  ) : (
    children
  )

const blocks = new Set('blockquote caption dd div dl dt li p summary table tbody tfoot thead tr ul'.split(' '))
const inlines = new Set('b del em i kbd small strong sub sup u'.split(' '))
const holdsOnlyElements = /^(table|tbody|tfoot|thead|tr)$/

const renderChildren = (parent: Element): ReactNode =>
  [...(holdsOnlyElements.test(parent.localName) ? parent.children : parent.childNodes)].map((node, i) => (
    <Fragment key={i}>{node instanceof Element ? render(node) : node instanceof Text && node.data}</Fragment>
  ))

/** render builds the elements that it knows. Of any other, it keeps the words. */
const render = (element: Element): ReactNode => {
  const name = element.localName
  if (name === 'pre')
    return (
      <Code block tabIndex={0}>
        {wordsOf(element).replace(/\n$/, '')}
      </Code>
    )

  const children = renderChildren(element)
  if (/^h[1-6]$/.test(name)) return <h3 data-depth={name[1]}>{children}</h3> // below the title of its section
  if (element instanceof HTMLTableCellElement) return createElement(name, { colSpan: element.colSpan, rowSpan: element.rowSpan }, children)
  if (element instanceof HTMLOListElement) return <ol start={element.start}>{children}</ol>
  switch (name) {
    case 'table':
      return (
        <div className="wide" tabIndex={0}>
          <table>{children}</table>
        </div>
      )
    case 'details':
      return <details className="more">{children}</details>
    case 'code':
    case 'tt':
      return <Code>{children}</Code>
    case 'a':
      return <OutsideLink to={element.getAttribute('href')?.trim() ?? ''}>{children}</OutsideLink>
    case 'img':
      return element.getAttribute('alt')
    case 'br':
    case 'hr':
      return createElement(name)
    default:
      return blocks.has(name) || inlines.has(name) ? createElement(name, null, children) : children
  }
}

/** Markdown shows a text in CommonMark, with tables, and with the formatting of its HTML. It leaves out images and styles. */
export const Markdown = ({ text }: { text: string }) => {
  const shown = useMemo(() => {
    try {
      return renderChildren(parseMarkdown(text))
    } catch {
      return <p>{text}</p> // it is nested too deeply
    }
  }, [text])
  return <div className="markdown">{shown}</div>
}

const longestHeadline = 120 // characters

const shorten = (words: string) => (words.length > longestHeadline ? `${words.slice(0, longestHeadline - 1)}…` : words)

/** wordsOf returns the text of a node, with a new line after each block. */
const wordsOf = (node: Node): string => {
  if (!(node instanceof Element)) return node instanceof Text ? node.data : ''
  const words = node.getAttribute('alt') ?? [...node.childNodes].map(wordsOf).join('')
  const name = node.localName
  if (blocks.has(name) || /^(br|h\d|ol)$/.test(name)) return `${name === 'br' ? '' : '\n'}${words}\n`
  return /^t[dh]$/.test(name) ? `${words} ` : words
}

/** headline returns the first line of a text in Markdown as plain text, cut to fit a list. */
export const headline = (text: string) => {
  const words = text.trim() && wordsOf(parseMarkdown(text.trim().slice(0, 1000)))
  return shorten(words.trim().split('\n', 1)[0].trim())
}

/** titleOf is headline for a summary. That is plain text, unless its author has put a whole description there. */
export const titleOf = (summary: string) => (summary.trim().includes('\n') ? headline(summary) : shorten(summary.trim()))

/** afterTitle returns what a summary says beyond its title. */
export const afterTitle = (text: string) => (titleOf(text).endsWith('…') ? text : text.trim().replace(/^.*/, ''))
