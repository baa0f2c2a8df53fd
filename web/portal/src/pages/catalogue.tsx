import { Anchor, Button, Group, SimpleGrid, Stack, Text } from '@mantine/core'
import { Fragment, lazy, Suspense, useContext, useState } from 'react'
import { Link, useLocation, useSearch } from 'wouter'
import { base, call, callable, save } from '../api/client'
import { useAct } from '../parts/act'
import { entryPage, useEntry, type Entry, type EntryPage } from '../parts/catalogue'
import { DeprecatedBadge, DeprecationNotice, hasEnded, takesNewCallers } from '../parts/deprecation'
import { Failure } from '../parts/failure'
import { Listing, Rows, type Asked } from '../parts/listing'
import { builtIn } from '../parts/mapping'
import { Markdown, OutsideLink } from '../parts/markdown'
import { ForWriters } from '../parts/offer'
import { documentPath, useOperations } from '../parts/openapi'
import { Copyable, Empty, Hint, Loading, Page, Section, To, type Back } from '../parts/parts'
import { OfferedPlans } from '../parts/plans'
import { SessionContext, useRights } from '../parts/session'
import { WaysIn } from '../parts/ways-in'
import { useText } from '../text/text'
import { Call } from './catalogue-call'
import { operationPage, Reference } from './catalogue-reference'
import { Start } from './catalogue-start'
import { OwnSubscriptions, Subscribe } from './catalogue-subscribe'

const Try = lazy(() => import('./catalogue-try'))

const mostScopes = 8 // in a row of the list

/**
 * Catalogue shows developers the APIs that they may use. ?api=orders shows one API. &key starts getting a key for it, or with an ID a
 * request of that application. &operation shows one operation, and &try opens the dialog that sends a call.
 */
const Catalogue = () => {
  const asked = new URLSearchParams(useSearch())
  const name = asked.get('api')
  return name ? <One name={name} asked={asked} key={name} /> : <All />
}
export default Catalogue

/** listNewest returns the next APIs. The newest version stands for all, unless the user searches. */
const listNewest = async (page: Asked, signal: AbortSignal): Promise<{ items: Entry[]; next_cursor?: string }> => {
  const { items: all, next_cursor } = await call('get', '/devportal/v1/apis', { query: page, signal })
  const items = all.filter((a) => page.search || !a.versions || a.versions.at(-1)!.name === a.name)
  return items.length || !next_cursor ? { items, next_cursor } : listNewest({ ...page, cursor: next_cursor }, signal)
}

/** Versions links the versions of an API, the newest first. */
const Versions = ({ of, current }: { of: Entry; current?: string }) =>
  (of.versions ?? []).toReversed().map((v) => (
    <Group key={v.name} gap={0} wrap="nowrap" w="max-content" maw="100%">
      {v.name === current ? (
        <Text span size="sm" fw={600} aria-current="page">
          {v.version ?? v.name}
        </Text>
      ) : (
        <Anchor component={Link} href={entryPage(v.name)} size="sm" underline="always">
          {v.version ?? v.name}
        </Anchor>
      )}
      <DeprecatedBadge of={v} />
    </Group>
  ))

