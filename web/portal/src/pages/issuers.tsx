import { Checkbox, NativeSelect, PasswordInput, SimpleGrid, Stack, Switch, TagsInput, Textarea, TextInput } from '@mantine/core'
import { Link, useLocation } from 'wouter'
import { call, versionOf } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Check } from '../parts/check'
import { DurationInput } from '../parts/duration'
import { useEdit } from '../parts/form'
import { Listing } from '../parts/listing'
import { boundOf, boundToText, clientRulesOf, clientRulesToText, idOf, pairsOf, pairsToText } from '../parts/mapping'
import { extractEntity } from '../parts/metadata'
import { NoneYet, WriteButton } from '../parts/offer'
import { lines } from '../parts/parse'
import { Page, Section, State, To, type Back } from '../parts/parts'
import { ListPicker, Picker } from '../parts/picker'
import { Delete, isLoaded, RecordPage, Ref, refs, settingsTab, Toggle, Unloaded } from '../parts/record'
import { Routes } from '../parts/routes'
import { RoleMappingInput } from '../parts/rows-input'
import { TLSFields, tlsOf, tlsValues } from '../parts/server-tls'
import { Form, Submit } from '../parts/submit'
import { useText } from '../text/text'

const lists = ['issuers'] as const
const back: Back = { to: '/issuers', label: 'issuers.title' }
type Issuer = components['schemas']['TrustedIssuer']

const Issuers = () => <Routes of={{ '/issuers/new': New, '/issuers/:id': One }} list={All} />
export default Issuers

const All = () => {
  const t = useText()
  return (
    <Page
      title={t('issuers.title')}
      intro={t('issuers.intro')}
      actions={
        <WriteButton component={Link} href="/issuers/new">
          {t('issuers.new')}
        </WriteButton>
      }
    >
      <Listing
        of={lists}
        ask={(page, signal) => call('get', '/admin/v1/trusted-issuers', { query: page, signal })}
        search={t('common.search_names')}
        rowKey={(i) => i.name}
        empty={<NoneYet text="issuers.empty" next="issuers.empty_next" />}
        columns={[
          {
            head: t('issuers.issuer'),
            cell: (i) => <To page={`/issuers/${idOf(i.name)}`}>{i.name === i.issuer ? i.name : `${i.name} (${i.issuer})`}</To>,
          },
          { head: t('providers.kind'), cell: (i) => t(`issuers.kind.${i.kind ?? 'jwt'}`) },
          { head: t('clients.scope'), cell: (i) => refs('scopes', i.scopes) },
          { head: t('common.status'), cell: (i) => <State on={i.enabled} /> },
        ]}
      />
    </Page>
  )
}

const New = () => {
  const t = useText()
  return (
    <Page title={t('issuers.new')} intro={t('issuers.intro')} back={back}>
      <Edit now={{}} />
    </Page>
  )
}

const One = ({ id }: { id: string }) => {
  const t = useText()
  const path = { id }
  const issuer = useGet(['issuers', id], '/admin/v1/trusted-issuers/{id}', { path })
  if (!isLoaded(issuer)) return <Unloaded query={issuer} title={id} back={back} />
  const i = issuer.data
  return (
    <RecordPage
      title={i.name}
      back={back}
      state={<State on={i.enabled} />}
      actions={
        <>
          <Toggle
            enabled={i.enabled}
            title={i.name}
            text={t('issuers.enabled_help')}
            changes={lists}
            set={(enabled) => call('patch', '/admin/v1/trusted-issuers/{id}', { path, body: { enabled } })}
          />
          <Delete
            back={back}
            title={i.name}
            text={t('issuers.delete_help')}
            changes={lists}
            act={() => call('delete', '/admin/v1/trusted-issuers/{id}', { path, match: versionOf(i) })}
          />
        </>
      }
      facts={[
        [t('issuers.issuer'), i.issuer],
        [t('providers.kind'), t(`issuers.kind.${i.kind ?? 'jwt'}`)],
        [t('issuers.keys_at'), i.jwks_uri],
        [t('issuers.scopes'), refs('scopes', i.scopes) ?? t('managers.all_grants')],
        [t('issuers.clients'), refs('clients', i.clients) ?? t('managers.all_grants')],
        [t('issuers.bound'), lines(boundToText(i.bound_claims)).join(', ')],
        [t('issuers.client_id'), i.client_id && <Ref of="clients" value={i.client_id} />],
      ]}
      tabs={[settingsTab(<Edit now={i} exists />)]}
    >
      <Check of={i.enabled} intro={t('issuers.check_help')} act={() => call('post', '/admin/v1/trusted-issuers/{id}/check', { path })} />
    </RecordPage>
  )
}

