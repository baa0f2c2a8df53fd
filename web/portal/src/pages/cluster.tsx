import { Alert, Anchor, Badge, Button, Checkbox, FileButton, Group, Progress, SimpleGrid, Stack, Text } from '@mantine/core'
import { useQueryClient } from '@tanstack/react-query'
import { useEffect, useState } from 'react'
import { Link } from 'wouter'
import { call, Problem, saveLarge, send, stamp, watch } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { AdminTokens } from '../parts/admin-tokens'
import { Danger, Dialog } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { ClusterHealth, GatewayHealth } from '../parts/health'
import { Rows } from '../parts/listing'
import { WriteButton } from '../parts/offer'
import { Copyable, Figure, Loading, Page, Section } from '../parts/parts'
import { Plot, type Line } from '../parts/plot'
import { QuorumWarning, RegionNotes } from '../parts/quorum'
import { Ref } from '../parts/record'
import { Rotation } from '../parts/rotation'
import { Form, Submit } from '../parts/submit'
import { useWork } from '../parts/work'
import { count, moment, span, useText } from '../text/text'

const lists = ['cluster'] as const
const colours = { ready: 'green', not_ready: 'yellow', unreachable: 'red', joining: 'blue' } as const

type Told = components['schemas']['ClusterMetrics']
type Backup = Told['backups'][number]
type Restored = components['schemas']['Restored']

/** useWatch returns the cluster's metrics for the last two minutes, and its current status and members. */
const useWatch = () => {
  const queries = useQueryClient()
  const [seen, setSeen] = useState<{ figures: Told[]; from: 'here' | 'elsewhere' | 'nowhere' }>({ figures: [], from: 'here' })
  useEffect(() => {
    const end = new AbortController()
    void watch<Told>((told, elsewhere) => {
      if (!told) return setSeen((was) => ({ ...was, from: 'nowhere' }))
      queries.setQueryData(['cluster', 'status'], told.status)
      queries.setQueryData(['cluster', 'members'], { items: told.members })
      // The clock of another node may be a little behind.
      setSeen((was) => ({
        figures: [...was.figures.filter((f) => f.time < told.time), told].slice(-120),
        from: elsewhere ? 'elsewhere' : 'here',
      }))
    }, end.signal)
    return () => end.abort()
  }, [queries])
  return seen
}

const perSecond = (n: number) => `${n >= 100 ? Math.round(n) : Math.round(n * 10) / 10}/s`
const milliseconds = (n: number) => `${n >= 0.1 ? Math.round(n * 1000) : Math.round(n * 1e5) / 100} ms`

