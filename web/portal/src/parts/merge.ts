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

const namingOf = (row: Record<string, unknown>) => Object.fromEntries(naming.filter((n) => n in row).map((n) => [n, row[n]]))

/** renamer returns a function that gives a row the name that I have given it. A renamed row keeps its place and all else. */
const renamer = (base: unknown[], mine: unknown[]) => {
  const [before, after] = [base, mine].map((list) => new Set(list.map(nameOf)))
  const renamed = new Map<string, object>()
  for (const [i, row] of mine.entries()) {
    const old = base[i]
    if (!isObject(row) || !isObject(old) || before.has(nameOf(row)) || after.has(nameOf(old))) continue
    if (isSame({ ...old, ...namingOf(row) }, row)) renamed.set(nameOf(old), namingOf(row))
  }
  return (row: unknown) => (isObject(row) ? { ...row, ...renamed.get(nameOf(row)) } : row)
}

/** mergeRows makes one row of each that both have edited. The list loses and gains those of both, also a row that I have edited. */
const mergeRows = (stored: unknown[], mine: unknown[], changed: unknown[]) => {
  const [base, theirs] = [stored, changed].map((list) => list.map(renamer(stored, mine)))
  const named = [base, mine, theirs].map((list) => Map.groupBy(list, nameOf))
  const versionsOf = (row: unknown) => {
    const found = named.map((rows) => rows.get(nameOf(row)) ?? [])
    return found.every((rows) => rows.length === 1) ? (found.flat() as [unknown, unknown, unknown]) : undefined
  }
  const isRemoved = (row: unknown) => {
    const [before, ofMine, ofTheirs] = named.map((rows) => rows.get(nameOf(row))?.length ?? 0)
    return ofTheirs === 0 && ofMine <= before
  }
  const own = mine
    .filter((row) => !isRemoved(row))
    .map((row) => {
      const versions = versionsOf(row)
      return versions ? merge(...versions) : row
    })

  const list = without(own, without(base, theirs))
  for (const row of without(theirs, [...base, ...list])) if (!versionsOf(row)) list.splice(theirs.indexOf(row), 0, row)
  return list
}

/** The texts that have an entry on each line. In others, such as PEM or JSON, a line means nothing alone. */
const lineLists = ['bound_claims', 'claim_mapping', 'claim_mappings', 'client_id_metadata_documents', 'client_mapping', 'hosts', 'urls']

const rowsOf = (text: unknown) => (text ? String(text).split('\n') : []).map((line) => ({ name: line.split('=')[0].trim(), line }))

/** losesRows reports whether `merged` lacks a row that I have edited, since a colleague has removed it. */
export const losesRows = (base: unknown, mine: unknown, merged: unknown, name: string) => {
  const [before, own, after] = [base, mine, merged].map((value) => (lineLists.includes(name) ? rowsOf(value) : value))
  if (!Array.isArray(before) || !Array.isArray(own) || !Array.isArray(after)) return false
  const kept = new Set(after.map(nameOf))
  return without(own, before).some((row) => !kept.has(nameOf(row)))
}

/** merge joins two changes of `base`, which is the member `name`. Where both have set one value, `mine` stays. */
export const merge = <T>(base: T, mine: T, theirs: T, name = ''): T => {
  if (isSame(base, mine)) return theirs
  if (isSame(base, theirs)) return mine
  if (isObject(base) && isObject(mine) && isObject(theirs))
    return Object.fromEntries(Object.keys({ ...theirs, ...mine }).map((n) => [n, merge(base[n], mine[n], theirs[n], n)])) as T
  if (Array.isArray(base) && Array.isArray(mine) && Array.isArray(theirs)) return mergeRows(base, mine, theirs) as T
  if (typeof mine !== 'string' || !lineLists.includes(name)) return mine

  const rows = merge(rowsOf(base), rowsOf(mine), rowsOf(theirs))
  return rows.map((row) => row.line).join('\n') as T
}
