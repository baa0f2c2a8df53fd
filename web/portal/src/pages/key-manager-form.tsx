import { Box, Button, Checkbox, Group, NativeSelect, SimpleGrid, Stack, Switch, TagsInput, Text, Textarea, TextInput } from '@mantine/core'
import { useContext } from 'react'
import { useLocation } from 'wouter'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { ClaimsTrial } from '../parts/claims'
import { Fields, type Values } from '../parts/fields'
import { sure, useForm } from '../parts/form'
import { idOf, pairsOf, pairsToText } from '../parts/mapping'
import { NamesInput } from '../parts/names'
import { Failure, Section, Submit, useAct } from '../parts/parts'
import { useQuestion } from '../parts/question'
import { TLSFields, tlsOf, tlsValues } from '../parts/server-tls'
import { SessionContext } from '../parts/session'
import { useText } from '../text/text'
import { HandlingInput, handlingOf, handlingToRows, LimitsInput, limitsOf, limitsToRows } from './key-manager-rules'

type Manager = Partial<components['schemas']['KeyManager']>
type Connector = components['schemas']['Connector']

const columns = { base: 1, sm: 2 }
const offers = ['registration', 'token_generation', 'out_of_band'] as const
const endpoints = [
  'token', 'authorize', 'introspect', 'revoke', 'userinfo', 'register', 'scopes', 'jwks', 'display_token', 'display_revoke',
] as const

/** keysOf leaves out a key source that only repeats the JWKS endpoint, so that a change of that endpoint takes effect. */
const keysOf = (m: Manager) => (m.certificates?.value === m.endpoints?.jwks ? '' : (m.certificates?.value ?? ''))

const valuesOf = (m: Manager) => ({
  name: m.name ?? '', display_name: m.display_name ?? '', description: m.description ?? '', enabled: m.enabled ?? true,
  global: m.global ?? false, issuer: m.issuer ?? '', further_issuers: m.further_issuers ?? [], alias: m.alias ?? '',
  token_type: m.token_type ?? 'direct', self_validate_jwt: m.self_validate_jwt ?? true, certificates: keysOf(m),
  well_known_url: m.well_known_url ?? '', endpoints: m.endpoints ?? {}, connection: (m.connection ?? {}) as Values,
  consumer_key_claim: m.consumer_key_claim ?? '', scopes_claim: m.scopes_claim ?? '', claim_mappings: pairsToText(m.claim_mappings),
  subject_claim: m.subject_claim ?? '', max_token_lifetime: String(m.max_token_lifetime ?? ''),
  registration: m.registration ?? true, token_generation: m.token_generation ?? true, out_of_band: m.out_of_band ?? true,
  grant_types: m.grant_types ?? [], permissions: { kind: m.permissions?.kind ?? 'public', roles: m.permissions?.roles ?? [] },
  token_handling: handlingToRows(m.token_handling), constraints: limitsToRows(m.constraints), ...tlsValues(m),
})
type Form = ReturnType<typeof useForm<ReturnType<typeof valuesOf>>>

/** claimRulesOf sends the connector's defaults as empty values, so that they continue to apply. */
const claimRulesOf = (v: Form['values'], connector?: Connector) => ({
  consumer_key_claim: v.consumer_key_claim === connector?.consumer_key_claim ? '' : v.consumer_key_claim,
  scopes_claim: v.scopes_claim === connector?.scopes_claim ? '' : v.scopes_claim,
  subject_claim: v.subject_claim, claim_mappings: pairsOf(v.claim_mappings),
})

const bodyOf = (v: Form['values'], now: Manager, connector?: Connector) => {
  const { display_name, description, enabled, grant_types, registration, token_generation, out_of_band } = v
  const common = {
    display_name, description, enabled, grant_types, registration, token_generation, out_of_band,
    permissions: v.permissions.kind === 'public' ? { kind: 'public', roles: [] } : v.permissions,
    constraints: limitsOf(v.constraints, now.constraints),
  }
  if (now.type === 'resident') return common
  const keys = v.certificates || (now.certificates && v.endpoints.jwks)
  const isStoredSecret = (value: unknown) => typeof value === 'object' && !Array.isArray(value)
  return {
    ...v, ...common, ...tlsOf(v), ...claimRulesOf(v, connector), name: undefined, token_handling: handlingOf(v.token_handling),
    max_token_lifetime: v.max_token_lifetime.trim() || (now.max_token_lifetime ? null : undefined),
    certificates: keys ? { kind: /^https?:/.test(keys) ? 'jwks' : 'pem', value: keys } : now.certificates && null,
    connection: Object.fromEntries(Object.entries(v.connection).filter(([, value]) => !isStoredSecret(value))),
  }
}

