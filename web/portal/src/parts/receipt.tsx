import { Alert, Stack, Text } from '@mantine/core'
import type { components } from '../api/schema'
import { duration, span, useText } from '../text/text'
import { Rows } from './listing'
import { Section, Small, State } from './parts'
import { Warnings } from './warnings'

type Revocation = components['schemas']['Revocation']

const reveal = (element: HTMLElement | null) => void element?.scrollIntoView({ block: 'nearest' })

type ExternalRevocation = components['schemas']['ExternalRevocation']

/** EndedUser says what has become of a revoked subject at her own server. */
const EndedUser = ({ of: { user, key_manager: name, target = '' } }: { of: ExternalRevocation }) => {
  const t = useText()
  if (!user) return null
  const ids = (user.subjects ?? []).filter((id) => id !== target).join(', ')
  const doubts = [
    user.status !== 'confirmed' && t(`revoke.user.${user.status}`, { name, target }),
    user.status !== 'unknown' && !user.sessions_ended && t('revoke.user.sessions_remain', { name }),
    user.error && t('revoke.user.error', { error: user.error }),
  ]
  return (
    <>
      {ids && <Text size="sm">{t('revoke.user.ids', { name, ids })}</Text>}
      {user.sessions_ended && <Text size="sm">{t('revoke.user.sessions_ended', { name })}</Text>}
      <Warnings of={doubts.filter((text) => typeof text === 'string')} />
    </>
  )
}

/** Endings lists what a revocation ends at other key managers, and what it cannot end there. */
export const Endings = ({ of }: { of: Pick<Revocation, 'ended' | 'not_ended'> }) => {
  const t = useText()
  const ended = of.ended ?? []
  const missed = of.not_ended ?? []
  const what = (e: ExternalRevocation) => `${e.key_manager}: ${t(`revoke.external.${e.kind}`, { target: e.target ?? '' })}`
  const claims = (e: ExternalRevocation) => e.claims && ` ${t('revoke.claims', { claims: e.claims.join(', ') })}`
  return (
    <>
      {missed.map((e, i) => (
        <Text size="sm" fw={600} key={i}>
          {t('revoke.not_ended', { what: what(e) })} {e.reason && t(`revoke.gap.${e.reason}`)}
        </Text>
      ))}
      {ended.map((e, i) => (
        <Text size="sm" key={i}>
          {what(e)}
          {claims(e)}
          {e.all_tenants && ` ${t('revoke.all_tenants')}`}
        </Text>
      ))}
      {[...missed, ...ended].map((e, i) => (
        <EndedUser of={e} key={i} />
      ))}
    </>
  )
}

/** Receipt shows each gateway as it confirms the revocation. */
export const Receipt = ({ of, waiting, title }: { of: Revocation; waiting: boolean; title?: string }) => {
  const t = useText()
  const gateways = (of.receipt ?? []).filter((g) => !g.node)
  const nodes = (of.receipt ?? []).filter((g) => g.node)
  const timeOf = (seconds = 0) => new Date(seconds * 1000).toLocaleString(document.documentElement.lang)
  const hasTwin = (g: (typeof gateways)[number]) => gateways.some((other) => other !== g && other.gateway === g.gateway)
  const confirmed = gateways.filter((g) => g.ok).length
  const outlook = (g: (typeof gateways)[number]) => {
    if (g.closes_at) return t('revoke.closes', { time: timeOf(g.closes_at) })
    return g.reason ? t(`revoke.reason.${g.reason}`) : ''
  }
  const lingering = gateways
    .filter((g) => g.linger_ms && !g.ok)
    .map((g) => {
      const values = { name: g.name || g.gateway, time: timeOf(g.lingers_until), span: duration(t, Math.ceil(g.linger_ms! / 1000)) }
      if (g.linger_ms! < 0) return t('revoke.lingers', values)
      return t(g.lingers_until ? 'revoke.lingers_until' : 'revoke.lingers_for', values)
    })
  const missing = nodes.length
    ? 'revoke.reason.cut_off'
    : of.not_ended?.length && confirmed === gateways.length
      ? 'revoke.some_stay'
      : 'revoke.incomplete'
  const [colour, text] = of.complete
    ? ['green', t(gateways.length ? 'revoke.complete' : 'revoke.no_gateway')]
    : waiting
      ? ['blue', t('revoke.so_far', { confirmed, all: gateways.length })]
      : ['yellow', t(missing)]
  return (
    <Section title={title ?? t('revoke.done', { seq: of.seq })}>
      <Stack ref={reveal}>
        <Alert role="status" color={colour}>
          {text}
        </Alert>
        <Warnings of={lingering} />
        {!waiting &&
          nodes.map((n, i) => (
            <Text size="sm" key={i}>
              {t('revoke.node_closes', { node: n.node ?? '', time: timeOf(n.closes_at) })}
            </Text>
          ))}
        {of.found && (
          <Text size="sm">
            {t('revoke.found', { users: of.found.users, clients: of.found.clients, sessions: of.found.sessions, grants: of.found.grants })}
            {!of.found.complete && ` ${t('revoke.perhaps_more')}`}
          </Text>
        )}
        <Endings of={of} />
        {gateways.length > 0 && (
          <Rows
            rows={gateways}
            rowKey={(g) => `${g.gateway} ${g.instance}`}
            columns={[
              {
                head: t('revoke.gateway'),
                cell: (g) => (
                  <>
                    {g.name || g.gateway}
                    {(!g.ok || hasTwin(g)) && <Small>{g.instance}</Small>}
                  </>
                ),
              },
              { head: t('revoke.after'), cell: (g) => (g.ms === null ? '–' : span(t, g.ms)) },
              { head: t('common.status'), cell: (g) => <State on={g.ok} yes={t('revoke.confirmed')} no={t('revoke.waiting')} /> },
              ...(waiting || of.complete ? [] : [{ head: t('revoke.outlook'), cell: outlook }]),
            ]}
          />
        )}
      </Stack>
    </Section>
  )
}
