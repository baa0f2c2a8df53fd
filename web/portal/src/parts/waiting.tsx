import { Badge } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { call, collect } from '../api/client'
import { useText } from '../text/text'
import { NextStep } from './next-step'
import { kinds } from './references'
import { useRights } from './session'

const mostRead = 100

/** useWaiting returns the first requests for subscriptions that the user may decide, to one API or to all. */
export const useWaiting = (api?: string) =>
  useQuery({
    queryKey: ['subscriptions', 'waiting', api],
    enabled: useRights().apis,
    staleTime: 0,
    refetchInterval: 60_000,
    queryFn: ({ signal }) =>
      collect((cursor) => call('get', '/admin/v1/subscriptions', { query: { api, state: 'requested', cursor }, signal }), mostRead),
  })

/** useWaitingCount returns the number of those requests as a text, or '' if there are none. */
export const useWaitingCount = (api?: string) => {
  const n = useWaiting(api).data?.length ?? 0
  return n >= mostRead ? `${mostRead - 1}+` : String(n || '')
}

export const WaitingBadge = ({ count }: { count: string }) => (
  <Badge variant="filled" size="sm" aria-hidden>
    {count}
  </Badge>
)

/** WaitingNotice leads to the requests for one API or for all, if there are any. */
export const WaitingNotice = ({ api }: { api?: string }) => {
  const t = useText()
  const n = useWaitingCount(api)
  return (
    n && (
      <NextStep
        text={t('subs.notice', { n })}
        label={t('subs.review')}
        to={api ? `${kinds.apis.page(api)}?tab=subscriptions` : '/subscriptions'}
      />
    )
  )
}
