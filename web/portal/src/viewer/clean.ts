import { Marked } from 'marked'

// The frame's policy stops scripts and requests. But a document should not even try, and a reference to another file would keep the
// renderer from showing anything.

const escape = (text: string) => text.replace(/[&<>"]/g, (c) => `&#${c.charCodeAt(0)};`)

const markdown = new Marked({
  renderer: {
    html: ({ text }) =>
      /^<br\b/i.test(text)
        ? '<br>'
        : text
            .replace(/<(script|style)\b[^]*?<\/\1>|<!--[^]*?-->/gi, '')
            .replace(/<[^<>]*>/g, ' ')
            .replaceAll('<', '&lt;'),
    image: ({ text }) => escape(text),
    // After a tag such as <code>, the library would pass text on as it is.
    text: (token) => ('escaped' in token && token.escaped ? escape(token.text) : false),
  },
})

/** withoutHTML returns Markdown without tags and images of its own. It is one line of HTML then, which is not parsed again. */
const withoutHTML = (text: string) =>
  /<|!\[/.test(text) ? `<div>${markdown.parse(text, { async: false }).trim().replaceAll('\n', '&#10;')}</div>` : text

/** nameLists are the members whose own members have names that the author chooses. */
const nameLists = new Set([
  'paths',
  'webhooks',
  'properties',
  'patternProperties',
  '$defs',
  'definitions',
  'schemas',
  'parameters',
  'headers',
  'examples',
  'requestBodies',
  'responses',
  'content',
  'links',
  'encoding',
  'callbacks',
])
/** dataMembers hold values of the API, in which no name has a meaning for OpenAPI. */
const dataMembers = new Set(['example', 'value', 'const', 'enum', 'default'])
/** The portal's page says who may call an operation, since gateways may ask for something else than the document does. */
const leftOut = new Set(['security', 'securitySchemes', 'securityDefinitions', 'externalValue', '$id'])

/** withSchema gives a parameter without a type that of a string, since the renderer would leave it out. */
const withSchema = (part: object) =>
  'in' in part && 'name' in part && !['schema', 'content', 'type'].some((name) => name in part)
    ? { ...part, schema: { type: 'string' } }
    : part

type Place = 'object' | 'names' | 'data'

/** clean returns a copy of a document that refers to no other file, and has no HTML or images in its descriptions. */
export const clean = (value: unknown, place: Place = 'object'): unknown => {
  if (Array.isArray(value)) return value.map((item) => clean(item, place === 'data' ? place : 'object'))
  if (!value || typeof value !== 'object') return value

  return Object.fromEntries(
    Object.entries(place === 'object' ? withSchema(value) : value).flatMap(([name, member]) => {
      if (name === '$ref' && typeof member === 'string' && !member.startsWith('#')) return []
      if (place !== 'object') return [[name, clean(member, place === 'names' ? 'object' : place)]]
      if (leftOut.has(name)) return []
      if (name === 'description') return [[name, typeof member === 'string' ? withoutHTML(member) : '']]
      return [[name, clean(member, nameLists.has(name) ? 'names' : dataMembers.has(name) ? 'data' : 'object')]]
    }),
  )
}
