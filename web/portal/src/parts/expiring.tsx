import { Button, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useContext, useState } from 'react'
import { call } from '../api/client'
import { moment, span, useText } from '../text/text'
import { Failure } from './failure'
import { Rows } from './listing'
import { idOf } from './mapping'
import { Hint, Section, Small, To } from './parts'
import { kinds } from './references'
import { SessionContext } from './session'
import { Warnings } from './warnings'

const query = { limit: 1000 }

type Item = { kind: string; id: string; tenant?: string; detail?: string; application?: string; application_name?: string }

/** pageOf returns the page on which an item is renewed, if there is one. */
const pageOf = ({ kind, id, application }: Item) =>
  ({
    client_secret: kinds.clients.page(id),
    client_certificate: kinds.clients.page(id),
    agent: `/agents/${idOf(id)}`,
    api_key: application && `${kinds.applications.page(application)}?tab=api-keys`,
    trusted_issuer: kinds.issuers.page(id),
    user_store: kinds.stores.page(id),
    key_manager: kinds.managers.page(id),
    identity_provider: kinds.providers.page(id),
    service_provider: `/identity-providers/application/${idOf(id)}`,
    initial_access_token: '/registration',
    signing_key: '/keys',
    saml_key: '/keys',
  })[kind]

const Name = ({ of }: { of: Item }) => {
  const t = useText()
  const { tenant } = useContext(SessionContext)
  const foreign = of.tenant && of.tenant !== tenant && t('app.tenant', { tenant: of.tenant })
  const hasRandomID = ['agent', 'api_key', 'admin_token'].includes(of.kind)
  const [name, detail] = hasRandomID && of.detail ? [of.detail, of.id] : [of.id, of.detail]
  const page = !foreign && pageOf(of)
  return (
    <>
      {page ? <To page={page}>{name}</To> : name}
      <Small>{[foreign, of.application_name, detail].filter(Boolean).join(' · ')}</Small>
    </>
  )
}

/** Expiring lists what somebody must renew within 30 days, in the tenant or the whole cluster. */
export const Expiring = ({ cluster }: { cluster: boolean }) => {
  const t = useText()
  const { data, error } = useQuery({
    queryKey: ['expiring', cluster],
    staleTime: 10_000,
    refetchOnWindowFocus: false,
    queryFn: ({ signal }) =>
      cluster
        ? call('get', '/admin/v1/cluster/expiring', { query: { ...query, consistency: 'stale' }, signal })
        : call('get', '/admin/v1/expiring', { query, signal }),
  })
  const [shown, setShown] = useState(5)
  const due = data?.items.filter((e) => e.expired || !e.automatic) ?? []
  if (error)
    return (
      <Section title={t('expiring.title')}>
        <Failure error={error} />
      </Section>
    )
  if (!data) return null
  return (
    <Section title={t('expiring.title')} intro={data.next_cursor ? t('expiring.more') : undefined}>
      <Warnings of={data?.missing_nodes?.map((node) => t('expiring.missing', { node }))} />
      {!due.length && !data.next_cursor && <Hint>{t('expiring.none')}</Hint>}
      {due.length > 0 && (
        <Rows
          rows={due.slice(0, shown)}
          rowKey={(e) => JSON.stringify(e)}
          columns={[
            { head: t('expiring.kind'), cell: (e) => t(`expiring.${e.kind}`) },
            { head: t('common.name'), cell: (e) => <Name of={e} /> },
            {
              head: t('registration.ends'),
              cell: (e) => (
                <>
                  {e.expired ? (
                    <Text inherit fw={600} c="var(--red)">
                      {t('expiring.expired')}
                    </Text>
                  ) : (
                    t('expiring.in', { time: span(t, e.expires_at * 1000 - Date.now()) })
                  )}
                  <Small>{moment(t, e.expires_at)}</Small>
                </>
              ),
            },
          ]}
        />
      )}
      {due.length > shown && (
        <Button variant="default" size="xs" mt="xs" onClick={() => setShown(shown + 50)}>
          {t('common.more')}
        </Button>
      )}
    </Section>
  )
}
