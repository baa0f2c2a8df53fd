import { Button, Group, NativeSelect, Text, TextInput } from '@mantine/core'
import { useId, useState } from 'react'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { moment, useText } from '../text/text'
import { AccessPreview, tryCall } from './access-changes'
import { useAct } from './act'
import { SubscriptionUsage } from './calls'
import { Danger, Dialog } from './dialog'
import { Failure } from './failure'
import { useEdit, useForm } from './form'
import { fewRows, Listing, Rows, type Asked, type Column } from './listing'
import { builtIn } from './mapping'
import { WriteButton } from './offer'
import { Section } from './parts'
import { Picker } from './picker'
import { PlanSelect } from './plans'
import { ask } from './question'
import { Receipt } from './receipt'
import { Ref } from './record'
import { finder, managerName } from './references'
import { block, nameOf, Requester, Review, shorten, useAPIOf, withReceipt, type Report } from './review'
import { ChooseScopes, scopesOfAPI } from './scope-choice'
import { useOwns, useRights } from './session'
import { Form, Submit } from './submit'
import { isWaiting, subscriptionLists, useStateColumns, type Subscription } from './subscriptions'
import { useWaiting } from './waiting'

type Revocation = components['schemas']['Revocation']
type Decision = components['schemas']['SubscriptionDecision']

/** listDecided returns the next page that has a subscription which waits for nobody. */
const listDecided = async (api: string | undefined, page: Asked, signal: AbortSignal) => {
  for (let cursor = page.cursor; ;) {
    const found = await call('get', '/admin/v1/subscriptions', {
      query: { ...page, cursor, api, limit: api ? fewRows : undefined },
      signal,
    })
    const items = found.items.filter((s) => !isWaiting(s))
    if (items.length || !found.next_cursor) return { ...found, items }
    cursor = found.next_cursor
  }
}

/** Decisions lets the user decide who may call one API, or all of hers. Waiting requests come first. */
export const Decisions = ({ api }: { api?: string }) => {
  const t = useText()
  const waiting = useWaiting(api)
  const [adding, setAdding] = useState(false)
  const [receipt, setReceipt] = useState<Revocation>()
  const ofAPI: Column<Subscription> = { head: t('api_keys.api'), cell: (s) => <Ref of="apis" value={s.api} /> }
  const columns: Column<Subscription>[] = [
    { head: t('subs.subscriber'), cell: (s) => <Subscriber of={s} /> },
    {
      head: t('subs.requester'),
      cell: (s) => (
        <>
          <Requester of={s} />
          {isWaiting(s) && s.message && (
            <Text size="xs" fs="italic" mt={4} maw={260} lineClamp={2}>
              {s.message}
            </Text>
          )}
        </>
      ),
    },
    ...(api ? [] : [ofAPI]),
    ...useStateColumns(),
    {
      head: t('subs.since'),
      cell: (s) => (
        <span className="one-line" title={moment(t, s.updated_at)}>
          {new Date(s.updated_at * 1000).toLocaleDateString(t.language, { dateStyle: 'medium' })}
        </span>
      ),
    },
    {
      head: `!${t('common.actions')}`,
      end: true,
      cell: (s) => (isWaiting(s) ? <Review of={s} report={setReceipt} /> : <Actions of={s} report={setReceipt} />),
    },
  ]
  return (
    <>
      <Failure error={waiting.error} />
      {waiting.data && waiting.data.length > 0 && (
        <Section title={t('subs.waiting')}>
          <Rows rows={waiting.data.toSorted((a, b) => a.updated_at - b.updated_at)} rowKey={(s) => s.id} columns={columns} />
        </Section>
      )}
      <Section
        title={t('subs.decided')}
        actions={
          <WriteButton size="xs" variant="light" onClick={() => setAdding(true)}>
            {t('subs.new')}
          </WriteButton>
        }
      >
        <Listing
          of={['subscriptions', 'decided', api]}
          ask={(page, signal) => listDecided(api, page, signal)}
          search={t('common.search_names')}
          rowKey={(s) => s.id}
          empty={t('subs.empty')}
          columns={columns}
        />
      </Section>
      {receipt && <Receipt of={receipt} waiting={false} />}
      {adding && <New api={api} report={setReceipt} onClose={() => setAdding(false)} />}
    </>
  )
}

/** Subscriber also shows an application's ID, because its developer chooses the name. */
const Subscriber = ({ of: s }: { of: Subscription }) => {
  const t = useText()
  const { admin } = useRights()
  const manager = s.key_manager && managerName(t, s.key_manager)
  const of = s.application ? 'applications' : s.key_manager === builtIn && 'clients'
  const details = s.application ? [s.application, s.shared_by && t('app.tenant', { tenant: s.shared_by })] : [t('subs.client'), manager]
  return (
    <>
      {admin && of ? <Ref of={of} value={s.application ?? s.client_id!} name={shorten(nameOf(s))} /> : shorten(nameOf(s))}
      <Text size="xs" c="dimmed">
        {details.filter(Boolean).join(' · ')}
      </Text>
    </>
  )
}

