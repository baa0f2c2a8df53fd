import {
  Anchor,
  Button,
  Checkbox,
  CloseButton,
  Group,
  NativeSelect,
  SimpleGrid,
  Stack,
  Switch,
  TagsInput,
  Text,
  TextInput,
} from '@mantine/core'
import { useState } from 'react'
import { Link, Route, Switch as Routes, useLocation } from 'wouter'
import { call } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { AccessPreview, tryCall } from '../parts/access-changes'
import { useAct } from '../parts/act'
import { BinLink } from '../parts/bin'
import { APIUsage, DeletedAPIUsage } from '../parts/calls'
import { alternativesOf, entryPage } from '../parts/catalogue'
import { Decisions } from '../parts/decisions'
import { Deprecate, DeprecatedBadge, OwnersDeprecationNotice } from '../parts/deprecation'
import { methods, useEdit } from '../parts/form'
import { Listing } from '../parts/listing'
import { idOf } from '../parts/mapping'
import { MissingNames, replaceWord } from '../parts/missing'
import { NextStep } from '../parts/next-step'
import { WriteButton } from '../parts/offer'
import { wholeOf, words } from '../parts/parse'
import { Page, Section, State } from '../parts/parts'
import { ListPicker, Picker } from '../parts/picker'
import { Delete, isLoaded, RecordPage, refs, settingsTab, Toggle, Unloaded } from '../parts/record'
import { useOwns, useRights } from '../parts/session'
import { Form, Submit } from '../parts/submit'
import { TypSelect, type Typ } from '../parts/typ'
import { WaitingNotice } from '../parts/waiting'
import { count, useText } from '../text/text'
import { aboutBody, AboutFields, aboutOf, accessBody, AccessFields, accessOf, apiList, OwnerOnly, Policy, Yours } from './api-access'
import {
  AddressFields,
  BackendFields,
  backendOf,
  Confirmation,
  forwardingBody,
  ForwardingFields,
  forwardingOf,
  Unconfirmed,
} from './api-backend'
import { APIImport } from './api-import'
import { OriginFields, originsOf } from './api-origins'
import { NewVersion } from './api-version'
import { MCPForm, Setup } from './mcp'

const lists = ['apis'] as const
type API = components['schemas']['API']

const APIs = () => (
  <Routes>
    <Route path="/apis/new">
      <New />
    </Route>
    <Route path="/apis/new/mcp">
      <New mcp />
    </Route>
    <Route path="/apis/new/import">
      <APIImport />
    </Route>
    <Route path="/apis/:id">{({ id }) => <One id={decodeURIComponent(id)} />}</Route>
    <Route>
      <All />
    </Route>
  </Routes>
)
export default APIs

const All = () => {
  const t = useText()
  const { admin } = useRights()
  return (
    <Page
      title={t('apis.title')}
      intro={t('apis.intro')}
      actions={
        <>
          <WriteButton component={Link} href="/apis/new/import" variant="light">
            {t('import.title')}
          </WriteButton>
          <WriteButton component={Link} href="/apis/new/mcp" variant="light">
            {t('mcp.new')}
          </WriteButton>
          <WriteButton component={Link} href="/apis/new">
            {t('apis.new')}
          </WriteButton>
        </>
      }
    >
      <WaitingNotice />
      <Listing
        of={['apis']}
        ask={(page, signal) => call('get', '/admin/v1/apis', { query: page, signal })}
        search={t('common.search_names')}
        rowKey={(a) => a.name}
        empty={t('apis.empty')}
        columns={[
          {
            head: t('common.name'),
            cell: (a) => (
              <>
                <Anchor component={Link} href={`/apis/${idOf(a.name)}`}>
                  {a.name}
                </Anchor>
                <Yours of={a} />
              </>
            ),
          },
          { head: t('apis.context'), cell: (a) => (a.kind === 'mcp' ? `${t('mcp.server')}: ${a.audience?.[0]}` : (a.context ?? '')) },
          { head: t('managers.title'), cell: (a) => <Managers of={a} /> },
          { head: t('subs.policy'), cell: (a) => <Policy of={a} /> },
          {
            head: t('common.status'),
            cell: (a) => (
              <>
                <State on={a.enabled} />
                <Unconfirmed of={a} />
                <DeprecatedBadge of={a} />
              </>
            ),
          },
        ]}
      />
      <BinLink kind="api" />
      <DeletedAPIUsage />
      {admin && (
        <Group gap="xs">
          <Text size="sm" c="dimmed">
            {t('apis.others')}
          </Text>
          <Anchor component={Link} href="/users" size="sm">
            {t('users.title')}
          </Anchor>
        </Group>
      )}
    </Page>
  )
}

