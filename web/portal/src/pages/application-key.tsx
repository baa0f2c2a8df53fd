import { Alert, Group, Stack, Text } from '@mantine/core'
import { useState } from 'react'
import { useLocation } from 'wouter'
import { call } from '../api/client'
import { useGet } from '../api/queries'
import { AccessPreview, tryCall } from '../parts/access-changes'
import { useAct } from '../parts/act'
import { WouldPass } from '../parts/carried'
import { Danger } from '../parts/dialog'
import { Addresses, Examples, forExamples } from '../parts/examples'
import { Failure } from '../parts/failure'
import { EndLeakedSecret } from '../parts/leaked-secret'
import { builtIn } from '../parts/mapping'
import { ConnectGatewayNext } from '../parts/next-step'
import { WriteButton } from '../parts/offer'
import { Copyable, Section, State, type Back } from '../parts/parts'
import { Delete, isLoaded, RecordPage, Ref, RevokeThese, settingsTab, Unloaded } from '../parts/record'
import { useRights } from '../parts/session'
import { Warnings } from '../parts/warnings'
import { useWork } from '../parts/work'
import { moment, useText } from '../text/text'
import {
  pageOf,
  back,
  keepsSecrets,
  lists,
  useApplication,
  useKeyStates,
  useManagers,
  type ApplicationKey,
  type Made,
} from './application-data'
import { ChangeKey, membersOf, register } from './application-key-form'
import { NewSecret, NotReady, Revoked, revokeKey, Secret, Secrets, useServer, type KeyRevocation } from './application-secrets'

