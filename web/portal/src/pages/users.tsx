import { Alert, Checkbox, Group, PasswordInput, SimpleGrid, Stack, Text, TextInput } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Route, Switch as Routes, useLocation } from 'wouter'
import { call } from '../api/client'
import { useGet } from '../api/queries'
import { useAct, type Sure } from '../parts/act'
import { BinLink } from '../parts/bin'
import { Danger, Dialog, Once } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { useEdit, useForm } from '../parts/form'
import { Listing, Rows } from '../parts/listing'
import { WriteButton } from '../parts/offer'
import { Page, Section, State, type Back } from '../parts/parts'
import { ListPicker } from '../parts/picker'
import { Endings } from '../parts/receipt'
import { Delete, isLoaded, RecordPage, Ref, refs, RevokeThese, settingsTab, Toggle, Unloaded } from '../parts/record'
import { Form, Submit } from '../parts/submit'
import { UserMail } from '../parts/user-mail'
import type { Key } from '../text/en'
import { moment, useText } from '../text/text'
import { SignedUp, SignUpSettings, Unapproved } from './sign-up'

const lists = ['users'] as const
const back: Back = { to: '/users', label: 'users.title' }
const builtInRoles = ['admin', 'api-developer', 'developer', 'partner'] as const

const heldRoles = (u: { roles?: string[]; lapsed_roles?: string[] }) =>
  refs(
    'roles',
    u.roles?.filter((role) => !u.lapsed_roles?.includes(role)),
  )

const Users = () => (
  <Routes>
    <Route path="/users/:id">{({ id }) => <One id={decodeURIComponent(id)} />}</Route>
    <Route>
      <All />
    </Route>
  </Routes>
)
export default Users

const All = () => {
  const t = useText()
  const [making, setMaking] = useState(false)
  const [setting, setSetting] = useState(false)
  return (
    <Page
      title={t('users.title')}
      intro={t('users.intro')}
      actions={
        <>
          <WriteButton variant="light" onClick={() => setSetting(true)}>
            {t('sign_up.title')}
          </WriteButton>
          <WriteButton onClick={() => setMaking(true)}>{t('users.new')}</WriteButton>
        </>
      }
    >
      <Unapproved />
      <Locked />
      <Listing
        of={['users']}
        ask={(page, signal) => call('get', '/admin/v1/users', { query: { ...page, order: 'name' }, signal })}
        search={t('users.search')}
        rowKey={(u) => u.id}
        empty={t('users.empty')}
        columns={[
          { head: t('users.username'), cell: (u) => <Ref of="users" value={u.id} name={u.username} /> },
          { head: t('users.full_name'), cell: (u) => u.name ?? '' },
          { head: t('users.email'), cell: (u) => u.email ?? '' },
          { head: t('users.roles'), cell: (u) => heldRoles(u) },
          { head: t('common.status'), cell: (u) => <State on={u.enabled} /> },
        ]}
      />
      <BinLink kind="user" />
      {setting && <SignUpSettings onClose={() => setSetting(false)} />}
      <New opened={making} onClose={() => setMaking(false)} />
    </Page>
  )
}

const unlocking = (id: string) => call('delete', '/admin/v1/users/{id}/lockout', { path: { id } })

/** Locked lists any accounts that are locked after too many wrong passwords. */
const Locked = () => {
  const t = useText()
  const list = useGet(
    ['users', 'locked'],
    '/admin/v1/users',
    { query: { locked: true, order: 'name', limit: 50 } },
    { refetchInterval: 30_000 },
  )
  const unlock = useAct(unlocking, lists, undefined, 'users.unlocked')
  if (!list.data?.items.length) return null
  return (
    <Section title={t('users.locked')} intro={t('users.locked_help')}>
      <Failure error={unlock.error} />
      <Rows
        rows={list.data.items}
        rowKey={(u) => u.id}
        columns={[
          { head: t('users.username'), cell: (u) => <Ref of="users" value={u.id} name={u.username} /> },
          { head: t('users.locked_until'), cell: (u) => moment(t, u.locked_until!) },
          {
            head: `!${t('common.actions')}`,
            end: true,
            cell: (u) => (
              <WriteButton size="compact-sm" variant="subtle" {...unlock.button(u.id)}>
                {t('users.unlock')}
              </WriteButton>
            ),
          },
        ]}
      />
    </Section>
  )
}

