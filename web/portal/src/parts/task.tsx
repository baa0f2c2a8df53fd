import { Button, Group, Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { Link } from 'wouter'

type Props = { text: string; note?: string; tone?: 'red' | 'yellow'; children: ReactNode }

/** Task is one line of a home page: what has happened, and the button that deals with it. */
export const Task = ({ text, note, tone, children }: Props) => (
  <Group component="li" className="task" mod={{ tone }} justify="space-between" gap="xs">
    <div>
      <Text size="sm" fw={500}>
        {text}
      </Text>
      {note && (
        <Text size="xs" c="dimmed" lineClamp={2}>
          {note}
        </Text>
      )}
    </div>
    {children}
  </Group>
)

export const TaskLink = ({ to, label }: { to: string; label: string }) => (
  <Button component={Link} href={to} size="xs" variant="default">
    {label}
  </Button>
)
