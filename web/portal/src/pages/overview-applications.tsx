import { Anchor, Badge, Button, Group, Progress, SimpleGrid, Stack, Text, Title } from '@mantine/core'
import { useQueries, useQuery } from '@tanstack/react-query'
import { Link } from 'wouter'
import { call } from '../api/client'
import { listOpenUsage } from '../parts/calls'
import { DeprecatedBadge } from '../parts/deprecation'
import { Failure } from '../parts/failure'
import { Rows } from '../parts/listing'
import { Hint, Loading, Section, Small, To } from '../parts/parts'
import { describeLimits } from '../parts/plans'
import { stateColours, titleOf } from '../parts/subscriptions'
import { Task, TaskLink } from '../parts/task'
import { count, moment, useText } from '../text/text'
import { pageOf } from './application-data'
import {
  listTodos,
  listTroubles,
  readApplications,
  toneOf,
  usagePage,
  type Access,
  type Application,
  type Todo,
  type Usage,
} from './overview-todos'

const mostUsages = 40 // each is a request
const mostRefusals = 5

/** OwnApplications shows what needs a developer's attention, what is left to each of her applications, and their latest refusals. */
export const OwnApplications = () => {
  const t = useText()
  const { data, error, isPending } = useQuery({
    queryKey: ['applications', 'home'],
    staleTime: 0,
    refetchInterval: 60_000,
    queryFn: ({ signal }) => readApplications(signal),
  })
  const subscribed = data?.items.flatMap((a) => a.subscriptions.map((s) => ({ a, s }))) ?? []
  const counted = subscribed.filter(({ s }) => s.state === 'active' || s.state === 'blocked')
  const asked = counted.slice(0, mostUsages)
  const usages = useQueries({
    queries: asked.map(({ s: { id } }) => ({
      queryKey: ['subscriptions', 'usage', 'home', id],
      staleTime: 0,
      refetchInterval: 60_000,
      queryFn: ({ signal }: { signal: AbortSignal }) =>
        call('get', '/devportal/v1/subscriptions/{id}/usage', { path: { id }, query: { by: 'hour' }, signal }),
    })),
  })
  const openUsages = useQueries({
    queries: (data?.items ?? []).map(({ id }) => ({
      queryKey: ['subscriptions', 'usage', 'open', id],
      staleTime: 0,
      refetchInterval: 60_000,
      queryFn: ({ signal }: { signal: AbortSignal }) => listOpenUsage(id, signal),
    })),
  })
  if (isPending) return <Loading />
  if (!data?.items.length) return <Failure error={error} />

  const open = data.items.flatMap((a, i) =>
    (openUsages[i].data ?? []).map((usage) => {
      const { api, api_title, api_deprecated, api_sunset_at } = usage
      const s: Access = { id: `${a.id}/${api}`, api, api_title, application: a.id, state: 'active', api_deprecated, api_sunset_at }
      return { a, s, usage }
    }),
  )
  const all: { a: Application; s: Access }[] = [...subscribed, ...open]
  const usageOf = (s: Access): Usage | undefined =>
    open.find((one) => one.s === s)?.usage ?? usages[asked.findIndex((one) => one.s === s)]?.data
  const urgency = (todo: Todo) => ['red', 'yellow', undefined].indexOf(todo.tone)
  const todos = [...all.flatMap(({ a, s }) => listTodos(t, a, s, usageOf(s))), ...data.items.flatMap((a) => listTroubles(t, a))].sort(
    (a, b) => urgency(a) - urgency(b),
  )
  const refusals = all
    .flatMap(({ a, s }) => usageOf(s)?.refusals.map((r) => ({ ...r, a, s })) ?? [])
    .sort((a, b) => b.at - a.at)
    .slice(0, mostRefusals)
  const isPartial = data.hasMore || counted.length > asked.length
  return (
    <>
      <Failure error={error ?? [...usages, ...openUsages].find((u) => u.error)?.error} />
      {todos.length > 0 && (
        <Section title={t('home.attention')}>
          <ul className="tasks">
            {todos.map(({ to, label, ...todo }, i) => (
              <Task key={i} {...todo}>
                <TaskLink to={to} label={label} />
              </Task>
            ))}
          </ul>
        </Section>
      )}
      <Section
        title={t('home.applications')}
        intro={isPartial ? t('home.some_applications') : undefined}
        actions={
          <Button component={Link} href="/catalogue" size="xs">
            {t('subs.find')}
          </Button>
        }
      >
        <SimpleGrid cols={{ base: 1, md: Math.min(data.items.length, 2) }}>
          {data.items.map((a) => (
            <Stack key={a.id} className="framed" gap="sm" p="md">
              <Group gap="xs">
                <Title order={3} size="h6">
                  <Anchor component={Link} href={pageOf(a.id)} inherit>
                    {a.name}
                  </Anchor>
                </Title>
                {a.suspended && <Badge color="gray">{t(a.enabled === false ? 'common.disabled' : 'apps.suspended')}</Badge>}
              </Group>
              {!all.some((one) => one.a === a) && <Hint>{t('subs.empty')}</Hint>}
              {all
                .filter((one) => one.a === a)
                .map(({ s }) => (
                  <Subscribed key={s.id} of={s} usage={usageOf(s)} />
                ))}
            </Stack>
          ))}
        </SimpleGrid>
      </Section>
      {refusals.length > 0 && (
        <Section title={t('calls.refusals')}>
          <Rows
            rows={refusals}
            rowKey={(r) => r.s.id + r.key_type + r.reason}
            columns={[
              { head: t('calls.when'), cell: (r) => <span className="one-line">{moment(t, r.at)}</span> },
              {
                head: t('api_keys.api'),
                cell: (r) => (
                  <>
                    <To page={usagePage(r.s)}>{titleOf(r.s)}</To>
                    <Text size="xs" c="dimmed" miw="9rem">
                      {r.a.name} · {t(`apps.type.${r.key_type}`)}
                    </Text>
                  </>
                ),
              },
              {
                head: t('calls.reason'),
                cell: (r) => (
                  <>
                    {r.reason}
                    <Text size="xs" c="dimmed" lang="en">
                      {r.message}
                    </Text>
                  </>
                ),
              },
            ]}
          />
        </Section>
      )}
    </>
  )
}

