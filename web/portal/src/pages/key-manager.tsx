import { Alert, Badge, Button, Group, Stack, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useContext, useState } from 'react'
import { call, root, versionOf } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { AccessPreview, tryCall } from '../parts/access-changes'
import { useAct } from '../parts/act'
import { Check } from '../parts/check'
import { Danger, Once } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { Rows } from '../parts/listing'
import { builtIn, idOf } from '../parts/mapping'
import { ReadOnly, WriteButton } from '../parts/offer'
import { Loading, Section, State, type Back } from '../parts/parts'
import { Delete, isLoaded, RecordPage, refs, RevokeThese, settingsTab, Toggle, Unloaded } from '../parts/record'
import { managerName } from '../parts/references'
import { SessionContext } from '../parts/session'
import { Signals } from '../parts/signals'
import { Uses } from '../parts/uses'
import { useWork } from '../parts/work'
import { useText } from '../text/text'
import { ManagerCheck } from './key-manager-check'
import { ManagerForm, type Part } from './key-manager-form'
import { offers } from './key-manager-values'

const lists = ['managers'] as const
export const back: Back = { to: '/key-managers', label: 'managers.title' }
export const useConnectors = () =>
  useQuery({ queryKey: ['connectors'], queryFn: ({ signal }) => call('get', '/admin/v1/connectors', { signal }), staleTime: Infinity })

export const OneManager = ({ id }: { id: string }) => {
  const t = useText()
  const { cluster, tenant } = useContext(SessionContext)
  const path = { id }
  const connectors = useConnectors()
  const [isNew] = useState(Boolean((history.state as { isNew?: boolean } | null)?.isNew))
  const manager = useGet(['managers', id], '/admin/v1/key-managers/{id}', { path })
  if (!isLoaded(manager)) return <Unloaded query={manager} title={id} back={back} />
  if (connectors.isPending) return <Loading />
  const m = manager.data
  const title = managerName(t, m.name, m.display_name)
  const connector = connectors.data?.find((c) => c.type === m.type)
  const external = m.type !== builtIn
  const mayChange = !m.global || (cluster && tenant === 'default')
  const everywhere = m.global && t('managers.delete_global')
  const uses = <Uses of={['managers', id]} ask={(signal) => call('get', '/admin/v1/key-managers/{id}/usage', { path, signal })} />
  const form = (part: Part) => (
    <ReadOnly when={!mayChange}>
      <ManagerForm part={part} now={m} connector={connector} />
    </ReadOnly>
  )
  const offered = offers
    .filter((offer) => m[offer])
    .map((offer) => t(`managers.${offer}`))
    .join(', ')
  const { kind = 'public', roles } = m.permissions ?? {}
  return (
    <RecordPage
      title={title}
      intro={m.description}
      back={back}
      state={
        <>
          <State on={m.enabled} />
          {m.global && <Badge>{t('managers.global')}</Badge>}
        </>
      }
      actions={
        <>
          <RevokeThese of={{ all: '', key_manager: m.name }} />
          {mayChange && (
            <Toggle
              enabled={m.enabled}
              title={title}
              changes={lists}
              text={
                <>
                  {t('managers.enabled_help')} {everywhere}
                  {uses}
                  <AccessPreview
                    of={['disable manager', m.name]}
                    ask={() =>
                      tryCall('patch', '/admin/v1/key-managers/{id}', { path, query: { confirm_lockout: true }, body: { enabled: false } })
                    }
                  />
                </>
              }
              set={(enabled, query) => call('patch', '/admin/v1/key-managers/{id}', { path, query, body: { enabled } })}
            />
          )}
          {external && mayChange && (
            <Delete
              toBin
              back={back}
              title={title}
              word={m.name}
              force={t('managers.delete_used')}
              text={
                <>
                  {t('managers.delete_help')} {everywhere}
                  {uses}
                  <AccessPreview
                    of={['delete manager', m.name]}
                    ask={() => tryCall('delete', '/admin/v1/key-managers/{id}', { path, query: { force: true } })}
                  />
                </>
              }
              changes={lists}
              act={({ force }) => call('delete', '/admin/v1/key-managers/{id}', { path, match: versionOf(m), query: { force } })}
            />
          )}
        </>
      }
      notices={
        <>
          <Failure error={connectors.error} />
          {!mayChange && <Shared name={m.name} />}
        </>
      }
      facts={[
        [t('common.name'), external && m.name],
        [t('managers.type'), external ? t.connector(connector?.display_name) : t('managers.own_product')],
        [t('issuers.issuer'), m.issuer],
        [t('managers.use'), external && t(`managers.use.${m.token_type ?? 'direct'}`)],
        [t('managers.developers'), offered],
        [t('clients.grants'), m.grant_types?.map((g) => g.split(':').pop()).join(', ') || t('managers.all_grants')],
        [
          t('managers.permissions'),
          <>
            {t(`managers.permission.${kind}`)}
            {kind !== 'public' && <>: {refs('roles', roles)}</>}
          </>,
        ],
        [t('common.used_by'), uses],
      ]}
      tabs={[
        external && { id: 'connection', label: 'managers.connection', content: form('connection') },
        external && { id: 'tokens', label: 'tab.tokens', content: form('tokens') },
        { id: 'developers', label: 'tab.developers', content: form('developers') },
        mayChange && {
          id: 'signals',
          label: 'tab.signals',
          content: (
            <>
              {external && m.issuer && <Signals of="managers" id={id} now={m} />}
              <NotifyCredential id={id} />
            </>
          ),
        },
        external && {
          id: 'comparison',
          label: 'tab.comparison',
          content: (
            <>
              {connector?.abilities.includes('scopes') && <RemoteScopes id={id} mayCopy={mayChange} />}
              <Compare id={id} />
            </>
          ),
        },
        settingsTab(form('settings')),
      ]}
    >
      {external ? (
        <ManagerCheck
          version={JSON.stringify({ ...m, warnings: undefined })}
          id={id}
          isNew={isNew}
          mayChange={mayChange}
          hasSignIn={Boolean(m.endpoints?.authorize)}
        />
      ) : (
        <Check
          of={m.enabled}
          intro={t('managers.check_own')}
          act={() => call('post', '/admin/v1/key-managers/{id}/check', { path, body: {} })}
        />
      )}
    </RecordPage>
  )
}

