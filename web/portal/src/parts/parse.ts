import { Problem } from '../api/client'
import type { Key } from '../text/en'

/** Unparsed refuses what was typed into a field. `text` says what the field takes. */
export class Unparsed extends Problem {
  constructor(
    field: string,
    readonly text: Key,
    typed = '',
  ) {
    super(400, 'unparsed', typed, field)
  }
}

/** lines splits a text at line breaks. words splits a text at spaces. */
export const lines = (text: string) =>
  text
    .split('\n')
    .map((s) => s.trim())
    .filter(Boolean)
export const words = (text: string) => text.split(/\s+/).filter(Boolean)

/** numberOf parses a duration's seconds. Other input is returned unchanged, because the server knows notations such as 8h. */
export const numberOf = (text: string) => (/^(-?(\d+\.?\d*|\.\d+))?$/.test(text) ? Number(text) : text) as number

/**
 * wholeOf parses a whole number, whose digits may be grouped as in the page's language. An empty field gives undefined.
 * It refuses 0 unless `takesZero` is set, because the API reads that as its default.
 */
export const wholeOf = (field: string, typed: string, takesZero = false) => {
  const text = typed.trim()
  if (!text) return undefined

  const separator = (1_000_000).toLocaleString(document.documentElement.lang)[1]
  const isWhole = new RegExp(`^(-?\\d+|[1-9]\\d{0,2}([${separator}\\s]\\d{3})+)$`).test(text)
  const number = Number(text.replace(/[^\d-]/g, ''))
  if (!isWhole || !Number.isSafeInteger(number)) throw new Unparsed(field, 'parse.whole', text)
  if (number === 0 && !takesZero) throw new Unparsed(field, 'parse.zero')
  return number
}

/** textOf reads a file as the command line does: it follows a byte order mark, and refuses what is not text. */
export const textOf = async (file: File) => {
  const bytes = new Uint8Array(await file.arrayBuffer())
  const marks: Record<string, string> = { '255,254': 'utf-16le', '254,255': 'utf-16be' }
  try {
    return new TextDecoder(marks[bytes.subarray(0, 2).join()], { fatal: true }).decode(bytes)
  } catch {
    throw new Unparsed('', 'parse.not_text', file.name)
  }
}

/** jsonOf parses the JSON of a field. */
export const jsonOf = <T>(field: string, text: string) => {
  try {
    return JSON.parse(text) as T
  } catch {
    throw new Unparsed(field, 'rules.not_json')
  }
}
