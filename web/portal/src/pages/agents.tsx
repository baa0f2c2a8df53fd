import { Alert, Anchor, Button, Group, SimpleGrid, Stack, Text, TextInput } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useEffect, useRef, useState, type ReactNode } from 'react'
import { Link, Route, Switch as Routes, useLocation } from 'wouter'
import { call, segmentOf, stream } from '../api/client'
import type { components } from '../api/schema'
import { useForm } from '../parts/form'
import { UserSelect } from '../parts/names'
import { MissingScopes } from '../parts/missing'
import { Danger, Dialog, Failure, fewRows, Listing, Loading, Once, Page, Rows, Section, State, Submit, useAct } from '../parts/parts'
import { Receipt } from '../parts/receipt'
import { Warnings } from '../parts/warnings'
import { useWork } from '../parts/work'
import { localTime, secondsOf } from '../parts/time'
import { moment, useText, type Text as Texts } from '../text/text'

type Agent = components['schemas']['Agent']
type Token = components['schemas']['AgentToken']
type Revocation = components['schemas']['Revocation']

const lists = ['agents', 'clients'] as const

/** segment returns an ID as a path segment. An ID can be a URL, which a path must hold as ~ and base64url. */
const segment = (id: string) => (/^\w[\w-]*$/.test(id) ? id : `~${btoa(String.fromCharCode(...new TextEncoder().encode(id))).replace(/\+/g, '-').replace(/\//g, '_').replace(/=+$/, '')}`)

/** Agents shows what each agent may do and did last, and stops agents, people and trees of tokens. */
const Agents = () => (
  <Routes>
    <Route path="/agents/:id">{({ id }) => <One key={id} id={id} />}</Route>
    <Route><All /></Route>
  </Routes>
)
export default Agents

/** useStop runs one of the three stops. `outcome` shows the gateways' receipt, or the error. */
const useStop = () => {
  const work = useWork('stop', ({ path, body }: { path: string; body: object }, tell: (r: Revocation) => void) =>
    stream(`${path}?wait=gateways&timeout=10s`, tell, { method: 'POST', headers: { 'Content-Type': 'application/json', 'Idempotency-Key': crypto.randomUUID() }, body: JSON.stringify(body) }), [...lists, 'gateways'])
  const shown = useRef<HTMLDivElement>(null)
  const answered = Boolean(work.told ?? work.error)
  useEffect(() => {
    if (answered) shown.current?.scrollIntoView({ block: 'nearest' })
  }, [answered])
  const forget = useRef(work.forget)
  useEffect(() => () => void forget.current(), []) // a receipt on another agent's page would mislead
  return {
    running: work.running,
    agent: (id: string) => void work.begin({ path: `/admin/v1/agents/${segment(id)}/stop`, body: {} }),
    user: (user: string) => void work.begin({ path: '/admin/v1/stops', body: { user } }),
    tree: (root: string) => void work.begin({ path: '/admin/v1/stops', body: { root } }),
    outcome: answered && <div ref={shown}><Failure error={work.error} />{work.told && <Receipt of={work.told} waiting={work.running} />}</div>,
  }
}

/** Stop is a button that acts at once, without a dialog: a stop is urgent, and an agent can be resumed. */
const Stop = ({ label, of, onClick, disabled }: { label: string; of: string; onClick: () => void; disabled: boolean }) => (
  <Button color="red" variant="subtle" size="compact-sm" aria-label={`${label}: ${of}`} onClick={onClick} disabled={disabled}>{label}</Button>
)

const Status = ({ of }: { of: Agent }) => {
  const t = useText()
  const text = t(`agents.status.${of.status}`)
  return <State on={of.status === 'active'} yes={text} no={text} />
}

const Name = ({ of }: { of: Agent }) => <Anchor component={Link} href={`/agents/${segment(of.id)}`}>{of.name}</Anchor>

/** didLast describes an agent's last token. names holds the names of agents by ID. */
const didLast = (t: Texts, token?: Token, names?: Map<string, string>) => {
  if (!token) return t('agents.nothing_seen')
  const what = token.subject === token.client_id ? t('agents.own_token') : t('agents.token_for', { name: token.subject_name ?? names?.get(token.subject) ?? token.subject })
  return <>{what}<Text size="xs" c="dimmed">{moment(t, token.issued_at)}</Text></>
}

