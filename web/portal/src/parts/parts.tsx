import {
  ActionIcon,
  Alert,
  Anchor,
  Badge,
  Box,
  Button,
  Code,
  CopyButton,
  Group,
  Loader,
  Modal,
  Paper,
  Skeleton,
  Stack,
  Table,
  Text,
  TextInput,
  Title,
  VisuallyHidden,
} from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { keepPreviousData, useInfiniteQuery, useMutation, useQueryClient } from '@tanstack/react-query'
import { useEffect, useRef, useState, type ReactNode } from 'react'
import { Link, useLocation, useSearch } from 'wouter'
import { base, Problem } from '../api/client'
import type { Key } from '../text/en'
import { useText } from '../text/text'
import { sure, useExplain } from './form'
import { Lens } from './icons'
import { announce } from './notice'
import { changeWarnings, DialogWarnings, PageWarnings, RowWarnings } from './warnings'

/** Back names the list that a page belongs to. `label` is a text's key, unless `name` replaces it. */
export type Back = { to: string; label: Key; name?: string }
type PageProps = { title: string; intro?: string; back?: Back; state?: ReactNode; actions?: ReactNode; children: ReactNode }

/** Page is the layout of every page: a single h1, an introduction and action buttons. */
export const Page = ({ title, intro, back, state, actions, children }: PageProps) => {
  const t = useText()
  useEffect(() => {
    document.title = `${title} · ${t('app.name')}`
  }, [title, t])
  const above = back && (back.name ?? t(back.label))
  return (
    <Stack>
      {back && (
        <Anchor component={Link} href={back.to} size="sm" className="back" aria-label={t('common.back_to', { list: above! })}>
          ← {above}
        </Anchor>
      )}
      <Group justify="space-between" align="flex-start" wrap="wrap">
        <Box flex="1 1 16rem">
          <Group gap="0.25rem 0.75rem">
            <Title order={1} size="h2">
              {title}
            </Title>
            {state}
          </Group>
          {intro && (
            <Text size="sm" c="dimmed" mt={4}>
              {intro}
            </Text>
          )}
        </Box>
        {actions && (
          <Group gap="xs" className="actions">
            {actions}
          </Group>
        )}
      </Group>
      <PageWarnings />
      {children}
    </Stack>
  )
}

/** Failure shows an error and how to fix it. */
export const Failure = ({ error }: { error: unknown }) => {
  const explain = useExplain()
  const t = useText()
  if (!error) return null
  return (
    <Alert color="red" variant="light" role="alert">
      {explain(error)}
      {error instanceof Problem && error.code === 'insufficient_user_authentication' && (
        <>
          {' '}
          <Anchor href={`${base}/portal/login?again=1&to=${encodeURIComponent(location.pathname.slice(`${base}/portal`.length))}`}>
            {t('common.again')}
          </Anchor>
        </>
      )}
      {error instanceof Problem && error.requestId && error.status >= 500 && (
        <Text size="xs" mt={4}>
          {t('common.request', { id: error.requestId })}
        </Text>
      )}
    </Alert>
  )
}

/** Figure shows one important value. `tone` colours it. */
export const Figure = ({ name, value, note, tone }: { name: string; value: string; note?: string; tone?: string }) => (
  <Paper withBorder p="md">
    <Text size="sm" c="dimmed">
      {name}
    </Text>
    <Text fz={{ base: 20, md: 24 }} fw={600} c={tone && `var(--${tone})`}>
      {value}
    </Text>
    {note && (
      <Text size="xs" c="dimmed">
        {note}
      </Text>
    )}
  </Paper>
)

/** Section renders a part of a page with an optional title. */
export const Section = ({
  title,
  intro,
  actions,
  children,
}: {
  title?: string
  intro?: string
  actions?: ReactNode
  children: ReactNode
}) => (
  <Paper withBorder p={{ base: 'md', sm: 'lg' }} component="section">
    {title && (
      <Group justify="space-between" className="section-head" align="flex-start" gap="xs">
        <Box flex={intro ? '1 1 16rem' : undefined}>
          <Title order={2} size="h5">
            {title}
          </Title>
          {intro && (
            <Text size="sm" c="dimmed">
              {intro}
            </Text>
          )}
        </Box>
        {actions}
      </Group>
    )}
    {children}
  </Paper>
)

