import { Alert, Button, NativeSelect, Stack, Text, Textarea, TextInput } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { useSearch } from 'wouter'
import { call, stream } from '../api/client'
import type { components } from '../api/schema'
import { useExplain, useForm } from '../parts/form'
import { NamesInput } from '../parts/names'
import { Failure, Page, Section, Submit, useAct } from '../parts/parts'
import { Endings, Receipt } from '../parts/receipt'
import { useWork } from '../parts/work'
import { count, useText } from '../text/text'

const kinds = ['token', 'client_id', 'subject', 'application', 'root'] as const
type Kind = (typeof kinds)[number]
type Revocation = components['schemas']['Revocation']

// Third-party tokens can be revoked by these kinds of target. Our gateways enforce the revocation.
const foreign: readonly Kind[] = ['token', 'client_id', 'subject']

/** Revoke is the revocation page. The URL can preselect the target, as in ?client_id=orders&key_manager=corp. */
const Revoke = () => {
  const t = useText()
  const asked = new URLSearchParams(useSearch())
  const first = kinds.find((k) => k !== 'token' && asked.has(k))
  const form = useForm({ kind: (first ?? 'token') as Kind, value: (first && asked.get(first)) ?? '', key_manager: asked.get('key_manager')?.replace(/^resident$/, '') ?? '' })
  const v = form.values
  const target = { [v.kind]: v.value.trim(), ...(foreign.includes(v.kind) && v.key_manager && { key_manager: v.key_manager }) }
  const now = JSON.stringify(target)
  const [last, remember] = useState('') // the last revoked target, which needs no preview
  const revoke = useWork('revoke', (what: typeof target, tell: (r: Revocation) => void) =>
    stream('/admin/v1/revocations?wait=gateways&timeout=10s', tell, { method: 'POST', headers: { 'Content-Type': 'application/json', 'Idempotency-Key': crypto.randomUUID() }, body: JSON.stringify(what) }), ['gateways', 'affected'])
  const check = useAct(() => call('get', '/admin/v1/receipt', { query: { timeout: '5s' } }), [])
  const checkButton = <Button variant="default" loading={check.isPending} onClick={() => check.mutate()}>{t('revoke.check')}</Button>
  return (
    <Page title={t('revoke.title')} intro={t('revoke.intro')} actions={checkButton}>
      <Failure error={check.error} />
      {check.data && <Receipt of={check.data} waiting={false} title={t('revoke.checked', { seq: check.data.seq })} />}
      <Section>
        <form onSubmit={(e) => { e.preventDefault(); check.reset(); remember(now); void revoke.begin(target) }}>
          <Stack>
            <NativeSelect label={t('revoke.what')} data={kinds.map((value) => ({ value, label: t(`revoke.kind.${value}`) }))} value={v.kind} onChange={(e) => form.set('kind', e.currentTarget.value as Kind)} />
            <Textarea label={t(`revoke.value.${v.kind}`)} required autoFocus data-autofocus autosize minRows={1} maxRows={8} spellCheck={false} {...form.text('value')} />
            {foreign.includes(v.kind) && <NamesInput of="key-managers" maxTags={1} label={t('explain.key_manager')} description={t('revoke.key_manager_help')} placeholder={v.key_manager ? '' : t('revoke.ours')} value={v.key_manager ? [v.key_manager] : []} onChange={([name]) => form.set('key_manager', name ?? '')} />}
            {v.value.trim() && (now !== last || (Boolean(revoke.error) && !revoke.told)) && <Affected target={target} />}
            <Submit error={revoke.error} busy={revoke.running} label={t('revoke.do')} />
          </Stack>
        </form>
      </Section>
      {/* A receipt below another target would seem to be about that target. */}
      {revoke.told && (now === last || !v.value.trim()) && <Receipt of={revoke.told} waiting={revoke.running} />}
      <Lift />
    </Page>
  )
}
export default Revoke

const lifted = ['client_id', 'subject', 'all'] as const

/** Lift accepts a key manager's tokens without iat again after a revocation. */
const Lift = () => {
  const t = useText()
  const [isOpen, open] = useState(false)
  const form = useForm({ lifted: 'client_id' as (typeof lifted)[number], name: '', manager: '' })
  const v = form.values
  const lift = useAct(() => call('post', '/admin/v1/revocations/lift', { body: { key_manager: v.manager, [v.lifted]: v.lifted === 'all' || v.name.trim() } }), [])
  return (
    <Section title={t('lift.title')} intro={t('lift.intro')}>
      {!isOpen ? <Button variant="default" onClick={() => open(true)}>{t('lift.open')}</Button> : (
        <form onChange={() => lift.reset()} onSubmit={(e) => { e.preventDefault(); lift.mutate() }}>
          <Stack>
            <NamesInput of="key-managers" maxTags={1} label={t('lift.key_manager')} value={v.manager ? [v.manager] : []} onChange={([name]) => form.set('manager', name ?? '')} />
            <NativeSelect label={t('lift.what')} data={lifted.map((value) => ({ value, label: t(`lift.kind.${value}`) }))} value={v.lifted} onChange={(e) => form.set('lifted', e.currentTarget.value as typeof v.lifted)} />
            {v.lifted !== 'all' && <TextInput label={t('lift.name')} required spellCheck={false} {...form.text('name')} />}
            <Submit error={lift.error} busy={lift.isPending} label={t('lift.do')} />
            {lift.data && <Alert role="status" color="green" variant="light">{t('lift.done')}</Alert>}
          </Stack>
        </form>
      )}
    </Section>
  )
}

/** Affected previews who a revocation would affect. */
const Affected = ({ target }: { target: Record<string, string> }) => {
  const t = useText()
  const explain = useExplain()
  const now = JSON.stringify(target)
  const [asked] = useDebouncedValue(now, 300)
  const found = useQuery({ queryKey: ['affected', asked], enabled: asked === now, retry: false, queryFn: ({ signal }) => call('post', '/admin/v1/revocations/preview', { body: JSON.parse(asked), signal }) })
  if (found.error) return <Text size="sm" role="status" c="dimmed">{explain(found.error)}</Text>
  const x = found.data
  if (!x) return null
  if (!x.complete && !x.users.count && !x.clients.count) return <><Text size="sm" role="status" c="dimmed">{t('revoke.unknown')}</Text><Endings of={x} /></>
  const party = (name: string, p: typeof x.users) => p.count > 0 && <Text size="sm">{name}: {count(t, p.count)} ({p.names.join(', ')}{p.count > p.names.length && ' …'})</Text>
  return (
    <Alert variant="light" color="blue" role="status" title={t('revoke.affected')}>
      {party(t('users.title'), x.users)}
      {party(t('clients.title'), x.clients)}
      {x.sessions > 0 && <Text size="sm">{t('revoke.sessions')}: {count(t, x.sessions)}</Text>}
      <Text size="sm">{t('revoke.refresh_tokens')}: {count(t, x.refresh_tokens)}{!x.complete && ` ${t('revoke.perhaps_more')}`}</Text>
      <Endings of={x} />
    </Alert>
  )
}
