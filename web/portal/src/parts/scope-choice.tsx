import { Button, Checkbox, Group, Radio, Stack, Text, type CheckboxGroupProps } from '@mantine/core'
import { useState } from 'react'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { useText } from '../text/text'
import { useAct } from './act'
import { isSubscribable, useEntry } from './catalogue'
import { Dialog } from './dialog'
import { useEdit } from './form'
import { OtherVersions } from './other-versions'
import { Form, Submit } from './submit'
import { scopesInTerms, subscriptionLists, type Subscription } from './subscriptions'

type API = components['schemas']['API']
type Decision = components['schemas']['SubscriptionDecision']
type Revocation = components['schemas']['Revocation']
type Choice = { name: string; note?: string }

/** ScopeBoxes lets the user tick some of an API's scopes. */
export const ScopeBoxes = ({ choices, ...group }: { choices: Choice[] } & Omit<CheckboxGroupProps, 'children'>) => (
  <Checkbox.Group {...group}>
    <Stack gap="xs" mt="xs" p={3} mah={280} style={{ overflowY: 'auto', overflowWrap: 'anywhere' }}>
      {choices.map((c) => (
        <Checkbox key={c.name} value={c.name} label={c.name} description={c.note} />
      ))}
    </Stack>
  </Checkbox.Group>
)

const scopesIn = (operations: API['operations'] = []) => operations.flatMap((r) => [...(r.scopes ?? []), ...(r.scope_sets?.flat() ?? [])])

/** scopesOfAPI returns the scopes that a subscription to an API can give. */
export const scopesOfAPI = (api: API) => [...new Set([...(api.scopes ?? []), ...scopesIn(api.operations)])].filter(isSubscribable).sort()

/** readingScopes returns the scopes that an API names only for GET and HEAD. */
const readingScopes = (api: API) => {
  const others = [...(api.scopes ?? []), ...scopesIn(api.operations?.filter((r) => r.method !== 'GET' && r.method !== 'HEAD'))]
  return scopesOfAPI(api).filter((name) => !others.includes(name))
}

export type ScopeChoice = { which: string; scopes: string[] }

/** scopesBody returns the members of a decision for a choice. */
export const scopesBody = (v: ScopeChoice): Decision => (v.which === 'all' ? { all_scopes: true } : { scopes: v.scopes })

/** takesAway reports whether a choice lacks a scope that the subscription gives. Only then is anything revoked. */
export const takesAway = (s: Subscription, v: ScopeChoice) =>
  v.which === 'some' && (s.all_scopes || scopesInTerms(s).some((name) => !v.scopes.includes(name)))

type FieldsProps = { of: Subscription; api: API; value: ScopeChoice; onChange: (choice: ScopeChoice) => void; error?: string }

/** ScopeFields lets an approver choose which scopes a subscription gives. */
export const ScopeFields = ({ of: s, api, value: v, onChange, error }: FieldsProps) => {
  const t = useText()
  const choose = (scopes: string[]) => onChange({ which: 'some', scopes })
  const reading = readingScopes(api)
  const assignedOnly = useEntry(api.name)
    .data?.scopes.filter((scope) => scope.assigned_only)
    .map((scope) => scope.name)
  const wanted = reading.filter((name) => scopesInTerms(s).includes(name) || s.requested_scopes?.includes(name))
  // Somebody who has asked only to write gets the usual scopes for reading.
  const readOnly = wanted.length || !assignedOnly ? wanted : reading.filter((name) => !assignedOnly.includes(name))
  const choices = scopesOfAPI(api).map((name) => ({
    name,
    note: s.requested_scopes?.includes(name) ? t('subs.scope_requested') : undefined,
  }))
  return (
    <>
      <Radio.Group label={t('subs.gives')} value={v.which} onChange={(which) => onChange({ which, scopes: v.scopes })}>
        <Stack gap="xs" mt="xs">
          <Radio value="all" label={t('subs.gives_all')} description={t('subs.gives_all_help')} />
          <Radio value="some" label={t('subs.gives_some')} />
        </Stack>
      </Radio.Group>
      {v.which === 'some' && <ScopeBoxes label={t('apis.scopes')} choices={choices} value={v.scopes} onChange={choose} error={error} />}
      {v.which === 'some' && !v.scopes.length && api.subscription !== 'open' && (
        <Text size="sm" role="note">
          {t('subs.gives_no_scope')}
        </Text>
      )}
      {readOnly.length > 0 && reading.length < choices.length && (
        <Group>
          <Button size="xs" variant="default" onClick={() => choose(readOnly)}>
            {t('subs.read_only')}
          </Button>
        </Group>
      )}
      {api.subscription === 'open' && <Text size="sm">{t('subs.open_limits_nothing')}</Text>}
    </>
  )
}

type Props = { of: Subscription; api: API; title: string; report: (receipt?: Revocation) => void; onClose: () => void }

/** ChooseScopes changes the scopes of an active subscription. */
export const ChooseScopes = ({ of: s, api, title, report, onClose }: Props) => {
  const t = useText()
  const form = useEdit(s, (s) => ({ which: s.all_scopes ? 'all' : 'some', scopes: scopesInTerms(s) }))
  const [isForAll, setForAll] = useState(false)
  const query = { wait: 'gateways', ...(isForAll && { all_versions: true }) } as const
  const request = { path: { id: s.id }, query, body: scopesBody(form.values), seen: form.seen } as const
  const save = useAct(
    async () => {
      const receipt = (await call('patch', '/admin/v1/subscriptions/{id}', request)) as Revocation
      report(takesAway(s, form.values) ? receipt : undefined)
    },
    subscriptionLists,
    onClose,
  )
  return (
    <Dialog opened title={title} onClose={onClose}>
      <Form of={form} act={save}>
        <ScopeFields of={s} api={api} value={form.values} onChange={form.setValues} error={form.errorOf('scopes')} />
        {api.subscription !== 'open' && <Text size="sm">{t('subs.scopes_at_once')}</Text>}
        <OtherVersions of={s} reach="all_versions" checked={isForAll} onChange={setForAll} />
        <Submit />
      </Form>
    </Dialog>
  )
}
