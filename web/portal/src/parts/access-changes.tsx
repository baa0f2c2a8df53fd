import { Box, List, Stack, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useEffect, useRef } from 'react'
import { call, onDiscard, onWrite } from '../api/client'
import type { components } from '../api/schema'
import { moment, useText, type Text as Texts } from '../text/text'
import { Failure } from './failure'
import { builtIn } from './mapping'
import { ask, Questions } from './question'

type Schemas = components['schemas']
type Changes = Schemas['AccessChanges']
type Args = Parameters<typeof call>

const tryAny = async (...[method, path, o]: Args) => {
  const answer: unknown = await call(method, path, { ...o, query: { ...(o?.query as object | undefined), dry_run: true } } as never)
  return (answer as Schemas['DryRunResult']).access_changes
}

/** tryCall takes the arguments of `call`. It changes nothing, and returns who would lose or gain an API by that write. */
export const tryCall = tryAny as (method: Args[0], path: Args[1], o: object) => Promise<Changes>

const isEmpty = (of: Changes) => !of.loses.count && !of.gains.count && !of.cleared_defaults && !of.cannot_move && !of.incomplete

const obstacles = ['not_subscribed', 'key_for_other_apis', 'operation_refused'] as const

// For these reasons, a caller may go on as before.
const mildReasons = ['api_changed', 'key_manager_changed', 'caller_changed', 'tenant_changed', 'limit_lowered']
const locksOut = (e: Schemas['AccessChange']) => !mildReasons.includes(e.reason ?? '')

const Callers = ({ of, kind }: { of: Schemas['AccessChangeList']; kind: 'loses' | 'gains' | 'cleared_defaults' | 'cannot_move' }) => {
  const t = useText()
  if (!of.count) return null
  const nameOf = (e: Schemas['AccessChange']) => {
    if (e.anonymous) return t('changes.anonymous')
    if (e.application) return e.application_name ?? e.application
    if (!e.client_id) return e.key_manager ? t('changes.others', { name: e.key_manager }) : t('changes.tenant')
    return e.key_manager === builtIn ? e.client_id : `${e.client_id} (${e.key_manager})`
  }
  const detailOf = (e: Schemas['AccessChange']) => {
    const values = { operation: e.operation ?? '', audience: e.audience ?? '', setting: e.setting ?? '', api: e.other_api ?? '' }
    if (kind === 'cleared_defaults') return e.audience
    if (kind === 'cannot_move') return t(`changes.obstacle.${obstacles.find((o) => o === e.reason) ?? 'other'}`, values)
    if (e.reason) return t(`changes.${e.reason}`, values)
    return e.operation ? t('changes.gains_operation', values) : e.audience && t('changes.gains_audience', values)
  }
  return (
    <>
      <Text size="sm" fw={600}>
        {t(kind === 'loses' && !of.items.some(locksOut) ? 'changes.affected' : `changes.${kind}`, { n: of.count })}
      </Text>
      <List size="sm" style={{ overflowWrap: 'anywhere' }}>
        {of.items.map((e, i) => (
          <List.Item key={i}>
            {nameOf(e)}
            {e.key_type && ` (${t(`changes.${e.key_type}`)})`} · {e.tenant && `${e.tenant}/`}
            {e.api}
            {detailOf(e) && `: ${detailOf(e)}`}
          </List.Item>
        ))}
        {of.count > of.items.length && <List.Item>{t('changes.unlisted', { n: of.count - of.items.length })}</List.Item>}
      </List>
    </>
  )
}

/** AccessChanges lists the applications and clients that lose or gain an API. */
export const AccessChanges = ({ of }: { of: Changes }) => {
  const t = useText()
  return (
    !isEmpty(of) && (
      <Stack gap="xs">
        <Callers of={of.loses} kind="loses" />
        <Callers of={of.gains} kind="gains" />
        {of.cleared_defaults && <Callers of={of.cleared_defaults} kind="cleared_defaults" />}
        {of.cannot_move && <Callers of={of.cannot_move} kind="cannot_move" />}
        {of.incomplete && <Text size="sm">{t('changes.incomplete')}</Text>}
      </Stack>
    )
  )
}

/** askAboutLosses asks with a button that says whether callers are locked out, and when. `sunset` is the one that the write sets. */
export const askAboutLosses = (t: Texts, changes: Changes, sunset = 0) => {
  const body = <AccessChanges of={changes} />
  const locked = changes.loses.items.filter(locksOut)
  if (!locked.length) return ask({ title: t('changes.who_is_affected'), body, label: t('changes.save_anyway') })

  const isLater = sunset * 1000 > Date.now() && locked.every((e) => e.reason === 'api_sunset')
  const label = isLater ? t('changes.lock_out_later', { time: moment(t, sunset) }) : t('changes.lock_out')
  return ask({ title: t('managers.preview'), body, label })
}

