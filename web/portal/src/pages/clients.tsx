import { NativeSelect, SimpleGrid, Stack, Switch, TagsInput, Text, TextInput } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { useLocation } from 'wouter'
import { call, segmentOf, versionOf } from '../api/client'
import { useGet } from '../api/queries'
import { AccessPreview, tryCall } from '../parts/access-changes'
import { useAct } from '../parts/act'
import { BinLink } from '../parts/bin'
import { Callbacks, written } from '../parts/callbacks'
import { ClientClaims, TokenPreview } from '../parts/claim-rules'
import { ClientSecret } from '../parts/client-secret'
import { Dialog, Once } from '../parts/dialog'
import { DurationInput } from '../parts/duration'
import { Addresses, Examples, firstRequest, useOwnServer } from '../parts/examples'
import { Failure } from '../parts/failure'
import { useEdit, useForm } from '../parts/form'
import { ClientHops } from '../parts/hops'
import { Listing } from '../parts/listing'
import { NoneYet, WriteButton, WriteSwitch } from '../parts/offer'
import { numberOf, words } from '../parts/parse'
import { Copyable, Hint, Page, Section, State, type Back } from '../parts/parts'
import { AudiencePicker, ListPicker, Picker, ScopesPicker } from '../parts/picker'
import { Delete, isLoaded, RecordPage, Ref, refs, RevokeThese, settingsTab, Toggle, Unloaded } from '../parts/record'
import { Routes } from '../parts/routes'
import { SelfRegistered } from '../parts/self-registered'
import { Form, Submit } from '../parts/submit'
import { TypSelect, type Typ } from '../parts/typ'
import { ClientUsage } from '../parts/usage'
import { Warnings } from '../parts/warnings'
import { moment, useText } from '../text/text'

const lists = ['clients'] as const
const back: Back = { to: '/clients', label: 'clients.title' }

const deviceGrant = 'urn:ietf:params:oauth:grant-type:device_code'
const usualGrants = [
  'client_credentials',
  'authorization_code',
  'refresh_token',
  deviceGrant,
  'urn:ietf:params:oauth:grant-type:token-exchange',
]

// The kind of client determines its authentication method and its grants (RFC 6749 §2.1). Without a method, it has a secret.
const kinds = {
  service: { grant_types: ['client_credentials'] },
  web: { grant_types: ['authorization_code', 'refresh_token'] },
  spa: { grant_types: ['authorization_code', 'refresh_token'], token_endpoint_auth_method: 'none' },
  device: { grant_types: [deviceGrant, 'refresh_token'], token_endpoint_auth_method: 'none' },
} as const
type Kind = keyof typeof kinds
const redirects = (kind: Kind) => kinds[kind].grant_types[0] === 'authorization_code'

const Clients = () => <Routes of={{ '/clients/:id': One }} list={All} />
export default Clients

const All = () => {
  const t = useText()
  const [making, setMaking] = useState(false)
  return (
    <Page
      title={t('clients.title')}
      intro={t('clients.intro')}
      actions={<WriteButton onClick={() => setMaking(true)}>{t('clients.new')}</WriteButton>}
    >
      <Listing
        of={['clients']}
        ask={(page, signal) => call('get', '/admin/v1/clients', { query: page, signal })}
        search={t('clients.search')}
        rowKey={(c) => c.client_id}
        empty={<NoneYet text="clients.empty" next="clients.empty_next" />}
        columns={[
          {
            head: t('common.name'),
            cell: (c) => (
              <>
                <Ref of="clients" value={c.client_id} name={c.client_name} />
                <SelfRegistered of={c} />
              </>
            ),
          },
          { head: t('clients.id'), cell: (c) => c.client_id },
          { head: t('clients.grants'), cell: (c) => (c.grant_types ?? []).map((g) => g.split(':').pop()).join(', ') },
          { head: t('common.created'), cell: (c) => moment(t, c.client_id_issued_at) },
          { head: t('common.status'), cell: (c) => <State on={c.enabled} /> },
        ]}
      />
      <BinLink kind="client" />
      <New opened={making} onClose={() => setMaking(false)} />
    </Page>
  )
}

const nothing = { client_id: '', client_name: '', kind: 'service' as Kind, redirect_uris: [] as string[], scope: '' }
const registration = (v: typeof nothing) => ({
  client_id: v.client_id || undefined,
  client_name: v.client_name || undefined,
  scope: v.scope.trim() || undefined,
  redirect_uris: redirects(v.kind) ? written(v.redirect_uris) : undefined,
  ...kinds[v.kind],
  grant_types: [...kinds[v.kind].grant_types],
})

