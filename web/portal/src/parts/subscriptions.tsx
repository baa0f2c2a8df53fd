import { Badge, Button, Group, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Link } from 'wouter'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { useText } from '../text/text'
import { AccessPreview, tryCall } from './access-changes'
import { useAct } from './act'
import { entryPage } from './catalogue'
import { DeprecatedBadge, hasEnded } from './deprecation'
import { Danger } from './dialog'
import { Failure } from './failure'
import { Rows, type Column } from './listing'
import { WriteButton } from './offer'
import { Empty, Section, Small, To } from './parts'
import { Receipt } from './receipt'

export type Subscription = components['schemas']['Subscription']
type Revocation = components['schemas']['Revocation']

/** subscriptionLists names the queries that a change of a subscription makes stale. */
export const subscriptionLists = ['subscriptions', 'applications'] as const

const mostScopes = 6 // in a row
const listOf = (scopes: string[]) => scopes.slice(0, mostScopes).join(', ') + (scopes.length > mostScopes ? ' …' : '')

/** usableScopes returns the scopes of a subscription that its holder can get. */
export const usableScopes = (s: Subscription) => s.scopes.filter((name) => !s.missing_scopes?.some((m) => m.scope === name))

/** scopesInTerms returns all scopes that a subscription is for, from which a change of it starts. */
export const scopesInTerms = (s: Subscription) => [...new Set([...s.scopes, ...(s.missing_scopes ?? []).map((m) => m.scope)])]

/** titleOf returns what the catalogue calls the API of a subscription. */
export const titleOf = (s: { api: string; api_title?: string }) => s.api_title ?? s.api

export const stateColours = { requested: 'yellow', declined: 'gray', active: 'green', blocked: 'red' }

const isRetired = (s: Subscription) => Boolean(s.api_deprecated) && hasEnded({ sunset_at: s.api_sunset_at })

export const isWaiting = (s: Subscription) =>
  s.state === 'requested' || (s.state === 'active' && Boolean(s.production_requested ?? s.requested_scopes))

/** useStateColumns returns the columns that say what a subscription gives. */
export const useStateColumns = (): Column<Subscription>[] => {
  const t = useText()
  return [
    {
      head: t('subs.keys'),
      cell: (s) => (
        <>
          {s.key_type ? t(s.key_type === 'SANDBOX' ? 'subs.keys.SANDBOX' : 'subs.production') : '–'}
          {s.production_requested && <Small>{t('subs.production_requested')}</Small>}
        </>
      ),
    },
    {
      head: t('apis.scopes'),
      cell: (s) => (
        <>
          {listOf(usableScopes(s)) || '–'}
          {[...new Set(s.missing_scopes?.map((m) => m.reason))].map((reason) => (
            <Text key={reason} size="xs" c="dimmed">
              {t(`subs.missing.${reason}`, { names: listOf(s.missing_scopes!.filter((m) => m.reason === reason).map((m) => m.scope)) })}
            </Text>
          ))}
          {s.requested_scopes && <Small>{t('subs.scopes_requested', { names: s.requested_scopes.join(', ') })}</Small>}
        </>
      ),
    },
    {
      head: t('common.status'),
      cell: (s) => (
        <>
          {s.api_disabled && s.state === 'active' ? (
            <Badge color="gray">{t('subs.api_disabled')}</Badge>
          ) : (
            !(isRetired(s) && s.state === 'active') && <Badge color={stateColours[s.state]}>{t(`subs.state.${s.state}`)}</Badge>
          )}
          <DeprecatedBadge of={{ deprecated: s.api_deprecated, sunset_at: s.api_sunset_at }} />
          {s.effective_plan && s.state !== 'blocked' && (
            <Small>
              {t('plans.plan')}: {s.effective_plan.name}
            </Small>
          )}
          {s.reason && (
            <Text size="xs" maw={280} style={{ whiteSpace: 'pre-line', overflowWrap: 'anywhere' }}>
              {t('subs.declined_for', { reason: s.reason })}
            </Text>
          )}
          {s.not_blocked_at && <Small>{t('subs.not_blocked_at', { names: s.not_blocked_at.join(', ') })}</Small>}
          {s.role && <Small>{t('subs.by_role', { role: s.role })}</Small>}
        </>
      ),
    },
  ]
}

