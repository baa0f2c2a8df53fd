import { Button, Group } from '@mantine/core'
import { useEffect, useLayoutEffect, useState } from 'react'
import { isUnknown } from '../api/client'
import { useText } from '../text/text'
import { onStrayFailure } from './act'
import { Dialog } from './dialog'
import { Failure, useExplain } from './failure'

const isOnPage = (message: string) =>
  [...document.querySelectorAll('[class*=-error], [role=alert]')].some((e) => e.checkVisibility() && e.textContent.includes(message))

/** StrayFailure shows the error of a write whose button has left the page, together with the place for it. The shell renders it once. */
export const StrayFailure = () => {
  const t = useText()
  const explain = useExplain()
  const [failed, setFailed] = useState<{ error: unknown; isStray?: boolean }>()
  useEffect(() => {
    onStrayFailure((error) => setFailed({ error }))
    return () => onStrayFailure(undefined)
  }, [])
  useLayoutEffect(() => {
    // eslint-disable-next-line react-hooks/set-state-in-effect -- only the rendered page can tell whether it shows the error
    if (failed && !failed.isStray) setFailed(isOnPage(explain(failed.error)) ? undefined : { ...failed, isStray: true })
  }, [failed, explain])

  const close = () => setFailed(undefined)
  return (
    failed?.isStray && (
      <Dialog opened size="md" title={t(isUnknown(failed.error) ? 'meanwhile.no_answer' : 'meanwhile.not_done')} onClose={close}>
        <Failure error={failed.error} />
        <Group justify="flex-end">
          <Button variant="default" data-autofocus onClick={close}>
            {t('common.close')}
          </Button>
        </Group>
      </Dialog>
    )
  )
}
