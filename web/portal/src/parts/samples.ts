import { sample } from 'openapi-sampler'
import { textOf, withDigitsAsText } from './json'
import { partOf, type Part } from './schema'

/** sampleText returns a text of the media type that fits a schema, or '' if there is none. */
export const sampleText = (document: Part, schema: unknown, type: string, side: 'request' | 'response') => {
  const isXML = type.includes('xml')
  const prepare = (value: unknown) => partOf(isXML ? withDigitsAsText(value) : value)
  const options = { skipReadOnly: side === 'request', skipWriteOnly: side === 'response', maxSampleDepth: 6, maxSampleNodes: 5000 }
  try {
    const value = sample(prepare(schema), { ...options, quiet: true, format: isXML ? 'xml' : 'json' }, prepare(document))
    return typeof value === 'string' && type.includes('json') ? JSON.stringify(value) : textOf(value ?? '', 2)
  } catch {
    return '' // the schema is broken, or refers to another file
  }
}
