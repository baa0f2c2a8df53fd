import { Checkbox, Group, NativeSelect, TagsInput, Text, TextInput } from '@mantine/core'
import { useQueries, useQuery } from '@tanstack/react-query'
import { Fragment, useState } from 'react'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { moment, useText } from '../text/text'
import { useAct } from './act'
import { ShownAPIKey } from './api-key-shown'
import { useTitle } from './catalogue'
import { Danger, Dialog } from './dialog'
import { Failure } from './failure'
import { useForm } from './form'
import { Rows } from './listing'
import { WriteButton } from './offer'
import { Empty, Section, Small, State } from './parts'
import { ListPicker } from './picker'
import { Receipt } from './receipt'
import { Ref } from './record'
import { finder } from './references'
import { Form, Submit } from './submit'
import { useSubscriptions } from './subscriptions'

type KeyType = components['schemas']['APIKey']['key_type']
type NewKey = components['schemas']['NewAPIKey']
type Revocation = components['schemas']['Revocation']

const lists = ['applications'] as const
const lifetimes = [30, 90, 365, 0] // days; 0: never expires

/** useOffered returns those of the named APIs for which the application may have API keys. */
const useOffered = (id: string, names: string[], key_type: KeyType) =>
  useQueries({
    queries: names.map((search) => ({
      queryKey: ['applications', id, 'apis', search, key_type],
      queryFn: ({ signal }: { signal: AbortSignal }) =>
        call('get', '/devportal/v1/applications/{id}/apis', { path: { id }, query: { limit: 100, search, key_type }, signal }),
    })),
  }).flatMap((found, i) => found.data?.items.filter((a) => a.name === names[i]) ?? [])

export const listAPIKeys = async (id: string, signal: AbortSignal) =>
  (await call('get', '/devportal/v1/applications/{id}/api-keys', { path: { id }, signal })).items

export const useAPIKeys = (id: string) =>
  useQuery({
    queryKey: ['applications', id, 'api-keys'],
    queryFn: ({ signal }) => listAPIKeys(id, signal),
  })

const TitledAPI = ({ name }: { name: string }) => <Ref of="catalogue" value={name} name={useTitle(name)} />

/** APIKeys lists an application's API keys, and creates, regenerates and revokes them. */
export const APIKeys = ({ id, isSuspended }: { id: string; isSuspended?: boolean }) => {
  const t = useText()
  const [creating, setCreating] = useState(false)
  const [made, setMade] = useState<NewKey>()
  const [receipt, setReceipt] = useState<Revocation>()
  const keys = useAPIKeys(id)
  const regenerate = async (key: string) =>
    setMade(await call('post', '/devportal/v1/applications/{id}/api-keys/{key}/regenerate', { path: { id, key } }))
  const revoke = async (key: string) =>
    setReceipt(
      (await call('delete', '/devportal/v1/applications/{id}/api-keys/{key}', { path: { id, key }, query: { wait: 'gateways' } })) as
        Revocation | undefined,
    )
  return (
    <>
      <Section
        title={t('api_keys.title')}
        intro={t('api_keys.intro')}
        actions={
          <WriteButton size="xs" variant="light" disabled={isSuspended} onClick={() => setCreating(true)}>
            {t('api_keys.new')}
          </WriteButton>
        }
      >
        <Failure error={keys.error} />
        {keys.data?.length === 0 && <Empty>{t('api_keys.empty')}</Empty>}
        {keys.data && keys.data.length > 0 && (
          <Rows
            rows={keys.data}
            rowKey={(k) => k.id}
            columns={[
              {
                head: t('common.name'),
                cell: (k) => (
                  <>
                    {k.name}
                    <Text size="xs" c="dimmed" ff="monospace">
                      {k.id}
                    </Text>
                  </>
                ),
              },
              {
                head: t('api_keys.apis'),
                cell: (k) =>
                  k.apis.length > 0 || k.at_subscriptions
                    ? [...k.apis, ...(k.successors ?? [])].map((api, i) => (
                        <Fragment key={api}>
                          {i > 0 && ', '}
                          <TitledAPI name={api} />
                        </Fragment>
                      ))
                    : t('api_keys.all_apis'),
              },
              { head: t('apps.for'), cell: (k) => t(`apps.type.${k.key_type}`) },
              { head: t('apis.scopes'), cell: (k) => k.scopes.join(' ') || '–' },
              { head: t('api_keys.networks'), cell: (k) => k.networks.join(', ') || t('api_keys.anywhere') },
              { head: t('api_keys.expires'), cell: (k) => (k.expires_at ? moment(t, k.expires_at) : t('common.never')) },
              { head: t('usage.last'), cell: (k) => (k.last_used_at ? moment(t, k.last_used_at) : t('usage.none')) },
              {
                head: t('common.status'),
                cell: (k) => (
                  <>
                    <State on={k.state === 'active'} yes={t('api_keys.active')} no={t(`api_keys.${k.state}`)} />
                    {k.suspended_by && <Small>{t(`api_keys.suspended_by.${k.suspended_by}`)}</Small>}
                  </>
                ),
              },
              {
                cell: (k) => (
                  <Group gap={4} display="inline-flex" justify="flex-end">
                    <Danger
                      subtle
                      label={t('api_keys.regenerate')}
                      title={k.name || k.id}
                      text={t('api_keys.regenerate_help')}
                      act={() => regenerate(k.id)}
                      changes={lists}
                    />
                    <Danger
                      subtle
                      label={t('api_keys.revoke')}
                      title={k.name || k.id}
                      text={t('api_keys.revoke_help')}
                      act={() => revoke(k.id)}
                      changes={lists}
                    />
                  </Group>
                ),
              },
            ]}
          />
        )}
      </Section>
      {receipt && <Receipt of={receipt} waiting={false} />}
      {creating && <NewAPIKey id={id} onClose={() => setCreating(false)} />}
      {made && <ShownAPIKey made={made} onClose={() => setMade(undefined)} />}
    </>
  )
}

