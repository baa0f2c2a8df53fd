import { Alert, Badge, Button, Code, Divider, Group, NativeSelect, SimpleGrid, Stack, Text, Textarea, TextInput } from '@mantine/core'
import { useMutation, useQuery } from '@tanstack/react-query'
import { useContext, useEffect, useMemo, useReducer, useRef, useState } from 'react'
import { call } from '../api/client'
import { useAct } from '../parts/act'
import { listOpenUsage } from '../parts/calls'
import { openScopesOf, type EntryPage } from '../parts/catalogue'
import { Dialog } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { indent } from '../parts/json'
import { builtIn } from '../parts/mapping'
import { titleOf } from '../parts/markdown'
import { WriteButton } from '../parts/offer'
import { nameOf, type Operation } from '../parts/openapi'
import type { Parameter } from '../parts/parameters'
import { Copyable, Loading, Small } from '../parts/parts'
import { anyPath, commandOf, firstToTry, metSet, methodOf } from '../parts/request'
import { useResultOf } from '../parts/result'
import { stringOf } from '../parts/schema'
import { buildCall, examplesOf, inputsOf, keyOf, rest, valueOf, type Values } from '../parts/serialize'
import { SessionContext } from '../parts/session'
import { sendTrial, type Answer } from '../parts/trial'
import { WaysIn } from '../parts/ways-in'
import { count, moment, span, useText } from '../text/text'
import { useOwnKeys } from './catalogue-call'
import { createUsualKey } from './catalogue-subscribe'

type Props = { api: EntryPage; operations: Operation[]; first: string; onAsk?: () => void; onClose: () => void }

/** Try sends a call from the browser to the API's address, with a test token that no other API takes. */
const Try = (props: Props) => {
  const t = useText()
  const { signed_in } = useContext(SessionContext)
  return (
    <Dialog opened title={t('catalogue.try')} onClose={props.onClose}>
      {signed_in ? (
        <WithKey {...props} />
      ) : (
        <>
          <Text size="sm">{t('try.sign_in')}</Text>
          <Group gap="xs" justify="flex-end">
            <WaysIn />
          </Group>
        </>
      )}
    </Dialog>
  )
}
export default Try

/** Credential is a key of one of the user's applications. It has no ID if it must be created first. */
type Credential = { application: { id: string; name: string; subscription?: { id: string } }; type: 'SANDBOX' | 'PRODUCTION'; key?: string }

const WithKey = ({ api, operations: listed, first, onAsk }: Props) => {
  const t = useText()
  const own = useOwnKeys(api)
  const operations = listed.length ? listed : [anyPath]
  const [chosenOperation, chooseOperation] = useState(first)
  const [chosen, choose] = useState<string>()
  const create = useAct((c: Credential) => createUsualKey(c.application.id, api, c.type), ['applications'], undefined, false)
  if (own.isPending) return <Loading />

  const credentials = (api.sandbox ? (['SANDBOX', 'PRODUCTION'] as const) : (['PRODUCTION'] as const)).flatMap((type) =>
    (own.data ?? [])
      .flatMap(({ application, keys }): Credential[] => {
        const key = keys.find((k) => k.key_manager === builtIn && k.key_type === type)
        const isCovered = type === 'SANDBOX' || application.subscription?.key_type !== 'SANDBOX'
        return isCovered && (!key || key.grant_types.includes('client_credentials')) ? [{ application, type, key: key?.id }] : []
      })
      .toSorted((a, b) => Number(!a.key) - Number(!b.key)),
  )
  const idOf = (c: Credential) => `${c.application.id} ${c.type}`
  const credential = credentials.find((c) => idOf(c) === chosen) ?? credentials.at(0)
  const o = operations.find((one) => nameOf(one) === chosenOperation) ?? firstToTry(operations, [])
  const made = create.data

  return (
    <>
      <Failure error={own.error ?? create.error} />
      {operations.length > 1 && (
        <NativeSelect
          label={t('catalogue.operation')}
          description={titleOf(o.summary ?? '')}
          data={[...new Set(operations.map(nameOf))]}
          value={nameOf(o)}
          onChange={(e) => chooseOperation(e.currentTarget.value)}
        />
      )}
      {credential && (
        <NativeSelect
          label={t('catalogue.with')}
          value={idOf(credential)}
          onChange={(e) => choose(e.currentTarget.value)}
          description={t(`try.reaches.${credential.type}`)}
          data={credentials.map((c) => ({ value: idOf(c), label: `${c.application.name} · ${t(`catalogue.key.${c.type}`)}` }))}
        />
      )}
      {made?.consumer_secret && (
        <Alert color="blue" role="status" title={t('try.key_made')} data-once>
          <Stack gap="xs">
            <Text size="sm">{t('try.key_made_help')}</Text>
            <Copyable label={t('apps.consumer_key')} value={made.consumer_key ?? ''} />
            <Copyable label={t('apps.consumer_secret')} value={made.consumer_secret} />
          </Stack>
        </Alert>
      )}
      {o.users_only ? (
        <Text size="sm">{t('try.users_only')}</Text>
      ) : credential?.key || (o.public && !credential) ? (
        <Request key={nameOf(o)} api={api} o={o} credential={credential} />
      ) : (
        <>
          <Text size="sm">
            {credential
              ? t('try.no_key', { application: credential.application.name })
              : t(own.data?.length ? 'try.no_own_token' : 'try.no_access')}
          </Text>
          <Group justify="flex-end">
            {credential ? (
              <WriteButton {...create.button(credential)}>{t(`try.get_key.${credential.type}`)}</WriteButton>
            ) : (
              onAsk && <WriteButton onClick={onAsk}>{t(api.self_service ? 'catalogue.get_key' : 'subs.ask')}</WriteButton>
            )}
          </Group>
        </>
      )}
    </>
  )
}

