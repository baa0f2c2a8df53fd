import { Checkbox, NativeSelect, SimpleGrid, Stack, Textarea, TextInput } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useContext } from 'react'
import { call } from '../api/client'
import { useAct } from '../parts/act'
import { RulesInput, rulesOf, rulesToRows } from '../parts/claim-rules'
import { DurationInput } from '../parts/duration'
import { Failure } from '../parts/failure'
import { useEdit } from '../parts/form'
import { numberOf, words } from '../parts/parse'
import { Loading, Page, Section } from '../parts/parts'
import { AudiencePicker } from '../parts/picker'
import { isLoaded } from '../parts/record'
import { PemInput } from '../parts/server-tls'
import { SessionContext } from '../parts/session'
import { Form, Submit } from '../parts/submit'
import { localTime, secondsOf } from '../parts/time'
import { useText } from '../text/text'

const times = [
  'access_token_lifetime',
  'user_access_token_lifetime',
  'refresh_token_lifetime',
  'refresh_idle_lifetime',
  'id_token_lifetime',
] as const
const sessions = ['session_lifetime', 'session_idle_lifetime'] as const
const demands = [
  'require_pkce',
  'require_pushed_authorization_requests',
  'require_signed_request_object',
  'dpop_bound_access_tokens',
] as const
const scopes = ['narrow_user_scopes', 'narrow_scopes', 'refuse_unknown_scopes'] as const
const others = ['wso2_compatibility', 'session_management', 'id_jag', 'wso2_gateways'] as const
const formerEndpoints = ['former_token_endpoint', 'former_userinfo_endpoint'] as const

const lists = ['tenants'] as const
const read = (id: string) => call('get', '/admin/v1/tenants/{id}', { path: { id } })
type Tenant = Awaited<ReturnType<typeof read>>

const Policy = () => {
  const t = useText()
  const { tenant } = useContext(SessionContext)
  const now = useQuery({ queryKey: ['tenants', tenant], queryFn: () => read(tenant) })
  return (
    <Page title={t('policy.title')} intro={t('policy.intro')}>
      {isLoaded(now) ? <Settings now={now.data} /> : now.isPending ? <Loading /> : <Failure error={now.error} />}
    </Page>
  )
}
export default Policy

const durations = [...times, ...sessions, 'outage_bound'] as const
const flags = [...demands, ...scopes, ...others] as const
const each = <K extends string, V>(names: readonly K[], valueOf: (name: K) => V) =>
  Object.fromEntries(names.map((name) => [name, valueOf(name)])) as Record<K, V>

const valuesOf = ({ client_id_metadata_documents: allowed = 'off', ...now }: Tenant) => ({
  ...each(durations, (name) => String(now[name] ?? '')),
  ...each(flags, (name) => Boolean(now[name])),
  remember_me: now.remember_me,
  default_audience: now.default_audience ?? '',
  redirect_schemes: (now.redirect_schemes ?? []).join(' '),
  claim_rules: rulesToRows(now.claim_rules),
  former_keys: now.former_keys ? JSON.stringify(now.former_keys, null, 2) : '',
  former_keys_until: now.former_keys_until ? localTime(now.former_keys_until) : '',
  ...each(formerEndpoints, (name) => now[name] ?? ''),
  documents: Array.isArray(allowed) ? ('listed' as const) : allowed,
  client_id_metadata_documents: Array.isArray(allowed) ? allowed.join('\n') : '',
})

const bodyOf = ({ documents, ...v }: ReturnType<typeof valuesOf>) => ({
  ...v,
  ...each(durations, (name) => (v[name] ? numberOf(v[name]) : null)),
  default_audience: v.default_audience || null,
  redirect_schemes: words(v.redirect_schemes),
  claim_rules: rulesOf(v.claim_rules),
  former_keys: v.former_keys.trim() || null,
  former_keys_until: (v.former_keys.trim() && secondsOf(v.former_keys_until)) || null,
  ...each(formerEndpoints, (name) => v[name].trim() || null),
  client_id_metadata_documents: documents === 'listed' ? words(v.client_id_metadata_documents) : documents,
})

