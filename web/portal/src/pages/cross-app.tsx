import { Checkbox, Stack, Switch, TagsInput, TextInput } from '@mantine/core'
import { Link, useLocation } from 'wouter'
import { call, versionOf } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { useEdit } from '../parts/form'
import { Listing } from '../parts/listing'
import { idOf } from '../parts/mapping'
import { WriteButton } from '../parts/offer'
import { Page, Section, State, To, type Back } from '../parts/parts'
import { ListPicker, Picker } from '../parts/picker'
import { Delete, isLoaded, RecordPage, Ref, refs, settingsTab, Toggle, Unloaded } from '../parts/record'
import { Routes } from '../parts/routes'
import { Form, Submit } from '../parts/submit'
import { useText } from '../text/text'

const lists = ['cross-app-rules'] as const
const back: Back = { to: '/cross-app', label: 'cross.title' }
type Rule = components['schemas']['CrossAppRule']

const pageOf = (name: string) => `/cross-app/rules/${idOf(name)}`

const CrossApp = () => <Routes of={{ '/cross-app/new': New, '/cross-app/rules/:id': One }} list={All} />
export default CrossApp

const All = () => {
  const t = useText()
  return (
    <Page
      title={t('cross.title')}
      intro={t('cross.intro')}
      actions={
        <WriteButton component={Link} href="/cross-app/new">
          {t('cross.new')}
        </WriteButton>
      }
    >
      <Listing
        of={lists}
        ask={(page, signal) => call('get', '/admin/v1/cross-app-rules', { query: page, signal })}
        search={t('common.search_names')}
        rowKey={(r) => r.name}
        empty={t('cross.empty')}
        columns={[
          {
            head: t('common.name'),
            cell: (r) => <To page={pageOf(r.name)}>{r.name}</To>,
          },
          { head: t('cross.client'), cell: (r) => <Ref of="clients" value={r.client_id} /> },
          {
            head: t('cross.users'),
            cell: (r) => (r.all_users ? t('cross.all_users') : [...(r.groups ?? []), ...(r.roles ?? [])].join(', ')),
          },
          { head: t('cross.server'), cell: (r) => r.audience },
          { head: t('cross.scopes'), cell: (r) => r.scopes?.join(' ') },
          { head: t('common.status'), cell: (r) => <State on={r.enabled} /> },
        ]}
      />
    </Page>
  )
}

const New = () => {
  const t = useText()
  return (
    <Page title={t('cross.new')} intro={t('cross.intro')} back={back}>
      <Edit now={{}} />
    </Page>
  )
}

const One = ({ id }: { id: string }) => {
  const t = useText()
  const path = { id }
  const rule = useGet([...lists, id], '/admin/v1/cross-app-rules/{id}', { path })
  if (!isLoaded(rule)) return <Unloaded query={rule} title={id} back={back} />
  const r = rule.data
  const warning = { title: r.name, text: t('cross.delete_help'), changes: lists }
  return (
    <RecordPage
      title={r.name}
      intro={r.description}
      back={back}
      state={<State on={r.enabled} />}
      actions={
        <>
          <Toggle
            enabled={r.enabled}
            {...warning}
            set={(enabled) => call('patch', '/admin/v1/cross-app-rules/{id}', { path, body: { enabled } })}
          />
          <Delete back={back} {...warning} act={() => call('delete', '/admin/v1/cross-app-rules/{id}', { path, match: versionOf(r) })} />
        </>
      }
      facts={[
        [t('cross.client'), <Ref of="clients" value={r.client_id} />],
        [t('cross.users'), r.all_users && t('cross.all_users')],
        [t('users.groups'), refs('groups', r.groups)],
        [t('users.roles'), refs('roles', r.roles)],
        [t('cross.server'), r.audience],
        [t('cross.resources'), r.resources?.join(', ')],
        [t('cross.scopes'), r.scopes?.join(', ')],
      ]}
      tabs={[settingsTab(<Edit now={r} exists />)]}
    />
  )
}

const Edit = ({ now, exists }: { now: Partial<Rule>; exists?: boolean }) => {
  const t = useText()
  const [, go] = useLocation()
  const form = useEdit(now, (now) => ({
    name: now.name ?? '',
    description: now.description ?? '',
    enabled: now.enabled ?? true,
    client_id: now.client_id ?? '',
    all_users: now.all_users ?? false,
    groups: now.groups ?? [],
    roles: now.roles ?? [],
    audience: now.audience ?? '',
    resources: now.resources ?? [],
    scopes: now.scopes ?? [],
    authorization_details_types: now.authorization_details_types ?? [],
    audience_client_id: now.audience_client_id ?? '',
    sso_client_id: now.sso_client_id ?? '',
    include_email: now.include_email ?? false,
  }))
  const v = form.values
  const path = { id: idOf(v.name) }
  const bodyOf = (x: typeof v) => (x.all_users ? { ...x, groups: [], roles: [] } : x)
  const save = useAct(
    () =>
      exists
        ? call('patch', '/admin/v1/cross-app-rules/{id}', { path, ...form.edit(bodyOf) })
        : call('post', '/admin/v1/cross-app-rules', { body: bodyOf(v) }),
    lists,
    () => exists || go(pageOf(v.name)),
  )
  return (
    <Form of={form} act={save}>
      <Section title={t('cross.rule')}>
        <Stack>
          <TextInput label={t('common.name')} required disabled={exists} {...form.text('name')} />
          <TextInput label={t('common.description')} {...form.text('description')} />
          {!exists && <Switch label={t('common.enabled')} {...form.flag('enabled')} />}
        </Stack>
      </Section>
      <Section title={t('cross.who')}>
        <Stack>
          <Picker of="clients" label={t('cross.client')} description={t('cross.client_help')} required {...form.pick('client_id')} />
          <Checkbox label={t('cross.all_users')} description={t('cross.all_users_help')} {...form.flag('all_users')} />
          <ListPicker of="groups" label={t('users.groups')} disabled={v.all_users} {...form.pick('groups')} />
          <ListPicker of="roles" label={t('users.roles')} disabled={v.all_users} {...form.pick('roles')} />
        </Stack>
      </Section>
      <Section title={t('cross.what')}>
        <Stack>
          <TextInput
            type="url"
            label={t('cross.server')}
            description={t('cross.server_help')}
            placeholder="https://auth.chat.example"
            required
            {...form.text('audience')}
          />
          <TagsInput label={t('cross.resources')} description={t('cross.resources_help')} {...form.pick('resources')} />
          <TagsInput label={t('cross.scopes')} description={t('cross.scopes_help')} splitChars={[' ']} {...form.pick('scopes')} />
          <TagsInput label={t('cross.details')} description={t('cross.details_help')} {...form.pick('authorization_details_types')} />
        </Stack>
      </Section>
      <Section title={t('cross.told')}>
        <Stack>
          <TextInput label={t('cross.other_id')} description={t('cross.other_id_help')} {...form.text('audience_client_id')} />
          <Picker of="clients" label={t('cross.sso')} description={t('cross.sso_help')} {...form.pick('sso_client_id')} />
          <Checkbox label={t('cross.email')} {...form.flag('include_email')} />
        </Stack>
      </Section>
      <Submit />
    </Form>
  )
}
