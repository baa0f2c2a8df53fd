import { Anchor, Button, Checkbox, Stack, TagsInput, Text, Textarea, TextInput } from '@mantine/core'
import { useState } from 'react'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { RulesInput, rulesOf, rulesText } from '../parts/claim-rules'
import { sure, useForm } from '../parts/form'
import { idOf } from '../parts/mapping'
import { NamesInput } from '../parts/names'
import { Danger, Dialog, fewRows, Listing, Page, Section, Submit, useAct } from '../parts/parts'
import { useOwns, useRights } from '../parts/session'
import { Uses } from '../parts/uses'
import { useText } from '../text/text'

const lists = ['scopes', 'roles', 'groups'] as const
const builtInRoles = ['admin', 'api-developer', 'developer']
type Schemas = components['schemas']
type Chosen = { kind: 'scope'; now?: Schemas['Scope'] } | { kind: 'role'; now?: Schemas['Role'] } | { kind: 'group'; now?: Schemas['Group'] }

/** Access lists scopes, roles and groups. An API developer can change only her own scopes, and sees no groups. */
const Access = () => {
  const t = useText()
  const { admin } = useRights()
  const owns = useOwns()
  const [chosen, choose] = useState<Chosen>()
  const shut = () => choose(undefined)
  const name = (of: Chosen & { now: { name: string } }) => <Anchor component="button" type="button" ta="start" onClick={() => choose(of)}>{of.now.name}</Anchor>
  return (
    <Page title={t('access.title')} intro={t('access.intro')}>
      <Section title={t('access.scopes')} actions={<Button size="xs" onClick={() => choose({ kind: 'scope' })}>{t('access.new_scope')}</Button>}>
        <Listing of={['scopes']} ask={(page, signal) => call('get', '/admin/v1/scopes', { query: { ...page, limit: fewRows }, signal })} search={t('common.search_names')} rowKey={(s) => s.name} empty={t('access.scopes_empty')} columns={[
          { head: t('common.name'), cell: (now) => (owns(now) ? name({ kind: 'scope', now }) : now.name) },
          { head: t('access.display'), cell: (s) => s.display_name ?? '' },
          { head: t('access.needs'), cell: (s) => (s.roles ?? []).join(', ') || t('access.everyone') },
          {
            head: `!${t('common.actions')}`, end: true, cell: (s) => owns(s) && (
              <Danger subtle label={t('common.delete')} title={s.name} act={() => call('delete', '/admin/v1/scopes/{id}', { path: { id: idOf(s.name) } })} changes={lists}
                text={<>{t('access.delete_scope')}{admin && <Uses of={['scopes', s.name]} ask={(signal) => call('get', '/admin/v1/scopes/{id}/usage', { path: { id: idOf(s.name) }, signal })} />}</>} />
            ),
          },
        ]} />
      </Section>
      <Section title={t('access.roles')} actions={admin && <Button size="xs" onClick={() => choose({ kind: 'role' })}>{t('access.new_role')}</Button>}>
        <Listing of={['roles']} ask={(page, signal) => call('get', '/admin/v1/roles', { query: { ...page, limit: fewRows }, signal })} search={t('common.search_names')} rowKey={(r) => r.name} empty={t('access.roles_empty')} columns={[
          { head: t('common.name'), cell: (now) => (admin ? name({ kind: 'role', now }) : now.name) },
          { head: t('common.description'), cell: (r) => r.description ?? '' },
          { head: `!${t('common.actions')}`, end: true, cell: (r) => builtInRoles.includes(r.name) ? t('access.built_in') : admin && <Danger subtle label={t('common.delete')} title={r.name} text={`${t('access.delete_role')} ${t('access.tokens_stay')}`} force={t('access.delete_role_used')} act={({ force }) => call('delete', '/admin/v1/roles/{id}', { path: { id: idOf(r.name) }, query: { force } })} changes={lists} /> },
        ]} />
      </Section>
      {admin && <Section title={t('access.groups')} actions={<Button size="xs" onClick={() => choose({ kind: 'group' })}>{t('access.new_group')}</Button>}>
        <Listing of={['groups']} ask={(page, signal) => call('get', '/admin/v1/groups', { query: { ...page, limit: fewRows }, signal })} search={t('common.search_names')} rowKey={(g) => g.name} empty={t('access.groups_empty')} columns={[
          { head: t('common.name'), cell: (now) => name({ kind: 'group', now }) },
          { head: t('access.gives'), cell: (g) => (g.roles ?? []).join(', ') },
          { head: `!${t('common.actions')}`, end: true, cell: (g) => <Danger subtle label={t('common.delete')} title={g.name} text={`${t('access.delete_group')} ${t('access.tokens_stay')}`} act={(query) => call('delete', '/admin/v1/groups/{id}', { path: { id: idOf(g.name) }, query })} changes={lists} /> },
        ]} />
      </Section>}
      {chosen?.kind === 'scope' && <Scope now={chosen.now} onClose={shut} />}
      {chosen?.kind === 'role' && <Role now={chosen.now} onClose={shut} />}
      {chosen?.kind === 'group' && <Group now={chosen.now} onClose={shut} />}
    </Page>
  )
}
export default Access

