import { Anchor, Button, Checkbox, Group, NativeSelect, Stack, Switch, TextInput } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Link, Route, Switch as Routes, useLocation } from 'wouter'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { useForm } from '../parts/form'
import { idOf } from '../parts/mapping'
import { Copyable, Danger, Failure, Listing, Loading, Once, Page, Section, State, Submit, useAct } from '../parts/parts'
import { useText } from '../text/text'

const lists = ['scim-sources'] as const
type Source = components['schemas']['SCIMSource']

const pageOf = (name: string) => `/scim/sources/${idOf(name)}`

const Scim = () => (
  <Routes>
    <Route path="/scim/new"><Edit /></Route>
    <Route path="/scim/sources/:id">{({ id }) => <One id={decodeURIComponent(id)} />}</Route>
    <Route><All /></Route>
  </Routes>
)
export default Scim

const All = () => {
  const t = useText()
  return (
    <Page title={t('scim.title')} intro={t('scim.intro')} actions={<Button component={Link} href="/scim/new">{t('scim.new')}</Button>}>
      <Listing of={lists} ask={(page, signal) => call('get', '/admin/v1/scim-sources', { query: page, signal })} search={t('common.search_names')} rowKey={(r) => r.name} empty={t('scim.empty')} columns={[
        { head: t('common.name'), cell: (r) => <Anchor component={Link} href={pageOf(r.name)}>{r.name}</Anchor> },
        { head: t('scim.provider'), cell: (r) => r.identity_provider },
        { head: t('common.status'), cell: (r) => <State on={r.enabled} /> },
      ]} />
    </Page>
  )
}

const One = ({ id }: { id: string }) => {
  const source = useQuery({ queryKey: [...lists, id], queryFn: ({ signal }) => call('get', '/admin/v1/scim-sources/{id}', { path: { id }, signal }) })
  if (source.isPending) return <Loading />
  if (source.isError) return <Page title={id}><Failure error={source.error} /></Page>
  // A first token must not reset the page, which is showing it.
  return <Edit now={source.data} key={JSON.stringify({ ...source.data, has_token: undefined })} />
}

const Connection = ({ source }: { source: Source }) => {
  const t = useText()
  const [token, setToken] = useState<string>()
  const create = async () => setToken((await call('post', '/admin/v1/scim-sources/{id}/token', { path: { id: idOf(source.name) } })).token)
  const first = useAct(create, lists)
  const action = source.has_token
    ? <Danger label={t('scim.token_replace')} title={source.name} text={t('scim.token_replace_help')} act={create} changes={lists} />
    : <Button loading={first.isPending} onClick={() => first.mutate()}>{t('scim.token_make')}</Button>
  return (
    <Section title={t('scim.connection')} actions={action}>
      <Copyable label={t('scim.url')} value={source.url} />
      <Failure error={first.error} />
      {token && <Once title={t('scim.connection')} values={[{ label: t('scim.url'), value: source.url }, { label: t('scim.token'), value: token }]} onClose={() => setToken(undefined)} />}
    </Section>
  )
}

const Edit = ({ now }: { now?: Source }) => {
  const t = useText()
  const [, go] = useLocation()
  const providers = useQuery({ queryKey: ['providers', 'names', 'all'], queryFn: ({ signal }) => call('get', '/admin/v1/identity-providers', { query: { limit: 500 }, signal }) })
  const form = useForm({
    name: now?.name ?? '', description: now?.description ?? '', enabled: now?.enabled ?? true, identity_provider: now?.identity_provider ?? '',
    link_username: now?.link_username ?? false, adopt_existing: now?.adopt_existing ?? false, trust_email: now?.trust_email ?? false,
  })
  const body = form.values
  const path = { id: idOf(body.name) }
  const names = new Set(['', ...(providers.data?.items.map((p) => p.name) ?? []), body.identity_provider])
  const save = useAct(() => (now ? call('patch', '/admin/v1/scim-sources/{id}', { path, body }) : call('post', '/admin/v1/scim-sources', { body })), lists, () => go(pageOf(body.name)))
  return (
    <Page title={now?.name ?? t('scim.new')} intro={t('scim.intro')} actions={<Button component={Link} href="/scim" variant="default">{t('common.back')}</Button>}>
      {now && <Connection source={now} />}
      <form onSubmit={(e) => { e.preventDefault(); save.mutate(undefined, { onError: form.setProblem }) }}>
        <Stack>
          <Section title={t('scim.source')}>
            <Stack>
              <TextInput label={t('common.name')} required disabled={!!now} {...form.text('name')} />
              <TextInput label={t('common.description')} {...form.text('description')} />
              <NativeSelect label={t('scim.provider')} description={t('scim.provider_help')} data={[...names].map((value) => ({ value, label: value || t('scim.no_provider') }))} {...form.text('identity_provider')} />
              <Checkbox label={t('scim.link')} description={t('scim.link_help')} disabled={!body.identity_provider} {...form.flag('link_username')} />
              <Checkbox label={t('scim.adopt')} {...form.flag('adopt_existing')} />
              <Checkbox label={t('scim.trust')} {...form.flag('trust_email')} />
              <Switch label={t('common.enabled')} {...form.flag('enabled')} />
            </Stack>
          </Section>
          <Submit error={form.rest} busy={save.isPending} />
        </Stack>
      </form>
      {now && <Group><Danger label={t('common.delete')} title={now.name} text={t('scim.delete_help')} act={() => call('delete', '/admin/v1/scim-sources/{id}', { path })} changes={lists} done={() => go('/scim')} /></Group>}
    </Page>
  )
}
