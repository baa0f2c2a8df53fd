import { Anchor, AppShell, Box, Burger, Group, MantineThemeProvider, Text } from '@mantine/core'
import { useDisclosure, useMediaQuery } from '@mantine/hooks'
import { useQuery, useQueryClient } from '@tanstack/react-query'
import { lazy, Suspense, useEffect, useRef, useState, type ReactNode } from 'react'
import { Link, Route, Router, Switch, useLocation } from 'wouter'
import { base, onEnd, send } from './api/client'
import { Menu, pages, Tabs } from './menu'
import { NoAccess } from './pages/no-access'
import { SignIn } from './pages/sign-in'
import { WriteQuestion } from './parts/access-changes'
import { useAct } from './parts/act'
import { Brand } from './parts/brand'
import { CheckReturn, checkReturnPath } from './parts/check-return'
import { Dialog } from './parts/dialog'
import { Boundary, Failure } from './parts/failure'
import { holdsInput, mayDiscard, useGuards } from './parts/guards'
import { Door, Person } from './parts/icons'
import { EndedLogin, NewLogin, newLoginPath } from './parts/new-login'
import { NewScopesQuestion } from './parts/new-scopes'
import { Notice } from './parts/notice'
import { IconButton, Loading, Page } from './parts/parts'
import { LanguageChoice, Theme } from './parts/preferences'
import { ReadOnly } from './parts/offer'
import { linkTo, session, SessionContext, useRights, type Right, type Session } from './parts/session'
import { StrayFailure } from './parts/stray-failure'
import { changeWarnings } from './parts/warnings'
import { Search } from './search'
import { load, preferred, TextContext, textOf, useText, type Language, type Text as Texts } from './text/text'

const Visitor = lazy(() => import('./pages/visitor'))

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
  const { refetch: check } = who
  useEffect(() => onEnd(() => void check()), [check])
  // The page outlasts its session while it holds input.
  const [kept, keep] = useState<Session>()
  if (who.data !== kept && (me || !kept?.signed_in || !holdsInput())) keep(who.data)
  if (!text) return null
  const remember = (language: Language) => {
    localStorage.setItem('keyraft-language', language)
    void choose(language).then(() => queries.invalidateQueries()) // reload the texts that the server translates
  }
  return (
    <TextContext value={text}>
      <MantineThemeProvider
        theme={{
          components: { PasswordInput: { defaultProps: { visibilityToggleButtonProps: { 'aria-label': text('common.show_password') } } } },
        }}
      >
        <Router base={`${base}/portal`}>
          <Boundary>
            {location.pathname === `${base}/portal${checkReturnPath}` ? (
              <CheckReturn />
            ) : who.isPending ? (
              <Loading />
            ) : !who.data ? (
              <Failure error={who.error} />
            ) : me && location.pathname === `${base}/portal${newLoginPath}` ? (
              <NewLogin />
            ) : kept?.signed_in ? (
              <SessionContext value={kept}>
                <Shell who={kept} language={remember} />
                <WriteQuestion />
                <NewScopesQuestion />
                <StrayFailure />
                {!me && <EndedLogin onLogin={check} />}
              </SessionContext>
            ) : (
              <Switch>
                {who.data.catalogue && (
                  <Route path="/catalogue">
                    <Suspense fallback={<Loading />}>
                      <Visitor visitor={who.data} language={remember} />
                    </Suspense>
                  </Route>
                )}
                <Route>
                  <SignIn visitor={who.data} language={remember} />
                </Route>
              </Switch>
            )}
          </Boundary>
        </Router>
      </MantineThemeProvider>
    </TextContext>
  )
}

/** ForReader takes the offers to write from a reader's page, unless she has that page as a developer too. */
const ForReader = ({ who, needs, children }: { who: Session; needs: Right; children: ReactNode }) => {
  const [apis, developer] = ['keyraft:apis', 'keyraft:applications'].map((scope) => who.scopes?.includes(scope))
  const ofDevelopers: Partial<Record<Right, boolean>> = { apis, developer, owner: apis || developer }
  if (who.read_only && ofDevelopers[needs]) return <SessionContext value={{ ...who, read_only: false }}>{children}</SessionContext>
  return <ReadOnly when={Boolean(who.read_only)}>{children}</ReadOnly>
}