const Managers = ({ of }: { of: API }) => {
  const t = useText()
  return typeof of.key_managers === 'string' ? t('managers.all_grants') : refs('managers', of.key_managers)
}

const New = ({ mcp }: { mcp?: boolean }) => {
  const t = useText()
  if (mcp)
    return (
      <Page title={t('mcp.new')} intro={t('mcp.intro')} back={apiList}>
        <MCPForm />
      </Page>
    )
  return (
    <Page title={t('apis.new')} back={apiList}>
      <Edit now={{ name: '', key_managers: 'all', enabled: true }} />
    </Page>
  )
}

const One = ({ id }: { id: string }) => {
  const t = useText()
  const { developer } = useRights()
  const owns = useOwns()
  const path = { id }
  const api = useGet(['apis', id], '/admin/v1/apis/{id}', { path })
  if (!isLoaded(api)) return <Unloaded query={api} title={id} back={apiList} />
  const a = api.data
  const { name } = a
  const isMCP = a.kind === 'mcp'

  const scopes = [...new Set([...(a.scopes ?? []), ...(a.operations ?? []).flatMap((r) => r.scope_sets?.flat() ?? r.scopes ?? [])])]
  return (
    <RecordPage
      title={name}
      intro={isOneLine(a.description) ? a.description : undefined}
      back={apiList}
      state={<State on={a.enabled} />}
      actions={
        <>
          <Button component={Link} href={`/explain?${new URLSearchParams({ api: name })}`} variant="light">
            {t('apis.try')}
          </Button>
          {a.enabled && !a.unconfirmed && (
            <Button component={Link} href={entryPage(name)} variant="light">
              {t('catalogue.view')}
            </Button>
          )}
          {owns(a) && (
            <>
              <NewVersion of={a} />
              <Deprecate of={a} />
              <Toggle
                enabled={a.enabled}
                title={name}
                changes={lists}
                set={(enabled) => call('patch', '/admin/v1/apis/{id}', { path, body: { enabled } })}
                text={
                  <>
                    {t('apis.delete_help')}
                    <AccessPreview
                      of={['disable', id]}
                      ask={() => tryCall('patch', '/admin/v1/apis/{id}', { path, body: { enabled: false } })}
                    />
                  </>
                }
              />
              <Delete
                toBin
                back={apiList}
                title={name}
                word={name}
                changes={['apis', 'subscriptions']}
                act={() => call('delete', '/admin/v1/apis/{id}', { path })}
                text={
                  <>
                    {t('apis.delete_help')} {t('apis.delete_usage')}
                    <AccessPreview of={['delete', id]} ask={() => tryCall('delete', '/admin/v1/apis/{id}', { path })} />
                  </>
                }
              />
            </>
          )}
        </>
      }
      notices={
        <>
          <OwnersDeprecationNotice of={a} />
          <Confirmation id={id} isOwner={owns(a)} />
        </>
      }
      facts={[
        [t('apis.address'), a.address],
        [t('apis.backend_url'), a.backend],
        [t('apis.sandbox_backend'), a.sandbox_backend],
        [t('apis.context'), a.context],
        [t('cluster.version'), a.version],
        [t('catalogue.audience'), a.audience?.join(', ')],
        [t('apis.succeeds'), a.succeeds && refs('apis', [a.succeeds])],
        [t('managers.title'), <Managers of={a} />],
        [t('subs.policy'), <Policy of={a} />],
        [t('subs.sandbox'), t(a.sandbox ? 'common.yes' : 'common.no')],
        [
          t('catalogue.visibility'),
          a.visibility === 'roles' ? refs('roles', a.visible_roles) : t(`catalogue.visibility.${a.visibility ?? 'all'}`),
        ],
        [t('catalogue.partners'), a.partners && t('common.yes')],
        [t('catalogue.public_docs'), a.public_docs && t('common.yes')],
        [t('plans.title'), a.plans?.map((plan) => (plan === a.default_plan ? `${plan} (${t('plans.is_default')})` : plan)).join(', ')],
        [t('apis.operations'), !isMCP && count(t, a.operations?.length ?? 0)],
        [
          t('apis.scopes'),
          scopes.length > 0 && (
            <>
              {refs('scopes', scopes.slice(0, mostScopes))}
              {scopes.length > mostScopes && ' …'}
            </>
          ),
        ],
      ]}
      tabs={[
        owns(a) && { id: 'subscriptions', label: 'subs.title', content: <Decisions api={name} /> },
        owns(a) && { id: 'usage', label: 'calls.title', content: <APIUsage name={name} /> },
        !isMCP && {
          id: 'operations',
          label: 'apis.operations',
          content: (
            <>
              <Edit now={a} part="operations" />
              {owns(a) && (
                <NextStep
                  text={t('import.intro')}
                  label={t('import.title')}
                  to={`/apis/new/import?${new URLSearchParams({ name, ...(a.owner && { owner: a.owner }) })}`}
                />
              )}
            </>
          ),
        },
        !isMCP && { id: 'access', label: 'catalogue.access', content: <Edit now={a} part="access" /> },
        settingsTab(isMCP ? <MCPForm now={a} /> : <Edit now={a} part="settings" />),
      ]}
    >
      {owns(a) && <WaitingNotice api={name} />}
      {isMCP ? (
        <Setup api={a} />
      ) : (
        a.enabled &&
        !a.unconfirmed &&
        !a.deprecated &&
        developer && <NextStep text={t('next.key')} label={t('catalogue.get_key')} to={`${entryPage(name)}&key`} />
      )}
    </RecordPage>
  )
}

