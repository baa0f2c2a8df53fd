import {
  Alert,
  Button,
  Checkbox,
  Group,
  NativeSelect,
  SimpleGrid,
  Stack,
  Switch,
  TagsInput,
  Text,
  Textarea,
  TextInput,
} from '@mantine/core'
import { useContext, useState } from 'react'
import { useLocation } from 'wouter'
import { call, Problem } from '../api/client'
import type { components } from '../api/schema'
import { useAct, type Sure } from '../parts/act'
import { ClaimsTrial } from '../parts/claims'
import { Failure } from '../parts/failure'
import { Fields, type Field, type Values } from '../parts/fields'
import { useEdit, useForm } from '../parts/form'
import { builtIn, idOf, onlyPairs, pairsOf, pairsToText } from '../parts/mapping'
import { isSame } from '../parts/merge'
import { Section } from '../parts/parts'
import { ListPicker } from '../parts/picker'
import { ask } from '../parts/question'
import { kinds } from '../parts/references'
import { useResultOf } from '../parts/result'
import { TLSFields, tlsOf, tlsValues } from '../parts/server-tls'
import { SessionContext } from '../parts/session'
import { SigningAlgSelect } from '../parts/signing-alg'
import { Form, Submit } from '../parts/submit'
import { useText } from '../text/text'
import { HandlingInput, handlingOf, handlingToRows, LimitsInput, limitsOf, limitsToRows } from './key-manager-rules'

type Manager = Partial<components['schemas']['KeyManager']>
type Connector = components['schemas']['Connector']

const columns = { base: 1, sm: 2 }
export const offers = ['registration', 'token_generation', 'out_of_band'] as const
const endpoints = [
  'token',
  'authorize',
  'introspect',
  'revoke',
  'userinfo',
  'register',
  'scopes',
  'jwks',
  'display_token',
  'display_revoke',
] as const

const readingLists = [
  'client_claims',
  'scope_claims',
  'user_claims',
  'user_marks',
  'client_marks',
  'access_token_marks',
  'default_audience',
] as const
type Reading = Record<(typeof readingLists)[number], string[]>

/** readingOf returns the lists that say how tokens are read. An empty one stands for the connector's. */
const readingOf = (m: Partial<Reading>) => Object.fromEntries(readingLists.map((name) => [name, m[name] ?? []])) as Reading

/** keysOf leaves out a key source that only repeats the JWKS endpoint, so that a change of that endpoint takes effect. */
const keysOf = (m: Manager) => (m.certificates?.value === m.endpoints?.jwks ? '' : (m.certificates?.value ?? ''))

const valuesOf = (m: Manager) => ({
  name: m.name ?? '',
  display_name: m.display_name ?? '',
  description: m.description ?? '',
  enabled: m.enabled ?? true,
  global: m.global ?? false,
  issuer: m.issuer ?? '',
  further_issuers: m.further_issuers ?? [],
  alias: m.alias ?? '',
  jwts_without_iss: m.jwts_without_iss ?? false,
  token_type: m.token_type ?? 'direct',
  self_validate_jwt: m.self_validate_jwt ?? true,
  certificates: keysOf(m),
  well_known_url: m.well_known_url ?? '',
  endpoints: m.endpoints ?? {},
  connection: (m.connection ?? {}) as Values,
  ...readingOf(m),
  fixed_token_lifetime: String(m.fixed_token_lifetime ?? ''),
  claim_mappings: pairsToText(m.claim_mappings),
  signing_alg: m.signing_alg ?? '',
  subject_claim: m.subject_claim ?? '',
  max_token_lifetime: String(m.max_token_lifetime ?? ''),
  registration: m.registration ?? true,
  token_generation: m.token_generation ?? true,
  out_of_band: m.out_of_band ?? true,
  grant_types: m.grant_types ?? [],
  permissions: { kind: m.permissions?.kind ?? 'public', roles: m.permissions?.roles ?? [] },
  token_handling: handlingToRows(m.token_handling),
  constraints: limitsToRows(m.constraints),
  ...tlsValues(m),
})
type Input = ReturnType<typeof useForm<ReturnType<typeof valuesOf>>>

const claimRulesOf = (v: Input['values']) => ({
  ...readingOf(v),
  subject_claim: v.subject_claim,
  claim_mappings: pairsOf(v.claim_mappings, 'claim_mappings'),
})

