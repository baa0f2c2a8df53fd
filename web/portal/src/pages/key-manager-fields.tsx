import { Button, Checkbox, Group, NativeSelect, SimpleGrid, Stack, Switch, TagsInput, Text, Textarea, TextInput } from '@mantine/core'
import { useContext } from 'react'
import { call } from '../api/client'
import { useAct } from '../parts/act'
import { ClaimsTrial } from '../parts/claims'
import { Failure } from '../parts/failure'
import { Fields, type Field } from '../parts/fields'
import { idOf, onlyPairs } from '../parts/mapping'
import { Section } from '../parts/parts'
import { ListPicker } from '../parts/picker'
import { useResultOf } from '../parts/result'
import { TLSFields, tlsOf } from '../parts/server-tls'
import { SessionContext } from '../parts/session'
import { SigningAlgSelect } from '../parts/signing-alg'
import { useText } from '../text/text'
import { HandlingInput, LimitsInput } from './key-manager-rules'
import { claimRulesOf, offers, readingLists, type Connector, type Input, type Manager } from './key-manager-values'

export const columns = { base: 1, sm: 2 }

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

export const General = ({ form, external, isNew }: { form: Input; external: boolean; isNew?: boolean }) => {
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

export const ConnectionFields = ({ form, fields, exists }: ConnectionProps) => {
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

export const Connection = (props: ConnectionProps) => {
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

export const PrivateServer = ({ form, now }: { form: Input; now?: Manager }) => (
  <Section title={useText()('issuers.private')}>
    <Stack>
      <TLSFields text={form.text} now={now} />
    </Stack>
  </Section>
)

export const Limits = ({ form, connector }: { form: Input; connector?: Connector }) => {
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
export const Endpoints = ({ form, reloadsAs: type }: { form: Input; reloadsAs?: string }) => {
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

export const Tokens = ({ form }: { form: Input }) => {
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

export const Claims = ({ form, connector }: { form: Input; connector?: Connector }) => {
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

export const Developers = ({ form, exists }: { form: Input; exists?: boolean }) => {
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
