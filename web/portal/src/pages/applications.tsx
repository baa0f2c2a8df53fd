import { Alert, Anchor, Checkbox, Group, NativeSelect, PasswordInput, Stack, TagsInput, Text, Textarea, TextInput } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useEffect, useState } from 'react'
import { Link, Route, Switch as Routes, useLocation, useSearch } from 'wouter'
import { call } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { AccessPreview, tryCall } from '../parts/access-changes'
import { useAct } from '../parts/act'
import { APIKeys, NewAPIKey, useAPIKeys } from '../parts/api-keys'
import { ApplicationSettings } from '../parts/application-settings'
import { BinLink } from '../parts/bin'
import { Callbacks, written } from '../parts/callbacks'
import { ApplicationUsage } from '../parts/calls'
import { WouldPass } from '../parts/carried'
import { adoptAudience, keyPage, scopesForKey, useCatalogueScopes, useEntry, type EntryPage } from '../parts/catalogue'
import { Danger, Dialog, Once } from '../parts/dialog'
import { Addresses, Examples, firstRequest, forExamples, serverOf, useOwnServer } from '../parts/examples'
import { Failure } from '../parts/failure'
import { FewFields, type Values } from '../parts/fields'
import { useEdit, useForm } from '../parts/form'
import { KnownSecrets } from '../parts/known-secrets'
import { Listing, Rows } from '../parts/listing'
import { builtIn } from '../parts/mapping'
import { ConnectGatewayNext, useGatewayStep } from '../parts/next-step'
import { WriteButton } from '../parts/offer'
import { Copyable, Empty, Page, Section, State, type Back } from '../parts/parts'
import { Picker } from '../parts/picker'
import { askToEndSecret } from '../parts/question'
import { Receipt } from '../parts/receipt'
import { Delete, isLoaded, RecordPage, Ref, refs, RevokeThese, settingsTab, Toggle, Unloaded } from '../parts/record'
import { managerName } from '../parts/references'
import { useRights } from '../parts/session'
import { Form, Submit } from '../parts/submit'
import { ApplicationSubscriptions, titleOf, useSubscriptions, type Subscription } from '../parts/subscriptions'
import { Warnings } from '../parts/warnings'
import { keyWork, useWork } from '../parts/work'
import { duration, moment, units, useText } from '../text/text'

const lists = ['applications'] as const
const back: Back = { to: '/applications', label: 'apps.title' }

const Applications = () => (
  <Routes>
    <Route path="/applications/:id/:key">{({ id, key }) => <OneKey id={decodeURIComponent(id)} keyId={decodeURIComponent(key)} />}</Route>
    <Route path="/applications/:id">{({ id }) => <One id={decodeURIComponent(id)} />}</Route>
    <Route>
      <All />
    </Route>
  </Routes>
)
export default Applications

const at = (id: string, key?: string) => `/applications/${encodeURIComponent(id)}${key ? `/${encodeURIComponent(key)}` : ''}`

const Owner = ({ of: a }: { of: Application }) => {
  const t = useText()
  if (a.owner_tenant) return t('app.tenant', { tenant: a.owner_tenant })
  return a.owner && a.owner_name ? <Ref of="users" value={a.owner} name={a.owner_name} /> : (a.owner ?? t('apps.no_owner'))
}

const All = () => {
  const t = useText()
  const [, go] = useLocation()
  const [making, setMaking] = useState(false)
  return (
    <Page
      title={t('apps.title')}
      intro={t('apps.intro')}
      actions={<WriteButton onClick={() => setMaking(true)}>{t('apps.new')}</WriteButton>}
    >
      <Suspended />
      <Listing
        of={['applications']}
        ask={(page, signal) => call('get', '/devportal/v1/applications', { query: page, signal })}
        search={t('common.search_names')}
        rowKey={(a) => a.id}
        sortBy={(a) => a.name}
        empty={t('apps.empty')}
        columns={[
          {
            head: t('common.name'),
            cell: (a) => (
              <Anchor component={Link} href={at(a.id)}>
                {a.name}
              </Anchor>
            ),
          },
          { head: t('common.description'), cell: (a) => a.description ?? '' },
          { head: t('apps.owner'), cell: (a) => <Owner of={a} /> },
          { head: t('common.created'), cell: (a) => moment(t, a.created_at) },
        ]}
      />
      <BinLink kind="application" />
      {making && <New onClose={() => setMaking(false)} done={(a) => go(at(a.id))} />}
    </Page>
  )
}

/** Suspended lists any applications that wait for somebody to take them over. */
const Suspended = () => {
  const t = useText()
  const list = useGet(['applications', 'suspended'], '/devportal/v1/applications', { query: { suspended: true, limit: 50 } })
  const ownerless = list.data?.items.filter((a) => a.enabled !== false)
  if (!ownerless?.length) return null
  return (
    <Section title={t('apps.suspended')} intro={t('apps.suspended_help')}>
      <Rows
        rows={ownerless}
        rowKey={(a) => a.id}
        columns={[
          {
            head: t('common.name'),
            cell: (a) => (
              <Anchor component={Link} href={at(a.id)}>
                {a.name}
              </Anchor>
            ),
          },
          { head: t('apps.owner'), cell: (a) => <Owner of={a} /> },
        ]}
      />
    </Section>
  )
}

type Application = Awaited<ReturnType<typeof read>>
const read = (id: string, signal?: AbortSignal) => call('get', '/devportal/v1/applications/{id}', { path: { id }, signal })

