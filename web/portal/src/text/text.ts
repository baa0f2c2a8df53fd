import { createContext, useContext } from 'react'
import { brand } from '../api/client'
import { en, type Key } from './en'

/** The supported languages. */
export const languages = { en: 'English', de: 'Deutsch' } as const
export type Language = keyof typeof languages
/** Words holds the portal's own texts by key, and those that connectors declare by their English text. */
export type Words = { own: Record<Key, string>; connectors: Record<string, string> }

const english: Words = { own: en, connectors: {} }

export const hasText = (key: string): key is Key => key in en

/** load returns the texts of a language. */
export const load = async (language: Language): Promise<Words> => {
  if (language === 'en') return english
  const { de, connectors } = await import('./de')
  return { own: de, connectors }
}

/** preferred is the language that was chosen last, or the browser's first one that we have. */
export const preferred = (): Language => {
  const chosen = localStorage.getItem('keyraft-language')
  const known = (tag: string): tag is Language => tag in languages
  if (chosen && known(chosen)) return chosen
  return navigator.languages.map((tag) => tag.slice(0, 2)).find(known) ?? 'en'
}

export type Text = {
  (key: Key, values?: Record<string, string | number>): string
  language: Language
  /** connector translates a connector's name, or a label or help of its fields. A plug-in's texts stay as they are. */
  connector: (text?: string) => string | undefined
}

export const textOf = (words: Words, language: Language): Text =>
  Object.assign(
    (key: Key, values: Record<string, string | number> = {}) =>
      // A newer node may send a value that this build has no text for.
      (words.own[key] ?? key).replace(/\{(\w+)\}/g, (_, name: string) => String(values[name] ?? (name === 'brand' ? brand.name : ''))),
    {
      language,
      connector: (text?: string) => (text && Object.hasOwn(words.connectors, text) ? words.connectors[text] : text),
    },
  )

export const TextContext = createContext<Text>(textOf(english, 'en'))
/** useText gives the texts of the present language. */
export const useText = () => useContext(TextContext)

/** Dates and numbers as the language writes them; instants of the API are seconds. */
export const moment = (t: Text, seconds?: number) =>
  seconds ? new Date(seconds * 1000).toLocaleString(t.language, { dateStyle: 'medium', timeStyle: 'short' }) : '–'
export const count = (t: Text, n?: number) => (n === undefined ? '–' : n.toLocaleString(t.language))

/** span is a duration of so many milliseconds in its largest fitting unit. */
export const span = (t: Text, ms: number) => {
  const units = [
    ['day', 86_400_000],
    ['hour', 3_600_000],
    ['minute', 60_000],
    ['second', 1000],
    ['millisecond', 1],
  ] as const
  const [unit, size] = units.find(([, size]) => Math.abs(ms) >= size) ?? units[4]
  return new Intl.NumberFormat(t.language, { style: 'unit', unit, unitDisplay: 'short', maximumFractionDigits: 0 }).format(ms / size)
}

/** units holds the units of durations, with their length in seconds. */
export const units = { second: 1, minute: 60, hour: 3600, day: 86_400 }
export type Unit = keyof typeof units

/** unitOf returns the largest unit in which the duration is a whole number. */
export const unitOf = (seconds: number) => (Object.keys(units) as Unit[]).findLast((unit) => seconds % units[unit] === 0) ?? 'second'

/** duration writes a setting exactly, such as "90 minutes", where span would round. */
export const duration = (t: Text, seconds: number) =>
  (seconds / units[unitOf(seconds)]).toLocaleString(t.language, { style: 'unit', unit: unitOf(seconds), unitDisplay: 'long' })