const New = ({ opened, onClose }: { opened: boolean; onClose: () => void }) => {
  const t = useText()
  const [, go] = useLocation()
  const form = useForm({
    username: '',
    password: '',
    email: '',
    name: '',
    admin: false,
    'api-developer': false,
    developer: false,
    partner: false,
    must_change_password: true,
  })
  const v = form.values
  const create = useAct(
    () => {
      const roles = builtInRoles.filter((name) => v[name])
      return call('post', '/admin/v1/users', {
        body: {
          username: v.username,
          password: v.password || undefined,
          email: v.email || undefined,
          name: v.name || undefined,
          roles,
          must_change_password: v.must_change_password && Boolean(v.password),
        },
      })
    },
    lists,
    (u) => {
      onClose()
      go(`/users/${encodeURIComponent(u.id)}`)
    },
  )
  return (
    <Dialog title={t('users.new')} opened={opened} onClose={onClose}>
      <Form of={form} act={create}>
        <TextInput label={t('users.username')} required autoComplete="off" data-autofocus {...form.text('username')} />
        <TextInput label={t('users.full_name')} autoComplete="off" {...form.text('name')} />
        <TextInput label={t('users.email')} type="email" autoComplete="off" {...form.text('email')} />
        <PasswordInput
          label={t('users.password')}
          description={t('mail.no_password')}
          autoComplete="new-password"
          {...form.text('password')}
        />
        <Checkbox label={t('users.must_change')} {...form.flag('must_change_password')} />
        {builtInRoles.map((role) => (
          <Checkbox key={role} label={t(`users.${role}`)} description={t(`users.${role}_help`)} {...form.flag(role)} />
        ))}
        <Submit label={t('common.create')} />
      </Form>
    </Dialog>
  )
}

/** browserOf returns the browser's name from a User-Agent. Most agents name several browsers, so the first match wins. */
const browserOf = (agent: string) => {
  const first = (names: string[]) =>
    names
      .map((n) => n.split('='))
      .find(([mark]) => agent.includes(mark))
      ?.at(-1)
  const browser = first(['Edg=Edge', 'OPR/=Opera', 'Firefox', 'FxiOS=Firefox', 'CriOS=Chrome', 'Chrome', 'Safari'])
  return browser
    ? [browser, first(['Android', 'iPhone', 'iPad', 'Windows', 'CrOS=ChromeOS', 'Mac OS X=macOS', 'Linux'])].filter(Boolean).join(', ')
    : agent
}

/** Suspends says which applications end with a user and which go on, and what ends or cannot be ended at other key managers. */
const Suspends = ({ id }: { id: string }) => {
  const t = useText()
  const { data, error } = useQuery({
    queryKey: ['leaving of', id],
    gcTime: 0,
    queryFn: ({ signal }) => call('post', '/admin/v1/revocations/preview', { body: { subject: id }, signal }),
  })
  const of = data?.suspends
  return (
    <Stack gap="xs" role="status">
      <Failure error={error} />
      {data?.ended?.map((e, i) => (
        <Text size="sm" key={i}>
          {t('users.ends_elsewhere', { name: e.key_manager })}
        </Text>
      ))}
      <Endings of={{ not_ended: data?.not_ended }} />
      {of && (
        <>
          <Text size="sm">{t('users.suspends', { n: of.count, names: of.names.join(', ') })}</Text>
          <Endings of={of} />
        </>
      )}
      {data?.shared_applications && (
        <Text size="sm">
          {t('users.leaves_shared', { n: data.shared_applications.count, names: data.shared_applications.names.join(', ') })}
        </Text>
      )}
      {data?.owned_apis && (
        <Text size="sm">{t('users.leaves_apis', { n: data.owned_apis.count, names: data.owned_apis.names.join(', ') })}</Text>
      )}
    </Stack>
  )
}

