import { Alert, Button, Code, Group, NativeSelect, SimpleGrid, Stack, Text } from '@mantine/core'
import { useContext, useEffect, useMemo, useReducer, useRef, useState, type ReactNode } from 'react'
import { useSearchParams } from 'wouter'
import { call } from '../api/client'
import { useAct } from '../parts/act'
import { openScopesOf, type EntryPage } from '../parts/catalogue'
import { Dialog } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { mayDiscard } from '../parts/guards'
import { builtIn } from '../parts/mapping'
import { titleOf } from '../parts/markdown'
import { covers } from '../parts/media'
import { WriteButton } from '../parts/offer'
import { nameOf, type Operation } from '../parts/openapi'
import type { Parameter } from '../parts/parameters'
import { Copyable, Loading, Small } from '../parts/parts'
import { anyPath, commandOf, firstToTry, metSet, methodOf } from '../parts/request'
import { useResultOf } from '../parts/result'
import { stringOf } from '../parts/schema'
import { buildCall, examplesOf, inputsOf, keyOf, valueOf, type Call, type Values } from '../parts/serialize'
import { SessionContext } from '../parts/session'
import { mayChange, useTrial } from '../parts/trial'
import { WaysIn } from '../parts/ways-in'
import { useText } from '../text/text'
import { Result, type Credential } from './catalogue-answer'
import { useOwnKeys } from './catalogue-call'
import { Input } from './catalogue-input'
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

/** useBackGuard treats the browser's Back like closing the dialog. The portal's own guard asks only for a page with another path. */
const useBackGuard = () => {
  const t = useText()
  useEffect(() => {
    const ask = (e: NavigateEvent) => {
      const staysHere = e.destination.sameDocument && new URL(e.destination.url).pathname === location.pathname
      if (e.navigationType !== 'traverse' || !e.cancelable || !staysHere) return
      const isWaiting = document.querySelector('[role=dialog] form[aria-busy=true]')
      if (isWaiting || !mayDiscard(t) || (document.querySelector('[data-once]') && !confirm(t('common.close_once')))) e.preventDefault()
    }
    window.navigation?.addEventListener('navigate', ask)
    return () => window.navigation?.removeEventListener('navigate', ask)
  }, [t])
}

type MadeKey = { of: Credential; id?: string; secret: string }

const WithKey = ({ api, operations: listed, first, onAsk }: Props) => {
  const t = useText()
  const own = useOwnKeys(api)
  const operations = listed.length ? listed : [anyPath]
  const [, setAsked] = useSearchParams()
  const [chosen, choose] = useState<string>()
  const [made, setMade] = useState<MadeKey[]>([])
  const createKey = async (of: Credential) => {
    const { consumer_key: id, consumer_secret: secret } = await createUsualKey(of.application.id, api, of.type)
    if (secret) setMade((earlier) => [...earlier, { of, id, secret }])
  }
  const create = useAct(createKey, ['applications'], undefined, false)
  const trial = useTrial()
  useBackGuard()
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
  const o = operations.find((one) => nameOf(one) === first) ?? firstToTry(operations, [])
  const labelOf = (c: Credential) => `${c.application.name} · ${t(`catalogue.key.${c.type}`)}`

  const instead = o.users_only ? (
    <Text size="sm">{t('try.users_only')}</Text>
  ) : (
    !(credential?.key || (o.public && !credential)) && (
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
    )
  )

  return (
    <>
      <Failure error={own.error ?? create.error} />
      {operations.length > 1 && (
        <NativeSelect
          label={t('catalogue.operation')}
          description={titleOf(o.summary ?? '')}
          data={[...new Set(operations.map(nameOf))]}
          value={nameOf(o)}
          disabled={trial.isPending}
          onChange={(e) => setAsked({ api: api.name, try: e.currentTarget.value }, { replace: true })}
        />
      )}
      {credential && (
        <NativeSelect
          label={t('catalogue.with')}
          value={idOf(credential)}
          disabled={trial.isPending}
          onChange={(e) => choose(e.currentTarget.value)}
          description={t(`try.reaches.${credential.type}`)}
          data={credentials.map((c) => ({ value: idOf(c), label: labelOf(c) }))}
        />
      )}
      {made.map(({ of, id, secret }) => (
        <Alert key={secret} color="blue" role="status" title={`${t('try.key_made')}: ${labelOf(of)}`} data-once>
          <Stack gap="xs">
            <Text size="sm">{t('try.key_made_help')}</Text>
            <Copyable label={t('apps.consumer_key')} value={id ?? ''} />
            <Copyable label={t('apps.consumer_secret')} value={secret} />
          </Stack>
        </Alert>
      ))}
      <Request api={api} o={o} credential={credential} trial={trial} instead={instead} />
    </>
  )
}

const anyMethods = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE']

/** Draft is what the user has changed in an operation's form. */
type Draft = { method?: string; type?: string; values?: Values }

type RequestProps = {
  api: EntryPage
  o: Operation
  credential?: Credential
  trial: ReturnType<typeof useTrial>
  /** what stands in the place of the fields while no call can be sent */
  instead?: ReactNode
}

