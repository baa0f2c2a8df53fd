import { Code, NativeSelect, SimpleGrid, Stack, Tabs, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { send } from '../api/client'
import type { components, paths } from '../api/schema'
import { useText, type Text as Texts } from '../text/text'
import { builtIn } from './mapping'
import { Copyable, Hint, Section } from './parts'
import { examplesFor, quote, type Client, type Server } from './snippets'

/** useOwnServer returns this tenant's addresses as clients must use them. They can differ from the portal's address. */
export const useOwnServer = () =>
  useQuery({
    queryKey: ['discovery'],
    queryFn: async ({ signal }): Promise<Server> => {
      const m = (await (await send('/.well-known/openid-configuration', { signal })).json()) as Record<string, string>
      return {
        issuer: m.issuer,
        discovery: `${m.issuer}/.well-known/openid-configuration`,
        token: m.token_endpoint,
        authorize: m.authorization_endpoint,
        device: m.device_authorization_endpoint,
        jwks: m.jwks_uri,
        userinfo: m.userinfo_endpoint,
        revoke: m.revocation_endpoint,
      }
    },
  }).data

type ApplicationKey = components['schemas']['ApplicationKey']
type Manager =
  paths['/devportal/v1/applications/{id}/key-managers']['get']['responses'][200]['content']['application/json']['items'][number]

/** serverOf returns the addresses of a key manager. `own` is the result of useOwnServer. */
export const serverOf = (own: Server | undefined, m?: Manager): Server | undefined =>
  m?.type === builtIn ? own : m && { issuer: m.issuer, ...m.endpoints, parameters: m.token_parameters }

/** forExamples describes a key for the snippets. The built-in key manager accepts a key's secret in the header and in the form. */
export const forExamples = (k: ApplicationKey, m?: Manager): Client => {
  const setting = (name: string) => String(k.additional_properties[name] ?? m?.application.find((f) => f.name === name)?.default ?? '')
  const method = setting('bypassClientCredentials') === 'true' ? 'none' : setting('token_endpoint_auth_method') || 'client_secret_basic'
  return {
    id: k.consumer_key ?? '',
    method,
    eitherWay: m?.type === builtIn,
    grants: k.grant_types,
    scopes: [...k.scopes, ...(k.subscribed_scopes ?? [])],
    isPlain: m?.type === builtIn,
    redirect: k.redirect_uris[0],
  }
}

/** Addresses shows the issuer, and the endpoints that the client's grants need. */
export const Addresses = ({ server, client }: { server: Server; client: Client }) => {
  const t = useText()
  const byBrowser = client.grants.some((g) => g === 'authorization_code' || g === 'implicit')
  const unused = {
    authorize: !byBrowser,
    device: !client.grants.some((g) => g.endsWith(':device_code')),
    userinfo: !client.scopes.includes('openid'),
  } as Record<string, boolean>
  const shown = (['issuer', 'discovery', 'token', 'authorize', 'device', 'userinfo', 'jwks', 'revoke'] as const).filter(
    (name) => server[name] && !unused[name],
  )
  return (
    shown.length > 0 && (
      <Section title={t('examples.addresses')} intro={server.discovery && t('examples.addresses_help')}>
        <SimpleGrid cols={{ base: 1, md: 2 }}>
          {shown.map((name) => (
            <Copyable key={name} label={t(`examples.address.${name}`)} value={server[name]!} />
          ))}
        </SimpleGrid>
      </Section>
    )
  )
}

/** Examples shows programs that get a token for the client, by grant and by tool. */
export const Examples = ({ server, client }: { server: Server; client: Client }) => {
  const t = useText()
  const [grant, setGrant] = useState<string>()
  const [tool, setTool] = useState<string | null>()
  const examples = examplesFor(server, client)
  const example = examples.find((e) => e.grant === grant) ?? examples.at(0)
  if (!example)
    return (
      <Section title={t('clients.snippets')}>
        <Hint>{t('examples.none')}</Hint>
      </Section>
    )
  const snippet = example.snippets.find((s) => s.tool === tool) ?? example.snippets[0]
  return (
    <Section title={t('clients.snippets')}>
      <Stack gap="sm">
        {examples.length > 1 && (
          <NativeSelect
            label={t('examples.grant')}
            maw={420}
            data={examples.map((e) => ({ value: e.grant, label: t(`examples.grant.${e.grant}`) }))}
            value={example.grant}
            onChange={(e) => setGrant(e.currentTarget.value)}
          />
        )}
        <Tabs value={snippet.tool} onChange={setTool}>
          <Tabs.List>
            {example.snippets.map((s) => (
              <Tabs.Tab key={s.tool} value={s.tool}>
                {s.tool}
              </Tabs.Tab>
            ))}
          </Tabs.List>
          <Tabs.Panel value={snippet.tool} pt="sm">
            <Stack gap="xs">
              {example.variables.length > 0 && (
                <Text size="sm">
                  {t('examples.variables')} <Code>{example.variables.join(' ')}</Code>
                </Text>
              )}
              {snippet.run && (
                <Text size="sm">
                  {t('examples.run', { file: snippet.run.split(' ').at(-1)! })} <Code>{snippet.run}</Code>
                </Text>
              )}
              <Copyable key={snippet.code} label={snippet.tool} value={snippet.code} />
            </Stack>
          </Tabs.Panel>
        </Tabs>
      </Stack>
    </Section>
  )
}

/** firstRequest returns shell commands that set a new secret and get a token with it, for the dialog that shows the secret. */
export const firstRequest = (t: Texts, server: Server | undefined, client: Client, secret: string) => {
  const example = server && examplesFor(server, client).find((e) => e.variables.length === 1)
  return example ? [{ label: t('examples.first'), value: `export CLIENT_SECRET=${quote(secret)}\n${example.snippets[0].code}` }] : []
}