/** isOneLine reports whether a description fits below a title. The catalogue shows longer ones. */
const isOneLine = (text = '') => text.length <= 200 && !text.includes('\n')

/** pathFor suggests a context for a new API. */
const pathFor = (name: string) => (/^\w[\w.-]*$/.test(name) ? `/${name}` : '')

const mostScopes = 12 // in the summary
const mostShown = 50 // operations in the form

/** setsOf reads scopes such as "read + write admin", where + joins those that a token needs together. */
const setsOf = (text: string) => (text.match(/\S+(\s+\+\s+\S+)*/g) ?? []).map((set) => words(set).filter((_, i) => i % 2 === 0))

const ruleOf = (r: { scopes: string; public: boolean; closed: boolean }) => {
  const sets = r.public || r.closed ? [] : setsOf(r.scopes)
  return sets.some((set) => set.length > 1)
    ? { scope_sets: sets }
    : { scopes: sets.flat(), public: r.public || undefined, closed: r.closed || undefined }
}

type Rate = components['schemas']['PlanRate']
const ratePeriods = ['second', 'minute', 'hour'] as const

const rateOf = (rate?: Rate) => ({ limit: String(rate?.limit ?? ''), per: rate?.per ?? 'minute' })
const rateBody = (r: ReturnType<typeof rateOf> & { public: boolean }) =>
  r.public && r.limit ? { limit: wholeOf('operations', r.limit)!, per: r.per } : undefined

