import { NativeSelect, type NativeSelectProps } from '@mantine/core'
import { useText } from '../text/text'

const algorithms = ['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512']

/** SigningAlgSelect chooses the algorithm of another server's RSA keys that name none. */
export const SigningAlgSelect = (props: NativeSelectProps) => {
  const t = useText()
  const data = [{ value: '', label: t('managers.signing_alg_default') }, ...algorithms]
  return <NativeSelect label={t('managers.signing_alg')} data={data} {...props} />
}
