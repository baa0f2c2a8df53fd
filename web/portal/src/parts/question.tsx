import { Button, Group } from '@mantine/core'
import { useState, type ReactNode } from 'react'
import { useText } from '../text/text'
import { Dialog } from './parts'

type Question = { title: string; body: ReactNode; label: string }

/**
 * useQuestion lets an action pause until the user agrees. The page must render `dialog`. If the user cancels, `ask` rejects with
 * null, which ends the action and shows no error.
 */
export const useQuestion = () => {
  const t = useText()
  const [open, setOpen] = useState<Question & { answer: (agrees: boolean) => void }>()
  const ask = (question: Question) =>
    new Promise<void>((resolve, reject) =>
      setOpen({
        ...question,
        answer: (agrees) => {
          setOpen(undefined)
          if (agrees) resolve()
          else reject(null)
        },
      }),
    )
  const dialog = open && (
    <Dialog opened title={open.title} onClose={() => open.answer(false)}>
      {open.body}
      <Group justify="flex-end">
        <Button variant="default" data-autofocus onClick={() => open.answer(false)}>
          {t('common.cancel')}
        </Button>
        <Button color="red" onClick={() => open.answer(true)}>
          {open.label}
        </Button>
      </Group>
    </Dialog>
  )
  return { ask, dialog }
}
