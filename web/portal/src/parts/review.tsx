import { Button, Group, NativeSelect, Text, Textarea } from '@mantine/core'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { call, Problem } from '../api/client'
import type { components } from '../api/schema'
import { moment, useText } from '../text/text'
import { AccessPreview, tryCall } from './access-changes'
import { isOvertaken, useAct } from './act'
import { Dialog } from './dialog'
import { Failure } from './failure'
import { useForm } from './form'
import { idOf } from './mapping'
import { useIsOutdated } from './meanwhile'
import { WriteButton } from './offer'
import { Loading, Small } from './parts'
import { PlanSelect } from './plans'
import { Facts } from './record'
import { isAnswered, Outcome } from './review-outcome'
import { ScopeFields, scopesBody, scopesOfAPI, takesAway } from './scope-choice'
import { Form, FormFailure } from './submit'
import { scopesInTerms, subscriptionLists, titleOf, type Subscription } from './subscriptions'

type Schemas = components['schemas']
export type Report = (receipt?: Schemas['Revocation']) => void

export const withReceipt = { wait: 'gateways' } as const
export const nameOf = (s: Subscription) => s.application_name ?? s.application ?? s.client_id ?? ''

/** shorten cuts a name that a stranger has chosen. */
export const shorten = (name: string) => ([...name].length > 40 ? `${[...name].slice(0, 39).join('')}…` : name)

/** useAPIOf loads a subscription's API without its warnings, which would appear on the page. */
export const useAPIOf = (s: Subscription) =>
  useQuery({
    queryKey: ['apis', 'of subscription', s.api],
    enabled: s.state !== 'blocked',
    queryFn: async ({ signal }) => ({
      ...(await call('get', '/admin/v1/apis/{id}', { path: { id: idOf(s.api) }, signal })),
      warnings: undefined,
    }),
  })

/** block blocks a subscriber, and an application even if its developer has withdrawn the subscription meanwhile. */
export const block = async (s: Subscription, isForThisVersion = false) => {
  const query = isForThisVersion ? { ...withReceipt, this_version: true } : withReceipt
  return (await (s.application
    ? call('post', '/admin/v1/subscriptions', { query, body: { api: s.api, application: s.application, state: 'blocked' } })
    : call('patch', '/admin/v1/subscriptions/{id}', { path: { id: s.id }, query, body: { state: 'blocked' } }))) as Schemas['Revocation']
}

/** Requester shows who is behind a subscription. */
export const Requester = ({ of: s }: { of: Subscription }) => {
  const t = useText()
  const who = s.requester
  const address = who?.email && (who.email_verified ? who.email : t('subs.unverified', { address: who.email }))
  const details = [
    who?.name && who.username !== who.email && who.username,
    address,
    s.groups && t('subs.team', { names: s.groups.join(', ') }),
  ]
  return (
    <>
      {shorten(who?.name ?? who?.username ?? who?.client_id ?? '–')}
      {details.map(
        (text) =>
          text && (
            <Text key={text} size="xs" c="dimmed">
              {text}
            </Text>
          ),
      )}
    </>
  )
}

/** Review is the button that opens a request. A decision counts only for the version that its dialog shows. */
export const Review = ({ of, report }: { of: Subscription; report: Report }) => {
  const t = useText()
  const [opened, open] = useState<Subscription>()
  return (
    <>
      <WriteButton size="xs" onClick={() => open(of)}>
        {t('review.open')}
      </WriteButton>
      {opened && <ReviewDialog of={opened} report={report} onClose={() => open(undefined)} />}
    </>
  )
}

const readUnlessGone = (id: string, signal: AbortSignal) =>
  call('get', '/admin/v1/subscriptions/{id}', { path: { id }, signal }).then(
    (s) => ({ ...s, warnings: undefined }),
    (e) => (e instanceof Problem && e.status === 404 ? null : Promise.reject(e)),
  )

type Props = { of: Subscription; report: Report; onClose: () => void }

