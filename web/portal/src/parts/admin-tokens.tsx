import { NativeSelect, TextInput } from '@mantine/core'
import { useQuery, useQueryClient } from '@tanstack/react-query'
import { useContext, useState } from 'react'
import { useLocation } from 'wouter'
import { base, call } from '../api/client'
import { duration, moment, units, useText } from '../text/text'
import { sure, useAct, type Sure } from './act'
import { Danger, Dialog, Once } from './dialog'
import { Failure } from './failure'
import { useForm } from './form'
import { Listing } from './listing'
import { NoneYet, WriteButton, WriteSwitch } from './offer'
import { Section, Small } from './parts'
import { SessionContext } from './session'
import { Form, Submit } from './submit'

// list fetches a tenant's admin tokens, or the cluster's admin tokens if id is undefined.
const list = (id: string | undefined, query: { cursor?: string }, signal: AbortSignal) =>
  id
    ? call('get', '/admin/v1/tenants/{id}/admin-tokens', { path: { id }, query, signal })
    : call('get', '/admin/v1/admin-tokens', { query, signal })
const make = (
  id: string | undefined,
  body: { name: string; ttl?: number; backup_only?: boolean; read_only?: boolean; revoke_only?: boolean },
) => (id ? call('post', '/admin/v1/tenants/{id}/admin-tokens', { path: { id }, body }) : call('post', '/admin/v1/admin-tokens', { body }))
const remove = (id: string | undefined, token: string) =>
  id
    ? call('delete', '/admin/v1/tenants/{id}/admin-tokens/{token}', { path: { id, token } })
    : call('delete', '/admin/v1/admin-tokens/{token}', { path: { token } })

const lists = ['admin-tokens'] as const
const lives = [1, 30, 365]
const limits = ['read_only', 'revoke_only', 'backup_only'] as const // a token has at most one

/** AdminTokens lists admin tokens with their names and expiry times, and lets the user revoke them. */
export const AdminTokens = ({ tenant }: { tenant?: string }) => {
  const t = useText()
  const [making, setMaking] = useState(false)
  const [token, setToken] = useState<string>()
  return (
    <Section
      title={t('tokens.title')}
      intro={t(tenant ? 'tokens.help' : 'tokens.cluster_help')}
      actions={
        <WriteButton size="xs" variant="light" onClick={() => setMaking(true)}>
          {t('tokens.new')}
        </WriteButton>
      }
    >
      <Listing
        of={[...lists, tenant]}
        ask={({ cursor }, signal) => list(tenant, { cursor }, signal)}
        rowKey={(x) => x.id}
        sortBy={(x) => x.name ?? ''}
        empty={<NoneYet text="tokens.empty" next="tokens.empty_next" />}
        columns={[
          {
            head: t('common.name'),
            cell: (x) => (
              <>
                {x.name || x.id}
                {x.read_only && <Small>{t('tokens.read_only')}</Small>}
                {x.revoke_only && <Small>{t('tokens.revoke_only')}</Small>}
                {x.backup_only && <Small>{t('tokens.backup_only')}</Small>}
              </>
            ),
          },
          { head: t('common.created'), cell: (x) => moment(t, x.created_at) },
          { head: t('registration.ends'), cell: (x) => (x.expires_at ? moment(t, x.expires_at) : t('common.never')) },
          {
            cell: (x) => (
              <Danger
                subtle
                label={t('common.delete')}
                title={x.name || x.id}
                text={t('tokens.delete_help')}
                act={() => remove(tenant, x.id)}
                changes={lists}
              />
            ),
          },
        ]}
      />
      {!tenant && <ByAccount />}
      {making && <New tenant={tenant} onClose={() => setMaking(false)} done={setToken} />}
      {token && <Once title={t('tokens.one')} values={[{ label: t('tokens.one'), value: token }]} onClose={() => setToken(undefined)} />}
    </Section>
  )
}

/** ByAccount controls whether administrators of the tenant "default" can operate the cluster with their accounts. */
const ByAccount = () => {
  const t = useText()
  const queries = useQueryClient()
  const [, go] = useLocation()
  const { operator } = useContext(SessionContext)
  const path = { id: 'default' }
  const now = useQuery({ queryKey: ['tenants', path.id], queryFn: () => call('get', '/admin/v1/tenants/{id}', { path }) })
  const set = useAct(
    ({ on, ...query }: { on: boolean } & Sure) => call('patch', '/admin/v1/tenants/{id}', { path, query, body: { operates_cluster: on } }),
    ['tenants'],
    (_, { on }) => {
      if (on || operator) return
      go(`~${base}/portal`) // the user has lost access to this page
      void queries.invalidateQueries({ queryKey: ['session'] })
    },
  )
  return (
    now.data && (
      <>
        <WriteSwitch
          mt="md"
          label={t('tokens.accounts')}
          description={t('tokens.accounts_help')}
          checked={now.data.operates_cluster}
          disabled={set.isPending}
          onChange={(e) => set.mutate({ on: e.currentTarget.checked, ...sure(set.error) })}
        />
        <Failure error={set.error} />
      </>
    )
  )
}

const New = ({ tenant, onClose, done }: { tenant?: string; onClose: () => void; done: (token: string) => void }) => {
  const t = useText()
  const form = useForm({ name: '', days: '365', may: '' as '' | (typeof limits)[number] })
  const v = form.values
  const create = useAct(
    () =>
      make(tenant, {
        name: v.name,
        ttl: Number(v.days) * 86_400 || undefined,
        ...(v.may && { [v.may]: true }),
      }),
    lists,
    (x) => {
      onClose()
      done(x.token)
    },
  )
  return (
    <Dialog opened title={t('tokens.new')} onClose={onClose}>
      <Form of={form} act={create}>
        <TextInput label={t('tokens.for')} description={t('tokens.for_help')} required data-autofocus {...form.text('name')} />
        <NativeSelect
          label={t('registration.ttl')}
          data={[
            ...lives.map((n) => ({ value: String(n), label: duration(t, n * units.day) })),
            { value: '0', label: t('tokens.for_ever') },
          ]}
          {...form.text('days')}
        />
        <NativeSelect
          label={t('tokens.rights')}
          data={[
            { value: '', label: t('tokens.everything') },
            ...limits.filter((value) => !tenant || value !== 'backup_only').map((value) => ({ value, label: t(`tokens.${value}`) })),
          ]}
          {...form.text('may')}
        />
        <Submit label={t('common.create')} />
      </Form>
    </Dialog>
  )
}
