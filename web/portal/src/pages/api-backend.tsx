import { Stack, Switch, type SwitchProps, TagsInput, type TagsInputProps, TextInput, type TextInputProps } from '@mantine/core'
import type { components } from '../api/schema'
import { Section } from '../parts/parts'
import { useText } from '../text/text'

type Settings = Pick<components['schemas']['API'], 'claim_headers' | 'backend_jwt' | 'token_header' | 'websocket_token'>

/** backendOf returns the settings that BackendFields edits, for the form or for a request. */
export const backendOf = (api: Settings) => ({
  claim_headers: api.claim_headers ?? [], backend_jwt: api.backend_jwt ?? false, token_header: api.token_header ?? '', websocket_token: api.websocket_token ?? false,
})

/** BackendFields edits what an API's backend learns, and where its tokens may come from. */
export const BackendFields = ({ claims, jwt, header, websocket }: { claims: TagsInputProps; jwt: SwitchProps; header: TextInputProps; websocket: SwitchProps }) => {
  const t = useText()
  return (
    <Section title={t('apis.backend')} intro={t('apis.backend_help')}>
      <Stack>
        <TagsInput label={t('apis.claim_headers')} description={t('apis.claim_headers_help')} {...claims} />
        <Switch label={t('apis.backend_jwt')} description={t('apis.backend_jwt_help')} {...jwt} />
        <TextInput label={t('apis.token_header')} description={t('apis.token_header_help')} {...header} />
        <Switch label={t('apis.websocket_token')} description={t('apis.websocket_token_help')} {...websocket} />
      </Stack>
    </Section>
  )
}
