import { Alert, Group } from '@mantine/core'
import { useState } from 'react'
import { useLocation, useSearch } from 'wouter'
import { call } from '../api/client'
import { AccessPreview, tryCall } from '../parts/access-changes'
import { useAct } from '../parts/act'
import { APIKeys, NewAPIKey, useAPIKeys } from '../parts/api-keys'
import { ApplicationSettings } from '../parts/application-settings'
import { ApplicationUsage } from '../parts/calls'
import { keyPage, openScopesOf, useEntry } from '../parts/catalogue'
import { Danger } from '../parts/dialog'
import { useOwnServer } from '../parts/examples'
import { Failure } from '../parts/failure'
import { KnownSecrets } from '../parts/known-secrets'
import { Rows } from '../parts/listing'
import { WriteButton } from '../parts/offer'
import { Empty, Section, State, To } from '../parts/parts'
import { Delete, isLoaded, RecordPage, Ref, refs, RevokeThese, settingsTab, Toggle, Unloaded } from '../parts/record'
import { managerName } from '../parts/references'
import { useRights } from '../parts/session'
import { ApplicationSubscriptions, useSubscriptions, type Subscription } from '../parts/subscriptions'
import { keyWork, useWork } from '../parts/work'
import { moment, useText } from '../text/text'
import { pageOf, back, lists, useApplication, useKeys, useKeyStates, useManagers, type Application, type Made } from './application-data'
import { MapKey, NewKey, register, types, type KeyBody } from './application-key-form'
import { Revoked, revokeKey, Secret, type KeyRevocation } from './application-secrets'
import { Sharing } from './application-sharing'

export const Owner = ({ of: a }: { of: Application }) => {
  const t = useText()
  if (a.owner_tenant) return t('app.tenant', { tenant: a.owner_tenant })
  return a.owner && a.owner_name ? <Ref of="users" value={a.owner} name={a.owner_name} /> : (a.owner ?? t('apps.no_owner'))
}

export const OneApplication = ({ id }: { id: string }) => {
  const application = useApplication(id)
  if (!isLoaded(application)) return <Unloaded query={application} title={id} back={back} />
  return application.data.owner_tenant ? <Theirs a={application.data} /> : <Ours a={application.data} />
}

/** Theirs shows an application that another tenant shares with this tenant, which cannot edit it. */
const Theirs = ({ a }: { a: Application }) => {
  const t = useText()
  const path = { id: a.id }
  const accept = useAct(() => call('post', '/devportal/v1/applications/{id}/accept', { path, match: `"${a.generation}"` }), lists)
  const isActive = a.share === 'active'
  return (
    <RecordPage
      title={a.name}
      intro={a.description}
      back={back}
      state={<State on={isActive} yes={t('apps.share.active')} no={t(`apps.share.${a.share ?? 'offered'}`)} />}
      actions={
        <>
          {!isActive && <WriteButton {...accept.button()}>{t('apps.accept')}</WriteButton>}
          {isActive && <RevokeThese of={{ application: a.id }} />}
          {a.share !== 'ended' && (
            <Danger
              label={t(isActive ? 'apps.end_share' : 'apps.decline')}
              title={a.name}
              text={t('apps.leave_help')}
              changes={lists}
              act={() => call('delete', '/devportal/v1/applications/{id}', { path })}
            />
          )}
        </>
      }
      notices={
        <>
          <Alert role="note" title={t('apps.offered', { tenant: a.owner_tenant ?? '' })}>
            {t(isActive ? 'apps.accepted_help' : 'apps.offered_help')}
          </Alert>
          <Failure error={accept.error} />
        </>
      }
      facts={[
        [t('tenants.id'), a.id],
        [t('apps.owner'), <Owner of={a} />],
        [t('clients.scope'), a.offer?.scopes?.join(', ')],
        [t('clients.grants'), a.offer?.grant_types?.join(', ')],
        [t('clients.redirects'), a.offer?.redirect_uris?.join(', ')],
      ]}
    />
  )
}