type NewProps = { id: string; api?: string; type?: KeyType; onClose: () => void }

/** NewAPIKey creates an API key of the application `id`, at first only for `api` if that is given, and shows it once. */
export const NewAPIKey = (props: NewProps) => {
  const [made, setMade] = useState<NewKey>()
  return made ? <ShownAPIKey made={made} onClose={props.onClose} /> : <Create {...props} done={setMade} />
}

const Create = ({ id, api, type, onClose, done }: NewProps & { done: (key: NewKey) => void }) => {
  const t = useText()
  const active = useSubscriptions(id).data?.filter((s) => s.state === 'active') ?? []
  const usualType = active.length > 0 && active.every((s) => s.key_type === 'SANDBOX') ? 'SANDBOX' : 'PRODUCTION'
  const form = useForm({
    apis: api ? [api] : [],
    name: '',
    at_subscriptions: false,
    key_type: type ?? usualType,
    expires_in: '90',
    networks: [] as string[],
    scopes: undefined as string[] | undefined,
  })
  const v = form.values
  const find = finder(
    ({ query, signal }) =>
      call('get', '/devportal/v1/applications/{id}/apis', { path: { id }, query: { ...query, key_type: v.key_type }, signal }),
    (a) => ({ value: a.name, name: a.title ?? a.name, detail: a.title && a.name }),
  )
  const scopes = [...new Set(useOffered(id, v.apis, v.key_type).flatMap((a) => a.scopes))]
  const create = useAct(
    () =>
      call('post', '/devportal/v1/applications/{id}/api-keys', {
        path: { id },
        body: {
          apis: v.apis,
          at_subscriptions: v.at_subscriptions || undefined,
          name: v.name || undefined,
          key_type: v.key_type,
          expires_in: Number(v.expires_in) * 86400,
          networks: v.networks,
          scopes: v.scopes,
        },
      }),
    lists,
    done,
  )
  return (
    <Dialog opened title={t('api_keys.new')} onClose={onClose}>
      <Form of={form} act={create}>
        <TextInput label={t('common.name')} description={t('api_keys.name_help')} data-autofocus {...form.text('name')} />
        <NativeSelect
          label={t('apps.for')}
          data={(['PRODUCTION', 'SANDBOX'] as const).map((value) => ({ value, label: t(`apps.type.${value}`) }))}
          {...form.text('key_type')}
        />
        <ListPicker
          key={v.key_type}
          of="catalogue"
          find={find}
          label={t('api_keys.only_apis')}
          description={t('api_keys.only_apis_help')}
          {...form.pick('apis')}
          onChange={(apis) => {
            form.set('apis', apis)
            form.set('scopes', undefined)
          }}
        />
        <Checkbox
          label={t('api_keys.at_subscriptions')}
          description={t('api_keys.at_subscriptions_help')}
          {...form.flag('at_subscriptions')}
        />
        {scopes.length > 0 && (
          <Checkbox.Group
            label={t('apis.scopes')}
            value={v.scopes ?? scopes}
            onChange={(chosen) => form.set('scopes', chosen)}
            error={form.errorOf('scopes')}
          >
            <Group mt="xs">
              {scopes.map((s) => (
                <Checkbox key={s} value={s} label={s} />
              ))}
            </Group>
          </Checkbox.Group>
        )}
        <NativeSelect
          label={t('api_keys.expires')}
          {...form.text('expires_in')}
          data={lifetimes.map((days) => ({ value: String(days), label: days ? t('api_keys.days', { days }) : t('common.never') }))}
        />
        <TagsInput
          label={t('api_keys.networks')}
          description={t('api_keys.networks_help')}
          placeholder="192.0.2.0/24"
          {...form.pick('networks')}
        />
        <Submit label={t('common.create')} />
      </Form>
    </Dialog>
  )
}
