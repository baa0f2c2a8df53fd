import { Alert, Checkbox, FileButton, Group, Progress, Stack, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useEffect, useRef, useState } from 'react'
import { call, Problem, saveLarge, send, stamp } from '../api/client'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Danger } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { WriteButton } from '../parts/offer'
import { Figure, Section } from '../parts/parts'
import { useWork } from '../parts/work'
import { count, moment, span, useText } from '../text/text'
import type { Told } from './cluster-live'

type Backup = Told['backups'][number]
type Restored = components['schemas']['Restored']

const snapshotPath = '/admin/v1/cluster/snapshot'
const mostPages = 5 // of the audit log, which the server searches in parts

/** findDownloads returns when the latest downloads began, in seconds. Only the audit log still knows that after a restart. */
const findDownloads = async (since: number, signal: AbortSignal) => {
  const query = { action: 'GET', kind: snapshotPath, since: String(since), limit: 10 }
  let page = await call('get', '/admin/v1/audit', { query, signal })
  for (let read = 1; !page.items.length && page.next_cursor && read < mostPages; read++)
    page = await call('get', '/admin/v1/audit', { query: { ...query, cursor: page.next_cursor }, signal })
  return page.items.map((row) => Math.floor(row.time))
}

/** LastBackup counts the stored backups, and the downloads that are not known to have failed. */
export const LastBackup = ({ stored = 0, all }: { stored?: number; all: Backup[] }) => {
  const t = useText()
  const [now, setNow] = useState(Date.now)
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), 1000)
    return () => clearInterval(timer)
  }, [])

  const logged = useQuery({ queryKey: ['downloads', stored], staleTime: 60_000, queryFn: ({ signal }) => findDownloads(stored, signal) })
  const saves = all.filter((b) => b.kind === 'save')
  const forgotten = (logged.data ?? []).filter((time) => !saves.some((b) => time >= b.began_at - 1 && time <= (b.ended_at ?? Infinity) + 1))
  const at = Math.max(stored, ...forgotten, ...saves.filter((b) => b.state === 'done').map((b) => b.began_at))
  if (!at && !logged.data) return <Figure name={t('cluster.backup_age')} value="–" />
  if (!at) return <Figure name={t('cluster.backup_age')} value={t('cluster.none')} tone="yellow" />
  const age = span(t, Math.max(1000, now - at * 1000))
  return (
    <Figure
      name={t('cluster.backup_age')}
      value={t('common.ago', { time: age })}
      note={at > stored ? t('cluster.only_downloaded', { time: moment(t, at) }) : moment(t, at)}
    />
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
        <Alert key={warning} color="yellow" role="note">
          {warning}
        </Alert>
      ))}
    </Stack>
  )
}

type Choice = { file: File; foreign: boolean; replace: boolean }
type Preview = Choice & { result: Restored }

const upload = async ({ file, foreign, replace }: Choice, options: Record<string, string>) => {
  const query = new URLSearchParams({ foreign: String(foreign), replace: String(foreign && replace), ...options })
  const answer = await send(`${snapshotPath}?${query}`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/octet-stream' },
    body: file,
  })
  return (await answer.json()) as Restored
}

/** Backups shows the progress of backups. They run on the nodes, so they continue when the user leaves the page. */
export const Backups = ({ all, last }: { all: Backup[]; last?: components['schemas']['StoredBackup'] }) => {
  const t = useText()
  const [file, setFile] = useState<File | null>(null)
  const clearInput = useRef<() => void>(null)
  const [foreign, setForeign] = useState(false)
  const [replace, setReplace] = useState(false)
  const download = useAct(() => saveLarge(snapshotPath, `keyraft-${stamp()}.snapshot`), [])
  const [preview, setPreview] = useState<Preview>()
  const planned = preview?.file === file && preview.foreign === foreign && preview.replace === replace ? preview.result : undefined
  const choose = (choice?: Choice) => {
    clearInput.current?.() // or the same file could not be chosen again
    setPreview(undefined)
    setFile(choice?.file ?? null)
    setForeign(choice?.foreign ?? false)
    setReplace(choice?.replace ?? false)
  }
  const restore = useWork(
    'restore',
    async (seen: Preview, tell: (result: Restored) => void) => {
      const { fingerprint } = seen.result
      try {
        tell(await upload(seen, { dry_run: 'false', ...(fingerprint && { expect: fingerprint }) }))
      } catch (error) {
        if (!(error instanceof Problem && error.code === 'outdated_preview')) throw error
        choose(seen)
        throw t('cluster.restore_outdated')
      }
    },
    ['everything'],
  )
  const compare = useAct(async (file: File) => {
    restore.forget()
    const choice = { file, foreign, replace }
    setPreview({ ...choice, result: await upload(choice, { dry_run: 'true' }) })
  }, [])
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
  const isUnavailable = download.error instanceof Problem && download.error.status === 503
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
          <FileButton onChange={setFile} resetRef={clearInput}>
            {(props) => (
              <WriteButton {...props} variant="default">
                {file?.name ?? t('cluster.restore')}
              </WriteButton>
            )}
          </FileButton>
          {file && !planned && <WriteButton {...compare.button(file)}>{t('cluster.restore_compare')}</WriteButton>}
          {file && planned && (
            <Danger
              label={t('cluster.restore')}
              title={t('cluster.restore')}
              text={t('cluster.restore_help')}
              word={file.name}
              act={async () => void restore.begin(preview!)}
              changes={[]}
              done={() => choose()}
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
        {file && foreign && (
          <Checkbox
            label={t('cluster.restore_replace')}
            description={t('cluster.restore_replace_help')}
            checked={replace}
            onChange={(e) => setReplace(e.currentTarget.checked)}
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
        <Failure error={(isUnavailable ? t('cluster.no_download') : download.error) ?? compare.error ?? untold} />
      </Stack>
    </Section>
  )
}