const Shell = ({ who, language }: { who: Session; language: (l: Language) => void }) => {
  const t = useText()
  const rights = useRights()
  const [open, { toggle, close }] = useDisclosure()
  const [at] = useLocation()
  const queries = useQueryClient()
  useEffect(() => {
    close()
    changeWarnings.clearIfLeft()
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
  const leave = useAct(async () => {
    if (!mayDiscard(t)) return
    const { logout } = (await (await send('/portal/session/end', { method: 'POST' })).json()) as { logout?: string }
    location.assign(logout ?? `${base}/portal`) // leaving the page clears all cached data
  }, [])
  useGuards()
  const isNarrow = useMediaQuery('(max-width: 62em)', undefined, { getInitialValueInEffect: false })
  const preferences = (
    <>
      {rights.admin && who.tenant !== 'default' && (
        <Text size="sm" c="dimmed" truncate maw={200}>
          {t('app.tenant', { tenant: who.tenant })}
        </Text>
      )}
      <Text size="sm" truncate maw={200}>
        {who.operator ? t('app.operator') : who.name}
      </Text>
      <LanguageChoice choose={language} />
      <Theme />
    </>
  )
  return (
    <AppShell
      transitionDuration={0}
      header={{ height: 56 }}
      navbar={{ width: 232, breakpoint: 'sm', collapsed: { mobile: !open } }}
      padding={{ base: 'md', sm: 'lg' }}
    >
      <a className="skip" href="#content">
        {t('app.skip')}
      </a>
      <AppShell.Header px="md">
        <Group h="100%" gap="xs" wrap="nowrap">
          <Burger opened={open} onClick={toggle} hiddenFrom="sm" size="sm" aria-label={t('app.menu')} aria-expanded={open} />
          <Link href={linkTo('/')} className="brand" aria-label={t('app.name')}>
            <Brand />
          </Link>
          <Search />
          {!isNarrow && preferences}
          {!who.operator && (
            <IconButton label={t('app.account')} onClick={() => location.assign(`${base}/account`)}>
              <Person />
            </IconButton>
          )}
          <IconButton label={t('app.sign_out')} onClick={() => leave.mutate(undefined)}>
            <Door />
          </IconButton>
        </Group>
      </AppShell.Header>
      <AppShell.Navbar p="xs" className="menu" aria-label={t('app.menu')} data-open={open || undefined}>
        <Menu mayOperate={mayOperate} onChoose={close} />
        {isNarrow && (
          <Group gap="xs" p="xs" mt="auto">
            {preferences}
          </Group>
        )}
      </AppShell.Navbar>
      <AppShell.Main id="content" tabIndex={-1} style={{ outline: 'none' }}>
        <Box maw={1200} mx="auto">
          {leave.isError && (
            <Dialog opened title={t('app.sign_out')} onClose={leave.reset}>
              <Failure error={t('app.still_signed_in')} />
            </Dialog>
          )}
          <Tabs />
          {/* The search can lead from one record straight to another, which must not inherit the first one's form. */}
          <Boundary key={at}>
            <Suspense fallback={<Loading />}>
              <Switch>
                {pages.map(({ path, label, needs, Content }) => (
                  <Route key={path} path={path === '/' ? path : `${path}/*?`}>
                    {rights[needs] ? (
                      <ForReader who={who} needs={needs}>
                        <Content />
                      </ForReader>
                    ) : (
                      <NoAccess title={t(label)} mayOperate={mayOperate && needs === 'cluster'} />
                    )}
                  </Route>
                ))}
                <Route>
                  <Page title={t('app.not_found')}>
                    <Anchor component={Link} href={linkTo('/')}>
                      {t('app.home')}
                    </Anchor>
                  </Page>
                </Route>
              </Switch>
            </Suspense>
          </Boundary>
        </Box>
      </AppShell.Main>
      <Notice />
    </AppShell>
  )
}
