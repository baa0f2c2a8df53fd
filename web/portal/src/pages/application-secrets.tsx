import { Alert, Checkbox, NativeSelect, Stack, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Danger, Dialog, Once } from '../parts/dialog'
import { firstRequest, forExamples, serverOf, useOwnServer } from '../parts/examples'
import { Failure } from '../parts/failure'
import { useForm } from '../parts/form'
import { Rows } from '../parts/listing'
import { useGatewayStep } from '../parts/next-step'
import { WriteButton } from '../parts/offer'
import { Receipt } from '../parts/receipt'
import { Form, Submit } from '../parts/submit'
import { duration, moment, units, useText } from '../text/text'
import { lists, type ApplicationKey, type KeyPath, type Made, type Manager } from './application-data'

export const useServer = (m?: Manager) => serverOf(useOwnServer(), m)

export type KeyRevocation = components['schemas']['KeyRevocation']

export const revokeKey = (path: KeyPath) =>
  call('post', '/devportal/v1/applications/{id}/keys/{key}/revoke', { path, query: { wait: 'gateways' } })

/** Revoked shows the receipt for a key's tokens, and why some may still be valid. */
export const Revoked = ({ of }: { of: KeyRevocation }) => (
  <>
    {of.error && (
      <Alert color="red" role="alert" lang="en">
        {of.error}
      </Alert>
    )}
    {of.seq !== undefined && <Receipt of={of as components['schemas']['Revocation']} waiting={false} />}
  </>
)

/** Secret shows a key's credentials, which the server returns only once. */
export const Secret = ({ made, managers, onClose }: { made: Made; managers?: Manager[]; onClose: () => void }) => {
  const t = useText()
  const manager = managers?.find((m) => m.name === made.key_manager)
  const next = useGatewayStep()
  const secret = made.consumer_secret ?? ''
  const client = forExamples(made, manager)
  const asking = client.isPlain && !made.scopes.length && made.openScopes?.length ? { isPlain: false, scopes: made.openScopes } : {}
  const request = firstRequest(t, useServer(manager), { ...client, ...asking }, secret)
  return (
    <Once
      title={t('apps.consumer_secret')}
      values={[
        { label: t('apps.consumer_key'), value: made.consumer_key ?? '' },
        { label: t('apps.consumer_secret'), value: secret },
        ...request,
      ]}
      next={next}
      onClose={onClose}
    >
      {made.revocation && <Revoked of={made.revocation} />}
      <NotReady of={made} />
    </Once>
  )
}

/** NotReady shows what a key lacks at another server for the APIs of its application. With a path, it offers to try again. */
export const NotReady = ({ of: k, path }: { of: ApplicationKey; path?: KeyPath }) => {
  const t = useText()
  const prepare = useAct((path: KeyPath) => call('post', '/devportal/v1/applications/{id}/keys/{key}/prepare', { path }), lists)
  if (!k.not_ready) return null
  const canRetry = Boolean(k.missing_scopes ?? k.missing_audiences)
  return (
    <Alert color="yellow" role="status" title={t('apps.not_ready')}>
      <Stack align="flex-start" gap="xs">
        {(['missing_audiences', 'missing_scopes', 'unconfirmed_apis'] as const).map(
          (what) =>
            k[what] && (
              <Text key={what} size="sm">
                {t(`apps.${what}`, { names: k[what].join(', ') })}
              </Text>
            ),
        )}
        {canRetry && (
          <Text size="sm" lang="en">
            {k.not_ready}
          </Text>
        )}
        <Failure error={prepare.error} />
        {canRetry && path && (
          <WriteButton size="xs" {...prepare.button(path)}>
            {t('apps.again')}
          </WriteButton>
        )}
      </Stack>
    </Alert>
  )
}

/** Secrets lists a key's valid secrets. The last remaining secret cannot be revoked. */
export const Secrets = ({ path }: { path: KeyPath }) => {
  const t = useText()
  const secrets = useQuery({
    queryKey: ['applications', path.id, 'keys', path.key, 'secrets'],
    queryFn: async ({ signal }) => (await call('get', '/devportal/v1/applications/{id}/keys/{key}/secrets', { path, signal })).items,
  })
  if (secrets.isError) return <Failure error={secrets.error} />
  if (!secrets.data?.length) return null // a public client has no secrets
  const several = secrets.data.length > 1
  const named = (s: (typeof secrets.data)[number]) =>
    `${moment(t, s.created_at)}${several && s === secrets.data[0] ? ` (${t('apps.newest')})` : ''}`
  return (
    <Rows
      rows={secrets.data}
      rowKey={(s) => s.id}
      columns={[
        { head: t('apps.secret_of'), cell: named },
        { head: t('registration.ends'), cell: (s) => (s.expires_at ? moment(t, s.expires_at) : t('common.never')) },
        {
          cell: (s) =>
            several && (
              <Danger
                subtle
                label={t('apps.end_secret')}
                title={`${t('apps.secret_of')} ${named(s)}`}
                text={t('apps.end_secret_help')}
                act={() =>
                  call('delete', '/devportal/v1/applications/{id}/keys/{key}/secrets/{secret}', { path: { ...path, secret: s.id } })
                }
                changes={lists}
              />
            ),
        },
      ]}
    />
  )
}

const lives = [30, 90, 365]

type Renewing = { run: (ask: () => Promise<Made>) => Promise<void> }
/** NewSecret asks whether the old secret stays valid for a planned rotation, or has leaked, which also revokes the key's tokens. */
export const NewSecret = ({
  path,
  several,
  renewing,
  onClose,
}: {
  path: KeyPath
  several: boolean
  renewing: Renewing
  onClose: () => void
}) => {
  const t = useText()
  const form = useForm({ before: several ? 'stays' : 'ends', expires_in: '0', leaked: false })
  const v = form.values
  const leaked = several ? v.before === 'ends' : v.leaked
  const regenerate = () =>
    call('post', '/devportal/v1/applications/{id}/keys/{key}/regenerate-secret', {
      path,
      query: { wait: leaked ? 'gateways' : undefined },
      body: { leaked },
    })
  const secrets = '/devportal/v1/applications/{id}/keys/{key}/secrets'
  const ask = () =>
    v.before === 'stays' ? call('post', secrets, { path, body: { expires_in: Number(v.expires_in) * 86_400 } }) : regenerate()
  const make = useAct(() => renewing.run(ask), [], onClose)
  return (
    <Dialog opened title={t('clients.rotate')} onClose={onClose}>
      <Form outlasts of={form} act={make}>
        {several ? (
          <NativeSelect
            label={t('apps.before')}
            data={(['stays', 'ends'] as const).map((value) => ({ value, label: t(`apps.before.${value}`) }))}
            {...form.text('before')}
            data-autofocus
          />
        ) : (
          <Text>{t('apps.before_help')}</Text>
        )}
        {!several && <Checkbox label={t('apps.leaked')} {...form.flag('leaked')} />}
        {leaked && <Text size="sm">{t('apps.leaked_help')}</Text>}
        {v.before === 'stays' && (
          <NativeSelect
            label={t('apps.new_lasts')}
            data={[
              { value: '0', label: t('apps.for_ever') },
              ...lives.map((n) => ({ value: String(n), label: duration(t, n * units.day) })),
            ]}
            {...form.text('expires_in')}
          />
        )}
        <Submit label={t('common.create')} />
      </Form>
    </Dialog>
  )
}