const ReviewDialog = ({ of, report, onClose }: Props) => {
  const t = useText()
  const [refusals, setRefusals] = useState(0)
  const isOutdated = useIsOutdated(of, (s) => s.id)
  const { data: now } = useQuery({
    queryKey: ['review', of.id, refusals],
    enabled: isOutdated || refusals > 0,
    gcTime: 0,
    refetchOnWindowFocus: false,
    refetchOnReconnect: false,
    placeholderData: keepPreviousData,
    queryFn: ({ signal }) => readUnlessGone(of.id, signal),
  })
  const isOver = now !== undefined && (now === null || isAnswered(of, now))

  // A request that its developer has changed replaces this one only after a refusal, so that it is never approved unseen.
  const s = now && refusals > 0 && !isOver ? now : of
  const api = useAPIOf(s)
  const asked = [s.production_requested && t('apps.type.PRODUCTION'), ...(s.requested_scopes ?? [])].filter(Boolean).join(', ')
  return (
    <Dialog opened tellsNews title={t('review.title', { api: titleOf(s) })} onClose={onClose}>
      <Facts
        of={[
          [
            t('subs.subscriber'),
            <>
              {nameOf(s)}
              <Small>{s.application}</Small>
            </>,
          ],
          [t('subs.requester'), s.requester && <Requester of={s} />],
          [t('subs.since'), moment(t, s.updated_at)],
          [t('review.more'), s.state === 'active' && asked],
        ]}
      />
      {s.message && (
        <Text size="sm" className="framed" style={{ whiteSpace: 'pre-line' }}>
          {s.message}
        </Text>
      )}
      {isOver ? (
        <Outcome api={of.api} now={now} isRefused={refusals > 0} onClose={onClose} />
      ) : api.data ? (
        <Decide of={s} api={api.data} report={report} onClose={onClose} onRefused={() => setRefusals(refusals + 1)} />
      ) : api.isPending ? (
        <Loading />
      ) : (
        <Failure error={api.error} />
      )}
    </Dialog>
  )
}

/** refuseOtherScopes answers what a new grant has left of the request in `seen`. A request for production stays open, as does a newer one. */
const refuseOtherScopes = async (seen: Subscription) => {
  const path = { id: seen.id }
  const now = await call('get', '/admin/v1/subscriptions/{id}', { path })
  if (!now.requested_scopes?.every((name) => seen.requested_scopes?.includes(name))) return
  const body = { scopes: [], ...(now.production_requested && { key_type: now.key_type }) }
  await call('post', '/admin/v1/subscriptions/{id}/approve', { path, body, match: `"${now.generation}"` })
}

