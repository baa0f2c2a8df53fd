import { Badge } from '@mantine/core'
import { useText } from '../text/text'

type Client = { self_registered?: boolean; approved?: boolean }

/** isUnchecked reports whether a client has chosen its own name, and nobody has approved it. */
export const isUnchecked = (c: Client) => Boolean(c.self_registered && !c.approved)

/** SelfRegistered marks such a client, which could pass for another one. */
export const SelfRegistered = ({ of }: { of: Client }) => {
  const t = useText()
  return (
    isUnchecked(of) && (
      <Badge color="yellow" ml="xs">
        {t('clients.self_registered')}
      </Badge>
    )
  )
}