const New = ({ opened, onClose }: { opened: boolean; onClose: () => void }) => {
  const t = useText()
  const [, go] = useLocation()
  const form = useForm(
    nothing,
    opened ? (v, signal) => call('post', '/admin/v1/registrations/preview', { body: registration(v), signal }) : undefined,
  )
  const v = form.values
  const [made, setMade] = useState<Client & { client_secret?: string }>()
  const server = useOwnServer()
  const create = useAct(
    () => call('post', '/admin/v1/clients', { body: registration(v) }),
    lists,
    (c) => {
      onClose()
      if (c.client_secret) setMade(c)
      else go(`/clients/${segmentOf(c.client_id)}`)
    },
  )
  return (
    <>
      <Dialog title={t('clients.new')} opened={opened} onClose={onClose}>
        <Form of={form} act={create}>
          <NativeSelect
            label={t('clients.kind')}
            data={(Object.keys(kinds) as Kind[]).map((value) => ({ value, label: t(`clients.kind.${value}`) }))}
            {...form.text('kind')}
            data-autofocus
          />
          <TextInput label={t('common.name')} {...form.text('client_name')} />
          <TextInput label={t('clients.id')} description={t('clients.id_help')} {...form.text('client_id')} />
          {redirects(v.kind) && <Callbacks value={v.redirect_uris} onChange={(x) => form.set('redirect_uris', x)} form={form} required />}
          <ScopesPicker label={t('clients.scope')} description={t('clients.scope_help')} {...form.pick('scope')} />
          <Warnings of={form.warnings} />
          <Submit label={t('common.create')} />
        </Form>
      </Dialog>
      {made && (
        <Once
          title={t('clients.secret')}
          values={[
            { label: t('clients.id'), value: made.client_id },
            { label: t('clients.secret'), value: made.client_secret! },
            ...firstRequest(t, server, forExamples(made), made.client_secret!),
          ]}
          onClose={() => {
            setMade(undefined)
            go(`/clients/${segmentOf(made.client_id)}`)
          }}
        />
      )}
    </>
  )
}

const One = ({ id }: { id: string }) => {
  const t = useText()
  const path = { id }
  const client = useGet(['clients', id], '/admin/v1/clients/{id}', { path })
  const owner = client.data?.application
  const application = useQuery({
    // a search, because a client may name an application that has no record
    queryKey: ['applications', 'of client', owner],
    enabled: Boolean(owner),
    queryFn: ({ signal }) => call('get', '/devportal/v1/applications', { query: { search: owner }, signal }),
  }).data?.items.find((a) => a.id === owner)
  const agents = useGet(
    ['agents', 'of client', id],
    '/admin/v1/agents',
    { query: { search: client.data?.client_id } },
    { enabled: Boolean(client.data) },
  )
  const server = useOwnServer()
  if (!isLoaded(client)) return <Unloaded query={client} title={id} back={back} />
  const c = client.data
  const title = c.client_name || c.client_id
  const method = c.token_endpoint_auth_method ?? 'client_secret_basic'
  const byDocument = c.client_id_metadata_document
  const mayHop = method !== 'none' && !byDocument && !c.shared_by && agents.data?.items.every((a) => a.id !== c.client_id)
  return (
    <RecordPage
      title={title}
      back={back}
      state={
        <span>
          <State on={c.enabled} />
          <SelfRegistered of={c} />
        </span>
      }
      actions={
        <>
          <RevokeThese of={{ client_id: c.client_id }} />
          <Toggle
            enabled={c.enabled}
            title={title}
            changes={lists}
            text={
              <>
                {t('clients.disable_help')}
                <AccessPreview
                  of={['disable client', path]}
                  ask={() => tryCall('patch', '/admin/v1/clients/{id}', { path, body: { enabled: false } })}
                />
              </>
            }
            set={(enabled) => call('patch', '/admin/v1/clients/{id}', { path, body: { enabled } })}
          />
          <Delete
            toBin={!c.self_registered && !byDocument}
            back={back}
            title={title}
            word={c.client_id}
            changes={lists}
            text={
              <>
                {t('clients.delete_help')}
                <AccessPreview of={['delete client', path]} ask={() => tryCall('delete', '/admin/v1/clients/{id}', { path })} />
              </>
            }
            act={() => call('delete', '/admin/v1/clients/{id}', { path, match: versionOf(c) })}
          />
        </>
      }
      facts={[
        [t('clients.id'), c.client_id],
        [t('clients.method'), method],
        [t('clients.grants'), c.grant_types?.map((g) => g.split(':').pop()).join(', ')],
        [t('clients.scope'), c.scope],
        [t('clients.redirects'), c.redirect_uris?.join(', ')],
        [t('clients.provider'), c.identity_provider && <Ref of="providers" value={c.identity_provider} />],
        [t('clients.only_roles'), refs('roles', c.only_roles)],
        [t('subs.application'), application ? <Ref of="applications" value={application.id} name={application.name} /> : owner],
        [t('common.created'), moment(t, c.client_id_issued_at)],
      ]}
      tabs={[
        settingsTab(
          <>
            <Settings id={id} now={c} />
            <details className="fold">
              <summary>{t('clients.raw')}</summary>
              <Copyable label="JSON" value={JSON.stringify(c, null, 2)} />
            </details>
          </>,
        ),
        method.startsWith('client_secret') && { id: 'secrets', label: 'secret.title', content: <ClientSecret client={c} /> },
        {
          id: 'claims',
          label: 'tab.claims',
          content: (
            <>
              {!byDocument && <ClientClaims now={c} />}
              {c.enabled && <TokenPreview id={id} settings={c} />}
            </>
          ),
        },
        mayHop && { id: 'hops', label: 'hops.title', content: <ClientHops client={c} /> },
        server && {
          id: 'examples',
          label: 'tab.examples',
          content: (
            <>
              <Addresses server={server} client={forExamples(c)} />
              {!byDocument && <Examples server={server} client={forExamples(c)} />}
            </>
          ),
        },
      ]}
    >
      <Approval of={c} />
      <ClientUsage id={id} generation={c.generation} />
    </RecordPage>
  )
}