const bodyOf = (v: Input['values'], now: Manager) => {
  const { display_name, description, enabled, grant_types, registration, token_generation, out_of_band } = v
  const common = {
    display_name,
    description,
    enabled,
    grant_types,
    registration,
    token_generation,
    out_of_band,
    permissions: v.permissions.kind === 'public' ? { kind: 'public', roles: [] } : v.permissions,
    constraints: limitsOf(v.constraints, now.constraints),
  }
  if (now.type === builtIn) return common
  const keys = v.certificates || (now.certificates && v.endpoints.jwks)
  const isStoredSecret = (value: unknown) => typeof value === 'object' && !Array.isArray(value)
  return {
    ...v,
    ...common,
    ...tlsOf(v),
    ...claimRulesOf(v),
    name: undefined,
    token_handling: handlingOf(v.token_handling),
    max_token_lifetime: v.max_token_lifetime.trim() || (now.max_token_lifetime ? null : undefined),
    fixed_token_lifetime: v.fixed_token_lifetime.trim() || (now.fixed_token_lifetime ? null : undefined),
    certificates: keys ? { kind: /^https?:/.test(keys) ? 'jwks' : 'pem', value: keys } : now.certificates && null,
    connection: Object.fromEntries(Object.entries(v.connection).filter(([, value]) => !isStoredSecret(value))),
  }
}

const namingClaims = ['client_claims', 'user_claims', 'subject_claim'] // changing one refuses the server's earlier tokens

export type Part = 'settings' | 'connection' | 'tokens' | 'developers'
type Props = { now: Manager; part: Part; connector?: Connector }

/** ManagerForm edits one part of a key manager's settings. */
export const ManagerForm = ({ now, part, connector }: Props) => {
  const t = useText()
  const form = useEdit(now, valuesOf)
  const save = useAct(
    (query: Sure) => {
      const edit = form.edit((v) => bodyOf(v, now))
      const isRenaming = namingClaims.some((member) => member in edit.body) && !query.confirm_lockout
      const title = t('managers.claims_change')
      const before = async () => isRenaming && ask({ title, body: <Text>{t('managers.claims_warning')}</Text>, label: title })
      return call('patch', '/admin/v1/key-managers/{id}', {
        path: { id: idOf(form.values.name) },
        query,
        ...edit,
        before,
        asksAlways: true,
      })
    },
    ['managers'],
  )

  return (
    <Form of={form} act={save}>
      {part === 'settings' && <General form={form} external={now.type !== builtIn} />}
      {part === 'connection' && (
        <>
          <Connection form={form} fields={connector?.connection ?? []} exists />
          <Endpoints form={form} reloadsAs={now.type} />
          <PrivateServer form={form} now={now} />
        </>
      )}
      {part === 'tokens' && (
        <>
          <Tokens form={form} />
          <Claims form={form} connector={connector} />
        </>
      )}
      {part === 'developers' && (
        <>
          <Developers form={form} exists />
          <Limits form={form} connector={connector} />
        </>
      )}
      <Submit />
    </Form>
  )
}

const mainFields = 3 // of a connector's optional ones; it lists the credentials first