const New = ({ onClose, done }: { onClose: () => void; done: (a: Application) => void }) => {
  const t = useText()
  const form = useForm({ name: '', description: '' })
  const save = useAct(() => call('post', '/devportal/v1/applications', { body: form.values }), lists, done)
  return (
    <Dialog opened title={t('apps.new')} onClose={onClose}>
      <Form of={form} act={save}>
        <TextInput label={t('common.name')} required data-autofocus {...form.text('name')} />
        <Textarea label={t('common.description')} autosize {...form.text('description')} />
        <Submit label={t('common.create')} />
      </Form>
    </Dialog>
  )
}

// The server's search lists a key manager first if its name matches exactly.
const useManagers = (id: string, search = '') =>
  useGet(
    ['applications', id, 'managers', search],
    '/devportal/v1/applications/{id}/key-managers',
    { path: { id }, query: { search: search || undefined } },
    { placeholderData: keepPreviousData },
  )
type Manager = NonNullable<ReturnType<typeof useManagers>['data']>['items'][number]
const useKeys = (id: string) =>
  useQuery({
    queryKey: ['applications', id, 'keys'],
    queryFn: async ({ signal }) => (await call('get', '/devportal/v1/applications/{id}/keys', { path: { id }, signal })).items,
  })

/** useKeyStates returns a function that tells a key's state, and the APIs that refuse it because they have approved only the sandbox. */
const useKeyStates = (id: string) => {
  const active = useSubscriptions(id).data?.filter((s) => s.state === 'active') ?? []
  return (k: ApplicationKey) => {
    const refusing = k.key_type === 'PRODUCTION' ? active.filter((s) => s.key_type === 'SANDBOX').map(titleOf) : []
    const isUseless = k.state === 'created' && refusing.length > 0 && refusing.length === active.length
    return { state: isUseless ? ('sandbox_only' as const) : k.state, refusing }
  }
}

const useApplication = (id: string) => useQuery({ queryKey: ['applications', id], queryFn: ({ signal }) => read(id, signal) })

const One = ({ id }: { id: string }) => {
  const application = useApplication(id)
  if (!isLoaded(application)) return <Unloaded query={application} title={id} back={back} />
  return application.data.owner_tenant ? <Theirs a={application.data} /> : <Ours a={application.data} />
}

/** Theirs shows an application that another tenant shares with this tenant, which cannot edit it. */
const Theirs = ({ a }: { a: Application }) => {
  const t = useText()
  const path = { id: a.id }
  const accept = useAct(() => call('post', '/devportal/v1/applications/{id}/accept', { path, match: `"${a.generation}"` }), lists)
  const isActive = a.share === 'active'
  return (
    <RecordPage
      title={a.name}
      intro={a.description}
      back={back}
      state={<State on={isActive} yes={t('apps.share.active')} no={t(`apps.share.${a.share ?? 'offered'}`)} />}
      actions={
        <>
          {!isActive && <WriteButton {...accept.button()}>{t('apps.accept')}</WriteButton>}
          {isActive && <RevokeThese of={{ application: a.id }} />}
          {a.share !== 'ended' && (
            <Danger
              label={t(isActive ? 'apps.end_share' : 'apps.decline')}
              title={a.name}
              text={t('apps.leave_help')}
              changes={lists}
              act={() => call('delete', '/devportal/v1/applications/{id}', { path })}
            />
          )}
        </>
      }
      notices={
        <>
          <Alert variant="light" role="note" title={t('apps.offered', { tenant: a.owner_tenant ?? '' })}>
            {t(isActive ? 'apps.accepted_help' : 'apps.offered_help')}
          </Alert>
          <Failure error={accept.error} />
        </>
      }
      facts={[
        [t('tenants.id'), a.id],
        [t('apps.owner'), <Owner of={a} />],
        [t('clients.scope'), a.offer?.scopes?.join(', ')],
        [t('clients.grants'), a.offer?.grant_types?.join(', ')],
        [t('clients.redirects'), a.offer?.redirect_uris?.join(', ')],
      ]}
    />
  )
}

