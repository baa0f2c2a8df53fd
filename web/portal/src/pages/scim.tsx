import { Checkbox, Radio, Stack, Switch, Text, TextInput } from '@mantine/core'
import { useState } from 'react'
import { Link, useLocation } from 'wouter'
import { call, versionOf } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Danger, Once } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { useEdit } from '../parts/form'
import { Listing } from '../parts/listing'
import { idOf } from '../parts/mapping'
import { WriteButton } from '../parts/offer'
import { Copyable, Page, Section, Small, State, To, type Back } from '../parts/parts'
import { Picker } from '../parts/picker'
import { Receipt } from '../parts/receipt'
import { Delete, isLoaded, RecordPage, Ref, settingsTab, Toggle, Unloaded } from '../parts/record'
import { kinds } from '../parts/references'
import { Routes } from '../parts/routes'
import { Form, Submit } from '../parts/submit'
import { moment, useText } from '../text/text'

const lists = ['scim-sources'] as const
const back: Back = { to: '/scim', label: 'scim.title' }
type Source = components['schemas']['SCIMSource']

const pageOf = kinds['scim-sources'].page

const Scim = () => <Routes of={{ '/scim/new': New, '/scim/sources/:id': One }} list={All} />
export default Scim

const All = () => {
  const t = useText()
  return (
    <Page
      title={t('scim.title')}
      intro={t('scim.intro')}
      actions={
        <WriteButton component={Link} href="/scim/new">
          {t('scim.new')}
        </WriteButton>
      }
    >
      <Listing
        of={lists}
        ask={(page, signal) => call('get', '/admin/v1/scim-sources', { query: page, signal })}
        search={t('common.search_names')}
        rowKey={(r) => r.name}
        empty={t('scim.empty')}
        columns={[
          {
            head: t('common.name'),
            cell: (r) => <To page={pageOf(r.name)}>{r.name}</To>,
          },
          { head: t('scim.provider'), cell: (r) => r.identity_provider && <Ref of="providers" value={r.identity_provider} /> },
          { head: t('common.status'), cell: (r) => <State on={r.enabled} /> },
        ]}
      />
    </Page>
  )
}

const New = () => {
  const t = useText()
  return (
    <Page title={t('scim.new')} intro={t('scim.intro')} back={back}>
      <Edit />
    </Page>
  )
}

const One = ({ id }: { id: string }) => {
  const t = useText()
  const path = { id }
  const source = useGet([...lists, id], '/admin/v1/scim-sources/{id}', { path })
  if (!isLoaded(source)) return <Unloaded query={source} title={id} back={back} />
  const s = source.data
  return (
    <RecordPage
      title={s.name}
      intro={s.description}
      back={back}
      state={<State on={s.enabled} />}
      actions={
        <>
          <Toggle
            enabled={s.enabled}
            title={s.name}
            text={t('scim.disable_help')}
            changes={lists}
            set={(enabled) => call('patch', '/admin/v1/scim-sources/{id}', { path, body: { enabled } })}
          />
          <Delete
            back={back}
            title={s.name}
            text={t('scim.delete_help')}
            holders={{ source: s.name }}
            changes={lists}
            act={() => call('delete', '/admin/v1/scim-sources/{id}', { path, match: versionOf(s) })}
          />
        </>
      }
      facts={[
        [t('scim.provider'), s.identity_provider ? <Ref of="providers" value={s.identity_provider} /> : t('scim.no_provider')],
        [t('scim.join'), s.join_by],
        [t('common.created'), moment(t, s.created_at)],
      ]}
      tabs={[settingsTab(<Edit now={s} />)]}
    >
      <Connection source={s} />
      {s.identity_provider && <Unjoined source={s} key={s.name} />}
    </RecordPage>
  )
}

const Connection = ({ source }: { source: Source }) => {
  const t = useText()
  const [token, setToken] = useState<string>()
  const create = async () => setToken((await call('post', '/admin/v1/scim-sources/{id}/token', { path: { id: idOf(source.name) } })).token)
  const first = useAct(create, lists)
  const action = source.has_token ? (
    <Danger label={t('scim.token_replace')} title={source.name} text={t('scim.token_replace_help')} act={create} changes={lists} />
  ) : (
    <WriteButton {...first.button()}>{t('scim.token_make')}</WriteButton>
  )
  return (
    <Section title={t('scim.connection')} actions={action}>
      <Copyable label={t('scim.url')} value={source.url} />
      <Failure error={first.error} />
      {token && (
        <Once
          title={t('scim.connection')}
          values={[
            { label: t('scim.url'), value: source.url },
            { label: t('scim.token'), value: token },
          ]}
          onClose={() => setToken(undefined)}
        />
      )}
    </Section>
  )
}

