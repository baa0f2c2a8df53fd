import { Anchor, Button, Checkbox, CloseButton, Group, NativeSelect, SimpleGrid, Stack, Switch, TagsInput, Text, Textarea, TextInput } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Link, Route, Switch as Routes, useLocation } from 'wouter'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { alternativesOf, entryPage } from '../parts/catalogue'
import { Decisions } from '../parts/decisions'
import { methods, useForm, words } from '../parts/form'
import { idOf } from '../parts/mapping'
import { MissingNames, replaceWord } from '../parts/missing'
import { NamesInput } from '../parts/names'
import { NextStep } from '../parts/next-step'
import { Failure, Listing, Loading, Page, Section, State, Submit, useAct } from '../parts/parts'
import { useOwns, useRights } from '../parts/session'
import { TypSelect, type Typ } from '../parts/typ'
import { WaitingNotice } from '../parts/waiting'
import { useText } from '../text/text'
import { BackendFields, backendOf } from './api-backend'
import { accessBody, AccessFields, accessOf, DeleteAPI, OwnerOnly, Policy, useLossCheck, Yours } from './api-access'
import { APIImport } from './api-import'
import { MCPServer } from './mcp'

const lists = ['apis'] as const
type API = components['schemas']['API']

const APIs = () => (
  <Routes>
    <Route path="/apis/new"><Edit now={{ name: '', key_managers: 'all', enabled: true }} /></Route>
    <Route path="/apis/new/mcp"><MCPServer /></Route>
    <Route path="/apis/new/import"><APIImport /></Route>
    <Route path="/apis/:id">{({ id }) => <One id={decodeURIComponent(id)} />}</Route>
    <Route><All /></Route>
  </Routes>
)
export default APIs

const All = () => {
  const t = useText()
  const { admin } = useRights()
  return (
    <Page title={t('apis.title')} intro={t('apis.intro')} actions={<><Button component={Link} href="/apis/new/import" variant="light">{t('import.title')}</Button><Button component={Link} href="/apis/new/mcp" variant="light">{t('mcp.new')}</Button><Button component={Link} href="/apis/new">{t('apis.new')}</Button></>}>
      <WaitingNotice />
      <Listing of={['apis']} ask={(page, signal) => call('get', '/admin/v1/apis', { query: page, signal })} search={t('common.search_names')} rowKey={(a) => a.name} empty={t('apis.empty')} columns={[
        { head: t('common.name'), cell: (a) => <><Anchor component={Link} href={`/apis/${idOf(a.name)}`}>{a.name}</Anchor><Yours of={a} /></> },
        { head: t('apis.context'), cell: (a) => (a.kind === 'mcp' ? `${t('mcp.server')}: ${a.audience?.[0]}` : (a.context ?? '')) },
        { head: t('managers.title'), cell: (a) => (typeof a.key_managers === 'string' ? t('managers.all_grants') : a.key_managers.map((name) => (name === 'resident' ? t('managers.built_in') : name)).join(', ')) },
        { head: t('subs.policy'), cell: (a) => <Policy of={a} /> },
        { head: t('common.status'), cell: (a) => <State on={a.enabled} /> },
      ]} />
      {admin && <Group gap="xs"><Text size="sm" c="dimmed">{t('apis.others')}</Text><Anchor component={Link} href="/users" size="sm">{t('users.title')}</Anchor></Group>}
    </Page>
  )
}

const One = ({ id }: { id: string }) => {
  const t = useText()
  const api = useQuery({ queryKey: ['apis', id], queryFn: ({ signal }) => call('get', '/admin/v1/apis/{id}', { path: { id }, signal }) })
  if (api.isPending) return <Loading />
  if (api.isError) return <Page title={id}><Failure error={api.error} /><Link href="/apis">{t('common.back')}</Link></Page>
  if (api.data.kind === 'mcp') return <MCPServer now={api.data} key={JSON.stringify(api.data)} />
  return <Edit now={api.data} exists key={JSON.stringify(api.data)} />
}

/** pathFor suggests a base path for a new API. */
const pathFor = (name: string) => (/^\w[\w.-]*$/.test(name) ? `/${name}` : '')

const mostShown = 50 // operations in the form

/** setsOf reads scopes such as "read + write admin", where + joins those that a token needs together. */
const setsOf = (text: string) => (text.match(/\S+(\s+\+\s+\S+)*/g) ?? []).map((set) => words(set).filter((_, i) => i % 2 === 0))

