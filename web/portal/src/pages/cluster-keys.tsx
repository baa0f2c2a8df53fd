import { Text } from '@mantine/core'
import { call } from '../api/client'
import { useGet } from '../api/queries'
import { Failure } from '../parts/failure'
import { Rows } from '../parts/listing'
import { Loading, Section, Small } from '../parts/parts'
import { Rotation } from '../parts/rotation'
import { moment, useText } from '../text/text'

// These cluster keys can be rotated. The key for pairwise subjects never changes.
const keys = ['hash', 'tag', 'code', 'nonce', 'gossip', 'gateway-gossip'] as const
type Name = (typeof keys)[number]
const pools: Partial<Record<Name, 'nodes' | 'gateways'>> = { gossip: 'nodes', 'gateway-gossip': 'gateways' }

/** Keys lists the newest version of each key that all nodes share. */
export const Keys = () => {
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
                  <Small>{k.name}</Small>
                </>
              ),
            },
            { head: t('cluster.version'), end: true, cell: (k) => k.version },
            { head: t('common.created'), cell: (k) => moment(t, k.created_at) },
            {
              cell: ({ name }) => (
                <Rotation
                  subtle
                  title={t(`cluster.key.${name as Name}`)}
                  text={t(name === 'gateway-gossip' ? 'cluster.key_gateways' : 'cluster.key_help')}
                  changes={['cluster']}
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
