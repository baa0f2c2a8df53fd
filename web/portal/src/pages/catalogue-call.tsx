import { Button, Code, NativeSelect, SimpleGrid, Stack, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { call } from '../api/client'
import { isSubscribable, openScopesOf, type EntryPage } from '../parts/catalogue'
import { forExamples, serverOf, useOwnServer } from '../parts/examples'
import { Failure } from '../parts/failure'
import { builtIn } from '../parts/mapping'
import { nameOf, type Operation } from '../parts/openapi'
import { Copyable, Section } from '../parts/parts'
import { anyPath, firstToTry, methodOf, metSet, requestFor, setsOf } from '../parts/request'
import { inputsOf } from '../parts/serialize'
import { useRights } from '../parts/session'
import { examplesFor, quote } from '../parts/snippets'
import { useText } from '../text/text'
import { listApplications, listOwnSubscriptions } from './catalogue-subscribe'

export const mostApplications = 10

/** findAdmitted returns the first of the user's applications that may call the API. An open API has no subscriptions. */
const findAdmitted = async (api: EntryPage, admin: boolean, signal: AbortSignal) => {
  if (api.subscription === 'open') return (await listApplications(signal)).map(({ id, name }) => ({ id, name, subscription: undefined }))
  const all = admin
    ? (await call('get', '/admin/v1/subscriptions', { query: { api: api.name }, signal })).items
    : await listOwnSubscriptions(api.name, signal)
  return all
    .filter((s) => s.state === 'active' && s.application && !s.shared_by)
    .map((s) => ({ id: s.application!, name: s.application_name!, subscription: s }))
}

/** findKeys returns the user's applications that may call the API, each with its keys whose tokens the API takes. */
const findKeys = async (api: EntryPage, admin: boolean, signal: AbortSignal) =>
  Promise.all(
    (await findAdmitted(api, admin, signal)).slice(0, mostApplications).map(async (application) => {
      const asked = { path: { id: application.id }, signal }
      const [{ default_audience: defaultAudience }, all, managers] = await Promise.all([
        call('get', '/devportal/v1/applications/{id}', asked),
        call('get', '/devportal/v1/applications/{id}/keys', asked),
        call('get', '/devportal/v1/applications/{id}/key-managers', asked),
      ])
      const keys = all.items
        .filter((key) => key.consumer_key && api.key_managers.includes(key.key_manager))
        .filter((key) => (key.key_type === 'SANDBOX' ? api.sandbox : application.subscription?.key_type !== 'SANDBOX'))
      return { application, defaultAudience, keys, managers: managers.items }
    }),
  )

export const useOwnKeys = (api: EntryPage) => {
  const { admin } = useRights()
  return useQuery({ queryKey: ['applications', 'admitted', api.name], staleTime: 0, queryFn: ({ signal }) => findKeys(api, admin, signal) })
}

/** Call shows a command that gets a token with one of the user's keys and calls the API, or calls it with an API key. */
export const Call = ({ api, listed, onTry }: { api: EntryPage; listed: Operation[]; onTry?: (operation: string) => void }) => {
  const t = useText()
  const own = useOwnServer()
  const keys = useOwnKeys(api)
  const [chosenKey, chooseKey] = useState<string>()
  const [chosenOperation, chooseOperation] = useState<string>()
  const [chosenType, chooseType] = useState<string>()
  if (keys.isPending) return null
  const all = (keys.data ?? []).flatMap((of) =>
    of.keys.map((key) => ({ ...of, key, manager: of.managers.find((m) => m.name === key.key_manager) })),
  )
  const usable = all.flatMap((found) => {
    const server = serverOf(own, found.manager)
    return server && examplesFor(server, forExamples(found.key, found.manager)).length
      ? [{ ...found, server, value: `${found.application.id} ${found.key.id}` }]
      : []
  })
  const withAPIKey = { value: 'api key', label: t('catalogue.with_api_key') }
  const choices = api.api_keys_only
    ? [withAPIKey]
    : [
        ...usable.map(({ value, application, key }) => ({
          value,
          label: [application.name, t(`catalogue.key.${key.key_type}`), key.key_manager !== builtIn && key.key_manager]
            .filter(Boolean)
            .join(' · '),
        })),
        { value: 'token', label: t('catalogue.with_token') },
        ...(api.api_keys ? [withAPIKey] : []),
      ]
  const credential = chosenKey ?? choices[0].value
  const found = usable.find((k) => k.value === credential)
  const operations = listed.length ? listed : [anyPath]
  const mayAsk = found && !found.key.scopes.some(isSubscribable) ? openScopesOf(api) : []
  const has = [...(found?.application.subscription?.scopes ?? []), ...(found?.key.scopes ?? []), ...mayAsk]
  const o = operations.find((one) => nameOf(one) === chosenOperation) ?? firstToTry(operations, has)

  // An API without an audience takes tokens for the issuer, and the application's default would take its place.
  const audience = api.audience?.[0] ?? (found?.defaultAudience && found.server.issuer)
  const named = found?.key.key_manager === builtIn && audience ? { audience } : undefined
  const examples =
    found && !o.public
      ? examplesFor(
          { ...found.server, parameters: named ?? found.server.parameters, loginParameters: named },
          { ...forExamples(found.key, found.manager), isPlain: false, scopes: metSet(o, has) ?? setsOf(o)[0] },
        )
      : []
  const token = examples.find((e) => !o.users_only || e.grant !== 'client_credentials') ?? examples.at(0)
  const isAPIKey = credential === 'api key'
  const header = (isAPIKey && api.api_key_header?.split(',')[0].trim()) || 'Authorization'
  const variable = isAPIKey ? 'API_KEY' : 'TOKEN'
  const request = requestFor(
    api.address,
    api.context ?? '',
    o,
    `${quote(`${header}: ${/^authorization$/i.test(header) ? 'Bearer ' : ''}`)}"\${${variable}:?}"`,
    chosenType,
  )
  const { types, type } = inputsOf(o, methodOf(o), chosenType)
  const variables = [...new Set([...(token?.variables ?? (o.public ? [] : [variable])), ...request.variables])]
  const start = token?.snippets[0].code
  // A snippet in braces reads input, and would take a pasted line after them for it.
  const code = start?.startsWith('{') ? `${start.slice(0, -1)}${request.code}\n}` : [start, request.code].filter(Boolean).join('\n')
  return (
    <Section
      title={t('catalogue.call')}
      intro={api.sandbox ? t('catalogue.sandbox_help') : undefined}
      actions={
        onTry && (
          <Button size="xs" variant="light" onClick={() => onTry(nameOf(o))}>
            {t('catalogue.try')}
          </Button>
        )
      }
    >
      <Stack gap="xs">
        <Failure error={keys.error} />
        <SimpleGrid cols={{ base: 1, md: 2 }}>
          <NativeSelect label={t('catalogue.with')} data={choices} value={credential} onChange={(e) => chooseKey(e.currentTarget.value)} />
          {operations.length > 1 && (
            <NativeSelect
              label={t('catalogue.operation')}
              data={[...new Set(operations.map(nameOf))]}
              value={nameOf(o)}
              onChange={(e) => chooseOperation(e.currentTarget.value)}
            />
          )}
          {types.length > 1 && (
            <NativeSelect label={t('try.media_type')} data={types} value={type} onChange={(e) => chooseType(e.currentTarget.value)} />
          )}
        </SimpleGrid>
        {found && !metSet(o, has) && <Text size="sm">{t('catalogue.lacks_scope', { scopes: setsOf(o)[0].join(' ') })}</Text>}
        {o.users_only && (isAPIKey || token?.grant === 'client_credentials') && <Text size="sm">{t('catalogue.needs_user')}</Text>}
        {variables.length > 0 && (
          <Text size="sm">
            {t('examples.variables')} <Code style={{ overflowWrap: 'anywhere' }}>{variables.join(' ')}</Code>
          </Text>
        )}
        <Copyable key={code} label={t('catalogue.command')} value={code} />
      </Stack>
    </Section>
  )
}
