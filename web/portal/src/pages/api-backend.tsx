import {
  Alert,
  Badge,
  Group,
  SimpleGrid,
  Stack,
  Switch,
  TagsInput,
  Text,
  TextInput,
  type SwitchProps,
  type TagsInputProps,
  type TextInputProps,
} from '@mantine/core'
import { call } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { AccessPreview, tryCall } from '../parts/access-changes'
import { useAct } from '../parts/act'
import { DurationInput } from '../parts/duration'
import { Failure } from '../parts/failure'
import type { useForm } from '../parts/form'
import { labelOf } from '../parts/labels'
import { Rows } from '../parts/listing'
import { WriteButton } from '../parts/offer'
import { numberOf } from '../parts/parse'
import { Section } from '../parts/parts'
import { managerName } from '../parts/references'
import { useRights } from '../parts/session'
import { useText } from '../text/text'

type Settings = Pick<components['schemas']['API'], 'claim_headers' | 'backend_jwt' | 'access_tokens' | 'token_header' | 'websocket_token'>

/** backendOf returns the settings that BackendFields edits, for the form or for a request. */
export const backendOf = (api: Settings) => ({
  claim_headers: api.claim_headers ?? [],
  backend_jwt: api.backend_jwt ?? false,
  access_tokens: api.access_tokens ?? true,
  token_header: api.token_header ?? '',
  websocket_token: api.websocket_token ?? false,
})

/** BackendFields edits what an API's backend learns, and where its tokens may come from. */
export const BackendFields = ({
  claims,
  jwt,
  tokens,
  header,
  websocket,
}: {
  claims: TagsInputProps
  jwt: SwitchProps
  tokens: SwitchProps
  header: TextInputProps
  websocket: SwitchProps
}) => {
  const t = useText()
  return (
    <Section title={t('apis.backend')} intro={t('apis.backend_help')}>
      <Stack>
        <TagsInput label={t('apis.claim_headers')} description={t('apis.claim_headers_help')} {...claims} />
        <Switch label={t('apis.backend_jwt')} description={t('apis.backend_jwt_help')} {...jwt} />
        <Switch label={t('apis.access_tokens')} description={t('apis.access_tokens_help')} {...tokens} />
        <TextInput label={t('apis.token_header')} description={t('apis.token_header_help')} {...header} />
        <Switch label={t('apis.websocket_token')} description={t('apis.websocket_token_help')} {...websocket} />
      </Stack>
    </Section>
  )
}

/** AddressFields edits where the gateways' reverse proxy sends an API's requests. */
export const AddressFields = ({ backend, sandbox }: { backend: TextInputProps; sandbox: TextInputProps }) => {
  const t = useText()
  return (
    <SimpleGrid cols={{ base: 1, sm: 2 }}>
      <TextInput
        label={t('apis.backend_url')}
        description={t('apis.backend_url_help')}
        placeholder="http://orders.internal:3000"
        {...backend}
      />
      <TextInput label={t('apis.sandbox_backend')} description={t('apis.sandbox_backend_help')} {...sandbox} />
    </SimpleGrid>
  )
}

type Forwarding = Pick<components['schemas']['API'], 'keep_host' | 'backend_timeout' | 'pass_identity' | 'pass_preflights'>

/** forwardingOf returns the values of ForwardingFields, and forwardingBody their members of a request. */
export const forwardingOf = (api: Forwarding = {}) => ({
  keep_host: api.keep_host ?? false,
  pass_identity: api.pass_identity ?? false,
  pass_preflights: api.pass_preflights ?? false,
  backend_timeout: String(api.backend_timeout ?? ''),
})
export const forwardingBody = (v: ReturnType<typeof forwardingOf>) => ({
  keep_host: v.keep_host || undefined,
  pass_identity: v.pass_identity || undefined,
  pass_preflights: v.pass_preflights || undefined,
  backend_timeout: v.backend_timeout ? numberOf(v.backend_timeout) : undefined,
})

/** ForwardingFields edits how the gateways' reverse proxy calls the backend. */
export const ForwardingFields = <T extends ReturnType<typeof forwardingOf>>({ form }: { form: ReturnType<typeof useForm<T>> }) => {
  const t = useText()
  return (
    <>
      <DurationInput
        label={t('apis.backend_timeout')}
        description={t('apis.backend_timeout_help')}
        preset={600}
        {...form.pick('backend_timeout')}
      />
      <Switch label={t('apis.keep_host')} description={t('apis.keep_host_help')} {...form.flag('keep_host')} />
      <Switch label={t('apis.pass_identity')} description={t('apis.pass_identity_help')} {...form.flag('pass_identity')} />
      <Switch label={t('apis.pass_preflights')} description={t('apis.pass_preflights_help')} {...form.flag('pass_preflights')} />
    </>
  )
}