const anyMethods = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE']

/** Input takes the value of a parameter, of a form's field, or of the whole body. */
const Input = ({ of: p, value, onChange }: { of: Parameter; value: Values[string]; onChange: (value: Values[string]) => void }) => {
  const t = useText()
  const label = p.in === 'body' ? [t('try.body'), p.type && `(${p.type})`].join(' ').trim() : p.name === rest ? t('try.rest') : p.name
  const form = (p.kind === 'list' || p.kind === 'object') && t(`try.as.${p.kind}`)
  const common = { label, required: p.required, description: p.in !== 'body' && [t(`try.in.${p.in}`), form].filter(Boolean).join(', ') }
  if (p.kind === 'file' || p.kind === 'files')
    return (
      <TextInput
        {...common}
        type="file"
        multiple={p.kind === 'files'}
        classNames={{ input: 'file' }}
        onChange={(e) => onChange([...e.currentTarget.files!])}
      />
    )

  const text = stringOf(value)
  const typed = {
    ...common,
    value: text,
    spellCheck: false,
    onChange: (e: { currentTarget: { value: string } }) => onChange(e.currentTarget.value),
  }
  if (p.in === 'body') return <Textarea {...typed} autosize minRows={3} maxRows={12} classNames={{ input: 'code' }} />
  const problem = p.in === 'header' && /\P{ASCII}/u.test(text) ? 'try.not_ascii' : 'rules.not_json'
  return <TextInput {...typed} autoComplete="off" error={valueOf(p, text) === undefined && t(problem)} />
}

const Request = ({ api, o, credential }: { api: EntryPage; o: Operation; credential?: Credential }) => {
  const t = useText()
  const [method, setMethod] = useState(methodOf(o))
  const takes = useMemo(() => inputsOf(o, method), [o, method])
  const [examples] = useState(() => examplesOf(o, takes))
  const [values, setValues] = useState(examples)
  const request = buildCall(api.address!, o.target, method, takes, values)
  const isUnread = takes.parameters.some((p) => valueOf(p, stringOf(values[keyOf(p)])) === undefined)

  const send = useMutation({
    mutationFn: async () => {
      const headers = [...request!.headers]
      if (credential?.key) {
        const path = { id: credential.application.id, key: credential.key }
        const scopes = api.subscription === 'open' ? metSet(o, openScopesOf(api)) : undefined // only a subscription's come unasked
        const token = await call('post', '/devportal/v1/applications/{id}/keys/{key}/token', { path, body: { api: api.name, scopes } })
        headers.push(['Authorization', `Bearer ${token.access_token}`])
      }
      return sendTrial({ ...request!, headers }).catch(() => null)
    },
  })
  const [edits, countEdit] = useReducer((n: number) => n + 1, 0) // files cannot be compared as text
  useResultOf(send, credential?.key, method, edits)

  const input = (p: Parameter) => (
    <Input
      key={keyOf(p)}
      of={p}
      value={values[keyOf(p)]}
      onChange={(value) => {
        setValues({ ...values, [keyOf(p)]: value })
        countEdit()
      }}
    />
  )
  const inputs = (of: Parameter[]) =>
    of.length > 0 && (
      <SimpleGrid cols={{ base: 1, sm: 2 }} verticalSpacing="xs">
        {of.map(input)}
      </SimpleGrid>
    )
  const fields = takes.parameters.filter((p) => p.in !== 'body')
  const isUsual = (p: Parameter) => p.required || p.in === 'path' || p.in === 'form' || examples[keyOf(p)] !== undefined
  const others = fields.filter((p) => !isUsual(p))
  return (
    <form
      onSubmit={(e) => {
        e.preventDefault()
        if (!send.isPending) send.mutate()
      }}
    >
      <Stack>
        {o.method === '*' && (
          <NativeSelect label={t('try.method')} data={anyMethods} value={method} onChange={(e) => setMethod(e.currentTarget.value)} />
        )}
        {inputs(fields.filter(isUsual))}
        {others.length > 0 && (
          <details className="more">
            <summary>{t('try.optional', { n: others.length })}</summary>
            {inputs(others)}
          </details>
        )}
        {takes.parameters.filter((p) => p.in === 'body').map(input)}
        <Group justify="flex-end" align="center" gap="xs">
          {request ? (
            <Code flex="1 1 16rem" p="xs" style={{ overflowWrap: 'anywhere' }}>
              {method} {request.url.replace(/^[^?]*/, (path) => path.replace(/%7[BD]/g, decodeURIComponent))}
            </Code>
          ) : (
            !isUnread && (
              <Text size="sm" role="alert">
                {t('try.outside')}
              </Text>
            )
          )}
          <Button type="submit" disabled={!request}>
            {t(send.isPending ? 'try.sending' : 'try.send')}
          </Button>
        </Group>
        {request && (
          <details className="more">
            <summary>{t('try.command')}</summary>
            <Copyable
              label={t('catalogue.command')}
              value={commandOf(request, o.public ? undefined : '"Authorization: Bearer ${TOKEN:?}"')}
            />
            <Small>{t('try.command_help')}</Small>
          </details>
        )}
        <Failure error={send.error} />
        {send.data === null && (
          <Alert color="red" variant="light" role="alert">
            {t('try.unreachable', { address: api.address! })}
          </Alert>
        )}
        <div role="status">{send.data && <Result api={api} credential={credential} answer={send.data} />}</div>
      </Stack>
    </form>
  )
}

