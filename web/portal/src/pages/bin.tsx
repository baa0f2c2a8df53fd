import { Badge, Group, Stack } from '@mantine/core'
import { useLocation, useSearch } from 'wouter'
import { call } from '../api/client'
import { AccessPreview, tryCall } from '../parts/access-changes'
import { useAct } from '../parts/act'
import { listBin, type BinEntry, type BinKind } from '../parts/bin'
import { Danger } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { Listing } from '../parts/listing'
import { idOf } from '../parts/mapping'
import { WriteButton } from '../parts/offer'
import { Page, Section, Small } from '../parts/parts'
import { kinds, type Of } from '../parts/references'
import { useRights } from '../parts/session'
import { moment, useText, type Text } from '../text/text'

const homes = {
  application: { of: 'applications', record: '/devportal/v1/applications/{id}' },
  client: { of: 'clients', record: '/admin/v1/clients/{id}' },
  user: { of: 'users', record: '/admin/v1/users/{id}' },
  api: { of: 'apis', record: '/admin/v1/apis/{id}' },
  'key-manager': { of: 'managers', record: '/admin/v1/key-managers/{id}' },
  'identity-provider': { of: 'providers', record: '/admin/v1/identity-providers/{id}' },
} as const satisfies Record<BinKind, { of: Of; record: string }>

const Bin = () => {
  const t = useText()
  const rights = useRights()
  const asked = new URLSearchParams(useSearch()).get('kind')
  const own = (Object.keys(homes) as BinKind[]).filter((kind) => rights[kind === 'key-manager' ? 'admin' : kinds[homes[kind].of].needs])
  const chosen = own.find((kind) => kind === asked)
  return (
    <Page title={t('bin.title')} intro={t('bin.intro')}>
      {chosen || rights.admin ? (
        <Entries kind={chosen} />
      ) : (
        own.map((kind) => (
          <Section key={kind} title={t(kinds[homes[kind].of].title)}>
            <Entries kind={kind} />
          </Section>
        ))
      )}
    </Page>
  )
}
export default Bin

/** secondOf is exact to the second, since that may be all that tells two entries of one record apart. */
const secondOf = (t: Text, seconds: number) =>
  new Date(seconds * 1000).toLocaleString(t.language, { dateStyle: 'medium', timeStyle: 'medium' })

const Name = ({ of: e }: { of: BinEntry }) => {
  const t = useText()
  const details = [e.id !== e.name && e.id, e.owner_name, e.created_at && t('bin.created', { time: secondOf(t, e.created_at) })]
  return (
    <>
      {e.name} {e.earlier && <Badge color="gray">{t('bin.earlier')}</Badge>}
      <Small>{details.filter(Boolean).join(' · ')}</Small>
    </>
  )
}

const Entries = ({ kind }: { kind?: BinKind }) => {
  const t = useText()
  return (
    <Listing
      of={['bin', kind]}
      ask={(page, signal) => listBin(kind, page, signal)}
      search={t('common.search_names')}
      rowKey={(e) => e.entry}
      empty={t('bin.empty')}
      columns={[
        { head: t('common.name'), cell: (e) => <Name of={e} /> },
        { head: t('bin.kind'), cell: (e) => t(`bin.kind.${e.kind}`) },
        { head: t('bin.deleted_at'), cell: (e) => secondOf(t, e.deleted_at) },
        { head: t('bin.deleted_by'), cell: (e) => e.deleted_by },
        { head: t('bin.kept_until'), cell: (e) => (e.expires_at ? moment(t, e.expires_at) : t('bin.until_purged')) },
        { cell: (e) => <Actions entry={e} /> },
      ]}
    />
  )
}

const Actions = ({ entry }: { entry: BinEntry }) => {
  const t = useText()
  const [, go] = useLocation()
  const { of, record } = homes[entry.kind]
  const path = { id: idOf(entry.id) }
  const bin = entry.kind === 'application' ? '/devportal/v1/bin/{id}' : '/admin/v1/bin/{id}'
  const help = t(entry.kind === 'key-manager' ? 'bin.purge_manager_help' : 'bin.purge_help')
  const undelete = useAct(
    async () => {
      await call('post', `${record}/undelete`, { path, query: { entry: entry.entry } })
      go(kinds[of].page(entry.id)) // where it can be checked and enabled
    },
    ['everything'],
    undefined,
    'bin.undeleted',
  )
  return (
    <Stack gap="xs">
      <Group gap="xs" justify="flex-end" wrap="nowrap">
        <WriteButton size="compact-sm" variant="light" {...undelete.button()} aria-label={`${t('bin.undelete')}: ${entry.name}`}>
          {t('bin.undelete')}
        </WriteButton>
        <Danger
          subtle
          label={t('bin.purge')}
          title={entry.name}
          text={
            <>
              {t('bin.which', { time: secondOf(t, entry.deleted_at), name: entry.deleted_by })} {help}
              <AccessPreview of={['purge', entry.entry]} ask={() => tryCall('delete', bin, { path: { id: entry.entry } })} />
            </>
          }
          changes={['bin']}
          act={() => call('delete', bin, { path: { id: entry.entry } })}
        />
      </Group>
      <Failure error={undelete.error} />
    </Stack>
  )
}
