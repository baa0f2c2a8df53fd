import { Button } from '@mantine/core'
import { useEffect, useState } from 'react'
import { Link } from 'wouter'
import { useText } from '../text/text'
import { useRights } from './session'

// Tokens are passed between pages in memory, because URLs are recorded in too many places.
let carried = ''

/** useCarried returns the token that the previous page passed on, and then clears it. */
export const useCarried = () => {
  const [token] = useState(carried)
  useEffect(() => {
    carried = ''
  }, [])
  return token
}

/** WouldPass opens the page that explains whether gateways accept the token. */
export const WouldPass = ({ token }: { token: string }) => {
  const t = useText()
  return (
    useRights().apis && (
      <Button component={Link} href="/explain" variant="light" onClick={() => (carried = token)}>
        {t('explain.title')}
      </Button>
    )
  )
}
