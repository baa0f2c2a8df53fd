import { Anchor, Checkbox, NativeSelect, PasswordInput, SimpleGrid, Stack, Switch, Textarea, TextInput } from '@mantine/core'
import { Link, Route, Switch as Routes, useLocation } from 'wouter'
import { base, call } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { BinLink } from '../parts/bin'
import { Check } from '../parts/check'
import { useOwnServer } from '../parts/examples'
import { useEdit } from '../parts/form'
import { fewRows, Listing } from '../parts/listing'
import { boundOf, boundToText, idOf, pairsOf, pairsToText } from '../parts/mapping'
import { extractEntity } from '../parts/metadata'
import { WriteButton } from '../parts/offer'
import { Copyable, Page, Section, State, type Back } from '../parts/parts'
import { ListPicker } from '../parts/picker'
import { Delete, isLoaded, RecordPage, refs, settingsTab, Toggle, Unloaded } from '../parts/record'
import { kinds } from '../parts/references'
import { RoleMappingInput } from '../parts/rows-input'
import { PemInput, TLSFields, tlsOf, tlsValues } from '../parts/server-tls'
import { Signals } from '../parts/signals'
import { SigningAlgSelect } from '../parts/signing-alg'
import { Form, Submit } from '../parts/submit'
import { moment, useText } from '../text/text'

const lists = ['providers', 'services'] as const
type Provider = components['schemas']['IdentityProvider']
type Service = components['schemas']['ServiceProvider']
const at = '/identity-providers'
const back: Back = { to: at, label: 'providers.title' }

const Elsewhere = () => (
  <Routes>
    <Route path={`${at}/new`}>
      <NewProvider />
    </Route>
    <Route path={`${at}/new-application`}>
      <NewService />
    </Route>
    <Route path={`${at}/provider/:id`}>{({ id }) => <OneProvider id={decodeURIComponent(id)} />}</Route>
    <Route path={`${at}/application/:id`}>{({ id }) => <OneService id={decodeURIComponent(id)} />}</Route>
    <Route>
      <All />
    </Route>
  </Routes>
)
export default Elsewhere

const All = () => {
  const t = useText()
  return (
    <Page title={t('providers.title')} intro={t('providers.intro')}>
      <Section
        title={t('providers.providers')}
        intro={t('providers.providers_help')}
        actions={
          <WriteButton size="xs" component={Link} href={`${at}/new`}>
            {t('providers.new_provider')}
          </WriteButton>
        }
      >
        <Listing
          of={['providers']}
          ask={(page, signal) => call('get', '/admin/v1/identity-providers', { query: { ...page, limit: fewRows }, signal })}
          search={t('common.search_names')}
          rowKey={(p) => p.name}
          empty={t('providers.no_provider')}
          columns={[
            {
              head: t('common.name'),
              cell: (p) => (
                <Anchor component={Link} href={`${at}/provider/${idOf(p.name)}`}>
                  {p.display_name || p.name}
                </Anchor>
              ),
            },
            { head: t('providers.kind'), cell: (p) => (p.kind === 'saml' ? 'SAML 2.0' : 'OpenID Connect') },
            { head: t('issuers.issuer'), cell: (p) => p.issuer ?? '' },
            { head: t('common.status'), cell: (p) => <State on={p.enabled ?? true} /> },
          ]}
        />
        <BinLink kind="identity-provider" />
      </Section>
      <Section
        title={t('providers.services')}
        intro={t('providers.services_help')}
        actions={
          <WriteButton size="xs" component={Link} href={`${at}/new-application`}>
            {t('providers.new_service')}
          </WriteButton>
        }
      >
        <Stack>
          <Listing
            of={['services']}
            ask={(page, signal) => call('get', '/admin/v1/service-providers', { query: { ...page, limit: fewRows }, signal })}
            search={t('common.search_names')}
            rowKey={(s) => s.entity_id}
            empty={t('providers.no_service')}
            columns={[
              {
                head: t('common.name'),
                cell: (s) => (
                  <Anchor component={Link} href={`${at}/application/${idOf(s.entity_id)}`}>
                    {s.display_name || s.entity_id}
                  </Anchor>
                ),
              },
              { head: t('providers.entity'), cell: (s) => s.entity_id },
              { head: t('common.status'), cell: (s) => <State on={s.enabled ?? true} /> },
            ]}
          />
          <Copyable label={t('providers.our_metadata')} value={`${location.origin}${base}/saml/metadata`} />
        </Stack>
      </Section>
    </Page>
  )
}

const NewProvider = () => {
  const t = useText()
  return (
    <Page title={t('providers.new_provider')} intro={t('providers.providers_help')} back={back}>
      <EditProvider now={{}} />
    </Page>
  )
}

