import { Alert, Badge, Group, NativeSelect, Stack, Switch, TagsInput, Text, TextInput } from '@mantine/core'
import { useState } from 'react'
import { Link, useLocation } from 'wouter'
import { call, versionOf } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Danger, Dialog, Once } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { useEdit, useForm } from '../parts/form'
import { Listing } from '../parts/listing'
import { idOf } from '../parts/mapping'
import { WriteButton } from '../parts/offer'
import { Page, Section, State, To, type Back } from '../parts/parts'
import { Delete, isLoaded, RecordPage, settingsTab, Toggle, Unloaded } from '../parts/record'
import { Routes } from '../parts/routes'
import { TLSFields, tlsOf, tlsValues } from '../parts/server-tls'
import { Form, Submit } from '../parts/submit'
import { localTime, secondsOf } from '../parts/time'
import { count, duration, moment, span, useText, type Text as Texts } from '../text/text'

const lists = ['webhooks'] as const
const back: Back = { to: '/webhooks', label: 'hooks.title' }
const refresh = 5000 // as often as the leader stores the status
type Webhook = components['schemas']['Webhook']

const suggestions = [
  'subscription.*',
  'subscription.request',
  'application.*',
  'application_key.*',
  'api_key.*',
  'api.*',
  'client.*',
  'user.*',
  'login.refuse',
  '*.delete',
  '!login.*',
]

const pageOf = (name: string) => `/webhooks/receivers/${idOf(name)}`

const lagOf = (t: Texts, { status: s }: Webhook) =>
  s.pending || s.more_pending
    ? t('hooks.behind', { lag: span(t, Math.max(s.lag, 1) * 1000), n: count(t, s.pending) + (s.more_pending ? '+' : '') })
    : t('hooks.up_to_date')

const Webhooks = () => <Routes of={{ '/webhooks/new': New, '/webhooks/receivers/:id': One }} list={All} />
export default Webhooks

const Health = ({ of }: { of: Webhook }) => {
  const t = useText()
  return of.status.failing_since ? <Badge color="red">{t('hooks.failing')}</Badge> : <State on={of.enabled} />
}

const All = () => {
  const t = useText()
  return (
    <Page
      title={t('hooks.title')}
      intro={t('hooks.intro')}
      actions={
        <WriteButton component={Link} href="/webhooks/new">
          {t('hooks.new')}
        </WriteButton>
      }
    >
      <Listing
        of={lists}
        ask={(page, signal) => call('get', '/admin/v1/webhooks', { query: page, signal })}
        refresh={refresh}
        search={t('common.search_names')}
        rowKey={(w) => w.name}
        empty={t('hooks.empty')}
        columns={[
          {
            head: t('common.name'),
            cell: (w) => <To page={pageOf(w.name)}>{w.name}</To>,
          },
          { head: t('hooks.url'), cell: (w) => w.url },
          { head: t('hooks.events'), cell: (w) => w.events?.join(', ') || t('hooks.all_events') },
          { head: t('hooks.lag'), cell: (w) => lagOf(t, w) },
          { head: t('common.status'), cell: (w) => <Health of={w} /> },
        ]}
      />
    </Page>
  )
}

const New = () => {
  const t = useText()
  return (
    <Page title={t('hooks.new')} intro={t('hooks.intro')} back={back}>
      <Edit />
    </Page>
  )
}

const One = ({ id }: { id: string }) => {
  const t = useText()
  const path = { id }
  const hook = useGet([...lists, id], '/admin/v1/webhooks/{id}', { path }, { refetchInterval: refresh })
  if (!isLoaded(hook)) return <Unloaded query={hook} title={id} back={back} />
  const w = hook.data
  const s = w.status
  return (
    <RecordPage
      title={w.name}
      intro={w.description}
      back={back}
      state={<Health of={w} />}
      actions={
        <>
          <Toggle
            enabled={w.enabled}
            title={w.name}
            text={t('hooks.disable_help')}
            changes={lists}
            set={(enabled) => call('patch', '/admin/v1/webhooks/{id}', { path, body: { enabled } })}
          />
          <Delete
            back={back}
            title={w.name}
            text={t('hooks.delete_help')}
            changes={lists}
            act={() => call('delete', '/admin/v1/webhooks/{id}', { path, match: versionOf(w) })}
          />
        </>
      }
      facts={[
        [t('hooks.url'), w.url],
        [t('hooks.events'), w.events?.join(', ') || t('hooks.all_events')],
        [t('hooks.lag'), lagOf(t, w)],
        [t('hooks.delivered'), s.delivered_at ? moment(t, s.delivered_at) : t('common.never')],
        [t('hooks.last_error'), s.last_error && `${moment(t, s.failed_at)}: ${s.last_error}`],
        [t('hooks.missed'), s.missed ? count(t, s.missed) : undefined],
      ]}
      tabs={[settingsTab(<Edit now={w} />)]}
    >
      <Delivery of={w} />
      <Secret of={w} />
    </RecordPage>
  )
}