/** Ours shows an application of this tenant. ?api=orders starts getting a key for that API, &type=SANDBOX one for its sandbox, and &api-key an API key. */
const Ours = ({ a }: { a: Application }) => {
  const t = useText()
  const [, go] = useLocation()
  const { id } = a
  const asked = new URLSearchParams(useSearch())
  const forAPI = asked.get('api')
  const api = useEntry(forAPI)
  const [dialog, setDialog] = useState<'key' | 'map' | undefined>(forAPI ? 'key' : undefined)
  const type = types.find((type) => type === asked.get('type'))
  const wantsAPIKey = api.data?.api_keys_only || asked.has('api-key')
  const hasAPIKeys = Boolean(useAPIKeys(id).data?.length)
  useOwnServer() // the dialog with the secret needs it at once
  const making = useWork(keyWork(id), async (k: KeyBody, tell: (made: Made) => void) => tell(await register(id, k)), lists)
  const keys = useKeys(id)
  const stateOf = useKeyStates(id)
  const managers = useManagers(id)
  const made = making.told
  const { admin } = useRights()
  const [revoked, setRevoked] = useState<KeyRevocation[]>([])
  // A developer revokes key by key. One key that fails must not spare the others.
  const revoke = async () => {
    const all = (await call('get', '/devportal/v1/applications/{id}/keys', { path: { id } })).items.filter((k) => k.consumer_key)
    const results = await Promise.allSettled(all.map((k) => revokeKey({ id, key: k.id })))
    setRevoked(results.flatMap((r) => (r.status === 'fulfilled' ? [r.value] : [])))
    const failed = results.find((r) => r.status === 'rejected')
    if (failed) throw failed.reason
  }
  const getKey = (s: Subscription) => {
    go(keyPage(id, s.api, s.key_type ?? 'PRODUCTION'), { replace: true })
    setDialog('key')
  }
  const shut = () => {
    setDialog(undefined)
    if (forAPI) go(at(id), { replace: true })
    if (making.error) making.forget() // the user has already seen the error
  }
  return (
    <RecordPage
      title={a.name}
      intro={a.description}
      back={back}
      state={<State on={!a.suspended} no={a.enabled === false ? undefined : t('apps.suspended')} />}
      actions={
        <>
          {admin ? (
            <RevokeThese of={{ application: id }} />
          ) : (
            keys.data?.some((k) => k.consumer_key) && (
              <Danger plain label={t('revoke.these')} title={a.name} text={t('apps.revoke_all_help')} act={revoke} changes={lists} />
            )
          )}
          {admin && (
            <Toggle
              enabled={a.enabled !== false}
              title={a.name}
              changes={lists}
              text={
                <>
                  {t('apps.disable_help')}
                  <AccessPreview
                    of={['disable application', id]}
                    ask={() => tryCall('patch', '/devportal/v1/applications/{id}', { path: { id }, body: { enabled: false } })}
                  />
                </>
              }
              set={(enabled) => call('patch', '/devportal/v1/applications/{id}', { path: { id }, body: { enabled } })}
            />
          )}
          <Delete
            toBin
            back={back}
            title={a.name}
            word={a.name}
            changes={lists}
            text={
              <>
                {t('apps.delete_help')}
                <AccessPreview
                  of={['delete application', id]}
                  ask={() => tryCall('delete', '/devportal/v1/applications/{id}', { path: { id } })}
                />
              </>
            }
            act={() => call('delete', '/devportal/v1/applications/{id}', { path: { id } })}
          />
        </>
      }
      notices={
        <>
          {a.suspended && (
            <Alert color="yellow" variant="light" role="status">
              {t(a.enabled === false ? 'apps.disabled_help' : 'apps.suspended_help')}
            </Alert>
          )}
          {a.known_secrets && <KnownSecrets of={a.known_secrets} page={at(id)} />}
          {revoked.map((one, i) => (
            <Revoked key={i} of={one} />
          ))}
          {dialog === 'key' && !api.isLoading && wantsAPIKey && <NewAPIKey id={id} api={api.data?.name} type={type} onClose={shut} />}
          {dialog === 'key' && !api.isLoading && !wantsAPIKey && managers.data && (
            <NewKey id={id} api={api.data ?? undefined} type={type} first={managers.data.items} onClose={shut} making={making} />
          )}
          {dialog === 'map' && managers.data && <MapKey id={id} first={managers.data.items} onClose={shut} />}
          {made?.consumer_secret && !dialog && !managers.isPending && (
            <Secret
              made={made}
              managers={managers.data?.items}
              onClose={() => {
                making.forget()
                go(at(id, made.id))
              }}
            />
          )}
        </>
      }
      facts={[
        [t('tenants.id'), id],
        [t('apps.owner'), <Owner of={a} />],
        [t('apps.groups'), refs('groups', a.groups)],
        [t('audience.default'), a.default_audience],
        [t('common.created'), moment(t, a.created_at)],
      ]}
      tabs={[
        { id: 'api-keys', label: 'api_keys.title', content: <APIKeys id={id} /> },
        { id: 'usage', label: 'calls.title', content: <ApplicationUsage id={id} /> },
        (admin || Boolean(a.shares?.length)) && { id: 'sharing', label: 'apps.sharing', content: <Sharing a={a} /> }, // only an administrator can create the first share
        settingsTab(<ApplicationSettings now={a} />),
      ]}
    >
      <ApplicationSubscriptions id={id} getKey={getKey} />
      <Section
        title={t('apps.keys')}
        intro={t('apps.keys_help')}
        actions={
          <Group>
            {managers.data?.items.some((m) => m.out_of_band) && (
              <WriteButton size="xs" variant="default" onClick={() => setDialog('map')}>
                {t('apps.map')}
              </WriteButton>
            )}
            <WriteButton size="xs" loading={making.running && !dialog} onClick={() => setDialog('key')}>
              {t('apps.new_key')}
            </WriteButton>
          </Group>
        }
      >
        <Failure error={keys.error ?? managers.error ?? (dialog ? undefined : making.error)} />
        {keys.data?.length === 0 ? (
          <Empty>{t(hasAPIKeys ? 'api_keys.only_these' : 'apps.no_keys')}</Empty>
        ) : (
          <Rows
            rows={keys.data ?? []}
            rowKey={(k) => k.id}
            columns={[
              {
                head: t('explain.key_manager'),
                cell: (k) => (
                  <Anchor component={Link} href={at(id, k.id)}>
                    {managerName(t, k.key_manager, managers.data?.items.find((m) => m.name === k.key_manager)?.display_name)}
                  </Anchor>
                ),
              },
              { head: t('apps.for'), cell: (k) => t(`apps.type.${k.key_type}`) },
              { head: t('apps.consumer_key'), cell: (k) => k.consumer_key ?? '' },
              {
                head: t('common.status'),
                cell: (k) =>
                  `${t(`apps.state.${stateOf(k).state}`)}${k.error ? `: ${k.error}` : ''}${k.not_ready ? `. ${t('apps.not_ready')}` : ''}`,
              },
            ]}
          />
        )}
      </Section>
    </RecordPage>
  )
}

