import { Checkbox, NativeSelect, PasswordInput, SimpleGrid, Stack, Switch, TagsInput, Textarea, TextInput } from '@mantine/core'
import { useState } from 'react'
import { Link, useLocation } from 'wouter'
import { call, versionOf } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Check } from '../parts/check'
import { useEdit } from '../parts/form'
import { Listing } from '../parts/listing'
import { idOf, pairsOf, pairsToText } from '../parts/mapping'
import { WriteButton } from '../parts/offer'
import { lines, wholeOf } from '../parts/parse'
import { Page, Section, State, type Back } from '../parts/parts'
import { Delete, isLoaded, RecordPage, Ref, settingsTab, Toggle, Unloaded } from '../parts/record'
import { kinds } from '../parts/references'
import { Routes } from '../parts/routes'
import { RoleMappingInput } from '../parts/rows-input'
import { Form, Submit } from '../parts/submit'
import { useText } from '../text/text'

const lists = ['stores'] as const
const back: Back = { to: '/user-stores', label: 'stores.title' }
type Store = components['schemas']['UserStore']

const types: { value: Store['type']; label: string }[] = [
  { value: 'ldap', label: 'LDAP' },
  { value: 'active_directory', label: 'Active Directory' },
  { value: 'samba', label: 'Samba AD' },
  { value: 'openldap', label: 'OpenLDAP' },
  { value: '389ds', label: '389 Directory Server' },
  { value: 'freeipa', label: 'FreeIPA' },
]

const UserStores = () => <Routes of={{ '/user-stores/new': New, '/user-stores/:id': One }} list={All} />
export default UserStores

const All = () => {
  const t = useText()
  return (
    <Page
      title={t('stores.title')}
      intro={t('stores.intro')}
      actions={
        <WriteButton component={Link} href="/user-stores/new">
          {t('stores.new')}
        </WriteButton>
      }
    >
      <Listing
        of={lists}
        ask={(page, signal) => call('get', '/admin/v1/user-stores', { query: page, signal })}
        search={t('common.search_names')}
        rowKey={(s) => s.name}
        empty={t('stores.empty')}
        columns={[
          { head: t('stores.domain'), cell: (s) => <Ref of="stores" value={s.name} /> },
          { head: t('stores.urls'), cell: (s) => s.urls.join(', ') },
          { head: t('stores.order'), cell: (s) => s.order },
          { head: t('common.status'), cell: (s) => <State on={s.enabled} /> },
        ]}
      />
    </Page>
  )
}

const New = () => {
  const t = useText()
  return (
    <Page title={t('stores.new')} intro={t('stores.read_only')} back={back}>
      <Edit now={{}} />
    </Page>
  )
}

const One = ({ id }: { id: string }) => {
  const t = useText()
  const path = { id }
  const [somebody, setSomebody] = useState('')
  const store = useGet(['stores', id], '/admin/v1/user-stores/{id}', { path })
  if (!isLoaded(store)) return <Unloaded query={store} title={id} back={back} />
  const s = store.data
  return (
    <RecordPage
      title={s.name}
      intro={s.display_name}
      back={back}
      state={<State on={s.enabled} />}
      actions={
        <>
          <Toggle
            enabled={s.enabled}
            title={s.name}
            text={t('stores.enabled_help')}
            changes={lists}
            set={(enabled) => call('patch', '/admin/v1/user-stores/{id}', { path, body: { enabled } })}
          />
          <Delete
            back={back}
            title={s.name}
            text={t('stores.delete_help')}
            holders={{ store: s.name }}
            word={s.name}
            changes={lists}
            act={() => call('delete', '/admin/v1/user-stores/{id}', { path, match: versionOf(s) })}
          />
        </>
      }
      facts={[
        [t('managers.type'), types.find(({ value }) => value === s.type)?.label],
        [t('stores.urls'), s.urls.join(', ')],
        [t('stores.order'), String(s.order)],
        [t('stores.bind_dn'), s.bind_dn],
        [t('stores.user_base'), s.user_base],
        [t('stores.group_base'), s.group_base],
      ]}
      tabs={[settingsTab(<Edit now={s} exists />)]}
    >
      <Check
        of={[s.enabled, somebody]}
        intro={t('stores.check_help')}
        act={() => call('post', '/admin/v1/user-stores/{id}/check', { path, body: somebody ? { username: somebody } : {} })}
      >
        <TextInput mb="sm" maw={320} label={t('stores.somebody')} value={somebody} onChange={(e) => setSomebody(e.currentTarget.value)} />
      </Check>
    </RecordPage>
  )
}

