import { Button, Checkbox, Code, Group, SimpleGrid, Stack, Text, TextInput } from '@mantine/core'
import { useState, type ChangeEvent } from 'react'
import { call, save, stamp } from '../api/client'
import { useGet } from '../api/queries'
import { useAct } from '../parts/act'
import { Failure } from '../parts/failure'
import { Listing, type Asked } from '../parts/listing'
import { Page, Small } from '../parts/parts'
import { moment, useText, type Text as Texts } from '../text/text'

const filters = ['actor', 'action', 'kind', 'search'] as const
const times = ['since', 'until'] as const
type Filter = Partial<Record<(typeof filters)[number] | (typeof times)[number], string>>

// instant converts a minute in local time to a timestamp. For the end of a range, `more` includes the whole minute.
const instant = (minute = '', more = 0) => (minute ? new Date(new Date(minute).getTime() + more).toISOString() : '')

/** wanted returns the query for what was typed. A row says "signed in" where the log has the action accept and the kind login. */
const wanted = (t: Texts, typed: Filter): Filter => {
  const all = Object.entries({ ...typed, since: instant(typed.since), until: instant(typed.until, 59_999) })
    .map(([name, text]) => [name, text.trim()])
    .filter(([, text]) => text)
  const others = all.filter(([name, text]) => name === 'actor' || text.toLowerCase() !== t('audit.signed_in').toLowerCase())
  return { ...Object.fromEntries(others), ...(others.length < all.length && { action: 'accept', kind: 'login' }) }
}

/** listFound returns the next page that has rows. The server reads a long log in parts, and one may have no match. */
const listFound = async (
  query: Filter & Asked & { hide_logins?: true },
  signal: AbortSignal,
): Promise<{ items: Row[]; next_cursor?: string }> => {
  const page = await call('get', '/admin/v1/audit', { query, signal })
  return page.items.length || !page.next_cursor ? page : listFound({ ...query, cursor: page.next_cursor }, signal)
}

const Audit = () => {
  const t = useText()
  const [typed, setTyped] = useState<Filter>({})
  const [asked, setAsked] = useState<Filter>({})
  const [hideLogins, setHideLogins] = useState(false)
  const query = new URLSearchParams({ ...asked, ...(hideLogins && { hide_logins: 'true' }) }).toString()
  const download = useAct(() => save(`/admin/v1/audit/export${query && `?${query}`}`, `keyraft-audit-${stamp()}.ndjson`), [])
  // A filter takes any text, since the log outlives its records. The latest rows suggest some.
  const latest = useGet(['audit', 'choices'], '/admin/v1/audit', { query: { limit: 200 } }).data?.items ?? []
  const field = (name: keyof Filter) => ({
    label: t(`audit.${name}`),
    value: typed[name] ?? '',
    onChange: (e: ChangeEvent<HTMLInputElement>) => setTyped({ ...typed, [name]: e.currentTarget.value }),
  })
  return (
    <Page
      title={t('audit.title')}
      intro={t('audit.intro')}
      actions={
        <Button variant="default" {...download.button()}>
          {t(query ? 'audit.export_found' : 'audit.export')}
        </Button>
      }
    >
      <Failure error={download.error} />
      <form
        role="search"
        onSubmit={(e) => {
          e.preventDefault()
          setAsked(wanted(t, typed))
        }}
      >
        <Stack>
          <SimpleGrid cols={{ base: 1, xs: 2, md: 3 }}>
            {times.map((name) => (
              <TextInput key={name} type="datetime-local" max="9999-12-31T23:59" {...field(name)} />
            ))}
            {filters.map((name) => (
              <TextInput key={name} list={`audit-${name}`} {...field(name)} />
            ))}
          </SimpleGrid>
          {filters.map((name) => (
            <datalist key={name} id={`audit-${name}`}>
              {[...new Set(latest.flatMap((r) => wordsOf(t, r)[name]))]
                .sort()
                .map((value) => value && <option key={value} value={value} />)}
            </datalist>
          ))}
          <Group>
            <Button type="submit" variant="light">
              {t('common.search')}
            </Button>
            <Checkbox label={t('audit.hide_logins')} checked={hideLogins} onChange={(e) => setHideLogins(e.currentTarget.checked)} />
          </Group>
        </Stack>
      </form>
      <Listing
        of={['audit', asked, hideLogins]}
        ask={({ cursor }, signal) => listFound({ ...asked, ...(hideLogins && { hide_logins: true }), cursor }, signal)}
        rowKey={(r) => String(r.seq)}
        empty={t('audit.empty')}
        columns={[
          { head: t('audit.time'), cell: (r) => moment(t, r.time) },
          {
            head: t('audit.actor'),
            cell: (r) => (
              <>
                {r.actor}
                {r.actor_name && ` (${r.actor_name})`}
                <Small>{[r.address, r.client && t('audit.through', { client: r.client })].filter(Boolean).join(', ')}</Small>
              </>
            ),
          },
          {
            head: t('audit.what'),
            cell: (r) => (
              <>
                <What row={r} />
                {r.message && <Small>{r.message}</Small>}
              </>
            ),
          },
        ]}
      />
    </Page>
  )
}
export default Audit

type Row = Awaited<ReturnType<typeof read>>['items'][number]
const read = () => call('get', '/admin/v1/audit')

/** namesOf returns the names that stand beside a row's target, since many targets are random IDs. The filter finds them. */
const namesOf = (row: Row) =>
  [...new Set([row.target_name, row.user ?? row.about?.application_name ?? row.about?.client_id])].filter(
    (name) => name && name !== row.target,
  )

const isSignIn = (row: Row) => row.action === 'accept' && row.kind === 'login'

const wordsOf = (t: Texts, row: Row) => ({
  actor: [row.actor, row.actor_name],
  action: [isSignIn(row) ? t('audit.signed_in') : row.action],
  kind: [row.kind],
  search: [row.target, ...namesOf(row)],
})

/** What summarises an audit row in one line, and shows the changed fields on request. */
const What = ({ row }: { row: Row }) => {
  const t = useText()
  const known = namesOf(row).join(', ')
  const what = isSignIn(row) ? [t('audit.signed_in')] : [row.action, row.kind, row.target, known && `(${known})`]
  const line = [...what, row.count && `× ${row.count}`].filter(Boolean).join(' ')
  const names = [...new Set([...Object.keys(row.before ?? {}), ...Object.keys(row.after ?? {})])]
  if (!names.length) return line
  const show = (v: unknown) => (v === undefined ? '–' : typeof v === 'string' ? v : JSON.stringify(v))
  return (
    <details>
      <summary>{line}</summary>
      {names.map((name) => (
        <Text key={name} size="xs">
          {name}:{' '}
          {row.before && (
            <>
              <Code>{show(row.before[name])}</Code> →{' '}
            </>
          )}
          <Code>{show(row.after?.[name])}</Code>
        </Text>
      ))}
    </details>
  )
}
