import { Button, Group, Text } from '@mantine/core'
import { useId, useState } from 'react'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { useText } from '../text/text'
import { AccessPreview, tryCall } from './access-changes'
import { useAct } from './act'
import { SubscriptionUsage } from './calls'
import { Danger, Dialog } from './dialog'
import { Failure } from './failure'
import { useEdit } from './form'
import { WriteButton } from './offer'
import { OtherVersions } from './other-versions'
import { PlanSelect } from './plans'
import { ask } from './question'
import { block, nameOf, useAPIOf, withReceipt, type Report } from './review'
import { ChooseScopes, scopesOfAPI } from './scope-choice'
import { Form, Submit } from './submit'
import { subscriptionLists, titleOf, type Subscription } from './subscriptions'

type Decision = components['schemas']['SubscriptionDecision']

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

/** SubscriptionActions changes a subscription that has been decided. */
export const SubscriptionActions = ({ of: s, report }: { of: Subscription; report: Report }) => {
  const t = useText()
  const path = { id: s.id }
  const title = `${nameOf(s)} · ${titleOf(s)}`
  const menu = useId()
  const mayNarrow = s.state === 'active' && s.key_type === 'PRODUCTION'
  const api = useAPIOf(s).data
  const hasSandbox = api?.sandbox
  const [choosing, setChoosing] = useState(false)
  const match = `"${s.generation}"` // a decision counts only for the version that the row shows
  const [isChosen, choose] = useState(false) // the open dialog's other choice of versions
  const versions = isChosen ? { all_versions: true } : {}
  const patch = (body: Decision, query?: typeof withReceipt) =>
    call('patch', '/admin/v1/subscriptions/{id}', { path, query: { ...query, ...versions }, body, match })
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
  const narrow = async () => report((await patch({ key_type: 'SANDBOX' }, withReceipt)) as components['schemas']['Revocation'])

  const [shown, setShown] = useState<'plan' | 'usage'>()
  const remove = async (query?: typeof withReceipt) =>
    report(await call('delete', '/admin/v1/subscriptions/{id}', { path, query: { ...query, ...versions }, match }))
  // `body` is the decision to preview. Without it, that is the deletion.
  const danger = (label: string, text: string, act: () => Promise<unknown>, body?: Decision) => {
    const reach = body?.state === 'blocked' ? 'this_version' : 'all_versions'
    const query = isChosen ? { [reach]: true } : {}
    return (
      <Danger
        subtle
        label={label}
        title={title}
        act={act}
        changes={subscriptionLists}
        text={
          <>
            {text}
            {s.state === 'active' && <OtherVersions of={s} reach={reach} checked={isChosen} onChange={choose} />}
            <AccessPreview
              of={[s.id, body, query]}
              ask={() => tryCall(body ? 'patch' : 'delete', '/admin/v1/subscriptions/{id}', { path, body, query })}
            />
          </>
        }
      />
    )
  }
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
          : danger(t('subs.block'), t('subs.block_help'), async () => report(await block(s, isChosen)), { state: 'blocked' })}
        {s.not_blocked_at && button(t('subs.block_everywhere'), async () => report(await block(s)))}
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