/** Ours shows an application of this tenant. ?api=orders starts getting a key for that API, &type=SANDBOX one for its sandbox, and &api-key an API key. */
const Ours = ({ a }: { a: Application }) => {
  const t = useText()
  const [, go] = useLocation()
  const { id } = a
  const asked = new URLSearchParams(useSearch())
  const forAPI = asked.get('api')
  const api = useEntry(forAPI)
  const [dialog, setDialog] = useState<'key' | 'map' | undefined>(forAPI ? 'key' : undefined)
  const type = types.find((type) => type === asked.get('type'))
  const wantsAPIKey = api.data?.api_keys_only || asked.has('api-key')
  const hasAPIKeys = Boolean(useAPIKeys(id).data?.length)
  useOwnServer() // the dialog with the secret needs it at once
  const openScopes = api.data ? openScopesOf(api.data) : []
  const making = useWork(
    keyWork(id),
    async (k: KeyBody, tell: (made: Made) => void) => tell({ ...(await register(id, k)), openScopes }),
    lists,
  )
  const keys = useKeys(id)
  const stateOf = useKeyStates(id)
  const managers = useManagers(id)
  const made = making.told
  const { admin } = useRights()
  const isBlocked = useSubscriptions(id).data?.some((s) => s.state === 'blocked')
  const mayDelete = admin || !(a.only_admin_deletes || isBlocked)
  const [revoked, setRevoked] = useState<KeyRevocation[]>([])
  // A developer revokes key by key. One key that fails must not spare the others.
  const revoke = async () => {
    const all = (await call('get', '/devportal/v1/applications/{id}/keys', { path: { id } })).items.filter((k) => k.consumer_key)
    const results = await Promise.allSettled(all.map((k) => revokeKey({ id, key: k.id })))
    setRevoked(results.flatMap((r) => (r.status === 'fulfilled' ? [r.value] : [])))
    const failed = results.find((r) => r.status === 'rejected')
    if (failed) throw failed.reason
  }
  const getKey = (s: Subscription) => {
    go(keyPage(id, s.api, s.key_type ?? 'PRODUCTION'), { replace: true })
    setDialog('key')
  }
  const shut = () => {
    setDialog(undefined)
    if (forAPI) go(pageOf(id), { replace: true })
    if (making.error) making.forget() // the user has already seen the error
  }
  return (
    <RecordPage
      title={a.name}
      intro={a.description}
      back={back}
      state={<State on={!a.suspended} no={a.enabled === false ? undefined : t('apps.suspended')} />}
      actions={
        <>
          {admin ? (
            <RevokeThese of={{ application: id }} />
          ) : (
            keys.data?.some((k) => k.consumer_key) && (
              <Danger plain label={t('revoke.these')} title={a.name} text={t('apps.revoke_all_help')} act={revoke} changes={lists} />
            )
          )}
          {(admin || a.undeleted) && (
            <Toggle
              enabled={a.enabled !== false}
              title={a.name}
              changes={lists}
              text={
                <>
                  {t('apps.disable_help')}
                  <AccessPreview
                    of={['disable application', id]}
                    ask={() => tryCall('patch', '/devportal/v1/applications/{id}', { path: { id }, body: { enabled: false } })}
                  />
                </>
              }
              set={(enabled) => call('patch', '/devportal/v1/applications/{id}', { path: { id }, body: { enabled } })}
            />
          )}
          {mayDelete && (
            <Delete
              toBin
              back={back}
              title={a.name}
              word={a.name}
              changes={lists}
              text={
                <>
                  {t('apps.delete_help')}
                  <AccessPreview
                    of={['delete application', id]}
                    ask={() => tryCall('delete', '/devportal/v1/applications/{id}', { path: { id } })}
                  />
                </>
              }
              act={() => call('delete', '/devportal/v1/applications/{id}', { path: { id } })}
            />
          )}
        </>
      }
      notices={
        <>
          {a.suspended && (
            <Alert color="yellow" role="status">
              {t(a.undeleted ? 'apps.undeleted_help' : a.enabled === false ? 'apps.disabled_help' : 'apps.suspended_help')}
            </Alert>
          )}
          {a.known_secrets && <KnownSecrets of={a.known_secrets} page={pageOf(id)} />}
          {revoked.map((one, i) => (
            <Revoked key={i} of={one} />
          ))}
          {dialog === 'key' && !api.isLoading && wantsAPIKey && <NewAPIKey id={id} api={api.data?.name} type={type} onClose={shut} />}
          {dialog === 'key' && !api.isLoading && !wantsAPIKey && managers.data && keys.data && (
            <NewKey
              id={id}
              api={api.data ?? undefined}
              type={type}
              first={managers.data.items}
              keys={keys.data}
              onClose={shut}
              making={making}
            />
          )}
          {dialog === 'map' && managers.data && <MapKey id={id} first={managers.data.items} onClose={shut} />}
          {made?.consumer_secret && !dialog && !managers.isPending && (
            <Secret
              made={made}
              managers={managers.data?.items}
              onClose={() => {
                making.forget()
                go(pageOf(id, made.id))
              }}
            />
          )}
        </>
      }
      facts={[
        [t('tenants.id'), id],
        [t('apps.owner'), <Owner of={a} />],
        [t('apps.groups'), refs('groups', a.groups)],
        [t('audience.default'), a.default_audience],
        [t('common.created'), moment(t, a.created_at)],
      ]}
      tabs={[
        { id: 'api-keys', label: 'api_keys.title', content: <APIKeys id={id} isSuspended={a.suspended} /> },
        { id: 'usage', label: 'calls.title', content: <ApplicationUsage id={id} /> },
        (admin || Boolean(a.shares?.length)) && { id: 'sharing', label: 'apps.sharing', content: <Sharing a={a} /> }, // only an administrator can create the first share
        settingsTab(<ApplicationSettings now={a} />),
      ]}
    >
      <ApplicationSubscriptions id={id} getKey={getKey} />
      <Section
        title={t('apps.keys')}
        intro={t('apps.keys_help')}
        actions={
          <Group>
            {managers.data?.items.some((m) => m.out_of_band) && (
              <WriteButton size="xs" variant="default" onClick={() => setDialog('map')}>
                {t('apps.map')}
              </WriteButton>
            )}
            <WriteButton size="xs" loading={making.running && !dialog} onClick={() => setDialog('key')}>
              {t('apps.new_key')}
            </WriteButton>
          </Group>
        }
      >
        <Failure error={keys.error ?? managers.error ?? (dialog ? undefined : making.error)} />
        {keys.data?.length === 0 ? (
          <Empty>{t(hasAPIKeys ? 'api_keys.only_these' : 'apps.no_keys')}</Empty>
        ) : (
          <Rows
            rows={keys.data ?? []}
            rowKey={(k) => k.id}
            columns={[
              {
                head: t('explain.key_manager'),
                cell: (k) => (
                  <To page={pageOf(id, k.id)}>
                    {managerName(t, k.key_manager, managers.data?.items.find((m) => m.name === k.key_manager)?.display_name)}
                  </To>
                ),
              },
              { head: t('apps.for'), cell: (k) => t(`apps.type.${k.key_type}`) },
              { head: t('apps.consumer_key'), cell: (k) => k.consumer_key ?? '' },
              {
                head: t('common.status'),
                cell: (k) =>
                  `${t(`apps.state.${stateOf(k).state}`)}${k.error ? `: ${k.error}` : ''}${k.not_ready ? `. ${t('apps.not_ready')}` : ''}`,
              },
            ]}
          />
        )}
      </Section>
    </RecordPage>
  )
}
