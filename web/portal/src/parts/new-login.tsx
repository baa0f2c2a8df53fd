import { Anchor, Button, Container, Modal, Text } from '@mantine/core'
import { useEffect, useEffectEvent, useState, type ReactNode } from 'react'
import { base } from '../api/client'
import { useText } from '../text/text'

// A new login takes place in another tab. This one keeps its input in memory, so no typed secret has to be stored.

const channelName = 'keyraft-new-login'
export const newLoginPath = '/signed-in'

const useNewLogin = (tell: () => void) => {
  const told = useEffectEvent(tell)
  useEffect(() => {
    const channel = new BroadcastChannel(channelName)
    channel.onmessage = () => told()
    return () => channel.close()
  }, [])
}

/** NewLogin is where the other tab ends. */
export const NewLogin = () => {
  useEffect(() => {
    new BroadcastChannel(channelName).postMessage('')
    window.close() // browsers do this only for some tabs
  }, [])
  return (
    <Container component="main" py="xl">
      <Text role="status">{useText()('login.returned')}</Text>
    </Container>
  )
}

/** UntilNewLogin shows why a change was refused, and after a new login that it can be repeated. */
export const UntilNewLogin = ({ children }: { children: ReactNode }) => {
  const t = useText()
  const [isRenewed, setRenewed] = useState(false)
  useNewLogin(() => setRenewed(true))
  return isRenewed ? t('login.renewed') : children
}

/** OldLogin explains that a change needs a recent login. */
export const OldLogin = () => {
  const t = useText()
  return (
    <>
      {t('login.old')}{' '}
      <Anchor href={`${base}/portal/login?again=1&to=${newLoginPath}`} target="_blank" inherit c="inherit" underline="always">
        {t('common.again')}
      </Anchor>
    </>
  )
}

/** EndedLogin covers a page whose session has ended while it holds unsaved input. */
export const EndedLogin = ({ onLogin }: { onLogin: () => void }) => {
  const t = useText()
  useNewLogin(onLogin)
  return (
    <Modal opened onClose={() => {}} withCloseButton={false} title={t('common.again')} zIndex={1000} overlayProps={{ bg: 'var(--page)' }}>
      <Text mb="md">{t('login.ended')}</Text>
      <Button component="a" href={`${base}/portal${newLoginPath}`} target="_blank">
        {t('common.again')}
      </Button>
    </Modal>
  )
}