const Live = ({ all }: { all: Told[] }) => {
  const t = useText()
  const x = all.map((f) => f.time)
  const grants = [...new Set(all.flatMap((f) => Object.keys(f.tokens_per_second).filter((g) => f.tokens_per_second[g] > 0)))].sort()
  const of = (name: string, value: (f: Told) => number): Line => ({ name, values: all.map(value) })
  const time = (name: string, value: (f: Told) => number): Line => ({ name, values: all.map((f) => value(f) || null) })
  const tokens = grants.map((g) => of(g.split(':').pop()!, (f) => f.tokens_per_second[g] ?? 0))
  return (
    <SimpleGrid cols={{ base: 1, md: 3 }}>
      <Section title={t('cluster.tokens')}>
        <Plot
          x={x}
          show={perSecond}
          label={t('cluster.tokens')}
          lines={[...tokens, of(t('cluster.refused'), (f) => f.refused_per_second)]}
        />
      </Section>
      <Section title={t('cluster.times')}>
        <Plot
          x={x}
          show={milliseconds}
          label={t('cluster.times')}
          lines={[time(t('cluster.p50'), (f) => f.token_p50_seconds), time(t('cluster.p99'), (f) => f.token_p99_seconds)]}
        />
      </Section>
      <Section title={t('cluster.changes')}>
        <Plot
          x={x}
          show={milliseconds}
          label={t('cluster.changes')}
          lines={[
            time(t('cluster.commit'), (f) => f.commit_p99_seconds),
            time(t('cluster.reach_p50'), (f) => f.gateways_p50_seconds),
            time(t('cluster.reach_p99'), (f) => f.gateways_p99_seconds),
          ]}
        />
      </Section>
    </SimpleGrid>
  )
}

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
                <Text size="xs" c="dimmed">
                  {[n.region, n.api_addr].filter(Boolean).join(' · ')}
                </Text>
              </>
            ),
          },
          {
            head: t('common.status'),
            cell: (n) => (
              <Badge variant="light" color={colours[n.state]} title={n.reason}>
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
            head: `!${t('common.actions')}`,
            end: true,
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

/** LastBackup counts the stored backups, and the downloads that the nodes still remember. */
const LastBackup = ({ stored = 0, all }: { stored?: number; all: Backup[] }) => {
  const t = useText()
  const at = Math.max(stored, ...all.filter((b) => b.kind === 'save' && b.state === 'done').map((b) => b.began_at))
  if (!at) return <Figure name={t('cluster.backup_age')} value={t('cluster.none')} tone="yellow" />
  const age = span(t, Math.max(1000, Date.now() - at * 1000))
  return <Figure name={t('cluster.backup_age')} value={t('common.ago', { time: age })} note={moment(t, at)} />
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
                <Text size="xs" c="dimmed">
                  {g.instance}
                </Text>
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

// These cluster keys can be rotated. The key for pairwise subjects never changes.
const keys = ['hash', 'tag', 'code', 'nonce', 'gossip', 'gateway-gossip'] as const
type Name = (typeof keys)[number]
const pools: Partial<Record<Name, 'nodes' | 'gateways'>> = { gossip: 'nodes', 'gateway-gossip': 'gateways' }

/** Keys lists the newest version of each key that all nodes share. */
const Keys = () => {
  const t = useText()
  const all = useGet(['cluster', 'keys'], '/admin/v1/cluster/keys', { query: { limit: 1000 } })
  const rotate = (name: Name, emergency: boolean): Promise<unknown> => {
    const pool = pools[name]
    return pool
      ? call('post', '/admin/v1/cluster/gossip-keys/rotate', { body: { pool } })
      : call('post', '/admin/v1/cluster/keys/{name}/rotate', { path: { name }, body: { emergency } })
  }
  return (
    <Section title={t('cluster.keys')} intro={t('cluster.keys_help')}>
      <Failure error={all.error} />
      {all.isPending && <Loading />}
      {all.data && (
        <Rows
          rows={keys.flatMap((name) => all.data.items.findLast((k) => k.name === name) ?? [])}
          rowKey={(k) => k.name}
          columns={[
            {
              head: t('common.name'),
              cell: (k) => (
                <>
                  <Text size="sm">{t(`cluster.key.${k.name as Name}`)}</Text>
                  <Text size="xs" c="dimmed">
                    {k.name}
                  </Text>
                </>
              ),
            },
            { head: t('cluster.version'), end: true, cell: (k) => k.version },
            { head: t('common.created'), cell: (k) => moment(t, k.created_at) },
            {
              head: `!${t('common.actions')}`,
              end: true,
              cell: ({ name }) => (
                <Rotation
                  subtle
                  title={t(`cluster.key.${name as Name}`)}
                  text={t(name === 'gateway-gossip' ? 'cluster.key_gateways' : 'cluster.key_help')}
                  changes={lists}
                  act={(emergency) => rotate(name as Name, emergency)}
                  leaked={
                    name === 'code' || name === 'nonce' || name === 'hash' || name === 'tag' ? t(`cluster.leaked.${name}`) : undefined
                  }
                />
              ),
            },
          ]}
        />
      )}
    </Section>
  )
}

type Change = NonNullable<Restored['changes']>[number]

const groupOf = (c: Change) => (c.gives_access ? 'access' : c.outcome === 'kept' || c.outcome === 'deleted' ? 'stays' : 'other')

/** RestoreReport lists the differences of a restore, first those that may give access. Each list is plain text, as it can be very long. */
const RestoreReport = ({ result }: { result: Restored }) => {
  const t = useText()
  const field = (f: NonNullable<Change['fields']>[number]) => {
    const items = [...(f.added ?? []).map((item) => `+ ${item}`), ...(f.removed ?? []).map((item) => `− ${item}`)]
    return `    ${f.name}${f.secret ? '' : `: ${items.join(', ') || `${f.from ?? '–'} → ${f.to ?? '–'}`}`}`
  }
  const lines = (c: Change) => [
    `${[c.tenant, c.kind, c.name ?? c.id].join(' ').trim()}: ${t(`cluster.outcome_${c.outcome}`)}`,
    ...(c.fields ?? []).map(field),
  ]
  return (
    <Stack gap="xs">
      {result.safety_backup && (
        <Text size="sm">{t('cluster.restore_safety', { file: result.safety_backup.file, node: result.safety_backup.node_id })}</Text>
      )}
      {!result.changes && <Text size="sm">{t('cluster.restore_same')}</Text>}
      {(['access', 'other', 'stays'] as const).map((group) => {
        const changes = result.changes?.filter((c) => groupOf(c) === group) ?? []
        return (
          changes.length > 0 && (
            <div key={group}>
              <Text size="sm" fw={600}>
                {t(`cluster.restore_${group}`)} ({count(t, changes.length)})
              </Text>
              <Text component="pre" size="sm" m={0} mah={320} tabIndex={0} style={{ overflow: 'auto' }}>
                {changes.flatMap(lines).join('\n')}
              </Text>
            </div>
          )
        )
      })}
      {result.warnings?.map((warning) => (
        <Alert key={warning} color="yellow" variant="light" role="note">
          {warning}
        </Alert>
      ))}
    </Stack>
  )
}

/** Backups shows the progress of backups. They run on the nodes, so they continue when the user leaves the page. */
const Backups = ({ all, last }: { all: Backup[]; last?: components['schemas']['StoredBackup'] }) => {
  const t = useText()
  const [file, setFile] = useState<File | null>(null)
  const [foreign, setForeign] = useState(false)
  const download = useAct(() => saveLarge('/admin/v1/cluster/snapshot', `keyraft-${stamp()}.snapshot`), [])
  const upload = async (body: File, dryRun: boolean) => {
    const answer = await send(`/admin/v1/cluster/snapshot?foreign=${foreign}&dry_run=${dryRun}`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/octet-stream' },
      body,
    })
    return (await answer.json()) as Restored
  }
  const [preview, setPreview] = useState<{ file: File; foreign: boolean; result: Restored }>()
  const compare = useAct(async (file: File) => setPreview({ file, foreign, result: await upload(file, true) }), [])
  const planned = preview?.file === file && preview.foreign === foreign ? preview.result : undefined
  const restore = useWork('restore', async (body: File, tell: (result: Restored) => void) => tell(await upload(body, false)), [
    'everything',
  ])
  const size = (bytes: number) =>
    bytes < 2 ** 20
      ? `${count(t, Math.ceil(bytes / 2 ** 10))} KiB`
      : `${(bytes / 2 ** 20).toLocaleString(t.language, { maximumFractionDigits: 1 })} MiB`
  const way = (b: Backup) => {
    if (b.state === 'failed') return `${t(b.kind === 'save' ? 'cluster.download' : 'cluster.restore')}: ${b.error}`
    if (b.kind === 'save') return t(b.state === 'done' ? 'cluster.saved' : 'cluster.came', { size: size(b.bytes) })
    if (b.state === 'done') return t('cluster.restored', { epoch: b.epoch ?? '' })
    return !b.size || b.bytes < b.size
      ? t('cluster.sent', { size: size(b.bytes), whole: b.size ? size(b.size) : '?' })
      : t('cluster.restoring')
  }
  const untold =
    restore.error instanceof Problem && all.some((b) => b.error === (restore.error as Problem).detail) ? undefined : restore.error
  return (
    <Section title={t('cluster.snapshot')} intro={t('cluster.snapshot_help')}>
      <Stack>
        <Text size="sm" fw={600}>
          {last
            ? t('cluster.last_backup', { time: moment(t, last.taken_at), size: size(last.bytes), place: last.location })
            : t('cluster.no_backup')}
        </Text>
        <Text size="sm">{t('cluster.snapshot_key')}</Text>
        <Group>
          <WriteButton variant="light" {...download.button()}>
            {t('cluster.download')}
          </WriteButton>
          <FileButton onChange={setFile}>
            {(props) => (
              <WriteButton {...props} variant="default">
                {file?.name ?? t('cluster.restore')}
              </WriteButton>
            )}
          </FileButton>
          {file && !planned && <Button {...compare.button(file)}>{t('cluster.restore_compare')}</Button>}
          {file && planned && (
            <Danger
              label={t('cluster.restore')}
              title={t('cluster.restore')}
              text={t('cluster.restore_help')}
              word={file.name}
              act={async () => void restore.begin(file)}
              changes={[]}
              done={() => {
                setFile(null)
                setForeign(false)
              }}
            />
          )}
        </Group>
        {file && (
          <Checkbox
            label={t('cluster.restore_foreign')}
            description={t('cluster.restore_foreign_help')}
            checked={foreign}
            onChange={(e) => setForeign(e.currentTarget.checked)}
          />
        )}
        <Stack gap="xs" role="status">
          {all.map((b) => (
            <div key={`${b.node_id} ${b.id}`}>
              <Text size="sm" c={b.state === 'failed' ? 'var(--mantine-color-red-light-color)' : undefined}>
                {moment(t, b.began_at)}, {b.node_id}: {way(b)}
              </Text>
              {b.state === 'running' && b.size && <Progress mt={4} value={(100 * b.bytes) / b.size} aria-label={t('cluster.restore')} />}
            </div>
          ))}
        </Stack>
        {planned && <RestoreReport result={planned} />}
        {!file && restore.told && <RestoreReport result={restore.told} />}
        <Failure error={download.error ?? compare.error ?? untold} />
      </Stack>
    </Section>
  )
}

/** Lost warns that this page's node is down. It names the node that now supplies the data, and links to other nodes. */
const Lost = ({ teller, nodes }: { teller?: string; nodes: (string | undefined)[] }) => {
  const t = useText()
  const others = nodes.filter((n) => n && n !== location.host)
  return (
    <Alert color="yellow" variant="light" role="status">
      {teller ? (
        t('cluster.told_by', { node: teller })
      ) : (
        <>
          {t('cluster.lost')} {others.length > 0 && t('cluster.elsewhere')}
        </>
      )}{' '}
      {others.map((n) => (
        <Anchor key={n} mr="xs" size="sm" c="inherit" underline="always" href={`${location.protocol}//${n}${location.pathname}`}>
          {n}
        </Anchor>
      ))}
    </Alert>
  )
}
