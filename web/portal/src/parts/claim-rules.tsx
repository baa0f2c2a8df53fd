import { Button, Group, NativeSelect, SimpleGrid, Stack, TagsInput, Textarea, TextInput, type TextareaProps } from '@mantine/core'
import { call, Problem } from '../api/client'
import type { components } from '../api/schema'
import { useText, type Text } from '../text/text'
import { useForm } from './form'
import { NamesInput } from './names'
import { Copyable, Section, Submit, useAct } from './parts'

type Rule = components['schemas']['ClaimRule']
type Client = components['schemas']['Client']

/** rulesText writes a list of rules as JSON, one to a line. */
export const rulesText = (rules: Rule[] = []) => (rules.length ? `[\n${rules.map((rule) => `  ${JSON.stringify(rule)}`).join(',\n')}\n]` : '')

/** parsed reads the JSON of a field, or throws a Problem that the form shows there. */
const parsed = <T,>(t: Text, field: string, text: string) => {
  try {
    return JSON.parse(text) as T
  } catch {
    throw new Problem(400, 'invalid_request', t('rules.not_json'), field)
  }
}

/** rulesOf reverses rulesText. */
export const rulesOf = (t: Text, text: string) => parsed<Rule[]>(t, 'claim_rules', text.trim() || '[]')

const examples = {
  roles: { claim: 'roles', source: 'roles' },
  attribute: { claim: 'office', source: 'attribute:office', type: 'string', targets: ['access_token', 'id_token', 'userinfo'] },
  fixed: { claim: 'shop.region', value: 'eu' },
} satisfies Record<string, Rule>

const code = { autosize: true, minRows: 2, spellCheck: false, styles: { input: { fontFamily: 'monospace' } } }

/** RulesInput edits claim rules as JSON. Its buttons add a rule to start from. */
export const RulesInput = ({ value, onChange, ...rest }: Omit<TextareaProps, 'onChange'> & { value: string; onChange: (text: string) => void }) => {
  const t = useText()
  const add = (rule: Rule) => onChange(value.includes('{') ? value.replace(/\s*]?\s*$/, `,\n  ${JSON.stringify(rule)}\n]`) : rulesText([rule]))
  return (
    <Stack gap={4}>
      <Textarea label={t('rules.rules')} description={t('rules.rules_help')} value={value} onChange={(e) => onChange(e.currentTarget.value)} {...code} {...rest} />
      <Group gap="xs">{(['roles', 'attribute', 'fixed'] as const).map((kind) => <Button key={kind} size="compact-sm" variant="subtle" onClick={() => add(examples[kind])}>{t(`rules.add_${kind}`)}</Button>)}</Group>
    </Stack>
  )
}

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null && !Array.isArray(value)

/** replacing returns the merge patch (RFC 7396) that turns before into after. */
const replacing = (before: unknown, after: unknown): unknown =>
  isObject(before) && isObject(after) ? Object.fromEntries(Object.keys({ ...before, ...after }).map((name) => [name, replacing(before[name], after[name] ?? null)])) : after

/** ClientClaims edits a client's rules, and the values that they can read. */
export const ClientClaims = ({ now }: { now: Client }) => {
  const t = useText()
  const form = useForm({
    claim_rules: rulesText(now.claim_rules), roles: now.roles ?? [], groups: now.groups ?? [],
    attributes: now.attributes ? JSON.stringify(now.attributes, null, 2) : '', access_token_profile: (now.access_token_profile ?? '') as string, extra_audiences: now.extra_audiences ?? [],
  })
  const v = form.values
  const save = useAct(async () => {
    const body = {
      ...v, claim_rules: rulesOf(t, v.claim_rules),
      attributes: replacing(now.attributes, parsed(t, 'attributes', v.attributes.trim() || '{}')), access_token_profile: v.access_token_profile || null,
      approved: now.approved, // approving has its own switch
    }
    return call('patch', '/admin/v1/clients/{id}', { path: { id: now.client_id }, match: `"${now.generation}"`, body })
  }, ['clients'])
  return (
    <Section title={t('rules.title')}>
      <form onSubmit={(e) => { e.preventDefault(); save.mutate(undefined, { onError: form.setProblem }) }}>
        <Stack>
          <RulesInput {...form.pick('claim_rules')} />
          <SimpleGrid cols={{ base: 1, sm: 2 }}>
            <NamesInput of="roles" label={t('rules.roles')} {...form.pick('roles')} />
            <NamesInput of="groups" label={t('rules.groups')} {...form.pick('groups')} />
            <NativeSelect label={t('rules.profile')} data={[{ value: '', label: t('common.default') }, { value: 'keycloak', label: 'Keycloak' }, { value: 'wso2', label: 'WSO2' }]} value={v.access_token_profile} onChange={(e) => form.set('access_token_profile', e.currentTarget.value)} error={form.errorOf('access_token_profile')} />
            <TagsInput label={t('rules.audiences')} data={now.resources} {...form.pick('extra_audiences')} />
          </SimpleGrid>
          <Textarea label={t('rules.attributes')} placeholder='{"office": "Berlin"}' {...code} {...form.text('attributes')} />
          <Submit error={form.rest} busy={save.isPending} label={t('rules.apply')} />
        </Stack>
      </form>
    </Section>
  )
}

/** TokenPreview shows the claims that a client gets with its saved settings. */
export const TokenPreview = ({ id }: { id: string }) => {
  const t = useText()
  const form = useForm({ user: '', scope: '' })
  const { user, scope } = form.values
  const preview = useAct(() => call('post', '/admin/v1/clients/{id}/token-preview', { path: { id }, body: { user: user.trim() && `@${user.trim()}`, scope: scope.trim() } }), [])
  return (
    <Section title={t('rules.preview')} intro={t('rules.preview_help')}>
      <form onSubmit={(e) => { e.preventDefault(); preview.mutate(undefined) }}>
        <Stack>
          <SimpleGrid cols={{ base: 1, sm: 2 }}>
            <TextInput label={t('rules.user')} placeholder={t('rules.no_user')} {...form.text('user')} />
            <TextInput label={t('rules.scope')} placeholder={t('common.default')} {...form.text('scope')} />
          </SimpleGrid>
          <Submit error={preview.error} busy={preview.isPending} label={t('rules.show')} />
          <SimpleGrid cols={{ base: 1, sm: 2 }}>
            {(['access_token', 'id_token', 'userinfo', 'introspection'] as const).map((target) => preview.data?.[target] && <Copyable key={target} label={t(`rules.${target}`)} value={JSON.stringify(preview.data[target], null, 2)} />)}
          </SimpleGrid>
        </Stack>
      </form>
    </Section>
  )
}