const All = () => {
  const t = useText()
  const { apis } = useRights()
  const { signed_in } = useContext(SessionContext)
  const empty = (
    <>
      {t(apis ? 'catalogue.empty_admin' : 'catalogue.empty')}{' '}
      <ForWriters>
        <Anchor component={Link} href={apis ? '/apis/new' : '/applications'} underline="always">
          {t(apis ? 'apis.new' : 'overview.step.application')}
        </Anchor>
      </ForWriters>
    </>
  )
  return (
    <Page title={t('catalogue.title')} intro={t('catalogue.intro')} actions={!signed_in && <WaysIn />}>
      <Listing
        of={['apis', 'catalogue', 'list']}
        ask={listNewest}
        search={t('common.search_names')}
        rowKey={(a) => a.name}
        empty={empty}
        columns={[
          {
            head: t('common.name'),
            cell: (a) => (
              <div>
                <To page={entryPage(a.name)}>{a.title ?? a.name}</To>
                {!a.versions && <DeprecatedBadge of={a} />}
                {a.summary && (
                  <Text size="sm" c="dimmed" lineClamp={2} maw={480}>
                    {a.summary}
                  </Text>
                )}
              </div>
            ),
          },
          {
            head: t('cluster.version'),
            cell: (a) =>
              a.versions ? (
                <Stack gap={4}>
                  <Versions of={a} />
                </Stack>
              ) : (
                (a.version ?? '')
              ),
          },
          {
            head: t('apis.address'),
            cell: (a) => a.address ?? (a.kind === 'mcp' ? `${t('mcp.server')}: ${a.audience?.[0]}` : (a.context ?? '–')),
          },
          { head: t('subs.policy'), cell: (a) => t(`subs.short.${a.self_service ? a.subscription : 'approval'}`) },
          {
            head: t('apis.scopes'),
            cell: (a) =>
              a.scopes
                .slice(0, mostScopes)
                .map((s) => s.name)
                .join(', ') + (a.scopes.length > mostScopes ? ' …' : ''),
          },
        ]}
      />
    </Page>
  )
}

/** contactOf shows whom developers can ask, or returns false if the API names nobody. */
const contactOf = ({ contact_name: name, contact_email: email, contact_url: url }: EntryPage) => {
  const parts = [
    name,
    email && <OutsideLink to={`mailto:${email.split('@').map(encodeURIComponent).join('@')}`}>{email}</OutsideLink>,
    url && <OutsideLink to={url}>{url}</OutsideLink>,
  ].filter(Boolean)
  return (
    parts.length > 0 && (
      <span style={{ overflowWrap: 'anywhere' }}>
        {parts.map((part, i) => (
          <Fragment key={i}>
            {i > 0 && ' · '}
            {part}
          </Fragment>
        ))}
      </span>
    )
  )
}

const About = ({ api }: { api: EntryPage }) => {
  const t = useText()
  const download = useAct(() => save(documentPath(api.name), `${api.name}.openapi.json`), [])
  const contact = contactOf(api)
  const link = api.documentation_url
  const description = api.description?.trim() !== api.summary && api.description // the page begins with the summary
  return (
    (description || contact || link || api.has_document) && (
      <Section
        title={t('catalogue.about')}
        actions={
          api.has_document && (
            <Button size="xs" variant="light" {...download.button()}>
              {t('catalogue.download')}
            </Button>
          )
        }
      >
        <Stack gap="xs">
          <Failure error={download.error} />
          {contact && (
            <Text size="sm">
              <b>{t('catalogue.contact')}:</b> {contact}
            </Text>
          )}
          {link && (
            <Text size="sm" style={{ overflowWrap: 'anywhere' }}>
              <b>{t('catalogue.documentation')}:</b> <OutsideLink to={link}>{link}</OutsideLink>
            </Text>
          )}
          {description && <Markdown text={description} />}
        </Stack>
      </Section>
    )
  )
}

