import { Button, Card, Group, SimpleGrid, Text, Title } from '@mantine/core'
import { useQueries } from '@tanstack/react-query'
import { useState } from 'react'
import { Link } from 'wouter'
import { base, call } from '../api/client'
import { useMayWrite } from '../parts/offer'
import { Loading, Page, State } from '../parts/parts'
import { QuorumWarning, useStatus } from '../parts/quorum'
import { useRights, type Right } from '../parts/session'
import type { Key } from '../text/en'
import { useText } from '../text/text'
import { Dashboard } from './dashboard'
import { BusyAPIs, Waiting } from './overview-apis'
import { OwnApplications } from './overview-applications'

/** Step is a task. `to` leads to where it starts, and `then` to its list once the task is done. */
type Step = { to: string; then?: string; title: Key; help: Key; who: Right; done?: () => Promise<boolean> }

const some = async (list: Promise<{ items: unknown[] }>, atLeast = 1) => (await list).items.length >= atLeast
const skipped = `keyraft-steps-skipped${base}`
const query = { limit: 2 }

/** hasRevoked looks for a revocation in the audit log. A sign-out is none, and a log too long to search is no beginner's. */
const hasRevoked = async () => {
  const { items, next_cursor } = await call('get', '/admin/v1/audit', { query: { action: 'revoke' } })
  return Boolean(next_cursor) || items.some((row) => row.kind !== 'grant' && row.kind !== 'session')
}

// firstSteps lead from an empty cluster to a gateway that refuses a revoked token. Each step's page links to the next.
const firstSteps: Step[] = [
  {
    to: '/apis/new',
    then: '/apis',
    title: 'overview.step.api',
    help: 'overview.step.api_help',
    who: 'apis',
    done: () => some(call('get', '/admin/v1/apis', { query })),
  },
  {
    to: '/catalogue',
    title: 'overview.step.key',
    help: 'overview.step.key_help',
    who: 'developer',
    done: () => some(call('get', '/devportal/v1/applications', { query })),
  },
  {
    to: '/gateways?new',
    then: '/gateways',
    title: 'overview.step.gateway',
    help: 'overview.step.gateway_help',
    who: 'cluster',
    done: async () => (await call('get', '/admin/v1/gateways')).items.some((g) => g.instance),
  },
  { to: '/revoke', title: 'overview.step.revoke', help: 'overview.step.revoke_help', who: 'admin', done: hasRevoked },
]

const laterSteps: Step[] = [
  {
    to: '/users',
    title: 'overview.step.user',
    help: 'overview.step.user_help',
    who: 'admin',
    done: () => some(call('get', '/admin/v1/users', { query })),
  },
  {
    to: '/access',
    title: 'overview.step.scope',
    help: 'overview.step.scope_help',
    who: 'admin',
    done: () => some(call('get', '/admin/v1/scopes', { query })),
  },
  {
    to: '/key-managers',
    title: 'overview.step.key_manager',
    help: 'overview.step.key_manager_help',
    who: 'admin',
    done: () => some(call('get', '/admin/v1/key-managers', { query }), 2),
  },
  { to: '/applications', title: 'overview.step.application', help: 'overview.step.application_help', who: 'developer' },
]

/** useSteps returns the steps that the user may take, and whether each is done. */
const useSteps = (all: Step[]) => {
  const rights = useRights()
  const mayWrite = useMayWrite()
  const steps = all.filter((step) => mayWrite && rights[step.who])
  const checks = useQueries({
    queries: steps.map((step) => ({ queryKey: ['done', step.to], queryFn: () => step.done?.() ?? false, staleTime: 0, retry: false })),
  })
  return steps.map((step, i) => ({ ...step, isDone: checks[i].data, isKnown: checks[i].isSuccess, isPending: checks[i].isPending }))
}

/** Overview begins with the first steps. Once they are done or skipped, only an administrator still finds them, below the dashboard. */
const Overview = () => {
  const t = useText()
  const { admin, apis, developer } = useRights()
  const first = useSteps(firstSteps)
  const later = useSteps(laterSteps).filter((step) => step.isKnown && !step.isDone)
  const [hidden, setHidden] = useState(localStorage.getItem(skipped) !== null)
  const skip = () => {
    localStorage.setItem(skipped, 'true')
    setHidden(true)
  }
  const leads = !(admin && hidden) && first.some((step) => step.isKnown && !step.isDone)
  const status = useStatus()
  if (!apis && !developer)
    return (
      <Page title={t('overview.title')} intro={t('overview.nothing')}>
        {null}
      </Page>
    )
  const quorum = <QuorumWarning status={status.data} link />
  if (first.some((step) => step.isPending))
    return (
      <Page title={t('overview.title')}>
        {quorum}
        <Loading />
      </Page>
    )
  const progress = first.length > 1 && t('overview.progress', { n: first.filter((step) => step.isDone).length, all: first.length })
  const hide = admin && leads && (
    <Button variant="subtle" size="compact-sm" onClick={skip}>
      {t('overview.hide')}
    </Button>
  )
  const steps = (
    <>
      <Group gap="xs">
        <Title order={2} size="h5">
          {t('overview.first')}
        </Title>
        <Text size="sm" c="dimmed" mr="auto">
          {progress}
        </Text>
        {hide}
      </Group>
      <Cards of={first} numbered />
    </>
  )
  return (
    <Page title={t('overview.title')}>
      {quorum}
      {apis && <Waiting hidesEmpty={leads} />}
      {leads && steps}
      {apis && <BusyAPIs hidesEmpty={leads} />}
      {developer && !admin && <OwnApplications />}
      {admin && <Dashboard />}
      {admin && !leads && first.length > 0 && steps}
      {admin && later.length > 0 && (
        <>
          <Title order={2} size="h5">
            {t('overview.later')}
          </Title>
          <Cards of={later} />
        </>
      )}
    </Page>
  )
}
export default Overview

const Cards = ({ of, numbered }: { of: ReturnType<typeof useSteps>; numbered?: boolean }) => {
  const t = useText()
  const next = numbered && of.find((step) => !step.isDone)
  return (
    <SimpleGrid cols={{ base: 1, xs: 2, lg: Math.max(2, of.length) }}>
      {of.map((step, i) => (
        <Card
          key={step.to}
          component={Link}
          href={(step.isDone && step.then) || step.to}
          withBorder
          c="inherit"
          mod={{ next: step === next }}
        >
          <Text size="sm" fw={600}>
            {numbered && `${i + 1}. `}
            {t(step.title)}
          </Text>
          <Text size="sm" c="dimmed" mt={4} mb="auto">
            {t(step.help)}
          </Text>
          {step.isDone && (
            <Group mt="xs">
              <State on yes={t('overview.done')} />
            </Group>
          )}
        </Card>
      ))}
    </SimpleGrid>
  )
}