/** share loads the current list of tenants that an application is shared with, and applies change to it. */
const share = async (id: string, change: (tenants: string[]) => string[]) => {
  const now = await read(id)
  return call('patch', '/devportal/v1/applications/{id}', {
    path: { id },
    match: `"${now.generation}"`,
    body: { tenants: change(now.tenants ?? []) },
  })
}

/** offer shares the application with a new tenant, or again with a tenant that ended the share. */
const offer = (a: Application, tenant: string) => share(a.id, (tenants) => [...new Set([...tenants, tenant])])

const Sharing = ({ a }: { a: Application }) => {
  const t = useText()
  const { admin } = useRights()
  const [offering, setOffering] = useState(false)
  const again = useAct((tenant: string) => offer(a, tenant), lists)
  const shares = a.shares ?? []
  const end = (label: string, title: string, left: (tenants: string[]) => string[], subtle?: boolean) => (
    <Danger subtle={subtle} label={label} title={title} text={t('apps.end_share_help')} act={() => share(a.id, left)} changes={lists} />
  )
  return (
    <Section
      title={t('apps.sharing')}
      intro={t('apps.sharing_help')}
      actions={
        admin && (
          <WriteButton size="xs" variant="light" onClick={() => setOffering(true)}>
            {t('apps.share')}
          </WriteButton>
        )
      }
    >
      <Failure error={again.error} />
      {shares.length > 0 && (
        <Stack>
          <Rows
            rows={shares}
            rowKey={(s) => s.tenant}
            columns={[
              { head: t('apps.tenant'), cell: (s) => s.tenant },
              { head: t('common.status'), cell: (s) => t(`apps.share.${s.state}`) },
              {
                head: `!${t('common.actions')}`,
                end: true,
                cell: (s) =>
                  s.state !== 'ended'
                    ? end(t('apps.end_share'), s.tenant, (tenants) => tenants.filter((x) => x !== s.tenant), true)
                    : admin && (
                        <WriteButton size="compact-sm" variant="subtle" {...again.button(s.tenant)}>
                          {t('apps.share_again')}
                        </WriteButton>
                      ),
              },
            ]}
          />
          {(a.tenants?.length ?? 0) > 1 && <Group justify="flex-end">{end(t('apps.end_shares'), a.name, () => [])}</Group>}
        </Stack>
      )}
      {offering && <Offer a={a} onClose={() => setOffering(false)} />}
    </Section>
  )
}

const Offer = ({ a, onClose }: { a: Application; onClose: () => void }) => {
  const t = useText()
  const form = useForm({ tenants: '' })
  const save = useAct(() => offer(a, form.values.tenants.trim()), lists, onClose)
  return (
    <Dialog opened title={t('apps.share')} onClose={onClose}>
      <Form of={form} act={save}>
        <Picker
          of="tenants"
          label={t('apps.tenant')}
          description={t('apps.tenant_help')}
          required
          data-autofocus
          {...form.pick('tenants')}
        />
        <Submit label={t('apps.share')} />
      </Form>
    </Dialog>
  )
}

type ApplicationKey = NonNullable<ReturnType<typeof useKeys>['data']>[number]
type Made = ApplicationKey & { consumer_secret?: string }

const useServer = (m?: Manager) => serverOf(useOwnServer(), m)

type KeyRevocation = components['schemas']['KeyRevocation']

const revokeKey = (path: KeyPath) =>
  call('post', '/devportal/v1/applications/{id}/keys/{key}/revoke', { path, query: { wait: 'gateways' } })

/** Revoked shows the receipt for a key's tokens, and why some may still be valid. */
const Revoked = ({ of }: { of: KeyRevocation }) => (
  <>
    {of.error && (
      <Alert color="red" variant="light" role="alert" lang="en">
        {of.error}
      </Alert>
    )}
    {of.seq !== undefined && <Receipt of={of as components['schemas']['Revocation']} waiting={false} />}
  </>
)

/** Secret shows a key's credentials, which the server returns only once. */
const Secret = ({ made, managers, onClose }: { made: Made; managers?: Manager[]; onClose: () => void }) => {
  const t = useText()
  const manager = managers?.find((m) => m.name === made.key_manager)
  const next = useGatewayStep()
  const secret = made.consumer_secret ?? ''
  const request = firstRequest(t, useServer(manager), forExamples(made, manager), secret)
  return (
    <Once
      title={t('apps.consumer_secret')}
      values={[
        { label: t('apps.consumer_key'), value: made.consumer_key ?? '' },
        { label: t('apps.consumer_secret'), value: secret },
        ...request,
      ]}
      next={next}
      onClose={onClose}
    >
      {made.revocation && <Revoked of={made.revocation} />}
      <NotReady of={made} />
    </Once>
  )
}