type Items<T> = { items: T[]; next_cursor?: string }
export type Column<T> = { head: string; cell: (row: T) => ReactNode; end?: boolean }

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
  useEffect(() => setTyped(given), [given])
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
export const Rows = <T,>({ columns, rows, rowKey }: { columns: Column<T>[]; rows: T[]; rowKey: (row: T) => string }) => {
  const t = useText()
  const headOf = (c: Column<T>) => (c.head.startsWith('!') ? <VisuallyHidden>{c.head.slice(1)}</VisuallyHidden> : c.head)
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
                    {c.cell(row)}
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

export const Empty = ({ children }: { children: ReactNode }) => (
  <Paper withBorder className="empty">
    <Text size="sm" c="dimmed">
      {children}
    </Text>
  </Paper>
)

export const Loading = () => {
  const t = useText()
  return (
    <Stack role="status" aria-label={t('common.loading')}>
      {[1, 2, 3].map((n) => (
        <Skeleton key={n} height={40} />
      ))}
    </Stack>
  )
}

/** State shows an on or off status with both text and colour. */
export const State = ({ on, yes, no }: { on: boolean; yes?: string; no?: string }) => {
  const t = useText()
  return (
    <Badge variant="light" color={on ? 'green' : 'gray'} autoContrast>
      {on ? (yes ?? t('common.enabled')) : (no ?? t('common.disabled'))}
    </Badge>
  )
}

/** Copyable shows a value with a copy button. */
export const Copyable = ({ value, label, block }: { value: string; label: string; block?: boolean }) => {
  const t = useText()
  return (
    <Box>
      <Group justify="space-between" wrap="nowrap" mb={4}>
        <Text size="sm" fw={500}>
          {label}
        </Text>
        <CopyButton value={value}>
          {({ copied, copy }) => (
            <Button
              size="compact-xs"
              variant="subtle"
              flex="none"
              onClick={copy}
              aria-label={`${t(copied ? 'common.copied' : 'common.copy')}: ${label}`}
            >
              {copied ? t('common.copied') : t('common.copy')}
            </Button>
          )}
        </CopyButton>
      </Group>
      <Code block={block ?? true} tabIndex={0} style={{ overflowWrap: 'anywhere', whiteSpace: 'pre-wrap' }}>
        {value}
      </Code>
    </Box>
  )
}

type OnceProps = {
  title: string
  values: { label: string; value: string }[]
  onClose: () => void
  /** the step that usually follows */
  next?: { label: string; to: string }
  children?: ReactNode
}

/** Once shows values that the server returns only once, such as secrets. */
export const Once = ({ title, values, onClose, next, children }: OnceProps) => {
  const [, go] = useLocation()
  const t = useText()
  useReturn()
  return (
    <Modal
      opened
      onClose={onClose}
      title={title}
      closeButtonProps={{ 'aria-label': t('common.close') }}
      closeOnClickOutside={false}
      size="lg"
    >
      <Stack>
        <Alert color="blue" p="sm">
          {t('common.once')}
        </Alert>
        {values.map((v) => (
          <Copyable key={v.label} {...v} />
        ))}
        {children}
        <DialogWarnings />
        <Group justify="flex-end" gap="xs">
          <Button variant={next ? 'default' : 'filled'} onClick={onClose}>
            {t('common.close')}
          </Button>
          {next && (
            <Button
              onClick={() => {
                onClose()
                go(next.to)
              }}
            >
              {t('common.next', { step: next.label })}
            </Button>
          )}
        </Group>
      </Stack>
    </Modal>
  )
}

let opener: Element | null = null
/** here returns the focused element. If it is outside a dialog, here also records it as the opener of the next dialog. */
const here = () => {
  const at = document.activeElement
  if (at !== document.body && !at?.closest('[role=dialog]')) opener = at
  return at
}

/** closeDropdown closes the dropdown of the focused field, so that it hides no error. Mantine offers only Escape for that. */
const closeDropdown = () => {
  const at = document.activeElement
  if (at instanceof HTMLInputElement && at.dataset.expanded)
    at.dispatchEvent(new KeyboardEvent('keydown', { key: 'Escape', bubbles: true }))
}

/**
 * stay restores the focus after an action, because busy buttons and re-rendered forms lose it. If the request was
 * rejected, stay focuses the invalid field, and if the server has warned, the warnings.
 */
const stay = (at: Element | null) =>
  setTimeout(() => {
    if (!(at instanceof HTMLElement) || ![document.body, at].includes(document.activeElement as HTMLElement)) return // after a fast response, the focus may not have moved
    const wrong = at.closest('form')?.querySelector<HTMLElement>('[aria-invalid=true]')
    const again = at.closest('[role=dialog]')
      ? opener?.isConnected && opener
      : [...document.querySelectorAll(at.tagName)].find((e) => e.textContent === at.textContent)
    const warned = !document.querySelector('[role=dialog]') && changeWarnings.findBox()
    const back = warned || (at.isConnected ? (wrong ?? at) : again) || document.getElementById('content')
    if (back instanceof HTMLElement) back.focus()
    if (!wrong) at.closest('form')?.querySelector('p[role=alert]')?.scrollIntoView({ block: 'nearest' }) // the error of a whole list
    setTimeout(closeDropdown) // the focus opens it
  }, 300) // long enough for a dialog to close

/**
 * useReturn restores the focus when a dialog closes. Mantine does not do this for a dialog that followed another dialog
 * or was mounted open.
 */
const useReturn = (opened = true) =>
  useEffect(() => {
    if (!opened) return
    here()
    return () => void stay(opener)
  }, [opened])

/**
 * useAct runs an action, then refetches the queries named in `changes`. An action with changes is confirmed to the user
 * with the text `said`.
 */
export const useAct = <A, R>(
  act: (argument: A) => Promise<R>,
  changes: readonly string[],
  done?: (result: R, argument: A) => void,
  said: Key | false = changes.length > 0 && 'common.saved',
) => {
  const client = useQueryClient()
  return useMutation({
    mutationFn: act,
    onMutate: () => {
      announce() // an earlier confirmation must not stand beside an error
      changeWarnings.clear()
      return here()
    },
    onError: closeDropdown,
    onSettled: (_, __, ___, at) => void stay(at ?? null),
    onSuccess: async (result, argument) => {
      if (said) announce(said)
      await (changes.includes('everything')
        ? client.invalidateQueries()
        : Promise.all(changes.map((name) => client.invalidateQueries({ queryKey: [name] }))))
      done?.(result, argument)
      changeWarnings.follow()
    },
  })
}

export type Sure = ReturnType<typeof sure>

/**
 * Danger asks the user to confirm an irreversible action. If `word` is set, the user must type it. If the server rejects
 * the action because the object is in use, `force` labels the button that forces it. With `plain`, only the confirmation is red.
 */
export const Danger = ({
  label,
  title,
  text,
  word,
  act,
  changes,
  done,
  subtle,
  plain,
  force,
}: {
  label: string
  title: string
  text: ReactNode
  word?: string
  act: (sure: Sure) => Promise<unknown>
  changes: readonly string[]
  done?: () => void
  subtle?: boolean
  plain?: boolean
  force?: string
}) => {
  const t = useText()
  const [open, setOpen] = useState(false)
  const [typed, setTyped] = useState('')
  const run = useAct<Sure, unknown>(
    act,
    changes,
    () => {
      setOpen(false)
      setTyped('')
      done?.()
    },
    changes.length > 0 && (label === t('common.delete') ? 'common.deleted' : 'notice.done'),
  )
  const again = sure(run.error, Boolean(force))
  return (
    <>
      <Button
        color={plain ? undefined : 'red'}
        variant={subtle ? 'subtle' : plain ? 'default' : 'light'}
        size={subtle ? 'compact-sm' : 'sm'}
        onClick={() => {
          run.reset()
          setOpen(true)
        }}
      >
        {label}
      </Button>
      <Modal opened={open} onClose={() => setOpen(false)} title={title} closeButtonProps={{ 'aria-label': t('common.close') }}>
        <form
          onSubmit={(e) => {
            e.preventDefault()
            run.mutate(again)
          }}
        >
          <Stack>
            <Text component="div">{text}</Text>
            {word && (
              <TextInput
                label={t('common.type_name', { name: word })}
                value={typed}
                onChange={(e) => setTyped(e.currentTarget.value)}
                autoComplete="off"
                data-autofocus
              />
            )}
            <Failure error={run.error} />
            <Group justify="flex-end">
              <Button variant="default" onClick={() => setOpen(false)}>
                {t('common.cancel')}
              </Button>
              <Button color="red" type="submit" loading={run.isPending} disabled={Boolean(word) && typed !== word}>
                {again.force ? force : again.confirm_lockout ? t('common.confirm_lockout') : label}
              </Button>
            </Group>
          </Stack>
        </form>
      </Modal>
    </>
  )
}

/** Dialog shows a creation form in a modal window. A click beside it does not close it, because the input would be lost. */
export const Dialog = ({
  title,
  opened,
  onClose,
  children,
}: {
  title: string
  opened: boolean
  onClose: () => void
  children: ReactNode
}) => {
  const t = useText()
  useReturn(opened)
  useEffect(() => {
    if (opened) changeWarnings.clear()
  }, [opened])
  return (
    <Modal
      opened={opened}
      onClose={onClose}
      title={title}
      size="lg"
      closeOnClickOutside={false}
      closeButtonProps={{ 'aria-label': t('common.close') }}
    >
      <Stack>
        {children}
        <DialogWarnings />
      </Stack>
    </Modal>
  )
}

/** Submit renders a form's error message and its submit button. In a page-long form, they stay in sight once it is edited. */
export const Submit = ({ error, busy, label }: { error: unknown; busy: boolean; label?: string }) => {
  const t = useText()
  const button = useRef<HTMLButtonElement>(null)
  const [edited, setEdited] = useState(false)
  useEffect(() => {
    const note = (e: Event) => button.current?.form?.contains(e.target as Node) && setEdited(true)
    document.addEventListener('input', note)
    return () => document.removeEventListener('input', note)
  }, [])
  return (
    <Stack className="submit" mod={{ edited }}>
      <Failure error={error} />
      <Group justify="flex-end">
        <Button ref={button} type="submit" loading={busy}>
          {label ?? t('common.save')}
        </Button>
      </Group>
    </Stack>
  )
}

export const IconButton = ({ label, onClick, children }: { label: string; onClick: () => void; children: ReactNode }) => (
  <ActionIcon variant="subtle" color="gray" size="lg" aria-label={label} title={label} onClick={onClick}>
    {children}
  </ActionIcon>
)
