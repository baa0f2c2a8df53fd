import { Combobox, Loader, TextInput, useCombobox, VisuallyHidden } from '@mantine/core'
import { useDebouncedValue, useHotkeys } from '@mantine/hooks'
import { useQueries } from '@tanstack/react-query'
import { useRef, useState, type KeyboardEvent } from 'react'
import { useLocation } from 'wouter'
import { call } from './api/client'
import { pages } from './menu'
import { Failure } from './parts/failure'
import { Lens } from './parts/icons'
import { ChoiceLine } from './parts/picker'
import { kinds, type Of } from './parts/references'
import { linkTo, useRights, type Right } from './parts/session'
import { isRequestID } from './parts/usage'
import type { Key } from './text/en'
import { useText, type Text as Texts } from './text/text'

type Match = { to: string; name: string; detail?: string }
type Source = {
  id: string
  label: Key
  needs: Right
  all: (text: string) => string
  find: (text: string, signal: AbortSignal, t: Texts) => Promise<Match[]>
}

const mostShown = 5 // of each kind

const ofKind = (of: Of): Source => {
  const { title, needs, list, page, find } = kinds[of]
  return {
    id: of,
    label: title,
    needs,
    all: (search) => `${list}?${new URLSearchParams({ search })}`,
    find: async (text, signal, t) =>
      (await find(text, mostShown + 1, signal, t)).map(({ value, name, detail }) => ({ to: page(value), name, detail })),
  }
}

const refusalsOf = (request_id: string) => `/refusals?${new URLSearchParams({ request_id })}`

/** refusals finds the refusal that a caller's request ID belongs to. */
const refusals: Source = {
  id: 'refusals',
  label: 'refusals.title',
  needs: 'admin',
  all: refusalsOf,
  find: async (request_id, signal) => {
    if (!isRequestID(request_id)) return []
    const { items } = await call('get', '/admin/v1/refusals', { query: { request_id, limit: 1, consistency: 'stale' }, signal })
    return items.map((r) => ({ to: refusalsOf(request_id), name: request_id, detail: r.cause }))
  },
}

const sources = [
  ...(
    ['apis', 'catalogue', 'applications', 'clients', 'users', 'managers', 'scopes', 'roles', 'groups', 'gateways', 'tenants'] as const
  ).map(ofKind),
  refusals,
]

/** useMatches searches the portal's pages, and every kind of record that the user may list. */
const useMatches = (text: string) => {
  const t = useText()
  const rights = useRights()
  const [rested] = useDebouncedValue(text, 200)
  const allowed = sources.filter(({ id, needs }) => rights[needs] && !(id === 'catalogue' && rights.apis))
  const found = useQueries({
    queries: allowed.map(({ id, find }) => ({
      queryKey: ['search', id, text],
      enabled: text !== '' && text === rested,
      gcTime: 0,
      queryFn: ({ signal }: { signal: AbortSignal }) => find(text, signal, t),
    })),
  })
  const records = allowed.map(({ all, label }, i) => {
    const matches = found[i].data ?? []
    const more = { to: all(text), name: t('search.all') }
    return { label, matches: matches.length > mostShown ? [...matches.slice(0, mostShown), more] : matches }
  })
  const named = pages.filter((p) => rights[p.needs] && t(p.label).toLowerCase().includes(text.toLowerCase()))
  const groups: { label: Key; matches: Match[] }[] = [
    { label: 'search.pages', matches: named.slice(0, mostShown).map((p) => ({ to: linkTo(p.path), name: t(p.label) })) },
    ...records,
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
            ref={input}
            role="combobox"
            aria-label={t('search.label')}
            placeholder={t('search.hint')}
            aria-keyshortcuts="Control+K Meta+K"
            leftSection={pending ? <Loader size={16} /> : <Lens />}
            spellCheck={false}
            maxLength={100}
            value={typed}
            onChange={(e) => type(e.currentTarget.value)}
            onKeyDown={openFirst}
            onFocus={() => type(typed)}
            onBlur={() => store.closeDropdown()}
          />
        </Combobox.Target>
        <Combobox.Dropdown>
          <Combobox.Options aria-label={t('search.matches')} mah="75vh" style={{ overflowY: 'auto' }}>
            {groups.map(({ label, matches }) => (
              <Combobox.Group key={label} label={t(label)}>
                {matches.map(({ to, name, detail }) => (
                  <Combobox.Option key={to} value={to}>
                    <ChoiceLine name={name} detail={detail} />
                  </Combobox.Option>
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