/** usualMapping is what a store without a mapping reads (identity/provision.go). Any mapping replaces all of it. */
const usualMapping =
  'mail = email\ndisplayName = name\ngivenName = given_name\nsn = family_name\ntelephoneNumber = phone_number\npreferredLanguage = locale'

const Edit = ({ now, exists }: { now: Partial<Store>; exists?: boolean }) => {
  const t = useText()
  const [, go] = useLocation()
  const form = useEdit(now, (now) => ({
    name: now.name ?? '',
    type: now.type ?? 'ldap',
    enabled: now.enabled ?? true,
    order: String(now.order ?? 0),
    urls: (now.urls ?? []).join('\n'),
    start_tls: now.start_tls ?? false,
    certificates: now.certificates ?? '',
    bind_dn: now.bind_dn ?? '',
    bind_password: '',
    user_base: now.user_base ?? '',
    user_filter: now.user_filter ?? '',
    login_attributes: now.login_attributes ?? [],
    group_base: now.group_base ?? '',
    claim_mapping: pairsToText(now.claim_mapping) || usualMapping,
    role_mapping: now.role_mapping ?? [],
    trust_email: now.trust_email ?? false,
    password_change_url: now.password_change_url ?? '',
  }))
  const v = form.values
  const bodyOf = (v: typeof form.values) => ({
    ...v,
    order: wholeOf('order', v.order, true),
    urls: lines(v.urls),
    claim_mapping: v.claim_mapping === usualMapping ? [] : pairsOf(v.claim_mapping),
    bind_password: v.bind_password || undefined,
    login_attributes: v.login_attributes.length ? v.login_attributes : undefined,
    user_filter: v.user_filter || undefined,
    group_base: v.group_base || undefined,
    certificates: v.certificates || undefined,
    bind_dn: v.bind_dn || undefined,
  })
  const path = { id: idOf(v.name) }
  const save = useAct(
    () =>
      exists
        ? call('patch', '/admin/v1/user-stores/{id}', { path, ...form.edit(bodyOf) })
        : call('post', '/admin/v1/user-stores', { body: bodyOf(v) }),
    lists,
    () => exists || go(kinds.stores.page(v.name)),
  )
  return (
    <Form of={form} act={save}>
      <Section title={t('stores.where')}>
        <Stack>
          <SimpleGrid cols={{ base: 1, sm: 2 }}>
            <TextInput label={t('stores.domain')} description={t('stores.domain_help')} required disabled={exists} {...form.text('name')} />
            <NativeSelect label={t('managers.type')} data={types} {...form.text('type')} />
            <TextInput label={t('stores.order')} description={t('stores.order_help')} inputMode="numeric" {...form.text('order')} />
          </SimpleGrid>
          <Textarea label={t('stores.urls')} description={t('stores.urls_help')} required autosize minRows={2} {...form.text('urls')} />
          <Checkbox label={t('stores.start_tls')} {...form.flag('start_tls')} />
          <Textarea
            label={t('stores.certificates')}
            description={t('stores.certificates_help')}
            autosize
            minRows={2}
            maxRows={6}
            {...form.text('certificates')}
          />
          <SimpleGrid cols={{ base: 1, sm: 2 }}>
            <TextInput label={t('stores.bind_dn')} {...form.text('bind_dn')} />
            <PasswordInput
              label={t('users.password')}
              autoComplete="off"
              placeholder={exists ? t('managers.secret_kept') : ''}
              {...form.text('bind_password')}
            />
          </SimpleGrid>
          {!exists && <Switch label={t('common.enabled')} description={t('stores.enabled_help')} {...form.flag('enabled')} />}
        </Stack>
      </Section>
      <Section title={t('stores.people')}>
        <Stack>
          <TextInput label={t('stores.user_base')} required {...form.text('user_base')} />
          <SimpleGrid cols={{ base: 1, sm: 2 }}>
            <TextInput label={t('stores.user_filter')} {...form.text('user_filter')} />
            <TagsInput
              label={t('stores.login_attributes')}
              placeholder={v.login_attributes.length ? '' : t('common.default')}
              {...form.pick('login_attributes')}
            />
            <TextInput label={t('stores.group_base')} description={t('stores.group_base_help')} {...form.text('group_base')} />
            <TextInput
              label={t('stores.change_url')}
              description={t('stores.change_url_help')}
              type="url"
              {...form.text('password_change_url')}
            />
          </SimpleGrid>
          <RoleMappingInput label={t('stores.roles')} {...form.pick('role_mapping')} />
          <Textarea
            label={t('stores.claims')}
            description={t('stores.mapping_help')}
            autosize
            minRows={2}
            {...form.text('claim_mapping')}
          />
          <Checkbox label={t('stores.trust_email')} {...form.flag('trust_email')} />
        </Stack>
      </Section>
      <Submit />
    </Form>
  )
}