/** QuotaLeft shows an application's quota, which an answer's headers leave out while its rate is tighter. Counts arrive a moment late. */
const QuotaLeft = ({ api, of: { application, type } }: { api: string; of: Credential }) => {
  const t = useText()
  const id = application.subscription?.id
  const usage = useQuery({
    queryKey: ['subscriptions', 'usage', 'trial', application.id, api, id],
    staleTime: 0,
    refetchInterval: 2000,
    queryFn: async ({ signal }) =>
      id
        ? call('get', '/devportal/v1/subscriptions/{id}/usage', { path: { id }, query: { by: 'hour' }, signal })
        : ((await listOpenUsage(application.id, signal, { api }))[0] ?? null),
  })
  const quota = usage.data?.limits.find((l) => l.kind === 'quota' && l.key_type === type)
  return (
    quota && (
      <Text size="sm">
        {t('try.calls_left', { left: count(t, quota.remaining), limit: count(t, quota.limit) })}{' '}
        {t('try.reset', { time: moment(t, quota.resets_at) })}
      </Text>
    )
  )
}

const Result = ({
  api,
  credential,
  answer: { status, statusText, headers, text, isCut, ms },
}: {
  api: EntryPage
  credential?: Credential
  answer: Answer
}) => {
  const t = useText()
  const top = useRef<HTMLDivElement>(null)
  useEffect(() => void top.current?.scrollIntoView({ block: 'nearest' }), [])
  if (status === 0)
    return (
      <Text size="sm" ref={top}>
        {t('try.redirect')}
      </Text>
    )

  const figure = (name: string) => Number(headers.get(`X-RateLimit-${name}`) ?? NaN)
  const left = (suffix: string) =>
    figure(`Remaining${suffix}`) >= 0 &&
    figure(`Limit${suffix}`) > 0 && { left: count(t, figure(`Remaining${suffix}`)), limit: count(t, figure(`Limit${suffix}`)) }
  const [calls, tokens] = [left(''), left('-Tokens')]
  const rate = api.plans?.find((plan) => plan.rate?.limit === figure('Limit') && figure('Reset') * 1000 < Date.now() + 3_700_000)?.rate
  const isText = !/[\0\uFFFD]/.test(text.slice(0, 1000))
  return (
    <Stack gap="xs" ref={top}>
      <Divider />
      <Group gap="xs">
        <Text fw={600} size="sm">
          {t('try.answer')}
        </Text>
        <Badge variant="light" color={status < 400 ? 'green' : 'red'} autoContrast>
          {status} {statusText}
        </Badge>
        <Text size="sm" c="dimmed">
          {span(t, ms)}
        </Text>
      </Group>
      {rate && credential && <QuotaLeft api={api.name} of={credential} />}
      {calls && rate && <Text size="sm">{t('try.rate_left', { ...calls, per: t(`plans.per.${rate.per}`) })}</Text>}
      {calls && !rate && (
        <Text size="sm">
          {t('try.calls_left', calls)}{' '}
          {figure('Reset') * 1000 > Date.now() - 60_000 && t('try.reset', { time: moment(t, figure('Reset')) })}
        </Text>
      )}
      {tokens && <Text size="sm">{t('try.tokens_left', tokens)}</Text>}
      {text &&
        (isText ? (
          <Code block tabIndex={0} className="answer">
            {indent(text)}
          </Code>
        ) : (
          <Text size="sm" c="dimmed">
            {t('try.not_text')}
          </Text>
        ))}
      {isCut && (
        <Text size="sm" c="dimmed">
          {t('try.cut')}
        </Text>
      )}
      <details className="more">
        <summary>{t('try.headers')}</summary>
        <Code block tabIndex={0} className="answer">
          {[...headers].map(([name, value]) => `${name}: ${value}`).join('\n')}
        </Code>
      </details>
    </Stack>
  )
}