const rowOf = (r: NonNullable<API['operations']>[number]) => ({
  method: r.method || '*',
  path: r.path ?? '',
  scopes: alternativesOf(r).join(' '),
  public: r.public ?? false,
  closed: r.closed ?? false,
  users_only: r.users_only ?? false,
  websocket: r.websocket ?? false,
  without_slash: r.without_slash ?? false,
  beyond_budget: r.beyond_budget ?? false,
  ...rateOf(r.rate_per_address),
})

type Part = 'operations' | 'access' | 'settings'

/** Edit shows one part of an API's form, or all parts for a new API. */
const Edit = ({ now, part }: { now: Pick<API, 'name' | 'key_managers' | 'enabled'> & Partial<API>; part?: Part }) => {
  const exists = Boolean(part)
  const shows = (one: Part) => !part || part === one
  const t = useText()
  const [, go] = useLocation()
  const isOwner = useOwns()(now) || !exists
  const form = useEdit(now, (now) => ({
    ...accessOf(now),
    access_token_typ: (now.access_token_typ ?? '') as Typ,
    name: now.name,
    context: now.context ?? '',
    version: now.version ?? '',
    enabled: now.enabled,
    all: typeof now.key_managers === 'string',
    key_managers: typeof now.key_managers === 'string' ? [] : now.key_managers,
    audience: now.audience ?? [],
    operations: (now.operations ?? []).map(rowOf),
    ...originsOf(now),
    ...backendOf(now),
    api_keys: now.api_keys ?? true,
    api_key_header: now.api_key_header ?? '',
    api_key_query: now.api_key_query ?? '',
    ...aboutOf(now),
    address: now.address ?? '',
    backend: now.backend ?? '',
    sandbox_backend: now.sandbox_backend ?? '',
    ...forwardingOf(now),
  }))
  const v = form.values
  const operation = (i: number, change: Partial<(typeof v.operations)[number]>) =>
    form.set('operations', v.operations.with(i, { ...v.operations[i], ...change }))
  const box = (i: number, name: 'public' | 'closed' | 'users_only' | 'beyond_budget' | 'without_slash' | 'websocket', also = {}) => ({
    label: t(`apis.${name}`),
    checked: v.operations[i][name],
    onChange: () => operation(i, { [name]: !v.operations[i][name], ...also }),
    pb: 8,
  })
  const [search, setSearch] = useState('')
  const [edited, setEdited] = useState<number>() // it stays visible while its path changes
  const rows = v.operations.map((r, i) => ({ r, i }))
  const found = rows.filter(({ r }) => r.path.includes(search)).slice(0, mostShown)
  const shown = rows.filter((row) => row.i === edited || found.includes(row))
  const scopes = [...new Set(shown.flatMap(({ r }) => (r.public || r.closed ? [] : setsOf(r.scopes).flat())))]
  const [added, setAdded] = useState<number>() // the operation that gets the focus
  const add = () => {
    setAdded(v.operations.length)
    setEdited(v.operations.length)
    form.set('operations', [...v.operations, rowOf({ method: 'GET', path: v.operations.length ? '' : '/*' })])
  }
  const bodyOf = (v: typeof form.values) => ({
    name: v.name,
    context: v.context || undefined,
    version: v.version || undefined,
    enabled: v.enabled,
    key_managers: v.all ? ('all' as const) : v.key_managers,
    audience: v.audience,
    ...accessBody(v),
    access_token_typ: v.access_token_typ || undefined,
    api_keys: v.api_keys,
    api_key_header: v.api_key_header || undefined,
    api_key_query: v.api_key_query || undefined,
    ...aboutBody(v),
    address: v.address || undefined,
    backend: v.backend.trim() || undefined,
    sandbox_backend: v.sandbox_backend.trim() || undefined,
    ...forwardingBody(v),
    operations: v.operations.map((r) => ({
      method: r.method === '*' ? undefined : r.method,
      path: r.path,
      ...ruleOf(r),
      users_only: (r.users_only && !r.public && !r.closed) || undefined,
      rate_per_address: rateBody(r),
      websocket: (r.public && r.websocket) || undefined,
      without_slash: (r.path === '/' && r.without_slash) || undefined,
      beyond_budget: r.beyond_budget || undefined,
    })),
    ...originsOf(v),
    ...backendOf(v),
  })
  const save = useAct(
    async () => {
      if (!exists) return call('post', '/admin/v1/apis', { body: bodyOf(v) })
      return call('patch', '/admin/v1/apis/{id}', { path: { id: idOf(v.name) }, ...form.edit(bodyOf), asksAlways: true })
    },
    lists,
    () => exists || go(`/apis/${idOf(v.name)}`),
  )
  const replaceScope = (name: string, by: string) => {
    form.setProblem(undefined)
    form.set(
      'operations',
      v.operations.map((r) => ({ ...r, scopes: replaceWord(r.scopes, name, by) })),
    )
  }
  const rename = (name: string) => {
    if (v.context === pathFor(v.name)) form.set('context', pathFor(name))
    form.set('name', name)
  }
  const setSandboxBackend = (url: string) => {
    if (url) form.set('sandbox', true) // or it would get no requests
    form.set('sandbox_backend', url)
  }
  return (
    <OwnerOnly isOwner={isOwner}>
      <Form of={form} act={save}>
        {shows('settings') && (
          <Section title={t('managers.about')}>
            <Stack>
              <SimpleGrid cols={{ base: 1, sm: 2 }}>
                <TextInput
                  label={t('common.name')}
                  description={t('apis.name_help')}
                  required
                  disabled={exists}
                  autoFocus={!exists}
                  data-autofocus
                  {...form.text('name')}
                  onChange={(e) => rename(e.currentTarget.value)}
                />
                <TextInput
                  label={t('apis.context')}
                  description={t('apis.context_help')}
                  placeholder="/orders/{version}"
                  {...form.text('context')}
                />
                <TextInput
                  label={t('apis.address')}
                  description={t('apis.for_developers')}
                  placeholder="https://api.example.com/orders"
                  {...form.text('address')}
                />
                <TextInput label={t('cluster.version')} {...form.text('version')} />
              </SimpleGrid>
              <AddressFields
                backend={form.text('backend')}
                sandbox={{ ...form.text('sandbox_backend'), onChange: (e) => setSandboxBackend(e.currentTarget.value) }}
              />
              {exists && <ForwardingFields form={form} />}
              <AboutFields form={form} />
              {!exists && <Switch label={t('common.enabled')} description={t('apis.enabled_help')} {...form.flag('enabled')} />}
            </Stack>
          </Section>
        )}
        {shows('operations') && (
          <Section title={t('apis.operations')} intro={t('apis.operations_help')}>
            <Stack>
              {(search || rows.length > mostShown) && (
                <TextInput
                  type="search"
                  label={t('apis.find')}
                  description={t('apis.shown', { shown: shown.length, count: rows.length })}
                  value={search}
                  onChange={(e) => setSearch(e.currentTarget.value)}
                />
              )}
              {shown.map(({ r, i }) => (
                <Group key={i} onFocus={() => setEdited(i)} align="flex-end" wrap="wrap">
                  <NativeSelect
                    label={t('apis.method')}
                    data={[...new Set(['*', ...methods, r.method])]}
                    value={r.method}
                    onChange={(e) => operation(i, { method: e.currentTarget.value })}
                  />
                  <TextInput
                    label={t('apis.path')}
                    placeholder="/{id}"
                    required
                    autoFocus={i === added && i > 0}
                    value={r.path}
                    onChange={(e) => operation(i, { path: e.currentTarget.value })}
                    style={{ flex: 1, minWidth: 160 }}
                  />
                  <Picker
                    of="scopes"
                    several
                    label={t('apis.scopes')}
                    placeholder="orders:read"
                    autoFocus={i === added && i === 0}
                    disabled={r.public || r.closed}
                    value={r.public || r.closed ? '' : r.scopes}
                    onChange={(scopes) => operation(i, { scopes })}
                    style={{ flex: 1, minWidth: 160 }}
                  />
                  <Checkbox {...box(i, 'public', { closed: false })} />
                  <Checkbox {...box(i, 'closed', { public: false })} />
                  <Checkbox {...box(i, 'users_only')} disabled={r.public || r.closed} checked={r.users_only && !r.public && !r.closed} />
                  {(r.beyond_budget || (Boolean(now.plans?.length) && r.method !== 'GET' && !r.closed)) && (
                    <Checkbox {...box(i, 'beyond_budget')} />
                  )}
                  {r.path === '/' && <Checkbox {...box(i, 'without_slash')} />}
                  {r.public && (
                    <>
                      <Checkbox {...box(i, 'websocket')} />
                      <TextInput
                        label={t('apis.rate')}
                        type="number"
                        min={1}
                        w={170}
                        value={r.limit}
                        onChange={(e) => operation(i, { limit: e.currentTarget.value })}
                      />
                      <NativeSelect
                        aria-label={t('apis.rate_period')}
                        data={ratePeriods.map((per) => ({ value: per, label: t(`apis.rate_per.${per}`) }))}
                        value={r.per}
                        onChange={(e) => operation(i, { per: e.currentTarget.value as Rate['per'] })}
                      />
                    </>
                  )}
                  <CloseButton
                    size="lg"
                    aria-label={`${t('common.delete')}: ${r.method} ${r.path}`}
                    onClick={() => form.set('operations', v.operations.toSpliced(i, 1))}
                  />
                </Group>
              ))}
              <MissingNames of="scopes" api={v.name} names={scopes} replace={replaceScope} />
              {form.errorOf('operations') && (
                <Text c="red" size="sm" role="alert">
                  {form.errorOf('operations')}
                </Text>
              )}
              <Group>
                <Button variant="default" onClick={add}>
                  {t('apis.add')}
                </Button>
              </Group>
            </Stack>
          </Section>
        )}
        {shows('access') && (
          <>
            <AccessFields form={form} />
            <Section title={t('apis.accepts')} intro={t('apis.accepts_help')}>
              <Stack>
                <Checkbox label={t('apis.all')} {...form.flag('all')} />
                {!v.all && <ListPicker of="managers" label={t('managers.title')} {...form.pick('key_managers')} />}
                <TagsInput label={t('apis.audience')} description={t('apis.audience_help')} {...form.pick('audience')} />
                <TypSelect {...form.pick('access_token_typ')} />
              </Stack>
            </Section>
          </>
        )}
        {shows('settings') && (
          <>
            <OriginFields origins={form.pick('allowed_origins')} cookies={form.flag('allow_cookies')} />
            <Section title={t('api_keys.title')}>
              <Stack>
                <Switch label={t('api_keys.accept')} description={t('api_keys.accept_help')} {...form.flag('api_keys')} />
                {v.api_keys && (
                  <TextInput label={t('api_keys.header')} description={t('api_keys.header_help')} {...form.text('api_key_header')} />
                )}
                {v.api_keys && (
                  <TextInput label={t('api_keys.query')} description={t('api_keys.query_help')} {...form.text('api_key_query')} />
                )}
              </Stack>
            </Section>
            <BackendFields
              claims={form.pick('claim_headers')}
              jwt={form.flag('backend_jwt')}
              tokens={form.flag('access_tokens')}
              header={form.text('token_header')}
              websocket={form.flag('websocket_token')}
            />
          </>
        )}
        <Submit />
      </Form>
    </OwnerOnly>
  )
}
