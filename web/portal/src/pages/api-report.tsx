import { Button, Group, Stack, Text, TextInput } from '@mantine/core'
import { useMemo, useState } from 'react'
import { save } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Failure } from '../parts/failure'
import { Grant } from '../parts/grant'
import { Lens } from '../parts/icons'
import { Rows, type Column } from '../parts/listing'
import { builtIn } from '../parts/mapping'
import { Empty, Loading, Section, Small } from '../parts/parts'
import { Ref } from '../parts/record'
import { managerName } from '../parts/references'
import { count, moment, useText, type Text as Texts } from '../text/text'

type Row = components['schemas']['AccessReportRow']

const pageSize = 50

const nameOf = (t: Texts, r: Row) => r.name ?? r.client_id ?? t(`report.kind.${r.kind}`)

const Caller = ({ of: r }: { of: Row }) => {
  const t = useText()
  const id = r.application ?? (r.key_manager === builtIn ? r.client_id : undefined)
  const details = [
    (r.name ?? r.client_id) && t(`report.kind.${r.kind}`),
    r.client_id ?? r.api_key,
    r.started_by && t('report.started_by', { name: r.started_by }),
    r.key_manager && r.key_manager !== builtIn && managerName(t, r.key_manager),
    r.key_type && t(`apps.type.${r.key_type}`),
  ]
  return (
    <>
      {id ? <Ref of={r.application ? 'applications' : 'clients'} value={id} name={nameOf(t, r)} /> : nameOf(t, r)}
      <Small>{details.filter(Boolean).join(' · ')}</Small>
    </>
  )
}

/** lastUse writes the time no more exactly than it is known. Gateways count days and months in UTC. */
const lastUse = (t: Texts, { last_used_at: at = 0, last_used_within: within }: Row) => {
  if (within === 'never' || within === 'unknown') return t(`report.used.${within}`)
  if (within === 'hour') return moment(t, at)
  const day = within === 'day' ? 'numeric' : undefined
  return new Date(at * 1000).toLocaleDateString(t.language, { year: 'numeric', month: 'short', day, timeZone: 'UTC' })
}

const columnsOf = (t: Texts): Column<Row>[] => [
  { head: t('report.caller'), cell: (r) => <Caller of={r} /> },
  { head: t('apps.owner'), cell: (r) => r.owner ?? '–' },
  {
    head: t('apis.scopes'),
    cell: (r) => (
      <>
        {r.scopes.join(', ') || '–'}
        {r.user_scopes.length > 0 && <Small>{t('report.user_scopes', { names: r.user_scopes.join(', ') })}</Small>}
      </>
    ),
  },
  { head: t('plans.plan'), cell: (r) => r.plan ?? '–' },
  { head: t('report.granted_by'), cell: (r) => <Grant of={r} /> },
  { head: t('usage.last'), cell: (r) => lastUse(t, r) },
]

/** wordsOf returns the text in which the search looks for a row. */
const wordsOf = (t: Texts, r: Row) =>
  [r.name, r.application, r.owner, r.client_id, r.api_key, r.key_manager, r.key_type, r.plan, ...r.scopes, ...r.user_scopes]
    .concat(t(`report.kind.${r.kind}`), r.approved_by ?? t(`report.by.${r.granted_by}`))
    .concat(r.last_used_at ? [] : lastUse(t, r))
    .join('\n')
    .toLowerCase()

/** Callers shows one page of the report, which arrives whole. */
const Callers = ({ all }: { all: Row[] }) => {
  const t = useText()
  const [{ typed, first }, show] = useState({ typed: '', first: 0 })
  const rows = useMemo(() => all.map((r, i) => ({ ...r, key: String(i), words: wordsOf(t, r) })), [all, t])
  const found = rows.filter((r) => r.words.includes(typed.trim().toLowerCase()))
  const from = first < found.length ? first : 0
  const to = Math.min(from + pageSize, found.length)
  return (
    <Stack>
      <TextInput
        type="search"
        aria-label={t('report.search')}
        placeholder={t('report.search')}
        leftSection={<Lens />}
        maw={420}
        value={typed}
        onChange={(e) => show({ typed: e.currentTarget.value, first: 0 })}
      />
      {found.length > 0 && <Rows<(typeof rows)[number]> rows={found.slice(from, to)} rowKey={(r) => r.key} columns={columnsOf(t)} />}
      <Group justify="space-between">
        <Text role="status" size="sm" c="dimmed">
          {found.length > 0
            ? t('report.range', { from: count(t, from + 1), to: count(t, to), all: count(t, found.length) })
            : t('common.none_found', { text: typed })}
        </Text>
        {found.length > pageSize && (
          <Group gap="xs">
            <Button size="xs" variant="default" disabled={from === 0} onClick={() => show({ typed, first: from - pageSize })}>
              {t('report.previous')}
            </Button>
            <Button size="xs" variant="default" disabled={to === found.length} onClick={() => show({ typed, first: to })}>
              {t('report.next')}
            </Button>
          </Group>
        )}
      </Group>
    </Stack>
  )
}

/** AccessReport lists who may call an API, and who has granted that. */
export const AccessReport = ({ id, name }: { id: string; name: string }) => {
  const t = useText()
  const report = useGet(['subscriptions', 'report', id], '/admin/v1/apis/{id}/access', { path: { id } }, { staleTime: 0 })
  const download = useAct(() => save(`/admin/v1/apis/${encodeURIComponent(id)}/access?format=csv`, `${name}-access.csv`), [])
  return (
    <Section
      title={t('report.title')}
      intro={t('report.intro')}
      actions={
        <Button size="xs" variant="light" {...download.button()}>
          {t('report.download')}
        </Button>
      }
    >
      <Failure error={report.error ?? download.error} />
      {report.isPending && <Loading />}
      {report.data && (report.data.items.length > 0 ? <Callers all={report.data.items} /> : <Empty>{t('report.empty')}</Empty>)}
    </Section>
  )
}
