import { Anchor, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { Link } from 'wouter'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { useText } from '../text/text'
import type { Asked } from './listing'

export type BinEntry = components['schemas']['DeletedRecord']
export type BinKind = BinEntry['kind']

/** listBin asks for what is in the bin. Applications belong to the developer API, and an administrator sees all kinds without one. */
export const listBin = (kind: BinKind | undefined, page: Asked & { limit?: number }, signal: AbortSignal) =>
  kind === 'application'
    ? call('get', '/devportal/v1/bin', { query: page, signal })
    : call('get', '/admin/v1/bin', { query: { ...page, kind }, signal })

/** BinLink stands below a list, and leads to its deleted records if there are any. */
export const BinLink = ({ kind }: { kind: BinKind }) => {
  const t = useText()
  const first = useQuery({ queryKey: ['bin', 'any', kind], staleTime: 0, queryFn: ({ signal }) => listBin(kind, { limit: 1 }, signal) })
  return (
    Boolean(first.data?.items.length) && (
      <Text size="sm">
        <Anchor component={Link} href={`/bin?kind=${kind}`} inherit>
          {t('bin.link')}
        </Anchor>
      </Text>
    )
  )
}