const Scope = ({ now, onClose }: { now?: Schemas['Scope']; onClose: () => void }) => {
  const t = useText()
  const { admin } = useRights()
  const form = useForm({ name: now?.name ?? '', display_name: now?.display_name ?? '', description: now?.description ?? '', roles: now?.roles ?? [], includes: now?.includes ?? [], claims: now?.claims ?? [], assigned_only: now?.assigned_only ?? false, audiences: now?.audiences ?? [], claim_rules: rulesText(now?.claim_rules) })
  const { name, ...rest } = form.values
  const save = useAct(async () => {
    const body = { ...rest, claim_rules: rulesOf(t, rest.claim_rules) }
    return now ? call('patch', '/admin/v1/scopes/{id}', { path: { id: idOf(name) }, body }) : call('post', '/admin/v1/scopes', { body: { name, ...body } })
  }, lists, onClose)
  return (
    <Dialog opened title={now?.name ?? t('access.new_scope')} onClose={onClose}>
      <form onSubmit={(e) => { e.preventDefault(); save.mutate(undefined, { onError: form.setProblem }) }}>
        <Stack>
          {!now && <TextInput label={t('common.name')} required data-autofocus {...form.text('name')} />}
          <TextInput label={t('access.display')} description={t('access.display_help')} {...form.text('display_name')} />
          <Textarea label={t('common.description')} autosize {...form.text('description')} />
          <NamesInput of="roles" label={t('access.needs')} placeholder={rest.roles.length ? '' : t('access.everyone')} {...form.pick('roles')} />
          {admin && (
            <>
              <NamesInput of="scopes" label={t('access.includes')} {...form.pick('includes')} />
              <TagsInput label={t('access.claims')} description={t('access.claims_help')} {...form.pick('claims')} />
              <RulesInput {...form.pick('claim_rules')} />
              <TagsInput label={t('rules.audiences')} {...form.pick('audiences')} />
            </>
          )}
          <Checkbox label={t('access.assigned_only')} checked={rest.assigned_only} onChange={(e) => form.set('assigned_only', e.currentTarget.checked)} />
          <Submit error={form.rest} busy={save.isPending} label={now ? undefined : t('common.create')} />
        </Stack>
      </form>
    </Dialog>
  )
}

const Role = ({ now, onClose }: { now?: Schemas['Role']; onClose: () => void }) => {
  const t = useText()
  const form = useForm({ name: now?.name ?? '', description: now?.description ?? '', keycloak_name: now?.keycloak_name ?? '' })
  const { name, ...rest } = form.values
  const save = useAct(() => (now ? call('patch', '/admin/v1/roles/{id}', { path: { id: idOf(name) }, body: rest }) : call('post', '/admin/v1/roles', { body: form.values })), lists, onClose)
  return (
    <Dialog opened title={now?.name ?? t('access.new_role')} onClose={onClose}>
      <form onSubmit={(e) => { e.preventDefault(); save.mutate(undefined, { onError: form.setProblem }) }}>
        <Stack>
          {!now && <TextInput label={t('common.name')} required data-autofocus {...form.text('name')} />}
          <Textarea label={t('common.description')} autosize {...form.text('description')} />
          <TextInput label={t('rules.keycloak_name')} {...form.text('keycloak_name')} />
          {now && <Text size="sm" c="dimmed">{t('access.role_help')}</Text>}
          <Submit error={form.rest} busy={save.isPending} label={now ? undefined : t('common.create')} />
        </Stack>
      </form>
    </Dialog>
  )
}

const Group = ({ now, onClose }: { now?: Schemas['Group']; onClose: () => void }) => {
  const t = useText()
  const form = useForm({ name: now?.name ?? '', description: now?.description ?? '', roles: now?.roles ?? [] })
  const { name, ...rest } = form.values
  const save = useAct((query: ReturnType<typeof sure>) => (now ? call('patch', '/admin/v1/groups/{id}', { path: { id: idOf(name) }, query, body: rest }) : call('post', '/admin/v1/groups', { body: form.values })), lists, onClose)
  return (
    <Dialog opened title={now?.name ?? t('access.new_group')} onClose={onClose}>
      <form onSubmit={(e) => { e.preventDefault(); save.mutate(sure(save.error), { onError: form.setProblem }) }}>
        <Stack>
          {!now && <TextInput label={t('common.name')} required data-autofocus {...form.text('name')} />}
          <Textarea label={t('common.description')} autosize {...form.text('description')} />
          <NamesInput of="roles" label={t('access.gives')} {...form.pick('roles')} />
          <Submit error={form.rest} busy={save.isPending} label={sure(save.error).confirm_lockout ? t('common.confirm_lockout') : now ? undefined : t('common.create')} />
        </Stack>
      </form>
    </Dialog>
  )
}
