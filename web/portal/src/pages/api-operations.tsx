import { Button, Checkbox, CloseButton, Group, NativeSelect, Stack, Text, TextInput } from '@mantine/core'
import { useState } from 'react'
import type { components } from '../api/schema'
import { alternativesOf } from '../parts/catalogue'
import { methods, useForm } from '../parts/form'
import { MissingNames, replaceWord } from '../parts/missing'
import { wholeOf, words } from '../parts/parse'
import { Section } from '../parts/parts'
import { Picker } from '../parts/picker'
import { useText } from '../text/text'

export type API = components['schemas']['API']

const mostShown = 50 // operations in the form

/** setsOf reads scopes such as "read + write admin", where + joins those that a token needs together. */
const setsOf = (text: string) => (text.match(/\S+(\s+\+\s+\S+)*/g) ?? []).map((set) => words(set).filter((_, i) => i % 2 === 0))

const ruleOf = (r: { scopes: string; public: boolean; closed: boolean }) => {
  const sets = r.public || r.closed ? [] : setsOf(r.scopes)
  return sets.some((set) => set.length > 1)
    ? { scope_sets: sets }
    : { scopes: sets.flat(), public: r.public || undefined, closed: r.closed || undefined }
}

type Rate = components['schemas']['PlanRate']
const ratePeriods = ['second', 'minute', 'hour'] as const

const rateOf = (rate?: Rate) => ({ limit: String(rate?.limit ?? ''), per: rate?.per ?? 'minute' })
const rateBody = (r: ReturnType<typeof rateOf> & { public: boolean }) =>
  r.public && r.limit ? { limit: wholeOf('operations', r.limit)!, per: r.per } : undefined

export const rowOf = (r: NonNullable<API['operations']>[number]) => ({
  method: r.method || '*',
  path: r.path ?? '',
  scopes: alternativesOf(r).join(' '),
  public: r.public ?? false,
  closed: r.closed ?? false,
  users_only: r.users_only ?? false,
  websocket: r.websocket ?? false,
  without_slash: r.without_slash ?? false,
  beyond_budget: r.beyond_budget ?? false,
  ...rateOf(r.rate_per_address),
})

type Row = ReturnType<typeof rowOf>

export const operationOf = (r: Row) => ({
  method: r.method === '*' ? undefined : r.method,
  path: r.path,
  ...ruleOf(r),
  users_only: (r.users_only && !r.public && !r.closed) || undefined,
  rate_per_address: rateBody(r),
  websocket: (r.public && r.websocket) || undefined,
  without_slash: (r.path === '/' && r.without_slash) || undefined,
  beyond_budget: r.beyond_budget || undefined,
})

type OperationProps<T extends object> = { name: string; form: ReturnType<typeof useForm<T>>; hasPlans: boolean }

/** OperationFields edits the operations of the API `name`. A long list gets a search. */
export const OperationFields = <T extends { operations: Row[] }>({ name, form, hasPlans }: OperationProps<T>) => {
  const t = useText()
  const v = form.values
  const set = (rows: Row[]) => form.set('operations', rows)
  const operation = (i: number, change: Partial<Row>) => set(v.operations.with(i, { ...v.operations[i], ...change }))
  const box = (i: number, name: 'public' | 'closed' | 'users_only' | 'beyond_budget' | 'without_slash' | 'websocket', also = {}) => ({
    label: t(`apis.${name}`),
    checked: v.operations[i][name],
    onChange: () => operation(i, { [name]: !v.operations[i][name], ...also }),
    pb: 8,
  })
  const [search, setSearch] = useState('')
  const [edited, setEdited] = useState<number>() // it stays visible while its path changes
  const rows = v.operations.map((r, i) => ({ r, i }))
  const found = rows.filter(({ r }) => r.path.toLowerCase().includes(search.toLowerCase())).slice(0, mostShown)
  const shown = rows.filter((row) => row.i === edited || found.includes(row))
  const scopes = [...new Set(shown.flatMap(({ r }) => (r.public || r.closed ? [] : setsOf(r.scopes).flat())))]
  const [added, setAdded] = useState<number>() // the operation that gets the focus
  const add = () => {
    setAdded(v.operations.length)
    setEdited(v.operations.length)
    set([...v.operations, rowOf({ method: 'GET', path: v.operations.length ? '' : '/*' })])
  }
  const replaceScope = (name: string, by: string) => {
    form.setProblem(undefined)
    set(v.operations.map((r) => ({ ...r, scopes: replaceWord(r.scopes, name, by) })))
  }
  return (
    <Section title={t('apis.operations')} intro={t('apis.operations_help')}>
      <Stack>
        {(search || rows.length > mostShown) && (
          <TextInput
            type="search"
            label={t('apis.find')}
            description={t('apis.shown', { shown: shown.length, count: rows.length })}
            value={search}
            onChange={(e) => setSearch(e.currentTarget.value)}
          />
        )}
        {shown.map(({ r, i }) => (
          <Group key={i} onFocus={() => setEdited(i)} align="flex-end" wrap="wrap">
            <NativeSelect
              label={t('apis.method')}
              data={[...new Set(['*', ...methods, r.method])]}
              value={r.method}
              onChange={(e) => operation(i, { method: e.currentTarget.value })}
            />
            <TextInput
              label={t('apis.path')}
              placeholder="/{id}"
              required
              autoFocus={i === added && i > 0}
              value={r.path}
              onChange={(e) => operation(i, { path: e.currentTarget.value })}
              style={{ flex: 1, minWidth: 160 }}
            />
            <Picker
              of="scopes"
              several
              label={t('apis.scopes')}
              placeholder="orders:read"
              autoFocus={i === added && i === 0}
              disabled={r.public || r.closed}
              value={r.public || r.closed ? '' : r.scopes}
              onChange={(scopes) => operation(i, { scopes })}
              style={{ flex: 1, minWidth: 160 }}
            />
            <Checkbox {...box(i, 'public', { closed: false })} />
            <Checkbox {...box(i, 'closed', { public: false })} />
            <Checkbox {...box(i, 'users_only')} disabled={r.public || r.closed} checked={r.users_only && !r.public && !r.closed} />
            {(r.beyond_budget || (hasPlans && r.method !== 'GET' && !r.closed)) && <Checkbox {...box(i, 'beyond_budget')} />}
            {r.path === '/' && <Checkbox {...box(i, 'without_slash')} />}
            {r.public && (
              <>
                <Checkbox {...box(i, 'websocket')} />
                <TextInput
                  label={t('apis.rate')}
                  inputMode="numeric"
                  w={170}
                  value={r.limit}
                  onChange={(e) => operation(i, { limit: e.currentTarget.value })}
                />
                <NativeSelect
                  aria-label={t('apis.rate_period')}
                  data={ratePeriods.map((per) => ({ value: per, label: t(`apis.rate_per.${per}`) }))}
                  value={r.per}
                  onChange={(e) => operation(i, { per: e.currentTarget.value as Rate['per'] })}
                />
              </>
            )}
            <CloseButton
              size="lg"
              aria-label={`${t('common.delete')}: ${r.method} ${r.path}`}
              onClick={() => set(v.operations.toSpliced(i, 1))}
            />
          </Group>
        ))}
        <MissingNames of="scopes" api={name} names={scopes} replace={replaceScope} />
        {form.errorOf('operations') && (
          <Text c="red" size="sm" role="alert">
            {form.errorOf('operations')}
          </Text>
        )}
        <Group>
          <Button variant="default" onClick={add}>
            {t('apis.add')}
          </Button>
        </Group>
      </Stack>
    </Section>
  )
}
