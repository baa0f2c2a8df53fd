import { Alert, Anchor, NativeSelect, PasswordInput, TagsInput, Text, TextInput } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { useEffect, useState } from 'react'
import { useLocation } from 'wouter'
import { call } from '../api/client'
import { useAct } from '../parts/act'
import { Callbacks, written } from '../parts/callbacks'
import { adoptAudience, keyPage, useCatalogueScopes, type EntryPage } from '../parts/catalogue'
import { Dialog } from '../parts/dialog'
import { FewFields, type Values } from '../parts/fields'
import { useEdit, useForm } from '../parts/form'
import { builtIn } from '../parts/mapping'
import { NextStep } from '../parts/next-step'
import { Section } from '../parts/parts'
import { managerName } from '../parts/references'
import { Form, Submit } from '../parts/submit'
import { Warnings } from '../parts/warnings'
import { useText } from '../text/text'
import { lists, pageOf, useManagers, type ApplicationKey, type Made, type Manager } from './application-data'

/** Limits says what a key manager cannot do, before a developer gets a key there. */
const Limits = ({ of: m }: { of: Manager }) => {
  const t = useText()
  const lacking = (['secrets', 'rotate_secret', 'add_scopes', 'add_audiences'] as const).filter((ability) => !m.abilities.includes(ability))
  return (
    lacking.length > 0 && (
      <Text size="sm" c="dimmed" role="note">
        {lacking.map((ability) => t(`apps.cannot.${ability}`)).join(' ')}
      </Text>
    )
  )
}

export const types = ['PRODUCTION', 'SANDBOX'] as const

export type KeyBody = ReturnType<typeof keyOf>

/**
 * register creates a key for an application. If the key manager is too slow for one request, register polls until the
 * key exists. It then repeats the request to get the secret.
 */
export const register = async (id: string, body: KeyBody) => {
  const ask = () => call('post', '/devportal/v1/applications/{id}/keys', { path: { id }, body })
  const first = await ask()
  let now = first
  while (now.state === 'pending') {
    await new Promise((done) => setTimeout(done, 2000))
    now = await call('get', '/devportal/v1/applications/{id}/keys/{key}', { path: { id, key: first.id } })
  }
  return now !== first && now.state === 'created' ? ask() : now
}

/** ManagerChoice lets the user select a key manager that passes the filter `good`. A long list is searchable. */
const ManagerChoice = ({
  id,
  good,
  value,
  choose,
  error,
}: {
  id: string
  good: (m: Manager) => boolean
  value?: Manager
  choose: (m: Manager) => void
  error?: string
}) => {
  const t = useText()
  const [typed, setTyped] = useState('')
  const [search] = useDebouncedValue(typed.trim(), 250)
  const found = useManagers(id, search)
  const offered = (found.data?.items ?? []).filter(good)
  const gone = !found.isPlaceholderData && offered.length > 0 && !offered.some((m) => m.name === value?.name)
  useEffect(() => {
    if (gone) choose(offered[0]) // fall back to the first search result
  })
  const isOnlyOne = offered.length <= 1 && !typed && !found.data?.next_cursor
  if (isOnlyOne && !error) return null
  return (
    <>
      {(typed || found.data?.next_cursor) && (
        <TextInput type="search" label={t('common.search_names')} value={typed} onChange={(e) => setTyped(e.currentTarget.value)} />
      )}
      <NativeSelect
        label={t('explain.key_manager')}
        data={offered.map((m) => ({ value: m.name, label: managerName(t, m.name, m.display_name) }))}
        value={value?.name}
        onChange={(e) => choose(offered.find((m) => m.name === e.currentTarget.value)!)}
        error={error}
        data-autofocus
      />
    </>
  )
}

type KeyMembers = {
  key_manager: string
  key_type: (typeof types)[number]
  grant_types: string[]
  redirect_uris: string[]
  scopes: string[]
  additional_properties: Values
}

