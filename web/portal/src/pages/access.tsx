import { Badge, Checkbox, TagsInput, Textarea, TextInput } from '@mantine/core'
import { useState } from 'react'
import { call, versionOf } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { AccessPreview, tryCall } from '../parts/access-changes'
import { useAct, type Sure } from '../parts/act'
import { RulesInput, rulesOf, rulesToRows } from '../parts/claim-rules'
import { Dialog } from '../parts/dialog'
import { useEdit } from '../parts/form'
import { fewRows, Listing } from '../parts/listing'
import { idOf } from '../parts/mapping'
import { ForWriters, NoneYet, WriteButton } from '../parts/offer'
import { Hint, Page, Section, type Back } from '../parts/parts'
import { ListPicker, Picker } from '../parts/picker'
import { Delete, isLoaded, RecordPage, Ref, refs, settingsTab, Unloaded } from '../parts/record'
import { findAudiences } from '../parts/references'
import { Routes } from '../parts/routes'
import { useOwns, useRights } from '../parts/session'
import { Form, Submit } from '../parts/submit'
import { Uses } from '../parts/uses'
import { moment, useText } from '../text/text'

const lists = ['scopes', 'roles', 'groups'] as const
const builtInRoles = ['admin', 'api-developer', 'developer', 'keyraft-reader', 'partner']
type Schemas = components['schemas']
const back: Back = { to: '/access', label: 'access.title' }

const Access = () => (
  <Routes of={{ '/access/scopes/:id': OneScope, '/access/roles/:id': OneRole, '/access/groups/:id': OneGroup }} list={All} />
)
export default Access

/** All lists scopes, roles and groups. An API developer sees no groups. */
const All = () => {
  const t = useText()
  const { admin } = useRights()
  const [making, make] = useState<'scope' | 'role' | 'group'>()
  const shut = () => make(undefined)
  const add = (kind: NonNullable<typeof making>) => (
    <WriteButton size="xs" onClick={() => make(kind)}>
      {t(`access.new_${kind}`)}
    </WriteButton>
  )
  const New = making && { scope: Scope, role: Role, group: Group }[making]
  return (
    <Page title={t('access.title')} intro={t('access.intro')}>
      <Section title={t('access.scopes')} actions={add('scope')}>
        <Listing
          of={['scopes']}
          ask={(page, signal) => call('get', '/admin/v1/scopes', { query: { ...page, limit: fewRows }, signal })}
          search={t('common.search_names')}
          rowKey={(s) => s.name}
          empty={<NoneYet text="access.scopes_empty" next="access.scopes_empty_next" />}
          columns={[
            { head: t('common.name'), cell: (s) => <Ref of="scopes" value={s.name} /> },
            { head: t('access.display'), cell: (s) => s.display_name ?? '' },
            { head: t('access.api'), cell: (s) => (s.api ? <Ref of="apis" value={s.api} /> : t('access.shared')) },
            { head: t('access.needs'), cell: (s) => refs('roles', s.roles) ?? t('access.everyone') },
          ]}
        />
      </Section>
      <Section title={t('access.roles')} actions={admin && add('role')}>
        <Listing
          of={['roles']}
          ask={(page, signal) => call('get', '/admin/v1/roles', { query: { ...page, limit: fewRows }, signal })}
          search={t('common.search_names')}
          rowKey={(r) => r.name}
          empty={t('access.roles_empty')}
          columns={[
            {
              head: t('common.name'),
              cell: (r) => (
                <>
                  <Ref of="roles" value={r.name} /> <BuiltIn role={r.name} />
                </>
              ),
            },
            { head: t('common.description'), cell: (r) => r.description ?? '' },
          ]}
        />
      </Section>
      {admin && (
        <Section title={t('access.groups')} actions={add('group')}>
          <Listing
            of={['groups']}
            ask={(page, signal) => call('get', '/admin/v1/groups', { query: { ...page, limit: fewRows }, signal })}
            search={t('common.search_names')}
            rowKey={(g) => g.name}
            empty={t('access.groups_empty')}
            columns={[
              { head: t('common.name'), cell: (g) => <Ref of="groups" value={g.name} /> },
              { head: t('access.gives'), cell: (g) => refs('roles', g.roles) },
            ]}
          />
        </Section>
      )}
      {New && (
        <Dialog opened title={t(`access.new_${making}`)} onClose={shut}>
          <New done={shut} />
        </Dialog>
      )}
    </Page>
  )
}

const BuiltIn = ({ role }: { role: string }) => {
  const t = useText()
  return builtInRoles.includes(role) && <Badge color="gray">{t('access.built_in')}</Badge>
}

const namesScope = (api: Schemas['API'] | undefined, scope: string) =>
  [api?.scopes, api?.operations?.map((o) => [o.scopes, o.scope_sets])].flat(4).includes(scope)

