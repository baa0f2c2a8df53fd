import { Button, Stack, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { Link } from 'wouter'
import { call } from '../api/client'
import { count, moment, useText } from '../text/text'
import { Failure } from './failure'
import { Rows } from './listing'
import { Empty, Section, Small } from './parts'
import { Ref } from './record'
import { kinds } from './references'
import { TrafficChart } from './traffic'

const readUsage = (id: string, signal: AbortSignal) => call('get', '/admin/v1/clients/{id}/usage', { path: { id }, signal })
type Refused = Awaited<ReturnType<typeof readUsage>>['refusals'][number]

const Details = ({ of }: { of: (string | undefined)[] }) => <Small>{of.filter(Boolean).join(' · ')}</Small>

/** Client shows an ID that a caller has sent, with a link if the tenant has such a client. */
const Client = ({ id }: { id: string }) => {
  const t = useText()
  const { data } = useQuery({
    queryKey: ['clients', 'named', id],
    queryFn: ({ signal }) => kinds.clients.find(id, 10, signal, t),
    staleTime: 60_000,
  })
  const known = data?.find((c) => c.value === id)
  return known ? (
    <>
      <Ref of="clients" value={id} name={known.name} />
      <Details of={[known.detail]} />
    </>
  ) : (
    id
  )
}

/** isRequestID reports whether a text has the form of a request ID. */
export const isRequestID = (text: string) => /^[A-Za-z\d-]{1,64}$/.test(text)

/** RefusalRows lists refused requests. complete is false if a node did not answer. */
export const RefusalRows = ({ rows, complete }: { rows: Refused[]; complete: boolean }) => {
  const t = useText()
  return (
    <>
      {!complete && (
        <Text size="sm" fw={600}>
          {t('refusals.incomplete')}
        </Text>
      )}
      {rows.length === 0 ? (
        <Empty>{t('refusals.empty')}</Empty>
      ) : (
        <Rows
          rows={rows}
          rowKey={(r) => String(rows.indexOf(r))}
          columns={[
            {
              head: t('audit.time'),
              cell: (r) => (
                <div style={{ minWidth: '11rem' }}>
                  {new Date(r.at_ms).toLocaleString(t.language, { dateStyle: 'medium', timeStyle: 'medium' })}
                  <Details of={[r.request_id]} />
                </div>
              ),
            },
            {
              head: t('refusals.where'),
              cell: (r) => (r.gateway ? t('refusals.gateway', { name: r.gateway }) : t('refusals.node', { name: r.node })),
            },
            {
              head: t('audit.actor'),
              cell: (r) => (
                <>
                  {r.client_id ? <Client id={r.client_id} /> : (r.caller ?? '–')}
                  <Details of={[r.tenant, r.user, r.remote]} />
                </>
              ),
            },
            {
              head: t('refusals.request'),
              cell: (r) => (
                <>
                  {r.method} {r.route ?? r.path}
                  <Details of={[r.grant_type, r.api]} />
                </>
              ),
            },
            {
              head: t('refusals.cause'),
              cell: (r) => (
                <div lang="en">
                  {r.cause}
                  <Details of={[r.reason ?? r.error, r.detail]} />
                </div>
              ),
            },
          ]}
        />
      )}
    </>
  )
}

/** ClientUsage shows how much a client is used, when each secret was last used, and the latest refusals. */
export const ClientUsage = ({ id, generation }: { id: string; generation: number }) => {
  const t = useText()
  const { data: use, error } = useQuery({
    queryKey: ['usage', id, generation],
    queryFn: ({ signal }) => readUsage(id, signal),
    refetchInterval: 10_000,
  })
  const when = (at?: number) => (at ? moment(t, at) : t('usage.none'))
  const all = (
    <Button component={Link} href={`/refusals?${new URLSearchParams({ client_id: id })}`} variant="default">
      {t('usage.all')}
    </Button>
  )
  return (
    <Section title={t('usage.title')} actions={all}>
      <Failure error={error} />
      {use && (
        <Stack>
          <Text size="sm">
            {t('usage.summary', { when: when(use.last_used_at), tokens: count(t, use.tokens), refused: count(t, use.refused) })}
          </Text>
          {use.tokens + use.refused > 0 && <TrafficChart of={use} />}
          {use.secrets.length > 0 && (
            <Rows
              rows={use.secrets}
              rowKey={(s) => String(use.secrets.indexOf(s))}
              columns={[
                { head: t('usage.secret'), cell: (s) => t(`usage.${s.state as 'current' | 'previous' | 'expired'}`) },
                { head: t('usage.created'), cell: (s) => moment(t, s.created_at) },
                { head: t('usage.last'), cell: (s) => when(s.last_used_at) },
              ]}
            />
          )}
          <RefusalRows rows={use.refusals.slice(0, 3)} complete={use.complete} />
        </Stack>
      )}
    </Section>
  )
}
