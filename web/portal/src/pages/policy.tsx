import { Checkbox, NativeSelect, SimpleGrid, Stack, Textarea, TextInput } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useContext, useState } from 'react'
import { call } from '../api/client'
import { RulesInput, rulesOf, rulesToRows } from '../parts/claim-rules'
import { DurationInput } from '../parts/duration'
import { numberOf, useForm, words } from '../parts/form'
import { Failure, Loading, Page, Section, Submit, useAct } from '../parts/parts'
import { AudiencePicker } from '../parts/picker'
import { SessionContext } from '../parts/session'
import type { Key } from '../text/en'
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

const lists = ['tenants'] as const
const read = (id: string) => call('get', '/admin/v1/tenants/{id}', { path: { id } })
type Tenant = Awaited<ReturnType<typeof read>>

const Policy = () => {
  const t = useText()
  const { tenant } = useContext(SessionContext)
  const now = useQuery({ queryKey: ['tenants', tenant], queryFn: () => read(tenant) })
  return (
    <Page title={t('policy.title')} intro={t('policy.intro')}>
      {now.isPending ? <Loading /> : now.isError ? <Failure error={now.error} /> : <Form now={now.data} key={JSON.stringify(now.data)} />}
    </Page>
  )
}
export default Policy

const Form = ({ now }: { now: Tenant }) => {
  const t = useText()
  const text = (names: readonly (keyof Tenant)[]) => Object.fromEntries(names.map((n) => [n, now[n] === undefined ? '' : String(now[n])]))
  const flags = (names: readonly (keyof Tenant)[]) => Object.fromEntries(names.map((n) => [n, Boolean(now[n])]))
  const allowed = now.client_id_metadata_documents ?? 'off'
  const [documents, setDocuments] = useState<'off' | 'listed' | 'all'>(Array.isArray(allowed) ? 'listed' : allowed)
  const form = useForm<Record<string, string | boolean>>({
    client_id_metadata_documents: Array.isArray(allowed) ? allowed.join('\n') : '',
    redirect_schemes: (now.redirect_schemes ?? []).join(' '),
    ...text([...times, ...sessions, 'remember_me', 'default_audience', 'outage_bound']),
    ...flags([...demands, ...scopes, ...others]),
  })
  const rules = useForm({ claim_rules: rulesToRows(now.claim_rules) })
  const save = useAct(async () => {
    const body = {
      ...form.patch((v) => ({
        ...Object.fromEntries(
          Object.entries(v).map(([name, value]) => [name, typeof value === 'boolean' ? value : value === '' ? null : numberOf(value)]),
        ),
        remember_me: String(v.remember_me),
        default_audience: String(v.default_audience) || null,
        redirect_schemes: words(String(v.redirect_schemes)),
        client_id_metadata_documents: undefined,
      })),
      ...rules.patch((v) => ({ claim_rules: rulesOf(t, v.claim_rules) })),
    }
    const hosts = documents === 'listed' ? words(String(form.values.client_id_metadata_documents)) : documents
    const client_id_metadata_documents = JSON.stringify(hosts) === JSON.stringify(allowed) ? undefined : hosts
    return call('patch', '/admin/v1/tenants/{id}', { path: { id: now.id }, body: { ...body, client_id_metadata_documents } })
  }, lists)
  const defaults: Record<string, number | undefined> = {
    ...now.defaults,
    user_access_token_lifetime: Math.max(0, Number(form.values.access_token_lifetime)) || now.defaults?.access_token_lifetime,
  }
  const lifetime = (name: (typeof times | typeof sessions)[number]) => {
    const preset =
      name === 'refresh_idle_lifetime' ? { placeholder: t('policy.default_idle'), unit: 'day' as const } : { preset: defaults[name] }
    return <DurationInput key={name} label={t(`policy.${name}`)} {...preset} {...form.pick(name)} />
  }
  const box = (name: string) => (
    <Checkbox key={name} label={t(`policy.${name}` as Key)} description={t(`policy.${name}_help` as Key)} {...form.flag(name)} />
  )
  return (
    <form
      onSubmit={(e) => {
        e.preventDefault()
        save.mutate(undefined, {
          onError: (error) => {
            form.setProblem(error)
            rules.setProblem(error)
          },
        })
      }}
    >
      <Stack>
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
          <RulesInput {...rules.pick('claim_rules')} />
        </Section>
        <Section title={t('documents.title')}>
          <Stack gap="sm">
            <NativeSelect
              label={t('documents.policy')}
              description={t('documents.policy_help')}
              value={documents}
              onChange={(e) => setDocuments(e.currentTarget.value as typeof documents)}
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
        <Submit error={rules.rest && form.rest} busy={save.isPending} />
      </Stack>
    </form>
  )
}
