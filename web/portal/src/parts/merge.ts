export const isSame = (a: unknown, b: unknown) => JSON.stringify(a) === JSON.stringify(b)

/** changed returns the names of the members that differ. */
export const changed = <T extends object>(a: T, b: T) => (Object.keys({ ...a, ...b }) as (keyof T)[]).filter((n) => !isSame(a[n], b[n]))

/** without returns the items of a list that the other one lacks. */
export const without = (list: unknown[], other: unknown[]) => {
  const known = new Set(other.map((item) => JSON.stringify(item)))
  return list.filter((item) => !known.has(JSON.stringify(item)))
}

export const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/** The members that say which row of a list is meant. A position cannot, since a colleague may add, remove or replace rows. */
const naming = ['method', 'path', 'remote', 'field', 'issuer', 'name']

const nameOf = (row: unknown) => JSON.stringify(isObject(row) && naming.some((n) => n in row) ? naming.map((n) => row[n]) : row)

/** mergeRows makes one row of each that both have edited. Of the others, the list loses and gains those of both. */
const mergeRows = (base: unknown[], mine: unknown[], theirs: unknown[]) => {
  const named = [base, mine, theirs].map((list) => Map.groupBy(list, nameOf))
  const versionsOf = (row: unknown) => {
    const found = named.map((rows) => rows.get(nameOf(row)) ?? [])
    return found.every((rows) => rows.length === 1) ? (found.flat() as [unknown, unknown, unknown]) : undefined
  }
  const own = mine.map((row) => {
    const versions = versionsOf(row)
    return versions ? merge(...versions) : row
  })

  const list = without(own, without(base, theirs))
  for (const row of without(theirs, [...base, ...list])) if (!versionsOf(row)) list.splice(theirs.indexOf(row), 0, row)
  return list
}

/** isLines tells a text with an entry on each line from a document, such as PEM or JSON, whose lines mean nothing alone. */
const isLines = (texts: unknown[]): texts is string[] =>
  texts.every((text) => typeof text === 'string' && !/^\s*(-----|[<{[])/.test(text)) && texts.some((text) => String(text).includes('\n'))

const rowsOf = (text: string) => (text ? text.split('\n') : []).map((line) => ({ name: line.split('=')[0].trim(), line }))

/** merge joins two changes of `base`. Where both have set one value, `mine` stays. */
export const merge = <T>(base: T, mine: T, theirs: T): T => {
  if (isSame(base, mine)) return theirs
  if (isSame(base, theirs)) return mine
  if (isObject(base) && isObject(mine) && isObject(theirs))
    return Object.fromEntries(Object.keys({ ...theirs, ...mine }).map((n) => [n, merge(base[n], mine[n], theirs[n])])) as T
  if (Array.isArray(base) && Array.isArray(mine) && Array.isArray(theirs)) return mergeRows(base, mine, theirs) as T

  const texts: unknown[] = [base, mine, theirs]
  if (!isLines(texts)) return mine
  const [before, own, other] = texts.map(rowsOf)
  return merge(before, own, other)
    .map((row) => row.line)
    .join('\n') as T
}