const Delivery = ({ of: { name, status } }: { of: Webhook }) => {
  const t = useText()
  const path = { id: idOf(name) }
  const [replaying, setReplaying] = useState(false)
  const seq = status.next_seq ?? 0 // present while delivery fails
  const replay = (from_seq: number) => call('post', '/admin/v1/webhooks/{id}/replay', { path, body: { from_seq } })
  const retry = useAct(() => replay(seq), lists, undefined, 'notice.done')
  const test = useAct(() => call('post', '/admin/v1/webhooks/{id}/test', { path }), [])
  return (
    <Section title={t('hooks.delivery')} intro={t('hooks.delivery_help')}>
      <Stack>
        {status.failing_since && (
          <Text size="sm">
            {t('hooks.failing_help', { since: moment(t, status.failing_since), seq, next: moment(t, status.retry_at) })}
          </Text>
        )}
        <Group>
          <WriteButton variant="light" {...test.button()}>
            {t('hooks.test')}
          </WriteButton>
          <WriteButton variant="default" onClick={() => setReplaying(true)}>
            {t('hooks.replay')}
          </WriteButton>
          {status.failing_since && (
            <>
              <WriteButton variant="default" {...retry.button()}>
                {t('hooks.retry')}
              </WriteButton>
              <Danger
                label={t('hooks.skip')}
                title={name}
                text={t('hooks.skip_help', { seq })}
                act={() => replay(seq + 1)}
                changes={lists}
              />
            </>
          )}
        </Group>
        {test.data && (
          <Alert color={test.data.delivered ? 'green' : 'red'} role="status">
            {test.data.delivered ? t('hooks.test_passed') : t('hooks.test_failed', { error: test.data.error ?? '' })}
          </Alert>
        )}
        <Failure error={test.error ?? retry.error} />
      </Stack>
      <Dialog title={t('hooks.replay')} opened={replaying} onClose={() => setReplaying(false)}>
        <Replay name={name} done={() => setReplaying(false)} />
      </Dialog>
    </Section>
  )
}

const Replay = ({ name, done }: { name: string; done: () => void }) => {
  const t = useText()
  const form = useForm({ since: localTime(Date.now() / 1000 - 3600) })
  const replay = useAct(
    () => call('post', '/admin/v1/webhooks/{id}/replay', { path: { id: idOf(name) }, body: { since: secondsOf(form.values.since) } }),
    lists,
    done,
    'notice.done',
  )
  return (
    <Form of={form} act={replay}>
      <TextInput
        label={t('hooks.since')}
        description={t('hooks.since_help')}
        type="datetime-local"
        required
        data-autofocus
        {...form.text('since')}
      />
      <Submit label={t('hooks.replay')} />
    </Form>
  )
}

const Secret = ({ of: { name, status } }: { of: Webhook }) => {
  const t = useText()
  const [rotating, setRotating] = useState(false)
  const [keep, setKeep] = useState('86400')
  const [secret, setSecret] = useState<string>()
  const rotate = useAct(
    () => call('post', '/admin/v1/webhooks/{id}/secret', { path: { id: idOf(name) }, body: { keep: Number(keep) } }),
    lists,
    (made) => {
      setRotating(false)
      setSecret(made.secret)
    },
  )
  const overlaps = [
    ...[604_800, 86_400, 3600].map((seconds) => ({ value: String(seconds), label: duration(t, seconds) })),
    { value: '0', label: t('secret.keep_none') },
  ]
  return (
    <Section title={t('hooks.secret')} intro={t('hooks.secret_help')}>
      <Stack>
        {status.previous_secret_expires_at && (
          <Text size="sm">{t('hooks.previous_until', { when: moment(t, status.previous_secret_expires_at) })}</Text>
        )}
        <Group>
          <WriteButton variant="light" onClick={() => setRotating(true)}>
            {t('clients.rotate')}
          </WriteButton>
        </Group>
      </Stack>
      <Dialog title={t('clients.rotate')} opened={rotating} onClose={() => setRotating(false)}>
        <Form act={rotate}>
          <NativeSelect
            label={t('secret.keep')}
            data={overlaps}
            value={keep}
            onChange={(e) => setKeep(e.currentTarget.value)}
            data-autofocus
          />
          <Submit />
        </Form>
      </Dialog>
      {secret && (
        <Once title={t('hooks.secret')} values={[{ label: t('hooks.secret'), value: secret }]} onClose={() => setSecret(undefined)} />
      )}
    </Section>
  )
}

const Edit = ({ now }: { now?: Webhook }) => {
  const t = useText()
  const [, go] = useLocation()
  const [created, setCreated] = useState<Webhook>()
  const form = useEdit(now, (now) => ({
    name: now?.name ?? '',
    description: now?.description ?? '',
    enabled: now?.enabled ?? true,
    url: now?.url ?? '',
    events: now?.events ?? [],
    ...tlsValues(now ?? {}),
  }))
  const v = form.values
  const bodyOf = (x: typeof v) => ({ ...x, ...tlsOf(x) })
  const save = useAct(
    () =>
      now
        ? call('patch', '/admin/v1/webhooks/{id}', { path: { id: idOf(v.name) }, ...form.edit(bodyOf) })
        : call('post', '/admin/v1/webhooks', { body: bodyOf(v) }),
    lists,
    (w) => now || setCreated(w),
  )
  return (
    <>
      <Form of={form} act={save}>
        <Section title={t('hooks.receiver')}>
          <Stack>
            <TextInput label={t('common.name')} required disabled={!!now} {...form.text('name')} />
            <TextInput label={t('common.description')} {...form.text('description')} />
            <TextInput
              type="url"
              label={t('hooks.url')}
              description={t('hooks.url_help')}
              placeholder="https://crm.example/keyraft"
              required
              {...form.text('url')}
            />
            <TagsInput
              label={t('hooks.events')}
              description={t('hooks.events_help')}
              data={suggestions}
              splitChars={[' ', ',']}
              {...form.pick('events')}
            />
            {!now && <Switch label={t('common.enabled')} {...form.flag('enabled')} />}
          </Stack>
        </Section>
        <Section title={t('hooks.tls')}>
          <Stack>
            <TLSFields text={form.text} now={now} />
          </Stack>
        </Section>
        <Submit />
      </Form>
      {created?.secret && (
        <Once
          title={t('hooks.secret')}
          values={[{ label: t('hooks.secret'), value: created.secret }]}
          onClose={() => go(pageOf(created.name))}
        />
      )}
    </>
  )
}
