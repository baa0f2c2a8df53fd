import { Group, Stack, Text } from '@mantine/core'
import { call } from '../api/client'
import { useGet } from '../api/queries'
import { moment, useText } from '../text/text'
import { useAct } from './act'
import { Failure } from './failure'
import { WriteButton } from './offer'
import { Section } from './parts'

type Kind = 'invitation' | 'password_reset' | 'verification'
type User = { id: string; email?: string; email_verified?: boolean; has_password?: boolean; user_store?: string }

/** kindFor returns the one mail that helps this user next. */
const kindFor = (u: User): Kind => (!u.has_password ? 'invitation' : u.email_verified ? 'password_reset' : 'verification')

/** UserMail sends an invitation, a verification link or a password reset link to a built-in user. */
export const UserMail = ({ user }: { user: User }) => {
  const t = useText()
  const status = useGet(['mail'], '/admin/v1/mail')
  const send = useAct(
    (kind: Kind) => call('post', '/admin/v1/users/{id}/mail', { path: { id: user.id }, body: { kind, to: user.email } }),
    ['users'],
    undefined,
    false,
  ) // the section says where the mail went
  if (user.user_store || !status.data) return null
  const kind = kindFor(user)
  const ready = status.data.enabled && Boolean(user.email)
  return (
    <Section
      title={t('mail.title')}
      intro={!status.data.enabled ? t('mail.off') : user.email ? t(`mail.${kind}_help`, { address: user.email }) : t('mail.no_address')}
    >
      {ready && (
        <Stack>
          <Group>
            <WriteButton variant="light" {...send.button(kind)}>
              {t(`mail.${kind}`)}
            </WriteButton>
          </Group>
          {send.data && (
            <Text size="sm" role="status">
              {t('mail.sent', { address: send.data.to, time: moment(t, send.data.expires_at) })}
            </Text>
          )}
          <Failure error={send.error} />
        </Stack>
      )}
    </Section>
  )
}
