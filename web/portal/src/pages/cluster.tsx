import { Anchor, Badge, Checkbox, Group, SimpleGrid, Stack, Text } from '@mantine/core'
import { useState } from 'react'
import { Link } from 'wouter'
import { call } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { AdminTokens } from '../parts/admin-tokens'
import { Danger, Dialog } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { ClusterHealth, GatewayHealth } from '../parts/health'
import { Rows } from '../parts/listing'
import { WriteButton } from '../parts/offer'
import { Copyable, Figure, Loading, Page, Section, Small } from '../parts/parts'
import { QuorumWarning, RegionNotes } from '../parts/quorum'
import { Ref } from '../parts/record'
import { Form, Submit } from '../parts/submit'
import { count, span, useText } from '../text/text'
import { Backups, LastBackup } from './cluster-backups'
import { Keys } from './cluster-keys'
import { Live, Lost, useWatch } from './cluster-live'

const lists = ['cluster'] as const
const colours = { ready: 'green', not_ready: 'yellow', unreachable: 'red', joining: 'blue' } as const

const Cluster = () => {
  const t = useText()
  const [joining, setJoining] = useState(false)
  const status = useGet(['cluster', 'status'], '/admin/v1/cluster/status')
  const members = useGet(['cluster', 'members'], '/admin/v1/cluster/members')
  const { figures, from } = useWatch()
  const promote = useAct(
    (id: string) => call('post', '/admin/v1/cluster/members/{id}/promote', { path: { id } }),
    lists,
    undefined,
    'notice.done',
  )
  const transfer = useAct(
    (id: string) => call('post', '/admin/v1/cluster/transfer-leader', { body: { id } }),
    lists,
    undefined,
    'notice.done',
  )
  const s = status.data
  const nodes = members.data?.items ?? []
  const backups = figures.at(-1)?.backups ?? []
  const voters = nodes.filter((n) => n.suffrage === 'voter')
  /** cost describes how removing a member affects the majority that writes require. */
  const cost = (id: string) => {
    const [left, of] = [voters.filter((n) => n.id !== id && n.state === 'ready').length, voters.length - 1]
    const spare = left - Math.floor(of / 2) - 1
    return spare < 1 && ` ${t(spare < 0 ? 'cluster.remove_majority' : 'cluster.remove_quorum', { left, voters: of })}`
  }
  if (!s) return <Page title={t('cluster.title')}>{status.isError ? <Failure error={status.error} /> : <Loading />}</Page>
  return (
    <Page
      title={t('cluster.title')}
      intro={t('cluster.intro')}
      actions={<WriteButton onClick={() => setJoining(true)}>{t('cluster.join')}</WriteButton>}
    >
      {from !== 'here' && (
        <Lost
          teller={from === 'elsewhere' ? s.node_id : undefined}
          nodes={nodes.filter((n) => n.state !== 'unreachable').map((n) => n.api_addr)}
        />
      )}
      <QuorumWarning status={s} />
      <RegionNotes status={s} />
      <SimpleGrid cols={{ base: 2, md: 4 }}>
        <ClusterHealth status={s} isSilent={from === 'nowhere'} />
        <Reserve status={s} />
        <GatewayHealth isLed={Boolean(s.leader_id)} />
        <LastBackup stored={s.last_backup?.taken_at} all={backups} />
      </SimpleGrid>
      <Live all={figures} />
      <Failure error={promote.error ?? transfer.error} />
      <Rows
        rows={nodes}
        rowKey={(n) => n.id}
        columns={[
          {
            head: t('cluster.node'),
            cell: (n) => (
              <>
                <Text size="sm" fw={n.role === 'leader' ? 700 : 400}>
                  {n.id}
                </Text>
                <Small>{[n.region, n.api_addr].filter(Boolean).join(' · ')}</Small>
              </>
            ),
          },
          {
            head: t('common.status'),
            cell: (n) => (
              <Badge color={colours[n.state]} title={n.reason}>
                {t(`cluster.state.${n.state}`)}
              </Badge>
            ),
          },
          {
            head: t('cluster.votes'),
            cell: (n) => (n.suffrage === 'voter' ? t('common.yes') : t(s.dead_voters?.includes(n.id) ? 'quorum.dead' : 'common.no')),
          },
          {
            head: t('cluster.lag'),
            end: true,
            cell: (n) => (n.role === 'unknown' ? '–' : count(t, Math.max(0, s.commit_index - n.applied_index))),
          },
          {
            head: t('cluster.contact'),
            end: true,
            cell: (n) => (n.last_contact_ms < 0 ? t('cluster.contact_unknown') : span(t, n.last_contact_ms)),
          },
          {
            head: t('cluster.disk'),
            end: true,
            cell: (n) =>
              n.disk_size_bytes ? (
                <Text size="sm" fw={scarce(n) ? 700 : 400} c={scarce(n) ? 'var(--mantine-color-red-light-color)' : undefined}>
                  {t('cluster.disk_free', {
                    free: gibibytes(t.language, n.disk_free_bytes ?? 0),
                    whole: gibibytes(t.language, n.disk_size_bytes),
                  })}
                </Text>
              ) : (
                ''
              ),
          },
          { head: t('cluster.version'), cell: (n) => n.version ?? '' },
          {
            cell: (n) => (
              <Group gap={4} justify="flex-end" wrap="nowrap">
                {n.suffrage === 'nonvoter' && (
                  <WriteButton size="compact-sm" variant="subtle" {...promote.button(n.id)}>
                    {t('cluster.promote')}
                  </WriteButton>
                )}
                {n.suffrage === 'voter' && n.state === 'ready' && n.id !== s.leader_id && (
                  <WriteButton size="compact-sm" variant="subtle" {...transfer.button(n.id)}>
                    {t('cluster.transfer')}
                  </WriteButton>
                )}
                {nodes.length > 1 && (
                  <Danger
                    subtle
                    label={t('cluster.remove')}
                    title={n.id}
                    word={n.id}
                    act={() => call('delete', '/admin/v1/cluster/members/{id}', { path: { id: n.id } })}
                    changes={lists}
                    text={
                      <>
                        {t('cluster.remove_help', { id: n.id })}
                        {n.suffrage === 'voter' && cost(n.id)}
                      </>
                    }
                  />
                )}
              </Group>
            ),
          },
        ]}
      />
      {s.leader_id && <SlowestGateways />}
      <Backups last={s.last_backup} all={backups} />
      <Keys />
      <AdminTokens />
      <Join opened={joining} onClose={() => setJoining(false)} />
    </Page>
  )
}
export default Cluster