/** NewManagerForm adds a key manager. Its discovery document fills in all settings that the user has not made. */
export const NewManagerForm = ({ name, connectors }: { name: string; connectors: Connector[] }) => {
  const t = useText()
  const [, go] = useLocation()
  const form = useForm(valuesOf({ name }))
  const v = form.values
  const [chosen, setChosen] = useState<string>() // until the user chooses a type, the server's address does
  const [found, setFound] = useState<Manager & { recognised?: string }>({})
  const type = chosen ?? found.type ?? 'oidc'
  const [isOpen, setOpen] = useState(false)

  const connectorOf = (type?: string) => connectors.find((c) => c.type === type)
  const connector = connectorOf(type)
  const better = found.recognised !== type && connectorOf(found.recognised)
  const isLoaded = found.type === type && found.well_known_url === v.well_known_url

  const discover = async (wanted: string | undefined) => {
    const next = await call('post', '/admin/v1/key-managers/discover', { body: { url: v.well_known_url, type: wanted, ...tlsOf(v) } })
    const [before, after] = [found, next].map((m) => valuesOf({ ...m, name, display_name: '' }))

    const learned = (Object.keys(after) as (keyof typeof v)[]).filter(
      (key) => isSame(v[key], before[key]) && !isSame(after[key], before[key]),
    )
    const changes: Partial<typeof v> = {
      ...Object.fromEntries(learned.map((key) => [key, after[key]])),
      well_known_url: after.well_known_url,
    }
    if (!wanted && next.type !== type) {
      // keep what she has typed, as far as the other connector has it too
      const isKnown = ([field]: [string, unknown]) => connectorOf(next.type)?.connection.some((f) => f.name === field)
      changes.connection = { ...after.connection, ...Object.fromEntries(Object.entries(v.connection).filter(isKnown)) }
    }
    form.setValues((now) => ({ ...now, ...changes }))
    setFound(next)
    return { next, values: { ...v, ...changes } }
  }
  const load = useAct(discover, [], undefined, 'managers.loaded')
  const create = useAct(
    async () => {
      load.reset()
      const fresh = v.well_known_url && !isLoaded ? await discover(chosen) : undefined
      if (fresh?.next.warnings?.length) throw null // the page shows them, and the next press saves
      const values = fresh?.values ?? v
      const before = async () =>
        values.global &&
        ask({ title: t('managers.make_global'), body: <Text>{t('managers.global_warning')}</Text>, label: t('managers.global_confirm') })
      const kind = fresh?.next.type ?? type
      const body = { ...bodyOf(values, { ...(fresh?.next ?? found), type: kind }), name: v.name, type: kind }
      return call('post', '/admin/v1/key-managers', { body: body as never, before })
    },
    ['managers'],
    () => go(kinds.managers.page(v.name), { state: { isNew: true } }),
  )
  const fail = (error: unknown) => {
    const isInSight = ['', 'url', 'name', ...main.map((f) => `connection.${f.name}`)]
    if (error instanceof Problem && !isInSight.includes(error.field)) setOpen(true)
  }
  const choose = (type: string) => {
    setChosen(type)
    form.setValues((now) => ({ ...now, connection: {}, constraints: [] }))
  }
  const main = connector?.connection.filter((f, i) => f.required || i < mainFields) ?? []
  return (
    <Form of={form} act={create} onError={fail}>
      <Stack>
        {better && (
          <Alert color="blue" role="note">
            <Group justify="space-between">
              {t('managers.recognised', { type: t.connector(better.display_name) ?? better.type })}
              <Button
                size="xs"
                onClick={() => {
                  choose(better.type)
                  load.mutate(better.type)
                }}
              >
                {t('managers.switch')}
              </Button>
            </Group>
          </Alert>
        )}
        <Section>
          <Stack>
            <Group align="flex-start" gap="xs">
              <TextInput
                label={t('managers.url')}
                description={t('managers.url_help')}
                type="url"
                flex="1 1 16rem"
                autoFocus
                data-autofocus
                {...form.text('well_known_url')}
              />
              <Button
                variant="default"
                mt={{ xs: 27 }}
                disabled={!v.well_known_url}
                loading={load.isPending}
                onClick={() => {
                  create.reset()
                  load.mutate(chosen)
                }}
              >
                {t('managers.read')}
              </Button>
            </Group>
            <SimpleGrid cols={columns}>
              <TextInput label={t('common.name')} description={t('managers.name_help')} required {...form.text('name')} />
              <NativeSelect
                label={t('managers.type')}
                value={type}
                onChange={(e) => choose(e.currentTarget.value)}
                data={connectors.map((c) => ({ value: c.type, label: t.connector(c.display_name) ?? c.type }))}
              />
              <ConnectionFields key={type} form={form} fields={main} />
            </SimpleGrid>
          </Stack>
        </Section>
        <details className="fold" open={isOpen} onToggle={(e) => setOpen(e.currentTarget.open)}>
          <summary>{t('common.advanced')}</summary>
          {isOpen && (
            <Stack>
              <General form={form} external isNew />
              <Connection key={type} form={form} fields={connector?.connection.filter((f) => !main.includes(f)) ?? []} />
              <PrivateServer form={form} />
              <Endpoints form={form} />
              <Tokens form={form} />
              <Claims form={form} connector={connector} />
              <Developers form={form} />
              <Limits form={form} connector={connector} />
            </Stack>
          )}
        </details>
        <Submit error={load.error} />
      </Stack>
    </Form>
  )
}