export const OneKey = ({ id, keyId }: { id: string; keyId: string }) => {
  const t = useText()
  const rights = useRights()
  const [, go] = useLocation()
  const path = { id, key: keyId }
  const application = useApplication(id).data
  const [asking, setAsking] = useState(false)
  const [revoked, setRevoked] = useState<KeyRevocation>()
  const revoke = async () => setRevoked(await revokeKey(path))
  const renewing = useWork(
    `secret of ${id} ${keyId}`,
    async (ask: () => Promise<Made>, tell: (made: Made) => void) => tell(await ask()),
    lists,
  )
  const key = useGet(['applications', id, 'keys', keyId], '/devportal/v1/applications/{id}/keys/{key}', { path })
  const managers = useManagers(id, key.data?.key_manager)
  const again = useAct((k: ApplicationKey) => renewing.run(() => register(id, membersOf(k))), [])
  const trial = useAct(
    () => call('post', '/devportal/v1/applications/{id}/keys/{key}/token', { path, body: { scopes: key.data?.subscribed_scopes } }),
    [],
  )
  const manager = managers.data?.items.find((m) => m.name === key.data?.key_manager)
  const server = useServer(manager)
  const stateOf = useKeyStates(id)
  const toApplication: Back = { ...back, to: pageOf(id), name: application?.name }
  if (!isLoaded(key)) return <Unloaded query={key} title={keyId} back={toApplication} />
  const k = key.data
  const { state, refusing } = stateOf(k)
  // While the dialog shows a new secret, it shows the receipt too.
  const receipt = renewing.told?.consumer_secret ? undefined : (revoked ?? renewing.told?.revocation)
  const revokeButton = rights.admin ? (
    <RevokeThese of={{ client_id: k.consumer_key ?? '', key_manager: k.key_manager }} />
  ) : (
    <Danger plain label={t('revoke.these')} title={k.consumer_key ?? keyId} text={t('apps.revoke_help')} act={revoke} changes={lists} />
  )
  return (
    <RecordPage
      title={t('apps.keys_of', { name: application?.name ?? '…' })}
      back={toApplication}
      state={<State on={state === 'created'} yes={t('apps.state.created')} no={t(`apps.state.${state}`)} />}
      actions={
        <>
          {k.consumer_key && revokeButton}
          {!k.only_admin_deletes && (
            <Delete
              back={toApplication}
              title={k.consumer_key ?? keyId}
              changes={lists}
              text={
                <>
                  {t('apps.delete_key_help')}
                  <AccessPreview
                    of={['delete key', path]}
                    ask={() => tryCall('delete', '/devportal/v1/applications/{id}/keys/{key}', { path })}
                  />
                </>
              }
              act={() => call('delete', '/devportal/v1/applications/{id}/keys/{key}', { path })}
            />
          )}
        </>
      }
      notices={
        <>
          <Failure error={asking ? undefined : renewing.error} />
          {k.new_secret_waiting && (
            <Group>
              <WriteButton
                loading={renewing.running}
                onClick={() =>
                  void renewing.begin(() => call('post', '/devportal/v1/applications/{id}/keys/{key}/regenerate-secret', { path }))
                }
              >
                {t('apps.show_secret')}
              </WriteButton>
            </Group>
          )}
          {k.state !== 'created' && (
            <Alert color={k.state === 'failed' ? 'red' : 'yellow'} title={t(`apps.state.${k.state}`)}>
              <Stack align="flex-start">
                {k.error && <Text size="sm">{k.error}</Text>}
                <Group>
                  <WriteButton size="xs" loading={renewing.running} onClick={() => again.mutate(k)}>
                    {t('apps.again')}
                  </WriteButton>
                  <Danger
                    subtle
                    label={t('apps.clean')}
                    title={t('apps.clean')}
                    text={t('apps.delete_key_help')}
                    act={() => call('post', '/devportal/v1/applications/{id}/keys/{key}/clean-up', { path })}
                    changes={lists}
                    done={() => go(pageOf(id))}
                  />
                </Group>
              </Stack>
            </Alert>
          )}
          {refusing.length > 0 && <Warnings of={[t('apps.sandbox_only', { apis: refusing.join(', ') })]} />}
          <NotReady of={k} path={path} />
          {receipt && <Revoked of={receipt} />}
          {asking && (
            <NewSecret
              path={path}
              several={keepsSecrets(manager)}
              renewing={renewing}
              onClose={() => {
                setAsking(false)
                if (renewing.error) renewing.forget() // the user has already seen the error
              }}
            />
          )}
          {renewing.told?.consumer_secret && !asking && (
            <Secret
              made={renewing.told}
              managers={managers.data?.items}
              onClose={() => {
                setRevoked(renewing.told?.revocation)
                renewing.forget()
              }}
            />
          )}
        </>
      }
      facts={[
        [t('explain.key_manager'), <Ref of="managers" value={k.key_manager} name={manager?.display_name} />],
        [t('apps.for'), t(`apps.type.${k.key_type}`)],
        [t('clients.grants'), k.grant_types.map((g) => g.split(':').pop()).join(', ')],
        [t('clients.scope'), [...k.scopes, ...(k.subscribed_scopes ?? [])].join(' ')],
        [t('clients.redirects'), k.redirect_uris.join(', ')],
        [t('common.created'), moment(t, k.created_at)],
      ]}
      tabs={[
        k.consumer_key &&
          server && {
            id: 'examples',
            label: 'tab.examples',
            content: (
              <>
                <Addresses server={server} client={forExamples(k, manager)} />
                <Examples server={server} client={forExamples(k, manager)} />
              </>
            ),
          },
        k.state === 'created' &&
          manager &&
          settingsTab(<ChangeKey id={id} now={k} manager={manager} show={(made) => void renewing.begin(async () => made)} />),
      ]}
    >
      {k.state === 'created' && <ConnectGatewayNext />}
      {k.consumer_key && (
        <Section
          title={t('apps.credentials')}
          actions={
            <WriteButton
              variant="light"
              loading={renewing.running && !asking}
              onClick={() => {
                setRevoked(undefined)
                setAsking(true)
              }}
            >
              {t('clients.rotate')}
            </WriteButton>
          }
        >
          <Stack>
            <Copyable label={t('apps.consumer_key')} value={k.consumer_key} />
            {k.state === 'created' && keepsSecrets(manager) && <Secrets path={path} />}
            {k.state === 'created' && k.key_manager === builtIn && (
              <Group>
                <EndLeakedSecret
                  title={k.consumer_key}
                  changes={lists}
                  act={async () =>
                    setRevoked(
                      await call('post', '/devportal/v1/applications/{id}/keys/{key}/end-leaked-secret', {
                        path,
                        query: { wait: 'gateways' },
                      }),
                    )
                  }
                />
              </Group>
            )}
          </Stack>
        </Section>
      )}
      {k.consumer_key && manager?.token_generation && (manager.type !== builtIn || k.grant_types.includes('client_credentials')) && (
        <Section
          title={t('apps.token')}
          actions={
            <WriteButton variant="light" {...trial.button()}>
              {t('apps.test')}
            </WriteButton>
          }
        >
          <Failure error={trial.error} />
          {trial.data && (
            <Stack>
              <Copyable label={t('apps.token')} value={trial.data.access_token} />
              {trial.data.gateway && (
                <Text size="sm" role="status">
                  {t(trial.data.gateway.accepted ? 'apps.token_passes' : 'apps.token_refused', { detail: trial.data.gateway.detail })}
                </Text>
              )}
              <Group>
                <WouldPass token={trial.data.access_token} />
              </Group>
            </Stack>
          )}
        </Section>
      )}
    </RecordPage>
  )
}
