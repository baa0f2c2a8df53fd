import { Anchor, Button, Checkbox, Group, NativeSelect, PasswordInput, SimpleGrid, Stack, Switch, TagsInput, Textarea, TextInput } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { Link, Route, Switch as Routes, useLocation } from 'wouter'
import { base, call } from '../api/client'
import type { components } from '../api/schema'
import { Check } from '../parts/check'
import { useForm } from '../parts/form'
import { idOf, pairsOf, pairsToText } from '../parts/mapping'
import { extractEntity } from '../parts/metadata'
import { Copyable, Danger, Failure, fewRows, Listing, Loading, Page, Section, State, Submit, useAct } from '../parts/parts'
import { PemInput, TLSFields, tlsOf, tlsValues } from '../parts/server-tls'
import { Signals } from '../parts/signals'
import { useText } from '../text/text'

const lists = ['providers', 'services'] as const
type Provider = components['schemas']['IdentityProvider']
type Service = components['schemas']['ServiceProvider']
const at = '/identity-providers'

const Elsewhere = () => (
  <Routes>
    <Route path={`${at}/new`}><EditProvider now={{}} /></Route>
    <Route path={`${at}/new-application`}><EditService now={{}} /></Route>
    <Route path={`${at}/provider/:id`}>{({ id }) => <OneProvider id={decodeURIComponent(id)} />}</Route>
    <Route path={`${at}/application/:id`}>{({ id }) => <OneService id={decodeURIComponent(id)} />}</Route>
    <Route><All /></Route>
  </Routes>
)
export default Elsewhere

const All = () => {
  const t = useText()
  return (
    <Page title={t('providers.title')} intro={t('providers.intro')}>
      <Section title={t('providers.providers')} intro={t('providers.providers_help')} actions={<Button size="xs" component={Link} href={`${at}/new`}>{t('providers.new_provider')}</Button>}>
        <Listing of={['providers']} ask={(page, signal) => call('get', '/admin/v1/identity-providers', { query: { ...page, limit: fewRows }, signal })} search={t('common.search_names')} rowKey={(p) => p.name} empty={t('providers.no_provider')} columns={[
          { head: t('common.name'), cell: (p) => <Anchor component={Link} href={`${at}/provider/${idOf(p.name)}`}>{p.display_name || p.name}</Anchor> },
          { head: t('providers.kind'), cell: (p) => (p.kind === 'saml' ? 'SAML 2.0' : 'OpenID Connect') },
          { head: t('issuers.issuer'), cell: (p) => p.issuer ?? '' },
          { head: t('common.status'), cell: (p) => <State on={p.enabled ?? true} /> },
        ]} />
      </Section>
      <Section title={t('providers.services')} intro={t('providers.services_help')} actions={<Button size="xs" component={Link} href={`${at}/new-application`}>{t('providers.new_service')}</Button>}>
        <Stack>
          <Listing of={['services']} ask={(page, signal) => call('get', '/admin/v1/service-providers', { query: { ...page, limit: fewRows }, signal })} search={t('common.search_names')} rowKey={(s) => s.entity_id} empty={t('providers.no_service')} columns={[
            { head: t('common.name'), cell: (s) => <Anchor component={Link} href={`${at}/application/${idOf(s.entity_id)}`}>{s.display_name || s.entity_id}</Anchor> },
            { head: t('providers.entity'), cell: (s) => s.entity_id },
            { head: t('common.status'), cell: (s) => <State on={s.enabled ?? true} /> },
          ]} />
          <Copyable label={t('providers.our_metadata')} value={`${location.origin}${base}/saml/metadata`} />
        </Stack>
      </Section>
    </Page>
  )
}

const back = (label: string) => <Button component={Link} href={at} variant="default">{label}</Button>

const OneProvider = ({ id }: { id: string }) => {
  const provider = useQuery({ queryKey: ['providers', id], queryFn: ({ signal }) => call('get', '/admin/v1/identity-providers/{id}', { path: { id }, signal }) })
  if (provider.isPending) return <Loading />
  if (provider.isError) return <Page title={id}><Failure error={provider.error} /></Page>
  return <EditProvider now={provider.data} exists key={JSON.stringify(provider.data)} />
}

