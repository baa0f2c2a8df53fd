import { Container, Text } from '@mantine/core'
import { useEffect } from 'react'
import { base } from '../api/client'
import { useText } from '../text/text'

const channelName = 'keyraft-check-sign-in'

export const checkReturnPath = '/check-return'

/** checkReturnURI is where a key manager sends the browser after the sign-in for its check. */
export const checkReturnURI = () => `${location.origin}${base}/portal${checkReturnPath}`

/** awaitReturn calls tell with the address at which the authorization request has ended in another tab. It returns how to stop. */
export const awaitReturn = (request: string, tell: (address: string) => void) => {
  const stateOf = (address: string) => new URL(address).searchParams.get('state')
  const channel = new BroadcastChannel(channelName)
  channel.onmessage = ({ data }: MessageEvent<string>) => {
    if (stateOf(data) === stateOf(request)) tell(data)
  }
  return () => channel.close()
}

/** CheckReturn hands the result of the sign-in to the tab with the check. It needs no session. */
export const CheckReturn = () => {
  const t = useText()
  useEffect(() => {
    const channel = new BroadcastChannel(channelName)
    channel.postMessage(location.href)
    channel.close()
    window.close() // browsers do this only for some tabs
  }, [])
  return (
    <Container component="main" py="xl">
      <Text role="status">{t('managers.check_returned')}</Text>
    </Container>
  )
}
