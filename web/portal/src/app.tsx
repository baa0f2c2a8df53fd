import { AppShell, Box, Burger, Group, MantineThemeProvider, NavLink, ScrollArea, Text } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { useQuery, useQueryClient } from '@tanstack/react-query'
import { lazy, Suspense, useEffect, useRef, useState, type ComponentType, type LazyExoticComponent } from 'react'
import { Link, Route, Router, Switch, useLocation } from 'wouter'
import { base, onEnd, send } from './api/client'
import { Door, Person } from './parts/icons'
import { Notice } from './parts/notice'
import { Failure, IconButton, Loading, Page } from './parts/parts'
import { LanguageChoice, Theme } from './parts/preferences'
import { session, SessionContext, useRights, type Session } from './parts/session'
import { NoAccess } from './pages/no-access'
import { SignIn } from './pages/sign-in'
import type { Key } from './text/en'
import { load, preferred, textOf, TextContext, useText, type Language, type Text as Texts } from './text/text'

type Rights = ReturnType<typeof useRights>
type Entry = { path: string; label: Key; may: (r: Rights) => boolean; page: LazyExoticComponent<ComponentType> }

const admin = (r: Rights) => r.admin
const developer = (r: Rights) => r.developer
const apis = (r: Rights) => r.apis
const cluster = (r: Rights) => r.cluster
const anyone = () => true

// sections lists all pages. To add a page, create its file and add one line here.
const sections: { label: Key; entries: Entry[] }[] = [
  {
    label: 'nav.develop',
    entries: [
      { path: '/catalogue', label: 'catalogue.title', may: developer, page: lazy(() => import('./pages/catalogue')) },
      { path: '/applications', label: 'apps.title', may: developer, page: lazy(() => import('./pages/applications')) },
      { path: '/apis', label: 'apis.title', may: apis, page: lazy(() => import('./pages/apis')) },
      { path: '/key-managers', label: 'managers.title', may: admin, page: lazy(() => import('./pages/key-managers')) },
      { path: '/clients', label: 'clients.title', may: admin, page: lazy(() => import('./pages/clients')) },
      { path: '/agents', label: 'agents.title', may: admin, page: lazy(() => import('./pages/agents')) },
      { path: '/registration', label: 'registration.title', may: admin, page: lazy(() => import('./pages/registration')) },
    ],
  },
  {
    label: 'nav.identity',
    entries: [
      { path: '/users', label: 'users.title', may: admin, page: lazy(() => import('./pages/users')) },
      { path: '/access', label: 'access.title', may: admin, page: lazy(() => import('./pages/access')) },
      { path: '/user-stores', label: 'stores.title', may: admin, page: lazy(() => import('./pages/user-stores')) },
      { path: '/identity-providers', label: 'providers.title', may: admin, page: lazy(() => import('./pages/identity-providers')) },
      { path: '/kerberos', label: 'kerberos.title', may: admin, page: lazy(() => import('./pages/kerberos')) },
      { path: '/issuers', label: 'issuers.title', may: admin, page: lazy(() => import('./pages/issuers')) },
      { path: '/cross-app', label: 'cross.title', may: admin, page: lazy(() => import('./pages/cross-app')) },
    ],
  },
  {
    label: 'nav.server',
    entries: [
      { path: '/policy', label: 'policy.title', may: admin, page: lazy(() => import('./pages/policy')) },
      { path: '/keys', label: 'keys.title', may: admin, page: lazy(() => import('./pages/keys')) },
      { path: '/revoke', label: 'revoke.title', may: admin, page: lazy(() => import('./pages/revoke')) },
      { path: '/refusals', label: 'refusals.title', may: admin, page: lazy(() => import('./pages/refusals')) },
      { path: '/audit', label: 'audit.title', may: admin, page: lazy(() => import('./pages/audit')) },
      { path: '/tenants', label: 'tenants.title', may: cluster, page: lazy(() => import('./pages/tenants')) },
    ],
  },
  {
    label: 'nav.operate',
    entries: [
      { path: '/cluster', label: 'cluster.title', may: cluster, page: lazy(() => import('./pages/cluster')) },
      { path: '/gateways', label: 'gateways.title', may: cluster, page: lazy(() => import('./pages/gateways')) },
    ],
  },
  {
    label: 'nav.tools',
    entries: [
      { path: '/decode', label: 'decode.title', may: anyone, page: lazy(() => import('./pages/decode')) },
      { path: '/explain', label: 'explain.title', may: apis, page: lazy(() => import('./pages/explain')) },
      { path: '/explorer', label: 'explorer.title', may: anyone, page: lazy(() => import('./pages/explorer')) },
    ],
  },
]

/** home is the portal's root URL. It is absolute because the router would add a trailing slash, which is not served. */
const home = `~${base}/portal`

const Overview = lazy(() => import('./pages/overview'))

export const App = () => {
  const [text, setText] = useState<Texts>()
  const choose = async (language: Language) => {
    document.documentElement.lang = language
    const words = await load(language)
    setText(() => textOf(words, language))
  }
  useEffect(() => void choose(preferred()), [])
  const who = useQuery({ queryKey: ['session'], queryFn: session, staleTime: Infinity, refetchOnWindowFocus: 'always' })
  // A different user may have signed in from another window. That user must not see this window's cached data.
  const me = who.data?.signed_in ? `${who.data.operator} ${who.data.sub}` : undefined
  const first = useRef(me)
  useEffect(() => {
    if (me && first.current && me !== first.current) location.reload()
    first.current ??= me
  }, [me])
  const queries = useQueryClient()
  useEffect(() => onEnd(() => void queries.invalidateQueries({ queryKey: ['session'] })), [queries])
  if (!text) return null
  const remember = (language: Language) => {
    localStorage.setItem('keyraft-language', language)
    void choose(language).then(() => queries.invalidateQueries()) // reload the texts that the server translates
  }
  return (
    <TextContext value={text}>
      <MantineThemeProvider theme={{ components: { PasswordInput: { defaultProps: { visibilityToggleButtonProps: { 'aria-label': text('common.show_password') } } } } }}>
        <Router base={`${base}/portal`}>
          {who.isPending ? <Loading /> : !who.data ? <Failure error={who.error} /> : who.data.signed_in ? (
            <SessionContext value={who.data}><Shell who={who.data} language={remember} /></SessionContext>
          ) : <SignIn language={remember} />}
        </Router>
      </MantineThemeProvider>
    </TextContext>
  )
}

