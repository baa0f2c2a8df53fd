import { Button } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { Link } from 'wouter'
import { listAPIKeys, useAPIKeys } from '../parts/api-keys'
import { keyPage, type EntryPage } from '../parts/catalogue'
import { hasEnded, takesNewCallers } from '../parts/deprecation'
import { WriteButton } from '../parts/offer'
import { shorten } from '../parts/review'
import { useRights } from '../parts/session'
import type { Subscription } from '../parts/subscriptions'
import { useText } from '../text/text'
import { pageOf, useKeys } from './application-data'
import { mostApplications, useOwnKeys } from './catalogue-call'
import { listApplications, useOwnSubscriptions } from './catalogue-subscribe'

const furthestFirst = ['active', 'requested', 'declined', 'blocked']

const isForAPI = (k: { apis: string[]; successors?: string[] }, api: EntryPage) =>
  !k.apis.length || [...k.apis, ...(k.successors ?? [])].includes(api.name)

const Open = ({ of: s }: { of: Pick<Subscription, 'application' | 'application_name' | 'state'> }) => {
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
  const hasAPIKey = api.api_keys && apiKeys.data?.some((k) => k.state === 'active' && isAdmitted(k) && isForAPI(k, api))
  if (hasKey || hasAPIKey || hasEnded(api)) return <Open of={s} />
  return (
    <WriteButton component={Link} href={keyPage(s.application!, api.name, s.key_type ?? 'PRODUCTION')}>
      {t('catalogue.get_key')}
    </WriteButton>
  )
}

/** findAPIKeyHolder returns an application of the user with an API key that works at an open API, or null. */
const findAPIKeyHolder = async (api: EntryPage, signal: AbortSignal) => {
  if (!api.api_keys) return null
  const applications = (await listApplications(signal)).slice(0, mostApplications)
  const keys = await Promise.all(applications.map((a) => listAPIKeys(a.id, signal)))
  const works = (k: (typeof keys)[number][number]) =>
    k.state === 'active' && !k.at_subscriptions && (api.sandbox || k.key_type !== 'SANDBOX') && isForAPI(k, api)
  return applications.find((_, i) => keys[i].some(works)) ?? null
}

type Props = { api: EntryPage; ask: (application: string) => void }

/** AtOpenAPI leads to an application that has a key for an API that needs no subscription, or else to the first key. */
const AtOpenAPI = ({ api, ask }: Props) => {
  const t = useText()
  const keys = useOwnKeys(api)
  const withAPIKey = useQuery({
    queryKey: ['applications', 'with API key', api.name],
    staleTime: 0,
    queryFn: ({ signal }) => findAPIKeyHolder(api, signal),
  })
  if (keys.isLoading || withAPIKey.isLoading) return null

  const holder = (!api.api_keys_only && keys.data?.find((own) => own.keys.length)?.application) || withAPIKey.data
  return (
    <>
      {takesNewCallers(api) && (
        <WriteButton variant={holder ? 'default' : undefined} onClick={() => ask('')}>
          {t(holder ? 'catalogue.another' : 'catalogue.get_key')}
        </WriteButton>
      )}
      {holder && <Open of={{ application: holder.id, application_name: holder.name, state: 'active' }} />}
    </>
  )
}

/** Start is a developer's next step at an API. `ask` opens the dialog that subscribes an application, or with '' a new one. */
export const Start = ({ api, ask }: Props) => {
  const t = useText()
  const { admin } = useRights()
  const own = useOwnSubscriptions(api.name, !admin) // an administrator sees everybody's applications
  if (own.isLoading) return null

  const isOffered = takesNewCallers(api)
  const all = admin ? [] : (own.data ?? [])
  const s = all.toSorted((a, b) => furthestFirst.indexOf(a.state) - furthestFirst.indexOf(b.state)).at(0)
  if (!s && !admin && api.subscription === 'open') return <AtOpenAPI api={api} ask={ask} />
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