const Decide = ({ of: s, api, report, onClose, onRefused }: Props & { api: Schemas['API']; onRefused: () => void }) => {
  const t = useText()
  const isTooLate = Boolean(api.deprecated) && s.state === 'requested' // it takes no new subscribers
  const [step, setStep] = useState<'approve' | 'decline' | 'block'>(isTooLate ? 'decline' : 'approve')
  const asked = {
    key_type: s.production_requested ? 'PRODUCTION' : (s.key_type ?? 'PRODUCTION'),
    plan: api.plans?.find((name) => name === s.plan) ?? '',
    which: s.all_scopes && !s.requested_scopes ? 'all' : 'some',
    scopes: [...scopesInTerms(s), ...(s.requested_scopes ?? [])],
    reason: '',
  }
  // Whoever has approved only the sandbox has left the request for production open. That must not pass by default.
  const form = useForm({ ...asked, ...(api.sandbox && s.state === 'active' && s.production_requested && { key_type: '' }) })
  const v = form.values
  const hasScopes = scopesOfAPI(api).length > 0
  const request = { path: { id: s.id }, match: `"${s.generation}"` }

  const approve = async () => {
    if (JSON.stringify({ ...v, reason: '' }) === JSON.stringify(asked))
      return void (await call('post', '/admin/v1/subscriptions/{id}/approve', { ...request, body: {} }))

    const body = {
      state: 'active',
      key_type: v.key_type as Subscription['key_type'],
      ...(hasScopes && scopesBody(v)),
      ...(v.plan !== asked.plan && { plan: v.plan }),
    } as const
    if (s.state !== 'active') return void (await call('patch', '/admin/v1/subscriptions/{id}', { ...request, body }))

    const receipt = (await call('patch', '/admin/v1/subscriptions/{id}', { ...request, body, query: withReceipt })) as Schemas['Revocation']
    await refuseOtherScopes(s)
    return (hasScopes && takesAway(s, v)) || (v.key_type === 'SANDBOX' && s.key_type === 'PRODUCTION') ? receipt : undefined
  }
  const decline = async () =>
    void (await call('patch', '/admin/v1/subscriptions/{id}', { ...request, body: { state: 'declined', reason: v.reason.trim() } }))
  const decide = useAct(
    async () => report(await { approve, decline, block: () => block(s) }[step]()),
    subscriptionLists,
    onClose,
    'notice.done',
  )
  const onError = (error: unknown) => isOvertaken(error) && onRefused()
  const go = (next: typeof step) => {
    form.setProblem(undefined)
    setStep(next)
  }

  return (
    <Form of={form} act={decide} onError={onError}>
      {isTooLate && <Text size="sm">{t('sunset.notice')}</Text>}
      {step === 'approve' && (
        <>
          {api.sandbox && asked.key_type === 'PRODUCTION' && (
            <NativeSelect
              label={t('subs.keys')}
              description={s.state === 'active' && s.production_requested && t('review.has_sandbox')}
              required={!v.key_type}
              data={[
                ...(v.key_type ? [] : [{ value: '', label: t('review.choose') }]),
                ...(['PRODUCTION', 'SANDBOX'] as const).map((value) => ({ value, label: t(`subs.keys.${value}`) })),
              ]}
              {...form.text('key_type')}
            />
          )}
          {(api.plans?.length ?? 0) > 1 && <PlanSelect api={api} {...form.text('plan')} />}
          {hasScopes && (
            <ScopeFields
              of={s}
              api={api}
              value={v}
              onChange={(choice) => form.setValues({ ...v, ...choice })}
              error={form.errorOf('scopes')}
            />
          )}
        </>
      )}
      {step === 'decline' && (
        <>
          <Text size="sm">
            {t(s.state === 'requested' ? 'subs.decline_help' : s.production_requested ? 'subs.decline_production' : 'subs.decline_scopes')}
          </Text>
          <Textarea label={t('subs.reason')} description={t('subs.reason_help')} autosize maxRows={8} autoFocus {...form.text('reason')} />
        </>
      )}
      {step === 'block' && (
        <Text size="sm" component="div">
          {t('subs.block_help')}
          <AccessPreview
            of={[s.id, 'block']}
            ask={() => tryCall('patch', '/admin/v1/subscriptions/{id}', { path: request.path, body: { state: 'blocked' } })}
          />
        </Text>
      )}
      <FormFailure />
      {step === 'approve' ? (
        <Group key="approve" gap="xs" justify="flex-end">
          <Button variant="subtle" color="gray" mr="auto" onClick={() => go('block')}>
            {t('subs.block')}
          </Button>
          <Button variant="default" onClick={() => go('decline')}>
            {t('subs.decline')}
          </Button>
          <Button type="submit" loading={decide.isPending}>
            {t('subs.approve')}
          </Button>
        </Group>
      ) : (
        <Group key="refuse" gap="xs" justify="flex-end">
          {!isTooLate && (
            <Button variant="default" autoFocus={step === 'block'} onClick={() => go('approve')}>
              {t('review.back')}
            </Button>
          )}
          <Button type="submit" color="red" loading={decide.isPending}>
            {t(`subs.${step}`)}
          </Button>
        </Group>
      )}
    </Form>
  )
}
