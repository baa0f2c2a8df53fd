import { Alert, Anchor, Badge, Button, Checkbox, Group, List, NativeSelect, SimpleGrid, Stack, Switch, TagsInput, Text, Textarea, TextInput } from '@mantine/core'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Link, Route, Switch as Routes, useLocation } from 'wouter'
import { call, Problem } from '../api/client'
import type { components } from '../api/schema'
import { Check } from '../parts/check'
import { ClaimsTrial } from '../parts/claims'
import { Fields, type Values } from '../parts/fields'
import { useForm } from '../parts/form'
import { idOf, pairsOf, pairsToText } from '../parts/mapping'
import { NamesInput } from '../parts/names'
import { Danger, Failure, Listing, Loading, Once, Page, Rows, Section, State, Submit, useAct } from '../parts/parts'
import { useRights } from '../parts/session'
import { Uses } from '../parts/uses'
import { useWork } from '../parts/work'
import { moment, useText } from '../text/text'

const lists = ['managers'] as const
type Manager = components['schemas']['KeyManager']
const useConnectors = () => useQuery({ queryKey: ['connectors'], queryFn: ({ signal }) => call('get', '/admin/v1/connectors', { signal }), staleTime: Infinity })

const KeyManagers = () => (
  <Routes>
    <Route path="/key-managers/new"><New /></Route>
    <Route path="/key-managers/:id">{({ id }) => <One id={decodeURIComponent(id)} />}</Route>
    <Route><All /></Route>
  </Routes>
)
export default KeyManagers

const All = () => {
  const t = useText()
  const { admin } = useRights()
  return (
    <Page title={t('managers.title')} intro={t('managers.intro')} actions={<Button component={Link} href="/key-managers/new">{t('managers.new')}</Button>}>
      <Listing of={['managers']} ask={(page, signal) => call('get', '/admin/v1/key-managers', { query: page, signal })} search={t('common.search_names')} rowKey={(m) => m.name} empty="" columns={[
        { head: t('common.name'), cell: (m) => <Anchor component={Link} href={`/key-managers/${idOf(m.name)}`}>{m.display_name || m.name}</Anchor> },
        { head: t('managers.type'), cell: (m) => (m.type === 'resident' ? t('managers.built_in') : m.type) },
        { head: t('issuers.issuer'), cell: (m) => m.issuer ?? '' },
        { head: t('common.status'), cell: (m) => <Group gap={4}><State on={m.enabled} />{m.global && <Badge variant="light">{t('managers.global')}</Badge>}</Group> },
      ]} />
      {admin && <PendingChanges />}
    </Page>
  )
}

const debts = ['pending-changes'] as const

/** PendingChanges lists the pending changes that key managers have not yet received. It renders nothing if there are none. */
const PendingChanges = () => {
  const t = useText()
  const [limit, setLimit] = useState(100)
  const pending = useQuery({
    queryKey: [...debts, limit], queryFn: ({ signal }) => call('get', '/admin/v1/pending-changes', { query: { limit }, signal }), placeholderData: keepPreviousData,
    refetchInterval: (now) => (now.state.data?.items.length ? 5000 : false), // the server retries in the background
  }).data
  if (!pending?.items.length) return null
  return (
    <Section title={t('managers.pending')} intro={t('managers.pending_help')}>
      <Rows rows={pending.items} rowKey={(e) => `${e.application} ${e.key}`} columns={[
        { head: t('managers.pending_to'), cell: (e) => e.key_manager },
        { head: t('managers.pending_what'), cell: (e) => <>{t(`managers.pending_${e.action}`)}<Text size="xs" c="dimmed">{e.client_name || e.consumer_key}</Text></> },
        { head: t('common.status'), cell: (e) => <>{e.given_up ? t('managers.pending_given_up') : t('managers.pending_next', { time: moment(t, e.next_at) })}<Text size="xs" c="dimmed">{e.error}</Text></> },
        { head: `!${t('common.actions')}`, end: true, cell: (e) => <Settle of={e} /> },
      ]} />
      {pending.next_cursor && limit < 1000 && <Group justify="center" mt="md"><Button variant="default" onClick={() => setLimit(1000)}>{t('common.more')}</Button></Group>}
    </Section>
  )
}