/** inDialogs holds the lists of losses that open dialogs show, about which nobody needs to be asked again. */
const inDialogs = new Set<string>()

/** AccessPreview shows, where a write is confirmed, what `ask` finds with tryCall, or why the write would be refused. `of` identifies the write. */
export const AccessPreview = ({ of, ask }: { of: unknown[]; ask: () => Promise<Changes> }) => {
  const t = useText()
  const { data, error } = useQuery({
    queryKey: ['access changes', ...of],
    gcTime: 0,
    retry: false,
    refetchOnWindowFocus: false,
    queryFn: ask,
  })
  const box = useRef<HTMLDivElement>(null)
  useEffect(() => {
    if (!data || !box.current?.closest('[role=dialog]')) return
    const losses = JSON.stringify(data.loses)
    inDialogs.add(losses)
    return () => void inDialogs.delete(losses)
  }, [data])
  if (error)
    return (
      <Box mt="sm">
        <Failure error={error} />
      </Box>
    )
  return (
    <Box ref={box} mt="sm" aria-live="polite">
      {data && !isEmpty(data) ? <AccessChanges of={data} /> : <Text size="sm">{t(data ? 'managers.loses_none' : 'common.looking')}</Text>}
    </Box>
  )
}

// The writes that can cost a caller an API. They are those with the parameter DryRun in docs/openapi.yaml.
const costlyWrites = [
  /^\w+ \/admin\/v1\/(apis|subscriptions|scopes|key-managers)(\/\{id\})?$/,
  /^post \/admin\/v1\/apis\/\{id\}\/(confirmation|versions|undelete)$/,
  /^post \/admin\/v1\/subscriptions\/\{id\}\/(approve|unblock)$/,
  /^\w+ \/admin\/v1\/(clients|groups)\/\{id\}$/,
  /^(put|patch) \/admin\/v1\/(plans|tenants)\/\{id\}$/,
  /^delete \/admin\/v1\/roles\/\{id\}$/,
  /^\w+ \/devportal\/v1\/(applications\/\{id\}(\/keys\/\{key\})?|subscriptions\/\{id\})$/,
]

/** shutsOut reports whether a write disables or blocks, which must work even if a dry run does not. */
const shutsOut = (method: string, body: unknown) => {
  const { enabled, state } = (body ?? {}) as { enabled?: boolean; state?: string }
  return (method === 'patch' && enabled === false) || state === 'blocked'
}

/** LossQuestion asks before any write of the portal by which callers may lose an API, or a developer her draft. The shell renders it once. */
export const LossQuestion = () => {
  const t = useText()
  useEffect(() => {
    onWrite(async (method, path, o) => {
      if (!costlyWrites.some((form) => form.test(`${method} ${path}`)) || (o.query && 'dry_run' in o.query)) return
      if (shutsOut(method, o.body) && !o.asksAlways) return

      const changes = await tryCall(method as Args[0], path as Args[1], o)
      if (changes.loses.count || changes.needs_confirmation || changes.cannot_move) {
        if (!inDialogs.has(JSON.stringify(changes.loses)))
          await askAboutLosses(t, changes, (o.body as { sunset_at?: number } | undefined)?.sunset_at)
      } else if (changes.gains.count && o.asksAlways) {
        await ask({ title: t('changes.who_gains'), body: <AccessChanges of={changes} />, label: t('changes.save_and_admit') })
      }
    })
    onDiscard((refusal) => {
      if (refusal.code === 'cuts_off_accounts') {
        const { accounts, disabled_accounts, field } = refusal.members
        const cause = field === 'subject_claim' || field === 'client_id' ? field : 'issuer'
        const body = (
          <Text size="sm">
            {t(`providers.cut_off.${cause}`)}{' '}
            {t('providers.cut_off.counts', { all: Number(accounts), disabled: Number(disabled_accounts) })}
          </Text>
        )
        return ask({ title: t('providers.cut_off'), body, label: t('providers.cut_off.save') })
      }
      const body = <Text size="sm">{t('changes.discards_draft', { settings: String(refusal.members.settings) })}</Text>
      return ask({ title: t('changes.draft_waits'), body, label: t('changes.save_and_discard') })
    })
    return () => {
      onWrite(undefined)
      onDiscard(undefined)
    }
  })
  return <Questions />
}
