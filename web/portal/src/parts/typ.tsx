import { NativeSelect } from '@mantine/core'
import type { ReactNode } from 'react'
import { useText } from '../text/text'

/** Typ is the value of access_token_typ. The empty string means the default. */
export type Typ = '' | 'at+jwt' | 'JWT'

/** TypSelect chooses the typ header of access tokens, and tells the risk of JWT. */
export const TypSelect = ({ value, onChange, error }: { value: Typ; onChange: (typ: Typ) => void; error?: ReactNode }) => {
  const t = useText()
  const data = [{ value: '', label: t('common.default') }, 'at+jwt', 'JWT']
  return (
    <NativeSelect
      label={t('typ.label')}
      description={t(value === 'JWT' ? 'typ.risk' : 'typ.help')}
      data={data}
      value={value}
      onChange={(e) => onChange(e.currentTarget.value as Typ)}
      error={error}
    />
  )
}
