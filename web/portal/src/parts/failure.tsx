import { Alert, Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { ErrorBoundary } from 'react-error-boundary'
import { isUnknown, Problem } from '../api/client'
import { useText } from '../text/text'
import { withLabels } from './labels'
import { OldLogin, UntilNewLogin } from './new-login'
import { Unparsed } from './parse'

/** useExplain returns a function that converts an error to a message for the user. */
export const useExplain = () => {
  const t = useText()
  return (error: unknown) => {
    if (error instanceof Unparsed) return t(error.text, { text: error.detail })
    if (!(error instanceof Problem)) return String(error)
    if (isUnknown(error)) return t('common.unknown')
    if (error.status === 0) return t('common.unreachable')
    return error.status === 412 ? t('common.changed') : withLabels(t, error.detail)
  }
}

/** Failure shows an error and how to fix it. */
export const Failure = ({ error }: { error: unknown }) => {
  const explain = useExplain()
  const t = useText()
  if (!error) return null

  const isOld = error instanceof Problem && error.code === 'insufficient_user_authentication'
  const message = isOld ? <OldLogin /> : explain(error)
  return (
    <Alert color="red" role="alert">
      {error instanceof Problem && (isOld || error.status === 401) ? (
        <UntilNewLogin key={error.requestId}>{message}</UntilNewLogin>
      ) : (
        message
      )}
      {error instanceof Problem && error.requestId && error.status >= 500 && (
        <Text size="xs" mt={4}>
          {t('common.request', { id: error.requestId })}
        </Text>
      )}
    </Alert>
  )
}

/** Boundary keeps an error in its children from blanking the rest of the portal. */
export const Boundary = ({ children }: { children: ReactNode }) => {
  const t = useText()
  return (
    <ErrorBoundary fallbackRender={({ error }) => <Failure error={t('common.broken', { error: String(error) })} />}>
      {children}
    </ErrorBoundary>
  )
}