export const membersOf = (k: ApplicationKey): KeyMembers => ({
  key_manager: k.key_manager,
  key_type: k.key_type,
  grant_types: k.grant_types,
  redirect_uris: k.redirect_uris,
  scopes: k.scopes,
  additional_properties: k.additional_properties,
})

/** byBrowser reports whether a key uses a browser-based grant, which needs a callback URL. */
const byBrowser = (k: KeyMembers) => k.grant_types.some((g) => g === 'authorization_code' || g === 'implicit')
const keyOf = (k: KeyMembers) => ({ ...k, redirect_uris: byBrowser(k) ? written(k.redirect_uris) : [] })
const previewKey = (id: string) => (v: KeyMembers, signal: AbortSignal) =>
  call('post', '/devportal/v1/applications/{id}/keys/preview', { path: { id }, body: keyOf(v), signal })

/** KeyFields renders the form fields that are used both to create and to edit a key. */
const KeyFields = ({ form, manager }: { form: ReturnType<typeof useForm<KeyMembers>>; manager: Manager }) => {
  const t = useText()
  const v = form.values
  return (
    <>
      <TagsInput
        label={t('clients.grants')}
        data={manager.grant_types?.length ? manager.grant_types : ['client_credentials', 'authorization_code', 'refresh_token']}
        {...form.pick('grant_types')}
      />
      <Warnings of={form.warnings} />
      {byBrowser(v) && <Callbacks value={v.redirect_uris} onChange={(x) => form.set('redirect_uris', x)} form={form} required />}
      <TagsInput
        label={t('clients.scope')}
        description={t('subs.key_scopes_help')}
        placeholder={v.scopes.length ? '' : t('subs.key_scopes_all')}
        data={useCatalogueScopes()}
        limit={20}
        {...form.pick('scopes')}
      />
      <FewFields
        key={manager.name}
        fields={manager.application}
        values={v.additional_properties}
        onChange={(x) => form.set('additional_properties', x)}
        errorOf={(name) => form.errorAt(`additional_properties.${name}`)}
      />
    </>
  )
}

const registers = (m: Manager) => m.registration
const maps = (m: Manager) => m.out_of_band

type Making = { run: (k: KeyBody) => Promise<void> }
type NewKeyProps = {
  id: string
  api?: EntryPage
  type?: KeyMembers['key_type']
  first: Manager[]
  keys: ApplicationKey[]
  onClose: () => void
  making: Making
}
export const NewKey = ({ id, api, type, first, keys, onClose, making }: NewKeyProps) => {
  const t = useText()
  const [, go] = useLocation()
  const fits = (m: Manager) => registers(m) && (!api || api.key_managers.includes(m.name))
  const fitting = first.filter(fits)
  const [manager, setManager] = useState(fitting.find((m) => m.type === builtIn) ?? fitting.at(0) ?? first.find(registers)) // the built-in key manager needs no further input
  const [earlier] = useState(keys) // without the one that this form makes
  const findKey = (type: string) => earlier.find((k) => k.key_manager === manager?.name && k.key_type === type && k.state === 'created')
  const form = useForm<KeyMembers>(
    {
      key_manager: manager?.name ?? '',
      key_type: type ?? types.find((type) => !findKey(type)) ?? 'PRODUCTION',
      grant_types: ['client_credentials'],
      redirect_uris: [],
      scopes: [],
      additional_properties: {},
    },
    previewKey(id),
  )
  const v = form.values
  const taken = findKey(v.key_type)
  const create = useAct(
    async () => {
      if (api && manager?.type === builtIn) await adoptAudience(id, api)
      // At another server, even an open API's audience and scopes come only with a subscription.
      else if (api?.subscription === 'open' && (api.audience?.length || api.scopes.length))
        await call('post', '/devportal/v1/subscriptions', { body: { application: id, api: api.name } })
      await making.run(keyOf(v))
    },
    [],
    onClose,
  )
  return (
    <Dialog opened title={t('apps.new_key')} onClose={onClose}>
      {api?.api_keys && (
        <Alert role="note" p="sm" mb="md">
          {t('api_keys.also')}{' '}
          <Anchor
            component="button"
            onClick={() => go(keyPage(id, api.name, v.key_type, true), { replace: true })}
            inherit
            underline="always"
          >
            {t('api_keys.instead')}
          </Anchor>
        </Alert>
      )}
      {!manager ? (
        <Text>{t('apps.no_manager')}</Text>
      ) : (
        <Form outlasts of={form} act={create}>
          <ManagerChoice
            id={id}
            good={fitting.length ? fits : registers}
            value={manager}
            choose={(m) => {
              setManager(m)
              form.setValues({ ...v, key_manager: m.name, additional_properties: {} })
            }}
            error={form.errorOf('key_manager')}
          />
          <Limits of={manager} />
          <NativeSelect
            label={t('apps.for')}
            data={types.map((value) => ({ value, label: t(`apps.type.${value}`) }))}
            {...form.text('key_type')}
          />
          {taken ? (
            <NextStep text={t('apps.has_key')} label={t('apps.open_key')} to={pageOf(id, taken.id)} />
          ) : (
            <>
              <KeyFields form={form} manager={manager} />
              <Submit label={t('apps.new_key')} />
            </>
          )}
        </Form>
      )}
    </Dialog>
  )
}

