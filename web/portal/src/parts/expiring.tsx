import { Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { call } from '../api/client'
import { moment, useText } from '../text/text'
import { Failure, Rows, Section } from './parts'
import { Warnings } from './warnings'

const shown = 10
const query = { limit: 1000 }

/** Expiring lists what somebody must renew within 30 days, in the tenant or the whole cluster. */
export const Expiring = ({ cluster }: { cluster: boolean }) => {
  const t = useText()
  const { data, error } = useQuery({ queryKey: ['expiring', cluster], staleTime: 10_000, refetchOnWindowFocus: false, queryFn: ({ signal }) => (cluster ? call('get', '/admin/v1/cluster/expiring', { query: { ...query, consistency: 'stale' }, signal }) : call('get', '/admin/v1/expiring', { query, signal })) })
  const due = data?.items.filter((e) => e.expired || !e.automatic) ?? []
  if (error) return <Section title={t('expiring.title')}><Failure error={error} /></Section>
  if (!data) return null
  return (
    <Section title={t('expiring.title')} intro={due.length > shown || data?.next_cursor ? t('expiring.more') : undefined}>
      <Warnings of={data?.missing_nodes?.map((node) => t('expiring.missing', { node }))} />
      {!due.length && !data.next_cursor && <Text size="sm" c="dimmed">{t('expiring.none')}</Text>}
      {due.length > 0 && <Rows rows={due.slice(0, shown)} rowKey={(e) => JSON.stringify(e)} columns={[
        { head: t('expiring.kind'), cell: (e) => t(`expiring.${e.kind}`) },
        { head: t('common.name'), cell: (e) => <>{cluster && e.tenant && `${e.tenant} / `}{e.id}<Text size="xs" c="dimmed">{e.detail}</Text></> },
        { head: t('registration.ends'), cell: (e) => <>{moment(t, e.expires_at)}{e.expired && <Text size="xs" fw={700}>{t('expiring.expired')}</Text>}</> },
      ]} />}
    </Section>
  )
}
