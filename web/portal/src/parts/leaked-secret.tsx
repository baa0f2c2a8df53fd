import { useText } from '../text/text'
import { Danger } from './dialog'

type Props = { title: string; act: () => Promise<unknown>; changes: readonly string[] }

/** EndLeakedSecret is the last step after a leak. It is offered without an old secret too, since tokens outlive the secret that got them. */
export const EndLeakedSecret = (props: Props) => {
  const t = useText()
  return <Danger plain label={t('secret.end_leaked')} text={t('secret.end_leaked_help')} {...props} />
}
