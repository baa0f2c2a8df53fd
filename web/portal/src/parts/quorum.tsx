import { Alert, Anchor } from '@mantine/core'
import { Link } from 'wouter'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useText } from '../text/text'
import { useRights } from './session'

/** useStatus keeps reading the cluster's status, if the user may. */
export const useStatus = () =>
  useGet(['cluster', 'status'], '/admin/v1/cluster/status', {}, { enabled: useRights().cluster, refetchInterval: 5000 })

/** QuorumWarning warns if the cluster has lost its leader, or cannot lose another voter. `link` adds the way to the cluster page. */
export const QuorumWarning = ({ status, link }: { status?: components['schemas']['Status']; link?: boolean }) => {
  const t = useText()
  if (!status) return null
  const more = link && (
    <>
      {' '}
      <Anchor component={Link} href="/cluster" size="sm" c="inherit" underline="always">
        {t('quorum.open')}
      </Anchor>
    </>
  )
  if (!status.leader_id)
    return (
      <Alert color="red" role="alert">
        {t('cluster.quorum_lost')}
        {more}
      </Alert>
    )
  const { voters = 0, spare_voters: spare = 1, missing_voters: missing = [] } = status
  if (voters < 2 || spare > 0) return null
  return (
    <Alert color="yellow" role="alert" title={t('quorum.title')}>
      {missing.length ? t('quorum.missing', { answering: voters - missing.length, voters, missing: missing.join(', ') }) : t('quorum.two')}
      {more}
    </Alert>
  )
}

/** RegionNotes says which region's loss ends the quorum, and where the leader belongs. It shows nothing without regions. */
export const RegionNotes = ({ status }: { status: components['schemas']['Status'] }) => {
  const t = useText()
  const { critical_regions: critical, leader_regions: preferred } = status
  if (!critical) return null
  const regions = new Intl.ListFormat(t.language, { type: 'disjunction' }).format(critical)
  return (
    <Alert color={critical.length ? 'yellow' : 'green'} role="note">
      {critical.length ? t('quorum.critical', { regions }) : t('quorum.spread')}{' '}
      {preferred && t('quorum.preferred', { regions: preferred.join(', ') })}
    </Alert>
  )
}
