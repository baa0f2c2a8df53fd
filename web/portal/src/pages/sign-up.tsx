import { Alert, Radio, Stack, TagsInput, Text, TextInput } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useContext } from 'react'
import { call, collect } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Dialog } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { useEdit } from '../parts/form'
import { Rows } from '../parts/listing'
import { WriteButton } from '../parts/offer'
import { wholeOf } from '../parts/parse'
import { Loading, Section } from '../parts/parts'
import { isLoaded, Ref } from '../parts/record'
import { SessionContext, useRights } from '../parts/session'
import { Form, Submit } from '../parts/submit'
import { moment, useText } from '../text/text'

type Schemas = components['schemas']

const lists = ['users'] as const
const approving = (u: Schemas['User']) =>
  call('patch', '/admin/v1/users/{id}', { path: { id: u.id }, match: `"${u.generation}"`, body: { roles: ['partner'] } })

const useTenant = () => {
  const { tenant: id } = useContext(SessionContext)
  return useGet(['tenants', id], '/admin/v1/tenants/{id}', { path: { id } }, { enabled: useRights().admin })
}

/** SignUpSettings says whether partners can create their own accounts. */
export const SignUpSettings = ({ onClose }: { onClose: () => void }) => {
  const t = useText()
  const now = useTenant()
  return (
    <Dialog title={t('sign_up.title')} opened onClose={onClose}>
      {isLoaded(now) ? <Settings now={now.data} onClose={onClose} /> : now.isPending ? <Loading /> : <Failure error={now.error} />}
    </Dialog>
  )
}

const modes = ['off', 'approval', 'open'] as const
const mostOpenAPIs = 200 // that the dialog lists

/** OpenAPIs lists what everybody who signs up can call. */
const OpenAPIs = () => {
  const t = useText()
  const open = useQuery({
    queryKey: ['apis', 'open'],
    staleTime: 0,
    queryFn: ({ signal }) => collect((cursor) => call('get', '/admin/v1/apis', { query: { open: true, cursor }, signal }), mostOpenAPIs),
  })
  if (open.isPending) return <Loading />
  if (open.isError) return <Failure error={open.error} />
  if (open.data.length === 0) return <Text size="sm">{t('sign_up.no_open_apis')}</Text>
  const names = open.data.map((api) => api.name).join(', ') + (open.data.length >= mostOpenAPIs ? ' …' : '')
  return (
    <Alert color="yellow" role="status">
      {t('sign_up.open_apis', { names })}
    </Alert>
  )
}

const Settings = ({ now, onClose }: { now: Schemas['Tenant']; onClose: () => void }) => {
  const t = useText()
  const form = useEdit(now, (now) => ({
    sign_up: now.sign_up ?? 'off',
    sign_up_domains: now.sign_up_domains ?? [],
    sign_up_notify: now.sign_up_notify ?? '',
    sign_up_limit: String(now.sign_up_limit ?? ''),
  }))
  const save = useAct(
    () =>
      call('patch', '/admin/v1/tenants/{id}', {
        path: { id: now.id },
        ...form.edit((v) => ({
          ...v,
          sign_up_notify: v.sign_up_notify.trim() || null,
          sign_up_limit: wholeOf('sign_up_limit', v.sign_up_limit),
        })),
      }),
    ['tenants'],
    onClose,
  )
  return (
    <Form of={form} act={save}>
      <Text size="sm">{t('sign_up.intro')}</Text>
      <Radio.Group label={t('sign_up.mode')} {...form.pick('sign_up')}>
        <Stack gap="xs" my="xs">
          {modes.map((mode) => (
            <Radio key={mode} value={mode} label={t(`sign_up.${mode}`)} />
          ))}
        </Stack>
      </Radio.Group>
      {form.values.sign_up !== 'off' && <OpenAPIs />}
      <TagsInput
        label={t('sign_up.domains')}
        description={t('sign_up.domains_help')}
        placeholder="partner.example"
        {...form.pick('sign_up_domains')}
      />
      <TextInput label={t('sign_up.notify')} type="email" {...form.text('sign_up_notify')} />
      <TextInput
        label={t('sign_up.limit')}
        description={t('sign_up.limit_help')}
        inputMode="numeric"
        placeholder="50"
        {...form.text('sign_up_limit')}
      />
      <Submit />
    </Form>
  )
}

/** useUnapproved returns the first accounts that wait for the user's approval. */
export const useUnapproved = () => {
  const enabled = useTenant().data?.sign_up === 'approval'
  return useQuery({
    queryKey: ['users', 'unapproved'],
    enabled,
    queryFn: ({ signal }) => call('get', '/admin/v1/users', { query: { unapproved: true, limit: 50 }, signal }),
  })
}

/** Unapproved lists the accounts that wait for an approval, if the tenant asks for one. */
export const Unapproved = () => {
  const t = useText()
  const list = useUnapproved()
  const approve = useAct(approving, lists)
  if (!list.data?.items.length) return null
  return (
    <Section title={t('sign_up.waiting')} intro={t('sign_up.waiting_help')}>
      <Failure error={approve.error} />
      <Rows
        rows={list.data.items}
        rowKey={(u) => u.id}
        columns={[
          { head: t('users.username'), cell: (u) => <Ref of="users" value={u.id} name={u.username} /> },
          { head: t('users.full_name'), cell: (u) => u.name ?? '' },
          { head: t('common.created'), cell: (u) => moment(t, u.created_at) },
          {
            cell: (u) => (
              <WriteButton size="compact-sm" variant="subtle" {...approve.button(u)}>
                {t('sign_up.approve')}
              </WriteButton>
            ),
          },
        ]}
      />
    </Section>
  )
}

/** SignedUp tells on a user's page that she has created her own account, and lets an administrator approve it. */
export const SignedUp = ({ user }: { user: Schemas['User'] }) => {
  const t = useText()
  const approve = useAct(() => approving(user), lists)
  if (!user.signed_up) return null
  if (user.roles?.length || user.groups?.length)
    return (
      <Alert color="blue" role="note">
        {t('sign_up.account')}
      </Alert>
    )
  return (
    <Alert color="yellow" role="status" title={t('sign_up.waiting')}>
      <Stack align="flex-start" gap="xs">
        <Text size="sm">{t('sign_up.waiting_help')}</Text>
        <Failure error={approve.error} />
        <WriteButton size="xs" {...approve.button()}>
          {t('sign_up.approve')}
        </WriteButton>
      </Stack>
    </Alert>
  )
}
