import { Anchor, Code } from '@mantine/core'
import { Lexer, type MarkedToken, type Token } from 'marked'
import { Fragment, useMemo, type ReactNode } from 'react'

// An API developer writes these texts, and administrators read them too. So the library only parses, and React builds the
// elements: no text becomes HTML, and nothing is loaded from elsewhere.

const entities: Record<string, string> = {
  amp: '&',
  lt: '<',
  gt: '>',
  quot: '"',
  apos: "'",
  nbsp: '\u00a0',
  ndash: '–',
  mdash: '—',
  hellip: '…',
  copy: '©',
  reg: '®',
  trade: '™',
}

const decode = (text: string) =>
  text.replace(/&(?:#(\d{1,6})|#x([\da-f]{1,5})|([a-z]+));/gi, (all, decimal?: string, hex?: string, name?: string) =>
    name ? (Object.hasOwn(entities, name) ? entities[name] : all) : String.fromCodePoint(decimal ? Number(decimal) : parseInt(hex!, 16)),
  )

// These tags format a text. Others, such as in List<Tweet> or Bearer <token>, are words. apis/applications has this list too.
const formatting =
  /<\/?(a|b|big|blockquote|br|BR|center|code|d[dlt]|del|details|div|em|font|h[1-6r]|i|img|kbd|li|ol|p|P|pre|small|span|strong|su[bp]|summary|t[dhrt]|table|tbody|thead|u|ul)(\s[^<>]*)?\/?>/g

/** withoutTags keeps the words of a piece of HTML. */
const withoutTags = (html: string, gap: string) =>
  decode(html.replace(/<(script|style)\b[^]*?<\/\1>|<!--[^]*?-->/gi, '').replace(formatting, gap))

/** OutsideLink opens a web page or a mail. For any other address, it shows only its text. */
export const OutsideLink = ({ to, children }: { to: string; children: ReactNode }) =>
  /^(https?:\/\/|mailto:)/i.test(to) ? (
    <Anchor href={to} target="_blank" rel="noopener noreferrer nofollow" underline="always" inherit>
      {children}
    </Anchor>
  ) : (
    children
  )

const render = (tokens: Token[] = []): ReactNode => tokens.map((token, i) => <Fragment key={i}>{renderOne(token as MarkedToken)}</Fragment>)

const renderOne = (token: MarkedToken): ReactNode => {
  switch (token.type) {
    case 'heading':
      return <h3 data-depth={token.depth}>{render(token.tokens)}</h3> // below the title of its section
    case 'paragraph':
      return <p>{render(token.tokens)}</p>
    case 'blockquote':
      return <blockquote>{render(token.tokens)}</blockquote>
    case 'list':
      return token.ordered ? <ol start={Number(token.start)}>{render(token.items)}</ol> : <ul>{render(token.items)}</ul>
    case 'list_item':
      return <li>{render(token.tokens)}</li>
    case 'table':
      return (
        <div className="wide" tabIndex={0}>
          <table>
            <thead>
              <tr>
                {token.header.map((cell, i) => (
                  <th key={i}>{render(cell.tokens)}</th>
                ))}
              </tr>
            </thead>
            <tbody>
              {token.rows.map((row, i) => (
                <tr key={i}>
                  {row.map((cell, j) => (
                    <td key={j}>{render(cell.tokens)}</td>
                  ))}
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )
    case 'code':
      return (
        <Code block tabIndex={0}>
          {token.text}
        </Code>
      )
    case 'codespan':
      return <Code>{token.text}</Code>
    case 'strong':
      return <strong>{render(token.tokens)}</strong>
    case 'em':
      return <em>{render(token.tokens)}</em>
    case 'del':
      return <del>{render(token.tokens)}</del>
    case 'link':
      return <OutsideLink to={decode(token.href)}>{render(token.tokens)}</OutsideLink>
    case 'image':
      return decode(token.text)
    case 'hr':
      return <hr />
    case 'br':
      return <br />
    case 'html':
      return token.block ? <p>{withoutTags(token.text, ' ')}</p> : /^<br\b/i.test(token.text) ? <br /> : withoutTags(token.text, '')
    case 'text':
      return token.tokens ? render(token.tokens) : decode(token.text)
    case 'escape':
      return token.text
    default:
      return null
  }
}

/** Markdown shows a text in CommonMark, with tables. It leaves out HTML's formatting, and images. */
export const Markdown = ({ text }: { text: string }) => {
  const shown = useMemo(() => {
    try {
      return render(Lexer.lex(text))
    } catch {
      return <p>{text}</p> // it is nested too deeply
    }
  }, [text])
  return <div className="markdown">{shown}</div>
}

const longestHeadline = 120 // characters

const shorten = (words: string) => (words.length > longestHeadline ? `${words.slice(0, longestHeadline - 1)}…` : words)

const wordsOf = (token: Token): string => {
  if ('tokens' in token && token.tokens) return token.tokens.map(wordsOf).join('')
  if (token.type === 'html') return withoutTags(token.raw, ' ')
  return token.type === 'codespan' ? token.text : decode('text' in token ? token.text : ' ')
}

/** headline returns the first line of a text in Markdown as plain text, cut to fit a list. */
export const headline = (text: string) => {
  const line = text
    .trim()
    .split('\n', 1)[0]
    .replace(/^#+\s+/, '')
  return shorten(Lexer.lexInline(line.slice(0, 1000)).map(wordsOf).join('').trim())
}

/** titleOf is headline for a summary. That is plain text, unless its author has put a whole description there. */
export const titleOf = (summary: string) => (summary.trim().includes('\n') ? headline(summary) : shorten(summary.trim()))

/** afterTitle returns what a summary says beyond its title. */
export const afterTitle = (text: string) => (titleOf(text).endsWith('…') ? text : text.trim().replace(/^.*/, ''))
