import { Alert, Button, NativeSelect, Text, Textarea } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { useQuery } from '@tanstack/react-query'
import { useEffect, useState } from 'react'
import { useSearch } from 'wouter'
import { call, streamWrite } from '../api/client'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Failure, useExplain } from '../parts/failure'
import { useForm } from '../parts/form'
import { bare } from '../parts/jwt'
import { builtIn } from '../parts/mapping'
import { ForWriters } from '../parts/offer'
import { Page, Section } from '../parts/parts'
import { Picker } from '../parts/picker'
import { ask } from '../parts/question'
import { Endings, Receipt } from '../parts/receipt'
import { managerName } from '../parts/references'
import { Form, Submit } from '../parts/submit'
import { useWork } from '../parts/work'
import { count, useText } from '../text/text'

const kinds = ['token', 'client_id', 'subject', 'application', 'root', 'all'] as const
type Kind = (typeof kinds)[number]
type Revocation = components['schemas']['Revocation']

// Third-party tokens can be revoked by these kinds of target. Our gateways enforce the revocation.
const foreign: readonly Kind[] = ['token', 'client_id', 'subject', 'all']

type Target = Record<string, string | boolean>

/** Revoke is the revocation page. The URL can preselect the target, as in ?client_id=orders&key_manager=corp. */
const Revoke = () => {
  const search = useSearch()
  return <Request asked={new URLSearchParams(search)} key={search} />
}
export default Revoke

const Request = ({ asked }: { asked: URLSearchParams }) => {
  const t = useText()
  const first = kinds.find((k) => k !== 'token' && asked.has(k))
  const form = useForm({
    kind: (first ?? 'token') as Kind,
    value: (first && asked.get(first)) ?? '',
    key_manager: asked.get('key_manager') ?? '',
  })
  const v = form.values
  const key_manager = foreign.includes(v.kind) ? v.key_manager : ''
  const isAll = v.kind === 'all'
  const hasTarget = isAll || v.value.trim() !== ''
  const target: Target = { [v.kind]: isAll || (v.kind === 'token' ? bare(v.value) : v.value.trim()), ...(key_manager && { key_manager }) }
  const now = JSON.stringify(target)
  const [isFresh, setFresh] = useState(true) // later fields must not take the focus from the one that replaces them
  useEffect(() => setFresh(false), [])
  const [last, remember] = useState('') // the last revoked target, which needs no preview
  const revoke = useWork('revoke', (what: Target, tell: (r: Revocation) => void) => streamWrite('/admin/v1/revocations', what, tell), [
    'gateways',
    'affected',
  ])
  const check = useAct(() => call('get', '/admin/v1/receipt', { query: { timeout: '5s' } }), [])
  const submit = useAct(async () => {
    if (isAll) {
      const body = <Text>{key_manager ? t('revoke.all_at', { name: managerName(t, key_manager) }) : t('revoke.all_help')}</Text>
      await ask({ title: t('revoke.kind.all'), body, label: t('revoke.these') })
    }
    check.reset()
    remember(now)
    await revoke.run(target)
  }, [])
  // A receipt below another target would seem to be about that target.
  const told = now === last || !hasTarget ? revoke.told : undefined
  // A check replaces the receipt before it, but knows nothing of the tokens that the revocation could not end.
  const checked = check.data && { ...told, ...check.data, complete: check.data.complete && !told?.not_ended?.length }
  const checkButton = (
    <Button variant="default" disabled={revoke.running} {...check.button()}>
      {t('revoke.check')}
    </Button>
  )
  return (
    <Page title={t('revoke.title')} intro={t('revoke.intro')} actions={checkButton}>
      <Failure error={check.error} />
      {checked && <Receipt of={checked} waiting={false} title={t('revoke.checked', { seq: checked.seq })} />}
      <ForWriters>
        {' '}
        <Section>
          <Form of={form} act={submit}>
            <NativeSelect
              label={t('revoke.what')}
              data={kinds.map((value) => ({ value, label: t(`revoke.kind.${value}`) }))}
              value={v.kind}
              onChange={(e) => form.setValues({ ...v, kind: e.currentTarget.value as Kind, value: '' })}
            />
            {v.kind !== 'all' && (
              <TargetField
                kind={v.kind}
                isForeign={![builtIn, ''].includes(key_manager)}
                autoFocus={isFresh}
                value={v.value}
                onChange={(value) => form.set('value', value)}
              />
            )}
            {foreign.includes(v.kind) && (
              <Picker
                of="managers"
                label={t('explain.key_manager')}
                description={t('revoke.key_manager_help')}
                placeholder={t(isAll ? 'apis.all' : 'managers.built_in')}
                {...form.pick('key_manager')}
              />
            )}
            {hasTarget && (now !== last || (Boolean(revoke.error) && !revoke.told)) && <Affected target={target} />}
            <Submit error={revoke.error} loading={revoke.running} label={t('revoke.do')} />
          </Form>
        </Section>
      </ForWriters>
      {told && !checked && <Receipt of={told} waiting={revoke.running} />}
    </Page>
  )
}