/** Request is the form for a call. It keeps the input of every operation until the dialog is closed. */
const Request = ({ api, o, credential, trial, instead }: RequestProps) => {
  const t = useText()
  const [drafts, setDrafts] = useState<Record<string, Draft>>({})
  const draft = drafts[nameOf(o)] ?? {}
  const method = draft.method ?? methodOf(o)
  const takes = useMemo(() => inputsOf(o, method, draft.type), [o, method, draft.type])
  const examples = useMemo(() => examplesOf(o, takes), [o, takes])
  const values = { ...examples, ...draft.values }
  const request = buildCall(api.address!, o.target, method, takes, values)
  const isUnread = takes.parameters.some((p) => valueOf(p, stringOf(values[keyOf(p)])) === undefined)
  const isEdited = Object.values(drafts).some((one) => Object.keys(one.values ?? {}).length > 0)

  const [edits, countEdit] = useReducer((n: number) => n + 1, 0) // files cannot be compared as text
  useResultOf(trial, nameOf(o), credential?.key, edits)
  const change = (changes: Draft) => {
    setDrafts({ ...drafts, [nameOf(o)]: { ...draft, ...changes } })
    countEdit()
  }
  const setValue = (p: Parameter, value: string | File[]) => {
    const changed = { ...draft.values, [keyOf(p)]: value }
    const isAsBefore = p.kind.startsWith('file') ? Array.isArray(value) && !value.length : value === (examples[keyOf(p)] ?? '')
    if (isAsBefore) delete changed[keyOf(p)]

    // A file for the body brings its own media type, if the operation takes that.
    const file = p.in === 'body' && Array.isArray(value) ? value.at(0) : undefined
    const takesIt = (type: string) =>
      covers(type, file!.type) && inputsOf(o, method, type).parameters.some((one) => keyOf(one) === keyOf(p))
    const own = file && takes.type && [takes.type, ...takes.types].find(takesIt)
    change({ values: changed, type: own || draft.type })
  }

  const authorize = async (): Promise<Call['headers']> => {
    if (!credential?.key) return []
    const path = { id: credential.application.id, key: credential.key }
    const scopes = api.subscription === 'open' ? metSet(o, openScopesOf(api)) : undefined // only a subscription's come unasked
    const token = await call('post', '/devportal/v1/applications/{id}/keys/{key}/token', { path, body: { api: api.name, scopes } })
    return [['Authorization', `Bearer ${token.access_token}`]]
  }

  const sendButton = useRef<HTMLButtonElement>(null)
  const stop = () => {
    trial.stop()
    sendButton.current!.focus() // the pressed button goes away
  }

  const { isPending, answer } = trial
  const input = (p: Parameter) => (
    <Input
      key={keyOf(p)}
      of={p}
      document={o.described?.document}
      value={values[keyOf(p)]}
      readOnly={isPending}
      onChange={(value) => setValue(p, value)}
    />
  )
  const inputs = (of: Parameter[]) =>
    of.length > 0 && (
      <SimpleGrid cols={{ base: 1, sm: 2 }} verticalSpacing="xs">
        {of.map(input)}
      </SimpleGrid>
    )
  const choice = (label: string, name: 'method' | 'type', data: string[], value?: string) => (
    <NativeSelect {...{ label, data, value }} disabled={isPending} onChange={(e) => change({ [name]: e.currentTarget.value })} />
  )
  const outside = takes.parameters.filter((p) => p.in !== 'body' && p.in !== 'form')
  const isUsual = (p: Parameter) => p.required || p.in === 'path' || examples[keyOf(p)] !== undefined
  const others = outside.filter((p) => !isUsual(p))
  return (
    <form
      data-edited={isEdited || undefined}
      aria-busy={isPending && !answer && mayChange(method)}
      onSubmit={(e) => {
        e.preventDefault()
        if (!isPending) trial.send(request!, authorize)
      }}
    >
      <Stack key={nameOf(o)}>
        {instead || (
          <>
            {o.method === '*' && choice(t('try.method'), 'method', anyMethods, method)}
            {inputs(outside.filter(isUsual))}
            {others.length > 0 && (
              <details className="more">
                <summary>{t('try.optional', { n: others.length })}</summary>
                {inputs(others)}
              </details>
            )}
            {takes.types.length > 1 && choice(t('try.media_type'), 'type', takes.types, takes.type)}
            {inputs(takes.parameters.filter((p) => p.in === 'form'))}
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
              {isPending && (
                <Button variant="default" onClick={stop}>
                  {t('try.stop')}
                </Button>
              )}
              <Button type="submit" ref={sendButton} disabled={!request}>
                {t(isPending ? 'try.sending' : 'try.send')}
              </Button>
            </Group>
            {request && (
              <details className="more">
                <summary>{t('try.command')}</summary>
                <Copyable label={t('catalogue.command')} value={commandOf(o, request, '"Authorization: Bearer ${TOKEN:?}"')} />
                <Small>{t('try.command_help')}</Small>
              </details>
            )}
            <Failure error={trial.error} />
            {trial.silence && (
              <Alert
                color={trial.silence === 'stopped' ? 'yellow' : 'red'}
                variant="light"
                role="alert"
                style={{ overflowWrap: 'anywhere' }}
              >
                {t(`try.${trial.silence}`, { address: api.address! })}{' '}
                {mayChange(method) ? t('try.may_be_done') : trial.silence === 'unreachable' && t('try.again')}
              </Alert>
            )}
            <div role="status" aria-busy={isPending}>
              {answer && <Result api={api} credential={credential} method={method} answer={answer} />}
            </div>
          </>
        )}
      </Stack>
    </form>
  )
}
