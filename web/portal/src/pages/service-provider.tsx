import { Checkbox, NativeSelect, SimpleGrid, Stack, Switch, Textarea, TextInput } from '@mantine/core'
import { useLocation } from 'wouter'
import { call, versionOf } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Check } from '../parts/check'
import { useEdit } from '../parts/form'
import { idOf, pairsOf, pairsToText } from '../parts/mapping'
import { extractEntity } from '../parts/metadata'
import { Page, Section, State } from '../parts/parts'
import { ListPicker } from '../parts/picker'
import { Delete, isLoaded, RecordPage, refs, settingsTab, Toggle, Unloaded } from '../parts/record'
import { Form, Submit } from '../parts/submit'
import { useText } from '../text/text'
import { at, back, lists } from './provider-list'

type Service = components['schemas']['ServiceProvider']

export const NewService = () => {
  const t = useText()
  return (
    <Page title={t('providers.new_service')} intro={t('providers.services_help')} back={back}>
      <EditService now={{}} />
    </Page>
  )
}

export const OneService = ({ id }: { id: string }) => {
  const t = useText()
  const path = { id }
  const service = useGet(['services', id], '/admin/v1/service-providers/{id}', { path })
  if (!isLoaded(service)) return <Unloaded query={service} title={id} back={back} />
  const s = service.data
  const warning = { title: s.entity_id, text: t('providers.delete_service_help'), changes: lists }
  return (
    <RecordPage
      title={s.display_name || s.entity_id}
      back={back}
      state={<State on={s.enabled} />}
      actions={
        <>
          <Toggle
            enabled={s.enabled}
            {...warning}
            set={(enabled) => call('patch', '/admin/v1/service-providers/{id}', { path, body: { enabled } })}
          />
          <Delete back={back} {...warning} act={() => call('delete', '/admin/v1/service-providers/{id}', { path, match: versionOf(s) })} />
        </>
      }
      facts={[
        [t('providers.entity'), s.entity_id],
        [t('providers.name_format'), t(`providers.format.${s.name_format ?? 'automatic'}`)],
        [t('providers.only_roles'), refs('roles', s.roles) ?? t('access.everyone')],
      ]}
      tabs={[settingsTab(<EditService now={s} exists />)]}
    >
      <Check
        of={s.enabled}
        intro={t('providers.check_service_help')}
        act={() => call('post', '/admin/v1/service-providers/{id}/check', { path })}
      />
    </RecordPage>
  )
}

/** usualAttributes is what a service gets without a mapping (identity/federation/attributes.go). Any mapping replaces all of it. */
const usualAttributes = Object.entries({
  email: '0.9.2342.19200300.100.1.3',
  name: '2.16.840.1.113730.3.1.241',
  given_name: '2.5.4.42',
  family_name: '2.5.4.4',
  username: '0.9.2342.19200300.100.1.1',
  roles: '1.3.6.1.4.1.5923.1.1.1.7',
})
  .map(([claim, oid]) => `${claim} = ${claim}\nurn:oid:${oid} = ${claim}`)
  .join('\n')

const formats = ['automatic', 'persistent', 'transient', 'email', 'username'] as const

const EditService = ({ now, exists }: { now: Partial<Service>; exists?: boolean }) => {
  const t = useText()
  const [, go] = useLocation()
  const form = useEdit(now, (now) => ({
    entity_id: now.entity_id ?? '',
    display_name: now.display_name ?? '',
    enabled: now.enabled ?? true,
    metadata: now.metadata ?? '',
    name_format: (now.name_format ?? 'automatic') as (typeof formats)[number],
    roles: now.roles ?? [],
    encrypt_assertions: now.encrypt_assertions ?? false,
    signed_requests: now.signed_requests ?? false,
    claim_mapping: pairsToText(now.claim_mapping) || usualAttributes,
  }))
  const v = form.values
  const path = { id: idOf(v.entity_id) }
  const bodyOf = (v: typeof form.values) => ({
    ...v,
    entity_id: undefined,
    metadata: extractEntity(v.metadata, v.entity_id),
    claim_mapping: v.claim_mapping === usualAttributes ? [] : pairsOf(v.claim_mapping),
    name_format: v.name_format === 'automatic' ? undefined : v.name_format,
  })
  const save = useAct(
    () =>
      exists
        ? call('patch', '/admin/v1/service-providers/{id}', { path, ...form.edit(bodyOf) })
        : call('post', '/admin/v1/service-providers', { body: { ...bodyOf(v), entity_id: v.entity_id || undefined } }),
    lists,
    (s) => exists || go(`${at}/application/${idOf(s.entity_id)}`),
  )
  return (
    <Form of={form} act={save}>
      <Section title={t('stores.where')}>
        <Stack>
          <Textarea
            label={t('providers.metadata')}
            description={t('providers.metadata_help')}
            required
            autosize
            minRows={2}
            maxRows={8}
            {...form.text('metadata')}
          />
          <SimpleGrid cols={{ base: 1, sm: 2 }}>
            <TextInput label={t('providers.entity')} required disabled={exists} {...form.text('entity_id')} />
            <TextInput label={t('access.display')} {...form.text('display_name')} />
            <NativeSelect
              label={t('providers.name_format')}
              data={formats.map((value) => ({ value, label: t(`providers.format.${value}`) }))}
              {...form.text('name_format')}
            />
            <ListPicker
              of="roles"
              label={t('providers.only_roles')}
              placeholder={v.roles.length ? '' : t('access.everyone')}
              {...form.pick('roles')}
            />
          </SimpleGrid>
          <Textarea
            label={t('stores.claims')}
            description={t('providers.attributes_help')}
            autosize
            minRows={2}
            {...form.text('claim_mapping')}
          />
          <Checkbox label={t('providers.encrypt')} {...form.flag('encrypt_assertions')} />
          <Checkbox label={t('providers.signed')} {...form.flag('signed_requests')} />
          {!exists && <Switch label={t('common.enabled')} {...form.flag('enabled')} />}
          <Submit />
        </Stack>
      </Section>
    </Form>
  )
}