const ruleOf = (r: { scopes: string; public: boolean; closed: boolean }) => {
  const sets = r.public || r.closed ? [] : setsOf(r.scopes)
  return sets.some((set) => set.length > 1) ? { scope_sets: sets } : { scopes: sets.flat(), public: r.public || undefined, closed: r.closed || undefined }
}

const Edit = ({ now, exists }: { now: Pick<API, 'name' | 'key_managers' | 'enabled'> & Partial<API>; exists?: boolean }) => {
  const t = useText()
  const [, go] = useLocation()
  const { developer } = useRights()
  const isOwner = useOwns()(now) || !exists
  const losses = useLossCheck()
  const form = useForm({
    ...accessOf(now), access_token_typ: (now.access_token_typ ?? '') as Typ,
    name: now.name, context: now.context ?? '', version: now.version ?? '', enabled: now.enabled, all: typeof now.key_managers === 'string', key_managers: typeof now.key_managers === 'string' ? [] : now.key_managers,
    audience: now.audience ?? [], resources: (now.resources ?? []).map((r) => ({ method: r.method || '*', path: r.path ?? '', scopes: alternativesOf(r).join(' '), public: r.public ?? false, closed: r.closed ?? false, users_only: r.users_only ?? false })),
    ...backendOf(now),
    api_keys: now.api_keys ?? true, api_key_header: now.api_key_header ?? '', description: now.description ?? '', address: now.address ?? '',
  })
  const v = form.values
  const resource = (i: number, change: Partial<(typeof v.resources)[number]>) => form.set('resources', v.resources.map((r, at) => (at === i ? { ...r, ...change } : r)))
  const [search, setSearch] = useState('')
  const [edited, setEdited] = useState<number>() // it stays visible while its path changes
  const rows = v.resources.map((r, i) => ({ r, i }))
  const found = rows.filter(({ r }) => r.path.includes(search)).slice(0, mostShown)
  const shown = rows.filter((row) => row.i === edited || found.includes(row))
  const scopes = [...new Set(shown.flatMap(({ r }) => (r.public || r.closed ? [] : setsOf(r.scopes).flat())))]
  const [added, setAdded] = useState<number>() // the operation that gets the focus
  const add = () => {
    setAdded(v.resources.length)
    setEdited(v.resources.length)
    form.set('resources', [...v.resources, { method: 'GET', path: v.resources.length ? '' : '/*', scopes: '', public: false, closed: false, users_only: false }])
  }
  const save = useAct(
    async () => {
      const body = {
        name: v.name, context: v.context || undefined, version: v.version || undefined, enabled: v.enabled, key_managers: v.all ? ('all' as const) : v.key_managers, audience: v.audience,
        ...accessBody(v), access_token_typ: v.access_token_typ || undefined,
        api_keys: v.api_keys, api_key_header: v.api_key_header || undefined, description: v.description || undefined, address: v.address || undefined,
        resources: v.resources.map((r) => ({ method: r.method === '*' ? undefined : r.method, path: r.path, ...ruleOf(r), users_only: (r.users_only && !r.public && !r.closed) || undefined })),
        ...backendOf(v),
      }
      if (exists) await losses.confirm(body)
      return exists ? call('put', '/admin/v1/apis/{id}', { path: { id: idOf(v.name) }, body }) : call('post', '/admin/v1/apis', { body })
    },
    lists,
    () => go(`/apis/${idOf(v.name)}`),
  )
  const replaceScope = (name: string, by: string) => {
    form.setProblem(undefined)
    form.set('resources', v.resources.map((r) => ({ ...r, scopes: replaceWord(r.scopes, name, by) })))
  }
  const rename = (name: string) => {
    if (v.context === pathFor(v.name)) form.set('context', pathFor(name))
    form.set('name', name)
  }
  return (
    <Page title={exists ? now.name : t('apis.new')} actions={<>{exists && isOwner && <Button component={Link} href={`/apis/new/import?${new URLSearchParams({ name: now.name })}`} variant="light">{t('import.title')}</Button>}{exists && <Button component={Link} href={`/explain?${new URLSearchParams({ api: now.name })}`} variant="light">{t('apis.try')}</Button>}<Button component={Link} href="/apis" variant="default">{t('common.back')}</Button></>}>
      {exists && now.enabled && developer && <NextStep text={t('next.key')} label={t('catalogue.get_key')} to={`${entryPage(now.name)}&key`} />}
      {exists && isOwner && <Decisions api={now.name} />}
      <form onSubmit={(e) => { e.preventDefault(); save.mutate(undefined, { onError: form.setProblem }) }}>
        <OwnerOnly isOwner={isOwner}>
          <Section title={t('managers.about')}>
            <Stack>
              <SimpleGrid cols={{ base: 1, sm: 2 }}>
                <TextInput label={t('common.name')} description={t('apis.name_help')} required disabled={exists} autoFocus={!exists} data-autofocus {...form.text('name')} onChange={(e) => rename(e.currentTarget.value)} />
                <TextInput label={t('apis.context')} description={t('apis.context_help')} placeholder="/orders/{version}" {...form.text('context')} />
                <TextInput label={t('apis.address')} description={t('apis.for_developers')} placeholder="https://api.example.com/orders" {...form.text('address')} />
                <TextInput label={t('cluster.version')} {...form.text('version')} />
              </SimpleGrid>
              <Textarea label={t('common.description')} description={t('apis.for_developers')} autosize maxRows={8} {...form.text('description')} />
              <Switch label={t('common.enabled')} description={t('apis.enabled_help')} {...form.flag('enabled')} />
            </Stack>
          </Section>
          <Section title={t('apis.resources')} intro={t('apis.resources_help')}>
            <Stack>
              {(search || rows.length > mostShown) && <TextInput type="search" label={t('apis.find')} description={t('apis.shown', { shown: shown.length, count: rows.length })} value={search} onChange={(e) => setSearch(e.currentTarget.value)} />}
              {shown.map(({ r, i }) => (
                <Group key={i} onFocus={() => setEdited(i)} align="flex-end" wrap="wrap">
                  <NativeSelect label={t('apis.method')} data={[...new Set(['*', ...methods, r.method])]} value={r.method} onChange={(e) => resource(i, { method: e.currentTarget.value })} />
                  <TextInput label={t('apis.path')} placeholder="/{id}" required autoFocus={i === added && i > 0} value={r.path} onChange={(e) => resource(i, { path: e.currentTarget.value })} style={{ flex: 1, minWidth: 160 }} />
                  <TextInput label={t('apis.scopes')} placeholder="orders:read" autoFocus={i === added && i === 0} disabled={r.public || r.closed} value={r.public || r.closed ? '' : r.scopes} onChange={(e) => resource(i, { scopes: e.currentTarget.value })} style={{ flex: 1, minWidth: 160 }} />
                  <Checkbox label={t('apis.public')} checked={r.public} onChange={(e) => resource(i, { public: e.currentTarget.checked, closed: false })} pb={8} />
                  <Checkbox label={t('apis.closed')} checked={r.closed} onChange={(e) => resource(i, { closed: e.currentTarget.checked, public: false })} pb={8} />
                  <Checkbox label={t('apis.users_only')} disabled={r.public || r.closed} checked={r.users_only && !r.public && !r.closed} onChange={(e) => resource(i, { users_only: e.currentTarget.checked })} pb={8} />
                  <CloseButton size="lg" aria-label={`${t('common.delete')}: ${r.method} ${r.path}`} onClick={() => form.set('resources', v.resources.filter((_, at) => at !== i))} />
                </Group>
              ))}
              <MissingNames of="scopes" names={scopes} replace={replaceScope} />
              {form.errorOf('resources') && <Text c="red" size="sm" role="alert">{form.errorOf('resources')}</Text>}
              <Group><Button variant="default" onClick={add}>{t('apis.add')}</Button></Group>
            </Stack>
          </Section>
          <AccessFields form={form} />
          <Section title={t('apis.accepts')} intro={t('apis.accepts_help')}>
            <Stack>
              <Checkbox label={t('apis.all')} {...form.flag('all')} />
              {!v.all && <NamesInput of="key-managers" label={t('managers.title')} {...form.pick('key_managers')} />}
              <TagsInput label={t('apis.audience')} description={t('apis.audience_help')} {...form.pick('audience')} />
              <TypSelect value={v.access_token_typ} onChange={(typ) => form.set('access_token_typ', typ)} error={form.errorOf('access_token_typ')} />
            </Stack>
          </Section>
          <Section title={t('api_keys.title')}>
            <Stack>
              <Switch label={t('api_keys.accept')} description={t('api_keys.accept_help')} {...form.flag('api_keys')} />
              {v.api_keys && <TextInput label={t('api_keys.header')} description={t('api_keys.header_help')} {...form.text('api_key_header')} />}
            </Stack>
          </Section>
          <BackendFields claims={form.pick('claim_headers')} jwt={form.flag('backend_jwt')} header={form.text('token_header')} websocket={form.flag('websocket_token')} />
          {isOwner && <Submit error={form.rest} busy={save.isPending} />}
        </OwnerOnly>
      </form>
      {exists && isOwner && <DeleteAPI name={now.name} />}
      {losses.dialog}
    </Page>
  )
}