/** Shared tells a user who cannot change a global key manager what they can do instead. */
const Shared = ({ name }: { name: string }) => {
  const t = useText()
  const { tenant } = useContext(SessionContext)
  return (
    <Alert color="blue" role="note">
      {t('managers.shared')}
      {tenant !== 'default' && (
        <Group gap="xs" mt="xs">
          <Button size="xs" variant="default" component="a" href={`${root}/portal/key-managers/${idOf(name)}`}>
            {t('managers.open_global')}
          </Button>
        </Group>
      )}
    </Alert>
  )
}

/** RemoteScopes shows which of the tenant's scopes exist at the key manager, and copies them there. */
const RemoteScopes = ({ id, mayCopy }: { id: string; mayCopy: boolean }) => {
  const t = useText()
  const sync = useAct((method: 'get' | 'post') => call(method, '/admin/v1/key-managers/{id}/scopes', { path: { id } }), [])
  const button = (method: 'get' | 'post') => (
    <WriteButton variant="light" {...sync.button(method)}>
      {t(`managers.scopes_${method}`)}
    </WriteButton>
  )
  return (
    <Section
      title={t('managers.scopes')}
      intro={t('managers.scopes_help')}
      actions={
        <Group gap="xs">
          {button('get')}
          {mayCopy && button('post')}
        </Group>
      }
    >
      <Failure error={sync.error} />
      {sync.data && (
        <Rows
          rows={sync.data.items}
          rowKey={(s) => s.name}
          columns={[
            { head: t('common.name'), cell: (s) => s.name },
            {
              head: t('common.status'),
              cell: (s) => s.error ?? <State on={s.there} yes={t('managers.scope_there')} no={t('managers.scope_missing')} />,
            },
          ]}
        />
      )}
    </Section>
  )
}

/** NotifyCredential creates the credential that a key manager uses to report revocations. */
const NotifyCredential = ({ id }: { id: string }) => {
  const t = useText()
  const [credential, setCredential] = useState<string>()
  const make = useAct(
    () => call('post', '/admin/v1/key-managers/{id}/notify-credential', { path: { id } }),
    [],
    (made) => setCredential(made.credential),
  )
  return (
    <Section
      title={t('managers.notify')}
      intro={t('managers.notify_help')}
      actions={
        <WriteButton variant="light" {...make.button()}>
          {t('managers.notify_make')}
        </WriteButton>
      }
    >
      <Failure error={make.error} />
      {credential && (
        <Once
          title={t('managers.notify')}
          values={[{ label: t('managers.notify_credential'), value: credential }]}
          onClose={() => setCredential(undefined)}
        />
      )}
    </Section>
  )
}

/** Compare finds clients that exist only in Keyraft or only at the key manager. This can take minutes. */
const Compare = ({ id }: { id: string }) => {
  const t = useText()
  const path = { id }
  const work = useWork(
    `compare ${id}`,
    async (repair: boolean, tell: (found: components['schemas']['DifferenceList']) => void) =>
      tell(
        await (repair
          ? call('post', '/admin/v1/key-managers/{id}/reconcile', { path })
          : call('get', '/admin/v1/key-managers/{id}/reconcile', { path })),
      ),
    ['applications'],
  )
  const found = work.told?.items ?? []
  return (
    <Section
      title={t('managers.compare')}
      intro={t('managers.compare_help')}
      actions={
        <Button variant="light" loading={work.running} onClick={() => void work.begin(false)}>
          {t('managers.compare_do')}
        </Button>
      }
    >
      <Stack>
        {work.told && !found.length && (
          <Text size="sm" role="status">
            {t(work.told.both_sides ? 'managers.compare_same' : 'managers.compare_half')}
          </Text>
        )}
        {found.length > 0 && (
          <Rows
            rows={found}
            rowKey={(d) => `${d.only} ${d.application} ${d.key} ${d.consumer_key}`}
            columns={[
              { head: t('apps.consumer_key'), cell: (d) => d.consumer_key || d.key },
              { head: t('common.name'), cell: (d) => d.client_name },
              {
                head: t('common.status'),
                cell: (d) => (d.repaired ? t('managers.compare_repaired') : d.error || t(`managers.compare_${d.only}`)),
              },
            ]}
          />
        )}
        {found.some((d) => !d.repaired) && (
          <Group>
            <Danger
              label={t('managers.compare_repair')}
              title={id}
              text={t('managers.compare_repair_help')}
              act={async () => void work.begin(true)}
              changes={[]}
            />
          </Group>
        )}
        <Failure error={work.error} />
      </Stack>
    </Section>
  )
}