const General = ({ form, external, isNew }: { form: Input; external: boolean; isNew?: boolean }) => {
  const t = useText()
  const { cluster, tenant } = useContext(SessionContext)
  const mayShare = cluster && tenant === 'default'
  return (
    <Section title={t('managers.about')}>
      <Stack>
        {external && <TextInput label={t('access.display')} {...form.text('display_name')} />}
        <Textarea label={t('common.description')} autosize {...form.text('description')} />
        {isNew && <Switch label={t('common.enabled')} description={t('managers.enabled_help')} {...form.flag('enabled')} />}
        {isNew && (
          <Switch label={t('managers.make_global')} description={t('managers.global_help')} disabled={!mayShare} {...form.flag('global')} />
        )}
      </Stack>
    </Section>
  )
}

type ConnectionProps = { form: Input; fields: Field[]; exists?: boolean }

const ConnectionFields = ({ form, fields, exists }: ConnectionProps) => {
  const v = form.values
  const needsCredentials = offers.some((offer) => v[offer]) // not if it only validates tokens
  return (
    <Fields
      fields={fields.map((f) => ({ ...f, required: f.required && needsCredentials }))}
      values={v.connection}
      exists={exists}
      onChange={(values) => form.set('connection', values)}
      errorOf={(name) => form.errorAt(`connection.${name}`)}
    />
  )
}

const Connection = (props: ConnectionProps) => {
  const t = useText()
  return (
    props.fields.length > 0 && (
      <Section title={t('managers.connection')} intro={t('managers.connection_help')}>
        <SimpleGrid cols={columns}>
          <ConnectionFields {...props} />
        </SimpleGrid>
      </Section>
    )
  )
}

const PrivateServer = ({ form, now }: { form: Input; now?: Manager }) => (
  <Section title={useText()('issuers.private')}>
    <Stack>
      <TLSFields text={form.text} now={now} />
    </Stack>
  </Section>
)

const Limits = ({ form, connector }: { form: Input; connector?: Connector }) => {
  const t = useText()
  return (
    connector &&
    connector.application.length > 0 && (
      <Section title={t('managers.limits')} intro={t('managers.limits_help')}>
        <LimitsInput fields={connector.application} {...form.pick('constraints')} />
      </Section>
    )
  )
}

/** Endpoints edits the endpoints. With `reloadsAs`, the key manager's type, it offers to discover them again. */
const Endpoints = ({ form, reloadsAs: type }: { form: Input; reloadsAs?: string }) => {
  const t = useText()
  const v = form.values
  const tls = v.client_key ? tlsOf(v) : { ca_certificates: v.ca_certificates } // discovery cannot use a stored key
  const reload = useAct(
    () => call('post', '/admin/v1/key-managers/discover', { body: { url: v.well_known_url, type, ...tls } }),
    [],
    (found) => form.set('endpoints', { ...v.endpoints, ...found.endpoints }),
    'managers.reloaded',
  )
  return (
    <Section title={t('managers.endpoints')}>
      <Stack>
        {type && (
          <Group align="flex-end" gap="xs">
            <TextInput label={t('managers.url')} type="url" flex="1 1 16rem" {...form.text('well_known_url')} />
            <Button variant="default" disabled={!v.well_known_url} {...reload.button()}>
              {t('managers.reload')}
            </Button>
          </Group>
        )}
        <Failure error={reload.error} />
        <SimpleGrid cols={columns}>
          {endpoints.map((name) => (
            <TextInput
              key={name}
              label={t(`examples.address.${name}`)}
              type="url"
              error={form.errorAt(`endpoints.${name}`)}
              value={v.endpoints[name] ?? ''}
              onChange={(e) => form.set('endpoints', { ...v.endpoints, [name]: e.currentTarget.value })}
            />
          ))}
        </SimpleGrid>
      </Stack>
    </Section>
  )
}

