import { Alert, Checkbox, Group, SimpleGrid, Stack, Text, TextInput } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { call } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct, type Sure } from '../parts/act'
import { Once } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { useEdit } from '../parts/form'
import { WriteButton } from '../parts/offer'
import { Section, State, type Back } from '../parts/parts'
import { ListPicker } from '../parts/picker'
import { Endings } from '../parts/receipt'
import { Delete, isLoaded, RecordPage, Ref, refs, RevokeThese, settingsTab, Toggle, Unloaded } from '../parts/record'
import { Form, Submit } from '../parts/submit'
import { UserMail } from '../parts/user-mail'
import type { Key } from '../text/en'
import { moment, useText } from '../text/text'
import { SignedUp } from './sign-up'
import { SignIns } from './user-sign-ins'

export const lists = ['users'] as const
const back: Back = { to: '/users', label: 'users.title' }

export const heldRoles = (u: { roles?: string[]; lapsed_roles?: string[] }) =>
  refs(
    'roles',
    u.roles?.filter((role) => !u.lapsed_roles?.includes(role)),
  )

export const unlocking = (id: string) => call('delete', '/admin/v1/users/{id}/lockout', { path: { id } })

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

export const OneUser = ({ id }: { id: string }) => {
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
  const typesPassword = !u.identity_provider && !u.cut_off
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
            <Alert color="yellow" role="status">
              {t('users.is_locked', { time: moment(t, u.locked_until) })}
            </Alert>
          )}
          {u.cut_off && (
            <Alert color="yellow" role="status">
              {t('users.is_cut_off')}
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
        [t('users.given_roles'), u.given_roles?.map((given) => `${given.role} (${given.provider})`).join(', ')],
        [t('users.lapsed_roles'), u.lapsed_roles?.join(', ')],
        [t('users.groups'), refs('groups', u.groups)],
        [t('users.provider'), u.identity_provider && <Ref of="providers" value={u.identity_provider} />],
        [t('users.provider_subject'), u.provider_subject],
        [t('kerberos.user_store'), u.user_store && typesPassword && <Ref of="stores" value={u.user_store} />],
        [t('scim.source'), u.scim_source && <Ref of="scim-sources" value={u.scim_source} />],
        [t('common.created'), moment(t, u.created_at)],
      ]}
      tabs={[
        settingsTab(<Profile id={id} now={u} />),
        { id: 'sign-ins', label: 'tab.sign_ins', content: <SignIns id={id} username={u.username} /> },
      ]}
    >
      {typesPassword && u.enabled && (
        <>
          <Section title={t('users.password')}>
            <Stack>
              <Group gap="xs">
                {!u.user_store && (
                  <WriteButton variant="light" {...reset.button()}>
                    {t('users.reset')}
                  </WriteButton>
                )}
                <WriteButton variant="default" {...unlock.button()}>
                  {t('users.unlock')}
                </WriteButton>
              </Group>
              <Failure error={unlock.error ?? reset.error} />
            </Stack>
          </Section>
          <UserMail user={u} key={u.email} />
        </>
      )}
      {link && (
        <Once title={t('users.reset')} values={[{ label: t('users.reset_link'), value: link }]} onClose={() => setLink(undefined)} />
      )}
    </RecordPage>
  )
}

const Profile = ({ id, now }: { id: string; now: components['schemas']['User'] }) => {
  const t = useText()
  const form = useEdit(now, (now) => ({
    name: now.name ?? '',
    email: now.email ?? '',
    email_verified: Boolean(now.email_verified),
    roles: now.roles ?? [],
    groups: now.groups ?? [],
  }))
  const v = form.values
  const given = now.given_roles?.map((g) => g.role) ?? []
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
          <ListPicker
            of="roles"
            label={t('users.roles')}
            description={given.length > 0 && t('users.given_roles_help', { names: given.join(', ') })}
            {...form.pick('roles')}
            value={v.roles.filter((role) => !given.includes(role))}
            onChange={(own) => form.set('roles', [...new Set([...own, ...given])])}
          />
          <ListPicker of="groups" label={t('users.groups')} {...form.pick('groups')} />
        </SimpleGrid>
        <Submit />
      </Form>
    </Section>
  )
}
