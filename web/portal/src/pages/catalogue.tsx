import { Anchor, Button, SimpleGrid, Stack, Text } from '@mantine/core'
import { Fragment, useState } from 'react'
import { Link, useSearch } from 'wouter'
import { call, save } from '../api/client'
import { entryPage, useEntry, type EntryPage } from '../parts/catalogue'
import { DeprecatedBadge, DeprecationNotice } from '../parts/deprecation'
import { idOf } from '../parts/mapping'
import { Markdown, OutsideLink } from '../parts/markdown'
import { Copyable, Empty, Failure, Listing, Loading, Page, Rows, Section, useAct, type Back } from '../parts/parts'
import { OfferedPlans } from '../parts/plans'
import { useRights } from '../parts/session'
import { useText } from '../text/text'
import { Call } from './catalogue-call'
import { Operations } from './catalogue-operations'
import { OwnSubscriptions, Subscribe } from './catalogue-subscribe'

const mostScopes = 8 // in a row of the list

/** Catalogue shows developers the APIs that they may use. ?api=orders shows one API, and &key starts getting a key for it, or with an ID a request of that application. */
const Catalogue = () => {
  const asked = new URLSearchParams(useSearch())
  const name = asked.get('api')
  return name ? <One name={name} wantsKey={asked.has('key')} application={asked.get('key') ?? ''} key={name} /> : <All />
}
export default Catalogue

const All = () => {
  const t = useText()
  const { apis } = useRights()
  const empty = <>{t(apis ? 'catalogue.empty_admin' : 'catalogue.empty')} <Anchor component={Link} href={apis ? '/apis/new' : '/applications'} underline="always">{t(apis ? 'apis.new' : 'overview.step.application')}</Anchor></>
  return (
    <Page title={t('catalogue.title')} intro={t('catalogue.intro')}>
      <Listing of={['apis', 'catalogue', 'list']} ask={(page, signal) => call('get', '/devportal/v1/apis', { query: page, signal })} search={t('common.search_names')} rowKey={(a) => a.name} empty={empty} columns={[
        { head: t('common.name'), cell: (a) => <div><Anchor component={Link} href={entryPage(a.name)}>{a.name}</Anchor><DeprecatedBadge of={a} />{a.summary && <Text size="sm" c="dimmed" lineClamp={2} maw={480}>{a.summary}</Text>}</div> },
        { head: t('cluster.version'), cell: (a) => a.version ?? '' },
        { head: t('apis.address'), cell: (a) => a.address ?? (a.kind === 'mcp' ? `${t('mcp.server')}: ${a.audience?.[0]}` : (a.context ?? '–')) },
        { head: t('subs.policy'), cell: (a) => t(`subs.short.${a.self_service ? a.subscription : 'approval'}`) },
        { head: t('apis.scopes'), cell: (a) => a.scopes.slice(0, mostScopes).map((s) => s.name).join(', ') + (a.scopes.length > mostScopes ? ' …' : '') },
      ]} />
    </Page>
  )
}

/** contactOf shows whom developers can ask, or returns false if the API names nobody. */
const contactOf = ({ contact_name: name, contact_email: email, contact_url: url }: EntryPage) => {
  const parts = [name, email && <OutsideLink to={`mailto:${email.split('@').map(encodeURIComponent).join('@')}`}>{email}</OutsideLink>, url && <OutsideLink to={url}>{url}</OutsideLink>].filter(Boolean)
  return parts.length > 0 && <span style={{ overflowWrap: 'anywhere' }}>{parts.map((part, i) => <Fragment key={i}>{i > 0 && ' · '}{part}</Fragment>)}</span>
}

const About = ({ api }: { api: EntryPage }) => {
  const t = useText()
  const download = useAct(() => save(`/devportal/v1/apis/${idOf(api.name)}/document`, `${api.name}.openapi.json`), [])
  const contact = contactOf(api)
  const link = api.documentation_url
  return (api.description || contact || link || api.has_document) && (
    <Section title={t('catalogue.about')} actions={api.has_document && <Button size="xs" variant="light" loading={download.isPending} onClick={() => download.mutate(undefined)}>{t('catalogue.download')}</Button>}>
      <Stack gap="xs">
        <Failure error={download.error} />
        {contact && <Text size="sm"><b>{t('catalogue.contact')}:</b> {contact}</Text>}
        {link && <Text size="sm" style={{ overflowWrap: 'anywhere' }}><b>{t('catalogue.documentation')}:</b> <OutsideLink to={link}>{link}</OutsideLink></Text>}
        {api.description && <Markdown text={api.description} />}
      </Stack>
    </Section>
  )
}

const One = ({ name, wantsKey, application }: { name: string; wantsKey: boolean; application: string }) => {
  const t = useText()
  const { admin } = useRights()
  const entry = useEntry(name)
  const [asking, setAsking] = useState(wantsKey)
  const back: Back = { to: '/catalogue', label: 'catalogue.title' }
  if (entry.isPending) return <Loading />
  const api = entry.data
  if (!api) return <Page title={name} back={back}>{entry.isError ? <Failure error={entry.error} /> : <Empty>{t('catalogue.unknown')}</Empty>}</Page>
  const start = (!api.deprecated || api.subscription === 'open') && <Button onClick={() => setAsking(true)}>{t(api.self_service || admin ? 'catalogue.get_key' : 'subs.ask')}</Button>
  return (
    <Page title={api.name} intro={api.version && `${t('cluster.version')} ${api.version}`} back={back} actions={start}>
      <DeprecationNotice of={api} />
      {!admin && <OwnSubscriptions api={api.name} contact={contactOf(api)} />}
      <About api={api} />
      {(api.context || api.audience || api.address) && (
        <Section title={t('managers.about')} intro={api.audience && t('catalogue.audience_help')}>
          <SimpleGrid cols={{ base: 1, md: 2 }}>
            {api.address && <Copyable label={t('apis.address')} value={api.address} />}
            {api.audience && <Copyable label={t('catalogue.audience')} value={api.audience[0]} />}
            {api.context && <Copyable label={t('apis.context')} value={api.context} />}
          </SimpleGrid>
        </Section>
      )}
      <Section title={t('apis.scopes')}>
        {api.scopes.length === 0 ? <Text size="sm" c="dimmed">{t('catalogue.no_scopes')}</Text> : (
          <Rows rows={api.scopes} rowKey={(s) => s.name} columns={[
            { head: t('common.name'), cell: (s) => s.name },
            { head: t('common.description'), cell: (s) => (s.display_name || s.description) && <>{s.display_name}{s.description && <Text size="sm" c="dimmed">{s.description}</Text>}</> },
            { head: t('catalogue.access'), cell: (s) => t(s.restricted ? 'catalogue.restricted' : s.assigned_only ? 'catalogue.assigned' : api.subscription === 'open' ? 'catalogue.available' : 'catalogue.subscribed') },
          ]} />
        )}
      </Section>
      {api.plans && <OfferedPlans plans={api.plans} usual={api.default_plan} />}
      {api.kind !== 'mcp' && <Call api={api} />}
      {api.operations.length > 0 && <Operations api={api} />}
      {asking && <Subscribe api={api} application={application} onClose={() => setAsking(false)} />}
    </Page>
  )
}
