import { Alert, Anchor, Group, Text, TextInput } from '@mantine/core'
import { useEffect, useRef, useState, type ReactNode } from 'react'
import { Link, useLocation } from 'wouter'
import { call, streamWrite } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Callbacks, written } from '../parts/callbacks'
import { Dialog, Once } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { useEdit, useForm } from '../parts/form'
import { fewRows, Listing, Rows } from '../parts/listing'
import { idOf } from '../parts/mapping'
import { ForWriters, NoneYet, WriteButton } from '../parts/offer'
import { Hint, Page, Section, Small, State, To, type Back } from '../parts/parts'
import { Picker, ScopesPicker } from '../parts/picker'
import { Receipt } from '../parts/receipt'
import { Delete, isLoaded, RecordPage, Ref, RevokeThese, settingsTab, Unloaded } from '../parts/record'
import { Routes } from '../parts/routes'
import { Form, Submit } from '../parts/submit'
import { localTime, secondsOf } from '../parts/time'
import { Warnings } from '../parts/warnings'
import { useWork } from '../parts/work'
import { moment, useText, type Text as Texts } from '../text/text'

type Agent = components['schemas']['Agent']
type Token = components['schemas']['AgentToken']
type Revocation = components['schemas']['Revocation']

const lists = ['agents', 'clients'] as const
const back: Back = { to: '/agents', label: 'agents.title' }

/** Agents shows what each agent may do and did last, and stops agents, people and trees of tokens. */
const Agents = () => <Routes of={{ '/agents/:id': One }} list={All} />
export default Agents

/** useStop runs one of the three stops. `outcome` shows the gateways' receipt, or the error. */
const useStop = () => {
  const work = useWork(
    'stop',
    ({ path, body }: { path: string; body: object }, tell: (r: Revocation) => void) => streamWrite(path, body, tell),
    [...lists, 'gateways'],
  )
  const shown = useRef<HTMLDivElement>(null)
  const answered = Boolean(work.told ?? work.error)
  useEffect(() => {
    if (answered) shown.current?.scrollIntoView({ block: 'nearest' })
  }, [answered])
  const forget = useRef(work.forget)
  useEffect(() => () => void forget.current(), []) // a receipt on another agent's page would mislead
  return {
    running: work.running,
    forget: work.forget,
    agent: (id: string) => void work.begin({ path: `/admin/v1/agents/${idOf(id)}/stop`, body: {} }),
    user: (user: string) => void work.begin({ path: '/admin/v1/stops', body: { user } }),
    tree: (root: string) => void work.begin({ path: '/admin/v1/stops', body: { root } }),
    outcome: answered && (
      <div ref={shown}>
        <Failure error={work.error} />
        {work.told && <Receipt of={work.told} waiting={work.running} />}
      </div>
    ),
  }
}

/** Stop is a button that acts at once, without a dialog: a stop is urgent, and an agent can be resumed. */
const Stop = ({ label, of, onClick, disabled }: { label: string; of: string; onClick: () => void; disabled: boolean }) => (
  <WriteButton color="red" variant="subtle" size="compact-sm" aria-label={`${label}: ${of}`} onClick={onClick} disabled={disabled}>
    {label}
  </WriteButton>
)

const Status = ({ of }: { of: Agent }) => {
  const t = useText()
  const text = t(`agents.status.${of.status}`)
  return <State on={of.status === 'active'} yes={text} no={text} />
}

const Name = ({ of }: { of: Agent }) => <To page={`/agents/${idOf(of.id)}`}>{of.name}</To>

const Owner = ({ of }: { of: Agent }) => (of.owner_name ? <Ref of="users" value={of.owner} name={of.owner_name} /> : of.owner)