/** OneScope is a scope's page. An API developer can change only the scopes of her APIs. */
const OneScope = ({ id }: { id: string }) => {
  const t = useText()
  const { admin } = useRights()
  const owns = useOwns()
  const path = { id }
  const scope = useGet(['scopes', 'one', id], '/admin/v1/scopes/{id}', { path })
  const api = scope.data?.api
  const ofAPI = useGet(
    ['apis', 'of scope', api],
    '/admin/v1/apis/{id}',
    { path: { id: idOf(api!) } },
    { enabled: !admin && Boolean(api), retry: false },
  )
  const usage = useGet(['uses of scope', id, 'usage'], '/admin/v1/scopes/{id}/usage', { path }, { enabled: admin, retry: false })
  if (!isLoaded(scope)) return <Unloaded query={scope} title={id} back={back} />
  const s = scope.data
  const mayChange = owns(ofAPI.data ?? {}) || ofAPI.isError // its API need not exist yet
  const uses = admin && <Uses of={['uses of scope', id]} ask={(signal) => call('get', '/admin/v1/scopes/{id}/usage', { path, signal })} />

  // Clients that name a scope do not keep it. A developer cannot read its usage, so her API stands for that.
  const isInUse = admin ? usage.data?.used_by.some((use) => use.kind !== 'client') : namesScope(ofAPI.data, s.name)
  return (
    <RecordPage
      title={s.name}
      intro={s.description}
      back={back}
      actions={
        mayChange &&
        !usage.isLoading &&
        !isInUse && (
          <Delete
            back={back}
            title={s.name}
            changes={lists}
            act={() => call('delete', '/admin/v1/scopes/{id}', { path, match: versionOf(s) })}
            text={
              <>
                {t('access.delete_scope')}
                {uses}
                <AccessPreview of={['delete scope', id]} ask={() => tryCall('delete', '/admin/v1/scopes/{id}', { path })} />
              </>
            }
          />
        )
      }
      notices={
        mayChange &&
        isInUse && (
          <ForWriters>
            <Hint>{t('access.scope_in_use')}</Hint>
          </ForWriters>
        )
      }
      facts={[
        [t('access.api'), s.api ? <Ref of="apis" value={s.api} /> : t('access.shared')],
        [t('access.display'), s.display_name],
        [t('access.needs'), refs('roles', s.roles) ?? t('access.everyone')],
        [t('access.includes'), refs('scopes', s.includes)],
        [t('access.claims'), s.claims?.join(', ')],
        [t('rules.title'), s.claim_rules?.map((rule) => rule.claim).join(', ')],
        [t('rules.audiences'), s.audiences?.join(', ')],
        [t('access.assigned_only'), s.assigned_only && t('common.yes')],
        [t('common.used_by'), uses || (isInUse && <Ref of="apis" value={s.api!} />)],
        [t('common.created'), moment(t, s.created_at)],
      ]}
      tabs={[
        mayChange &&
          settingsTab(
            <Section>
              <Scope now={s} />
            </Section>,
          ),
      ]}
    />
  )
}

const OneRole = ({ id }: { id: string }) => {
  const t = useText()
  const path = { id }
  const role = useGet(['roles', 'one', id], '/admin/v1/roles/{id}', { path })
  if (!isLoaded(role)) return <Unloaded query={role} title={id} back={back} />
  const r = role.data
  return (
    <RecordPage
      title={r.name}
      intro={t('access.role_help')}
      back={back}
      state={<BuiltIn role={r.name} />}
      actions={
        !builtInRoles.includes(r.name) && (
          <Delete
            back={back}
            title={r.name}
            text={`${t('access.delete_role')} ${t('access.tokens_end')}`}
            force={t('access.delete_role_used')}
            holders={{ role: r.name }}
            changes={lists}
            act={({ force }) => call('delete', '/admin/v1/roles/{id}', { path, match: versionOf(r), query: { force } })}
          />
        )
      }
      facts={[
        [t('common.description'), r.description],
        [t('rules.keycloak_name'), r.keycloak_name],
        [t('common.created'), moment(t, r.created_at)],
      ]}
      tabs={[
        settingsTab(
          <Section>
            <Role now={r} />
          </Section>,
        ),
      ]}
    />
  )
}

const OneGroup = ({ id }: { id: string }) => {
  const t = useText()
  const path = { id }
  const group = useGet(['groups', 'one', id], '/admin/v1/groups/{id}', { path })
  if (!isLoaded(group)) return <Unloaded query={group} title={id} back={back} />
  const g = group.data
  return (
    <RecordPage
      title={g.name}
      intro={g.description}
      back={back}
      actions={
        <Delete
          back={back}
          title={g.name}
          holders={{ group: g.name }}
          text={`${t('access.delete_group')} ${t('access.tokens_end')}`}
          changes={lists}
          act={(query) => call('delete', '/admin/v1/groups/{id}', { path, match: versionOf(g), query })}
        />
      }
      facts={[
        [t('access.gives'), refs('roles', g.roles) ?? '–'],
        [t('common.created'), moment(t, g.created_at)],
      ]}
      tabs={[
        settingsTab(
          <Section>
            <Group now={g} />
          </Section>,
        ),
      ]}
    />
  )
}

