import { Alert, Button, Group } from '@mantine/core'
import { Link, useLocation } from 'wouter'
import { useText } from '../text/text'
import { Grant } from './grant'
import { Facts, type Fact } from './record'
import { kinds } from './references'
import { isWaiting, useStateColumns, type Subscription } from './subscriptions'

/** isAnswered reports whether somebody has decided about the request in `seen`. Its developer can only change what it asks for. */
export const isAnswered = (seen: Subscription, now: Subscription) =>
  !isWaiting(now) || now.state !== seen.state || now.granted_at !== seen.granted_at

type Props = { api: string; now: Subscription | null; isRefused: boolean; onClose: () => void }

/** Outcome stands in for the form of a request that somebody else has decided, or that is gone. */
export const Outcome = ({ api, now, isRefused, onClose }: Props) => {
  const t = useText()
  const [at] = useLocation()
  const columns = useStateColumns()
  const page = kinds.apis.page(api)
  return (
    <>
      <Alert color={isRefused ? 'red' : 'yellow'} role="alert">
        {t(now ? 'review.decided' : 'review.gone')} {isRefused && t('review.not_saved')}
      </Alert>
      {now && (
        <Facts
          of={[
            ...columns.toReversed().map((c): Fact => [c.head!, c.cell(now)]),
            [t('report.granted_by'), now.granted_by && <Grant of={now} />],
          ]}
        />
      )}
      <Group gap="xs" justify="flex-end">
        {now && ![page, '/subscriptions'].includes(at) && (
          <Button variant="default" component={Link} href={`${page}?tab=subscriptions`}>
            {t('review.change')}
          </Button>
        )}
        <Button autoFocus onClick={onClose}>
          {t('common.close')}
        </Button>
      </Group>
    </>
  )
}
