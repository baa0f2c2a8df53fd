import { Alert, Anchor, Button, ColorInput, Progress, SimpleGrid, Text, Textarea, TextInput } from '@mantine/core'
import { useMutation, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { useLocation } from 'wouter'
import { call, Problem, root, versionOf } from '../api/client'
import type { components } from '../api/schema'
import { useAct, type Sure } from '../parts/act'
import { AdminTokens } from '../parts/admin-tokens'
import { Danger, Dialog } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { useEdit, useForm } from '../parts/form'
import { Listing } from '../parts/listing'
import { WriteButton } from '../parts/offer'
import { lines } from '../parts/parse'
import { Loading, Page, Section, State, To, type Back } from '../parts/parts'
import { Receipt } from '../parts/receipt'
import { isLoaded, RecordPage, settingsTab } from '../parts/record'
import { Routes } from '../parts/routes'
import { Form, Submit } from '../parts/submit'
import type { Key } from '../text/en'
import { count, moment, useText, type Text as Texts } from '../text/text'

const lists = ['tenants'] as const
const back: Back = { to: '/tenants', label: 'tenants.title' }
type Tenant = components['schemas']['Tenant']

const kinds: Record<string, Key> = {
  clients: 'clients.title',
  users: 'users.title',
  scopes: 'clients.scope',
  roles: 'access.roles',
  groups: 'access.groups',
  trusted_issuers: 'issuers.title',
  key_managers: 'managers.title',
  apis: 'apis.title',
  applications: 'apps.title',
  user_stores: 'stores.title',
}
/** held summarises how many records of each kind a tenant has. */
const held = (t: Texts, counts: Record<string, number>) =>
  Object.entries(counts)
    .filter(([, n]) => n > 0)
    .map(([kind, n]) => `${kinds[kind] ? t(kinds[kind]) : kind}: ${count(t, n)}`)
    .join(', ')

const portalOf = (id: string) => `${root}${id === 'default' ? '' : `/t/${id}`}/portal`

const Tenants = () => <Routes of={{ '/tenants/:id': One }} list={All} />
export default Tenants

const All = () => {
  const t = useText()
  const [making, setMaking] = useState(false)
  return (
    <Page
      title={t('tenants.title')}
      intro={t('tenants.intro')}
      actions={<WriteButton onClick={() => setMaking(true)}>{t('tenants.new')}</WriteButton>}
    >
      <Listing
        of={lists}
        ask={(page, signal) => call('get', '/admin/v1/tenants', { query: page, signal })}
        search={t('common.search_names')}
        rowKey={(x) => x.id}
        empty=""
        columns={[
          {
            head: t('common.name'),
            cell: (x) => <To page={`/tenants/${x.id}`}>{x.display_name || x.id}</To>,
          },
          { head: t('tenants.issuer'), cell: (x) => x.issuer },
          { head: t('common.created'), cell: (x) => moment(t, x.created_at) },
          { head: t('common.status'), cell: (x) => <State on={x.state === 'active'} no={t(`tenants.state.${x.state}`)} /> },
          { cell: (x) => <Anchor href={portalOf(x.id)}>{t('tenants.open')}</Anchor> },
        ]}
      />
      {making && <New onClose={() => setMaking(false)} />}
    </Page>
  )
}

const New = ({ onClose }: { onClose: () => void }) => {
  const t = useText()
  const [, go] = useLocation()
  const form = useForm({ id: '', display_name: '' })
  const create = useAct(
    () => call('post', '/admin/v1/tenants', { body: { id: form.values.id, display_name: form.values.display_name || undefined } }),
    lists,
    (x) => go(`/tenants/${x.id}`),
  )
  return (
    <Dialog opened title={t('tenants.new')} onClose={onClose}>
      <Form of={form} act={create}>
        <TextInput label={t('tenants.id')} description={t('tenants.id_help')} required data-autofocus {...form.text('id')} />
        <TextInput label={t('access.display')} {...form.text('display_name')} />
        <Submit label={t('common.create')} />
      </Form>
    </Dialog>
  )
}

const One = ({ id }: { id: string }) => {
  const t = useText()
  const tenant = useQuery({
    queryKey: ['tenants', id],
    queryFn: ({ signal }) => call('get', '/admin/v1/tenants/{id}', { path: { id }, signal }),
    retry: false,
    refetchInterval: (q) => (q.state.data?.state === 'deleting' && !q.state.error ? 1000 : false),
  })
  const resume = useAct(() => call('post', '/admin/v1/tenants/{id}/resume', { path: { id } }), lists)
  const remove = useMutation({
    mutationFn: (query: Sure) =>
      call('delete', '/admin/v1/tenants/{id}', { path: { id }, query: { ...query, wait: 'gateways' }, match: versionOf(tenant.data) }),
  })
  const receipt = remove.data && <Receipt of={remove.data} waiting={false} />
  const holds = remove.error instanceof Problem && (remove.error.members.holds as Record<string, number> | undefined)
  if (tenant.isPending) return <Loading />
  if (!isLoaded(tenant))
    return (
      <Page title={id} back={back}>
        {tenant.data ? <Alert>{t('tenants.gone')}</Alert> : <Failure error={tenant.error} />}
        {receipt}
      </Page>
    )
  const x = tenant.data
  if (x.deletion)
    return (
      <Page title={x.display_name} intro={t('tenants.state.deleting')} back={back}>
        <Deleting now={x} />
        {receipt}
      </Page>
    )
  const active = x.state === 'active'
  const suspension = active ? (
    <Danger
      plain
      label={t('tenants.suspend')}
      title={x.display_name}
      text={t('tenants.suspend_help')}
      changes={lists}
      act={(query) => call('post', '/admin/v1/tenants/{id}/suspend', { path: { id }, query })}
    />
  ) : (
    <WriteButton {...resume.button()}>{t('tenants.resume')}</WriteButton>
  )
  return (
    <RecordPage
      title={x.display_name}
      back={back}
      state={<State on={active} yes={t('tenants.state.active')} no={t('tenants.state.suspended')} />}
      actions={
        <>
          {active && (
            <Button component="a" href={`${portalOf(id)}/revoke?all`} variant="default">
              {t('revoke.these')}
            </Button>
          )}
          {id !== 'default' && (
            <>
              {suspension}
              <Danger
                label={t('common.delete')}
                title={x.display_name}
                word={id}
                force={t('tenants.delete_all')}
                act={remove.mutateAsync}
                changes={lists}
                text={
                  <>
                    {t('tenants.delete_help')}
                    {holds && <b style={{ display: 'block' }}>{held(t, holds)}</b>}
                  </>
                }
              />
            </>
          )}
        </>
      }
      notices={<Failure error={resume.error} />}
      facts={[
        [t('tenants.id'), x.id],
        [t('tenants.issuer'), x.issuer],
        [t('tenants.hosts'), x.hosts.join(', ')],
        [t('common.created'), moment(t, x.created_at)],
        [
          t('tenants.portal'),
          <Anchor href={portalOf(id)} inherit>
            {t('tenants.open')}
          </Anchor>,
        ],
      ]}
      tabs={[settingsTab(<Looks now={x} />)]}
    >
      <AdminTokens tenant={id} />
    </RecordPage>
  )
}

/** Deleting shows the progress of a tenant's deletion, which continues if the user leaves the page. */
const Deleting = ({ now }: { now: Tenant }) => {
  const t = useText()
  const removed = now.deletion?.removed ?? 0
  const left = Object.values(now.deletion?.remaining ?? {}).reduce((a, b) => a + b, 0)
  return (
    <Section title={t('tenants.deleting', { removed: String(removed) })}>
      <Progress value={(100 * removed) / Math.max(1, removed + left)} aria-label={t('tenants.state.deleting')} />
      <Text size="sm" mt="sm">
        {held(t, now.deletion?.remaining ?? {})}
      </Text>
    </Section>
  )
}

const Looks = ({ now }: { now: Tenant }) => {
  const t = useText()
  const form = useEdit(now, (now) => ({
    display_name: now.display_name,
    hosts: now.hosts.join('\n'),
    logo_uri: now.branding?.logo_uri ?? '',
    accent: now.branding?.accent ?? '',
    background: now.branding?.background ?? '',
  }))
  const save = useAct(
    () =>
      call('patch', '/admin/v1/tenants/{id}', {
        path: { id: now.id },
        ...form.edit((v) => ({
          display_name: v.display_name,
          hosts: lines(v.hosts),
          branding: { logo_uri: v.logo_uri || null, accent: v.accent || null, background: v.background || null },
        })),
      }),
    lists,
  )
  return (
    <Section title={t('tenants.looks')} intro={t('tenants.looks_help')}>
      <Form of={form} act={save}>
        <SimpleGrid cols={{ base: 1, sm: 2 }}>
          <TextInput label={t('access.display')} {...form.text('display_name')} />
          <TextInput label={t('tenants.logo')} type="url" {...form.text('logo_uri')} />
          <ColorInput label={t('tenants.accent')} format="hex" withEyeDropper={false} {...form.pick('accent')} />
          <ColorInput label={t('tenants.background')} format="hex" withEyeDropper={false} {...form.pick('background')} />
        </SimpleGrid>
        {now.id !== 'default' && (
          <Textarea label={t('tenants.hosts')} description={t('tenants.hosts_help')} autosize minRows={1} {...form.text('hosts')} />
        )}
        <Submit />
      </Form>
    </Section>
  )
}
