import { SimpleGrid, Stack, Switch, TagsInput, TextInput, type SwitchProps, type TagsInputProps, type TextInputProps } from '@mantine/core'
import type { components } from '../api/schema'
import { DurationInput } from '../parts/duration'
import type { useForm } from '../parts/form'
import { numberOf } from '../parts/parse'
import { Section } from '../parts/parts'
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

type Forwarding = Pick<
  components['schemas']['API'],
  'keep_host' | 'keep_origin' | 'encoded_slashes' | 'backend_timeout' | 'pass_identity' | 'pass_preflights'
>

/** forwardingOf returns the values of ForwardingFields, and forwardingBody their members of a request. */
export const forwardingOf = (api: Forwarding = {}) => ({
  keep_host: api.keep_host ?? false,
  keep_origin: api.keep_origin ?? false,
  encoded_slashes: api.encoded_slashes ?? false,
  pass_identity: api.pass_identity ?? false,
  pass_preflights: api.pass_preflights ?? false,
  backend_timeout: String(api.backend_timeout ?? ''),
})
export const forwardingBody = (v: ReturnType<typeof forwardingOf>) => ({
  keep_host: v.keep_host || undefined,
  keep_origin: v.keep_origin || undefined,
  encoded_slashes: v.encoded_slashes || undefined,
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
      <Switch label={t('apis.keep_origin')} description={t('apis.keep_origin_help')} {...form.flag('keep_origin')} />
      <Switch label={t('apis.encoded_slashes')} description={t('apis.encoded_slashes_help')} {...form.flag('encoded_slashes')} />
      <Switch label={t('apis.pass_identity')} description={t('apis.pass_identity_help')} {...form.flag('pass_identity')} />
      <Switch label={t('apis.pass_preflights')} description={t('apis.pass_preflights_help')} {...form.flag('pass_preflights')} />
    </>
  )
}