/** didLast describes an agent's last token. names holds the names of agents by ID. */
const didLast = (t: Texts, token?: Token, names?: Map<string, string>) => {
  if (!token) return t('agents.nothing_seen')
  const what =
    token.subject === token.client_id
      ? t('agents.own_token')
      : t('agents.token_for', { name: token.subject_name ?? names?.get(token.subject) ?? token.subject })
  return (
    <>
      {what}
      <Small>{moment(t, token.issued_at)}</Small>
    </>
  )
}

const All = () => {
  const t = useText()
  const stop = useStop()
  const [making, setMaking] = useState(false)
  const [person, setPerson] = useState('')
  return (
    <Page
      title={t('agents.title')}
      intro={t('agents.intro')}
      actions={<WriteButton onClick={() => setMaking(true)}>{t('agents.new')}</WriteButton>}
    >
      {stop.outcome}
      <Listing
        of={['agents']}
        ask={(page, signal) => call('get', '/admin/v1/agents', { query: { ...page, limit: fewRows }, signal })}
        rowKey={(a) => a.id}
        sortBy={(a) => a.name ?? a.id}
        empty={<NoneYet text="agents.empty" next="agents.empty_next" />}
        search={t('agents.search')}
        columns={[
          {
            head: t('common.name'),
            cell: (a) => (
              <>
                <Name of={a} />
                <Small>{a.purpose}</Small>
                {a.parent && (
                  <Text size="xs" c="dimmed" fs="italic">
                    {t('agents.child')}
                  </Text>
                )}
              </>
            ),
          },
          { head: t('agents.owner'), cell: (a) => <Owner of={a} /> },
          { head: t('agents.may'), cell: (a) => a.scope || '–' },
          { head: t('agents.last'), cell: (a) => didLast(t, a.last_token) },
          { head: t('agents.end'), cell: (a) => moment(t, a.expires_at) },
          { head: t('common.status'), cell: (a) => <Status of={a} /> },
          {
            cell: (a) =>
              a.status === 'active' && (
                <Stop label={t('agents.stop')} of={a.name} onClick={() => stop.agent(a.id)} disabled={stop.running} />
              ),
          },
        ]}
      />
      <ForWriters>
        <Section title={t('agents.stop_person')} intro={t('agents.stop_person_help')}>
          <Group align="flex-end">
            <Picker of="users" label={t('agents.person')} value={person} onChange={setPerson} />
            <WriteButton color="red" variant="light" disabled={!person || stop.running} onClick={() => stop.user(person)}>
              {t('agents.stop_all')}
            </WriteButton>
          </Group>
        </Section>
      </ForWriters>
      <New opened={making} onClose={() => setMaking(false)} />
    </Page>
  )
}