const Approval = ({ of: c }: { of: Client }) => {
  const t = useText()
  const approve = useAct(
    (approved: boolean) =>
      call('patch', '/admin/v1/clients/{id}', {
        path: { id: c.client_id },
        match: approved ? `"${c.generation}"` : undefined,
        body: { approved },
      }),
    lists,
  )
  return (
    <Section>
      <Stack gap="xs">
        {c.client_id_metadata_document ? (
          <Text size="sm">{t('documents.client')}</Text>
        ) : (
          <WriteSwitch
            label={t('clients.approved')}
            description={t('clients.approved_help')}
            checked={approve.isPending ? approve.variables : Boolean(c.approved)}
            onChange={(e) => approve.mutate(e.currentTarget.checked)}
          />
        )}
        {c.approved_by && <Hint>{t('clients.approved_by', { who: c.approved_by, when: moment(t, c.approved_at) })}</Hint>}
        {c.waiting && (
          <>
            <Text size="sm">{t('clients.waiting', { tenant: c.shared_by ?? '' })}</Text>
            <Copyable label="JSON" value={JSON.stringify(c.waiting, null, 2)} />
          </>
        )}
        <Failure error={approve.error} />
      </Stack>
    </Section>
  )
}

type Client = Awaited<ReturnType<typeof read>>
const read = (id: string) => call('get', '/admin/v1/clients/{id}', { path: { id } })

/** forExamples describes a client for the snippets. They cannot make DPoP proofs, pushed requests or signed requests. */
const forExamples = (c: Client) => ({
  id: c.client_id,
  method:
    c.dpop_bound_access_tokens || c.tls_client_certificate_bound_access_tokens
      ? ''
      : (c.token_endpoint_auth_method ?? 'client_secret_basic'),
  eitherWay: Boolean(c.client_secret_post_allowed),
  grants: c.grant_types ?? [],
  scopes: words(c.scope ?? ''),
  isPlain: !c.default_scopes?.length,
  redirect: c.require_pushed_authorization_requests || c.require_signed_request_object ? undefined : c.redirect_uris?.[0],
})

