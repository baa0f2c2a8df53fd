import { Anchor, Box, Text } from '@mantine/core'
import { useLocation } from 'wouter'
import { base } from '../api/client'
import { Page, Section, To } from '../parts/parts'
import { useText } from '../text/text'
import { TokenForm } from './sign-in'

/** NoAccess stands in for a page that the user may not open. `mayOperate` adds the ways to become a cluster operator. */
export const NoAccess = ({ title, mayOperate }: { title: string; mayOperate: boolean }) => {
  const t = useText()
  const [at] = useLocation()
  if (!mayOperate)
    return (
      <Page title={title} intro={t('no_access.intro')}>
        <To page={`~${base}/portal`}>{t('app.home')}</To>
      </Page>
    )
  return (
    <Page title={title} intro={t('no_access.cluster')}>
      <Section title={t('no_access.token')} intro={t('no_access.token_help')}>
        <Box maw={420}>
          <TokenForm />
        </Box>
      </Section>
      <Section title={t('no_access.account')}>
        <Text size="sm" mb="xs">
          {t('no_access.account_help', { setting: t('tokens.accounts') })}
        </Text>
        <Anchor size="sm" href={`${base}/portal/login?${new URLSearchParams({ again: '1', to: at })}`}>
          {t('common.again')}
        </Anchor>
      </Section>
    </Page>
  )
}