/** ChoosePlan picks a subscription's plan, and leaves its state as it is. */
const ChoosePlan = ({
  of: s,
  api,
  title,
  onClose,
}: {
  of: Subscription
  api: components['schemas']['API']
  title: string
  onClose: () => void
}) => {
  const t = useText()
  const form = useEdit(s, (s) => ({ plan: api.plans?.find((name) => name === s.plan) ?? '' }))
  const choose = useAct(
    () => call('patch', '/admin/v1/subscriptions/{id}', { path: { id: s.id }, body: form.values, seen: form.seen }),
    subscriptionLists,
    onClose,
  )
  return (
    <Dialog opened title={title} onClose={onClose}>
      <Form of={form} act={choose}>
        <PlanSelect api={api} description={t('plans.choose_help')} data-autofocus {...form.text('plan')} />
        <Submit />
      </Form>
    </Dialog>
  )
}

/** Usage shows what a subscriber has used, and can reset its count. */
const Usage = ({ of: s, title, onClose }: { of: Subscription; title: string; onClose: () => void }) => {
  const t = useText()
  const reset = useAct(
    () => call('post', '/admin/v1/subscriptions/{id}/reset', { path: { id: s.id } }),
    subscriptionLists,
    undefined,
    'notice.done',
  )
  return (
    <Dialog opened title={title} onClose={onClose}>
      <SubscriptionUsage id={s.id} />
      <Failure error={reset.error} />
      {s.effective_plan && (
        <Group justify="flex-end">
          <Text size="sm" c="dimmed" flex="1 1 16rem">
            {t('plans.reset_help')}
          </Text>
          <WriteButton variant="default" {...reset.button()}>
            {t('plans.reset')}
          </WriteButton>
        </Group>
      )}
    </Dialog>
  )
}

/** Actions changes a subscription that waits for nobody. */
const Actions = ({ of: s, report }: { of: Subscription; report: Report }) => {
  const t = useText()
  const path = { id: s.id }
  const title = `${nameOf(s)} · ${s.api}`
  const menu = useId()
  const mayNarrow = s.state === 'active' && s.key_type === 'PRODUCTION'
  const api = useAPIOf(s).data
  const hasSandbox = api?.sandbox
  const [choosing, setChoosing] = useState(false)
  const match = `"${s.generation}"` // a decision counts only for the version that the row shows
  const patch = (body: Decision, query?: typeof withReceipt) => call('patch', '/admin/v1/subscriptions/{id}', { path, query, body, match })
  const decide = useAct((act: () => Promise<unknown>) => {
    report() // an earlier receipt may no longer be true
    return act()
  }, subscriptionLists)
  const button = (label: string, act: () => Promise<unknown>) => (
    <WriteButton size="compact-sm" variant="subtle" disabled={decide.isPending} onClick={() => decide.mutate(act)}>
      {label}
    </WriteButton>
  )
  const unblock = async () => {
    await ask({ title, body: <Text>{t(`subs.unblock_${s.key_type ?? 'none'}`)}</Text>, label: t('subs.unblock') })
    return call('post', '/admin/v1/subscriptions/{id}/unblock', { path, match })
  }
  const narrow = async () => report((await patch({ key_type: 'SANDBOX' }, withReceipt)) as Revocation)

  const [shown, setShown] = useState<'plan' | 'usage'>()
  const remove = async (query?: typeof withReceipt) => report(await call('delete', '/admin/v1/subscriptions/{id}', { path, query, match }))
  // `body` is the decision to preview. Without it, that is the deletion.
  const danger = (label: string, text: string, act: () => Promise<unknown>, body?: Decision) => (
    <Danger
      subtle
      label={label}
      title={title}
      act={act}
      changes={subscriptionLists}
      text={
        <>
          {text}
          <AccessPreview of={[s.id, body]} ask={() => tryCall(body ? 'patch' : 'delete', '/admin/v1/subscriptions/{id}', { path, body })} />
        </>
      }
    />
  )
  const mayWiden = s.state === 'active' && s.key_type === 'SANDBOX'
  return (
    <>
      <Button size="xs" variant="default" popoverTarget={menu}>
        {t('subs.manage')}
      </Button>
      <div id={menu} popover="auto" className="row-menu" onClick={(e) => e.currentTarget.togglePopover(false)}>
        {mayWiden && button(t('subs.widen'), () => patch({ key_type: 'PRODUCTION' }))}
        {s.state === 'active' && api && scopesOfAPI(api).length > 0 && (
          <WriteButton size="compact-sm" variant="subtle" onClick={() => setChoosing(true)}>
            {t('subs.choose_scopes')}
          </WriteButton>
        )}
        {s.state === 'active' && (api?.plans?.length ?? 0) > 1 && (
          <WriteButton size="compact-sm" variant="subtle" onClick={() => setShown('plan')}>
            {t('plans.choose')}
          </WriteButton>
        )}
        {s.state === 'active' && (
          <Button size="compact-sm" variant="subtle" onClick={() => setShown('usage')}>
            {t('calls.title')}
          </Button>
        )}
        {mayNarrow && hasSandbox && danger(t('subs.narrow'), t('subs.narrow_help'), narrow, { key_type: 'SANDBOX' })}
        {s.state === 'declined' && danger(t('common.delete'), t('subs.delete_declined'), () => remove())}
        {s.state === 'blocked'
          ? button(t('subs.unblock'), unblock)
          : danger(t('subs.block'), t('subs.block_help'), async () => report(await block(s)), { state: 'blocked' })}
        {s.state === 'blocked' && danger(t('common.delete'), t('subs.delete_blocked'), () => remove())}
        {s.state === 'active' && danger(t('common.delete'), t('subs.delete_help'), () => remove(withReceipt))}
      </div>
      <Failure error={decide.error} />
      {shown === 'plan' && api && <ChoosePlan of={s} api={api} title={title} onClose={() => setShown(undefined)} />}
      {shown === 'usage' && <Usage of={s} title={title} onClose={() => setShown(undefined)} />}
      {choosing && api && <ChooseScopes of={s} api={api} title={title} report={report} onClose={() => setChoosing(false)} />}
    </>
  )
}