export const Unconfirmed = ({ of }: { of: { unconfirmed?: boolean } }) => {
  const t = useText()
  return (
    of.unconfirmed && (
      <Badge variant="light" color="yellow" autoContrast ml="xs">
        {t('apis.waits')}
      </Badge>
    )
  )
}

/** Difference sets what is in force beside what waits. Of a new API, nothing is in force. */
const Difference = ({ of, isNew }: { of: components['schemas']['APIChange'][]; isNew: boolean }) => {
  const t = useText()
  type Change = (typeof of)[number]
  const textOf = (c: Change, value: string) =>
    c.name === 'key_managers' ? value.replace(/[^\s,"[\]]+/g, (name) => managerName(t, name)) : value
  return (
    <div className="difference">
      <Rows
        rows={of}
        rowKey={(c) => c.kind + c.name}
        columns={[
          {
            head: t('draft.setting'),
            cell: (c) => <b>{labelOf(t, c.name) ?? c.name}</b>,
          },
          ...(isNew ? [] : [{ head: t('draft.before'), cell: (c: Change) => (c.before ? <del>{textOf(c, c.before)}</del> : '–') }]),
          {
            head: t(isNew ? 'draft.value' : 'draft.after'),
            cell: (c) => (!c.after ? '–' : isNew ? textOf(c, c.after) : <ins>{textOf(c, c.after)}</ins>),
          },
        ]}
      />
    </div>
  )
}

/** Confirmation shows what of an API waits for an administrator. She can confirm it, and its developer can withdraw a draft. */
export const Confirmation = ({ id, isOwner }: { id: string; isOwner: boolean }) => {
  const t = useText()
  const { admin, cluster } = useRights()
  const path = { id }
  const seen = useGet(['apis', id, 'confirmation'], '/admin/v1/apis/{id}/confirmation', { path }).data
  const match = `"${seen?.generation}"`
  const confirm = useAct(() => call('post', '/admin/v1/apis/{id}/confirmation', { path, match, body: {} }), ['apis', 'subscriptions'])
  const withdraw = useAct(() => call('delete', '/admin/v1/apis/{id}/draft', { path, match }), ['apis'])

  const warnings = confirm.data?.warnings?.map((text) => (
    <Text key={text} size="sm" lang="en">
      {text}
    </Text>
  ))
  if (!seen?.unconfirmed && !seen?.waiting_for.length)
    return (
      warnings && (
        <Alert color="yellow" variant="light" role="status">
          {warnings}
        </Alert>
      )
    )

  const names = seen.waiting_for.join(', ')
  const help = seen.has_draft ? 'apis.draft_help' : seen.unconfirmed ? 'apis.new_help' : 'apis.unconfirmed_help'
  return (
    <Alert
      color="yellow"
      variant="light"
      role="status"
      styles={{ body: { minWidth: 0 } }}
      title={t(seen.unconfirmed ? 'apis.to_confirm' : 'apis.unconfirmed', { names })}
    >
      <Stack align="flex-start" gap="xs" style={{ overflowWrap: 'anywhere' }}>
        <Text size="sm">{t(help)}</Text>
        {seen.changes.length > 0 && <Difference of={seen.changes} isNew={!seen.has_draft} />}
        {!seen.unconfirmed && (
          <>
            <Text size="sm">
              <b>{t('catalogue.audience')}:</b> {seen.audience.join(', ') || '–'}
            </Text>
            <Text size="sm">
              <b>{t('apis.scopes')}:</b> {seen.scopes.join(', ') || '–'}
            </Text>
          </>
        )}
        {warnings}
        {admin && seen.unconfirmed && (
          <AccessPreview of={[id, seen.generation]} ask={() => tryCall('post', '/admin/v1/apis/{id}/confirmation', { path, body: {} })} />
        )}
        {admin && (
          <Text size="sm">
            {t('apis.confirm_help')}
            {names && ` ${t('apis.confirm_there', { names })}`}
          </Text>
        )}
        {admin && !cluster && confirm.isSuccess && <Text size="sm">{t('apis.confirm_global')}</Text>}
        <Failure error={confirm.error ?? withdraw.error} />
        <Group gap="xs">
          {admin && (
            <WriteButton size="xs" {...confirm.button()}>
              {t('apis.confirm')}
            </WriteButton>
          )}
          {isOwner && seen.has_draft && (
            <WriteButton size="xs" variant="default" {...withdraw.button()}>
              {t('apis.withdraw')}
            </WriteButton>
          )}
        </Group>
      </Stack>
    </Alert>
  )
}
