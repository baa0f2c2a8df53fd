import { Anchor, Stack, Text } from '@mantine/core'
import type { UseQueryResult } from '@tanstack/react-query'
import { Activity, Fragment, useState, type ComponentProps, type ReactNode } from 'react'
import { Link, useLocation, useSearch } from 'wouter'
import { Problem } from '../api/client'
import type { Key } from '../text/en'
import { useText } from '../text/text'
import { useAct, type Sure } from './act'
import { Danger } from './dialog'
import { Boundary, Failure } from './failure'
import { Holders } from './holders'
import { InRecord } from './meanwhile'
import { WriteButton } from './offer'
import { Loading, Page, Section, type Back } from './parts'
import { kinds, managerName, type Of } from './references'
import { useRights } from './session'

/** Fact is one line of a summary. It is left out if it has no value. */
export type Fact = [name: string, value: ReactNode]
type Tab = { id: string; label: Key; content: ReactNode }
type Optional<T> = T | false | '' | undefined

type Props = {
  title: string
  intro?: string
  back: Back
  state?: ReactNode
  actions?: ReactNode
  /** what must be seen on every tab, such as a receipt */
  notices?: ReactNode
  facts: Fact[]
  /** the summary's sections below the facts */
  children?: ReactNode
  tabs?: Optional<Tab>[]
}

/**
 * RecordPage is the page of every record. It opens on a summary, and ?tab=ID opens another tab. A tab that was visited stays
 * mounted, so that it keeps what was typed.
 */
export const RecordPage = ({ notices, facts, children, tabs = [], ...head }: Props) => {
  const t = useText()
  const [at] = useLocation()
  const asked = new URLSearchParams(useSearch()).get('tab')
  const summary: Tab = {
    id: 'summary',
    label: 'tab.summary',
    content: (
      <>
        <Section>
          <Facts of={facts} />
        </Section>
        {children}
      </>
    ),
  }
  const all = [summary, ...tabs.filter((tab) => !!tab).sort((a, b) => Number(a.id === 'settings') - Number(b.id === 'settings'))]
  const current = all.find((tab) => tab.id === asked) ?? summary
  const [visited, setVisited] = useState([current.id])
  if (!visited.includes(current.id)) setVisited([...visited, current.id])
  return (
    <InRecord value>
      <Page {...head}>
        {notices}
        {all.length > 1 && (
          <nav className="tabs of-record" aria-label={t('tab.label')}>
            {all.map((tab) => (
              <Link key={tab.id} href={tab === summary ? at : `${at}?tab=${tab.id}`} aria-current={tab === current ? 'page' : undefined}>
                {t(tab.label)}
              </Link>
            ))}
          </nav>
        )}
        {all
          .filter((tab) => visited.includes(tab.id))
          .map((tab) => (
            <Activity key={tab.id} mode={tab === current ? 'visible' : 'hidden'}>
              <Stack>
                <Boundary>{tab.content}</Boundary>
              </Stack>
            </Activity>
          ))}
      </Page>
    </InRecord>
  )
}

/** settingsTab is the tab with a record's form. It is always the last one. */
export const settingsTab = (content: ReactNode): Tab => ({ id: 'settings', label: 'nav.settings', content })

export const Facts = ({ of }: { of: Fact[] }) => (
  <dl className="facts">
    {of
      .filter(([, value]) => value)
      .map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
  </dl>
)

/** isLoaded reports whether a record can be shown. One that could not be loaded again stays, and so does the input of its forms. */
export const isLoaded = <T,>(query: UseQueryResult<T>): query is UseQueryResult<T> & { data: T } =>
  query.data !== undefined && !(query.error instanceof Problem && [403, 404].includes(query.error.status))

/** Unloaded stands in for a record that is still loading, or cannot be read. */
export const Unloaded = ({ query, title, back }: { query: UseQueryResult; title: string; back: Back }) =>
  query.isPending ? (
    <Loading />
  ) : (
    <Page title={title} back={back}>
      <Failure error={query.error} />
    </Page>
  )

/** Ref names a record, as a link if the user may open it. */
export const Ref = ({ of, value, name }: { of: Of; value: string; name?: string }) => {
  const t = useText()
  const rights = useRights()
  const text = of === 'managers' ? managerName(t, value, name) : name || value
  const mayOpen = rights[kinds[of].opens ?? kinds[of].needs]
  return mayOpen ? (
    <Anchor component={Link} href={kinds[of].page(value)} inherit>
      {text}
    </Anchor>
  ) : (
    text
  )
}

/** refs lists links to records, or returns undefined if there are none. */
export const refs = (of: Of, values: string[] = []) =>
  values.length
    ? values.map((value, i) => (
        <Fragment key={value}>
          {i > 0 && ', '}
          <Ref of={of} value={value} />
        </Fragment>
      ))
    : undefined

type ToggleProps = {
  enabled: boolean
  title: string
  /** what disabling does */
  text: ReactNode
  set: (enabled: boolean, sure: Sure) => Promise<unknown>
  changes: readonly string[]
}

/** Toggle enables a record, or disables it after a confirmation. */
export const Toggle = ({ enabled, title, text, set, changes }: ToggleProps) => {
  const t = useText()
  const enable = useAct(() => set(true, {}), changes)
  if (enabled)
    return <Danger plain label={t('common.disable')} title={title} text={text} act={(sure) => set(false, sure)} changes={changes} />
  return (
    <>
      <WriteButton {...enable.button()}>{t('common.enable')}</WriteButton>
      <Failure error={enable.error} />
    </>
  )
}

type DeleteProps = Omit<ComponentProps<typeof Danger>, 'label'> & { back: Back; toBin?: boolean; holders?: ComponentProps<typeof Holders> }

/**
 * Delete deletes the page's record after a confirmation. It leaves for `back` before the page would load the record again.
 * `toBin` says that the record can be undeleted.
 */
export const Delete = ({ back, act, toBin, holders, text, changes, ...rest }: DeleteProps) => {
  const t = useText()
  const [, go] = useLocation()
  return (
    <Danger
      plain
      label={t('common.delete')}
      act={async (sure) => {
        await act(sure)
        go(back.to)
      }}
      changes={[...changes, 'bin']}
      text={
        <>
          {text}
          {holders && <Holders {...holders} />}
          <Text mt="xs">{t(toBin ? 'bin.can_undo' : 'bin.cannot_undo')}</Text>
        </>
      }
      {...rest}
    />
  )
}

/** RevokeThese leads to the revocation page, with the target filled in. */
export const RevokeThese = ({ of }: { of: Record<string, string> }) => (
  <WriteButton component={Link} href={`/revoke?${new URLSearchParams(of)}`} variant="default">
    {useText()('revoke.these')}
  </WriteButton>
)
