import type { components } from '../api/schema'
import { moment, useText } from '../text/text'
import { Small } from './parts'

type Granted = Partial<Pick<components['schemas']['AccessReportRow'], 'granted_by' | 'approved_by' | 'granted_at'>>

/** Grant says who has given a caller its access, and when. */
export const Grant = ({ of }: { of: Granted }) => {
  const t = useText()
  return (
    <>
      {of.approved_by ?? (of.granted_by ? t(`report.by.${of.granted_by}`) : '–')}
      {of.granted_at !== undefined && <Small>{moment(t, of.granted_at)}</Small>}
    </>
  )
}