const All = () => {
  const t = useText()
  const stop = useStop()
  const [making, setMaking] = useState(false)
  const [person, setPerson] = useState<string | null>(null)
  return (
    <Page title={t('agents.title')} intro={t('agents.intro')} actions={<Button onClick={() => setMaking(true)}>{t('agents.new')}</Button>}>
      {stop.outcome}
      <Listing of={['agents']} ask={(page, signal) => call('get', '/admin/v1/agents', { query: { ...page, limit: fewRows }, signal })} rowKey={(a) => a.id} sortBy={(a) => a.name ?? a.id} empty={t('agents.empty')} search={t('agents.search')} columns={[
        { head: t('common.name'), cell: (a) => <><Name of={a} /><Text size="xs" c="dimmed">{a.purpose}</Text>{a.parent && <Text size="xs" c="dimmed" fs="italic">{t('agents.child')}</Text>}</> },
        { head: t('agents.owner'), cell: (a) => a.owner_name ?? a.owner },
        { head: t('agents.may'), cell: (a) => a.scope || '–' },
        { head: t('agents.last'), cell: (a) => didLast(t, a.last_token) },
        { head: t('agents.end'), cell: (a) => moment(t, a.expires_at) },
        { head: t('common.status'), cell: (a) => <Status of={a} /> },
        { head: `!${t('common.actions')}`, end: true, cell: (a) => a.status === 'active' && <Stop label={t('agents.stop')} of={a.name} onClick={() => stop.agent(a.id)} disabled={stop.running} /> },
      ]} />
      <Section title={t('agents.stop_person')} intro={t('agents.stop_person_help')}>
        <Group align="flex-end">
          <UserSelect label={t('agents.person')} value={person} onChange={setPerson} />
          <Button color="red" variant="light" disabled={!person || stop.running} onClick={() => person && stop.user(person)}>{t('agents.stop_all')}</Button>
        </Group>
      </Section>
      <New opened={making} onClose={() => setMaking(false)} />
    </Page>
  )
}

const New = ({ opened, onClose }: { opened: boolean; onClose: () => void }) => {
  const t = useText()
  const [, go] = useLocation()
  const form = useForm({ name: '', owner: null as string | null, purpose: '', expires_at: localTime(Date.now() / 1000 + 86_400), scope: '' })
  const v = form.values
  const create = useAct(() => call('post', '/admin/v1/agents', { body: { name: v.name, owner: v.owner ?? '', purpose: v.purpose, expires_at: secondsOf(v.expires_at), scope: v.scope.trim() || undefined } }), lists, onClose)
  const made = create.data
  return (
    <>
      <Dialog opened={opened} title={t('agents.new')} onClose={onClose}>
        <form onSubmit={(e) => { e.preventDefault(); create.mutate(undefined, { onError: form.setProblem }) }}>
          <Stack>
            <TextInput label={t('common.name')} required data-autofocus {...form.text('name')} />
            <UserSelect label={t('agents.owner')} description={t('agents.owner_help')} required {...form.pick('owner')} />
            <TextInput label={t('agents.purpose')} required {...form.text('purpose')} />
            <TextInput label={t('agents.end')} description={t('agents.end_help')} type="datetime-local" required {...form.text('expires_at')} />
            <div>
              <TextInput label={t('agents.scopes')} description={t('agents.scopes_help')} {...form.text('scope')} />
              <MissingScopes text={form.values.scope} set={(text) => form.set('scope', text)} />
            </div>
            <Submit error={form.rest} busy={create.isPending} label={t('common.create')} />
          </Stack>
        </form>
      </Dialog>
      {made && <Once title={made.name} onClose={() => go(`/agents/${segment(made.id)}`)} values={[{ label: t('agents.client_id'), value: made.client_id }, { label: t('agents.secret'), value: made.client_secret ?? '' }]} />}
    </>
  )
}

