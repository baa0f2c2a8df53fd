import { Checkbox, NativeSelect, Stack, TextInput } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { useSearch } from 'wouter'
import { call, collect, root } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Danger, Dialog, Once } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { useForm } from '../parts/form'
import { Listing, Rows, type Column } from '../parts/listing'
import { NextStep } from '../parts/next-step'
import { NoneYet, WriteButton } from '../parts/offer'
import { Copyable, Empty, Page, Section, Small, State, type Back } from '../parts/parts'
import { ListPicker } from '../parts/picker'
import { Delete, RecordPage, Ref, refs, Unloaded } from '../parts/record'
import { Routes } from '../parts/routes'
import { quote } from '../parts/snippets'
import { Form, Submit } from '../parts/submit'
import { moment, span, useText } from '../text/text'

const lists = ['gateways'] as const
const back: Back = { to: '/gateways', label: 'gateways.title' }

type Process = components['schemas']['GatewayList']['items'][number]

const Gateways = () => <Routes of={{ '/gateways/:id': One }} list={All} />
export default Gateways

const useProcessColumns = (): Column<Process>[] => {
  const t = useText()
  const writeOff = (g: Process) =>
    call('delete', '/admin/v1/gateways/{id}/instances/{instance}', { path: { id: g.id, instance: g.instance } })
  return [
    { head: t('common.status'), cell: (g) => <State on={g.live} yes={t('gateways.connected')} no={t('gateways.disconnected')} /> },
    { head: t('gateways.age'), end: true, cell: (g) => (g.head_age_ms >= 0 ? span(t, g.head_age_ms) : '–') },
    {
      head: t('gateways.seen'),
      end: true,
      cell: (g) => (g.last_seen_ms >= 0 ? t('common.ago', { time: span(t, g.last_seen_ms) }) : g.instance ? '–' : t('common.never')),
    },
    { head: t('gateways.mode'), cell: (g) => (g.fail_mode ? t(`gateways.mode.${g.fail_mode}`) : '') },
    {
      cell: (g) =>
        g.instance &&
        !g.live && (
          <Danger
            subtle
            label={t('gateways.write_off')}
            title={g.instance}
            text={t('gateways.write_off_help')}
            act={() => writeOff(g)}
            changes={lists}
          />
        ),
    },
  ]
}

const One = ({ id }: { id: string }) => {
  const t = useText()
  const path = { id }
  const columns = useProcessColumns()
  const gateway = useGet(['gateways', 'one', id], '/admin/v1/gateways/{id}', { path })
  const g = gateway.data
  const processes = useQuery({
    queryKey: ['gateways', 'processes', id],
    enabled: Boolean(g),
    refetchInterval: 3000,
    queryFn: ({ signal }) => collect((cursor) => call('get', '/admin/v1/gateways', { query: { search: g!.id, cursor }, signal })),
  })
  if (!g || gateway.isError) return <Unloaded query={gateway} title={id} back={back} />
  const seen = processes.data?.filter((p) => p.id === g.id && p.instance)
  return (
    <RecordPage
      title={g.name}
      back={back}
      state={seen && <State on={seen.some((p) => p.live)} yes={t('gateways.connected')} no={t('gateways.disconnected')} />}
      actions={
        <Delete
          back={back}
          title={g.name}
          text={t('gateways.delete_help')}
          changes={lists}
          act={() => call('delete', '/admin/v1/gateways/{id}', { path })}
        />
      }
      facts={[
        [t('tenants.id'), g.id],
        [t('tenants.title'), refs('tenants', g.tenants) ?? t('managers.all_grants')],
        [t('gateways.certificate'), g.certificate_name],
        [t('gateways.revocations_only'), g.revocations_only && t('common.yes')],
        [t('common.created'), moment(t, g.created_at)],
      ]}
    >
      <Section title={t('gateways.processes')}>
        <Failure error={processes.error} />
        {seen?.length === 0 && <Empty>{t('gateways.no_process')}</Empty>}
        {seen && seen.length > 0 && (
          <Rows rows={seen} rowKey={(p) => p.instance} columns={[{ head: t('common.name'), cell: (p) => p.instance }, ...columns]} />
        )}
      </Section>
    </RecordPage>
  )
}