const OneProvider = ({ id }: { id: string }) => {
  const t = useText()
  const path = { id }
  const provider = useGet(['providers', id], '/admin/v1/identity-providers/{id}', { path })
  if (!isLoaded(provider)) return <Unloaded query={provider} title={id} back={back} />
  const p = provider.data
  const saml = p.kind === 'saml'
  return (
    <RecordPage
      title={p.display_name || p.name}
      back={back}
      state={<State on={p.enabled} />}
      actions={
        <>
          <Toggle
            enabled={p.enabled}
            title={p.name}
            text={t('providers.disable_help')}
            changes={lists}
            set={(enabled) => call('patch', '/admin/v1/identity-providers/{id}', { path, body: { enabled } })}
          />
          <Delete
            toBin
            back={back}
            title={p.name}
            text={t('providers.delete_help')}
            word={p.name}
            changes={lists}
            act={() => call('delete', '/admin/v1/identity-providers/{id}', { path })}
          />
        </>
      }
      facts={[
        [t('common.name'), p.name],
        [t('providers.kind'), saml ? 'SAML 2.0' : 'OpenID Connect'],
        [t('issuers.issuer'), p.issuer],
        [t('clients.id'), p.client_id],
        [t('providers.provision'), t(p.provision ? 'common.yes' : 'common.no')],
        [t('common.created'), moment(t, p.created_at)],
      ]}
      tabs={[
        settingsTab(<EditProvider now={p} exists />),
        !saml && {
          id: 'signals',
          label: 'tab.signals',
          content: <Signals of="providers" id={id} now={p} />,
        },
      ]}
    >
      <Check
        of={p.enabled}
        intro={t('providers.check_help')}
        act={() => call('post', '/admin/v1/identity-providers/{id}/check', { path })}
      />
    </RecordPage>
  )
}

/** credentialOf lets a new secret take the place of a stored key. */
const credentialOf = (v: Record<'client_secret' | 'private_key' | 'private_key_id', string>) =>
  v.client_secret
    ? { client_secret: v.client_secret, private_key: v.private_key }
    : { private_key: v.private_key || undefined, private_key_id: v.private_key_id }

