import { Checkbox, NativeSelect, Text, Textarea, TextInput } from '@mantine/core'
import { useQuery, useQueryClient } from '@tanstack/react-query'
import { useRef, type ReactNode } from 'react'
import { useLocation } from 'wouter'
import { call, collect } from '../api/client'
import { useAct } from '../parts/act'
import { useCreateApplication } from '../parts/application-new'
import { adoptAudience, isSubscribable, keyPage, openScopesOf, type Entry, type EntryPage } from '../parts/catalogue'
import { takesNewCallers } from '../parts/deprecation'
import { Dialog } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { useForm } from '../parts/form'
import { Rows } from '../parts/listing'
import { builtIn } from '../parts/mapping'
import { Section, To } from '../parts/parts'
import { kinds } from '../parts/references'
import { ScopeBoxes } from '../parts/scope-choice'
import { useRights } from '../parts/session'
import { Form, Submit } from '../parts/submit'
import { isWaiting, listSubscriptions, scopesInTerms, subscriptionLists, useStateColumns } from '../parts/subscriptions'
import { keyWork, leaveResult } from '../parts/work'
import { useText } from '../text/text'

const pageOf = kinds.applications.page

/** listApplications returns the first applications that the user may change. */
export const listApplications = async (signal: AbortSignal) =>
  (await collect((cursor) => call('get', '/devportal/v1/applications', { query: { cursor }, signal }), 100)).filter((a) => !a.owner_tenant)

/** listOwnSubscriptions returns the subscriptions of the user's applications to an API. */
export const listOwnSubscriptions = async (api: string, signal: AbortSignal) =>
  (await Promise.all((await listApplications(signal)).map((a) => listSubscriptions(a.id, signal)))).flat().filter((s) => s.api === api)

export const useOwnSubscriptions = (api: string, enabled = true) =>
  useQuery({ queryKey: ['subscriptions', 'own', api], enabled, staleTime: 0, queryFn: ({ signal }) => listOwnSubscriptions(api, signal) })

/** OwnSubscriptions shows which of a developer's applications have subscribed to an API, or wait for that. */
export const OwnSubscriptions = ({ api, contact }: { api: string; contact: ReactNode }) => {
  const t = useText()
  const states = useStateColumns()
  const found = useOwnSubscriptions(api)
  if (!found.data?.length) return <Failure error={found.error} />
  return (
    <Section title={t('subs.own')}>
      <Rows
        rows={found.data}
        rowKey={(s) => s.id}
        columns={[
          {
            head: t('subs.application'),
            cell: (s) => <To page={pageOf(s.application!)}>{s.application_name}</To>,
          },
          ...states,
        ]}
      />
      {contact && found.data.some((s) => s.state === 'blocked' || isWaiting(s)) && (
        <Text size="sm" mt="sm">
          {t('catalogue.ask_contact')} {contact}
        </Text>
      )}
    </Section>
  )
}

/** createUsualKey gets credentials for a program that calls the API in its own name. */
export const createUsualKey = async (id: string, api: Entry, key_type: 'PRODUCTION' | 'SANDBOX') => {
  await adoptAudience(id, api)
  return call('post', '/devportal/v1/applications/{id}/keys', {
    path: { id },
    body: { key_manager: builtIn, key_type, grant_types: ['client_credentials'] },
  })
}

/** hasUsualKey reports whether an application has a key of this type at the built-in key manager. That works at open APIs too. */
const hasUsualKey = async (id: string, type: string) =>
  (await call('get', '/devportal/v1/applications/{id}/keys', { path: { id } })).items.some(
    (k) => k.key_manager === builtIn && k.key_type === type,
  )

type Terms = { key_type: 'PRODUCTION' | 'SANDBOX'; scopes: string[] }

/**
 * grant gives an application these terms beside those that it has. It makes no request, about which the approvers would get a mail.
 * With `isUsual`, the scopes are all that the API offers.
 */
const grant = async (application: string, api: string, terms: Terms, isUsual: boolean) => {
  const has = (await call('get', '/devportal/v1/subscriptions', { query: { application } })).items.find((s) => s.api === api)
  if (has?.state === 'blocked') return has

  const isActive = has?.state === 'active'
  const all = [...new Set([...terms.scopes, ...(isActive ? scopesInTerms(has) : [])])]
  const body = {
    key_type: isActive && has.key_type === 'PRODUCTION' ? has.key_type : terms.key_type,
    ...(isUsual && all.length === terms.scopes.length ? { all_scopes: true } : { scopes: all }),
  }
  if (!has) return call('post', '/admin/v1/subscriptions', { body: { application, api, ...body } })
  return call('patch', '/admin/v1/subscriptions/{id}', {
    path: { id: has.id },
    body: { ...body, state: 'active' },
    match: `"${has.generation}"`,
  })
}

