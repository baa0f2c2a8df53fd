import { Alert } from '@mantine/core'
import { createContext, use } from 'react'
import { useText } from '../text/text'
import { Differences, type Difference } from './differences'
import { useNews, type News } from './hold'
import { changed, isObject } from './merge'

type Row = { row: unknown; rowKey: (row: never) => string }

/** A dialog is about the row of `Rows` that it stands in, or else about the record of its `RecordPage`. */
export const InRow = createContext<Row | undefined>(undefined)
export const InRecord = createContext(false)

type Change = 'left' | 'deleted' | Difference[]

const rowsIn = (data: unknown): unknown[] => {
  if (!isObject(data)) return Array.isArray(data) ? data : []
  return Array.isArray(data.pages) ? data.pages.flatMap(rowsIn) : rowsIn(data.items)
}

const decided = ['state', 'status', 'enabled']
const bookkeeping = /^(generation|updated_at|warnings|last_.*)$/

/** compare leaves out what moves by itself, such as counters. So without a new generation, only a record's state counts. */
const compare = (before: unknown, after: unknown) => {
  if (!isObject(before) || !isObject(after)) return undefined
  const isEdited = before.generation !== after.generation
  const names = changed(before, after).filter((name) =>
    isEdited ? !bookkeeping.test(name) : decided.includes(name) && !isObject(before[name] ?? after[name]),
  )
  return names.length ? names.map((name) => ({ name, before: before[name], after: after[name] })) : undefined
}

const findChange = (news: News[], inRow: Row | undefined, isInRecord: boolean): Change | undefined => {
  const records = isInRecord ? news.filter(({ shown }) => isObject(shown) && !('items' in shown || 'pages' in shown)) : []
  if (records.some(({ now }) => now === undefined)) return 'deleted'

  const list = inRow && news.find(({ shown }) => rowsIn(shown).includes(inRow.row))
  if (!list) return records.map(({ shown, now }) => compare(shown, now)).find(Boolean)

  const key = inRow.rowKey(inRow.row as never)
  const now = rowsIn(list.now).find((row) => inRow.rowKey(row as never) === key)
  return now ? compare(inRow.row, now) : 'left'
}

/** useIsOutdated reports whether a row of the page behind the dialog has changed, or has left its list. */
export const useIsOutdated = <T,>(row: T, rowKey: (row: T) => string) => Boolean(findChange(useNews(), { row, rowKey }, false))

/** Meanwhile says what has become of a dialog's row or record since the page has loaded it. */
export const Meanwhile = () => {
  const t = useText()
  const change = findChange(useNews(), use(InRow), use(InRecord))
  return (
    change && (
      <Alert color="yellow" role="status" className="conflicts meanwhile">
        {t(Array.isArray(change) ? 'meanwhile.changed' : `meanwhile.${change}`)}
        {Array.isArray(change) && <Differences of={change} />}
      </Alert>
    )
  )
}

/** useNewest returns the page's record with the changes that `Meanwhile` shows, for a dialog whose input is worth another try. */
export const useNewest = <T,>(record: T) => (useNews().find(({ shown }) => shown === record)?.now ?? record) as T