const EditProvider = ({ now, exists }: { now: Partial<Provider>; exists?: boolean }) => {
  const t = useText()
  const [, go] = useLocation()
  const form = useEdit(now, (now) => ({
    name: now.name ?? '',
    kind: now.kind ?? 'oidc',
    display_name: now.display_name ?? '',
    enabled: now.enabled ?? true,
    issuer: now.issuer ?? '',
    client_id: now.client_id ?? '',
    client_secret: '',
    metadata: now.metadata ?? '',
    ...tlsValues(now),
    private_key: '',
    private_key_id: now.private_key_id ?? '',
    signing_alg: now.signing_alg ?? '',
    provision: now.provision ?? false,
    make_developers: now.make_developers ?? false,
    make_partners: now.make_partners ?? false,
    link_email: now.link_email ?? false,
    trust_auth_time: now.trust_auth_time ?? false,
    keep_accounts: false,
    subject_claim: now.subject_claim ?? '',
    scope: now.scope ?? '',
    roles_claim: now.roles_claim ?? '',
    role_mapping: now.role_mapping ?? [],
    roles_by_name: now.roles_by_name ?? false,
    bound_claims: boundToText(now.bound_claims),
    claim_mapping: pairsToText(now.claim_mapping),
  }))
  const v = form.values
  const saml = v.kind === 'saml'
  const issuer = useOwnServer()?.issuer
  const path = { id: idOf(v.name) }
  const bodyOf = (v: typeof form.values) => ({
    kind: v.kind,
    display_name: v.display_name,
    enabled: v.enabled,
    provision: v.provision,
    make_developers: v.make_developers,
    make_partners: v.make_partners,
    link_email: v.link_email,
    trust_auth_time: v.trust_auth_time,
    role_mapping: v.role_mapping,
    roles_by_name: v.roles_by_name,
    bound_claims: boundOf(v.bound_claims, now.bound_claims) as typeof now.bound_claims,
    claim_mapping: pairsOf(v.claim_mapping),
    ...(v.keep_accounts && { keep_accounts: true }),
    ...(v.roles_claim && { roles_claim: v.roles_claim }),
    ...(v.subject_claim && { subject_claim: v.subject_claim }),
    ...(!saml && v.scope && { scope: v.scope }),
    ...(v.issuer && { issuer: v.issuer }),
    ...tlsOf(v),
    ...(saml
      ? { metadata: extractEntity(v.metadata, v.issuer) }
      : { client_id: v.client_id, signing_alg: v.signing_alg, ...credentialOf(v) }),
  })
  const save = useAct(
    () =>
      exists
        ? call('patch', '/admin/v1/identity-providers/{id}', { path, ...form.edit(bodyOf) })
        : call('post', '/admin/v1/identity-providers', { body: { ...bodyOf(v), name: v.name } }),
    lists,
    () => exists || go(kinds.providers.page(v.name)),
  )
  return (
    <Form of={form} act={save}>
      <Section title={t('stores.where')}>
        <Stack>
          <SimpleGrid cols={{ base: 1, sm: 2 }}>
            <TextInput label={t('common.name')} description={t('managers.name_help')} required disabled={exists} {...form.text('name')} />
            <NativeSelect
              label={t('providers.kind')}
              disabled={exists}
              data={[
                { value: 'oidc', label: 'OpenID Connect' },
                { value: 'saml', label: 'SAML 2.0' },
              ]}
              {...form.text('kind')}
            />
            <TextInput label={t('providers.button')} {...form.text('display_name')} />
            <TextInput label={t('issuers.issuer')} required={!saml} {...form.text('issuer')} />
            {!saml && <TextInput label={t('clients.id')} required {...form.text('client_id')} />}
            {!saml && (
              <PasswordInput
                label={t('clients.secret')}
                autoComplete="off"
                placeholder={exists ? t('managers.secret_kept') : ''}
                {...form.text('client_secret')}
              />
            )}
            {!saml && <TextInput label={t('clients.scope')} placeholder="openid profile email" {...form.text('scope')} />}
            <TextInput label={t('providers.subject_claim')} placeholder={saml ? 'NameID' : 'sub'} {...form.text('subject_claim')} />
          </SimpleGrid>
          {!saml && v.name && issuer && <Copyable label={t('providers.redirect_uri')} value={`${issuer}/login/callback/${v.name}`} />}
          {!saml && (
            <PemInput
              label={t('providers.private_key')}
              description={t('providers.private_key_help')}
              placeholder={now.private_key ? t('managers.secret_kept') : ''}
              {...form.text('private_key')}
            />
          )}
          {Boolean(v.private_key || now.private_key) && (
            <TextInput label={t('providers.private_key_id')} {...form.text('private_key_id')} />
          )}
          {!saml && <SigningAlgSelect {...form.text('signing_alg')} />}
          {saml && (
            <Textarea
              label={t('providers.metadata')}
              description={t('providers.metadata_help')}
              required
              autosize
              minRows={2}
              maxRows={8}
              {...form.text('metadata')}
            />
          )}
          {!exists && <Switch label={t('common.enabled')} {...form.flag('enabled')} />}
        </Stack>
      </Section>
      <Section title={t('issuers.private')}>
        <Stack>
          <TLSFields text={form.text} now={now} />
        </Stack>
      </Section>
      <Section title={t('providers.accounts')}>
        <Stack>
          <Textarea
            label={t('issuers.bound')}
            description={t('issuers.bound_help')}
            placeholder="hd = acme.example"
            autosize
            minRows={2}
            {...form.text('bound_claims')}
          />
          <Checkbox label={t('providers.provision')} {...form.flag('provision')} />
          <Checkbox label={t('providers.make_developers')} disabled={!v.provision} {...form.flag('make_developers')} />
          <Checkbox label={t('providers.make_partners')} disabled={!v.provision} {...form.flag('make_partners')} />
          <Checkbox label={t('providers.link_email')} {...form.flag('link_email')} />
          <Checkbox label={t('providers.trust_auth_time')} {...form.flag('trust_auth_time')} />
          {exists && (v.issuer !== now.issuer || v.subject_claim !== form.base.subject_claim) && (
            <Checkbox label={t('providers.keep_accounts')} {...form.flag('keep_accounts')} />
          )}
          <TextInput label={t('providers.roles_claim')} {...form.text('roles_claim')} />
          <RoleMappingInput label={t('stores.roles')} {...form.pick('role_mapping')} />
          <Checkbox label={t('providers.roles_by_name')} disabled={!v.roles_claim} {...form.flag('roles_by_name')} />
          <Textarea
            label={t('stores.claims')}
            description={t('stores.mapping_help')}
            autosize
            minRows={2}
            {...form.text('claim_mapping')}
          />
        </Stack>
      </Section>
      <Submit />
    </Form>
  )
}

const NewService = () => {
  const t = useText()
  return (
    <Page title={t('providers.new_service')} intro={t('providers.services_help')} back={back}>
      <EditService now={{}} />
    </Page>
  )
}

