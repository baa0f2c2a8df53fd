import { Group, Paper, Text } from '@mantine/core'
import { Link } from 'wouter'
import { useGet } from '../api/queries'
import { useText } from '../text/text'
import { useMayWrite, WriteButton } from './offer'
import { useRights } from './session'

/** NextStep says what usually comes after this page, and leads there. */
export const NextStep = ({ text, label, to }: { text: string; label: string; to: string }) =>
  useMayWrite() && (
    <Paper p="md" bg="var(--mantine-primary-color-light)">
      <Group justify="space-between">
        <Text size="sm" style={{ flex: '1 1 16rem' }}>
          {text}
        </Text>
        <WriteButton component={Link} href={to} size="xs">
          {label}
        </WriteButton>
      </Group>
    </Paper>
  )

/** useGatewayStep returns the step that leads an operator to the first gateway, until one is connected. */
export const useGatewayStep = () => {
  const t = useText()
  const { cluster } = useRights()
  const gateways = useGet(['gateways', 'live'], '/admin/v1/gateways', {}, { enabled: cluster })
  return gateways.data?.items.some((g) => g.live) === false ? { label: t('overview.step.gateway'), to: '/gateways?new' } : undefined
}

export const ConnectGatewayNext = () => {
  const t = useText()
  const step = useGatewayStep()
  return step && <NextStep text={t('next.gateway')} {...step} />
}
