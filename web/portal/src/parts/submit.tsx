import { Box, Button, Group, Stack, type ButtonProps } from '@mantine/core'
import { createContext, use, useCallback, useLayoutEffect, useRef, useState, type ReactNode, type SyntheticEvent } from 'react'
import { useText } from '../text/text'
import { sure } from './act'
import { Conflicts } from './conflicts'
import { Failure, useExplain } from './failure'
import { Conflict, useForm } from './form'
import { labelsIn, type Labels } from './labels'
import { announce } from './notice'
import { useMayWrite } from './offer'

type Act = { mutateAsync: (sure: never) => Promise<unknown>; reset: () => void; isPending: boolean; error: unknown }
type Input = Pick<ReturnType<typeof useForm>, 'isEdited' | 'problem' | 'setProblem' | 'saved' | 'reset'> & { saves?: number }

const Frame = createContext<{ of?: Input; act: Act; isReadOnly: boolean; labels?: Labels; noteDrop: () => void } | undefined>(undefined)

const disabledFields = { component: 'fieldset', disabled: true, p: 0, m: 0, bd: 0, miw: 0 } as const

type Props = {
  of?: Input
  /** gets the confirmations that its last attempt was asked for; see `sure` */
  act: Act
  /** the form stores nothing, so it may be left without a question */
  reads?: boolean
  /** the act goes on and shows its result without the form, so its dialog may be closed meanwhile */
  outlasts?: boolean
  /** the act can be forced for a record that is in use */
  forces?: boolean
  onError?: (error: unknown) => void
  children: ReactNode
}

/** Form is the frame of every form: it runs `act`, puts errors at their fields, and marks unsaved input for the guards. */
export const Form = ({ of, act, reads, outlasts, forces, onError, children }: Props) => {
  const [labels, setLabels] = useState<Labels>()
  const hasDropped = useRef(false) // some input, for a colleague's change
  const noteDrop = useCallback(() => void (hasDropped.current = true), [])
  const saved = () => {
    of?.saved()
    if (hasDropped.current) announce('common.saved_rest')
    hasDropped.current = false
  }
  const submit = (e: SyntheticEvent) => {
    e.preventDefault()
    of?.setProblem(undefined)
    setLabels(labelsIn(e.currentTarget))
    act.mutateAsync(sure(act.error, forces) as never).then(saved, (error) => {
      of?.setProblem(error)
      onError?.(error)
    })
  }
  const isReadOnly = !useMayWrite() && !reads
  const mayBeLeft = outlasts && act.isPending
  const reset = () => {
    hasDropped.current = false
    of?.reset()
    act.reset()
  }
  return (
    <form
      onSubmit={submit}
      onReset={reset}
      aria-busy={act.isPending && !mayBeLeft}
      data-edited={(of?.isEdited && !reads && !mayBeLeft) || undefined}
    >
      <Frame value={{ of, act, isReadOnly, labels, noteDrop }}>
        {/* A field may hold text of its own, which a save outdates. */}
        <Stack key={of?.saves} {...(isReadOnly && disabledFields)}>
          {children}
        </Stack>
      </Frame>
    </form>
  )
}

/** FormFailure shows a form's error, unless one of its fields does. `error` is that of another act of the form. */
export const FormFailure = ({ error }: { error?: unknown }) => {
  const { of, act, labels, noteDrop } = use(Frame)!
  const explain = useExplain()
  const shown = error || (of ? of.problem : act.error)

  // Only the page can tell, since a field may be left out, or be on another tab.
  const box = useRef<HTMLDivElement>(null)
  const [isAtField, setAtField] = useState(false)
  // eslint-disable-next-line react-hooks/exhaustive-deps -- any render can show or hide the field, and an unchanged answer causes none
  useLayoutEffect(() => {
    const messages = (shown && box.current?.closest('form')?.querySelectorAll('[class*=-error], [role=alert]')) || []
    setAtField([...(messages as Element[])].some((m) => !box.current!.contains(m) && m.textContent === explain(shown)))
  })
  return (
    <Box ref={box} display="contents">
      {shown instanceof Conflict ? <Conflicts of={shown} labels={labels} onDrop={noteDrop} /> : !isAtField && <Failure error={shown} />}
    </Box>
  )
}

/** Submit renders a form's error message and its submit button. In a page-long form, they stay in sight once it is edited. */
export const Submit = ({ error, label, ...button }: { error?: unknown; label?: string } & ButtonProps) => {
  const t = useText()
  const { act, isReadOnly } = use(Frame)!
  if (isReadOnly) return null
  return (
    <Stack className="submit">
      <FormFailure error={error} />
      <Group justify="flex-end">
        {button.children}
        <Button type="submit" loading={act.isPending} {...button}>
          {sure(act.error).confirm_lockout ? t('common.confirm_lockout') : (label ?? t('common.save'))}
        </Button>
      </Group>
    </Stack>
  )
}
