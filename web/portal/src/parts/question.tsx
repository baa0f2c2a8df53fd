import { Button, Group } from '@mantine/core'
import { useEffect, useState, type ReactNode } from 'react'
import { useText } from '../text/text'
import { Dialog } from './dialog'

type Question = { title: string; body: ReactNode; label: string }
type Open = Question & { answer: (agrees: boolean) => void }

let show: (open?: Open) => void

/** ask pauses an action until the user agrees. If she cancels, it rejects with null, which ends the action and shows no error. */
export const ask = async (question: Question) => {
  const agrees = await new Promise<boolean>((answer) => show({ ...question, answer }))
  show()
  if (!agrees) throw null
}

/** Questions shows what `ask` is given. The shell renders it once. */
export const Questions = () => {
  const t = useText()
  const [open, setOpen] = useState<Open>()
  useEffect(() => void (show = setOpen), [])
  return (
    open && (
      <Dialog key={open.title} opened title={open.title} onClose={() => open.answer(false)}>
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
  )
}