type Props = { now: Manager; connector?: Connector; exists?: boolean; readOnly?: boolean }

/** ManagerForm edits every setting of a key manager. */
export const ManagerForm = ({ now, connector, exists, readOnly }: Props) => {
  const t = useText()
  const [, go] = useLocation()
  const { cluster, tenant } = useContext(SessionContext)
  const form = useForm(valuesOf(now))
  const v = form.values
  const external = now.type !== 'resident'
  const mayShare = cluster && tenant === 'default'
  const path = { id: idOf(v.name) }
  const question = useQuestion()
  const save = useAct(async (query: ReturnType<typeof sure>) => {
    const body = bodyOf(v, now, connector)
    if (v.global && !now.global && !query.confirm_lockout) {
      await question.ask({ title: t('managers.make_global'), body: <Text>{t('managers.global_warning')}</Text>, label: t('managers.global_confirm') })
    }
    return exists
      ? call('patch', '/admin/v1/key-managers/{id}', { path, query, body })
      : call('post', '/admin/v1/key-managers', { body: { ...body, name: v.name, type: now.type } as never })
  }, ['managers'], () => go(`/key-managers/${path.id}`, { state: { isNew: !exists } }))
  // A key manager that only validates tokens needs no credentials.
  const connection = connector?.connection.map((f) => ({ ...f, required: f.required && offers.some((offer) => v[offer]) })) ?? []
  const again = sure(save.error)
  return (
    <form onSubmit={(e) => { e.preventDefault(); save.mutate(again, { onError: form.setProblem }) }}>
      <Box component="fieldset" disabled={readOnly} p={0} m={0} bd={0} miw={0}>
        <Stack>
          <Section title={t('managers.about')}>
            <Stack>
              <SimpleGrid cols={columns}>
                <TextInput label={t('common.name')} description={t('managers.name_help')} required disabled={exists} {...form.text('name')} />
                <TextInput label={t('access.display')} {...form.text('display_name')} />
              </SimpleGrid>
              <Textarea label={t('common.description')} autosize {...form.text('description')} />
              <Switch label={t('common.enabled')} description={t('managers.enabled_help')} {...form.flag('enabled')} />
              {external && (
                <Switch label={t('managers.make_global')} description={t('managers.global_help')} disabled={!mayShare} {...form.flag('global')} />
              )}
            </Stack>
          </Section>
          {connection.length > 0 && (
            <Section title={t('managers.connection')} intro={t('managers.connection_help')}>
              <SimpleGrid cols={columns}>
                <Fields fields={connection} values={v.connection} onChange={(values) => form.set('connection', values)}
                  errorOf={(name) => form.errorAt(`connection.${name}`)} exists={exists} />
              </SimpleGrid>
            </Section>
          )}
          {external && <Section title={t('issuers.private')}><Stack><TLSFields text={form.text} now={now} /></Stack></Section>}
          {external && <><Endpoints form={form} type={now.type} /><Tokens form={form} /><Claims form={form} connector={connector} /></>}
          <Developers form={form} exists={exists} />
          {connector && connector.application.length > 0 && (
            <Section title={t('managers.limits')} intro={t('managers.limits_help')}>
              <LimitsInput fields={connector.application} {...form.pick('constraints')} />
            </Section>
          )}
          {/* The form is long, so the button repeats an error that may be out of sight. */}
          {!readOnly && <Submit error={save.error} busy={save.isPending} label={again.confirm_lockout && t('managers.confirm')} />}
        </Stack>
      </Box>
      {question.dialog}
    </form>
  )
}

const Endpoints = ({ form, type }: { form: Form; type?: string }) => {
  const t = useText()
  const v = form.values
  const tls = v.client_key ? tlsOf(v) : { ca_certificates: v.ca_certificates } // discovery cannot use a stored key
  const reload = useAct(() => call('post', '/admin/v1/key-managers/discover', { body: { url: v.well_known_url, type, ...tls } }), [],
    (found) => form.set('endpoints', { ...v.endpoints, ...found.endpoints }), 'managers.reloaded')
  return (
    <Section title={t('managers.endpoints')}>
      <Stack>
        <Group align="flex-end" gap="xs">
          <TextInput label={t('managers.url')} type="url" flex="1 1 16rem" {...form.text('well_known_url')} />
          <Button variant="default" disabled={!v.well_known_url} loading={reload.isPending} onClick={() => reload.mutate()}>
            {t('managers.reload')}
          </Button>
        </Group>
        <Failure error={reload.error} />
        <SimpleGrid cols={columns}>
          {endpoints.map((name) => (
            <TextInput key={name} label={t(`examples.address.${name}`)} type="url" error={form.errorAt(`endpoints.${name}`)}
              value={v.endpoints[name] ?? ''} onChange={(e) => form.set('endpoints', { ...v.endpoints, [name]: e.currentTarget.value })} />
          ))}
        </SimpleGrid>
      </Stack>
    </Section>
  )
}

