import { Anchor, Autocomplete, Button, Checkbox, CloseButton, Group, Stack, Text, TextInput } from '@mantine/core'
import { useContext, useState } from 'react'
import { Link, useLocation } from 'wouter'
import { base, call, Problem, root } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { useEdit } from '../parts/form'
import { idOf } from '../parts/mapping'
import { isSame } from '../parts/merge'
import { findMissing, MissingNames, replaceWord } from '../parts/missing'
import { words } from '../parts/parse'
import { Copyable, Hint, Section } from '../parts/parts'
import { Picker } from '../parts/picker'
import { SessionContext, useOwns, useRights } from '../parts/session'
import { quote } from '../parts/snippets'
import { Form, Submit } from '../parts/submit'
import { Warnings } from '../parts/warnings'
import { useText } from '../text/text'
import { aboutBody, AboutFields, aboutOf, accessBody, AccessFields, accessOf, OwnerOnly } from './api-access'
import { AddressFields, forwardingBody, ForwardingFields, forwardingOf } from './api-backend'
import { OriginFields, originsOf } from './api-origins'

type API = components['schemas']['API']
type Rule = { method: string; name: string; scopes: string }

const toolsCall = 'tools/call'
const lists = ['apis', 'scopes', 'registration', 'tenants'] as const
const wide = { flex: 1, minWidth: 160 }
const ruled = { borderTop: '1px solid var(--mantine-color-default-border)' } // on a phone, a rule takes several lines

/** createScope registers a scope of an API, unless it exists. */
const createScope = async (name: string, api: string) => {
  try {
    await call('post', '/admin/v1/scopes', { body: { name, api } })
  } catch (error) {
    if (!(error instanceof Problem && error.code === 'exists')) throw error
  }
}

const usePolicy = () => useGet(['registration'], '/admin/v1/registration-policy')

const operationOf = ({ method, name, scopes }: Rule) => ({
  ...(method === toolsCall && name ? { tool: name } : { mcp_method: method, mcp_name: name || undefined }),
  scopes: words(scopes),
})

