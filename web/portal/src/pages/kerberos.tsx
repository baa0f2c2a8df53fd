import { Checkbox, FileInput, Stack, Switch, TagsInput, TextInput } from '@mantine/core'
import { useState } from 'react'
import { Link, useLocation } from 'wouter'
import { call, versionOf } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Check } from '../parts/check'
import { useEdit } from '../parts/form'
import { Listing } from '../parts/listing'
import { idOf } from '../parts/mapping'
import { NoneYet, WriteButton } from '../parts/offer'
import { Page, Section, State, type Back } from '../parts/parts'
import { ListPicker, Picker } from '../parts/picker'
import { Delete, isLoaded, RecordPage, Ref, refs, settingsTab, Toggle, Unloaded } from '../parts/record'
import { kinds } from '../parts/references'
import { Routes } from '../parts/routes'
import { RoleMappingInput } from '../parts/rows-input'
import { Form, Submit } from '../parts/submit'
import { moment, useText } from '../text/text'

const lists = ['realms'] as const
const back: Back = { to: '/kerberos', label: 'kerberos.title' }
type Realm = components['schemas']['KerberosRealm']

const Kerberos = () => <Routes of={{ '/kerberos/new': New, '/kerberos/:id': One }} list={All} />
export default Kerberos

const All = () => {
  const t = useText()
  return (
    <Page
      title={t('kerberos.title')}
      intro={t('kerberos.intro')}
      actions={
        <WriteButton component={Link} href="/kerberos/new">
          {t('kerberos.new')}
        </WriteButton>
      }
    >
      <Listing
        of={lists}
        ask={(page, signal) => call('get', '/admin/v1/kerberos-realms', { query: page, signal })}
        search={t('common.search_names')}
        rowKey={(r) => r.name}
        empty={<NoneYet text="kerberos.empty" next="kerberos.empty_next" />}
        columns={[
          { head: t('kerberos.realm'), cell: (r) => <Ref of="realms" value={r.name} /> },
          { head: t('kerberos.services'), cell: (r) => r.services.join(', ') },
          { head: t('common.status'), cell: (r) => <State on={r.enabled} /> },
        ]}
      />
    </Page>
  )
}

const New = () => {
  const t = useText()
  return (
    <Page title={t('kerberos.new')} intro={t('kerberos.intro')} back={back}>
      <Edit now={{}} />
    </Page>
  )
}

const One = ({ id }: { id: string }) => {
  const t = useText()
  const path = { id }
  const realm = useGet(['realms', id], '/admin/v1/kerberos-realms/{id}', { path })
  if (!isLoaded(realm)) return <Unloaded query={realm} title={id} back={back} />
  const r = realm.data
  const warning = { title: r.name, text: t('kerberos.delete_help'), changes: lists }
  return (
    <RecordPage
      title={r.name}
      back={back}
      state={<State on={r.enabled} />}
      actions={
        <>
          <Toggle
            enabled={r.enabled}
            {...warning}
            set={(enabled) => call('patch', '/admin/v1/kerberos-realms/{id}', { path, body: { enabled } })}
          />
          <Delete
            back={back}
            {...warning}
            word={r.name}
            act={() => call('delete', '/admin/v1/kerberos-realms/{id}', { path, match: versionOf(r) })}
          />
        </>
      }
      facts={[
        [t('kerberos.services'), r.services.join(', ')],
        [t('kerberos.keytab'), r.keys?.join(', ')],
        [t('kerberos.trusted'), refs('realms', r.trusted_realms)],
        [t('kerberos.user_store'), r.user_store && <Ref of="stores" value={r.user_store} />],
        [t('common.created'), moment(t, r.created_at)],
      ]}
      tabs={[settingsTab(<Edit now={r} exists />)]}
    >
      <Check of={r.enabled} intro={t('kerberos.check_help')} act={() => call('post', '/admin/v1/kerberos-realms/{id}/check', { path })} />
    </RecordPage>
  )
}

const base64 = async (file: File) => btoa(String.fromCharCode(...new Uint8Array(await file.arrayBuffer())))

const Edit = ({ now, exists }: { now: Partial<Realm>; exists?: boolean }) => {
  const t = useText()
  const [, go] = useLocation()
  const [file, setFile] = useState<File | null>(null)
  const form = useEdit(now, (now) => ({
    name: now.name ?? '',
    enabled: now.enabled ?? true,
    services: now.services ?? [],
    trusted_realms: now.trusted_realms ?? [],
    user_store: now.user_store ?? '',
    spnego: now.spnego ?? false,
    domain_sid: now.domain_sid ?? '',
    role_mapping: now.role_mapping ?? [],
    keytab: '',
  }))
  const v = form.values
  const path = { id: idOf(v.name) }
  const bodyOf = (x: typeof v) => ({
    ...x,
    keytab: x.keytab || undefined,
    user_store: x.user_store || undefined,
    domain_sid: x.domain_sid || undefined,
  })
  const save = useAct(
    () =>
      exists
        ? call('patch', '/admin/v1/kerberos-realms/{id}', { path, ...form.edit(bodyOf) })
        : call('post', '/admin/v1/kerberos-realms', { body: bodyOf(v) }),
    lists,
    () => exists || go(kinds.realms.page(v.name)),
  )
  return (
    <Form of={form} act={save}>
      <Section title={t('stores.where')}>
        <Stack>
          <TextInput label={t('kerberos.realm')} description={t('kerberos.realm_help')} required disabled={exists} {...form.text('name')} />
          <TagsInput label={t('kerberos.services')} description={t('kerberos.services_help')} {...form.pick('services')} />
          <FileInput
            label={t('kerberos.keytab')}
            description={t('kerberos.keytab_help')}
            required={!exists && v.services.length > 0}
            placeholder={exists ? t('managers.secret_kept') : t('common.choose_file')}
            value={v.keytab ? file : null}
            error={form.errorOf('keytab')}
            onChange={async (chosen) => {
              setFile(chosen)
              form.set('keytab', chosen ? await base64(chosen) : '')
            }}
          />
          <ListPicker of="realms" label={t('kerberos.trusted')} description={t('kerberos.trusted_help')} {...form.pick('trusted_realms')} />
          <Picker of="stores" label={t('kerberos.user_store')} {...form.pick('user_store')} />
          <Checkbox label={t('kerberos.spnego')} {...form.flag('spnego')} />
          <TextInput label={t('kerberos.domain_sid')} {...form.text('domain_sid')} />
          <RoleMappingInput label={t('kerberos.roles')} {...form.pick('role_mapping')} />
          {!exists && <Switch label={t('common.enabled')} {...form.flag('enabled')} />}
          <Submit />
        </Stack>
      </Section>
    </Form>
  )
}