const settingsOf = (c: Client) => ({
  client_name: c.client_name ?? '',
  grant_types: c.grant_types ?? [],
  redirect_uris: c.redirect_uris ?? [],
  allowed_origins: c.allowed_origins ?? [],
  scope: c.scope ?? '',
  only_roles: c.only_roles ?? [],
  identity_provider: c.identity_provider ?? '',
  default_audience: c.default_audience ?? '',
  access_token_typ: (c.access_token_typ ?? '') as Typ,
  id_token_claims: (c.id_token_claims ?? []).join(' '),
  access_token_format: c.access_token_format ?? 'jwt',
  access_token_lifetime: c.access_token_lifetime ? String(c.access_token_lifetime) : '',
  default_scopes: (c.default_scopes ?? []).join(' '),
  token_reuse: c.token_reuse ?? false,
  offline_token_lifetime: String(c.offline_token_lifetime ?? ''),
  offline_token_idle_lifetime: String(c.offline_token_idle_lifetime ?? ''),
})
const patch = (v: ReturnType<typeof settingsOf>) => ({
  client_name: v.client_name || null,
  grant_types: v.grant_types,
  response_types: v.grant_types.includes('authorization_code') ? ['code'] : [],
  redirect_uris: written(v.redirect_uris),
  allowed_origins: v.allowed_origins.length ? v.allowed_origins : null,
  scope: v.scope.trim() || null,
  access_token_format: v.access_token_format,
  default_audience: v.default_audience.trim() || null,
  access_token_typ: v.access_token_typ || null,
  id_token_claims: words(v.id_token_claims),
  access_token_lifetime: v.access_token_lifetime ? numberOf(v.access_token_lifetime) : null,
  only_roles: v.only_roles,
  identity_provider: v.identity_provider || null,
  token_reuse: v.token_reuse,
  default_scopes: words(v.default_scopes),
  offline_token_lifetime: v.offline_token_lifetime ? numberOf(v.offline_token_lifetime) : null,
  offline_token_idle_lifetime: v.offline_token_idle_lifetime ? numberOf(v.offline_token_idle_lifetime) : null,
})

const Settings = ({ id, now }: { id: string; now: Client }) => {
  const t = useText()
  const form = useEdit(now, settingsOf, (v, signal) =>
    call('post', '/admin/v1/clients/{id}/preview', { path: { id }, body: patch(v), signal }),
  )
  const v = form.values
  const save = useAct(() => call('patch', '/admin/v1/clients/{id}', { path: { id }, ...form.edit(patch) }), lists)
  // A redirect URI is of use only with the code flow, so the first one brings that along.
  const setRedirects = (uris: string[]) => {
    const isFirst = !written(v.redirect_uris).length && written(uris).length > 0
    if (isFirst && !v.grant_types.includes('authorization_code'))
      form.set('grant_types', [...new Set([...v.grant_types, ...kinds.web.grant_types])])
    form.set('redirect_uris', uris)
  }
  return (
    <Section>
      <Form of={form} act={save}>
        <SimpleGrid cols={{ base: 1, sm: 2 }}>
          <TextInput label={t('common.name')} {...form.text('client_name')} />
          <ScopesPicker label={t('clients.scope')} {...form.pick('scope')} />
          <NativeSelect label={t('clients.format')} data={['jwt', 'opaque']} {...form.text('access_token_format')} />
          <DurationInput label={t('clients.lifetime')} {...form.pick('access_token_lifetime')} />
          <DurationInput label={t('clients.offline_lifetime')} unit="day" {...form.pick('offline_token_lifetime')} />
          <DurationInput label={t('clients.offline_idle')} unit="day" {...form.pick('offline_token_idle_lifetime')} />
          <Picker
            of="scopes"
            several
            label={t('clients.default_scopes')}
            description={t('clients.default_scopes_help')}
            {...form.pick('default_scopes')}
          />
          <AudiencePicker {...form.pick('default_audience')} />
          <TypSelect {...form.pick('access_token_typ')} />
          <TextInput
            label={t('clients.id_token_claims')}
            description={t('clients.id_token_claims_help')}
            {...form.text('id_token_claims')}
          />
        </SimpleGrid>
        <TagsInput label={t('clients.grants')} data={usualGrants} {...form.pick('grant_types')} />
        {(now.token_reuse || now.grant_types?.includes('client_credentials')) && (
          <Switch label={t('clients.reuse')} description={t('clients.reuse_help')} {...form.flag('token_reuse')} />
        )}
        <Callbacks value={v.redirect_uris} onChange={setRedirects} form={form} />
        <Picker of="providers" label={t('clients.provider')} description={t('clients.provider_help')} {...form.pick('identity_provider')} />
        <ListPicker
          of="roles"
          label={t('clients.only_roles')}
          placeholder={v.only_roles.length ? '' : t('access.everyone')}
          {...form.pick('only_roles')}
        />
        <TagsInput label={t('clients.origins')} description={t('clients.origins_help')} {...form.pick('allowed_origins')} />
        <Warnings of={form.warnings.filter((text) => !now.warnings?.some((saved) => saved.includes(text)))} />
        <Submit />
      </Form>
    </Section>
  )
}