const pickers = { client_id: 'clients', subject: 'users', application: 'applications' } as const

type FieldProps = { kind: Exclude<Kind, 'all'>; isForeign: boolean; value: string; onChange: (value: string) => void; autoFocus: boolean }

/** TargetField offers the tenant's records. It cannot know the clients and users of another key manager. */
const TargetField = ({ kind, isForeign, onChange, ...rest }: FieldProps) => {
  const t = useText()
  const common = { label: t(`revoke.value.${kind}`), required: true, 'data-autofocus': true, ...rest }
  if (kind === 'token' || kind === 'root' || isForeign) {
    return <Textarea autosize minRows={1} maxRows={8} spellCheck={false} onChange={(e) => onChange(e.currentTarget.value)} {...common} />
  }
  return (
    <Picker
      key={kind}
      of={pickers[kind]}
      takesNames={kind === 'subject'}
      placeholder={t('common.search_names')}
      onChange={onChange}
      {...common}
    />
  )
}

/** Affected previews who a revocation would affect. */
const Affected = ({ target }: { target: Target }) => {
  const t = useText()
  const explain = useExplain()
  const now = JSON.stringify(target)
  const [asked] = useDebouncedValue(now, 300)
  const found = useQuery({
    queryKey: ['affected', asked],
    enabled: asked === now,
    retry: false,
    queryFn: ({ signal }) => call('post', '/admin/v1/revocations/preview', { body: JSON.parse(asked), signal }),
  })
  if (found.error)
    return (
      <Text size="sm" role="status" c="dimmed">
        {explain(found.error)}
      </Text>
    )
  const x = found.data
  if (!x) return null
  if (!x.complete && !x.users.count && !x.clients.count)
    return (
      <>
        <Text size="sm" role="status" c="dimmed">
          {t('revoke.unknown')}
        </Text>
        <Endings of={x} />
      </>
    )
  const party = (name: string, p: typeof x.users) =>
    p.count > 0 && (
      <Text size="sm">
        {name}: {count(t, p.count)} ({p.names.join(', ')}
        {p.count > p.names.length && ' …'})
      </Text>
    )
  return (
    <Alert color="blue" role="status" title={t('revoke.affected')}>
      {party(t('users.title'), x.users)}
      {party(t('clients.title'), x.clients)}
      {x.sessions > 0 && (
        <Text size="sm">
          {t('revoke.sessions')}: {count(t, x.sessions)}
        </Text>
      )}
      <Text size="sm">
        {t('revoke.refresh_tokens')}: {count(t, x.refresh_tokens)}
        {!x.complete && ` ${t('revoke.perhaps_more')}`}
      </Text>
      <Endings of={x} />
    </Alert>
  )
}
