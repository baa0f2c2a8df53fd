import { Badge, Box, Button, Checkbox, Code, Group, NativeSelect, Stack, Text, Title } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { call } from '../api/client'
import { useGet } from '../api/queries'
import { useAct } from '../parts/act'
import { Dialog } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { Rows } from '../parts/listing'
import { WriteButton } from '../parts/offer'
import { Loading, Page, Section } from '../parts/parts'
import { Rotation } from '../parts/rotation'
import { useRights } from '../parts/session'
import { Form, Submit } from '../parts/submit'
import { moment, useText, type Text as Texts } from '../text/text'

const colours = { next: 'blue', active: 'green', retired: 'gray', revoked: 'red' } as const

const ask = (signal?: AbortSignal) => call('get', '/admin/v1/keys', { query: { limit: 1000 }, signal })
type Key = Awaited<ReturnType<typeof ask>>['items'][number]

/** future describes the next step in a signing key's life cycle. */
const future = (t: Texts, k: Key) => {
  if (k.state === 'next') return t('keys.from', { time: moment(t, k.active_at) })
  return k.state === 'active' ? t('keys.signs_until', { time: moment(t, k.retires_at) }) : t('keys.until', { time: moment(t, k.gone_at) })
}

const Keys = () => {
  const t = useText()
  const mayRotate = useRights().keys
  const [asking, setAsking] = useState(false)
  const keys = useQuery({ queryKey: ['keys'], queryFn: ({ signal }) => ask(signal), refetchInterval: 60_000 })
  return (
    <Page
      title={t('keys.title')}
      intro={mayRotate ? t('keys.intro') : `${t('keys.intro')} ${t('keys.who_rotates')}`}
      actions={
        mayRotate && (
          <WriteButton onClick={() => setAsking(true)} disabled={!keys.data}>
            {t('keys.rotate')}
          </WriteButton>
        )
      }
    >
      <Failure error={keys.error} />
      {keys.isPending && <Loading />}
      {keys.data && (
        <>
          <Timeline keys={keys.data.items} now={keys.dataUpdatedAt / 1000} />
          <Rows
            rows={keys.data.items}
            rowKey={(k) => k.kid}
            columns={[
              {
                head: 'kid',
                cell: (k) => (
                  <Text size="sm" ff="monospace" miw={{ base: 150, md: 380 }} style={{ wordBreak: 'break-all' }}>
                    {k.kid}
                  </Text>
                ),
              },
              { head: 'alg', cell: (k) => k.alg },
              { head: t('keys.signer'), cell: (k) => k.signer },
              {
                head: t('common.status'),
                cell: (k) => <Badge color={colours[k.state]}>{t(`keys.state.${k.state}`)}</Badge>,
              },
              { head: t('common.created'), cell: (k) => moment(t, k.created_at) },
              { head: t('keys.next'), cell: (k) => future(t, k) },
            ]}
          />
          {asking && (
            <Rotate
              algs={algsOf(keys.data.items)}
              external={keys.data.items.some((k) => k.signer !== 'builtin')}
              onClose={() => setAsking(false)}
            />
          )}
        </>
      )}
      <Saml />
    </Page>
  )
}
export default Keys

/** Saml lists the tenant's SAML keys. They exist once the SAML metadata has been requested. */
const Saml = () => {
  const t = useText()
  const keys = useGet(['saml-keys'], '/admin/v1/saml-keys', { query: { limit: 1000 } })
  if (keys.isError) return <Failure error={keys.error} />
  if (!keys.data?.items.length) return null
  const rotate = (
    <Rotation
      title={t('keys.saml')}
      text={t('keys.saml_rotate')}
      leaked={t('keys.saml_leaked')}
      changes={['saml-keys']}
      act={(emergency) => call('post', '/admin/v1/saml-keys/rotate', { body: { emergency } })}
    />
  )
  return (
    <Section title={t('keys.saml')} intro={t('keys.saml_help')} actions={rotate}>
      <Rows
        rows={keys.data.items}
        rowKey={(k) => k.certificate}
        columns={[
          {
            head: t('common.status'),
            cell: (k) => <Badge color={colours[k.state]}>{t(k.state === 'retired' ? 'keys.saml_retired' : `keys.state.${k.state}`)}</Badge>,
          },
          { head: t('common.created'), cell: (k) => moment(t, k.created_at) },
          { head: t('keys.signs'), cell: (k) => moment(t, k.signs_from) },
          {
            head: t('keys.certificate'),
            cell: (k) => (
              <details>
                <summary style={{ cursor: 'pointer' }}>PEM</summary>
                <Code block tabIndex={0}>
                  {k.certificate}
                </Code>
              </details>
            ),
          },
        ]}
      />
    </Section>
  )
}

const algsOf = (keys: Key[]) => [...new Set(keys.map((k) => k.alg))].sort()

/**
 * Timeline draws the past and planned phases of all keys on one time axis. The table below it shows the same data as
 * text.
 */