export const listSubscriptions = async (application: string, signal: AbortSignal) =>
  (await call('get', '/devportal/v1/subscriptions', { query: { application }, signal })).items

export const useSubscriptions = (id: string) =>
  useQuery({
    queryKey: ['applications', id, 'subscriptions'],
    queryFn: ({ signal }) => listSubscriptions(id, signal),
    refetchInterval: (now) => (now.state.data?.some(isWaiting) ? 15_000 : false),
  })

/** ApplicationSubscriptions shows a developer which APIs her application may call. `getKey` starts getting credentials for one. */
export const ApplicationSubscriptions = ({ id, getKey }: { id: string; getKey: (s: Subscription) => void }) => {
  const t = useText()
  const states = useStateColumns()
  const [receipt, setReceipt] = useState<Revocation>()
  const list = useSubscriptions(id)
  const widen = useAct(
    (api: string) => call('post', '/devportal/v1/subscriptions', { body: { application: id, api, key_type: 'PRODUCTION' } }),
    subscriptionLists,
  )
  const leave = async (s: Subscription) =>
    setReceipt(
      await call('delete', '/devportal/v1/subscriptions/{id}', {
        path: { id: s.id },
        query: { wait: s.state === 'active' ? 'gateways' : undefined },
      }),
    )
  const offers = (s: Subscription) => (
    <>
      {s.state === 'active' && (
        <WriteButton size="compact-sm" variant="subtle" onClick={() => getKey(s)}>
          {t('catalogue.get_key')}
        </WriteButton>
      )}
      {s.state === 'declined' && !s.api_deprecated && (
        <WriteButton size="compact-sm" variant="subtle" component={Link} href={`${entryPage(s.api)}&${new URLSearchParams({ key: id })}`}>
          {t('subs.ask_again')}
        </WriteButton>
      )}
      {s.state !== 'declined' && s.key_type === 'SANDBOX' && !s.production_requested && (
        <WriteButton size="compact-sm" variant="subtle" {...widen.button(s.api)}>
          {t('subs.ask_production')}
        </WriteButton>
      )}
      {s.state === 'active' && !s.all_scopes && (
        <WriteButton size="compact-sm" variant="subtle" component={Link} href={`${entryPage(s.api)}&${new URLSearchParams({ key: id })}`}>
          {t('subs.ask_scopes')}
        </WriteButton>
      )}
    </>
  )
  const actions = (s: Subscription) =>
    s.state !== 'blocked' && (
      <Group gap={4} display="inline-flex" justify="flex-end">
        {!s.api_disabled && !isRetired(s) && offers(s)}
        <Danger
          subtle
          label={t('subs.leave')}
          title={titleOf(s)}
          act={() => leave(s)}
          changes={subscriptionLists}
          text={
            <>
              {t('subs.delete_help')}
              <AccessPreview
                of={['leave', s.id]}
                ask={() => tryCall('delete', '/devportal/v1/subscriptions/{id}', { path: { id: s.id } })}
              />
            </>
          }
        />
      </Group>
    )
  const find = (
    <Button size="xs" variant="light" component={Link} href="/catalogue">
      {t('subs.find')}
    </Button>
  )
  return (
    <>
      <Section title={t('subs.title')} intro={t(list.data?.some(isWaiting) ? 'subs.own_waiting' : 'subs.own_help')} actions={find}>
        <Failure error={list.error ?? widen.error} />
        {list.data?.length === 0 && <Empty>{t('subs.empty')}</Empty>}
        {list.data && list.data.length > 0 && (
          <Rows
            rows={list.data}
            rowKey={(s) => s.id}
            columns={[
              {
                head: t('api_keys.api'),
                cell: (s) => (s.api_disabled ? titleOf(s) : <To page={entryPage(s.api)}>{titleOf(s)}</To>),
              },
              ...states,
              { cell: actions },
            ]}
          />
        )}
      </Section>
      {receipt && <Receipt of={receipt} waiting={false} />}
    </>
  )
}
