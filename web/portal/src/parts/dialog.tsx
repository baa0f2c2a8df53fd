import { Alert, Button, Group, Modal, Stack, Text, TextInput } from '@mantine/core'
import { useEffect, useRef, useState, type ReactNode } from 'react'
import { useLocation } from 'wouter'
import { Problem } from '../api/client'
import { useText } from '../text/text'
import { sure, useAct, type Sure } from './act'
import { useReturn } from './focus'
import { mayDiscard } from './guards'
import { useHold } from './hold'
import { Meanwhile } from './meanwhile'
import { WriteButton } from './offer'
import { Copyable } from './parts'
import { Form, Submit } from './submit'
import { changeWarnings, DialogWarnings } from './warnings'

type DialogProps = {
  title: string
  opened: boolean
  onClose: () => void
  size?: string
  /** its content says what has happened to its row meanwhile, better than `Meanwhile` can */
  tellsNews?: boolean
  children: ReactNode
}

/**
 * Dialog shows a modal window, behind which the page holds still. Closing it asks before it drops input or a secret, and is
 * refused while a write of its form is under way.
 */
export const Dialog = ({ title, opened, onClose, size = 'lg', tellsNews, children }: DialogProps) => {
  const t = useText()
  const content = useRef<HTMLDivElement>(null)
  useReturn(opened)
  useHold(opened)
  useEffect(() => {
    if (opened) changeWarnings.clear()
  }, [opened])
  const close = () => {
    const form = content.current?.querySelector('form')
    if (form && (form.ariaBusy === 'true' || !mayDiscard(t, content.current!))) return
    if (content.current?.querySelector('[data-once]') && !confirm(t('common.close_once'))) return
    form?.dispatchEvent(new Event('reset', { bubbles: true }))
    onClose()
  }
  return (
    <Modal
      opened={opened}
      onClose={close}
      title={title}
      size={size}
      closeOnClickOutside={false}
      closeButtonProps={{ 'aria-label': t('common.close') }}
    >
      <Stack ref={content} inert={!opened}>
        {!tellsNews && <Meanwhile />}
        {children}
        <DialogWarnings />
      </Stack>
    </Modal>
  )
}

type OnceProps = {
  title: string
  values: { label: string; value: string }[]
  onClose: () => void
  /** the step that usually follows */
  next?: { label: string; to: string }
  children?: ReactNode
}

/** Once shows values that the server returns only once, such as secrets. Only its buttons close it. */
export const Once = ({ title, values, onClose, next, children }: OnceProps) => {
  const [, go] = useLocation()
  const t = useText()
  useReturn()
  return (
    <Modal opened onClose={() => {}} withCloseButton={false} title={title} size="lg">
      <Stack data-once>
        <Alert color="blue" p="sm">
          {t('common.once')}
        </Alert>
        {values.map((v) => (
          <Copyable key={v.label} {...v} />
        ))}
        {children}
        <DialogWarnings />
        <Group justify="flex-end" gap="xs">
          <Button variant={next ? 'default' : 'filled'} onClick={onClose}>
            {t('common.close')}
          </Button>
          {next && (
            <Button
              onClick={() => {
                onClose()
                go(next.to)
              }}
            >
              {t('common.next', { step: next.label })}
            </Button>
          )}
        </Group>
      </Stack>
    </Modal>
  )
}

type DangerProps = {
  label: string
  title: string
  text: ReactNode
  word?: string
  act: (sure: Sure) => Promise<unknown>
  changes: readonly string[]
  done?: () => void
  subtle?: boolean
  plain?: boolean
  small?: boolean
  force?: string
}

/**
 * Danger asks the user to confirm an irreversible action. If `word` is set, the user must type it. If the server rejects
 * the action because the object is in use, `force` labels the button that forces it. With `plain`, only the confirmation is red.
 */
export const Danger = ({ label, title, text, word, act, changes, done, subtle, plain, small, force }: DangerProps) => {
  const t = useText()
  const [open, setOpen] = useState(false)
  const [typed, setTyped] = useState('')
  const close = () => setOpen(false)
  const run = useAct<Sure, unknown>(
    act,
    changes,
    () => {
      close()
      done?.()
    },
    changes.length > 0 && (label === t('common.delete') ? 'common.deleted' : 'notice.done'),
  )
  const isOutdated = run.error instanceof Problem && run.error.status === 412 // until the page behind it has caught up
  const cancel = () => {
    run.reset()
    close()
  }
  return (
    <>
      <WriteButton
        color={plain ? undefined : 'red'}
        variant={subtle ? 'subtle' : plain ? 'default' : 'light'}
        size={subtle ? 'compact-sm' : small ? 'xs' : 'sm'}
        onClick={() => {
          setTyped('')
          setOpen(true)
        }}
      >
        {label}
      </WriteButton>
      <Dialog opened={open} onClose={close} title={title} size="md">
        <Form act={run} forces={Boolean(force)}>
          <Text component="div">{text}</Text>
          {word && (
            <TextInput
              label={t('common.type_name', { name: word })}
              value={typed}
              onChange={(e) => setTyped(e.currentTarget.value)}
              autoComplete="off"
              data-autofocus
            />
          )}
          <Submit
            color="red"
            disabled={isOutdated || (Boolean(word) && typed !== word)}
            label={force && sure(run.error, true).force ? force : label}
          >
            <Button variant="default" disabled={run.isPending} onClick={cancel}>
              {t('common.cancel')}
            </Button>
          </Submit>
        </Form>
      </Dialog>
    </>
  )
}
