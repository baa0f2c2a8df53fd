import { Checkbox, Input, PasswordInput, Stack, TextInput } from '@mantine/core'
import { useState } from 'react'
import { useLocation } from 'wouter'
import { call } from '../api/client'
import { useGet } from '../api/queries'
import { useAct } from '../parts/act'
import { BinLink } from '../parts/bin'
import { Dialog } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { useForm } from '../parts/form'
import { Listing, Rows } from '../parts/listing'
import { NoneYet, WriteButton } from '../parts/offer'
import { Page, Section, State } from '../parts/parts'
import { Ref } from '../parts/record'
import { Routes } from '../parts/routes'
import { Form, Submit } from '../parts/submit'
import { moment, useText } from '../text/text'
import { SignUpSettings, Unapproved } from './sign-up'
import { heldRoles, lists, OneUser, unlocking } from './user'

const reader = 'keyraft-reader'
const builtInRoles = ['admin', reader, 'api-developer', 'developer', 'partner'] as const

const Users = () => <Routes of={{ '/users/:id': OneUser }} list={All} />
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
        empty={<NoneYet text="users.empty" next="users.empty_next" />}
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
    [reader]: false,
    'api-developer': false,
    developer: false,
    partner: false,
    must_change_password: true,
  })
  const v = form.values
  const found = useGet(['roles', 'has', reader], '/admin/v1/roles', { query: { search: reader } }, { enabled: opened })
  const lacksReaders = found.data?.items.every((role) => role.name !== reader) // as at feature level 1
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
        <Stack role="group" aria-label={t('users.roles')} gap="sm">
          <Input.Label component="div" mb={0}>
            {t('users.roles')}
          </Input.Label>
          {builtInRoles
            .filter((role) => role !== reader || !lacksReaders)
            .map((role) => (
              <Checkbox key={role} label={t(`users.${role}`)} description={t(`users.${role}_help`)} {...form.flag(role)} />
            ))}
        </Stack>
        <Submit label={t('common.create')} />
      </Form>
    </Dialog>
  )
}