/** applicationOf names an application by its ID, or by the name that was typed. An API developer may not list them, so no picker helps her. */
const applicationOf = (text: string) => (/^a[a-z2-7]{16}$/.test(text) ? { application: text } : { application_name: text })

const New = ({ api, report, onClose }: { api?: string; report: Report; onClose: () => void }) => {
  const t = useText()
  const owns = useOwns()
  const form = useForm({
    api: api ?? '',
    kind: 'application',
    application: '',
    client_id: '',
    key_manager: '',
    gives: 'PRODUCTION' as 'PRODUCTION' | 'SANDBOX' | 'blocked',
  })
  const v = form.values
  const findOwn = finder(
    (r) => call('get', '/admin/v1/apis', r),
    (a) => (owns(a) ? { value: a.name, name: a.name } : []),
  )
  const isOurs = [builtIn, ''].includes(v.key_manager)
  const create = useAct(
    async () => {
      const who =
        v.kind === 'application'
          ? applicationOf(v.application.trim())
          : { client_id: v.client_id.trim(), key_manager: isOurs ? undefined : v.key_manager }
      const body = { api: v.api, ...who, ...(v.gives === 'blocked' ? { state: v.gives } : { key_type: v.gives }) }
      const made = await call('post', '/admin/v1/subscriptions', {
        body,
        ...(v.gives === 'blocked' && { query: withReceipt, asksAlways: true }),
      })
      report(v.gives === 'blocked' ? (made as Revocation) : undefined)
    },
    subscriptionLists,
    onClose,
  )
  const gives = [
    { value: 'PRODUCTION', label: t('subs.keys.PRODUCTION') },
    { value: 'SANDBOX', label: t('subs.keys.SANDBOX') },
    { value: 'blocked', label: t('subs.gives_nothing') },
  ]
  return (
    <Dialog opened title={t('subs.new')} onClose={onClose}>
      <Form of={form} act={create}>
        {!api && <Picker of="apis" find={findOwn} label={t('api_keys.api')} required data-autofocus {...form.pick('api')} />}
        <NativeSelect
          label={t('subs.subscriber')}
          data={[
            { value: 'application', label: t('subs.application') },
            { value: 'client', label: t('subs.lone_client') },
          ]}
          {...form.text('kind')}
        />
        {v.kind === 'application' ? (
          <Picker
            key="application"
            of="applications"
            label={t('subs.application')}
            description={t('subs.application_help')}
            required
            data-autofocus
            {...form.pick('application')}
          />
        ) : (
          <>
            <Picker of="managers" label={t('explain.key_manager')} placeholder={t('managers.built_in')} {...form.pick('key_manager')} />
            {isOurs ? (
              <Picker of="clients" label={t('clients.id')} required {...form.pick('client_id')} />
            ) : (
              <TextInput label={t('clients.id')} required spellCheck={false} {...form.text('client_id')} />
            )}
          </>
        )}
        <NativeSelect label={t('subs.keys')} data={gives} {...form.text('gives')} />
        <Submit label={t('common.create')} />
      </Form>
    </Dialog>
  )
}