/** NotReady shows what a key lacks at another server for the APIs of its application. With a path, it offers to try again. */
const NotReady = ({ of: k, path }: { of: ApplicationKey; path?: KeyPath }) => {
  const t = useText()
  const prepare = useAct((path: KeyPath) => call('post', '/devportal/v1/applications/{id}/keys/{key}/prepare', { path }), lists)
  if (!k.not_ready) return null
  const canRetry = Boolean(k.missing_scopes ?? k.missing_audiences)
  return (
    <Alert color="yellow" variant="light" role="status" title={t('apps.not_ready')}>
      <Stack align="flex-start" gap="xs">
        {(['missing_audiences', 'missing_scopes', 'unconfirmed_apis'] as const).map(
          (what) =>
            k[what] && (
              <Text key={what} size="sm">
                {t(`apps.${what}`, { names: k[what].join(', ') })}
              </Text>
            ),
        )}
        {canRetry && (
          <Text size="sm" lang="en">
            {k.not_ready}
          </Text>
        )}
        <Failure error={prepare.error} />
        {canRetry && path && (
          <WriteButton size="xs" {...prepare.button(path)}>
            {t('apps.again')}
          </WriteButton>
        )}
      </Stack>
    </Alert>
  )
}

/** Limits says what a key manager cannot do, before a developer gets a key there. */
const Limits = ({ of: m }: { of: Manager }) => {
  const t = useText()
  const lacking = (['secrets', 'rotate_secret', 'add_scopes', 'add_audiences'] as const).filter((ability) => !m.abilities.includes(ability))
  return (
    lacking.length > 0 && (
      <Text size="sm" c="dimmed" role="note">
        {lacking.map((ability) => t(`apps.cannot.${ability}`)).join(' ')}
      </Text>
    )
  )
}

const types = ['PRODUCTION', 'SANDBOX'] as const

type KeyBody = ReturnType<typeof keyOf>

/**
 * register creates a key for an application. If the key manager is too slow for one request, register polls until the
 * key exists. It then repeats the request to get the secret.
 */
const register = async (id: string, body: KeyBody) => {
  const ask = () => call('post', '/devportal/v1/applications/{id}/keys', { path: { id }, body })
  const first = await ask()
  let now = first
  while (now.state === 'pending') {
    await new Promise((done) => setTimeout(done, 2000))
    now = await call('get', '/devportal/v1/applications/{id}/keys/{key}', { path: { id, key: first.id } })
  }
  return now !== first && now.state === 'created' ? ask() : now
}

/** ManagerChoice lets the user select a key manager that passes the filter `good`. A long list is searchable. */
const ManagerChoice = ({
  id,
  good,
  value,
  choose,
  error,
}: {
  id: string
  good: (m: Manager) => boolean
  value?: Manager
  choose: (m: Manager) => void
  error?: string
}) => {
  const t = useText()
  const [typed, setTyped] = useState('')
  const [search] = useDebouncedValue(typed.trim(), 250)
  const found = useManagers(id, search)
  const offered = (found.data?.items ?? []).filter(good)
  const gone = !found.isPlaceholderData && offered.length > 0 && !offered.some((m) => m.name === value?.name)
  useEffect(() => {
    if (gone) choose(offered[0]) // fall back to the first search result
  })
  const isOnlyOne = offered.length <= 1 && !typed && !found.data?.next_cursor
  if (isOnlyOne && !error) return null
  return (
    <>
      {(typed || found.data?.next_cursor) && (
        <TextInput type="search" label={t('common.search_names')} value={typed} onChange={(e) => setTyped(e.currentTarget.value)} />
      )}
      <NativeSelect
        label={t('explain.key_manager')}
        data={offered.map((m) => ({ value: m.name, label: managerName(t, m.name, m.display_name) }))}
        value={value?.name}
        onChange={(e) => choose(offered.find((m) => m.name === e.currentTarget.value)!)}
        error={error}
        data-autofocus
      />
    </>
  )
}

type KeyMembers = {
  key_manager: string
  key_type: (typeof types)[number]
  grant_types: string[]
  redirect_uris: string[]
  scopes: string[]
  additional_properties: Values
}

const membersOf = (k: ApplicationKey): KeyMembers => ({
  key_manager: k.key_manager,
  key_type: k.key_type,
  grant_types: k.grant_types,
  redirect_uris: k.redirect_uris,
  scopes: k.scopes,
  additional_properties: k.additional_properties,
})

/** byBrowser reports whether a key uses a browser-based grant, which needs a callback URL. */
const byBrowser = (k: KeyMembers) => k.grant_types.some((g) => g === 'authorization_code' || g === 'implicit')
const keyOf = (k: KeyMembers) => ({ ...k, redirect_uris: byBrowser(k) ? written(k.redirect_uris) : [] })
const previewKey = (id: string) => (v: KeyMembers, signal: AbortSignal) =>
  call('post', '/devportal/v1/applications/{id}/keys/preview', { path: { id }, body: keyOf(v), signal })

/** KeyFields renders the form fields that are used both to create and to edit a key. */
const KeyFields = ({ form, manager }: { form: ReturnType<typeof useForm<KeyMembers>>; manager: Manager }) => {
  const t = useText()
  const v = form.values
  return (
    <>
      <TagsInput
        label={t('clients.grants')}
        data={manager.grant_types?.length ? manager.grant_types : ['client_credentials', 'authorization_code', 'refresh_token']}
        {...form.pick('grant_types')}
      />
      <Warnings of={form.warnings} />
      {byBrowser(v) && <Callbacks value={v.redirect_uris} onChange={(x) => form.set('redirect_uris', x)} form={form} required />}
      <TagsInput
        label={t('clients.scope')}
        description={t('subs.key_scopes_help')}
        placeholder={v.scopes.length ? '' : t('subs.key_scopes_all')}
        data={useCatalogueScopes()}
        limit={20}
        {...form.pick('scopes')}
      />
      <FewFields
        key={manager.name}
        fields={manager.application}
        values={v.additional_properties}
        onChange={(x) => form.set('additional_properties', x)}
        errorOf={(name) => form.errorAt(`additional_properties.${name}`)}
      />
    </>
  )
}