const Settle = ({ of: e }: { of: components['schemas']['PendingChange'] }) => {
  const t = useText()
  const path = { id: e.application, key: e.key }
  const retry = useAct(() => call('post', '/admin/v1/pending-changes/{id}/{key}/retry', { path }), debts, undefined, false)
  return (
    <>
      <Group gap={4} justify="flex-end">
        <Button variant="subtle" size="compact-sm" loading={retry.isPending} onClick={() => retry.mutate()}>{t('managers.pending_retry')}</Button>
        <Danger subtle label={t('managers.pending_forget')} title={e.client_name || e.consumer_key || e.key} text={t('managers.pending_forget_help')} act={() => call('delete', '/admin/v1/pending-changes/{id}/{key}', { path })} changes={debts} />
      </Group>
      <Failure error={retry.error} />
    </>
  )
}

/** New adds a key manager. It first asks for a URL, from which the server discovers values for the form. */
const New = () => {
  const t = useText()
  const [found, setFound] = useState<{ manager: Partial<Manager>; recognised?: string; warnings?: string[] }>()
  const connectors = useConnectors()
  const form = useForm({ url: '', type: 'oidc' })
  const discover = useAct(() => call('post', '/admin/v1/key-managers/discover', { body: form.values }), [], ({ recognised, warnings, ...manager }) => setFound({ manager: { ...manager, display_name: '' }, recognised, warnings })) // the product name is not a useful display name
  if (found) return <Edit now={{ type: form.values.type, enabled: true, ...found.manager }} recognised={found.recognised} warnings={found.warnings} />
  return (
    <Page title={t('managers.new')} intro={t('managers.url_intro')} actions={<Button component={Link} href="/key-managers" variant="default">{t('common.back')}</Button>}>
      <Section title={t('managers.where')}>
        <form onSubmit={(e) => { e.preventDefault(); discover.mutate(undefined, { onError: form.setProblem }) }}>
          <Stack>
            <TextInput label={t('managers.url')} description={t('managers.url_help')} type="url" required data-autofocus {...form.text('url')} />
            <NativeSelect label={t('managers.type')} data={(connectors.data ?? []).filter((c) => c.type !== 'resident').map((c) => ({ value: c.type, label: c.display_name }))} value={form.values.type} onChange={(e) => form.set('type', e.currentTarget.value)} />
            <Failure error={form.rest} />
            <Group justify="flex-end">
              <Button variant="default" onClick={() => setFound({ manager: {} })}>{t('managers.by_hand')}</Button>
              <Button type="submit" loading={discover.isPending}>{t('managers.read')}</Button>
            </Group>
          </Stack>
        </form>
      </Section>
    </Page>
  )
}

const One = ({ id }: { id: string }) => {
  const t = useText()
  const manager = useQuery({ queryKey: ['managers', id], queryFn: ({ signal }) => call('get', '/admin/v1/key-managers/{id}', { path: { id }, signal }) })
  if (manager.isPending) return <Loading />
  if (manager.isError) return <Page title={id}><Failure error={manager.error} /><Link href="/key-managers">{t('common.back')}</Link></Page>
  return <Edit now={manager.data} exists key={JSON.stringify(manager.data)} />
}

const endpoints = ['token', 'authorize', 'introspect', 'revoke', 'userinfo', 'register', 'scopes', 'jwks'] as const