const Edit = ({ now, exists }: { now: Partial<Issuer>; exists?: boolean }) => {
  const t = useText()
  const [, go] = useLocation()
  const form = useEdit(now, (now) => ({
    issuer: now.issuer ?? '',
    kind: now.kind ?? 'jwt',
    enabled: now.enabled ?? true,
    jwks_uri: now.jwks_uri ?? '',
    pem: now.pem ?? '',
    metadata: now.metadata ?? '',
    certificates: [now.certificates ?? []].flat().join('\n'),
    token_exchange: now.token_exchange ?? false,
    map_to_user: now.map_to_user ?? false,
    subject_claim: now.subject_claim ?? '',
    audiences: now.audiences ?? [],
    clients: now.clients ?? [],
    scopes: now.scopes ?? [],
    max_lifetime: now.max_lifetime ? String(now.max_lifetime) : '',
    roles_claim: now.roles_claim ?? '',
    role_mapping: now.role_mapping ?? [],
    roles_by_name: now.roles_by_name ?? false,
    claim_mapping: pairsToText(now.claim_mapping),
    bound_claims: boundToText(now.bound_claims),
    name: now.name ?? '',
    ...tlsValues(now),
    bearer_token: '',
    remove_token: false,
    bearer_token_file: now.bearer_token_file ?? '',
    one_time: now.one_time ?? false,
    shares_subjects_with: now.shares_subjects_with ?? '',
    client_id: now.client_id ?? '',
    client_mapping: clientRulesToText(now.client_mapping),
  }))
  const v = form.values
  const saml = v.kind === 'saml'
  const name = (!saml && v.name) || v.issuer
  const path = { id: idOf(name) }
  const bodyOf = (v: typeof form.values) => {
    const filled = {
      ...(saml
        ? { metadata: extractEntity(v.metadata, v.issuer), certificates: v.certificates }
        : { jwks_uri: v.jwks_uri, pem: v.pem, subject_claim: v.subject_claim, one_time: v.one_time }),
      bearer_token_file: v.bearer_token_file,
      client_id: v.client_id,
      shares_subjects_with: v.shares_subjects_with,
      roles_claim: v.roles_claim,
      max_lifetime: Number(v.max_lifetime) || v.max_lifetime,
    }
    return {
      ...tlsOf(v),
      kind: v.kind,
      enabled: v.enabled,
      token_exchange: v.token_exchange,
      map_to_user: v.map_to_user,
      audiences: v.audiences,
      clients: v.clients,
      scopes: v.scopes,
      role_mapping: v.role_mapping,
      roles_by_name: v.roles_by_name,
      claim_mapping: pairsOf(v.claim_mapping),
      bound_claims: boundOf(v.bound_claims, now.bound_claims) as Issuer['bound_claims'],
      client_mapping: clientRulesOf(v.client_mapping) as Issuer['client_mapping'],
      ...(v.bearer_token || v.remove_token ? { bearer_token: v.remove_token ? '' : v.bearer_token } : {}),
      // An empty field gets its default.
      ...Object.fromEntries(Object.entries(filled).filter(([, value]) => value)),
    }
  }
  const save = useAct(
    () =>
      exists
        ? call('patch', '/admin/v1/trusted-issuers/{id}', { path, ...form.edit(bodyOf) })
        : call('post', '/admin/v1/trusted-issuers', { body: { ...bodyOf(v), issuer: v.issuer, ...(name === v.issuer ? {} : { name }) } }),
    lists,
    () => exists || go(`/issuers/${path.id}`),
  )
  return (
    <Form of={form} act={save}>
      <Section title={t('issuers.who')}>
        <Stack>
          <SimpleGrid cols={{ base: 1, sm: 2 }}>
            <TextInput
              label={t('issuers.issuer')}
              description={t('issuers.issuer_help')}
              required
              disabled={exists}
              {...form.text('issuer')}
            />
            <NativeSelect
              label={t('providers.kind')}
              description={t('issuers.kind_help')}
              disabled={exists}
              data={(['jwt', 'saml'] as const).map((value) => ({ value, label: t(`issuers.kind.${value}`) }))}
              {...form.text('kind')}
            />
          </SimpleGrid>
          {saml ? (
            <>
              <Textarea
                label={t('providers.metadata')}
                description={t('providers.metadata_help')}
                autosize
                minRows={2}
                maxRows={8}
                {...form.text('metadata')}
              />
              <Textarea label={t('issuers.certificates')} autosize minRows={2} maxRows={8} {...form.text('certificates')} />
            </>
          ) : (
            <>
              <TextInput label={t('issuers.name')} description={t('issuers.name_help')} disabled={exists} {...form.text('name')} />
              <TextInput label={t('issuers.keys_at')} description={t('issuers.keys_at_help')} type="url" {...form.text('jwks_uri')} />
              <Textarea label={t('issuers.pem')} autosize minRows={2} maxRows={8} {...form.text('pem')} />
            </>
          )}
          {!exists && <Switch label={t('common.enabled')} description={t('issuers.enabled_help')} {...form.flag('enabled')} />}
        </Stack>
      </Section>
      <Section title={t('issuers.private')} intro={t('issuers.private_help')}>
        <Stack>
          <TLSFields text={form.text} now={now} />
          <PasswordInput
            label={t('issuers.token')}
            description={now.has_bearer_token ? t('issuers.token_kept') : undefined}
            autoComplete="new-password"
            disabled={v.remove_token}
            {...form.text('bearer_token')}
          />
          {now.has_bearer_token && <Checkbox label={t('issuers.token_remove')} {...form.flag('remove_token')} />}
          <TextInput label={t('issuers.token_file')} description={t('issuers.token_file_help')} {...form.text('bearer_token_file')} />
        </Stack>
      </Section>
      <Section title={t('issuers.gives')}>
        <Stack>
          {!saml && <Checkbox label={t('issuers.exchange')} {...form.flag('token_exchange')} />}
          {!saml && <Checkbox label={t('issuers.one_time')} {...form.flag('one_time')} />}
          <ListPicker
            of="scopes"
            label={t('issuers.scopes')}
            placeholder={v.scopes.length ? '' : t('managers.all_grants')}
            {...form.pick('scopes')}
          />
          <ListPicker
            of="clients"
            label={t('issuers.clients')}
            placeholder={v.clients.length ? '' : t('managers.all_grants')}
            {...form.pick('clients')}
          />
          <Textarea
            label={t('issuers.bound')}
            description={t('issuers.bound_help')}
            placeholder="repository = acme/web"
            autosize
            minRows={2}
            {...form.text('bound_claims')}
          />
          <TagsInput label={t('issuers.audiences')} description={t('issuers.audiences_help')} {...form.pick('audiences')} />
          <DurationInput label={t('issuers.lifetime')} {...form.pick('max_lifetime')} />
        </Stack>
      </Section>
      <Section title={t('issuers.workloads')} intro={t('issuers.workloads_help')}>
        <Stack>
          <Picker of="clients" label={t('issuers.client_id')} {...form.pick('client_id')} />
          <Textarea
            label={t('issuers.client_mapping')}
            description={t('issuers.client_mapping_help')}
            placeholder="billing: /kubernetes.io/namespace = billing"
            autosize
            minRows={2}
            {...form.text('client_mapping')}
          />
        </Stack>
      </Section>
      <Section title={t('issuers.subjects')}>
        <Stack>
          <Checkbox label={t('issuers.map_to_user')} {...form.flag('map_to_user')} />
          {!saml && <TextInput label={t('issuers.subject_claim')} placeholder="sub" {...form.text('subject_claim')} />}
          <Picker of="issuers" label={t('issuers.shares')} description={t('issuers.shares_help')} {...form.pick('shares_subjects_with')} />
          <Textarea
            label={t('stores.claims')}
            description={t('stores.mapping_help')}
            autosize
            minRows={2}
            {...form.text('claim_mapping')}
          />
          <TextInput label={t('providers.roles_claim')} {...form.text('roles_claim')} />
          <RoleMappingInput label={t('issuers.roles')} {...form.pick('role_mapping')} />
          <Checkbox label={t('providers.roles_by_name')} disabled={!v.roles_claim} {...form.flag('roles_by_name')} />
        </Stack>
      </Section>
      <Submit />
    </Form>
  )
}