const One = ({ id }: { id: string }) => {
  const t = useText()
  const [link, setLink] = useState<string>()
  const path = { id }
  const user = useGet(['users', id], '/admin/v1/users/{id}', { path })
  const unlock = useAct(() => unlocking(id), lists, undefined, 'users.unlocked')
  const reset = useAct(
    () => call('post', '/admin/v1/users/{id}/reset-link', { path }),
    lists,
    (r) => setLink(r.url),
  )
  if (!isLoaded(user)) return <Unloaded query={user} title={id} back={back} />
  const u = user.data
  const warning = (text: Key) => ({
    title: u.username,
    text: (
      <Stack gap="xs">
        {t(text)}
        <Suspends id={id} />
      </Stack>
    ),
    changes: lists,
  })
  return (
    <RecordPage
      title={u.name || u.username}
      back={back}
      state={<State on={u.enabled} />}
      actions={
        <>
          <RevokeThese of={{ subject: id }} />
          <Toggle
            enabled={u.enabled}
            {...warning('users.disable_help')}
            set={(enabled, query) => call('patch', '/admin/v1/users/{id}', { path, query, body: { enabled } })}
          />
          <Delete
            toBin
            back={back}
            {...warning('users.delete_help')}
            word={u.username}
            act={(query) => call('delete', '/admin/v1/users/{id}', { path, query })}
          />
        </>
      }
      notices={
        <>
          <SignedUp user={u} />
          {u.locked_until && (
            <Alert color="yellow" variant="light" role="status">
              {t('users.is_locked', { time: moment(t, u.locked_until) })}
            </Alert>
          )}
          {u.scim_source && (
            <Alert color="blue" role="note">
              {t('scim.managed', { source: u.scim_source })}
            </Alert>
          )}
        </>
      }
      facts={[
        [t('users.username'), u.username],
        [t('users.email'), u.email],
        [t('tenants.id'), u.id],
        [t('users.roles'), heldRoles(u)],
        [t('users.lapsed_roles'), u.lapsed_roles?.join(', ')],
        [t('users.groups'), refs('groups', u.groups)],
        [t('kerberos.user_store'), u.user_store && <Ref of="stores" value={u.user_store} />],
        [t('scim.source'), u.scim_source && <Ref of="scim-sources" value={u.scim_source} />],
        [t('common.created'), moment(t, u.created_at)],
      ]}
      tabs={[
        settingsTab(<Profile id={id} now={u} />),
        { id: 'sign-ins', label: 'tab.sign_ins', content: <SignIns id={id} username={u.username} /> },
      ]}
    >
      <Section title={t('users.password')}>
        <Stack>
          <Group gap="xs">
            <WriteButton variant="light" {...reset.button()}>
              {t('users.reset')}
            </WriteButton>
            <WriteButton variant="default" {...unlock.button()}>
              {t('users.unlock')}
            </WriteButton>
          </Group>
          <Failure error={unlock.error ?? reset.error} />
        </Stack>
      </Section>
      <UserMail user={u} key={u.email} />
      {link && (
        <Once title={t('users.reset')} values={[{ label: t('users.reset_link'), value: link }]} onClose={() => setLink(undefined)} />
      )}
    </RecordPage>
  )
}