const EditProvider = ({ now, exists }: { now: Partial<Provider>; exists?: boolean }) => {
  const t = useText()
  const [, go] = useLocation()
  const form = useForm({
    name: now.name ?? '', kind: now.kind ?? 'oidc', display_name: now.display_name ?? '', enabled: now.enabled ?? true, issuer: now.issuer ?? '', client_id: now.client_id ?? '', client_secret: '', metadata: now.metadata ?? '',
    ...tlsValues(now), private_key: '', private_key_id: now.private_key_id ?? '',
    provision: now.provision ?? false, link_email: now.link_email ?? false, trust_auth_time: now.trust_auth_time ?? false, keep_accounts: false, roles_claim: now.roles_claim ?? '', role_mapping: pairsToText(now.role_mapping), claim_mapping: pairsToText(now.claim_mapping),
  })
  const v = form.values
  const saml = v.kind === 'saml'
  const path = { id: idOf(v.name) }
  // A new secret takes the place of a stored key.
  const credential = v.client_secret ? { client_secret: v.client_secret, private_key: v.private_key } : { private_key: v.private_key || undefined, private_key_id: v.private_key_id }
  const body = () => ({
    kind: v.kind, display_name: v.display_name, enabled: v.enabled, provision: v.provision, link_email: v.link_email, trust_auth_time: v.trust_auth_time, role_mapping: pairsOf(v.role_mapping), claim_mapping: pairsOf(v.claim_mapping),
    ...(v.keep_accounts && { keep_accounts: true }), ...(v.roles_claim && { roles_claim: v.roles_claim }), ...(v.issuer && { issuer: v.issuer }),
    ...tlsOf(v), ...(saml ? { metadata: extractEntity(v.metadata, v.issuer) } : { client_id: v.client_id, ...credential }),
  })
  const save = useAct(() => (exists ? call('patch', '/admin/v1/identity-providers/{id}', { path, body: body() }) : call('post', '/admin/v1/identity-providers', { body: { ...body(), name: v.name } })), lists, () => go(`${at}/provider/${idOf(v.name)}`))
  return (
    <Page title={exists ? v.display_name || v.name : t('providers.new_provider')} intro={t('providers.providers_help')} actions={back(t('common.back'))}>
      {exists && <Check intro={t('providers.check_help')} act={() => call('post', '/admin/v1/identity-providers/{id}/check', { path })} />}
      <form onSubmit={(e) => { e.preventDefault(); save.mutate(undefined, { onError: form.setProblem }) }}>
        <Stack>
          <Section title={t('stores.where')}>
            <Stack>
              <SimpleGrid cols={{ base: 1, sm: 2 }}>
                <TextInput label={t('common.name')} description={t('managers.name_help')} required disabled={exists} {...form.text('name')} />
                <NativeSelect label={t('providers.kind')} disabled={exists} data={[{ value: 'oidc', label: 'OpenID Connect' }, { value: 'saml', label: 'SAML 2.0' }]} value={v.kind} onChange={(e) => form.set('kind', e.currentTarget.value as 'oidc')} />
                <TextInput label={t('providers.button')} {...form.text('display_name')} />
                <TextInput label={t('issuers.issuer')} required={!saml} {...form.text('issuer')} />
                {!saml && <TextInput label={t('clients.id')} required {...form.text('client_id')} />}
                {!saml && <PasswordInput label={t('clients.secret')} autoComplete="off" placeholder={exists ? t('managers.secret_kept') : ''} {...form.text('client_secret')} />}
              </SimpleGrid>
              {!saml && <PemInput label={t('providers.private_key')} description={t('providers.private_key_help')} placeholder={now.private_key ? t('managers.secret_kept') : ''} {...form.text('private_key')} />}
              {Boolean(v.private_key || now.private_key) && <TextInput label={t('providers.private_key_id')} {...form.text('private_key_id')} />}
              {saml && <Textarea label={t('providers.metadata')} description={t('providers.metadata_help')} required autosize minRows={2} maxRows={8} {...form.text('metadata')} />}
              <Switch label={t('common.enabled')} {...form.flag('enabled')} />
            </Stack>
          </Section>
          <Section title={t('issuers.private')}><Stack><TLSFields text={form.text} now={now} /></Stack></Section>
          <Section title={t('providers.accounts')}>
            <Stack>
              <Checkbox label={t('providers.provision')} {...form.flag('provision')} />
              <Checkbox label={t('providers.link_email')} {...form.flag('link_email')} />
              <Checkbox label={t('providers.trust_auth_time')} {...form.flag('trust_auth_time')} />
              {exists && v.issuer !== now.issuer && <Checkbox label={t('providers.keep_accounts')} {...form.flag('keep_accounts')} />}
              <TextInput label={t('providers.roles_claim')} {...form.text('roles_claim')} />
              <Textarea label={t('stores.roles')} description={t('stores.mapping_help')} autosize minRows={2} {...form.text('role_mapping')} />
              <Textarea label={t('stores.claims')} description={t('stores.mapping_help')} autosize minRows={2} {...form.text('claim_mapping')} />
            </Stack>
          </Section>
          <Submit error={form.rest} busy={save.isPending} />
        </Stack>
      </form>
      {exists && !saml && <Signals of="providers" id={path.id} now={now} />}
      {exists && <Group><Danger label={t('common.delete')} title={v.name} text={t('providers.delete_help')} word={v.name} act={() => call('delete', '/admin/v1/identity-providers/{id}', { path })} changes={lists} done={() => go(at)} /></Group>}
    </Page>
  )
}