/** MCPForm connects a new MCP server, or edits the server `now`. Settings that the form does not show are kept. */
export const MCPForm = ({ now }: { now?: API }) => {
  const t = useText()
  const { admin } = useRights()
  const [, go] = useLocation()
  const isOwner = useOwns()(now ?? {}) || !now
  const paths = (now?.operations ?? []).filter((r) => r.path)
  const form = useEdit(now, (now) => ({
    name: now?.name ?? '',
    audience: now?.audience?.[0] ?? '',
    scopes: (now?.scopes ?? []).join(' '),
    open: false,
    documents: false,
    ...aboutOf(now),
    backend: now?.backend ?? '',
    sandbox_backend: now?.sandbox_backend ?? '',
    ...forwardingOf(now),
    ...originsOf(now),
    ...accessOf(now ?? { subscription: 'open' }),
    operations: (now?.operations ?? [])
      .filter((r) => !r.path)
      .map((r): Rule => ({ method: r.mcp_method ?? toolsCall, name: r.tool ?? r.mcp_name ?? '', scopes: (r.scopes ?? []).join(' ') })),
  }))
  const v = form.values
  const policy = usePolicy()
  const path = { id: useContext(SessionContext).tenant }
  const tenant = useGet(['tenants', path.id], '/admin/v1/tenants/{id}', { path }, { enabled: admin })
  const change = (i: number, part: Partial<Rule>) => form.set('operations', v.operations.with(i, { ...v.operations[i], ...part }))
  // A later step can fail after the server is stored. The next attempt must then update it.
  const [stored, setStored] = useState(Boolean(now))
  const bodyOf = (v: typeof form.values) => ({
    name: v.name,
    kind: 'mcp' as const,
    audience: [v.audience.trim(), ...(now?.audience ?? []).slice(1)],
    scopes: words(v.scopes),
    backend: v.backend.trim() || undefined,
    sandbox_backend: v.sandbox_backend.trim() || undefined,
    ...forwardingBody(v),
    operations: [...v.operations.map(operationOf), ...paths],
    ...aboutBody(v),
    ...accessBody(v),
    ...originsOf(v),
  })
  const save = useAct(
    async () => {
      const body = bodyOf(v)
      // A likely typing mistake is not created, so the server refuses it.
      const missing = await findMissing('scopes', [...body.scopes, ...v.operations.flatMap((r) => words(r.scopes))])
      for (const { name } of missing.filter((m) => !m.similar)) await createScope(name, v.name)
      const at = { path: { id: idOf(v.name) } }
      if (now) await call('patch', '/admin/v1/apis/{id}', { ...at, ...form.edit(bodyOf) })
      else await (stored ? call('put', '/admin/v1/apis/{id}', { ...at, body }) : call('post', '/admin/v1/apis', { body }))
      setStored(true)
      if (!admin) return
      if (v.documents) await call('patch', '/admin/v1/tenants/{id}', { path, body: { client_id_metadata_documents: 'all' } })
      if (!v.open) return
      const rules = await call('get', '/admin/v1/registration-policy')
      const seen = (stored: typeof rules) => {
        if (!isSame(stored, rules)) throw new Problem(412, 'conflict', '')
      }
      await call('put', '/admin/v1/registration-policy', { body: { ...rules, open: true }, seen })
    },
    lists,
    () => now || go(`/apis/${idOf(v.name)}`),
  )
  return (
    <OwnerOnly isOwner={isOwner}>
      <Form of={form} act={save}>
        <Section title={t('mcp.server')}>
          <Stack>
            <TextInput label={t('common.name')} description={t('apis.name_help')} required disabled={stored} {...form.text('name')} />
            <TextInput
              label={t('mcp.address')}
              description={t('mcp.address_help')}
              placeholder="https://mcp.example.com/mcp"
              type="url"
              required
              {...form.text('audience')}
            />
            <AddressFields backend={form.text('backend')} sandbox={form.text('sandbox_backend')} />
            {now && <ForwardingFields form={form} />}
            <AboutFields form={form} />
            {tenant.data?.client_id_metadata_documents === 'off' && (
              <Checkbox label={t('mcp.documents')} description={t('mcp.documents_help')} {...form.flag('documents')} />
            )}
            {admin && policy.data?.open === false && (
              <Checkbox label={t('mcp.open')} description={t('mcp.open_help')} {...form.flag('open')} />
            )}
          </Stack>
        </Section>
        <AccessFields form={form} intro={t('mcp.needs_open')} />
        <Section title={t('apis.scopes')} intro={t('mcp.scopes_created')}>
          <Stack>
            <Picker
              of="scopes"
              several
              label={t('mcp.wide')}
              description={t('mcp.wide_help')}
              placeholder="orders:read"
              {...form.pick('scopes')}
            />
            {v.operations.map((r, i) => (
              <Group key={i} align="flex-end" wrap="wrap" pt="sm" style={ruled}>
                <Autocomplete
                  label={t('mcp.method')}
                  required
                  data={[toolsCall, 'resources/read', 'prompts/get']}
                  filter={({ options }) => options}
                  value={r.method}
                  onChange={(method) => change(i, { method })}
                  style={wide}
                />
                <TextInput
                  label={t(r.method === toolsCall ? 'mcp.tool' : 'mcp.target')}
                  placeholder={t('mcp.any')}
                  value={r.name}
                  onChange={(e) => change(i, { name: e.currentTarget.value })}
                  style={wide}
                />
                <Picker
                  of="scopes"
                  several
                  label={t('mcp.further')}
                  placeholder="orders:admin"
                  value={r.scopes}
                  onChange={(scopes) => change(i, { scopes })}
                  style={wide}
                />
                <CloseButton
                  size="lg"
                  aria-label={`${t('common.delete')}: ${r.method} ${r.name}`}
                  onClick={() => form.set('operations', v.operations.toSpliced(i, 1))}
                />
              </Group>
            ))}
            <MissingNames
              of="scopes"
              api={v.name}
              onlyTypos
              names={[v.scopes, ...v.operations.map((r) => r.scopes)].flatMap(words)}
              replace={(name, by) =>
                form.setValues({
                  ...v,
                  scopes: replaceWord(v.scopes, name, by),
                  operations: v.operations.map((r) => ({ ...r, scopes: replaceWord(r.scopes, name, by) })),
                })
              }
            />
            {form.errorOf('operations') && (
              <Text c="red" size="sm" role="alert">
                {form.errorOf('operations')}
              </Text>
            )}
            <Group>
              <Button
                variant="default"
                onClick={() => form.set('operations', [...v.operations, { method: toolsCall, name: '', scopes: '' }])}
              >
                {t('mcp.add')}
              </Button>
              {now && isOwner && (
                <Anchor component={Link} href="/access" size="sm">
                  {t('mcp.roles')}
                </Anchor>
              )}
            </Group>
          </Stack>
        </Section>
        {now && <OriginFields origins={form.pick('allowed_origins')} cookies={form.flag('allow_cookies')} />}
        <Submit label={now ? undefined : t('mcp.connect')} />
      </Form>
    </OwnerOnly>
  )
}

/** Setup shows what to paste into the proxy and into a client. */
export const Setup = ({ api }: { api: API }) => {
  const isClosed = usePolicy().data?.open === false
  const { admin } = useRights()
  const t = useText()
  const address = api.audience?.[0] ?? ''
  const tenant = base.slice(root.length).replace('/t/', '') || 'default'
  const gateway = [
    `keyraft gateway register mcp --tenants ${tenant} --credential-out gateway.cred`,
    `keyraft gateway --nodes ${location.origin + root} --credential-file gateway.cred --tenant ${tenant} \\`,
    `    --proxy-listen 127.0.0.1:8080 ${api.backend ? `--allow-backend ${quote(api.backend)}` : `--backend ${quote(`${api.name}=http://127.0.0.1:3000`)}`}`,
  ].join('\n')
  return (
    <Section title={t('mcp.setup')} intro={t('mcp.setup_help', { address })}>
      <Stack>
        {isClosed && <Warnings of={[`${t('mcp.closed')} ${t(admin ? 'mcp.closed_admin' : 'mcp.closed_ask')}`]} />}
        <Copyable label={t('mcp.gateway')} value={gateway} />
        <Copyable label={t('mcp.client')} value={JSON.stringify({ mcpServers: { [api.name]: { type: 'http', url: address } } }, null, 2)} />
        <Hint>{t('mcp.own_proxy')}</Hint>
      </Stack>
    </Section>
  )
}
