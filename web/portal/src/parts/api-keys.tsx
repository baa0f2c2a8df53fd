import { Button, Checkbox, Group, NativeSelect, Stack, TagsInput, Text, TextInput } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { moment, useText } from '../text/text'
import { useEntry } from './catalogue'
import { useForm } from './form'
import { Danger, Dialog, Empty, Failure, Once, Rows, Section, State, Submit, useAct } from './parts'
import { Picker } from './picker'
import { Receipt } from './receipt'
import { Ref } from './record'
import { finder } from './references'
import { quote } from './snippets'

type NewKey = components['schemas']['NewAPIKey']
type Revocation = components['schemas']['Revocation']

const lists = ['applications'] as const
const lifetimes = [30, 90, 365, 0] // days; 0: never expires

const useAPIs = (id: string, search: string) => useQuery({
  queryKey: ['applications', id, 'apis', search], placeholderData: keepPreviousData,
  queryFn: ({ signal }) => call('get', '/devportal/v1/applications/{id}/apis', { path: { id }, query: { limit: 100, search: search || undefined }, signal }),
})

/** APIKeys lists an application's API keys, and creates, regenerates and revokes them. */
export const APIKeys = ({ id }: { id: string }) => {
  const t = useText()
  const [creating, setCreating] = useState(false)
  const [made, setMade] = useState<NewKey>()
  const [receipt, setReceipt] = useState<Revocation>()
  const keys = useQuery({ queryKey: ['applications', id, 'api-keys'], queryFn: async ({ signal }) => (await call('get', '/devportal/v1/applications/{id}/api-keys', { path: { id }, signal })).items })
  const regenerate = async (key: string) => setMade(await call('post', '/devportal/v1/applications/{id}/api-keys/{key}/regenerate', { path: { id, key } }))
  const revoke = async (key: string) => setReceipt((await call('delete', '/devportal/v1/applications/{id}/api-keys/{key}', { path: { id, key }, query: { wait: 'gateways' } })) as Revocation | undefined)
  return (
    <>
      <Section title={t('api_keys.title')} intro={t('api_keys.intro')} actions={<Button size="xs" variant="light" onClick={() => setCreating(true)}>{t('api_keys.new')}</Button>}>
        <Failure error={keys.error} />
        {keys.data?.length === 0 && <Empty>{t('api_keys.empty')}</Empty>}
        {keys.data && keys.data.length > 0 && (
          <Rows rows={keys.data} rowKey={(k) => k.id} columns={[
            { head: t('common.name'), cell: (k) => <>{k.name}<Text size="xs" c="dimmed" ff="monospace">{k.id}</Text></> },
            { head: t('api_keys.api'), cell: (k) => <Ref of="catalogue" value={k.api} /> },
            { head: t('apps.for'), cell: (k) => t(`apps.type.${k.key_type}`) },
            { head: t('apis.scopes'), cell: (k) => k.scopes.join(' ') || '–' },
            { head: t('api_keys.networks'), cell: (k) => k.networks.join(', ') || t('api_keys.anywhere') },
            { head: t('api_keys.expires'), cell: (k) => (k.expires_at ? moment(t, k.expires_at) : t('common.never')) },
            { head: t('usage.last'), cell: (k) => (k.last_used_at ? moment(t, k.last_used_at) : t('usage.none')) },
            { head: t('common.status'), cell: (k) => <State on={k.state === 'active'} yes={t('api_keys.active')} no={t(`api_keys.${k.state}`)} /> },
            { head: `!${t('common.actions')}`, end: true, cell: (k) => (
              <Group gap={4} display="inline-flex" justify="flex-end">
                <Danger subtle label={t('api_keys.regenerate')} title={k.name || k.id} text={t('api_keys.regenerate_help')} act={() => regenerate(k.id)} changes={lists} />
                <Danger subtle label={t('api_keys.revoke')} title={k.name || k.id} text={t('api_keys.revoke_help')} act={() => revoke(k.id)} changes={lists} />
              </Group>
            ) },
          ]} />
        )}
      </Section>
      {receipt && <Receipt of={receipt} waiting={false} />}
      {creating && <Create id={id} onClose={() => setCreating(false)} done={(key) => { setCreating(false); setMade(key) }} />}
      {made && <Shown made={made} onClose={() => setMade(undefined)} />}
    </>
  )
}

