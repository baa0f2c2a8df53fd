import { Checkbox, Group, Input, NativeSelect, SimpleGrid, Stack, TagsInput, Textarea, TextInput } from '@mantine/core'
import { useState, type ChangeEvent } from 'react'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { useText } from '../text/text'
import { useAct } from './act'
import { useEdit, useForm } from './form'
import { isObject } from './merge'
import { jsonOf } from './parse'
import { Copyable, Section } from './parts'
import { ListPicker, Picker } from './picker'
import { useResultOf } from './result'
import { RowsInput, type Bound } from './rows-input'
import { Form, Submit } from './submit'

type Rule = components['schemas']['ClaimRule']
type Client = components['schemas']['Client']

/** Row is a rule in the form. `json` holds the text of a fixed value that is no string. The form keeps what it does not change. */
type Row = Rule & { json?: string }

export const rulesToRows = (rules: Rule[] = []) =>
  rules.map((rule): Row => (rule.source || typeof rule.value === 'string' ? rule : { ...rule, json: JSON.stringify(rule.value ?? null) }))

/** rulesOf reverses rulesToRows. */
export const rulesOf = (rows: Row[]) =>
  rows.map(({ json, ...rule }): Rule => (json === undefined ? rule : { ...rule, value: jsonOf('claim_rules', json) }))

const code = { autosize: true, minRows: 2, spellCheck: false, styles: { input: { fontFamily: 'monospace' } } }
const targets = ['access_token', 'id_token', 'userinfo', 'introspection'] as const

// A source that ends with a colon is followed by the name of an attribute.
const described = [
  'roles',
  'groups',
  'attribute:',
  'client:roles',
  'client:groups',
  'client:attribute:',
  'application:name',
  'application:attribute:',
] as const
const fields = [
  'sub',
  'client_id',
  'username',
  'name',
  'given_name',
  'family_name',
  'email',
  'any_email',
  'email_verified',
  'phone_number',
  'phone_number_verified',
  'locale',
  'entitlements',
]
const ofKeycloak = ['keycloak:realm_roles', 'keycloak:client_roles', 'keycloak:resource_access', 'keycloak:role_clients']
const noSteps = { only: undefined, strip_prefix: undefined, last_segment: undefined, prefix: undefined, type: undefined, list: undefined }

type RuleProps = { rule: Row; change: (part: Partial<Row>) => void }

/** RulesInput edits claim rules. */
export const RulesInput = ({ value, onChange, error }: Bound<Row>) => {
  const t = useText()
  return (
    <RowsInput<Row>
      framed
      label={t('rules.rules')}
      value={value}
      onChange={onChange}
      error={error}
      add={t('rules.add')}
      blank={{ claim: '', source: 'roles' }}
    >
      {(rule, change) => (
        <Stack gap="xs" flex={1} miw={0}>
          <Origin rule={rule} change={change} />
          <Checkbox.Group
            label={t('rules.targets')}
            value={rule.targets?.length ? rule.targets : ['access_token']}
            onChange={(chosen) => change({ targets: chosen as Rule['targets'] })}
          >
            <Group mt={4} gap="0.5rem 1rem">
              {targets.map((target) => (
                <Checkbox key={target} value={target} label={t(`rules.${target}`)} />
              ))}
            </Group>
          </Checkbox.Group>
          <Refinements rule={rule} change={change} />
        </Stack>
      )}
    </RowsInput>
  )
}

