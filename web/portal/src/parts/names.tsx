import { Select, TagsInput, type SelectProps, type TagsInputProps } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { call } from '../api/client'
import { useText } from '../text/text'
import { MissingNames } from './missing'

type List = 'roles' | 'groups' | 'scopes' | 'key-managers'

/** NamesInput edits a list of names, with suggestions from a server-side search. A missing role or scope can be created in place. */
export const NamesInput = ({ of, ...rest }: TagsInputProps & { of: List }) => {
  const [typed, setTyped] = useState('')
  const [search] = useDebouncedValue(typed.trim(), 200)
  const found = useQuery({
    queryKey: [of, 'names', search], placeholderData: keepPreviousData,
    queryFn: async ({ signal }) => (await call('get', `/admin/v1/${of}`, { query: { limit: 50, search: search || undefined }, signal })).items.map((x) => x.name),
  })
  const input = <TagsInput data={found.data ?? []} searchValue={typed} onSearchChange={setTyped} {...rest} />
  if (of !== 'roles' && of !== 'scopes') return input
  const names = rest.value ?? []
  return <div>{input}<MissingNames of={of} names={names} replace={(name, by) => rest.onChange?.([...new Set(names.map((n) => (n === name ? by : n)))])} /></div>
}

type Choice = { value: string; label: string }

/** UserSelect selects a user ID through a server-side search. `now` is the currently assigned user. */
export const UserSelect = ({ now, ...rest }: SelectProps & { now?: Choice }) => {
  const t = useText()
  const [typed, setTyped] = useState('')
  const [rested] = useDebouncedValue(typed.trim(), 200)
  const search = rested === now?.label ? '' : rested
  const found = useQuery({
    queryKey: ['users', 'names', search], placeholderData: keepPreviousData,
    queryFn: async ({ signal }) => (await call('get', '/admin/v1/users', { query: { order: 'name', limit: 50, search: search || undefined }, signal })).items.map((u) => ({ value: u.id, label: u.username })),
  })
  const users = found.data ?? []
  const data = search || !now ? users : [now, ...users.filter((u) => u.value !== now.value)]
  return <Select searchable allowDeselect={false} data={data} filter={({ options }) => options} nothingFoundMessage={t('common.none_found', { text: typed })} onSearchChange={setTyped} onFocus={(e) => e.currentTarget.select()} {...rest} />
}
