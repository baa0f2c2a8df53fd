import { Stack, Switch, type SwitchProps, TagsInput, type TagsInputProps } from '@mantine/core'
import type { components } from '../api/schema'
import { Section } from '../parts/parts'
import { useText } from '../text/text'

type Settings = Pick<components['schemas']['API'], 'allowed_origins' | 'allow_cookies'>

/** originsOf returns the settings that OriginFields edits, for the form or for a request. */
export const originsOf = (api: Settings = {}) => ({ allowed_origins: api.allowed_origins ?? [], allow_cookies: api.allow_cookies ?? false })

/** OriginFields edits which web pages may call an API. */
export const OriginFields = ({ origins, cookies }: { origins: TagsInputProps; cookies: SwitchProps }) => {
  const t = useText()
  return (
    <Section title={t('apis.pages')} intro={t('apis.pages_help')}>
      <Stack>
        <TagsInput label={t('clients.origins')} description={t('apis.origins_help')} {...origins} />
        <Switch label={t('apis.cookies')} description={t('apis.cookies_help')} {...cookies} />
      </Stack>
    </Section>
  )
}