const Tokens = ({ form }: { form: Input }) => {
  const t = useText()
  const uses = (['direct', 'exchanged', 'both'] as const).map((value) => ({ value, label: t(`managers.use.${value}`) }))
  return (
    <>
      <Section title={t('managers.tokens')}>
        <Stack>
          <SimpleGrid cols={columns}>
            <TextInput label={t('issuers.issuer')} description={t('issuers.issuer_help')} {...form.text('issuer')} />
            <TagsInput label={t('managers.further_issuers')} {...form.pick('further_issuers')} />
            <NativeSelect label={t('managers.use')} data={uses} {...form.text('token_type')} />
            {form.values.token_type !== 'direct' && <TextInput label={t('managers.alias')} {...form.text('alias')} />}
          </SimpleGrid>
          <Checkbox
            label={t('managers.jwts_without_iss')}
            description={t('managers.jwts_without_iss_help')}
            {...form.flag('jwts_without_iss')}
          />
          <Checkbox label={t('managers.self_validate_jwt')} description={t('managers.validate_help')} {...form.flag('self_validate_jwt')} />
          <Textarea label={t('managers.keys')} description={t('managers.keys_help')} autosize maxRows={8} {...form.text('certificates')} />
          <SigningAlgSelect {...form.text('signing_alg')} />
        </Stack>
      </Section>
      <Section title={t('managers.handling')} intro={t('managers.handling_help')}>
        <HandlingInput {...form.pick('token_handling')} />
      </Section>
    </>
  )
}

const Claims = ({ form, connector }: { form: Input; connector?: Connector }) => {
  const t = useText()
  return (
    <Section title={t('managers.claims')} intro={t('managers.claims_help')}>
      <Stack>
        <SimpleGrid cols={columns}>
          {readingLists.map((name) => (
            <TagsInput
              key={name}
              label={t(`managers.${name}`)}
              description={t(`managers.${name}_help`)}
              placeholder={form.values[name].length ? '' : connector?.[name]?.join(', ')}
              {...form.pick(name)}
            />
          ))}
          <TextInput
            label={t('managers.subject_claim')}
            description={t('managers.subject_claim_help')}
            placeholder="sub"
            {...form.text('subject_claim')}
          />
          <TextInput
            label={t('managers.max_token_lifetime')}
            description={t('managers.max_token_lifetime_help')}
            placeholder="720h"
            {...form.text('max_token_lifetime')}
          />
          <TextInput
            label={t('managers.fixed_token_lifetime')}
            description={t('managers.fixed_token_lifetime_help')}
            {...form.text('fixed_token_lifetime')}
          />
        </SimpleGrid>
        <Textarea
          label={t('managers.claim_mappings')}
          description={t('stores.mapping_help')}
          placeholder="upn = login"
          autosize
          {...form.text('claim_mappings')}
        />
        <ClaimsTrial
          rules={{ type: connector?.type, ...claimRulesOf({ ...form.values, claim_mappings: onlyPairs(form.values.claim_mappings) }) }}
        />
      </Stack>
    </Section>
  )
}

const Developers = ({ form, exists }: { form: Input; exists?: boolean }) => {
  const t = useText()
  const { name, permissions, grant_types } = form.values
  const preview = useAct(
    () => call('post', '/admin/v1/key-managers/{id}/permissions/preview', { path: { id: idOf(name) }, body: permissions }),
    [],
  )
  useResultOf(preview, permissions)
  const permit = (part: Partial<typeof permissions>) => form.set('permissions', { ...permissions, ...part })
  const kinds = (['public', 'allow', 'deny'] as const).map((value) => ({ value, label: t(`managers.permission.${value}`) }))
  const losers = preview.data?.loses_access
  return (
    <Section title={t('managers.developers')} intro={t('managers.developers_help')}>
      <Stack>
        <Group>
          {offers.map((offer) => (
            <Checkbox key={offer} label={t(`managers.${offer}`)} {...form.flag(offer)} />
          ))}
        </Group>
        <TagsInput
          label={t('clients.grants')}
          placeholder={grant_types.length ? '' : t('managers.all_grants')}
          {...form.pick('grant_types')}
        />
        <NativeSelect
          label={t('managers.permissions')}
          data={kinds}
          value={permissions.kind}
          onChange={(e) => permit({ kind: e.currentTarget.value as typeof permissions.kind })}
        />
        {permissions.kind !== 'public' && (
          <>
            <ListPicker of="roles" label={t('users.roles')} value={permissions.roles} onChange={(roles) => permit({ roles })} />
            {exists && (
              <Group>
                <Button variant="default" {...preview.button()}>
                  {t('managers.preview')}
                </Button>
              </Group>
            )}
          </>
        )}
        {losers && (
          <Text size="sm" role="status">
            {t(losers.length ? 'managers.loses' : 'managers.loses_none', { users: losers.join(', ') })}
          </Text>
        )}
        <Failure error={preview.error} />
      </Stack>
    </Section>
  )
}
