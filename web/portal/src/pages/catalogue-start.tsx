import { Button } from '@mantine/core'
import { Link } from 'wouter'
import { useAPIKeys } from '../parts/api-keys'
import { keyPage, type EntryPage } from '../parts/catalogue'
import { hasEnded, takesNewCallers } from '../parts/deprecation'
import { WriteButton } from '../parts/offer'
import { shorten } from '../parts/review'
import { useRights } from '../parts/session'
import type { Subscription } from '../parts/subscriptions'
import { useText } from '../text/text'
import { pageOf, useKeys } from './application-data'
import { useOwnSubscriptions } from './catalogue-subscribe'

const furthestFirst = ['active', 'requested', 'declined', 'blocked']

const Open = ({ of: s }: { of: Subscription }) => {
  const t = useText()
  return (
    <Button component={Link} href={pageOf(s.application!)}>
      {s.state === 'requested' ? t('catalogue.view_request') : t('catalogue.open', { name: shorten(s.application_name ?? '') })}
    </Button>
  )
}

/** WithAccess leads to the application's first key for the API, or to the application once it has one. */
const WithAccess = ({ api, of: s }: { api: EntryPage; of: Subscription }) => {
  const t = useText()
  const [keys, apiKeys] = [useKeys(s.application!), useAPIKeys(s.application!)]
  if (keys.isPending || apiKeys.isPending) return null

  const isAdmitted = (k: { key_type: string }) => s.key_type !== 'SANDBOX' || k.key_type === 'SANDBOX'
  const hasKey = !api.api_keys_only && keys.data?.some((k) => isAdmitted(k) && api.key_managers.includes(k.key_manager))
  const isForAPI = (k: { apis: string[]; successors?: string[] }) =>
    !k.apis.length || [...k.apis, ...(k.successors ?? [])].includes(api.name)
  const hasAPIKey = api.api_keys && apiKeys.data?.some((k) => k.state === 'active' && isAdmitted(k) && isForAPI(k))
  if (hasKey || hasAPIKey || hasEnded(api)) return <Open of={s} />
  return (
    <WriteButton component={Link} href={keyPage(s.application!, api.name, s.key_type ?? 'PRODUCTION')}>
      {t('catalogue.get_key')}
    </WriteButton>
  )
}

/** Start is a developer's next step at an API. `ask` opens the dialog that subscribes an application, or with '' a new one. */
export const Start = ({ api, ask }: { api: EntryPage; ask: (application: string) => void }) => {
  const t = useText()
  const { admin } = useRights()
  const own = useOwnSubscriptions(api.name, !admin) // an administrator sees everybody's applications
  if (own.isLoading) return null

  const isOffered = takesNewCallers(api)
  const all = admin ? [] : (own.data ?? [])
  const s = all.toSorted((a, b) => furthestFirst.indexOf(a.state) - furthestFirst.indexOf(b.state)).at(0)
  if (!s)
    return isOffered && <WriteButton onClick={() => ask('')}>{t(api.self_service || admin ? 'catalogue.get_key' : 'subs.ask')}</WriteButton>
  return (
    <>
      {isOffered && (
        <WriteButton variant="default" onClick={() => ask('')}>
          {t('catalogue.another')}
        </WriteButton>
      )}
      {s.state === 'active' ? (
        <WithAccess api={api} of={s} />
      ) : s.state === 'declined' && !api.deprecated ? (
        <WriteButton onClick={() => ask(s.application!)}>{t('subs.ask_again')}</WriteButton>
      ) : (
        <Open of={s} />
      )}
    </>
  )
}