const Edit = ({ now, exists, recognised, warnings }: { now: Partial<Manager>; exists?: boolean; recognised?: string; warnings?: string[] }) => {
  const t = useText()
  const [, go] = useLocation()
  const connectors = useConnectors()
  const connector = connectors.data?.find((c) => c.type === now.type)
  const resident = now.type === 'resident'
  const form = useForm({
    name: now.name ?? '', display_name: now.display_name ?? '', enabled: now.enabled ?? true, issuer: now.issuer ?? '', endpoints: now.endpoints ?? {}, connection: (now.connection ?? {}) as Values,
    grant_types: now.grant_types ?? [], registration: now.registration ?? true, token_generation: now.token_generation ?? true, out_of_band: now.out_of_band ?? true, self_validate_jwt: now.self_validate_jwt ?? true,
    kind: now.permissions?.kind ?? 'public', roles: now.permissions?.roles ?? [], prefix: String(now.token_handling?.find((h) => h.kind === 'reference')?.value ?? ''),
    consumer_key_claim: now.consumer_key_claim ?? '', scopes_claim: now.scopes_claim ?? '', claim_mappings: pairsToText(now.claim_mappings),
  })
  const v = form.values
  // Values that equal the connector's defaults are sent empty, so the defaults continue to apply.
  const rules = {
    consumer_key_claim: v.consumer_key_claim === connector?.consumer_key_claim ? '' : v.consumer_key_claim, scopes_claim: v.scopes_claim === connector?.scopes_claim ? '' : v.scopes_claim,
    claim_mappings: pairsOf(v.claim_mappings),
  }
  const body = () => {
    const handling = (now.token_handling ?? []).filter((h) => h.kind !== 'reference')
    const common = { display_name: v.display_name, enabled: v.enabled, grant_types: v.grant_types, permissions: { kind: v.kind, roles: v.kind === 'public' ? [] : v.roles } }
    if (resident) return common
    return {
      ...common, ...rules, issuer: v.issuer || undefined, endpoints: v.endpoints, registration: v.registration, token_generation: v.token_generation, out_of_band: v.out_of_band, self_validate_jwt: v.self_validate_jwt,
      connection: Object.fromEntries(Object.entries(v.connection).filter(([, value]) => typeof value !== 'object' || Array.isArray(value))), token_handling: v.prefix ? [{ kind: 'reference' as const, value: v.prefix }, ...handling] : handling,
    }
  }
  const path = { id: idOf(v.name) }
  const save = useAct((confirm: boolean) => (exists ? call('patch', '/admin/v1/key-managers/{id}', { path, query: confirm ? { confirm_lockout: true } : {}, body: body() }) : call('post', '/admin/v1/key-managers', { body: { ...now, ...body(), name: v.name } as never })), lists, () => go(`/key-managers/${idOf(v.name)}`))
  const preview = useAct(() => call('post', '/admin/v1/key-managers/{id}/permissions/preview', { path, body: { kind: v.kind, roles: v.roles } }), [])
  const lockedOut = save.error instanceof Problem && save.error.code === 'locks_you_out'
  const change = (name: keyof typeof v) => <Checkbox key={name} label={t(`managers.${name}` as 'managers.registration')} {...form.flag(name)} />
  return (
    <Page title={exists ? v.display_name || v.name : t('managers.new')} intro={connector?.display_name} actions={<Button component={Link} href="/key-managers" variant="default">{t('common.back')}</Button>}>
      {recognised && recognised !== now.type && <Alert color="yellow" variant="light">{t('managers.recognised', { type: recognised })}</Alert>}
      {Boolean(warnings?.length) && <Alert color="yellow" variant="light"><List size="sm">{warnings!.map((w) => <List.Item key={w}>{w}</List.Item>)}</List></Alert>}
      {exists && <Check intro={t('managers.check_help')} act={() => call('post', '/admin/v1/key-managers/{id}/check', { path })} />}
      <form onSubmit={(e) => { e.preventDefault(); save.mutate(lockedOut, { onError: form.setProblem }) }}>
        <Stack>
          <Section title={t('managers.about')}>
            <SimpleGrid cols={{ base: 1, sm: 2 }}>
              <TextInput label={t('common.name')} description={t('managers.name_help')} required disabled={exists} {...form.text('name')} />
              <TextInput label={t('access.display')} {...form.text('display_name')} />
              {!resident && <TextInput label={t('issuers.issuer')} description={t('issuers.issuer_help')} {...form.text('issuer')} />}
              {!resident && <TextInput label={t('managers.prefix')} description={t('managers.prefix_help')} {...form.text('prefix')} />}
            </SimpleGrid>
            <Switch mt="md" label={t('common.enabled')} description={t('managers.enabled_help')} {...form.flag('enabled')} />
          </Section>
          {Boolean(connector?.connection.length) && (
            <Section title={t('managers.connection')} intro={t('managers.connection_help')}>
              <Stack><Fields fields={connector!.connection} values={v.connection} onChange={(c) => form.set('connection', c)} errorOf={() => form.errorOf('connection')} exists={exists} /></Stack>
            </Section>
          )}
          {!resident && (
            <Section title={t('managers.endpoints')}>
              <SimpleGrid cols={{ base: 1, sm: 2 }}>{endpoints.map((name) => <TextInput key={name} label={name} type="url" value={v.endpoints[name] ?? ''} onChange={(e) => form.set('endpoints', { ...v.endpoints, [name]: e.currentTarget.value })} />)}</SimpleGrid>
            </Section>
          )}
          {!resident && (
            <Section title={t('managers.claims')} intro={t('managers.claims_help')}>
              <Stack>
                <SimpleGrid cols={{ base: 1, sm: 2 }}>
                  <TextInput label={t('managers.consumer_key_claim')} placeholder={connector?.consumer_key_claim} {...form.text('consumer_key_claim')} />
                  <TextInput label={t('managers.scopes_claim')} placeholder={connector?.scopes_claim} {...form.text('scopes_claim')} />
                </SimpleGrid>
                <Textarea label={t('managers.claim_mappings')} description={t('stores.mapping_help')} placeholder="upn = sub" autosize minRows={2} {...form.text('claim_mappings')} />
                <ClaimsTrial rules={{ type: now.type, ...rules }} />
              </Stack>
            </Section>
          )}
          <Section title={t('managers.developers')} intro={t('managers.developers_help')}>
            <Stack>
              {!resident && <Group>{(['registration', 'token_generation', 'out_of_band', 'self_validate_jwt'] as const).map(change)}</Group>}
              <TagsInput label={t('clients.grants')} placeholder={v.grant_types.length ? '' : t('managers.all_grants')} {...form.pick('grant_types')} />
              <NativeSelect label={t('managers.permissions')} data={(['public', 'allow', 'deny'] as const).map((value) => ({ value, label: t(`managers.permission.${value}`) }))} value={v.kind} onChange={(e) => form.set('kind', e.currentTarget.value as 'public')} />
              {v.kind !== 'public' && <NamesInput of="roles" label={t('users.roles')} {...form.pick('roles')} />}
              {exists && v.kind !== 'public' && <Group><Button variant="default" loading={preview.isPending} onClick={() => preview.mutate()}>{t('managers.preview')}</Button></Group>}
              {preview.data && <Text size="sm" role="status">{preview.data.loses_access.length ? t('managers.loses', { users: preview.data.loses_access.join(', ') }) : t('managers.loses_none')}</Text>}
              <Failure error={preview.error} />
            </Stack>
          </Section>
          <Submit error={form.rest} busy={save.isPending} label={lockedOut ? t('managers.confirm') : undefined} />
        </Stack>
      </form>
      {exists && <NotifyCredential id={path.id} />}
      {exists && !resident && <Compare id={path.id} />}
      {exists && !resident && <Group><Danger label={t('common.delete')} title={v.name} word={v.name} force={t('managers.delete_used')} act={({ force }) => call('delete', '/admin/v1/key-managers/{id}', { path, query: { force } })}
        text={<>{t('managers.delete_help')}<Uses of={['managers', path.id]} ask={(signal) => call('get', '/admin/v1/key-managers/{id}/usage', { path, signal })} /></>} changes={lists} done={() => go('/key-managers')} /></Group>}
    </Page>
  )
}

