import { Button } from '@mantine/core'
import { call, save } from '../api/client'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Failure } from '../parts/failure'
import { Grant } from '../parts/grant'
import { lastUse } from '../parts/last-use'
import { Listing, type Column } from '../parts/listing'
import { builtIn } from '../parts/mapping'
import { Section, Small } from '../parts/parts'
import { Ref } from '../parts/record'
import { managerName } from '../parts/references'
import { SelfRegistered } from '../parts/self-registered'
import { useText, type Text as Texts } from '../text/text'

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
      <SelfRegistered of={r} />
      <Small>{details.filter(Boolean).join(' · ')}</Small>
    </>
  )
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

const keyOf = (r: Row) => JSON.stringify([r.kind, r.application, r.key_manager, r.client_id, r.api_key, r.key_type, r.granted_by])

/** AccessReport lists who may call an API, and who has granted that. */
export const AccessReport = ({ id, name }: { id: string; name: string }) => {
  const t = useText()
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
      <Failure error={download.error} />
      <Listing<Row>
        of={['subscriptions', 'report', id]}
        ask={(page, signal) => call('get', '/admin/v1/apis/{id}/access', { path: { id }, query: { ...page, limit: pageSize }, signal })}
        search={t('report.search')}
        rowKey={keyOf}
        empty={t('report.empty')}
        columns={columnsOf(t)}
      />
    </Section>
  )
}
