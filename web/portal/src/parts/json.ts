// JavaScript rounds 1234567890123456789, and writes 10.10 as 10.1. This file reads JSON so that its numbers keep their digits.

const { rawJSON } = JSON as { rawJSON?: (text: string) => unknown }

/** digitsOf stands for a number in text, in JSON and in arithmetic. Its methods are its own, so it survives the sampler's copies. */
const digitsOf = (source: string) => ({ toString: () => source, toJSON: () => rawJSON!(source), valueOf: () => Number(source) })

/** isComposite reports whether a value from parseJSON is an object or a list. */
export const isComposite = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !('toJSON' in value && typeof value.toJSON === 'function')

/** parseJSON is like JSON.parse, but JSON.stringify and String give each number of its result as it was written. */
export const parseJSON = (text: string): unknown =>
  JSON.parse(text, (_, value: unknown, context?: { source: string }) =>
    typeof value === 'number' && context && context.source !== String(value) ? digitsOf(context.source) : value,
  )

/** textOf returns a string as it is, and any other value as JSON. */
export const textOf = (value: unknown, indent?: number) => (typeof value === 'string' ? value : JSON.stringify(value, null, indent))

/** withDigitsAsText returns a copy of a value in which the numbers that JavaScript would change are strings. */
export const withDigitsAsText = (value: unknown): unknown => {
  if (Array.isArray(value)) return value.map(withDigitsAsText)
  if (isComposite(value)) return Object.fromEntries(Object.entries(value).map(([name, member]) => [name, withDigitsAsText(member)]))
  return typeof value === 'object' && value !== null ? String(value) : value
}

/** indent makes JSON readable. It leaves other text as it is, and all text in a browser that cannot keep digits. */
export const indent = (text: string) => {
  try {
    return rawJSON ? JSON.stringify(parseJSON(text), null, 2) : text
  } catch {
    return text
  }
}
