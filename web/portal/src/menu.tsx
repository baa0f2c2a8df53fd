import { NavLink } from '@mantine/core'
import { lazy, type ComponentType } from 'react'
import { Link, useLocation } from 'wouter'
import { linkTo, useRights, type Right } from './parts/session'
import { useWaitingCount, WaitingBadge } from './parts/waiting'
import type { Key } from './text/en'
import { useText } from './text/text'
import * as icons from './parts/icons'

const page = (path: string, label: Key, needs: Right, load: () => Promise<{ default: ComponentType }>) => ({
  path,
  label,
  needs,
  Content: lazy(load),
})
type Page = ReturnType<typeof page>

/** Entry is one line of the menu. Its pages appear as tabs, and the first one names it unless it has a label. */
type Entry = { Icon: ComponentType; label?: Key; startsGroup?: true; pages: Page[] }

// The menu must fit a laptop's screen, so add a new page to an entry that exists.
const entries: Entry[] = [
  { Icon: icons.House, pages: [page('/', 'nav.overview', 'anyone', () => import('./pages/overview'))] },
  { Icon: icons.Ban, pages: [page('/revoke', 'revoke.title', 'admin', () => import('./pages/revoke'))] },
  {
    Icon: icons.Pulse,
    label: 'nav.activity',
    pages: [
      page('/refusals', 'refusals.title', 'admin', () => import('./pages/refusals')),
      page('/audit', 'audit.title', 'admin', () => import('./pages/audit')),
      page('/webhooks', 'hooks.title', 'admin', () => import('./pages/webhooks')),
    ],
  },
  {
    Icon: icons.Brackets,
    startsGroup: true,
    pages: [
      page('/apis', 'apis.title', 'apis', () => import('./pages/apis')),
      page('/subscriptions', 'subs.title', 'apis', () => import('./pages/subscriptions')),
      page('/plans', 'plans.title', 'admin', () => import('./pages/plans')),
      page('/catalogue', 'catalogue.title', 'owner', () => import('./pages/catalogue')),
    ],
  },
  { Icon: icons.Tiles, pages: [page('/applications', 'apps.title', 'developer', () => import('./pages/applications'))] },
  {
    Icon: icons.Plug,
    pages: [
      page('/clients', 'clients.title', 'admin', () => import('./pages/clients')),
      page('/registration', 'registration.title', 'admin', () => import('./pages/registration')),
      page('/cross-app', 'cross.title', 'admin', () => import('./pages/cross-app')),
    ],
  },
  { Icon: icons.Robot, pages: [page('/agents', 'agents.title', 'admin', () => import('./pages/agents'))] },
  {
    Icon: icons.Key,
    pages: [
      page('/key-managers', 'managers.title', 'admin', () => import('./pages/key-managers')),
      page('/issuers', 'issuers.title', 'admin', () => import('./pages/issuers')),
    ],
  },
  {
    Icon: icons.Person,
    startsGroup: true,
    pages: [
      page('/users', 'users.title', 'admin', () => import('./pages/users')),
      page('/passwords', 'passwords.title', 'admin', () => import('./pages/passwords')),
    ],
  },
  { Icon: icons.Lock, pages: [page('/access', 'access.title', 'apis', () => import('./pages/access'))] },
  {
    Icon: icons.Card,
    label: 'nav.identity',
    pages: [
      page('/identity-providers', 'providers.title', 'admin', () => import('./pages/identity-providers')),
      page('/user-stores', 'stores.title', 'admin', () => import('./pages/user-stores')),
      page('/kerberos', 'kerberos.title', 'admin', () => import('./pages/kerberos')),
      page('/scim', 'scim.title', 'admin', () => import('./pages/scim')),
    ],
  },
  {
    Icon: icons.Servers,
    startsGroup: true,
    pages: [
      page('/cluster', 'cluster.title', 'cluster', () => import('./pages/cluster')),
      page('/tenants', 'tenants.title', 'cluster', () => import('./pages/tenants')),
    ],
  },
  { Icon: icons.Shield, pages: [page('/gateways', 'gateways.title', 'cluster', () => import('./pages/gateways'))] },
  {
    Icon: icons.Sliders,
    label: 'nav.settings',
    pages: [
      page('/policy', 'policy.title', 'admin', () => import('./pages/policy')),
      page('/keys', 'keys.title', 'admin', () => import('./pages/keys')),
    ],
  },
  {
    Icon: icons.Terminal,
    label: 'nav.tools',
    pages: [
      page('/decode', 'decode.title', 'anyone', () => import('./pages/decode')),
      page('/explain', 'explain.title', 'apis', () => import('./pages/explain')),
      page('/explorer', 'explorer.title', 'staff', () => import('./pages/explorer')),
      page('/bin', 'bin.title', 'owner', () => import('./pages/bin')),
    ],
  },
]

export const pages = entries.flatMap((entry) => entry.pages)

const isAt = (at: string, { path }: Page) => at === path || at.startsWith(`${path}/`)

/** Menu lists the entries that the user may open. With `mayOperate`, it also says why the cluster's pages are closed. */
export const Menu = ({ mayOperate, onChoose }: { mayOperate: boolean; onChoose: () => void }) => {
  const t = useText()
  const rights = useRights()
  const [at] = useLocation()
  const waiting = useWaitingCount()
  return entries.map(({ Icon, label, startsGroup, pages }) => {
    const first = pages.find((p) => rights[p.needs] || (mayOperate && p.path === '/cluster'))
    const active = pages.some((p) => isAt(at, p))
    const n = pages.some((p) => p.path === '/subscriptions') && waiting
    return (
      first && (
        <NavLink
          key={first.path}
          component={Link}
          href={linkTo(first.path)}
          onClick={onChoose}
          mt={startsGroup && 'sm'}
          leftSection={<Icon />}
          label={t(label ?? first.label)}
          description={!rights[first.needs] && t('no_access.menu')}
          rightSection={n && <WaitingBadge count={n} />}
          title={n ? t('subs.notice', { n }) : undefined}
          active={active}
          aria-current={active || undefined}
        />
      )
    )
  })
}

/** Tabs links the pages of the current entry, if the user may open more than one. A record has its own tabs instead. */
export const Tabs = () => {
  const t = useText()
  const rights = useRights()
  const [at] = useLocation()
  const tabs = entries.find((entry) => entry.pages.some((p) => p.path === at))?.pages.filter((p) => rights[p.needs]) ?? []
  return (
    tabs.length > 1 && (
      <nav className="tabs" aria-label={t('nav.tabs')}>
        {tabs.map((p) => (
          <Link key={p.path} href={p.path} aria-current={isAt(at, p) ? 'page' : undefined}>
            {t(p.label)}
          </Link>
        ))}
      </nav>
    )
  )
}
