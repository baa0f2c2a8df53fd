import { Alert, Anchor, List, Text } from '@mantine/core'
import { Link } from 'wouter'
import type { components } from '../api/schema'
import { moment, useText } from '../text/text'

/** KnownSecrets says who has left an application's team, and links to the secrets that are not replaced yet. page is the application's. */
export const KnownSecrets = ({ of, page }: { of: components['schemas']['KnownSecrets']; page: string }) => {
  const t = useText()
  const names = of.left.map(
    (l) => `${l.group ? t('known.group', { name: l.group }) : (l.username ?? t('known.deleted'))} (${moment(t, l.left_at)})`,
  )
  return (
    <Alert color="yellow" role="status" title={t('known.title')}>
      <Text size="sm">
        {t('known.left', { names: names.join(', ') })} {t('known.help')}
      </Text>
      <List size="sm" mt="xs">
        {of.keys.map((k) => (
          <List.Item key={k.id}>
            <Anchor inherit component={Link} href={`${page}/${k.id}`}>
              {t('known.key', { name: k.consumer_key })}
            </Anchor>
          </List.Item>
        ))}
        {of.api_keys.map((k) => (
          <List.Item key={k.id}>
            <Anchor inherit component={Link} href={`${page}?tab=api-keys`}>
              {t('known.api_key', { name: k.name || k.id })}
            </Anchor>
          </List.Item>
        ))}
      </List>
    </Alert>
  )
}