/** Origin edits a claim's name, and where its value comes from. */
const Origin = ({ rule, change }: RuleProps) => {
  const t = useText()
  const withName = described.find((source) => source.endsWith(':') && rule.source?.startsWith(source))
  const origin = withName ?? rule.source ?? (rule.json === undefined ? 'text' : 'json')
  const choose = (next: string) => {
    const nothing = { source: undefined, value: undefined, json: undefined }
    if (next === 'text') change({ ...nothing, ...noSteps, value: '' })
    else change(next === 'json' ? { ...nothing, ...noSteps, json: '' } : { ...nothing, source: next })
  }
  const isListed = ['text', 'json', ...described, ...fields, ...ofKeycloak].includes(origin)
  const data = [
    ...([...described, 'text', 'json'] as const).map((value) => ({ value, label: t(`rules.from.${value}`) })),
    { group: t('rules.fields'), items: isListed ? fields : [...fields, origin] },
    { group: 'Keycloak', items: ofKeycloak },
  ]
  return (
    <SimpleGrid cols={{ base: 1, sm: 3 }} spacing="xs" verticalSpacing="xs">
      <TextInput
        label={t('rules.claim')}
        placeholder="shop.region"
        required
        spellCheck={false}
        value={rule.claim}
        onChange={(e) => change({ claim: e.currentTarget.value })}
      />
      <NativeSelect label={t('rules.source')} data={data} value={origin} onChange={(e) => choose(e.currentTarget.value)} />
      {withName && (
        <TextInput
          label={t('rules.attribute')}
          required
          value={rule.source!.slice(withName.length)}
          onChange={(e) => change({ source: withName + e.currentTarget.value })}
        />
      )}
      {origin === 'text' && (
        <Textarea
          label={t('apps.value')}
          autosize
          value={rule.value as string}
          onChange={(e) => change({ value: e.currentTarget.value })}
        />
      )}
      {origin === 'json' && (
        <Textarea
          label={t('apps.value')}
          required
          {...code}
          minRows={1}
          value={rule.json}
          onChange={(e) => change({ json: e.currentTarget.value })}
        />
      )}
    </SimpleGrid>
  )
}

/** Refinements edits when a rule applies, and the steps that a source's values pass. */
const Refinements = ({ rule, change }: RuleProps) => {
  const t = useText()
  const isUsed = (['scope', 'for', ...Object.keys(noSteps)] as (keyof Rule)[]).some((name) => rule[name] !== undefined)
  const [isOpen, setOpen] = useState(isUsed)
  const text = (name: 'strip_prefix' | 'prefix' | 'for' | 'type') => ({
    label: t(`rules.${name}`),
    value: rule[name] ?? '',
    onChange: (e: ChangeEvent<HTMLInputElement | HTMLSelectElement>) => change({ [name]: e.currentTarget.value || undefined }),
  })
  const subjects = (['users', 'clients', 'workloads'] as const).map((value) => ({ value, label: t(`rules.for.${value}`) }))
  const asIs = { value: '', label: t('rules.as_is') }
  return (
    <details open={isOpen} onToggle={(e) => setOpen(e.currentTarget.open)}>
      <summary>
        <Input.Label labelElement="div" display="inline" style={{ cursor: 'inherit' }}>
          {t('rules.more')}
        </Input.Label>
      </summary>
      {isOpen && (
        <SimpleGrid cols={{ base: 1, sm: 3 }} spacing="xs" verticalSpacing="xs" mt="xs">
          <Picker
            of="scopes"
            label={t('rules.with_scope')}
            value={rule.scope ?? ''}
            onChange={(scope) => change({ scope: scope || undefined })}
          />
          <NativeSelect {...text('for')} data={[{ value: '', label: t('access.everyone') }, ...subjects]} />
          {rule.source && (
            <>
              <TagsInput
                label={t('rules.only')}
                value={rule.only ?? []}
                onChange={(only) => change({ only: only.length ? only : undefined })}
              />
              <TextInput {...text('strip_prefix')} />
              <TextInput {...text('prefix')} />
              <NativeSelect {...text('type')} data={[asIs, 'string', 'boolean', 'integer', 'number', 'json']} />
              <NativeSelect
                label={t('rules.list')}
                value={String(rule.list ?? '')}
                data={[asIs, { value: 'true', label: t('rules.list.always') }, { value: 'false', label: t('rules.list.first') }]}
                onChange={(e) => change({ list: e.currentTarget.value ? e.currentTarget.value === 'true' : undefined })}
              />
              <Checkbox
                label={t('rules.last_segment')}
                mt={{ sm: 32 }}
                checked={Boolean(rule.last_segment)}
                onChange={(e) => change({ last_segment: e.currentTarget.checked || undefined })}
              />
            </>
          )}
        </SimpleGrid>
      )}
    </details>
  )
}

