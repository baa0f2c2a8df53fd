import { ActionIcon, Anchor, Badge, Box, Button, Code, CopyButton, Group, Paper, Skeleton, Stack, Text, Title } from '@mantine/core'
import { useEffect, type PropsWithChildren, type ReactNode } from 'react'
import { Link } from 'wouter'
import type { Key } from '../text/en'
import { useText } from '../text/text'
import { PageWarnings } from './warnings'

/** Back names the list that a page belongs to. `label` is a text's key, unless `name` replaces it. */
export type Back = { to: string; label: Key; name?: string }
type PageProps = { title: string; intro?: string; back?: Back; state?: ReactNode; actions?: ReactNode; children: ReactNode }

/** Page is the layout of every page: a single h1, an introduction and action buttons. */
export const Page = ({ title, intro, back, state, actions, children }: PageProps) => {
  const t = useText()
  useEffect(() => {
    document.title = `${title} · ${t('app.name')}`
  }, [title, t])
  const above = back && (back.name ?? t(back.label))
  return (
    <Stack>
      {back && (
        <Anchor component={Link} href={back.to} size="sm" className="back" aria-label={t('common.back_to', { list: above! })}>
          ← {above}
        </Anchor>
      )}
      <Group justify="space-between" align="flex-start" wrap="wrap">
        <Box flex="1 1 16rem">
          <Group gap="0.25rem 0.75rem">
            <Title order={1} size="h2">
              {title}
            </Title>
            {state}
          </Group>
          {intro && (
            <Text size="sm" c="dimmed" mt={4}>
              {intro}
            </Text>
          )}
        </Box>
        {actions && (
          <Group gap="xs" className="actions">
            {actions}
          </Group>
        )}
      </Group>
      <PageWarnings />
      {children}
    </Stack>
  )
}

/** Hint is a quiet sentence beside the content, and Small a quiet line below a value. */
export const Hint = (props: PropsWithChildren) => <Text size="sm" c="dimmed" {...props} />
export const Small = (props: PropsWithChildren) => <Text size="xs" c="dimmed" {...props} />

/** To links to a page of the portal. */
export const To = ({ page, ...props }: PropsWithChildren<{ page: string }>) => <Anchor component={Link} href={page} {...props} />

/** Figure shows one important value. `tone` colours it. */
export const Figure = ({ name, value, note, tone }: { name: string; value: string; note?: string; tone?: string }) => (
  <Paper withBorder p="md">
    <Hint>{name}</Hint>
    <Text fz={{ base: 20, md: 24 }} fw={600} c={tone && `var(--${tone})`}>
      {value}
    </Text>
    {note && <Small>{note}</Small>}
  </Paper>
)

/** Section renders a part of a page with an optional title. */
export const Section = ({
  title,
  intro,
  actions,
  children,
}: {
  title?: string
  intro?: string
  actions?: ReactNode
  children: ReactNode
}) => (
  <Paper withBorder p={{ base: 'md', sm: 'lg' }} component="section">
    {title && (
      <Group justify="space-between" className="section-head" align="flex-start" gap="xs">
        <Box flex={intro ? '1 1 16rem' : undefined}>
          <Title order={2} size="h5">
            {title}
          </Title>
          {intro && <Hint>{intro}</Hint>}
        </Box>
        {actions}
      </Group>
    )}
    {children}
  </Paper>
)

export const Empty = ({ children }: { children: ReactNode }) => (
  <Paper withBorder className="empty">
    <Hint>{children}</Hint>
  </Paper>
)

export const Loading = () => {
  const t = useText()
  return (
    <Stack role="status" aria-label={t('common.loading')}>
      {[1, 2, 3].map((n) => (
        <Skeleton key={n} height={40} />
      ))}
    </Stack>
  )
}

/** State shows an on or off status with both text and colour. */
export const State = ({ on, yes, no }: { on: boolean; yes?: string; no?: string }) => {
  const t = useText()
  return <Badge color={on ? 'green' : 'gray'}>{on ? (yes ?? t('common.enabled')) : (no ?? t('common.disabled'))}</Badge>
}

/** Copyable shows a value with a copy button. */
export const Copyable = ({ value, label, block }: { value: string; label: string; block?: boolean }) => {
  const t = useText()
  return (
    <Box>
      <Group justify="space-between" wrap="nowrap" mb={4}>
        <Text size="sm" fw={500}>
          {label}
        </Text>
        <CopyButton value={value}>
          {({ copied, copy }) => (
            <Button
              size="compact-xs"
              variant="subtle"
              flex="none"
              onClick={copy}
              aria-label={`${t(copied ? 'common.copied' : 'common.copy')}: ${label}`}
            >
              {copied ? t('common.copied') : t('common.copy')}
            </Button>
          )}
        </CopyButton>
      </Group>
      <Code block={block ?? true} tabIndex={0} style={{ overflowWrap: 'anywhere', whiteSpace: 'pre-wrap' }}>
        {value}
      </Code>
    </Box>
  )
}

export const IconButton = ({ label, onClick, children }: { label: string; onClick: () => void; children: ReactNode }) => (
  <ActionIcon variant="subtle" color="gray" size="lg" aria-label={label} title={label} onClick={onClick}>
    {children}
  </ActionIcon>
)
