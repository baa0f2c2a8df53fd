import { Button, Loader, Stack, Table, Text, TextInput, VisuallyHidden } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { keepPreviousData, useInfiniteQuery } from '@tanstack/react-query'
import { useEffect, useState, type ReactNode } from 'react'
import { useSearch } from 'wouter'
import { useText } from '../text/text'
import { Failure } from './failure'
import { Lens } from './icons'
import { InRow } from './meanwhile'
import { Empty, Loading } from './parts'
import { RowWarnings } from './warnings'

type Items<T> = { items: T[]; next_cursor?: string }
/** A Column without a head holds the row's buttons. A head that begins with ! is only for screen readers. */
export type Column<T> = { head?: string; cell: (row: T) => ReactNode; end?: boolean }

export type Asked = { cursor?: string; search?: string }

// The server searches a long list in parts. The portal keeps requesting parts until it has this many rows.
const enough = 20

/** fewRows is the page size of a list that would otherwise bury the sections below it. */
export const fewRows = 15

/**
 * Listing shows a paginated list, or guidance if the list is empty. Setting `search` enables server-side search, which ?search fills in.
 * `refresh` reloads the list at that interval, in milliseconds. `sortBy` is for lists that the server orders by random IDs. It sorts
 * each page by itself, so that no row moves when more are loaded.
 */
export const Listing = <T,>({
  of,
  ask,
  columns,
  empty,
  rowKey,
  search,
  refresh,
  sortBy,
}: {
  of: readonly unknown[]
  ask: (page: Asked, signal: AbortSignal) => Promise<Items<T>>
  columns: Column<T>[]
  empty: ReactNode
  rowKey: (row: T) => string
  search?: string
  refresh?: number
  sortBy?: (row: T) => string
}) => {
  const t = useText()
  const query = useSearch()
  const given = (search && new URLSearchParams(query).get('search')) ?? ''
  const [typed, setTyped] = useState(given)
  const [lastGiven, setLastGiven] = useState(given)
  if (given !== lastGiven) {
    setLastGiven(given)
    setTyped(given)
  }
  const [wanted] = useDebouncedValue(typed.trim(), 250)
  const list = useInfiniteQuery({
    queryKey: wanted ? [...of, 'search', wanted] : of,
    initialPageParam: undefined as string | undefined,
    placeholderData: keepPreviousData,
    refetchInterval: refresh,
    queryFn: ({ pageParam, signal }) => ask({ cursor: pageParam, search: wanted || undefined }, signal),
    getNextPageParam: (last) => last.next_cursor || undefined,
  })
  const { compare } = new Intl.Collator(t.language, { numeric: true })
  const rows = list.data?.pages.flatMap((p) => (sortBy ? p.items.toSorted((a, b) => compare(sortBy(a), sortBy(b))) : p.items)) ?? []
  const goOn = Boolean(wanted) && rows.length < enough && list.hasNextPage && !list.isFetching && !list.isError
  const { fetchNextPage } = list
  useEffect(() => {
    if (goOn) void fetchNextPage()
  }, [goOn, fetchNextPage])
  if (list.isPending) return <Loading />
  if (list.isError && !rows.length) return <Failure error={list.error} />
  if (!rows.length && !typed && !wanted) return <Empty>{empty}</Empty>
  const looking = Boolean(wanted) && (goOn || list.isFetching)
  return (
    <Stack>
      {search && (typed || list.hasNextPage || rows.length > 10) && (
        <TextInput
          type="search"
          aria-label={search}
          placeholder={search}
          leftSection={<Lens />}
          value={typed}
          onChange={(e) => setTyped(e.currentTarget.value)}
          maw={420}
          rightSection={looking ? <Loader size="xs" /> : undefined}
        />
      )}
      {rows.length > 0 ? (
        <Rows columns={columns} rows={rows} rowKey={rowKey} />
      ) : (
        <Text role="status" c="dimmed">
          {looking ? t('common.looking') : t('common.none_found', { text: wanted })}
        </Text>
      )}
      {list.isError && <Failure error={list.error} />}
      {list.hasNextPage && !goOn && (
        <Button variant="default" onClick={() => list.fetchNextPage()} loading={list.isFetchingNextPage} style={{ alignSelf: 'center' }}>
          {t('common.more')}
        </Button>
      )}
    </Stack>
  )
}

/** Rows renders a table that scrolls horizontally in a narrow window. */
export const Rows = <T,>({ columns: given, rows, rowKey }: { columns: Column<T>[]; rows: T[]; rowKey: (row: T) => string }) => {
  const t = useText()
  const columns = given.map((c) => ({ head: `!${t('common.actions')}`, end: c.head === undefined, ...c }))
  const headOf = (c: { head: string }) => (c.head.startsWith('!') ? <VisuallyHidden>{c.head.slice(1)}</VisuallyHidden> : c.head)
  return (
    // explicit ARIA roles, because the phone layout removes the table's implicit roles
    <Table.ScrollContainer minWidth={480} type="native" tabIndex={0} role="group" aria-label={t('common.table')} className="rows">
      <Table highlightOnHover verticalSpacing="xs" horizontalSpacing="sm" role="table">
        <Table.Thead role="rowgroup">
          <Table.Tr role="row">
            {columns.map((c, i) => (
              <Table.Th key={i} role="columnheader" pos="relative" ta={c.end ? 'right' : undefined}>
                {headOf(c)}
              </Table.Th>
            ))}
          </Table.Tr>
        </Table.Thead>
        <Table.Tbody role="rowgroup">
          {rows.map((row) => (
            <Table.Tr key={rowKey(row)} role="row">
              {columns.map((c, i) => (
                <Table.Td key={i} role="cell" data-head={c.head.startsWith('!') ? undefined : c.head} data-end={c.end || undefined}>
                  <div>
                    <InRow value={{ row, rowKey }}>{c.cell(row)}</InRow>
                    {i === 0 && <RowWarnings row={row} />}
                  </div>
                </Table.Td>
              ))}
            </Table.Tr>
          ))}
        </Table.Tbody>
      </Table>
    </Table.ScrollContainer>
  )
}