/** replacing returns the merge patch (RFC 7396) that turns before into after. */
const replacing = (before: unknown, after: unknown): unknown =>
  isObject(before) && isObject(after)
    ? Object.fromEntries(Object.keys({ ...before, ...after }).map((name) => [name, replacing(before[name], after[name] ?? null)]))
    : after

/** ClientClaims edits a client's rules, and the values that they can read. */
export const ClientClaims = ({ now }: { now: Client }) => {
  const t = useText()
  const form = useEdit(now, (now) => ({
    claim_rules: rulesToRows(now.claim_rules),
    roles: now.roles ?? [],
    groups: now.groups ?? [],
    attributes: now.attributes ? JSON.stringify(now.attributes, null, 2) : '',
    access_token_profile: (now.access_token_profile ?? '') as string,
    extra_audiences: now.extra_audiences ?? [],
    approved: now.approved,
  }))
  const save = useAct(async () => {
    const body = form.patch((v) => ({
      ...v,
      claim_rules: rulesOf(v.claim_rules),
      attributes: replacing(now.attributes, jsonOf('attributes', v.attributes.trim() || '{}')),
      access_token_profile: v.access_token_profile || null,
    }))
    // Approving has its own switch, so saving must leave it as it is.
    return call('patch', '/admin/v1/clients/{id}', {
      path: { id: now.client_id },
      seen: form.seen,
      body: { ...body, approved: form.base.approved },
    })
  }, ['clients'])
  return (
    <Section title={t('rules.title')}>
      <Form of={form} act={save}>
        <RulesInput {...form.pick('claim_rules')} />
        <SimpleGrid cols={{ base: 1, sm: 2 }}>
          <ListPicker of="roles" label={t('rules.roles')} {...form.pick('roles')} />
          <ListPicker of="groups" label={t('rules.groups')} {...form.pick('groups')} />
          <NativeSelect
            label={t('rules.profile')}
            data={[
              { value: '', label: t('common.default') },
              { value: 'keycloak', label: 'Keycloak' },
              { value: 'wso2', label: 'WSO2' },
            ]}
            {...form.text('access_token_profile')}
          />
          <TagsInput label={t('rules.audiences')} data={now.resources} {...form.pick('extra_audiences')} />
        </SimpleGrid>
        <Textarea label={t('rules.attributes')} placeholder='{"office": "Berlin"}' {...code} {...form.text('attributes')} />
        <Submit label={t('rules.apply')} />
      </Form>
    </Section>
  )
}

/** TokenPreview shows the claims that a client gets with its saved settings. */
export const TokenPreview = ({ id, settings }: { id: string; settings: { grant_types?: string[] } }) => {
  const t = useText()
  const form = useForm({ user: '', scope: '' })
  const { user, scope } = form.values
  const needsUser = !settings.grant_types?.includes('client_credentials')
  const preview = useAct(
    () => call('post', '/admin/v1/clients/{id}/token-preview', { path: { id }, body: { user, scope: scope.trim() } }),
    [],
  )
  useResultOf(preview, form.values, settings)
  return (
    <Section title={t('rules.preview')} intro={t('rules.preview_help')}>
      <Form reads of={form} act={preview}>
        <SimpleGrid cols={{ base: 1, sm: 2 }}>
          <Picker
            of="users"
            label={t('rules.user')}
            required={needsUser}
            placeholder={needsUser ? undefined : t('rules.no_user')}
            {...form.pick('user')}
          />
          <Picker of="scopes" several label={t('rules.scope')} placeholder={t('common.default')} {...form.pick('scope')} />
        </SimpleGrid>
        <Submit label={t('rules.show')} />
        <SimpleGrid cols={{ base: 1, sm: 2 }}>
          {targets.map(
            (target) =>
              preview.data?.[target] && (
                <Copyable key={target} label={t(`rules.${target}`)} value={JSON.stringify(preview.data[target], null, 2)} />
              ),
          )}
        </SimpleGrid>
      </Form>
    </Section>
  )
}
