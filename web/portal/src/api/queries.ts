import { useQuery, type keepPreviousData } from '@tanstack/react-query'
import { call, type Operation, type Options } from './client'
import type { paths } from './schema'

type Loading = {
  enabled?: boolean
  staleTime?: number
  retry?: false
  refetchInterval?: number | false
  placeholderData?: typeof keepPreviousData
}

/** useGet loads a path. A change refetches it by the first name in `queryKey`. */
export const useGet = <P extends keyof paths>(queryKey: readonly unknown[], path: P, o?: Options<Operation<P, 'get'>>, loading?: Loading) =>
  useQuery({ queryKey, queryFn: ({ signal }) => call('get', path, { ...o, signal }), ...loading })
