import { Button } from '@mantine/core'
import { createContext, use, type ReactNode } from 'react'

// This is the one place that decides whether a write is offered. The server enforces the rights.

const MayWrite = createContext(true)
export const useMayWrite = () => use(MayWrite)

/** ReadOnly takes every offer to write from its children, `when` the user may only read. It hides buttons, and disables forms. */
export const ReadOnly = ({ when, children }: { when: boolean; children: ReactNode }) => (
  <MayWrite value={useMayWrite() && !when}>{children}</MayWrite>
)

/** WriteButton is a Button that writes, or leads to a form that does. */
export const WriteButton = ((props: object) => useMayWrite() && <Button {...props} />) as unknown as typeof Button