const Settings = ({ now }: { now: Tenant }) => {
  const t = useText()
  const form = useEdit(now, valuesOf)
  const { documents } = form.values
  const save = useAct(() => call('patch', '/admin/v1/tenants/{id}', { path: { id: now.id }, ...form.edit(bodyOf) }), lists)
  const defaults: Record<string, number | undefined> = {
    ...now.defaults,
    user_access_token_lifetime: Math.max(0, Number(form.values.access_token_lifetime)) || now.defaults?.access_token_lifetime,
  }
  const lifetime = (name: (typeof times | typeof sessions)[number]) => {
    const preset =
      name === 'refresh_idle_lifetime' ? { placeholder: t('policy.default_idle'), unit: 'day' as const } : { preset: defaults[name] }
    return <DurationInput key={name} label={t(`policy.${name}`)} {...preset} {...form.pick(name)} />
  }
  const box = (name: (typeof flags)[number]) => (
    <Checkbox key={name} label={t(`policy.${name}`)} description={t(`policy.${name}_help`)} {...form.flag(name)} />
  )
  return (
    <Form of={form} act={save}>
      <Section title={t('policy.lifetimes')}>
        <SimpleGrid cols={{ base: 1, sm: 2 }}>{times.map(lifetime)}</SimpleGrid>
      </Section>
      <Section title={t('policy.sessions')} intro={t('policy.sessions_help')}>
        <SimpleGrid cols={{ base: 1, sm: 2 }}>
          {sessions.map(lifetime)}
          <NativeSelect
            label={t('policy.remember_me')}
            data={(['off', 'ask', 'always'] as const).map((value) => ({ value, label: t(`policy.remember_${value}`) }))}
            {...form.text('remember_me')}
          />
        </SimpleGrid>
      </Section>
      <Section title={t('policy.outage')} intro={t('policy.outage_help')}>
        <DurationInput
          placeholder={t('common.disabled')}
          label={t('policy.outage_bound')}
          description={t('policy.outage_bound_help')}
          {...form.pick('outage_bound')}
        />
      </Section>
      <Section title={t('policy.demands')}>
        <Stack gap="sm">{demands.map(box)}</Stack>
      </Section>
      <Section title={t('policy.scopes')}>
        <Stack gap="sm">
          {scopes.map(box)}
          <AudiencePicker placeholder={now.issuer} {...form.pick('default_audience')} />
        </Stack>
      </Section>
      <Section title={t('rules.title')}>
        <RulesInput {...form.pick('claim_rules')} />
      </Section>
      <Section title={t('documents.title')}>
        <Stack gap="sm">
          <NativeSelect
            label={t('documents.policy')}
            description={t('documents.policy_help')}
            {...form.text('documents')}
            data={(['off', 'listed', 'all'] as const).map((value) => ({ value, label: t(`documents.${value}`) }))}
            error={documents !== 'listed' && form.errorOf('client_id_metadata_documents')}
          />
          {documents === 'listed' && (
            <Textarea
              label={t('documents.hosts')}
              description={t('documents.hosts_help')}
              rows={3}
              {...form.text('client_id_metadata_documents')}
            />
          )}
        </Stack>
      </Section>
      <Section title={t('policy.others')}>
        <Stack gap="sm">
          {others.map(box)}
          <TextInput
            label={t('policy.redirect_schemes')}
            description={t('policy.redirect_schemes_help')}
            {...form.text('redirect_schemes')}
          />
        </Stack>
      </Section>
      <Section title={t('policy.former')} intro={t('policy.former_help')}>
        <Stack gap="sm">
          <PemInput label={t('policy.former_keys')} description={t('policy.former_keys_help')} {...form.text('former_keys')} />
          {form.values.former_keys.trim() && (
            <TextInput
              label={t('policy.former_keys_until')}
              description={t('policy.former_keys_until_help')}
              type="datetime-local"
              max="9999-12-30T23:59"
              required
              {...form.text('former_keys_until')}
            />
          )}
          {formerEndpoints.map((name) => (
            <TextInput key={name} label={t(`policy.${name}`)} description={t(`policy.${name}_help`)} type="url" {...form.text(name)} />
          ))}
        </Stack>
      </Section>
      <Submit />
    </Form>
  )
}