const Subscribed = ({ of: s, usage }: { of: Access; usage?: Usage }) => {
  const t = useText()
  const limits = s.state === 'active' ? (usage?.limits ?? []) : []
  return (
    <Stack gap={6} className="subscribed">
      <Group gap={0}>
        <Text size="sm" fw={500}>
          {titleOf(s)}
        </Text>
        {s.state !== 'active' && (
          <Badge color={stateColours[s.state]} ml="xs">
            {t(`subs.state.${s.state}`)}
          </Badge>
        )}
        {s.api_disabled && (
          <Badge color="gray" ml="xs">
            {t('subs.api_disabled')}
          </Badge>
        )}
        <DeprecatedBadge of={{ deprecated: s.api_deprecated, sunset_at: s.api_sunset_at }} />
        {usage?.plan && (
          <Text size="xs" c="dimmed" ml="auto">
            {t('plans.plan')}: {usage.plan.name}
          </Text>
        )}
      </Group>
      {s.state === 'active' && usage && !limits.length && (
        <Small>{usage.plan ? describeLimits(t, usage.plan) : t('plans.unlimited')}</Small>
      )}
      {limits.map((l) => {
        const name = `${t(`calls.left.${l.kind}`)} · ${t(`apps.type.${l.key_type}`)}`
        const tone = toneOf(l)
        return (
          <div key={name}>
            <Group justify="space-between" gap={0} mb={2}>
              <Small>{name}</Small>
              <Text size="xs" fw={600} c={tone && `var(--${tone})`}>
                {t('calls.left_of', { left: count(t, l.remaining), limit: count(t, l.limit) })}
              </Text>
            </Group>
            <Progress
              size="sm"
              value={(100 * l.remaining) / l.limit}
              color={tone && `var(--${tone})`}
              aria-label={`${titleOf(s)}: ${name}`}
            />
          </div>
        )
      })}
    </Stack>
  )
}