const registers = (m: Manager) => m.registration
const maps = (m: Manager) => m.out_of_band

type Making = { run: (k: KeyBody) => Promise<void> }
type NewKeyProps = { id: string; api?: EntryPage; type?: KeyMembers['key_type']; first: Manager[]; onClose: () => void; making: Making }
const NewKey = ({ id, api, type = 'PRODUCTION', first, onClose, making }: NewKeyProps) => {
  const t = useText()
  const [, go] = useLocation()
  const fits = (m: Manager) => registers(m) && (!api || api.key_managers.includes(m.name))
  const fitting = first.filter(fits)
  const scopes = scopesForKey(api)
  const [manager, setManager] = useState(fitting.find((m) => m.type === builtIn) ?? fitting.at(0) ?? first.find(registers)) // the built-in key manager needs no further input
  const form = useForm<KeyMembers>(
    {
      key_manager: manager?.name ?? '',
      key_type: type,
      grant_types: ['client_credentials'],
      redirect_uris: [],
      scopes,
      additional_properties: {},
    },
    previewKey(id),
  )
  const v = form.values
  const create = useAct(
    async () => {
      if (api && manager?.type === builtIn) await adoptAudience(id, api)
      // At another server, even an open API's audience comes only with a subscription.
      else if (api?.subscription === 'open' && api.audience?.length)
        await call('post', '/devportal/v1/subscriptions', { body: { application: id, api: api.name } })
      await making.run(keyOf(v))
    },
    [],
    onClose,
  )
  return (
    <Dialog opened title={t('apps.new_key')} onClose={onClose}>
      {api?.api_keys && (
        <Alert variant="light" role="note" p="sm" mb="md">
          {t('api_keys.also')}{' '}
          <Anchor
            component="button"
            onClick={() => go(keyPage(id, api.name, v.key_type, true), { replace: true })}
            inherit
            underline="always"
          >
            {t('api_keys.instead')}
          </Anchor>
        </Alert>
      )}
      {!manager ? (
        <Text>{t('apps.no_manager')}</Text>
      ) : (
        <Form outlasts of={form} act={create}>
          <ManagerChoice
            id={id}
            good={fitting.length ? fits : registers}
            value={manager}
            choose={(m) => {
              setManager(m)
              form.setValues({ ...v, key_manager: m.name, additional_properties: {} })
            }}
            error={form.errorOf('key_manager')}
          />
          <Limits of={manager} />
          <NativeSelect
            label={t('apps.for')}
            data={types.map((value) => ({ value, label: t(`apps.type.${value}`) }))}
            {...form.text('key_type')}
          />
          <KeyFields form={form} manager={manager} />
          <Submit label={t('apps.new_key')} />
        </Form>
      )}
    </Dialog>
  )
}

const MapKey = ({ id, first, onClose }: { id: string; first: Manager[]; onClose: () => void }) => {
  const t = useText()
  const [manager, setManager] = useState(first.find(maps))
  const form = useForm({
    key_manager: manager?.name ?? '',
    key_type: 'PRODUCTION' as (typeof types)[number],
    consumer_key: '',
    consumer_secret: '',
  })
  const v = form.values
  const create = useAct(
    () =>
      call('post', '/devportal/v1/applications/{id}/map-keys', {
        path: { id },
        body: { ...v, consumer_secret: v.consumer_secret || undefined },
      }),
    lists,
    onClose,
  )
  return (
    <Dialog opened title={t('apps.map')} onClose={onClose}>
      <Form of={form} act={create}>
        <Text size="sm">{t('apps.map_help')}</Text>
        <ManagerChoice
          id={id}
          good={maps}
          value={manager}
          choose={(m) => {
            setManager(m)
            form.set('key_manager', m.name)
          }}
          error={form.errorOf('key_manager')}
        />
        <NativeSelect
          label={t('apps.for')}
          data={types.map((value) => ({ value, label: t(`apps.type.${value}`) }))}
          {...form.text('key_type')}
        />
        <TextInput label={t('apps.consumer_key')} required {...form.text('consumer_key')} />
        <PasswordInput label={t('apps.consumer_secret')} autoComplete="off" {...form.text('consumer_secret')} />
        <Submit label={t('apps.map')} />
      </Form>
    </Dialog>
  )
}