const OneService = ({ id }: { id: string }) => {
  const t = useText()
  const path = { id }
  const service = useGet(['services', id], '/admin/v1/service-providers/{id}', { path })
  if (!isLoaded(service)) return <Unloaded query={service} title={id} back={back} />
  const s = service.data
  const warning = { title: s.entity_id, text: t('providers.delete_service_help'), changes: lists }
  return (
    <RecordPage
      title={s.display_name || s.entity_id}
      back={back}
      state={<State on={s.enabled} />}
      actions={
        <>
          <Toggle
            enabled={s.enabled}
            {...warning}
            set={(enabled) => call('patch', '/admin/v1/service-providers/{id}', { path, body: { enabled } })}
          />
          <Delete back={back} {...warning} act={() => call('delete', '/admin/v1/service-providers/{id}', { path })} />
        </>
      }
      facts={[
        [t('providers.entity'), s.entity_id],
        [t('providers.name_format'), t(`providers.format.${s.name_format ?? 'automatic'}`)],
        [t('providers.only_roles'), refs('roles', s.roles) ?? t('access.everyone')],
      ]}
      tabs={[settingsTab(<EditService now={s} exists />)]}
    >
      <Check
        of={s.enabled}
        intro={t('providers.check_service_help')}
        act={() => call('post', '/admin/v1/service-providers/{id}/check', { path })}
      />
    </RecordPage>
  )
}

/** usualAttributes is what a service gets without a mapping (identity/federation/attributes.go). Any mapping replaces all of it. */
const usualAttributes = Object.entries({
  email: '0.9.2342.19200300.100.1.3',
  name: '2.16.840.1.113730.3.1.241',
  given_name: '2.5.4.42',
  family_name: '2.5.4.4',
  username: '0.9.2342.19200300.100.1.1',
  roles: '1.3.6.1.4.1.5923.1.1.1.7',
})
  .map(([claim, oid]) => `${claim} = ${claim}\nurn:oid:${oid} = ${claim}`)
  .join('\n')

const formats = ['automatic', 'persistent', 'transient', 'email', 'username'] as const

const EditService = ({ now, exists }: { now: Partial<Service>; exists?: boolean }) => {
  const t = useText()
  const [, go] = useLocation()
  const form = useEdit(now, (now) => ({
    entity_id: now.entity_id ?? '',
    display_name: now.display_name ?? '',
    enabled: now.enabled ?? true,
    metadata: now.metadata ?? '',
    name_format: (now.name_format ?? 'automatic') as (typeof formats)[number],
    roles: now.roles ?? [],
    encrypt_assertions: now.encrypt_assertions ?? false,
    signed_requests: now.signed_requests ?? false,
    claim_mapping: pairsToText(now.claim_mapping) || usualAttributes,
  }))
  const v = form.values
  const path = { id: idOf(v.entity_id) }
  const bodyOf = (v: typeof form.values) => ({
    ...v,
    entity_id: undefined,
    metadata: extractEntity(v.metadata, v.entity_id),
    claim_mapping: v.claim_mapping === usualAttributes ? [] : pairsOf(v.claim_mapping),
    name_format: v.name_format === 'automatic' ? undefined : v.name_format,
  })
  const save = useAct(
    () =>
      exists
        ? call('patch', '/admin/v1/service-providers/{id}', { path, ...form.edit(bodyOf) })
        : call('post', '/admin/v1/service-providers', { body: { ...bodyOf(v), entity_id: v.entity_id || undefined } }),
    lists,
    (s) => exists || go(`${at}/application/${idOf(s.entity_id)}`),
  )
  return (
    <Form of={form} act={save}>
      <Section title={t('stores.where')}>
        <Stack>
          <Textarea
            label={t('providers.metadata')}
            description={t('providers.metadata_help')}
            required
            autosize
            minRows={2}
            maxRows={8}
            {...form.text('metadata')}
          />
          <SimpleGrid cols={{ base: 1, sm: 2 }}>
            <TextInput label={t('providers.entity')} required disabled={exists} {...form.text('entity_id')} />
            <TextInput label={t('access.display')} {...form.text('display_name')} />
            <NativeSelect
              label={t('providers.name_format')}
              data={formats.map((value) => ({ value, label: t(`providers.format.${value}`) }))}
              {...form.text('name_format')}
            />
            <ListPicker
              of="roles"
              label={t('providers.only_roles')}
              placeholder={v.roles.length ? '' : t('access.everyone')}
              {...form.pick('roles')}
            />
          </SimpleGrid>
          <Textarea
            label={t('stores.claims')}
            description={t('providers.attributes_help')}
            autosize
            minRows={2}
            {...form.text('claim_mapping')}
          />
          <Checkbox label={t('providers.encrypt')} {...form.flag('encrypt_assertions')} />
          <Checkbox label={t('providers.signed')} {...form.flag('signed_requests')} />
          {!exists && <Switch label={t('common.enabled')} {...form.flag('enabled')} />}
          <Submit />
        </Stack>
      </Section>
    </Form>
  )
}
