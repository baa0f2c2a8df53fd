import { Checkbox, NativeSelect, PasswordInput, SimpleGrid, Stack, Switch, TagsInput, Textarea, TextInput } from '@mantine/core'
import { useLocation } from 'wouter'
import { call, versionOf } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Check } from '../parts/check'
import { useOwnServer } from '../parts/examples'
import { useEdit } from '../parts/form'
import { boundOf, boundToText, idOf, pairsOf, pairsToText } from '../parts/mapping'
import { extractEntity } from '../parts/metadata'
import { Copyable, Page, Section, State } from '../parts/parts'
import { ListPicker } from '../parts/picker'
import { Delete, isLoaded, RecordPage, settingsTab, Toggle, Unloaded } from '../parts/record'
import { kinds } from '../parts/references'
import { RoleMappingInput } from '../parts/rows-input'
import { PemInput, TLSFields, tlsOf, tlsValues } from '../parts/server-tls'
import { Signals } from '../parts/signals'
import { SigningAlgSelect } from '../parts/signing-alg'
import { Form, Submit } from '../parts/submit'
import { moment, useText } from '../text/text'
import { back, lists } from './provider-list'

type Provider = components['schemas']['IdentityProvider']

export const NewProvider = () => {
  const t = useText()
  return (
    <Page title={t('providers.new_provider')} intro={t('providers.providers_help')} back={back}>
      <EditProvider now={{}} />
    </Page>
  )
}

export const OneProvider = ({ id }: { id: string }) => {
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
            title={p.display_name || p.name}
            text={t('providers.disable_help')}
            changes={lists}
            set={(enabled) => call('patch', '/admin/v1/identity-providers/{id}', { path, body: { enabled } })}
          />
          <Delete
            toBin
            back={back}
            title={p.display_name || p.name}
            text={t('providers.delete_help')}
            word={p.name}
            changes={lists}
            act={() => call('delete', '/admin/v1/identity-providers/{id}', { path, match: versionOf(p) })}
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
    assertion_audience: now.assertion_audience ?? '',
    token_endpoint_auth_method: now.token_endpoint_auth_method ?? '',
    local_logout: now.local_logout ?? false,
    forward_parameters: now.forward_parameters ?? [],
    second_factor_acr: now.second_factor_acr ?? [],
    second_factor_amr: now.second_factor_amr ?? [],
    keep_subjects: now.keep_subjects ?? false,
    signing_alg: now.signing_alg ?? '',
    provision: now.provision ?? false,
    make_developers: now.make_developers ?? false,
    make_partners: now.make_partners ?? false,
    link_email: now.link_email ?? false,
    trust_auth_time: now.trust_auth_time ?? false,
    keep_accounts: false,
    subject_claim: now.subject_claim ?? '',
    username_claim: now.username_claim ?? '',
    scope: now.scope ?? '',
    roles_claim: now.roles_claim ?? '',
    role_mapping: now.role_mapping ?? [],
    roles_by_name: now.roles_by_name ?? false,
    assertion_clients: now.assertion_clients ?? [],
    bound_claims: boundToText(now.bound_claims),
    claim_mapping: pairsToText(now.claim_mapping),
  }))
  const v = form.values
  const saml = v.kind === 'saml'
  const hasKey = Boolean(v.private_key || now.private_key)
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
    local_logout: v.local_logout,
    forward_parameters: saml ? [] : v.forward_parameters,
    second_factor_acr: v.second_factor_acr,
    second_factor_amr: v.second_factor_amr,
    keep_subjects: v.keep_subjects,
    role_mapping: v.role_mapping,
    roles_by_name: v.roles_by_name,
    ...(v.assertion_clients.length > 0 && { assertion_clients: v.assertion_clients }),
    bound_claims: boundOf(v.bound_claims, now.bound_claims) as typeof now.bound_claims,
    claim_mapping: pairsOf(v.claim_mapping),
    ...(v.keep_accounts && { keep_accounts: true }),
    ...(v.roles_claim && { roles_claim: v.roles_claim }),
    ...(v.subject_claim && { subject_claim: v.subject_claim }),
    ...(v.username_claim && { username_claim: v.username_claim }),
    ...(!saml && v.scope && { scope: v.scope }),
    ...(!saml && v.token_endpoint_auth_method && { token_endpoint_auth_method: v.token_endpoint_auth_method }),
    ...(!saml && Boolean(v.private_key || now.private_key) && v.assertion_audience && { assertion_audience: v.assertion_audience }),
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
  const tags = (name: 'forward_parameters' | 'second_factor_acr' | 'second_factor_amr') => (
    <TagsInput label={t(`providers.${name}`)} description={t(`providers.${name}_help`)} {...form.pick(name)} />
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
            <TextInput
              label={t('providers.username_claim')}
              placeholder={saml ? 'uid' : 'preferred_username'}
              {...form.text('username_claim')}
            />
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
          {hasKey && <TextInput label={t('providers.private_key_id')} {...form.text('private_key_id')} />}
          {hasKey && (
            <NativeSelect
              label={t('providers.assertion_audience')}
              data={[
                ...(now.assertion_audience ? [] : [{ value: '', label: t('providers.default') }]),
                { value: 'issuer', label: t('issuers.issuer') },
                { value: 'token_endpoint', label: t('providers.token_endpoint') },
              ]}
              {...form.text('assertion_audience')}
            />
          )}
          {!saml && (!hasKey || v.client_secret) && (
            <NativeSelect
              label={t('providers.auth_method')}
              data={[{ value: '', label: t('providers.default') }, 'client_secret_basic', 'client_secret_post']}
              {...form.text('token_endpoint_auth_method')}
            />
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
      <Section title={t('providers.logins')}>
        <Stack>
          {!saml && tags('forward_parameters')}
          {tags('second_factor_acr')}
          {!saml && tags('second_factor_amr')}
          <Checkbox label={t('providers.local_logout')} {...form.flag('local_logout')} />
          <ListPicker
            of="clients"
            label={t('providers.assertion_clients')}
            description={t('providers.assertion_clients_help')}
            {...form.pick('assertion_clients')}
          />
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
          <Checkbox label={t('providers.keep_subjects')} description={t('providers.keep_subjects_help')} {...form.flag('keep_subjects')} />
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