const OneKey = ({ id, keyId }: { id: string; keyId: string }) => {
  const t = useText()
  const rights = useRights()
  const [, go] = useLocation()
  const path = { id, key: keyId }
  const application = useApplication(id).data
  const [asking, setAsking] = useState(false)
  const [revoked, setRevoked] = useState<KeyRevocation>()
  const revoke = async () => setRevoked(await revokeKey(path))
  const renewing = useWork(
    `secret of ${id} ${keyId}`,
    async (ask: () => Promise<Made>, tell: (made: Made) => void) => tell(await ask()),
    lists,
  )
  const key = useGet(['applications', id, 'keys', keyId], '/devportal/v1/applications/{id}/keys/{key}', { path })
  const managers = useManagers(id, key.data?.key_manager)
  const again = useAct((k: ApplicationKey) => renewing.run(() => register(id, membersOf(k))), [])
  const trial = useAct(
    () => call('post', '/devportal/v1/applications/{id}/keys/{key}/token', { path, body: { scopes: key.data?.subscribed_scopes } }),
    [],
  )
  const manager = managers.data?.items.find((m) => m.name === key.data?.key_manager)
  const server = useServer(manager)
  const stateOf = useKeyStates(id)
  const toApplication: Back = { ...back, to: at(id), name: application?.name }
  if (!isLoaded(key)) return <Unloaded query={key} title={keyId} back={toApplication} />
  const k = key.data
  const { state, refusing } = stateOf(k)
  // While the dialog shows a new secret, it shows the receipt too.
  const receipt = renewing.told?.consumer_secret ? undefined : (revoked ?? renewing.told?.revocation)
  const revokeButton = rights.admin ? (
    <RevokeThese of={{ client_id: k.consumer_key ?? '', key_manager: k.key_manager }} />
  ) : (
    <Danger plain label={t('revoke.these')} title={k.consumer_key ?? keyId} text={t('apps.revoke_help')} act={revoke} changes={lists} />
  )
  return (
    <RecordPage
      title={t('apps.keys_of', { name: application?.name ?? '…' })}
      back={toApplication}
      state={<State on={state === 'created'} yes={t('apps.state.created')} no={t(`apps.state.${state}`)} />}
      actions={
        <>
          {k.consumer_key && revokeButton}
          <Delete
            back={toApplication}
            title={k.consumer_key ?? keyId}
            changes={lists}
            text={
              <>
                {t('apps.delete_key_help')}
                <AccessPreview
                  of={['delete key', path]}
                  ask={() => tryCall('delete', '/devportal/v1/applications/{id}/keys/{key}', { path })}
                />
              </>
            }
            act={() => call('delete', '/devportal/v1/applications/{id}/keys/{key}', { path })}
          />
        </>
      }
      notices={
        <>
          <Failure error={asking ? undefined : renewing.error} />
          {k.new_secret_waiting && (
            <Group>
              <WriteButton
                loading={renewing.running}
                onClick={() =>
                  void renewing.begin(() => call('post', '/devportal/v1/applications/{id}/keys/{key}/regenerate-secret', { path }))
                }
              >
                {t('apps.show_secret')}
              </WriteButton>
            </Group>
          )}
          {k.state !== 'created' && (
            <Alert color={k.state === 'failed' ? 'red' : 'yellow'} variant="light" title={t(`apps.state.${k.state}`)}>
              <Stack align="flex-start">
                {k.error && <Text size="sm">{k.error}</Text>}
                <Group>
                  <WriteButton size="xs" loading={renewing.running} onClick={() => again.mutate(k)}>
                    {t('apps.again')}
                  </WriteButton>
                  <Danger
                    subtle
                    label={t('apps.clean')}
                    title={t('apps.clean')}
                    text={t('apps.delete_key_help')}
                    act={() => call('post', '/devportal/v1/applications/{id}/keys/{key}/clean-up', { path })}
                    changes={lists}
                    done={() => go(at(id))}
                  />
                </Group>
              </Stack>
            </Alert>
          )}
          {refusing.length > 0 && <Warnings of={[t('apps.sandbox_only', { apis: refusing.join(', ') })]} />}
          <NotReady of={k} path={path} />
          {receipt && <Revoked of={receipt} />}
          {asking && (
            <NewSecret
              path={path}
              several={keepsSecrets(manager)}
              renewing={renewing}
              onClose={() => {
                setAsking(false)
                if (renewing.error) renewing.forget() // the user has already seen the error
              }}
            />
          )}
          {renewing.told?.consumer_secret && !asking && (
            <Secret
              made={renewing.told}
              managers={managers.data?.items}
              onClose={() => {
                setRevoked(renewing.told?.revocation)
                renewing.forget()
              }}
            />
          )}
        </>
      }
      facts={[
        [t('explain.key_manager'), <Ref of="managers" value={k.key_manager} name={manager?.display_name} />],
        [t('apps.for'), t(`apps.type.${k.key_type}`)],
        [t('clients.grants'), k.grant_types.map((g) => g.split(':').pop()).join(', ')],
        [t('clients.scope'), [...k.scopes, ...(k.subscribed_scopes ?? [])].join(' ')],
        [t('clients.redirects'), k.redirect_uris.join(', ')],
        [t('common.created'), moment(t, k.created_at)],
      ]}
      tabs={[
        k.consumer_key &&
          server && {
            id: 'examples',
            label: 'tab.examples',
            content: (
              <>
                <Addresses server={server} client={forExamples(k, manager)} />
                <Examples server={server} client={forExamples(k, manager)} />
              </>
            ),
          },
        k.state === 'created' &&
          manager &&
          settingsTab(<ChangeKey id={id} now={k} manager={manager} show={(made) => void renewing.begin(async () => made)} />),
      ]}
    >
      {k.state === 'created' && <ConnectGatewayNext />}
      {k.consumer_key && (
        <Section
          title={t('apps.credentials')}
          actions={
            <WriteButton
              variant="light"
              loading={renewing.running && !asking}
              onClick={() => {
                setRevoked(undefined)
                setAsking(true)
              }}
            >
              {t('clients.rotate')}
            </WriteButton>
          }
        >
          <Stack>
            <Copyable label={t('apps.consumer_key')} value={k.consumer_key} />
            {k.state === 'created' && keepsSecrets(manager) && <Secrets path={path} />}
          </Stack>
        </Section>
      )}
      {k.consumer_key && manager?.token_generation && (manager.type !== builtIn || k.grant_types.includes('client_credentials')) && (
        <Section
          title={t('apps.token')}
          actions={
            <WriteButton variant="light" {...trial.button()}>
              {t('apps.test')}
            </WriteButton>
          }
        >
          <Failure error={trial.error} />
          {trial.data && (
            <Stack>
              <Copyable label={t('apps.token')} value={trial.data.access_token} />
              {trial.data.gateway && (
                <Text size="sm" role="status">
                  {t(trial.data.gateway.accepted ? 'apps.token_passes' : 'apps.token_refused', { detail: trial.data.gateway.detail })}
                </Text>
              )}
              <Group>
                <WouldPass token={trial.data.access_token} />
              </Group>
            </Stack>
          )}
        </Section>
      )}
    </RecordPage>
  )
}

