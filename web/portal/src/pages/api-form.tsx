import { Checkbox, SimpleGrid, Stack, Switch, TagsInput, TextInput } from '@mantine/core'
import { useLocation } from 'wouter'
import { call } from '../api/client'
import { useAct } from '../parts/act'
import { useEdit } from '../parts/form'
import { idOf } from '../parts/mapping'
import { Section } from '../parts/parts'
import { ListPicker } from '../parts/picker'
import { useOwns } from '../parts/session'
import { Form, Submit } from '../parts/submit'
import { TypSelect, type Typ } from '../parts/typ'
import { useText } from '../text/text'
import { aboutBody, AboutFields, aboutOf, accessBody, AccessFields, accessOf, OwnerOnly } from './api-access'
import { AddressFields, BackendFields, backendOf, forwardingBody, ForwardingFields, forwardingOf } from './api-backend'
import { OperationFields, operationOf, rowOf, type API } from './api-operations'
import { OriginFields, originsOf } from './api-origins'

/** pathFor suggests a context for a new API. */
const pathFor = (name: string) => (/^\w[\w.-]*$/.test(name) ? `/${name}` : '')

type Part = 'operations' | 'access' | 'settings'

/** APIForm shows one part of an API's form, or all parts for a new API. */
export const APIForm = ({ now, part }: { now: Pick<API, 'name' | 'key_managers' | 'enabled'> & Partial<API>; part?: Part }) => {
  const exists = Boolean(part)
  const shows = (one: Part) => !part || part === one
  const t = useText()
  const [, go] = useLocation()
  const isOwner = useOwns()(now) || !exists
  const form = useEdit(now, (now) => ({
    ...accessOf(now),
    access_token_typ: (now.access_token_typ ?? '') as Typ,
    name: now.name,
    context: now.context ?? '',
    version: now.version ?? '',
    enabled: now.enabled,
    all: typeof now.key_managers === 'string',
    key_managers: typeof now.key_managers === 'string' ? [] : now.key_managers,
    audience: now.audience ?? [],
    operations: (now.operations ?? []).map(rowOf),
    ...originsOf(now),
    ...backendOf(now),
    api_keys: now.api_keys ?? true,
    api_key_header: now.api_key_header ?? '',
    api_key_query: now.api_key_query ?? '',
    ...aboutOf(now),
    address: now.address ?? '',
    backend: now.backend ?? '',
    sandbox_backend: now.sandbox_backend ?? '',
    ...forwardingOf(now),
  }))
  const v = form.values
  const bodyOf = (v: typeof form.values) => ({
    name: v.name,
    context: v.context || undefined,
    version: v.version || undefined,
    enabled: v.enabled,
    key_managers: v.all ? ('all' as const) : v.key_managers,
    audience: v.audience,
    ...accessBody(v),
    access_token_typ: v.access_token_typ || undefined,
    api_keys: v.api_keys,
    api_key_header: v.api_key_header || undefined,
    api_key_query: v.api_key_query || undefined,
    ...aboutBody(v),
    address: v.address || undefined,
    backend: v.backend.trim() || undefined,
    sandbox_backend: v.sandbox_backend.trim() || undefined,
    ...forwardingBody(v),
    operations: v.operations.map(operationOf),
    ...originsOf(v),
    ...backendOf(v),
  })
  const save = useAct(
    async () => {
      if (!exists) return call('post', '/admin/v1/apis', { body: bodyOf(v) })
      return call('patch', '/admin/v1/apis/{id}', { path: { id: idOf(v.name) }, ...form.edit(bodyOf) })
    },
    ['apis'],
    () => exists || go(`/apis/${idOf(v.name)}`),
  )
  const rename = (name: string) => {
    if (v.context === pathFor(v.name)) form.set('context', pathFor(name))
    form.set('name', name)
  }
  const setSandboxBackend = (url: string) => {
    if (url) form.set('sandbox', true) // or it would get no requests
    form.set('sandbox_backend', url)
  }
  return (
    <OwnerOnly isOwner={isOwner}>
      <Form of={form} act={save}>
        {shows('settings') && (
          <Section title={t('managers.about')}>
            <Stack>
              <SimpleGrid cols={{ base: 1, sm: 2 }}>
                <TextInput
                  label={t('common.name')}
                  description={t('apis.name_help')}
                  required
                  disabled={exists}
                  autoFocus={!exists}
                  data-autofocus
                  {...form.text('name')}
                  onChange={(e) => rename(e.currentTarget.value)}
                />
                <TextInput
                  label={t('apis.context')}
                  description={t('apis.context_help')}
                  placeholder="/orders/{version}"
                  {...form.text('context')}
                />
                <TextInput
                  label={t('apis.address')}
                  description={t('apis.for_developers')}
                  placeholder="https://api.example.com/orders"
                  {...form.text('address')}
                />
                <TextInput label={t('cluster.version')} {...form.text('version')} />
              </SimpleGrid>
              <AddressFields
                backend={form.text('backend')}
                sandbox={{ ...form.text('sandbox_backend'), onChange: (e) => setSandboxBackend(e.currentTarget.value) }}
              />
              {exists && <ForwardingFields form={form} />}
              <AboutFields form={form} />
              {!exists && <Switch label={t('common.enabled')} description={t('apis.enabled_help')} {...form.flag('enabled')} />}
            </Stack>
          </Section>
        )}
        {shows('operations') && <OperationFields name={v.name} form={form} hasPlans={Boolean(now.plans?.length)} />}
        {shows('access') && (
          <>
            <AccessFields form={form} />
            <Section title={t('apis.accepts')} intro={t('apis.accepts_help')}>
              <Stack>
                <Checkbox label={t('apis.all')} {...form.flag('all')} />
                {!v.all && <ListPicker of="managers" label={t('managers.title')} {...form.pick('key_managers')} />}
                <TagsInput label={t('apis.audience')} description={t('apis.audience_help')} {...form.pick('audience')} />
                <TypSelect {...form.pick('access_token_typ')} />
              </Stack>
            </Section>
          </>
        )}
        {shows('settings') && (
          <>
            <OriginFields origins={form.pick('allowed_origins')} cookies={form.flag('allow_cookies')} />
            <Section title={t('api_keys.title')}>
              <Stack>
                <Switch label={t('api_keys.accept')} description={t('api_keys.accept_help')} {...form.flag('api_keys')} />
                {v.api_keys && (
                  <TextInput label={t('api_keys.header')} description={t('api_keys.header_help')} {...form.text('api_key_header')} />
                )}
                {v.api_keys && (
                  <TextInput label={t('api_keys.query')} description={t('api_keys.query_help')} {...form.text('api_key_query')} />
                )}
              </Stack>
            </Section>
            <BackendFields
              claims={form.pick('claim_headers')}
              jwt={form.flag('backend_jwt')}
              tokens={form.flag('access_tokens')}
              header={form.text('token_header')}
              websocket={form.flag('websocket_token')}
            />
          </>
        )}
        <Submit />
      </Form>
    </OwnerOnly>
  )
}