const New = ({ opened, onClose }: { opened: boolean; onClose: () => void }) => {
  const t = useText()
  const [, go] = useLocation()
  const form = useForm({
    name: '',
    owner: '',
    purpose: '',
    expires_at: localTime(Date.now() / 1000 + 86_400),
    scope: '',
    redirect_uris: [] as string[],
  })
  const v = form.values
  const create = useAct(
    () =>
      call('post', '/admin/v1/agents', {
        body: {
          name: v.name,
          owner: v.owner,
          purpose: v.purpose,
          expires_at: secondsOf(v.expires_at),
          scope: v.scope.trim() || undefined,
          redirect_uris: written(v.redirect_uris),
        },
      }),
    lists,
    onClose,
  )
  const made = create.data
  return (
    <>
      <Dialog opened={opened} title={t('agents.new')} onClose={onClose}>
        <Form of={form} act={create}>
          <TextInput label={t('common.name')} required data-autofocus {...form.text('name')} />
          <Picker of="users" label={t('agents.owner')} description={t('agents.owner_help')} required {...form.pick('owner')} />
          <TextInput label={t('agents.purpose')} required {...form.text('purpose')} />
          <TextInput
            label={t('agents.end')}
            description={t('agents.end_help')}
            type="datetime-local"
            required
            {...form.text('expires_at')}
          />
          <ScopesPicker label={t('agents.scopes')} description={t('agents.scopes_help')} {...form.pick('scope')} />
          <Callbacks
            value={v.redirect_uris}
            onChange={(x) => form.set('redirect_uris', x)}
            form={form}
            description={t('agents.redirects_help')}
          />
          <Submit label={t('common.create')} />
        </Form>
      </Dialog>
      {made && (
        <Once
          title={made.name}
          onClose={() => go(`/agents/${idOf(made.id)}`)}
          values={[
            { label: t('agents.client_id'), value: made.client_id },
            { label: t('agents.secret'), value: made.client_secret ?? '' },
          ]}
        />
      )}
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
  const below = (parent: string, depth: number): (T & { depth: number })[] =>
    (children.get(parent) ?? []).flatMap((row) => [{ ...row, depth }, ...below(row.id, depth + 1)])
  return below('', 0)
}

const Indent = ({ depth, children }: { depth: number; children: ReactNode }) => (
  <Group gap={4} wrap="nowrap" align="flex-start" ps={Math.max(Math.min(depth, 8) - 1, 0) * 16}>
    {depth > 0 && <span aria-hidden>↳</span>}
    <div>{children}</div>
  </Group>
)

/** One is the page of one agent. id is its path segment. */
const One = ({ id }: { id: string }) => {
  const t = useText()
  const stop = useStop()
  const tree = useGet(['agents', 'tree', id], '/admin/v1/agents/{id}/tree', { path: { id } }, { refetchInterval: 10_000 })
  const resume = useAct(() => call('post', '/admin/v1/agents/{id}/resume', { path: { id } }), lists, stop.forget)
  const agent = tree.data?.agents[0]
  if (!isLoaded(tree) || !agent) return <Unloaded query={tree} title={t('agents.title')} back={back} />
  const { agents, tokens, all_nodes_answered } = tree.data
  const names = new Map(agents.map((a) => [a.id, a.name]))
  const owner = agent.owner_name ?? agent.owner
  return (
    <RecordPage
      title={agent.name}
      intro={agent.purpose}
      back={back}
      state={<Status of={agent} />}
      actions={
        <>
          <RevokeThese of={{ client_id: agent.id }} />
          {/* It stays, so that no other button moves under the pointer. */}
          <WriteButton color="red" disabled={stop.running || agent.status !== 'active'} onClick={() => stop.agent(agent.id)}>
            {t('agents.stop_this')}
          </WriteButton>
          <Delete
            back={back}
            title={agent.name}
            text={t('agents.delete_help')}
            changes={lists}
            act={() => call('delete', '/admin/v1/agents/{id}', { path: { id } })}
          />
        </>
      }
      notices={
        <>
          <Failure error={resume.error} />
          {agent.warnings && <Warnings of={agent.warnings} />}
          {stop.outcome}
          {agent.status === 'stopped' && (
            <Group>
              <WriteButton variant="default" {...resume.button()}>
                {t('agents.resume')}
              </WriteButton>
            </Group>
          )}
        </>
      }
      facts={[
        [t('agents.status.stopped'), agent.stop_reason && t(`agents.reason.${agent.stop_reason}`, { time: moment(t, agent.stopped_at) })],
        [t('agents.end'), moment(t, agent.expires_at)],
        [t('agents.last'), didLast(t, agent.last_token, names)],
        [t('agents.scopes'), agent.scope],
        [t('agents.audiences'), [agent.default_audience, ...(agent.resources ?? [])].filter(Boolean).join(', ')],
        [t('clients.grants'), agent.grant_types?.map((g) => g.split(':').pop()).join(', ')],
        [t('clients.redirects'), agent.redirect_uris?.join(', ')],
        [t('agents.client_id'), <Ref of="clients" value={agent.id} />],
        [
          t('agents.parent'),
          agent.parent && (
            <Anchor component={Link} inherit href={`/agents/${idOf(agent.parent)}`}>
              {agent.parent}
            </Anchor>
          ),
        ],
      ]}
      tabs={[settingsTab(<Terms id={id} agent={agent} />)]}
    >
      <Section title={t('agents.owner')} intro={t('agents.stop_person_help')}>
        <Group justify="space-between">
          <Text>
            <Owner of={agent} />
          </Text>
          {agent.owner_name && (
            <WriteButton
              color="red"
              variant="light"
              disabled={stop.running}
              onClick={() => stop.user(agent.owner)}
              h="auto"
              mih={36}
              styles={{ label: { whiteSpace: 'normal' } }}
            >
              {t('agents.stop_all_of', { name: owner })}
            </WriteButton>
          )}
        </Group>
      </Section>
      <Section title={t('agents.tree')} intro={t('agents.tree_help')}>
        <Rows
          rows={nest(agents)}
          rowKey={(a) => a.id}
          columns={[
            {
              head: t('common.name'),
              cell: (a) => (
                <Indent depth={a.depth}>
                  <Name of={a} />
                </Indent>
              ),
            },
            { head: t('agents.may'), cell: (a) => a.scope || '–' },
            { head: t('agents.last'), cell: (a) => didLast(t, a.last_token, names) },
            { head: t('agents.end'), cell: (a) => moment(t, a.expires_at) },
            { head: t('common.status'), cell: (a) => <Status of={a} /> },
            {
              cell: (a) =>
                a.status === 'active' && (
                  <Stop label={t('agents.stop')} of={a.name} onClick={() => stop.agent(a.id)} disabled={stop.running} />
                ),
            },
          ]}
        />
      </Section>
      <Section title={t('agents.tokens')} intro={t('agents.tokens_help')}>
        {!all_nodes_answered && (
          <Alert color="yellow" role="status" mb="sm">
            {t('agents.node_missing')}
          </Alert>
        )}
        {tokens.length === 0 ? (
          <Hint>{t('agents.nothing_seen')}</Hint>
        ) : (
          <Rows
            rows={nest(tokens)}
            rowKey={(token) => token.id}
            columns={[
              {
                head: t('agents.holder'),
                cell: (token) => <Indent depth={token.depth}>{names.get(token.client_id) ?? token.client_id}</Indent>,
              },
              { head: t('agents.for'), cell: (token) => token.subject_name ?? names.get(token.subject) ?? token.subject },
              { head: t('agents.scopes'), cell: (token) => token.scope || '–' },
              { head: t('agents.audiences'), cell: (token) => token.audience.join(', ') },
              { head: t('agents.issued'), cell: (token) => moment(t, token.issued_at) },
              {
                head: t('common.status'),
                cell: (token) => (
                  <State
                    on={token.status === 'active'}
                    yes={t('agents.token.active')}
                    no={t(`agents.token.${token.status ?? 'expired'}`)}
                  />
                ),
              },
              {
                cell: (token) =>
                  token.status === 'active' && (
                    <Stop label={t('agents.stop_tree')} of={token.id} onClick={() => stop.tree(token.id)} disabled={stop.running} />
                  ),
              },
            ]}
          />
        )}
      </Section>
    </RecordPage>
  )
}

/** Terms changes the purpose and the end of an agent. The page of its client has the other settings. */
const Terms = ({ id, agent }: { id: string; agent: Agent }) => {
  const t = useText()
  const form = useEdit(agent, (agent) => ({ purpose: agent.purpose, expires_at: localTime(agent.expires_at) }))
  const save = useAct(
    () => call('patch', '/admin/v1/agents/{id}', { path: { id }, ...form.edit((v) => ({ ...v, expires_at: secondsOf(v.expires_at) })) }),
    lists,
  )
  return (
    <Section title={t('agents.terms')}>
      <Form of={form} act={save}>
        <TextInput label={t('agents.purpose')} required {...form.text('purpose')} />
        <TextInput
          label={t('agents.end')}
          description={t('agents.end_earlier')}
          type="datetime-local"
          required
          {...form.text('expires_at')}
        />
        <Submit />
      </Form>
    </Section>
  )
}
