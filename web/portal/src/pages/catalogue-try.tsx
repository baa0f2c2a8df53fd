import { Alert, Badge, Button, Code, Divider, Group, NativeSelect, SimpleGrid, Stack, Text, Textarea, TextInput } from '@mantine/core'
import { useMutation, useQuery } from '@tanstack/react-query'
import { useContext, useEffect, useRef, useState } from 'react'
import { call } from '../api/client'
import { useAct } from '../parts/act'
import { listOpenUsage } from '../parts/calls'
import type { EntryPage } from '../parts/catalogue'
import { Dialog } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { builtIn } from '../parts/mapping'
import { WriteButton } from '../parts/offer'
import { nameOf, type Operation, type Parameter } from '../parts/openapi'
import { Copyable, Loading } from '../parts/parts'
import { anyPath, firstToTry } from '../parts/request'
import { useResultOf } from '../parts/result'
import { SessionContext } from '../parts/session'
import { exampleBody, fieldsOf, indent, keyOf, rest, sendTrial, urlOf, type Answer } from '../parts/trial'
import { WaysIn } from '../parts/ways-in'
import { count, moment, span, useText } from '../text/text'
import { useOwnKeys } from './catalogue-call'
import { createUsualKey } from './catalogue-subscribe'

type Props = { api: EntryPage; shown?: object; operations: Operation[]; first: string; onAsk?: () => void; onClose: () => void }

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

const WithKey = ({ api, shown, operations: listed, first, onAsk }: Props) => {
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
  const valueOf = (c: Credential) => `${c.application.id} ${c.type}`
  const credential = credentials.find((c) => valueOf(c) === chosen) ?? credentials.at(0)
  const o = operations.find((one) => nameOf(one) === chosenOperation) ?? firstToTry(operations, [])
  const made = create.data

  return (
    <>
      <Failure error={own.error ?? create.error} />
      {operations.length > 1 && (
        <NativeSelect
          label={t('catalogue.operation')}
          description={o.summary}
          data={[...new Set(operations.map(nameOf))]}
          value={nameOf(o)}
          onChange={(e) => chooseOperation(e.currentTarget.value)}
        />
      )}
      {credential && (
        <NativeSelect
          label={t('catalogue.with')}
          value={valueOf(credential)}
          onChange={(e) => choose(e.currentTarget.value)}
          description={t(`try.reaches.${credential.type}`)}
          data={credentials.map((c) => ({ value: valueOf(c), label: `${c.application.name} · ${t(`catalogue.key.${c.type}`)}` }))}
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
        <Request key={nameOf(o)} api={api} shown={shown} o={o} credential={credential} />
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

const Request = ({ api, shown, o, credential }: { api: EntryPage; shown?: object; o: Operation; credential?: Credential }) => {
  const t = useText()
  const fields = fieldsOf(o)
  const [values, setValues] = useState(() => Object.fromEntries(fields.map((p) => [keyOf(p), p.example ?? ''])))
  const [method, setMethod] = useState(o.method === '*' ? 'GET' : o.method)
  const [text, setText] = useState(() => (o.body ? exampleBody(o.body, shown) : ''))
  // Without a document, nothing says whether an operation takes a body.
  const type = ['GET', 'HEAD'].includes(method) ? undefined : (o.body?.type ?? (o.parameters ? undefined : 'application/json'))
  const url = urlOf(api.address!, o, values)

  const send = useMutation({
    mutationFn: async () => {
      const headers = fields.filter((p) => p.in === 'header' && values[keyOf(p)]).map((p): [string, string] => [p.name, values[keyOf(p)]])
      if (credential?.key) {
        const path = { id: credential.application.id, key: credential.key }
        const token = await call('post', '/devportal/v1/applications/{id}/keys/{key}/token', { path, body: { api: api.name } })
        headers.push(['Authorization', `Bearer ${token.access_token}`])
      }
      return sendTrial({ method, url: url!, headers, body: type && text ? { type, text } : undefined }).catch(() => null)
    },
  })
  useResultOf(send, credential?.key, method, values, text)

  const inputs = (of: Parameter[]) =>
    of.length > 0 && (
      <SimpleGrid cols={{ base: 1, sm: 2 }} verticalSpacing="xs">
        {of.map((p) => (
          <TextInput
            key={keyOf(p)}
            label={p.name === rest ? t('try.rest') : p.name}
            description={t(`try.in.${p.in as 'path'}`)}
            required={p.required}
            autoComplete="off"
            spellCheck={false}
            value={values[keyOf(p)]}
            onChange={(e) => setValues({ ...values, [keyOf(p)]: e.currentTarget.value })}
          />
        ))}
      </SimpleGrid>
    )
  const isUsual = (p: Parameter) => p.required || p.in === 'path' || p.example !== undefined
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
        {type && (
          <Textarea
            label={`${t('try.body')} (${type})`}
            autosize
            minRows={3}
            maxRows={12}
            spellCheck={false}
            classNames={{ input: 'code' }}
            value={text}
            onChange={(e) => setText(e.currentTarget.value)}
          />
        )}
        <Group justify="flex-end" align="center" gap="xs">
          {url ? (
            <Code flex="1 1 16rem" p="xs" style={{ overflowWrap: 'anywhere' }}>
              {method} {url.replaceAll('%7B', '{').replaceAll('%7D', '}')}
            </Code>
          ) : (
            <Text size="sm" role="alert">
              {t('try.outside')}
            </Text>
          )}
          <Button type="submit" disabled={!url}>
            {t(send.isPending ? 'try.sending' : 'try.send')}
          </Button>
        </Group>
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