/** nest puts each row below its parent, and gives it its depth. A row whose parent is missing has the depth 0. */
const nest = <T extends { id: string; parent?: string }>(rows: T[]) => {
  const known = new Set(rows.map((row) => row.id))
  const children = new Map<string, T[]>()
  for (const row of rows) {
    const parent = row.parent && known.has(row.parent) ? row.parent : ''
    children.set(parent, [...(children.get(parent) ?? []), row])
  }
  const below = (parent: string, depth: number): (T & { depth: number })[] => (children.get(parent) ?? []).flatMap((row) => [{ ...row, depth }, ...below(row.id, depth + 1)])
  return below('', 0)
}

const Indent = ({ depth, children }: { depth: number; children: ReactNode }) => (
  <Group gap={4} wrap="nowrap" align="flex-start" ps={Math.max(Math.min(depth, 8) - 1, 0) * 16}>{depth > 0 && <span aria-hidden>↳</span>}<div>{children}</div></Group>
)

const Fact = ({ name, children }: { name: string; children: ReactNode }) => (
  <div><Text size="xs" c="dimmed">{name}</Text><Text component="div" size="sm" style={{ overflowWrap: 'anywhere' }}>{children || '–'}</Text></div>
)

/** One is the page of one agent. id is its path segment. */
const One = ({ id }: { id: string }) => {
  const t = useText()
  const [, go] = useLocation()
  const stop = useStop()
  const tree = useQuery({ queryKey: ['agents', 'tree', id], refetchInterval: 10_000, queryFn: ({ signal }) => call('get', '/admin/v1/agents/{id}/tree', { path: { id }, signal }) })
  const resume = useAct(() => call('post', '/admin/v1/agents/{id}/resume', { path: { id } }), lists)
  if (tree.isPending) return <Loading />
  const agent = tree.data?.agents[0]
  if (!tree.data || !agent) return <Page title={t('agents.title')}><Failure error={tree.error} /><Link href="/agents">{t('common.back')}</Link></Page>
  const { agents, tokens, all_nodes_answered } = tree.data
  const names = new Map(agents.map((a) => [a.id, a.name]))
  const owner = agent.owner_name ?? agent.owner
  return (
    <Page title={agent.name} intro={agent.purpose} actions={<>
      {agent.status === 'active' && <Button color="red" disabled={stop.running} onClick={() => stop.agent(agent.id)}>{t('agents.stop_this')}</Button>}
      {agent.status === 'stopped' && <Button variant="default" loading={resume.isPending} onClick={() => resume.mutate(undefined)}>{t('agents.resume')}</Button>}
      <Danger label={t('common.delete')} title={agent.name} text={t('agents.delete_help')} act={() => call('delete', '/admin/v1/agents/{id}', { path: { id } })} changes={['clients']} done={() => go('/agents')} />
      <Button component={Link} href="/agents" variant="default">{t('common.back')}</Button>
    </>}>
      <Failure error={resume.error} />
      {agent.warnings && <Warnings of={agent.warnings} />}
      {stop.outcome}
      <Section title={t('nav.overview')}>
        <SimpleGrid cols={{ base: 1, sm: 3 }}>
          <Fact name={t('common.status')}><Status of={agent} /> {agent.stop_reason && t(`agents.reason.${agent.stop_reason}`, { time: moment(t, agent.stopped_at) })}</Fact>
          <Fact name={t('agents.end')}>{moment(t, agent.expires_at)}</Fact>
          <Fact name={t('agents.last')}>{didLast(t, agent.last_token, names)}</Fact>
          <Fact name={t('agents.scopes')}>{agent.scope}</Fact>
          <Fact name={t('agents.audiences')}>{[agent.default_audience, ...(agent.resources ?? [])].filter(Boolean).join(', ')}</Fact>
          <Fact name={t('clients.grants')}>{(agent.grant_types ?? []).map((g) => g.split(':').pop()).join(', ')}</Fact>
          <Fact name={t('agents.client_id')}><Anchor component={Link} size="sm" href={`/clients/${segmentOf(agent.id)}`}>{agent.id}</Anchor></Fact>
          {agent.parent && <Fact name={t('agents.parent')}><Anchor component={Link} size="sm" href={`/agents/${segment(agent.parent)}`}>{agent.parent}</Anchor></Fact>}
        </SimpleGrid>
      </Section>
      <Section title={t('agents.owner')} intro={t('agents.stop_person_help')}>
        <Group justify="space-between">
          <Text>{owner}</Text>
          {agent.owner_name && <Button color="red" variant="light" disabled={stop.running} onClick={() => stop.user(agent.owner)} h="auto" mih={36} styles={{ label: { whiteSpace: 'normal' } }}>{t('agents.stop_all_of', { name: owner })}</Button>}
        </Group>
      </Section>
      <Section title={t('agents.tree')} intro={t('agents.tree_help')}>
        <Rows rows={nest(agents)} rowKey={(a) => a.id} columns={[
          { head: t('common.name'), cell: (a) => <Indent depth={a.depth}><Name of={a} /></Indent> },
          { head: t('agents.may'), cell: (a) => a.scope || '–' },
          { head: t('agents.last'), cell: (a) => didLast(t, a.last_token, names) },
          { head: t('agents.end'), cell: (a) => moment(t, a.expires_at) },
          { head: t('common.status'), cell: (a) => <Status of={a} /> },
          { head: `!${t('common.actions')}`, end: true, cell: (a) => a.status === 'active' && <Stop label={t('agents.stop')} of={a.name} onClick={() => stop.agent(a.id)} disabled={stop.running} /> },
        ]} />
      </Section>
      <Section title={t('agents.tokens')} intro={t('agents.tokens_help')}>
        {!all_nodes_answered && <Alert color="yellow" variant="light" role="status" mb="sm">{t('agents.node_missing')}</Alert>}
        {tokens.length === 0 ? <Text size="sm" c="dimmed">{t('agents.nothing_seen')}</Text> : (
          <Rows rows={nest(tokens)} rowKey={(token) => token.id} columns={[
            { head: t('agents.holder'), cell: (token) => <Indent depth={token.depth}>{names.get(token.client_id) ?? token.client_id}</Indent> },
            { head: t('agents.for'), cell: (token) => token.subject_name ?? names.get(token.subject) ?? token.subject },
            { head: t('agents.scopes'), cell: (token) => token.scope || '–' },
            { head: t('agents.audiences'), cell: (token) => token.audience.join(', ') },
            { head: t('agents.issued'), cell: (token) => moment(t, token.issued_at) },
            { head: t('common.status'), cell: (token) => <State on={token.status === 'active'} yes={t('agents.token.active')} no={t(`agents.token.${token.status ?? 'expired'}`)} /> },
            { head: `!${t('common.actions')}`, end: true, cell: (token) => token.status === 'active' && <Stop label={t('agents.stop_tree')} of={token.id} onClick={() => stop.tree(token.id)} disabled={stop.running} /> },
          ]} />
        )}
      </Section>
      <Terms key={agent.generation} id={id} agent={agent} />
    </Page>
  )
}

/** Terms changes the purpose and the end of an agent. The page of its client has the other settings. */
const Terms = ({ id, agent }: { id: string; agent: Agent }) => {
  const t = useText()
  const end = localTime(agent.expires_at)
  const form = useForm({ purpose: agent.purpose, expires_at: end })
  const v = form.values
  // The input has no seconds, so an unchanged value would move the end earlier.
  const save = useAct(() => call('patch', '/admin/v1/agents/{id}', { path: { id }, body: { purpose: v.purpose, expires_at: v.expires_at === end ? undefined : secondsOf(v.expires_at) } }), lists)
  return (
    <Section title={t('agents.terms')}>
      <form onSubmit={(e) => { e.preventDefault(); save.mutate(undefined, { onError: form.setProblem }) }}>
        <Stack>
          <TextInput label={t('agents.purpose')} required {...form.text('purpose')} />
          <TextInput label={t('agents.end')} description={t('agents.end_earlier')} type="datetime-local" required {...form.text('expires_at')} />
          <Submit error={form.rest} busy={save.isPending} />
        </Stack>
      </form>
    </Section>
  )
}