type KeyPath = { id: string; key: string }
const keepsSecrets = (m?: Manager) => Boolean(m?.abilities.includes('secrets'))

/** Secrets lists a key's valid secrets. The last remaining secret cannot be revoked. */
const Secrets = ({ path }: { path: KeyPath }) => {
  const t = useText()
  const secrets = useQuery({
    queryKey: ['applications', path.id, 'keys', path.key, 'secrets'],
    queryFn: async ({ signal }) => (await call('get', '/devportal/v1/applications/{id}/keys/{key}/secrets', { path, signal })).items,
  })
  if (secrets.isError) return <Failure error={secrets.error} />
  if (!secrets.data?.length) return null // a public client has no secrets
  const several = secrets.data.length > 1
  const named = (s: (typeof secrets.data)[number]) =>
    `${moment(t, s.created_at)}${several && s === secrets.data[0] ? ` (${t('apps.newest')})` : ''}`
  return (
    <Rows
      rows={secrets.data}
      rowKey={(s) => s.id}
      columns={[
        { head: t('apps.secret_of'), cell: named },
        { head: t('registration.ends'), cell: (s) => (s.expires_at ? moment(t, s.expires_at) : t('common.never')) },
        {
          head: `!${t('common.actions')}`,
          end: true,
          cell: (s) =>
            several && (
              <Danger
                subtle
                label={t('apps.end_secret')}
                title={`${t('apps.secret_of')} ${named(s)}`}
                text={t('apps.end_secret_help')}
                act={() =>
                  call('delete', '/devportal/v1/applications/{id}/keys/{key}/secrets/{secret}', { path: { ...path, secret: s.id } })
                }
                changes={lists}
              />
            ),
        },
      ]}
    />
  )
}

const lives = [30, 90, 365]

type Renewing = { run: (ask: () => Promise<Made>) => Promise<void> }
/** NewSecret asks whether the old secret stays valid for a planned rotation, or has leaked, which also revokes the key's tokens. */
const NewSecret = ({ path, several, renewing, onClose }: { path: KeyPath; several: boolean; renewing: Renewing; onClose: () => void }) => {
  const t = useText()
  const form = useForm({ before: several ? 'stays' : 'ends', expires_in: '0', leaked: false })
  const v = form.values
  const leaked = several ? v.before === 'ends' : v.leaked
  const regenerate = () =>
    call('post', '/devportal/v1/applications/{id}/keys/{key}/regenerate-secret', {
      path,
      query: { wait: leaked ? 'gateways' : undefined },
      body: { leaked },
    })
  const secrets = '/devportal/v1/applications/{id}/keys/{key}/secrets'
  const before = async () => (await call('get', secrets, { path })).items.length > 1 && askToEndSecret(t)
  const ask = () =>
    v.before === 'stays' ? call('post', secrets, { path, before, body: { expires_in: Number(v.expires_in) * 86_400 } }) : regenerate()
  const make = useAct(() => renewing.run(ask), [], onClose)
  return (
    <Dialog opened title={t('clients.rotate')} onClose={onClose}>
      <Form outlasts of={form} act={make}>
        {several ? (
          <NativeSelect
            label={t('apps.before')}
            data={(['stays', 'ends'] as const).map((value) => ({ value, label: t(`apps.before.${value}`) }))}
            {...form.text('before')}
            data-autofocus
          />
        ) : (
          <Text>{t('apps.before_help')}</Text>
        )}
        {!several && <Checkbox label={t('apps.leaked')} {...form.flag('leaked')} />}
        {leaked && <Text size="sm">{t('apps.leaked_help')}</Text>}
        {v.before === 'stays' && (
          <NativeSelect
            label={t('apps.new_lasts')}
            data={[
              { value: '0', label: t('apps.for_ever') },
              ...lives.map((n) => ({ value: String(n), label: duration(t, n * units.day) })),
            ]}
            {...form.text('expires_in')}
          />
        )}
        <Submit label={t('common.create')} />
      </Form>
    </Dialog>
  )
}

/** ChangeKey updates a key. Some key managers answer with a new secret, which goes to `show`. */
const ChangeKey = ({ id, now, manager, show }: { id: string; now: ApplicationKey; manager: Manager; show: (made: Made) => void }) => {
  const t = useText()

  const form = useEdit(now, membersOf, previewKey(id))
  const save = useAct(async () => {
    const path = { id, key: now.id }
    const patch = form.patch((v) => v)
    // An administrator approves the scopes that she sends, so unchanged ones stay out.
    const changed = await call('put', '/devportal/v1/applications/{id}/keys/{key}', {
      path,
      body: { ...keyOf(form.values), scopes: patch.scopes },
      seen: form.seen,
    })
    if (changed.consumer_secret) show(changed)
  }, lists)
  return (
    <Section title={t('apps.change_key')}>
      <Form of={form} act={save}>
        <KeyFields form={form} manager={manager} />
        <Submit />
      </Form>
    </Section>
  )
}
