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

/** merge joins two changes of `base`. A list loses and gains the items of both. Where both have set one value, `mine` stays. */
export const merge = <T>(base: T, mine: T, theirs: T): T => {
  if (isSame(base, mine)) return theirs
  if (isSame(base, theirs)) return mine
  if (isObject(base) && isObject(mine) && isObject(theirs))
    return Object.fromEntries(Object.keys({ ...theirs, ...mine }).map((n) => [n, merge(base[n], mine[n], theirs[n])])) as T
  if (!Array.isArray(base) || !Array.isArray(mine) || !Array.isArray(theirs)) return mine

  // A row that both have edited in place stays one row.
  const isSameLength = base.length === mine.length && base.length === theirs.length
  const isShared = base.map(
    (row, i) => isSameLength && isObject(row) && !isSame(row, mine[i]) && without([mine[i], theirs[i]], base).length === 2,
  )
  const own = mine.map((row, i) => (isShared[i] ? merge(base[i], row, theirs[i]) : row))
  const other = theirs.map((row, i) => (isShared[i] ? base[i] : row))

  const list = without(own, without(base, other))
  for (const item of without(other, [...base, ...list])) list.splice(other.indexOf(item), 0, item)
  return list as T
}