const Scope = ({ now, done }: { now?: Schemas['Scope']; done?: () => void }) => {
  const t = useText()
  const { admin } = useRights()
  const form = useEdit(now, (now) => ({
    name: now?.name ?? '',
    api: now?.api ?? '',
    display_name: now?.display_name ?? '',
    description: now?.description ?? '',
    roles: now?.roles ?? [],
    includes: now?.includes ?? [],
    claims: now?.claims ?? [],
    assigned_only: now?.assigned_only ?? false,
    audiences: now?.audiences ?? [],
    claim_rules: rulesToRows(now?.claim_rules),
  }))
  const { name, ...rest } = form.values
  const bodyOf = (v: typeof form.values) => ({ ...v, api: v.api || undefined, claim_rules: rulesOf(v.claim_rules) })
  const save = useAct(
    async () =>
      now
        ? call('patch', '/admin/v1/scopes/{id}', { path: { id: idOf(name) }, ...form.edit(bodyOf) })
        : call('post', '/admin/v1/scopes', { body: bodyOf(form.values) }),
    lists,
    done,
  )
  return (
    <Form of={form} act={save}>
      {!now && <TextInput label={t('common.name')} required data-autofocus {...form.text('name')} />}
      {(admin || !now) && (
        <Picker
          of="apis"
          label={t('access.api')}
          description={t(admin ? 'access.api_help_admin' : 'access.api_help')}
          required={!admin}
          {...form.pick('api')}
        />
      )}
      <TextInput label={t('access.display')} description={t('access.display_help')} {...form.text('display_name')} />
      <Textarea label={t('common.description')} autosize {...form.text('description')} />
      <ListPicker
        of="roles"
        label={t('access.needs')}
        placeholder={rest.roles.length ? '' : t('access.everyone')}
        {...form.pick('roles')}
      />
      {admin && (
        <>
          <ListPicker of="scopes" label={t('access.includes')} {...form.pick('includes')} />
          <TagsInput label={t('access.claims')} description={t('access.claims_help')} {...form.pick('claims')} />
          <RulesInput {...form.pick('claim_rules')} />
          <ListPicker of="catalogue" find={findAudiences} label={t('rules.audiences')} {...form.pick('audiences')} />
        </>
      )}
      <Checkbox label={t('access.assigned_only')} {...form.flag('assigned_only')} />
      <Submit label={now ? undefined : t('common.create')} />
    </Form>
  )
}

const Role = ({ now, done }: { now?: Schemas['Role']; done?: () => void }) => {
  const t = useText()
  const form = useEdit(now, (now) => ({
    name: now?.name ?? '',
    description: now?.description ?? '',
    keycloak_name: now?.keycloak_name ?? '',
  }))
  const { name } = form.values
  const save = useAct(
    () =>
      now
        ? call('patch', '/admin/v1/roles/{id}', { path: { id: idOf(name) }, ...form.edit((v) => v) })
        : call('post', '/admin/v1/roles', { body: form.values }),
    lists,
    done,
  )
  return (
    <Form of={form} act={save}>
      {!now && <TextInput label={t('common.name')} required data-autofocus {...form.text('name')} />}
      <Textarea label={t('common.description')} autosize {...form.text('description')} />
      <TextInput label={t('rules.keycloak_name')} {...form.text('keycloak_name')} />
      <Submit label={now ? undefined : t('common.create')} />
    </Form>
  )
}

const Group = ({ now, done }: { now?: Schemas['Group']; done?: () => void }) => {
  const t = useText()
  const form = useEdit(now, (now) => ({ name: now?.name ?? '', description: now?.description ?? '', roles: now?.roles ?? [] }))
  const { name } = form.values
  const save = useAct(
    (query: Sure) =>
      now
        ? call('patch', '/admin/v1/groups/{id}', { path: { id: idOf(name) }, query, ...form.edit((v) => v) })
        : call('post', '/admin/v1/groups', { body: form.values }),
    lists,
    done,
  )
  return (
    <Form of={form} act={save}>
      {!now && <TextInput label={t('common.name')} required data-autofocus {...form.text('name')} />}
      <Textarea label={t('common.description')} autosize {...form.text('description')} />
      <ListPicker of="roles" label={t('access.gives')} {...form.pick('roles')} />
      <Submit label={now ? undefined : t('common.create')} />
    </Form>
  )
}