/** Reserve says how many more voters can fail before writes stop. */
const Reserve = ({ status: s }: { status: components['schemas']['Status'] }) => {
  const t = useText()
  const spare = s.leader_id ? s.spare_voters : undefined
  const value = spare === undefined ? '–' : t(spare === 1 ? 'cluster.spare_one' : 'cluster.spare_many', { n: Math.max(0, spare) })
  const note = s.leader_id ? t('cluster.led_by', { node: s.leader_id }) : t('health.no_leader')
  return <Figure name={t('cluster.spare')} value={value} tone={spare !== undefined && spare < 1 ? 'yellow' : undefined} note={note} />
}

const gibibytes = (language: string, bytes: number) =>
  (bytes / 2 ** 30).toLocaleString(language, { maximumFractionDigits: bytes < 2 ** 34 ? 1 : 0 })
/** scarce reports whether less than a tenth of a node's disk is free. */
const scarce = (n: { disk_size_bytes?: number; disk_free_bytes?: number }) => (n.disk_free_bytes ?? 0) * 10 < (n.disk_size_bytes ?? 0)

/** SlowestGateways lists the gateways that are furthest behind the event log. */
const SlowestGateways = () => {
  const t = useText()
  const list = useGet(['gateways', 'slowest'], '/admin/v1/gateways', { query: { limit: 1000 } }, { refetchInterval: 2000 })
  const seen = (list.data?.items ?? []).filter((g) => g.instance)
  if (!seen.length || list.isError) return null
  return (
    <Section
      title={t('gateways.title')}
      actions={
        <Anchor component={Link} href="/gateways" size="sm">
          {t('cluster.all_gateways', { n: count(t, seen.length) })}
        </Anchor>
      }
    >
      <Rows
        rows={seen.sort((a, b) => b.head_age_ms - a.head_age_ms).slice(0, 5)}
        rowKey={(g) => `${g.id} ${g.instance}`}
        columns={[
          {
            head: t('common.name'),
            cell: (g) => (
              <>
                <Ref of="gateways" value={g.id} name={g.name} />
                <Small>{g.instance}</Small>
              </>
            ),
          },
          { head: t('gateways.age'), end: true, cell: (g) => span(t, g.head_age_ms) },
          { head: t('gateways.seen'), end: true, cell: (g) => t('common.ago', { time: span(t, g.last_seen_ms) }) },
        ]}
      />
    </Section>
  )
}

const Join = ({ opened, onClose }: { opened: boolean; onClose: () => void }) => {
  const t = useText()
  const [votes, setVotes] = useState(true)
  const make = useAct(() => call('post', '/admin/v1/cluster/join-tokens', { body: { suffrage: votes ? 'voter' : 'nonvoter' } }), [])
  const shut = () => {
    make.reset()
    onClose()
  }
  return (
    <Dialog opened={opened} title={t('cluster.join')} onClose={shut}>
      {make.data ? (
        <Stack data-once>
          <Text>{t('cluster.join_help')}</Text>
          <Copyable label={t('cluster.join')} value={make.data.command} />
        </Stack>
      ) : (
        <Form act={make}>
          <Checkbox
            label={t('cluster.join_voter')}
            description={t('cluster.join_voter_help')}
            checked={votes}
            onChange={(e) => setVotes(e.currentTarget.checked)}
          />
          <Submit label={t('cluster.make_token')} />
        </Form>
      )}
    </Dialog>
  )
}
