import { Anchor, Button, Checkbox, FileInput, Group, List, Stack, Switch, TagsInput, Text, Textarea, TextInput } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Link, Route, Switch as Routes, useLocation } from 'wouter'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { Check } from '../parts/check'
import { useForm } from '../parts/form'
import { idOf, pairsOf, pairsToText } from '../parts/mapping'
import { Danger, Failure, Listing, Loading, Page, Section, State, Submit, useAct } from '../parts/parts'
import { useText } from '../text/text'

const lists = ['realms'] as const
type Realm = components['schemas']['KerberosRealm']

const Kerberos = () => (
  <Routes>
    <Route path="/kerberos/new"><Edit now={{}} /></Route>
    <Route path="/kerberos/:id">{({ id }) => <One id={decodeURIComponent(id)} />}</Route>
    <Route><All /></Route>
  </Routes>
)
export default Kerberos

const All = () => {
  const t = useText()
  return (
    <Page title={t('kerberos.title')} intro={t('kerberos.intro')} actions={<Button component={Link} href="/kerberos/new">{t('kerberos.new')}</Button>}>
      <Listing of={lists} ask={(page, signal) => call('get', '/admin/v1/kerberos-realms', { query: page, signal })} search={t('common.search_names')} rowKey={(r) => r.name} empty={t('kerberos.empty')} columns={[
        { head: t('kerberos.realm'), cell: (r) => <Anchor component={Link} href={`/kerberos/${idOf(r.name)}`}>{r.name}</Anchor> },
        { head: t('kerberos.services'), cell: (r) => r.services.join(', ') },
        { head: t('common.status'), cell: (r) => <State on={r.enabled} /> },
      ]} />
    </Page>
  )
}

const One = ({ id }: { id: string }) => {
  const realm = useQuery({ queryKey: ['realms', id], queryFn: ({ signal }) => call('get', '/admin/v1/kerberos-realms/{id}', { path: { id }, signal }) })
  if (realm.isPending) return <Loading />
  if (realm.isError) return <Page title={id}><Failure error={realm.error} /></Page>
  return <Edit now={realm.data} exists key={JSON.stringify(realm.data)} />
}

const base64 = async (file: File) => btoa(String.fromCharCode(...new Uint8Array(await file.arrayBuffer())))

const Edit = ({ now, exists }: { now: Partial<Realm>; exists?: boolean }) => {
  const t = useText()
  const [, go] = useLocation()
  const [keytab, setKeytab] = useState<File | null>(null)
  const form = useForm({ name: now.name ?? '', enabled: now.enabled ?? true, services: now.services ?? [], trusted_realms: now.trusted_realms ?? [], user_store: now.user_store ?? '', spnego: now.spnego ?? false, domain_sid: now.domain_sid ?? '', role_mapping: pairsToText(now.role_mapping) })
  const v = form.values
  const path = { id: idOf(v.name) }
  const body = async () => ({ ...v, name: exists ? undefined : v.name, role_mapping: pairsOf(v.role_mapping), user_store: v.user_store || undefined, domain_sid: v.domain_sid || undefined, ...(keytab && { keytab: await base64(keytab) }) })
  const save = useAct(async () => (exists ? call('patch', '/admin/v1/kerberos-realms/{id}', { path, body: await body() }) : call('post', '/admin/v1/kerberos-realms', { body: await body() })), lists, () => go(`/kerberos/${idOf(v.name)}`))
  return (
    <Page title={exists ? v.name : t('kerberos.new')} intro={t('kerberos.intro')} actions={<Button component={Link} href="/kerberos" variant="default">{t('common.back')}</Button>}>
      {exists && <Check intro={t('kerberos.check_help')} act={() => call('post', '/admin/v1/kerberos-realms/{id}/check', { path })} />}
      <form onSubmit={(e) => { e.preventDefault(); save.mutate(undefined, { onError: form.setProblem }) }}>
        <Section title={t('stores.where')}>
          <Stack>
            <TextInput label={t('kerberos.realm')} description={t('kerberos.realm_help')} required disabled={exists} {...form.text('name')} />
            <TagsInput label={t('kerberos.services')} description={t('kerberos.services_help')} {...form.pick('services')} />
            <FileInput label={t('kerberos.keytab')} description={t('kerberos.keytab_help')} required={!exists && v.services.length > 0} placeholder={exists ? t('managers.secret_kept') : t('common.choose_file')} value={keytab} onChange={setKeytab} />
            {now.keys && <List size="sm">{now.keys.map((k) => <List.Item key={k}><Text size="sm">{k}</Text></List.Item>)}</List>}
            <TagsInput label={t('kerberos.trusted')} description={t('kerberos.trusted_help')} {...form.pick('trusted_realms')} />
            <TextInput label={t('kerberos.user_store')} {...form.text('user_store')} />
            <Checkbox label={t('kerberos.spnego')} {...form.flag('spnego')} />
            <TextInput label={t('kerberos.domain_sid')} {...form.text('domain_sid')} />
            <Textarea label={t('kerberos.roles')} description={t('stores.mapping_help')} autosize minRows={2} {...form.text('role_mapping')} />
            <Switch label={t('common.enabled')} {...form.flag('enabled')} />
            <Submit error={form.rest} busy={save.isPending} />
          </Stack>
        </Section>
      </form>
      {exists && <Group><Danger label={t('common.delete')} title={v.name} text={t('kerberos.delete_help')} word={v.name} act={() => call('delete', '/admin/v1/kerberos-realms/{id}', { path })} changes={lists} done={() => go('/kerberos')} /></Group>}
    </Page>
  )
}
