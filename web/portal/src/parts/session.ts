import { createContext, useContext } from 'react'
import { base, send } from '../api/client'

/** Session describes the current user, as returned by GET /portal/session. */
export type Session = {
  signed_in: boolean
  tenant: string
  name?: string
  sub?: string
  scopes?: string[]
  groups?: string[]
  operator: boolean
  cluster: boolean
  read_only?: boolean
  expires_in?: number
  no_users?: boolean
  sign_up?: boolean
  partners?: boolean
  is_partner?: boolean
  catalogue?: boolean
}

export const session = async (): Promise<Session> => (await send('/portal/session')).json()

export const SessionContext = createContext<Session>({ signed_in: false, tenant: 'default', operator: false, cluster: false })

/** useRights returns the user's access levels. The portal uses them only to hide controls; the server enforces access. */
export const useRights = () => {
  const s = useContext(SessionContext)
  const has = (scope: string) => s.operator || (s.scopes ?? []).includes(scope)
  const admin = has('keyraft:admin') || Boolean(s.read_only) // a reader gets the same pages, inside ReadOnly
  const [apis, developer] = [admin || has('keyraft:apis'), admin || has('keyraft:applications')]
  return {
    anyone: true,
    staff: !s.is_partner,
    admin,
    apis,
    developer,
    owner: apis || developer,
    cluster: s.cluster,
    keys: s.operator || s.cluster,
  }
}
export type Right = keyof ReturnType<typeof useRights>

/** useOwns returns a function that reports whether the user may change an API. */
export const useOwns = () => {
  const { sub, groups = [] } = useContext(SessionContext)
  const { admin } = useRights()
  return ({ owner }: { owner?: string }) => admin || (Boolean(owner) && owner === sub) || groups.some((group) => owner === `group ${group}`)
}

/** linkTo returns the link to a page. That of the root is absolute, because the router would add a slash that is not served. */
export const linkTo = (path: string) => (path === '/' ? `~${base}/portal` : path)
