import { Combobox, Loader, Text, TextInput, useCombobox, VisuallyHidden } from '@mantine/core'
import { useDebouncedValue, useHotkeys } from '@mantine/hooks'
import { useQueries } from '@tanstack/react-query'
import { useRef, useState, type KeyboardEvent } from 'react'
import { useLocation } from 'wouter'
import { call, collect, segmentOf } from './api/client'
import { pages } from './menu'
import { entryPage } from './parts/catalogue'
import { Lens } from './parts/icons'
import { idOf } from './parts/mapping'
import { Failure } from './parts/parts'
import { linkTo, useRights, type Right } from './parts/session'
import type { Key } from './text/en'
import { useText } from './text/text'

type Match = { to: string; name: string; detail?: string }
type Request = { query: { search: string; limit: number; cursor?: string }; signal: AbortSignal }

const mostShown = 5 // of each kind

const finder = <T,>(ask: (request: Request) => Promise<{ items: T[]; next_cursor?: string }>, describe: (item: T) => Match) =>
  async (search: string, signal: AbortSignal) => {
    const limit = mostShown + 1
    return (await collect((cursor) => ask({ query: { search, limit, cursor }, signal }), limit)).map(describe)
  }

const kinds: { list: string; label: Key; needs: Right; find: ReturnType<typeof finder> }[] = [
  { list: 'apis', label: 'apis.title', needs: 'apis', find: finder(
    (request) => call('get', '/admin/v1/apis', request),
    (a) => ({ to: `/apis/${idOf(a.name)}`, name: a.name, detail: a.address ?? a.context }),
  ) },
  { list: 'catalogue', label: 'apis.title', needs: 'developer', find: finder(
    (request) => call('get', '/devportal/v1/apis', request),
    (a) => ({ to: entryPage(a.name), name: a.name, detail: a.address ?? a.context }),
  ) },
  { list: 'applications', label: 'apps.title', needs: 'developer', find: finder(
    (request) => call('get', '/devportal/v1/applications', request),
    (a) => ({ to: `/applications/${encodeURIComponent(a.id)}`, name: a.name, detail: a.owner_name }),
  ) },
  { list: 'clients', label: 'clients.title', needs: 'admin', find: finder(
    (request) => call('get', '/admin/v1/clients', request),
    (c) => ({ to: `/clients/${segmentOf(c.client_id)}`, name: c.client_name || c.client_id, detail: c.client_name && c.client_id }),
  ) },
  { list: 'users', label: 'users.title', needs: 'admin', find: finder(
    ({ query, signal }) => call('get', '/admin/v1/users', { query: { ...query, order: 'name' }, signal }),
    (u) => ({ to: `/users/${encodeURIComponent(u.id)}`, name: u.username, detail: u.email ?? u.name }),
  ) },
]

/** useMatches searches the portal's pages, and every kind of record that the user may list. */
const useMatches = (text: string) => {
  const t = useText()
  const rights = useRights()
  const [rested] = useDebouncedValue(text, 200)
  const allowed = kinds.filter((kind) => rights[kind.needs] && !(kind.list === 'catalogue' && rights.apis))
  const found = useQueries({
    queries: allowed.map(({ list, find }) => ({
      queryKey: ['search', list, text], enabled: text !== '' && text === rested, gcTime: 0,
      queryFn: ({ signal }: { signal: AbortSignal }) => find(text, signal),
    })),
  })
  const records = allowed.map(({ list, label }, i) => {
    const matches = found[i].data ?? []
    const all = { to: `/${list}?${new URLSearchParams({ search: text })}`, name: t('search.all') }
    return { label, matches: matches.length > mostShown ? [...matches.slice(0, mostShown), all] : matches }
  })
  const named = pages.filter((p) => rights[p.needs] && t(p.label).toLowerCase().includes(text.toLowerCase()))
  const groups: { label: Key; matches: Match[] }[] = [
    { label: 'search.pages', matches: named.slice(0, mostShown).map((p) => ({ to: linkTo(p.path), name: t(p.label) })) }, ...records,
  ]
  return {
    groups: groups.filter((group) => group.matches.length > 0),
    pending: text !== '' && found.some((query) => query.isPending),
    error: found.find((query) => query.error)?.error,
  }
}

/** Search is the field in the header. Ctrl+K focuses it, and Enter opens the chosen match, or else the first. */
export const Search = () => {
  const t = useText()
  const [, go] = useLocation()
  const input = useRef<HTMLInputElement>(null)
  const store = useCombobox()
  const [typed, setTyped] = useState('')
  const text = typed.trim()
  const { groups, pending, error } = useMatches(text)
  useHotkeys([['mod+K', () => input.current?.focus()]], [])
  const type = (value: string) => {
    setTyped(value)
    store.resetSelectedOption()
    if (value.trim()) store.openDropdown()
    else store.closeDropdown()
  }
  const open = (to: string) => {
    type('')
    go(to)
  }
  const openFirst = (e: KeyboardEvent) => {
    const isUnchosen = text !== '' && store.getSelectedOptionIndex() < 0
    if (e.key === 'Enter' && isUnchosen && groups.length > 0) open(groups[0].matches[0].to)
  }
  const isEmpty = !groups.length && !error
  const status = isEmpty && (pending ? t('common.looking') : t('common.none_found', { text }))
  return (
    <div className="search">
      <Combobox store={store} onOptionSubmit={open} withinPortal={false} keepMounted={false} width="min(30rem, 96vw)" shadow="md">
        <Combobox.Target withExpandedAttribute>
          <TextInput
            ref={input} role="combobox" aria-label={t('search.label')} placeholder={t('search.hint')} aria-keyshortcuts="Control+K Meta+K"
            leftSection={pending ? <Loader size={16} /> : <Lens />} spellCheck={false} maxLength={100} value={typed}
            onChange={(e) => type(e.currentTarget.value)} onKeyDown={openFirst}
            onFocus={() => type(typed)} onBlur={() => store.closeDropdown()}
          />
        </Combobox.Target>
        <Combobox.Dropdown>
          <Combobox.Options aria-label={t('search.matches')} mah="75vh" style={{ overflowY: 'auto' }}>
            {groups.map(({ label, matches }) => (
              <Combobox.Group key={label} label={t(label)}>
                {matches.map(({ to, name, detail }) => (
                  <Combobox.Option key={to} value={to}><Text size="sm" truncate>{name} <small>{detail}</small></Text></Combobox.Option>
                ))}
              </Combobox.Group>
            ))}
          </Combobox.Options>
          {status && <Combobox.Empty aria-hidden>{status}</Combobox.Empty>}
          <Failure error={error} />
        </Combobox.Dropdown>
      </Combobox>
      <VisuallyHidden aria-live="polite">{status}</VisuallyHidden>
    </div>
  )
}
