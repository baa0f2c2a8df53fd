import { Button } from '@mantine/core'
import { useContext } from 'react'
import { useLocation, useSearch } from 'wouter'
import { base } from '../api/client'
import { useText } from '../text/text'
import { SessionContext } from './session'

/** WaysIn offers a visitor to sign in, or to create an account if the tenant allows that. Both lead back to this page. */
export const WaysIn = () => {
  const t = useText()
  const { sign_up } = useContext(SessionContext)
  const [at] = useLocation()
  const to = useSearch() ? at + location.search : at
  return (
    <>
      <Button
        component="a"
        variant={sign_up ? 'default' : 'filled'}
        href={`${base}/portal/login?${new URLSearchParams({ to, locale: t.language })}`}
      >
        {t('catalogue.sign_in')}
      </Button>
      {sign_up && (
        <Button component="a" href={`${base}/sign-up?${new URLSearchParams({ to, ui_locales: t.language })}`}>
          {t('sign_in.sign_up')}
        </Button>
      )}
    </>
  )
}