const Shell = ({ who, language }: { who: Session; language: (l: Language) => void }) => {
  const t = useText()
  const rights = useRights()
  const [open, { toggle, close }] = useDisclosure()
  const [at] = useLocation()
  const queries = useQueryClient()
  useEffect(() => {
    close()
    document.querySelector('nav [aria-current=page]')?.scrollIntoView({ block: 'nearest' })
    const content = document.getElementById('content')
    if (!document.activeElement?.matches('main [data-autofocus]')) content?.focus({ preventScroll: true })
    window.scrollTo(0, 0)
  }, [at, close])
  // The session ends when the user is inactive. Background requests do not count as activity.
  useEffect(() => {
    let last = Date.now()
    const used = () => {
      if (Date.now() - last < 5 * 60_000) return
      last = Date.now()
      void queries.invalidateQueries({ queryKey: ['session'] })
    }
    const kinds = ['pointerdown', 'keydown'] as const
    kinds.forEach((kind) => addEventListener(kind, used, { passive: true }))
    return () => kinds.forEach((kind) => removeEventListener(kind, used))
  }, [queries])
  // Administrators of the default tenant often set the cluster up. The menu tells them why they cannot operate it.
  const mayOperate = rights.admin && who.tenant === 'default'
  const leave = async () => {
    const { logout } = (await (await send('/portal/session/end', { method: 'POST' })).json()) as { logout?: string }
    location.assign(logout ?? `${base}/portal`) // leaving the page clears all cached data
  }
  return (
    <AppShell header={{ height: 56 }} navbar={{ width: 250, breakpoint: 'sm', collapsed: { mobile: !open } }} padding="lg">
      <a className="skip" href="#content">{t('app.skip')}</a>
      <AppShell.Header px="md">
        <Group h="100%" justify="space-between" wrap="nowrap">
          <Group wrap="nowrap">
            <Burger opened={open} onClick={toggle} hiddenFrom="sm" size="sm" aria-label={t('app.menu')} aria-expanded={open} />
            <Link href={home} style={{ textDecoration: 'none', color: 'inherit' }}><Text fw={700} size="lg" style={{ whiteSpace: 'nowrap' }}>{t('app.name')}</Text></Link>
            {who.tenant !== 'default' && <Text size="sm" c="dimmed" visibleFrom="sm">{t('app.tenant', { tenant: who.tenant })}</Text>}
          </Group>
          <Group gap="xs" wrap="nowrap">
            <Text size="sm" visibleFrom="sm">{who.operator ? t('app.operator') : who.name}</Text>
            {!who.operator && <IconButton label={t('app.account')} onClick={() => location.assign(`${base}/account`)}><Person /></IconButton>}
            <Box visibleFrom="sm"><LanguageChoice choose={language} /></Box>
            <Theme />
            <IconButton label={t('app.sign_out')} onClick={() => void leave()}><Door /></IconButton>
          </Group>
        </Group>
      </AppShell.Header>
      <AppShell.Navbar p="sm" aria-label={t('app.menu')}>
        {open && <Box hiddenFrom="sm" mb="sm"><LanguageChoice choose={language} /></Box>}
        <ScrollArea type="auto" scrollbarSize={6} offsetScrollbars="y">
          <NavLink component={Link} href={home} label={t('nav.overview')} active={at === '/'} aria-current={at === '/' ? 'page' : undefined} />
          {sections.map(({ label, entries }) => {
            const seen = entries.filter((e) => e.may(rights) || (e.path === '/cluster' && mayOperate))
            return seen.length > 0 && (
              <div key={label} role="group" aria-label={t(label)}>
                <Text size="xs" fw={700} c="dimmed" tt="uppercase" mt="md" mb={4} px="sm" aria-hidden>{t(label)}</Text>
                {seen.map((e) => {
                  const here = at === e.path || at.startsWith(`${e.path}/`)
                  return <NavLink key={e.path} component={Link} href={e.path} label={t(e.label)} description={e.may(rights) ? undefined : t('no_access.menu')} active={here} aria-current={here ? 'page' : undefined} />
                })}
              </div>
            )
          })}
        </ScrollArea>
      </AppShell.Navbar>
      <AppShell.Main id="content" tabIndex={-1} style={{ outline: 'none' }}>
        <Suspense fallback={<Loading />}>
          <Switch>
            <Route path="/"><Overview /></Route>
            {sections.flatMap(({ entries }) => entries).map((e) => (
              <Route key={e.path} path={`${e.path}/*?`}>{e.may(rights) ? <e.page /> : <NoAccess title={t(e.label)} mayOperate={mayOperate && e.may === cluster} />}</Route>
            ))}
            <Route><Page title={t('app.not_found')}><Link href={home}>{t('app.home')}</Link></Page></Route>
          </Switch>
        </Suspense>
      </AppShell.Main>
      <Notice />
    </AppShell>
  )
}
