import { Alert, Box, List, Stack, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useEffect, useRef } from 'react'
import { call, onWrite } from '../api/client'
import type { components } from '../api/schema'
import { hasText, useText, type Text as Texts } from '../text/text'
import { Failure } from './failure'
import { labelOf } from './labels'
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

const isEmpty = (of: Changes) =>
  !of.needs_confirmation && !of.loses.count && !of.gains.count && !of.cleared_defaults && !of.cannot_move && !of.incomplete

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
    if (e.key_manager !== builtIn) return `${e.client_id} (${e.key_manager})`
    return e.client_name && e.client_name !== e.client_id ? `${e.client_name} (${e.client_id})` : e.client_id // two may share a name
  }
  const detailOf = (e: Schemas['AccessChange']) => {
    const setting = (e.reason === 'api_changed' && labelOf(t, e.setting!)) || e.setting || ''
    const values = { operation: e.operation ?? '', audience: e.audience ?? '', setting, api: e.other_api_title ?? e.other_api ?? '' }
    if (kind === 'cleared_defaults') return e.audience
    if (kind === 'cannot_move') return t(`changes.obstacle.${obstacles.find((o) => o === e.reason) ?? 'other'}`, values)
    if (e.reason === 'caller_deleted' && e.application) return t('changes.application_deleted')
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
            {e.api_title ?? e.api}
            {detailOf(e) && `: ${detailOf(e)}`}
          </List.Item>
        ))}
        {of.count > of.items.length && <List.Item>{t('changes.unlisted', { n: of.count - of.items.length })}</List.Item>}
      </List>
    </>
  )
}

const Confirmations = ({ of }: { of: Schemas['NeededConfirmation'][] }) => {
  const t = useText()
  const describe = (c: Schemas['NeededConfirmation']) => {
    const key = `confirm.${c.reason}`
    if (t.language === 'en' && c.reason === 'cuts_off_accounts') return c.detail // it says more than the members do
    const name = c.name ? `${c.tenant ? `${c.tenant}/` : ''}${c.title ?? c.name}` : t('confirm.unlisted')
    const about = c.reason === 'discards_draft' ? c.about?.replace(/\w+/g, (member) => labelOf(t, member) ?? member) : c.about
    return hasText(key) ? t(key, { name, about: about ?? '–', n: c.count ?? 0 }) : c.detail
  }
  return (
    <Alert color="yellow" role="note" title={t('confirm.list')}>
      <List size="sm" style={{ overflowWrap: 'anywhere' }}>
        {of.map((c, i) => (
          <List.Item key={i}>{describe(c)}</List.Item>
        ))}
      </List>
    </Alert>
  )
}

/** AccessChanges lists what needs a yes, and the applications and clients that lose or gain an API. */
export const AccessChanges = ({ of }: { of: Changes }) => {
  const t = useText()
  return (
    !isEmpty(of) && (
      <Stack gap="xs">
        {of.confirmations?.length ? <Confirmations of={of.confirmations} /> : null}
        <Callers of={of.loses} kind="loses" />
        <Callers of={of.gains} kind="gains" />
        {of.cleared_defaults && <Callers of={of.cleared_defaults} kind="cleared_defaults" />}
        {of.cannot_move && <Callers of={of.cannot_move} kind="cannot_move" />}
        {of.incomplete && <Text size="sm">{t('changes.incomplete')}</Text>}
      </Stack>
    )
  )
}

// The button says what happens, if the list has only one reason beside the end of tokens, which comes with many a loss.
const labels = {
  callers_lose: 'changes.lock_out',
  callers_gain: 'changes.save_and_admit',
  discards_draft: 'changes.save_and_discard',
  secret_ends: 'secret.end_previous',
} as const

/** askToConfirm asks if the server has listed something that needs a yes. */
export const askToConfirm = async (t: Texts, changes?: Changes, isAgain = false) => {
  if (!changes?.needs_confirmation) return
  const reasons = [...new Set(changes.confirmations?.map((c) => c.reason))].filter((reason) => reason !== 'tokens_end').join()
  const label = t(Object.hasOwn(labels, reasons) ? labels[reasons as keyof typeof labels] : 'changes.save_anyway')
  await ask({ title: t(isAgain ? 'confirm.again' : 'confirm.title'), body: <AccessChanges of={changes} />, label })
}

/** optionsOf returns the query parameters that stand for that yes. */
export const optionsOf = (changes?: Changes): Record<string, true> =>
  Object.fromEntries((changes?.confirmations ?? []).flatMap((c) => (c.option ? [[c.option, true]] : [])))

const fingerprintOf = (changes: Changes) => JSON.stringify([changes.confirmations, changes.loses, changes.gains])

/** gistOf leaves out the counts of tokens and accounts, which a busy tenant changes all the time. */
export const gistOf = (changes?: Changes) =>
  JSON.stringify([changes?.confirmations?.map((c) => [c.reason, c.name]), changes?.loses, changes?.gains])

/** inDialogs holds the lists that open dialogs show, about which nobody needs to be asked again. */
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
    const shown = fingerprintOf(data)
    inDialogs.add(shown)
    return () => void inDialogs.delete(shown)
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

// The writes that can need a yes. They are those with the parameter DryRun in docs/openapi.yaml, but for the deletions that purge nothing.
const triedWrites = [
  /^\w+ \/admin\/v1\/(apis|subscriptions|scopes|key-managers)(\/\{id\})?$/,
  /^post \/admin\/v1\/apis\/\{id\}\/(confirmation|versions|undelete)$/,
  /^post \/admin\/v1\/subscriptions\/\{id\}\/(approve|unblock)$/,
  /^\w+ \/admin\/v1\/(clients|groups)\/\{id\}$/,
  /^(put|patch) \/admin\/v1\/(plans|tenants|identity-providers|trusted-issuers|webhooks)\/\{id\}$/,
  /^post \/admin\/v1\/(identity-providers|tenants|(clients|webhooks)\/\{id\}\/secret)$/,
  /^post \/devportal\/v1\/applications\/\{id\}\/keys\/\{key\}\/secrets$/,
  /^delete \/(admin|devportal)\/v1\/bin\/\{id\}$/,
  /^delete \/admin\/v1\/roles\/\{id\}$/,
  /^\w+ \/devportal\/v1\/(applications\/\{id\}(\/keys\/\{key\})?|subscriptions\/\{id\})$/,
]

/** shutsOut reports whether a write only disables or blocks, which must work even if a dry run does not. */
const shutsOut = (method: string, body: unknown) => {
  const { enabled, state, ...rest } = (body ?? {}) as { enabled?: boolean; state?: string }
  return (method === 'patch' && enabled === false && !Object.keys(rest).length) || state === 'blocked'
}

/** WriteQuestion tries each write of the portal that can need a yes, and asks for that. The shell renders it once. */
export const WriteQuestion = () => {
  const t = useText()
  useEffect(() => {
    onWrite(async (method, path, o) => {
      if (!triedWrites.some((form) => form.test(`${method} ${path}`)) || (o.query && 'dry_run' in o.query)) return {}
      if (shutsOut(method, o.body)) return {}

      // A question can stay open for long, and its yes counts only for what it has listed.
      for (let agreed = ''; ;) {
        const changes = await tryCall(method as Args[0], path as Args[1], o)
        if (!changes.needs_confirmation || inDialogs.has(fingerprintOf(changes)) || gistOf(changes) === agreed) return optionsOf(changes)
        await askToConfirm(t, changes, agreed !== '')
        agreed = gistOf(changes)
      }
    })
    return () => onWrite(undefined)
  })
  return <Questions />
}
