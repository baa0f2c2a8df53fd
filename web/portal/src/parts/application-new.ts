import { use } from 'react'
import { call, collect, Problem } from '../api/client'
import { useText } from '../text/text'
import { askToConfirm, tryCall } from './access-changes'
import { SessionContext } from './session'

const path = '/devportal/v1/applications'

/** hasNamesake reports whether the user owns an application of this name. An admin token's are those without an owner. */
const hasNamesake = async (name: string, isToken: boolean) => {
  const found = await collect((cursor) => call('get', path, { query: { search: name, cursor } }), 1000)
  const isOwn = (a: (typeof found)[number]) => a.own || (isToken && !a.owner && !a.owner_tenant)
  return found.some((a) => isOwn(a) && a.name.trim().toLowerCase() === name.toLowerCase())
}

/** useCreateApplication returns a function that refuses a name that the user has already, and asks before it purges a deleted one. */
export const useCreateApplication = () => {
  const t = useText()
  const { operator } = use(SessionContext)
  return (name: string, description?: string) => {
    const body = { name: name.trim(), description }
    const before = async () => {
      const changes = await tryCall('post', path, { body })
      if (await hasNamesake(body.name, operator)) throw new Problem(409, 'exists', t('apps.name_taken'), 'name')
      await askToConfirm(t, changes)
    }
    return call('post', path, { body, before })
  }
}