const Create = ({ id, onClose, done }: { id: string; onClose: () => void; done: (key: NewKey) => void }) => {
  const t = useText()
  const form = useForm({ api: '', name: '', key_type: 'PRODUCTION' as components['schemas']['APIKey']['key_type'], expires_in: '90', networks: [] as string[], scopes: undefined as string[] | undefined })
  const v = form.values
  const [search] = useDebouncedValue(v.api, 200)
  const offered = useAPIs(id, search).data?.items
  const find = finder((r) => call('get', '/devportal/v1/applications/{id}/apis', { path: { id }, ...r }), (a) => ({ value: a.name, name: a.name }))
  const scopes = offered?.find((a) => a.name === v.api)?.scopes ?? []
  const create = useAct(() => call('post', '/devportal/v1/applications/{id}/api-keys', {
    path: { id }, body: { api: v.api, name: v.name || undefined, key_type: v.key_type, expires_in: Number(v.expires_in) * 86400, networks: v.networks, scopes: v.scopes },
  }), lists, done)
  return (
    <Dialog opened title={t('api_keys.new')} onClose={onClose}>
      <form onSubmit={(e) => { e.preventDefault(); create.mutate(undefined, { onError: form.setProblem }) }}>
        <Stack>
          <Picker of="catalogue" find={find} label={t('api_keys.api')} description={t(offered?.length === 0 && !search ? 'api_keys.no_api' : 'api_keys.api_help')}
            required data-autofocus {...form.pick('api')} onChange={(api) => { form.set('api', api); form.set('scopes', undefined) }} />
          <TextInput label={t('common.name')} description={t('api_keys.name_help')} {...form.text('name')} />
          <NativeSelect label={t('apps.for')} data={(['PRODUCTION', 'SANDBOX'] as const).map((value) => ({ value, label: t(`apps.type.${value}`) }))} {...form.text('key_type')} />
          {scopes.length > 0 && (
            <Checkbox.Group label={t('apis.scopes')} value={v.scopes ?? scopes} onChange={(chosen) => form.set('scopes', chosen)} error={form.errorOf('scopes')}>
              <Group mt="xs">{scopes.map((s) => <Checkbox key={s} value={s} label={s} />)}</Group>
            </Checkbox.Group>
          )}
          <NativeSelect label={t('api_keys.expires')} value={v.expires_in} onChange={(e) => form.set('expires_in', e.currentTarget.value)} error={form.errorOf('expires_in')}
            data={lifetimes.map((days) => ({ value: String(days), label: days ? t('api_keys.days', { days }) : t('common.never') }))} />
          <TagsInput label={t('api_keys.networks')} description={t('api_keys.networks_help')} placeholder="192.0.2.0/24" {...form.pick('networks')} />
          <Submit error={form.rest} busy={create.isPending} label={t('common.create')} />
        </Stack>
      </form>
    </Dialog>
  )
}

/** Shown shows a new key once, with a command that uses it. */
const Shown = ({ made, onClose }: { made: NewKey; onClose: () => void }) => {
  const t = useText()
  const context = useAPIs(made.application, made.api).data?.items.find((a) => a.name === made.api)?.context ?? '/'
  const value = made.header.toLowerCase() === 'authorization' ? `Bearer ${made.key}` : made.key
  const address = useEntry(made.api).data?.address
  const curl = `curl -H '${made.header}: ${value}' ${quote(address ?? `https://api.example.com${context}`)}`
  return <Once title={t('api_keys.key')} values={[{ label: t('api_keys.key'), value: made.key }, { label: t(address ? 'gateways.request' : 'api_keys.curl'), value: curl }]} onClose={onClose} />
}