/** Subscribe subscribes an application to the API. If that is active at once, a new application continues with its first key. */
export const Subscribe = ({ api, application, onClose }: { api: EntryPage; application: string; onClose: () => void }) => {
  const t = useText()
  const [, go] = useLocation()
  const queries = useQueryClient()
  const { admin } = useRights()
  const isOpen = api.subscription === 'open'
  const waits = !api.self_service && !admin
  const hasBuiltIn = api.key_managers.includes(builtIn)
  const existing = useQuery({ queryKey: ['applications', 'choices'], queryFn: ({ signal }) => listApplications(signal) }).data ?? []
  const offered = isOpen ? [] : api.scopes.filter((s) => isSubscribable(s.name))
  const usual = offered.filter((s) => !s.assigned_only).map((s) => s.name)
  const form = useForm({
    application,
    name: '',
    key_type: 'PRODUCTION' as 'PRODUCTION' | 'SANDBOX',
    custom: !hasBuiltIn,
    apiKey: Boolean(api.api_keys_only),
    scopes: usual,
    message: '',
  })
  const v = form.values
  const subscribe = async (application: string) => {
    const ask = (scopes?: string[]) =>
      call('post', '/devportal/v1/subscriptions', {
        body: { application, api: api.name, key_type: v.key_type, scopes, message: v.message.trim() },
      })
    const isUsual = v.scopes.length === usual.length && v.scopes.every((name) => usual.includes(name))
    if (admin && (!api.self_service || v.scopes.some((name) => !usual.includes(name)))) return grant(application, api.name, v, isUsual)

    let s = await ask(isUsual ? undefined : v.scopes) // without a list, it can get the API's later scopes too
    if (isUsual && !s.all_scopes) s = await ask(v.scopes) // it had a subscription for fewer
    if (!admin || (s.state === 'active' && !isWaiting(s))) return s
    return call('post', '/admin/v1/subscriptions/{id}/approve', {
      path: { id: s.id },
      body: { key_type: v.key_type },
      match: `"${s.generation}"`,
    })
  }
  const createApplication = useCreateApplication()
  const created = useRef<string>(undefined) // a second attempt must not create it again
  const create = useAct(
    async () => {
      const id = v.application || (created.current ??= (await createApplication(v.name)).id)
      const isAdmitted = isOpen || (await subscribe(id)).state === 'active'
      if (!isAdmitted || (v.application && !isOpen)) return pageOf(id)
      const type = v.key_type
      if (v.apiKey) return keyPage(id, api.name, type, true)
      if (v.application && hasBuiltIn && (await hasUsualKey(id, type))) {
        await adoptAudience(id, api)
        return pageOf(id)
      }
      // If the usual key is refused, the full form says why, and offers the other choices.
      const key = !v.custom && !v.application && (await createUsualKey(id, api, type).catch(() => undefined))
      if (!key) return keyPage(id, api.name, type)
      leaveResult(queries, keyWork(id), { ...key, openScopes: openScopesOf(api) })
      return pageOf(id)
    },
    subscriptionLists,
    (page) => go(page),
  )
  const own = useOwnSubscriptions(api.name, !admin).data
  const choices = [
    { value: '', label: t('apps.new'), disabled: !takesNewCallers(api) },
    ...existing.map((a) => {
      const state = own?.find((s) => s.application === a.id)?.state
      const disabled = state === 'blocked' || (!takesNewCallers(api) && !admin && state !== 'active')
      return { value: a.id, label: state ? `${a.name} (${t(`subs.state.${state}`)})` : a.name, disabled }
    }),
  ]
  const startsKey = !waits && !v.application
  const label = waits ? 'subs.ask' : !v.application ? 'common.create' : isOpen ? 'apps.new_key' : 'subs.subscribe'
  return (
    <Dialog opened title={t(waits ? 'subs.ask' : 'catalogue.get_key')} onClose={onClose}>
      <Form of={form} act={create}>
        {!api.self_service && <Text size="sm">{t(admin ? 'subs.approved_at_once' : 'subs.needs_approval')}</Text>}
        {!v.application && (
          <TextInput
            label={t('common.name')}
            description={t('catalogue.application_help', { api: api.title ?? api.name })}
            required
            data-autofocus
            {...form.text('name')}
          />
        )}
        {existing.length > 0 && <NativeSelect label={t('subs.application')} data={choices} {...form.text('application')} />}
        {api.sandbox && (
          <NativeSelect
            label={t('subs.keys')}
            data={(['PRODUCTION', 'SANDBOX'] as const).map((value) => ({ value, label: t(`subs.keys.${value}`) }))}
            {...form.text('key_type')}
          />
        )}
        {offered.length > 0 && (
          <ScopeBoxes
            label={t('apis.scopes')}
            description={t('subs.ask_scopes_help')}
            {...form.pick('scopes')}
            choices={offered.map((s) => ({
              name: s.name,
              note: s.assigned_only ? t('catalogue.assigned') : (s.display_name ?? s.description),
            }))}
          />
        )}
        {waits && (
          <Textarea
            label={t('subs.message')}
            description={t('subs.message_help')}
            autosize
            minRows={2}
            maxRows={8}
            {...form.text('message')}
          />
        )}
        {startsKey && api.api_keys && !api.api_keys_only && (
          <Checkbox label={t('api_keys.instead')} description={t('api_keys.instead_help')} {...form.flag('apiKey')} />
        )}
        {startsKey && hasBuiltIn && !v.apiKey && (
          <Checkbox
            label={t(api.key_managers.length > 1 ? 'catalogue.custom' : 'catalogue.custom_grants')}
            description={t('catalogue.custom_help')}
            {...form.flag('custom')}
          />
        )}
        <Submit label={t(label)} />
      </Form>
    </Dialog>
  )
}