/** All lists and registers gateways. ?new opens the registration. */
const All = () => {
  const t = useText()
  const columns = useProcessColumns()
  const [making, setMaking] = useState(new URLSearchParams(useSearch()).has('new'))
  const form = useForm({ name: '', certificate_name: '', tenants: [] as string[], revocations_only: false })
  const v = form.values
  const body = { ...v, certificate_name: v.certificate_name || undefined, revocations_only: v.revocations_only || undefined }
  const create = useAct(
    () => call('post', '/admin/v1/gateways', { body }),
    lists,
    () => setMaking(false),
  )
  return (
    <Page
      title={t('gateways.title')}
      intro={t('gateways.intro')}
      actions={<WriteButton onClick={() => setMaking(true)}>{t('gateways.new')}</WriteButton>}
    >
      <Listing
        of={['gateways']}
        refresh={3000}
        ask={(page, signal) => call('get', '/admin/v1/gateways', { query: page, signal })}
        rowKey={(g) => `${g.id} ${g.instance}`}
        search={t('common.search_names')}
        empty={<NoneYet text="gateways.empty" next="gateways.empty_next" />}
        columns={[
          {
            head: t('common.name'),
            cell: (g) => (
              <>
                {g.deleted ? g.name || g.id : <Ref of="gateways" value={g.id} name={g.name} />}
                {g.instance !== g.name && <Small>{g.instance}</Small>}
                {g.revocations_only && <Small>{t('gateways.revocations_only')}</Small>}
              </>
            ),
          },
          ...columns,
        ]}
      />
      <Try />
      <Dialog opened={making} title={t('gateways.new')} onClose={() => setMaking(false)}>
        <Form of={form} act={create}>
          <TextInput label={t('common.name')} required data-autofocus {...form.text('name')} />
          <TextInput label={t('gateways.certificate')} description={t('gateways.certificate_help')} {...form.text('certificate_name')} />
          <ListPicker
            of="tenants"
            label={t('tenants.title')}
            placeholder={v.tenants.length ? '' : t('managers.all_grants')}
            {...form.pick('tenants')}
          />
          <Checkbox
            label={t('gateways.revocations_only')}
            description={t('gateways.revocations_only_help')}
            {...form.flag('revocations_only')}
          />
          <Submit label={t('common.create')} />
        </Form>
      </Dialog>
      {create.data && <Registered made={create.data} forLibrary={v.revocations_only} onClose={() => create.reset()} />}
    </Page>
  )
}

type API = components['schemas']['API']

const useAPIs = () => useGet(['apis', 'first', 'page'], '/admin/v1/apis').data?.items
const canTry = (api: API) => api.enabled && api.kind !== 'mcp'

/** requestFor returns a command that asks a gateway about $TOKEN, for the API's first operation that needs a token. */
const requestFor = (api: API) => {
  const operation = api.operations?.find((r) => !r.public && !r.closed)
  const path =
    (api.context ?? '').replaceAll('{version}', api.version ?? '').replace(/\/$/, '') +
    (operation?.path ?? '/').replace(/\{[^}]*\}|\*/g, '1')
  return [
    `curl -sSi ${quote(`http://127.0.0.1:9768/validate?api=${encodeURIComponent(api.name)}`)}`,
    '-H "Authorization: Bearer ${TOKEN:?}"',
    `-H ${quote(`X-Forwarded-Method: ${operation?.method || 'GET'}`)} -H ${quote(`X-Forwarded-Uri: ${path}`)}`,
  ].join(' \\\n  ')
}

type RegisteredProps = { made: components['schemas']['GatewayCredential']; forLibrary: boolean; onClose: () => void }

/** Registered shows a new gateway's secrets, and the commands that start it and try it. */
const Registered = ({ made, forLibrary, onClose }: RegisteredProps) => {
  const t = useText()
  const api = useAPIs()?.find(canTry)
  const nodes = location.origin + root
  const secrets = [
    { label: t('gateways.credential'), value: made.credential ?? '' },
    { label: t('gateways.gossip'), value: made.gossip_key ?? '' },
  ]
  const shown = { title: made.name, values: secrets.filter(({ value }) => value), onClose }
  if (forLibrary)
    return (
      <Once {...shown}>
        <Copyable label={t('gateways.node')} value={nodes} />
      </Once>
    )
  const start = `keyraft gateway --nodes ${quote(nodes)}`
  const command = made.credential
    ? `(umask 077; echo ${quote(made.credential)} > gateway.credential)\n${start} --credential-file gateway.credential`
    : `${start} --client-cert-file cert.pem --client-key-file key.pem`
  return (
    <Once {...shown} next={api && { label: t('overview.step.revoke'), to: '/revoke' }}>
      <Copyable label={t(made.credential ? 'gateways.command' : 'gateways.certified')} value={command} />
      {api && <Copyable label={t('gateways.first_request')} value={requestFor(api)} />}
    </Once>
  )
}

const Try = () => {
  const t = useText()
  const [name, setName] = useState<string>()
  const apis = useAPIs()
  if (!apis) return null
  if (!apis.length) return <NextStep text={t('next.api')} label={t('overview.step.api')} to="/apis/new" />
  const usable = apis.filter(canTry)
  const api = usable.find((a) => a.name === name) ?? usable.at(0)
  if (!api) return null
  return (
    <Section title={t('gateways.try')} intro={t('gateways.try_help')}>
      <Stack>
        {usable.length > 1 && (
          <NativeSelect
            label={t('explain.api')}
            maw={420}
            data={usable.map((a) => a.name)}
            value={api.name}
            onChange={(e) => setName(e.currentTarget.value)}
          />
        )}
        <Copyable label={t('gateways.request')} value={requestFor(api)} />
        <NextStep text={t('next.revoke')} label={t('overview.step.revoke')} to="/revoke" />
      </Stack>
    </Section>
  )
}