const Tokens = ({ form }: { form: Form }) => {
  const t = useText()
  const uses = (['direct', 'exchanged', 'both'] as const).map((value) => ({ value, label: t(`managers.use.${value}`) }))
  return (
    <>
      <Section title={t('managers.tokens')}>
        <Stack>
          <SimpleGrid cols={columns}>
            <TextInput label={t('issuers.issuer')} description={t('issuers.issuer_help')} {...form.text('issuer')} />
            <TagsInput label={t('managers.further_issuers')} {...form.pick('further_issuers')} />
            <NativeSelect label={t('managers.use')} data={uses} {...form.text('token_type')} />
            {form.values.token_type !== 'direct' && <TextInput label={t('managers.alias')} {...form.text('alias')} />}
          </SimpleGrid>
          <Checkbox label={t('managers.self_validate_jwt')} description={t('managers.validate_help')} {...form.flag('self_validate_jwt')} />
          <Textarea label={t('managers.keys')} description={t('managers.keys_help')} autosize maxRows={8} {...form.text('certificates')} />
        </Stack>
      </Section>
      <Section title={t('managers.handling')} intro={t('managers.handling_help')}><HandlingInput {...form.pick('token_handling')} /></Section>
    </>
  )
}

const Claims = ({ form, connector }: { form: Form; connector?: Connector }) => {
  const t = useText()
  return (
    <Section title={t('managers.claims')} intro={t('managers.claims_help')}>
      <Stack>
        <SimpleGrid cols={columns}>
          {(['consumer_key_claim', 'scopes_claim'] as const).map((name) => (
            <TextInput key={name} label={t(`managers.${name}`)} placeholder={connector?.[name]} {...form.text(name)} />
          ))}
          <TextInput label={t('managers.subject_claim')} description={t('managers.subject_claim_help')} placeholder="sub" {...form.text('subject_claim')} />
          <TextInput label={t('managers.max_token_lifetime')} description={t('managers.max_token_lifetime_help')} placeholder="720h" {...form.text('max_token_lifetime')} />
        </SimpleGrid>
        <Textarea label={t('managers.claim_mappings')} description={t('stores.mapping_help')} placeholder="upn = login" autosize
          {...form.text('claim_mappings')} />
        <ClaimsTrial rules={{ type: connector?.type, ...claimRulesOf(form.values, connector) }} />
      </Stack>
    </Section>
  )
}

const Developers = ({ form, exists }: { form: Form; exists?: boolean }) => {
  const t = useText()
  const { name, permissions, grant_types } = form.values
  const preview = useAct(() => call('post', '/admin/v1/key-managers/{id}/permissions/preview', { path: { id: idOf(name) }, body: permissions }), [])
  const permit = (part: Partial<typeof permissions>) => {
    preview.reset()
    form.set('permissions', { ...permissions, ...part })
  }
  const kinds = (['public', 'allow', 'deny'] as const).map((value) => ({ value, label: t(`managers.permission.${value}`) }))
  const losers = preview.data?.loses_access
  return (
    <Section title={t('managers.developers')} intro={t('managers.developers_help')}>
      <Stack>
        <Group>{offers.map((offer) => <Checkbox key={offer} label={t(`managers.${offer}`)} {...form.flag(offer)} />)}</Group>
        <TagsInput label={t('clients.grants')} placeholder={grant_types.length ? '' : t('managers.all_grants')} {...form.pick('grant_types')} />
        <NativeSelect label={t('managers.permissions')} data={kinds} value={permissions.kind}
          onChange={(e) => permit({ kind: e.currentTarget.value as typeof permissions.kind })} />
        {permissions.kind !== 'public' && <>
          <NamesInput of="roles" label={t('users.roles')} value={permissions.roles} onChange={(roles) => permit({ roles })} />
          {exists && <Group><Button variant="default" loading={preview.isPending} onClick={() => preview.mutate()}>{t('managers.preview')}</Button></Group>}
        </>}
        {losers && <Text size="sm" role="status">{t(losers.length ? 'managers.loses' : 'managers.loses_none', { users: losers.join(', ') })}</Text>}
        <Failure error={preview.error} />
      </Stack>
    </Section>
  )
}