const One = ({ name, asked }: { name: string; asked: URLSearchParams }) => {
  const t = useText()
  const [, go] = useLocation()
  const { admin, developer } = useRights()
  const { signed_in } = useContext(SessionContext)
  const entry = useEntry(name)
  const { document, operations, ...loading } = useOperations(entry.data)
  const [asking, setAsking] = useState(asked.get('key') ?? undefined) // the application's ID, or '' for a new one
  const back: Back = { to: '/catalogue', label: 'catalogue.title' }
  if (entry.isPending) return <Loading />
  const api = entry.data
  if (!api)
    return (
      <Page title={name} back={back}>
        {entry.isError ? <Failure error={entry.error} /> : <Empty>{t('catalogue.unknown')}</Empty>}
      </Page>
    )

  const tried = asked.get('try')
  const stopTrying = () => go(operationPage(name, tried ?? ''), { replace: true })
  const startTrying = (operation: string) => {
    const page = `${entryPage(name)}&${new URLSearchParams({ try: operation })}`
    // The Content Security Policy allows calls only to the API with whose page the portal was loaded.
    if (signed_in && callable !== api.address) location.replace(`${base}/portal${page}`)
    else go(page, { replace: true })
  }
  const onTry = api.can_try && !hasEnded(api) && (!signed_in || (developer && api.key_managers.includes(builtIn))) ? startTrying : undefined

  const takesCallers = takesNewCallers(api)
  const start = !signed_in ? <WaysIn /> : developer && <Start api={api} ask={setAsking} />
  return (
    <Page
      title={api.title ?? api.name}
      intro={api.summary}
      back={back}
      actions={start}
      state={
        !api.versions &&
        api.version && (
          <Hint>
            {t('cluster.version')} {api.version}
          </Hint>
        )
      }
    >
      {api.versions && (
        <Group component="nav" aria-label={t('catalogue.versions')} gap="0.25rem 1rem">
          <Hint>{t('catalogue.versions')}</Hint>
          <Versions of={api} current={name} />
        </Group>
      )}
      <DeprecationNotice of={api} />
      <Failure error={loading.error} />
      {loading.isLoading ? (
        <Loading />
      ) : (
        <Reference api={name} document={document} operations={operations} chosen={tried ?? asked.get('operation')} onTry={onTry} />
      )}
      {api.kind === 'mcp' && api.operations.length > 0 && (
        <Section title={t('apis.operations')} intro={t('catalogue.all_scopes')}>
          <Rows
            rows={api.operations}
            rowKey={(o) => `${o.method} ${o.target}`}
            columns={[
              { head: t('try.method'), cell: (o) => o.method },
              { head: t('common.name'), cell: (o) => o.target },
              { head: t('apis.scopes'), cell: (o) => o.scopes.join(', ') },
            ]}
          />
        </Section>
      )}
      {developer && !admin && <OwnSubscriptions api={api.name} contact={contactOf(api)} />}
      <About api={api} />
      {(api.context || api.audience || api.address) && (
        <Section title={t('managers.about')} intro={api.audience && t('catalogue.audience_help')}>
          <SimpleGrid cols={{ base: 1, md: 2 }}>
            {api.address && <Copyable label={t('apis.address')} value={api.address} />}
            {api.audience && <Copyable label={t('catalogue.audience')} value={api.audience[0]} />}
            {api.context && !api.address && <Copyable label={t('apis.context')} value={api.context} />}
          </SimpleGrid>
        </Section>
      )}
      <Section title={t('apis.scopes')}>
        {api.scopes.length === 0 ? (
          <Hint>{t('catalogue.no_scopes')}</Hint>
        ) : (
          <Rows
            rows={api.scopes}
            rowKey={(s) => s.name}
            columns={[
              { head: t('common.name'), cell: (s) => s.name },
              {
                head: t('common.description'),
                cell: (s) =>
                  (s.display_name || s.description) && (
                    <>
                      {s.display_name}
                      {s.description && <Hint>{s.description}</Hint>}
                    </>
                  ),
              },
              {
                head: t('catalogue.access'),
                cell: (s) =>
                  t(
                    s.restricted
                      ? 'catalogue.restricted'
                      : s.assigned_only
                        ? 'catalogue.assigned'
                        : api.subscription === 'open'
                          ? 'catalogue.available'
                          : 'catalogue.subscribed',
                  ),
              },
            ]}
          />
        )}
      </Section>
      {api.plans && <OfferedPlans plans={api.plans} usual={api.default_plan} />}
      {developer && api.kind !== 'mcp' && !hasEnded(api) && <Call api={api} listed={operations} onTry={onTry} />}
      {developer && asking !== undefined && (asking || takesCallers) && (
        <Subscribe api={api} application={asking} onClose={() => setAsking(undefined)} />
      )}
      {onTry && tried !== null && !loading.isLoading && (
        <Suspense>
          <Try
            api={api}
            operations={operations}
            first={tried}
            onClose={stopTrying}
            onAsk={
              takesCallers
                ? () => {
                    stopTrying()
                    setAsking('')
                  }
                : undefined
            }
          />
        </Suspense>
      )}
    </Page>
  )
}
