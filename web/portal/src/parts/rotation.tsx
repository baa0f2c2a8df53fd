import { Checkbox, Text } from '@mantine/core'
import { useState, type ReactNode } from 'react'
import { useText } from '../text/text'
import { useAct } from './act'
import { Dialog } from './dialog'
import { WriteButton } from './offer'
import { Form, Submit } from './submit'

/**
 * Rotation lets the user rotate a key. `leaked` describes what an emergency rotation invalidates, and is set only for
 * keys that support one.
 */
export const Rotation = ({
  title,
  text,
  leaked,
  act,
  changes,
  subtle,
}: {
  title: string
  text: ReactNode
  leaked?: string
  act: (emergency: boolean) => Promise<unknown>
  changes: readonly string[]
  subtle?: boolean
}) => {
  const t = useText()
  const [open, setOpen] = useState(false)
  const [emergency, setEmergency] = useState(false)
  const rotate = useAct(
    () => act(emergency),
    changes,
    () => setOpen(false),
    'notice.done',
  )
  const begin = () => {
    rotate.reset()
    setEmergency(false)
    setOpen(true)
  }
  return (
    <>
      <WriteButton
        size={subtle ? 'compact-sm' : 'xs'}
        variant={subtle ? 'subtle' : 'light'}
        onClick={begin}
        aria-label={`${t('keys.rotate')}: ${title}`}
      >
        {t('keys.rotate')}
      </WriteButton>
      <Dialog opened={open} title={title} onClose={() => setOpen(false)}>
        <Form act={rotate}>
          <Text>{text}</Text>
          {leaked && (
            <Checkbox
              label={t('keys.leaked')}
              description={leaked}
              checked={emergency}
              onChange={(e) => setEmergency(e.currentTarget.checked)}
            />
          )}
          <Submit label={t('keys.rotate')} />
        </Form>
      </Dialog>
    </>
  )
}
