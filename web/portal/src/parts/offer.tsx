import { Button, Switch, type SwitchProps } from '@mantine/core'
import { createContext, use, type ReactNode } from 'react'
import type { Key } from '../text/en'
import { useText } from '../text/text'

// This is the one place that decides whether a write is offered. The server enforces the rights.

const MayWrite = createContext(true)
export const useMayWrite = () => use(MayWrite)

/** ReadOnly takes every offer to write from its children, `when` the user may only read. It hides buttons, and disables forms. */
export const ReadOnly = ({ when, children }: { when: boolean; children: ReactNode }) => (
  <MayWrite value={useMayWrite() && !when}>{children}</MayWrite>
)

/** WriteButton is a Button that writes, or leads to a form that does. */
export const WriteButton = ((props: object) => useMayWrite() && <Button {...props} />) as unknown as typeof Button

/** ForWriters shows what invites to write, such as "Create one for each program", only to those who may. */
export const ForWriters = ({ children }: { children: ReactNode }) => useMayWrite() && children

/** NoneYet is the text of an empty list. `next` says how to fill it. */
export const NoneYet = ({ text, next }: { text: Key; next: Key }) => {
  const t = useText()
  return useMayWrite() ? `${t(text)} ${t(next)}` : t(text)
}

/** WriteSwitch is a Switch outside a form, which writes at once. */
export const WriteSwitch = (props: SwitchProps) => <Switch {...props} disabled={!useMayWrite() || props.disabled} />
