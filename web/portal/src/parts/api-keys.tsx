import { Checkbox, Code, Group, NativeSelect, TagsInput, Text, TextInput } from '@mantine/core'
import { useQueries, useQuery } from '@tanstack/react-query'
import { Fragment, useState } from 'react'
import { call } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { moment, useText } from '../text/text'
import { useAct } from './act'
import { useEntry, type EntryPage } from './catalogue'
import { Danger, Dialog, Once } from './dialog'
import { Failure } from './failure'
import { useForm } from './form'
import { Rows } from './listing'
import { WriteButton } from './offer'
import { useOperations, type Operation } from './openapi'
import { Empty, Section, Small, State } from './parts'
import { ListPicker } from './picker'
import { Receipt } from './receipt'
import { Ref } from './record'
import { finder } from './references'
import { anyPath, firstToTry, metSet, requestFor } from './request'
import { quote } from './snippets'
import { Form, Submit } from './submit'

type KeyType = components['schemas']['APIKey']['key_type']
type NewKey = components['schemas']['NewAPIKey']
type Revocation = components['schemas']['Revocation']

const lists = ['applications'] as const
const lifetimes = [30, 90, 365, 0] // days; 0: never expires

/** useOffered returns those of the named APIs for which the application may have API keys. */
const useOffered = (id: string, names: string[]) =>
  useQueries({
    queries: names.map((search) => ({
      queryKey: ['applications', id, 'apis', search],
      queryFn: ({ signal }: { signal: AbortSignal }) =>
        call('get', '/devportal/v1/applications/{id}/apis', { path: { id }, query: { limit: 100, search }, signal }),
    })),
  }).flatMap((found, i) => found.data?.items.filter((a) => a.name === names[i]) ?? [])

export const useAPIKeys = (id: string) =>
  useQuery({
    queryKey: ['applications', id, 'api-keys'],
    queryFn: async ({ signal }) => (await call('get', '/devportal/v1/applications/{id}/api-keys', { path: { id }, signal })).items,
  })

const TitledAPI = ({ name }: { name: string }) => {
  const { title, version } = useEntry(name).data ?? {}
  return <Ref of="catalogue" value={name} name={title && [title, version].filter(Boolean).join(' ')} />
}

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
      {made && <Shown made={made} onClose={() => setMade(undefined)} />}
    </>
  )
}

type NewProps = { id: string; api?: string; type?: KeyType; onClose: () => void }

/** NewAPIKey creates an API key of the application `id`, at first only for `api` if that is given, and shows it once. */
export const NewAPIKey = (props: NewProps) => {
  const [made, setMade] = useState<NewKey>()
  return made ? <Shown made={made} onClose={props.onClose} /> : <Create {...props} done={setMade} />
}

const Create = ({ id, api, type = 'PRODUCTION', onClose, done }: NewProps & { done: (key: NewKey) => void }) => {
  const t = useText()
  const form = useForm({
    apis: api ? [api] : [],
    name: '',
    key_type: type,
    expires_in: '90',
    networks: [] as string[],
    scopes: undefined as string[] | undefined,
  })
  const v = form.values
  const find = finder(
    (r) => call('get', '/devportal/v1/applications/{id}/apis', { path: { id }, ...r }),
    (a) => ({ value: a.name, name: a.name }),
  )
  const scopes = [...new Set(useOffered(id, v.apis).flatMap((a) => a.scopes))]
  const create = useAct(
    () =>
      call('post', '/devportal/v1/applications/{id}/api-keys', {
        path: { id },
        body: {
          apis: v.apis,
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

/** exampleFor returns an operation that an API key with these scopes may call, if there is one, and the address that it is below. */
const exampleFor = (api: EntryPage | null | undefined, operations: Operation[], scopes: string[]) => {
  if (api?.kind === 'mcp') return { address: api.audience?.[0], operation: { ...anyPath, target: '' } }
  const all = operations.length ? operations : [anyPath]
  const allowed = all.filter((o) => !o.public && !o.users_only && metSet(o, scopes))
  return { address: api?.address, operation: firstToTry(allowed.length ? allowed : all, scopes) }
}

/** Shown shows a new key once, with a command that uses it. */
const Shown = ({ made, onClose }: { made: NewKey; onClose: () => void }) => {
  const t = useText()
  const first = useGet(
    ['applications', made.application, 'first api'],
    '/devportal/v1/subscriptions',
    { query: { application: made.application } },
    { enabled: made.apis.length === 0 },
  ).data?.items.find((s) => s.state === 'active')?.api
  const api = useEntry(made.apis[0] ?? first).data
  const header = api?.api_key_header?.split(',')[0].trim() || made.header
  const value = header.toLowerCase() === 'authorization' ? `Bearer ${made.key}` : made.key
  const { address, operation } = exampleFor(api, useOperations(api).operations, made.scopes)
  const { code, variables } = requestFor(address, api?.context ?? '', operation, quote(`${header}: ${value}`))
  return (
    <Once
      title={t('api_keys.key')}
      values={[
        { label: t('api_keys.key'), value: made.key ?? '' },
        { label: t('gateways.request'), value: code },
      ]}
      onClose={onClose}
    >
      {variables.length > 0 && (
        <Text size="sm">
          {t('examples.variables')} <Code>{variables.join(' ')}</Code>
        </Text>
      )}
    </Once>
  )
}
