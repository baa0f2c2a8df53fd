import { Checkbox } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useEffect, type ReactNode } from 'react'
import { call } from '../api/client'
import { useText } from '../text/text'
import type { Subscription } from './subscriptions'

type Props = { of: Subscription; reach: 'all_versions' | 'this_version'; checked: boolean; onChange: (checked: boolean) => void }

/** OtherVersions names the other versions of an API that a subscriber has, and lets a change reach them, or a block spare them. */
export const OtherVersions = ({ of: s, reach, checked, onChange }: Props): ReactNode => {
  const t = useText()
  const { data } = useQuery({
    queryKey: ['subscriptions', 'other versions', s.id],
    queryFn: ({ signal }) => call('get', '/admin/v1/subscriptions/{id}', { path: { id: s.id }, query: { other_versions: true }, signal }),
  })
  useEffect(() => () => onChange(false), [onChange]) // the next dialog starts from the default

  const names = data?.other_versions?.filter((other) => other.state === 'active').map((other) => other.api) ?? []
  if (names.length === 0) return null
  return (
    <Checkbox
      mt="sm"
      label={t(`subs.${reach}`)}
      description={t('subs.other_versions', { names: names.join(', ') })}
      checked={checked}
      onChange={(e) => onChange(e.currentTarget.checked)}
    />
  )
}