/** NotifyCredential creates the credential that a key manager uses to report revocations. */
const NotifyCredential = ({ id }: { id: string }) => {
  const t = useText()
  const [credential, setCredential] = useState<string>()
  const make = useAct(() => call('post', '/admin/v1/key-managers/{id}/notify-credential', { path: { id } }), [], (made) => setCredential(made.credential))
  return (
    <Section title={t('managers.notify')} intro={t('managers.notify_help')} actions={<Button variant="light" loading={make.isPending} onClick={() => make.mutate()}>{t('managers.notify_make')}</Button>}>
      <Failure error={make.error} />
      {credential && <Once title={t('managers.notify')} values={[{ label: t('managers.notify_credential'), value: credential }]} onClose={() => setCredential(undefined)} />}
    </Section>
  )
}

/** Compare finds clients that exist only in Keyraft or only at the key manager. This can take minutes. */
const Compare = ({ id }: { id: string }) => {
  const t = useText()
  const path = { id }
  const work = useWork(`compare ${id}`, async (repair: boolean, tell: (found: components['schemas']['DifferenceList']) => void) =>
    tell(await (repair ? call('post', '/admin/v1/key-managers/{id}/reconcile', { path }) : call('get', '/admin/v1/key-managers/{id}/reconcile', { path }))), ['applications'])
  const found = work.told?.items ?? []
  return (
    <Section title={t('managers.compare')} intro={t('managers.compare_help')} actions={<Button variant="light" loading={work.running} onClick={() => void work.begin(false)}>{t('managers.compare_do')}</Button>}>
      <Stack>
        {work.told && !found.length && <Text size="sm" role="status">{t(work.told.both_sides ? 'managers.compare_same' : 'managers.compare_half')}</Text>}
        {found.length > 0 && (
          <Rows rows={found} rowKey={(d) => `${d.only} ${d.application} ${d.key} ${d.consumer_key}`} columns={[
            { head: t('apps.consumer_key'), cell: (d) => d.consumer_key || d.key },
            { head: t('common.name'), cell: (d) => d.client_name },
            { head: t('common.status'), cell: (d) => (d.repaired ? t('managers.compare_repaired') : d.error || t(`managers.compare_${d.only}`)) },
          ]} />
        )}
        {found.some((d) => !d.repaired) && <Group><Danger label={t('managers.compare_repair')} title={id} text={t('managers.compare_repair_help')} act={async () => void work.begin(true)} changes={[]} /></Group>}
        <Failure error={work.error} />
      </Stack>
    </Section>
  )
}