const OneService = ({ id }: { id: string }) => {
  const service = useQuery({ queryKey: ['services', id], queryFn: ({ signal }) => call('get', '/admin/v1/service-providers/{id}', { path: { id }, signal }) })
  if (service.isPending) return <Loading />
  if (service.isError) return <Page title={id}><Failure error={service.error} /></Page>
  return <EditService now={service.data} exists key={JSON.stringify(service.data)} />
}

const formats = ['automatic', 'persistent', 'transient', 'email', 'username'] as const

const EditService = ({ now, exists }: { now: Partial<Service>; exists?: boolean }) => {
  const t = useText()
  const [, go] = useLocation()
  const form = useForm({
    entity_id: now.entity_id ?? '', display_name: now.display_name ?? '', enabled: now.enabled ?? true, metadata: now.metadata ?? '', name_format: (now.name_format ?? 'automatic') as (typeof formats)[number],
    roles: now.roles ?? [], encrypt_assertions: now.encrypt_assertions ?? false, signed_requests: now.signed_requests ?? false, claim_mapping: pairsToText(now.claim_mapping),
  })
  const v = form.values
  const path = { id: idOf(v.entity_id) }
  const body = () => ({ ...v, entity_id: undefined, metadata: extractEntity(v.metadata, v.entity_id), claim_mapping: pairsOf(v.claim_mapping), name_format: v.name_format === 'automatic' ? undefined : v.name_format })
  const save = useAct(() => (exists ? call('patch', '/admin/v1/service-providers/{id}', { path, body: { ...body(), name_format: body().name_format ?? null } }) : call('post', '/admin/v1/service-providers', { body: { ...body(), entity_id: v.entity_id || undefined } })), lists, () => go(at))
  return (
    <Page title={exists ? v.display_name || v.entity_id : t('providers.new_service')} intro={t('providers.services_help')} actions={back(t('common.back'))}>
      {exists && <Check intro={t('providers.check_service_help')} act={() => call('post', '/admin/v1/service-providers/{id}/check', { path })} />}
      <form onSubmit={(e) => { e.preventDefault(); save.mutate(undefined, { onError: form.setProblem }) }}>
        <Section title={t('stores.where')}>
          <Stack>
            <Textarea label={t('providers.metadata')} description={t('providers.metadata_help')} required autosize minRows={2} maxRows={8} {...form.text('metadata')} />
            <SimpleGrid cols={{ base: 1, sm: 2 }}>
              <TextInput label={t('providers.entity')} required disabled={exists} {...form.text('entity_id')} />
              <TextInput label={t('access.display')} {...form.text('display_name')} />
              <NativeSelect label={t('providers.name_format')} data={formats.map((value) => ({ value, label: t(`providers.format.${value}`) }))} value={v.name_format} onChange={(e) => form.set('name_format', e.currentTarget.value as 'email')} />
              <TagsInput label={t('providers.only_roles')} placeholder={v.roles.length ? '' : t('access.everyone')} {...form.pick('roles')} />
            </SimpleGrid>
            <Textarea label={t('stores.claims')} description={t('providers.attributes_help')} autosize minRows={2} {...form.text('claim_mapping')} />
            <Checkbox label={t('providers.encrypt')} {...form.flag('encrypt_assertions')} />
            <Checkbox label={t('providers.signed')} {...form.flag('signed_requests')} />
            <Switch label={t('common.enabled')} {...form.flag('enabled')} />
            <Submit error={form.rest} busy={save.isPending} />
          </Stack>
        </Section>
      </form>
      {exists && <Group><Danger label={t('common.delete')} title={v.entity_id} text={t('providers.delete_service_help')} act={() => call('delete', '/admin/v1/service-providers/{id}', { path })} changes={lists} done={() => go(at)} /></Group>}
    </Page>
  )
}