const Timeline = ({ keys, now }: { keys: Key[]; now: number }) => {
  const t = useText()
  const start = Math.min(now, ...keys.map((k) => k.created_at))
  const end = Math.max(now + 60, ...keys.map((k) => Math.max(k.active_at ?? 0, k.retires_at ?? 0, k.gone_at ?? 0)))
  const from = start - (end - start) * 0.02 // add a margin, so that a phase that starts now is visible
  const share = (time: number) => (time - from) / (end - from)
  const at = (time: number) => `${share(time) * 100}%`
  const part = (kind: 'published' | 'signs' | 'checked' | 'revoked', since?: number, until?: number) =>
    since !== undefined &&
    until !== undefined &&
    until > since && <span className={`life ${kind}`} style={{ left: at(since), right: `calc(100% - ${at(until)})` }} />
  const day = (time: number) => new Date(time * 1000).toLocaleDateString(t.language, { day: 'numeric', month: 'short', year: 'numeric' })
  return (
    <Section title={t('keys.timeline')} intro={t('keys.timeline_help')}>
      <Stack gap="md">
        {algsOf(keys).map((alg) => (
          <div key={alg}>
            <Title order={3} size="sm" mb={4}>
              {alg}
            </Title>
            <Box component="ul" p={0} m={0} style={{ listStyle: 'none' }}>
              {keys
                .filter((k) => k.alg === alg)
                .sort((a, b) => a.created_at - b.created_at)
                .map((k) => (
                  <Box component="li" key={k.kid} mb="xs">
                    <Group gap="0 var(--mantine-spacing-xs)" justify="space-between">
                      <Text size="xs" ff="monospace">
                        {k.kid.slice(0, 8)}
                      </Text>
                      <Text size="xs">
                        {t(`keys.state.${k.state}`)}
                        {k.state === 'active' ? ' ' : ', '}
                        {future(t, k)}
                      </Text>
                    </Group>
                    <div className="lives" aria-hidden>
                      {part('published', k.created_at, k.active_at)}
                      {part('signs', k.active_at, k.retires_at ?? end)}
                      {part(k.state === 'revoked' ? 'revoked' : 'checked', k.retires_at, k.gone_at)}
                      <span className="planned" style={{ left: at(now) }} />
                    </div>
                  </Box>
                ))}
            </Box>
          </div>
        ))}
        <Box pos="relative" h="1.2em" fz="xs" aria-hidden>
          {share(now) > 0.36 && <span className="date">{day(start)}</span>}
          <b className="date" style={{ left: `clamp(1.5em, ${at(now)}, 100% - 1.5em)`, transform: 'translateX(-50%)' }}>
            {t('keys.now')}
          </b>
          {share(now) < 0.64 && (
            <span className="date" style={{ right: 0 }}>
              {day(end)}
            </span>
          )}
        </Box>
        <Group gap="md" aria-hidden>
          {(['published', 'signs', 'checked', 'revoked'] as const).map((kind) => (
            <Text key={kind} size="xs">
              <span className={`life sample ${kind}`} /> {t(`keys.life.${kind}`)}
            </Text>
          ))}
        </Group>
      </Stack>
    </Section>
  )
}

const Rotate = ({ algs, external, onClose }: { algs: Key['alg'][]; external: boolean; onClose: () => void }) => {
  const t = useText()
  const [alg, setAlg] = useState<Key['alg']>(algs.includes('ES256') ? 'ES256' : algs[0])
  const [emergency, setEmergency] = useState(false)
  const [chosen, setChosen] = useState('')
  const signers = useGet(['signers'], '/admin/v1/signers', { query: { limit: 1000 } })
  const offered = (signers.data?.items ?? []).filter((s) => s.algs.includes(alg))
  const signer = offered.find((s) => s.name === chosen)?.name // the choice may not support another algorithm
  const choices = offered.map((s) => ({ value: s.name, label: s.available ? s.name : t('keys.signer_down', { name: s.name }) }))
  const rotate = useAct(() => call('post', '/admin/v1/keys/rotate', { body: { alg, signer, emergency } }), ['keys'])
  const done = rotate.data
  return (
    <Dialog opened title={t('keys.rotate')} onClose={onClose}>
      {done ? (
        <Stack>
          <Text role="status">
            {done.active ? t('keys.rotated', { kid: done.kid }) : t('keys.rotates', { kid: done.kid, time: moment(t, done.signs_from) })}
          </Text>
          <Group justify="flex-end">
            <Button onClick={onClose} data-autofocus autoFocus>
              {t('common.close')}
            </Button>
          </Group>
        </Stack>
      ) : (
        <Form act={rotate}>
          <Text>{t('keys.rotate_help')}</Text>
          <NativeSelect
            label={t('keys.alg')}
            data={algs}
            value={alg}
            onChange={(e) => setAlg(e.currentTarget.value as Key['alg'])}
            data-autofocus
          />
          {(external || offered.length > 1) && (
            <NativeSelect
              label={t('keys.signer')}
              data={[{ value: '', label: t('keys.signer_keep') }, ...choices]}
              value={signer ?? ''}
              onChange={(e) => setChosen(e.currentTarget.value)}
            />
          )}
          <Checkbox label={t('keys.emergency')} checked={emergency} onChange={(e) => setEmergency(e.currentTarget.checked)} />
          <Submit label={t('keys.rotate')} />
        </Form>
      )}
    </Dialog>
  )
}
