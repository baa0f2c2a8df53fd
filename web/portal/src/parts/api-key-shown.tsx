import { Code, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { call, collect } from '../api/client'
import type { components } from '../api/schema'
import { useText } from '../text/text'
import { useEntry, type EntryPage } from './catalogue'
import { Once } from './dialog'
import { useOperations, type Operation } from './openapi'
import { anyPath, firstToTry, metSet, requestFor } from './request'
import { quote } from './snippets'
import { listSubscriptions } from './subscriptions'

type NewKey = components['schemas']['NewAPIKey']

/** exampleFor returns an operation that an API key with these scopes may call, if there is one, and the address that it is below. */
const exampleFor = (api: EntryPage | null | undefined, operations: Operation[], scopes: string[]) => {
  if (api?.kind === 'mcp') return { address: api.audience?.[0], operation: { ...anyPath, target: '' } }
  const all = operations.length ? operations : [anyPath]
  const allowed = all.filter((o) => !o.public && !o.users_only && metSet(o, scopes))
  return { address: api?.address, operation: firstToTry(allowed.length ? allowed : all, scopes) }
}

/** findAdmitting returns an API at which a new key works, or null. The application's subscriptions come before the open APIs. */
const findAdmitting = async ({ application: id, apis, key_type, at_subscriptions }: NewKey, signal: AbortSignal) => {
  if (apis.length) return apis[0]
  const [admitting, subscriptions] = await Promise.all([
    collect(
      (cursor) => call('get', '/devportal/v1/applications/{id}/apis', { path: { id }, query: { key_type, cursor, limit: 1000 }, signal }),
      1000,
    ),
    listSubscriptions(id, signal),
  ])
  const subscribed = admitting.find((a) => subscriptions.some((s) => s.api === a.name && s.state === 'active'))
  return (subscribed ?? (at_subscriptions ? undefined : admitting.at(0)))?.name ?? null
}

/** ShownAPIKey shows a new key once, with a command that uses it. */
export const ShownAPIKey = ({ made, onClose }: { made: NewKey; onClose: () => void }) => {
  const t = useText()
  const first = useQuery({ queryKey: ['admits', made.id], queryFn: ({ signal }) => findAdmitting(made, signal) }).data
  const api = useEntry(first ?? null).data
  const header = api?.api_key_header?.split(',')[0].trim() || made.header
  const value = header.toLowerCase() === 'authorization' ? `Bearer ${made.key}` : made.key
  const { address, operation } = exampleFor(api, useOperations(api).operations, made.scopes)
  const { code, variables } = requestFor(address, api?.context ?? '', operation, quote(`${header}: ${value}`))
  return (
    <Once
      title={t('api_keys.key')}
      values={[{ label: t('api_keys.key'), value: made.key ?? '' }, ...(api ? [{ label: t('gateways.request'), value: code }] : [])]}
      onClose={onClose}
    >
      {first === null && <Text size="sm">{t('api_keys.no_api')}</Text>}
      {api && variables.length > 0 && (
        <Text size="sm">
          {t('examples.variables')} <Code>{variables.join(' ')}</Code>
        </Text>
      )}
    </Once>
  )
}