/** SignIns lists a user's sessions, second factors and consents. */
const SignIns = ({ id, username }: { id: string; username: string }) => {
  const t = useText()
  const path = { id }
  const sessions = useGet(['users', id, 'sessions'], '/admin/v1/users/{id}/sessions', { path })
  const consents = useGet(['users', id, 'consents'], '/admin/v1/users/{id}/consents', { path })
  const factors = useGet(['users', id, 'credentials'], '/admin/v1/users/{id}/credentials', { path })
  return (
    <>
      <Section
        title={t('users.sessions')}
        actions={
          <Danger
            subtle
            label={t('users.end_sessions')}
            title={username}
            text={t('users.end_sessions_help')}
            act={() => call('delete', '/admin/v1/users/{id}/logins', { path })}
            changes={lists}
          />
        }
      >
        <Failure error={sessions.error} />
        {sessions.data?.items.length === 0 ? (
          <Text size="sm" c="dimmed">
            {t('users.no_sessions')}
          </Text>
        ) : (
          <Rows
            rows={(sessions.data?.items ?? []).toSorted((a, b) => b.created_at - a.created_at)}
            rowKey={(s) => s.id}
            columns={[
              { head: t('common.created'), cell: (s) => moment(t, s.created_at) },
              { head: t('cluster.address'), cell: (s) => s.address ?? '' },
              { head: t('users.browser'), cell: (s) => <span title={s.user_agent}>{browserOf(s.user_agent ?? '')}</span> },
              {
                head: `!${t('common.actions')}`,
                end: true,
                cell: (s) => (
                  <Danger
                    subtle
                    label={t('app.sign_out')}
                    title={t('app.sign_out')}
                    text={`${browserOf(s.user_agent ?? s.id)}, ${moment(t, s.created_at)}`}
                    act={() => call('delete', '/admin/v1/users/{id}/sessions/{sid}', { path: { id, sid: s.id } })}
                    changes={lists}
                  />
                ),
              },
            ]}
          />
        )}
      </Section>
      {Boolean(factors.data?.items.length) && (
        <Section title={t('users.credentials')}>
          <Rows
            rows={factors.data!.items}
            rowKey={(c) => c.id}
            columns={[
              { head: t('common.name'), cell: (c) => c.name || t(`users.factor.${c.kind}`) },
              { head: t('common.created'), cell: (c) => moment(t, c.created_at) },
              {
                head: `!${t('common.actions')}`,
                end: true,
                cell: (c) => (
                  <Danger
                    subtle
                    label={t('common.delete')}
                    title={t(`users.factor.${c.kind}`)}
                    text={c.name ?? ''}
                    act={() => call('delete', '/admin/v1/users/{id}/credentials/{credential}', { path: { id, credential: c.id } })}
                    changes={lists}
                  />
                ),
              },
            ]}
          />
        </Section>
      )}
      {Boolean(consents.data?.items.length) && (
        <Section title={t('users.consents')}>
          <Rows
            rows={consents.data!.items}
            rowKey={(c) => c.client_id}
            columns={[
              { head: t('explain.client'), cell: (c) => <Ref of="clients" value={c.client_id} /> },
              { head: t('clients.scope'), cell: (c) => c.scopes.join(' ') },
              {
                head: `!${t('common.actions')}`,
                end: true,
                cell: (c) => (
                  <Danger
                    subtle
                    label={t('common.delete')}
                    title={c.client_id}
                    text={c.scopes.join(' ')}
                    act={() => call('delete', '/admin/v1/users/{id}/consents/{client}', { path: { id, client: c.client_id } })}
                    changes={lists}
                  />
                ),
              },
            ]}
          />
        </Section>
      )}
    </>
  )
}

const read = (id: string) => call('get', '/admin/v1/users/{id}', { path: { id } })

const Profile = ({ id, now }: { id: string; now: Awaited<ReturnType<typeof read>> }) => {
  const t = useText()
  const form = useEdit(now, (now) => ({
    name: now.name ?? '',
    email: now.email ?? '',
    email_verified: Boolean(now.email_verified),
    roles: now.roles ?? [],
    groups: now.groups ?? [],
  }))
  const v = form.values
  const save = useAct(
    (query: Sure) =>
      call('patch', '/admin/v1/users/{id}', {
        path: { id },
        query,
        seen: form.seen,
        body: { ...v, name: v.name || null, email: v.email || null, email_verified: now.user_store ? undefined : v.email_verified },
      }),
    lists,
  )
  const changeAddress = (email: string) => {
    form.set('email', email)
    form.set('email_verified', email === now.email && Boolean(now.email_verified)) // nobody has verified a new address
  }
  return (
    <Section>
      <Form of={form} act={save}>
        <SimpleGrid cols={{ base: 1, sm: 2 }}>
          <TextInput label={t('users.full_name')} {...form.text('name')} />
          <Stack gap="xs">
            <TextInput
              label={t('users.email')}
              type="email"
              {...form.text('email')}
              onChange={(e) => changeAddress(e.currentTarget.value)}
            />
            {v.email && !now.user_store && (
              <Checkbox label={t('mail.verified')} description={t('mail.verified_help')} {...form.flag('email_verified')} />
            )}
          </Stack>
          <ListPicker of="roles" label={t('users.roles')} {...form.pick('roles')} />
          <ListPicker of="groups" label={t('users.groups')} {...form.pick('groups')} />
        </SimpleGrid>
        <Submit />
      </Form>
    </Section>
  )
}