const Unjoined = ({ source }: { source: Source }) => {
  const t = useText()
  const [done, setDone] = useState<components['schemas']['UnjoinedDisabled']>()
  const path = { id: idOf(source.name) }
  const disable = async () =>
    setDone(await call('post', '/admin/v1/scim-sources/{id}/disable-unjoined', { path, query: { wait: 'gateways' } }))
  const action = (
    <Danger label={t('scim.unjoined_disable')} title={source.name} text={t('scim.unjoined_disable_help')} act={disable} changes={lists} />
  )
  return (
    <>
      <Section title={t('scim.unjoined')} intro={t('scim.unjoined_help')} actions={action}>
        <Stack>
          {source.provisioned_only && (
            <Text size="sm" fw={600}>
              {t('scim.only_on')}
            </Text>
          )}
          <Listing
            of={[...lists, source.name, 'unjoined']}
            ask={(page, signal) => call('get', '/admin/v1/scim-sources/{id}/unjoined', { path, query: page, signal })}
            search={t('common.search_names')}
            rowKey={(r) => r.id}
            sortBy={(r) => r.username}
            empty={t('scim.unjoined_empty')}
            columns={[
              {
                head: t('common.name'),
                cell: (r) => (
                  <>
                    <To page={`/users/${encodeURIComponent(r.id)}`}>{r.username}</To>
                    {r.administrator && <Small>{t('scim.administrator')}</Small>}
                  </>
                ),
              },
              { head: t('scim.email'), cell: (r) => r.email },
              { head: t('scim.subject'), cell: (r) => r.subject },
              { head: t('common.status'), cell: (r) => <State on={r.enabled} /> },
            ]}
          />
        </Stack>
      </Section>
      {done && <Receipt of={done} waiting={false} title={t('scim.unjoined_done', { n: done.disabled })} />}
    </>
  )
}

const Edit = ({ now }: { now?: Source }) => {
  const t = useText()
  const [, go] = useLocation()
  const form = useEdit(now, (now) => ({
    name: now?.name ?? '',
    description: now?.description ?? '',
    enabled: now?.enabled ?? true,
    identity_provider: now?.identity_provider ?? '',
    join_by: now?.join_by ?? 'externalId',
    provisioned_only: now?.provisioned_only ?? false,
    adopt_existing: now?.adopt_existing ?? false,
    trust_email: now?.trust_email ?? false,
  }))
  const body = form.values
  const path = { id: idOf(body.name) }
  const save = useAct(
    () =>
      now
        ? call('patch', '/admin/v1/scim-sources/{id}', { path, ...form.edit((v) => v) })
        : call('post', '/admin/v1/scim-sources', { body }),
    lists,
    () => now || go(pageOf(body.name)),
  )
  return (
    <Form of={form} act={save}>
      <Section title={t('scim.source')}>
        <Stack>
          <TextInput label={t('common.name')} required disabled={!!now} {...form.text('name')} />
          <TextInput label={t('common.description')} {...form.text('description')} />
          <Picker
            of="providers"
            label={t('scim.provider')}
            description={t('scim.provider_help')}
            placeholder={t('scim.no_provider')}
            {...form.pick('identity_provider')}
          />
          <Radio.Group label={t('scim.join')} description={t('scim.join_help')} {...form.pick('join_by')}>
            <Stack gap="xs" my="xs">
              <Radio value="externalId" label="externalId" description={t('scim.join_id')} disabled={!!now} />
              <Radio value="userName" label="userName" description={t('scim.join_name')} disabled={!!now} />
            </Stack>
          </Radio.Group>
          {now?.provisioned_only && <Checkbox label={t('scim.only')} {...form.flag('provisioned_only')} />}
          <Checkbox label={t('scim.adopt')} {...form.flag('adopt_existing')} />
          <Checkbox label={t('scim.trust')} {...form.flag('trust_email')} />
          {!now && <Switch label={t('common.enabled')} {...form.flag('enabled')} />}
        </Stack>
      </Section>
      <Submit />
    </Form>
  )
}