export const MapKey = ({ id, first, onClose }: { id: string; first: Manager[]; onClose: () => void }) => {
  const t = useText()
  const [manager, setManager] = useState(first.find(maps))
  const form = useForm({
    key_manager: manager?.name ?? '',
    key_type: 'PRODUCTION' as (typeof types)[number],
    consumer_key: '',
    consumer_secret: '',
  })
  const v = form.values
  const create = useAct(
    () =>
      call('post', '/devportal/v1/applications/{id}/map-keys', {
        path: { id },
        body: { ...v, consumer_secret: v.consumer_secret || undefined },
      }),
    lists,
    onClose,
  )
  return (
    <Dialog opened title={t('apps.map')} onClose={onClose}>
      <Form of={form} act={create}>
        <Text size="sm">{t('apps.map_help')}</Text>
        <ManagerChoice
          id={id}
          good={maps}
          value={manager}
          choose={(m) => {
            setManager(m)
            form.set('key_manager', m.name)
          }}
          error={form.errorOf('key_manager')}
        />
        <NativeSelect
          label={t('apps.for')}
          data={types.map((value) => ({ value, label: t(`apps.type.${value}`) }))}
          {...form.text('key_type')}
        />
        <TextInput label={t('apps.consumer_key')} required {...form.text('consumer_key')} />
        <PasswordInput label={t('apps.consumer_secret')} autoComplete="off" {...form.text('consumer_secret')} />
        <Submit label={t('apps.map')} />
      </Form>
    </Dialog>
  )
}

/** ChangeKey updates a key. Some key managers answer with a new secret, which goes to `show`. */
export const ChangeKey = ({
  id,
  now,
  manager,
  show,
}: {
  id: string
  now: ApplicationKey
  manager: Manager
  show: (made: Made) => void
}) => {
  const t = useText()

  const form = useEdit(now, membersOf, previewKey(id))
  const save = useAct(async () => {
    const path = { id, key: now.id }
    const patch = form.patch((v) => v)
    // An administrator approves the scopes that she sends, so unchanged ones stay out.
    const changed = await call('put', '/devportal/v1/applications/{id}/keys/{key}', {
      path,
      body: { ...keyOf(form.values), scopes: patch.scopes },
      seen: form.seen,
    })
    if (changed.consumer_secret) show(changed)
  }, lists)
  return (
    <Section title={t('apps.change_key')}>
      <Form of={form} act={save}>
        <KeyFields form={form} manager={manager} />
        <Submit />
      </Form>
    </Section>
  )
}
