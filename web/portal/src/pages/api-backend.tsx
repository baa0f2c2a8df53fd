import { Alert, Badge, Button, SimpleGrid, Stack, Switch, type SwitchProps, TagsInput, type TagsInputProps, Text, TextInput, type TextInputProps } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { AccessPreview, tryCall } from '../parts/access-changes'
import { Failure, Section, useAct } from '../parts/parts'
import { useRights } from '../parts/session'
import { useText } from '../text/text'

type Settings = Pick<components['schemas']['API'], 'claim_headers' | 'backend_jwt' | 'token_header' | 'websocket_token'>

/** backendOf returns the settings that BackendFields edits, for the form or for a request. */
export const backendOf = (api: Settings) => ({
  claim_headers: api.claim_headers ?? [], backend_jwt: api.backend_jwt ?? false, token_header: api.token_header ?? '', websocket_token: api.websocket_token ?? false,
})

/** BackendFields edits what an API's backend learns, and where its tokens may come from. */
export const BackendFields = ({ claims, jwt, header, websocket }: { claims: TagsInputProps; jwt: SwitchProps; header: TextInputProps; websocket: SwitchProps }) => {
  const t = useText()
  return (
    <Section title={t('apis.backend')} intro={t('apis.backend_help')}>
      <Stack>
        <TagsInput label={t('apis.claim_headers')} description={t('apis.claim_headers_help')} {...claims} />
        <Switch label={t('apis.backend_jwt')} description={t('apis.backend_jwt_help')} {...jwt} />
        <TextInput label={t('apis.token_header')} description={t('apis.token_header_help')} {...header} />
        <Switch label={t('apis.websocket_token')} description={t('apis.websocket_token_help')} {...websocket} />
      </Stack>
    </Section>
  )
}

/** AddressFields edits where the gateways' reverse proxy sends an API's requests. */
export const AddressFields = ({ backend, sandbox }: { backend: TextInputProps; sandbox: TextInputProps }) => {
  const t = useText()
  return (
    <SimpleGrid cols={{ base: 1, sm: 2 }}>
      <TextInput label={t('apis.backend_url')} description={t('apis.backend_url_help')} placeholder="http://orders.internal:3000" {...backend} />
      <TextInput label={t('apis.sandbox_backend')} description={t('apis.sandbox_backend_help')} {...sandbox} />
    </SimpleGrid>
  )
}

export const Unconfirmed = ({ of }: { of: { unconfirmed?: boolean } }) => {
  const t = useText()
  return of.unconfirmed && <Badge variant="light" color="yellow" autoContrast ml="xs">{t('apis.waits')}</Badge>
}

/** Confirmation shows what of an API waits for an administrator, and lets her confirm it. */
export const Confirmation = ({ id }: { id: string }) => {
  const t = useText()
  const { admin, cluster } = useRights()
  const path = { id }
  const seen = useQuery({ queryKey: ['apis', id, 'confirmation'], queryFn: ({ signal }) => call('get', '/admin/v1/apis/{id}/confirmation', { path, signal }) }).data
  const confirm = useAct(() => call('post', '/admin/v1/apis/{id}/confirmation', { path, match: `"${seen?.generation}"`, body: {} }), ['apis'])
  const warnings = confirm.data?.warnings?.map((text) => <Text key={text} size="sm" lang="en">{text}</Text>)
  if (!seen?.unconfirmed && !seen?.waiting_for.length) return warnings && <Alert color="yellow" variant="light" role="status">{warnings}</Alert>
  const listOf = (m: components['schemas']['APIConfirmedMembers']) => [m.context ?? '', m.backend ?? '', m.sandbox_backend ?? '', m.audience.join(', '), m.scopes.join(', ')]
  const [next, now] = [listOf(seen), listOf(seen.in_force ?? seen)]
  const labels = [t('apis.context'), t('apis.backend_url'), t('apis.sandbox_backend'), t('catalogue.audience'), t('apis.scopes')]
  const names = seen.waiting_for.join(', ')
  return (
    <Alert color="yellow" variant="light" role="status" title={t(seen.unconfirmed ? 'apis.to_confirm' : 'apis.unconfirmed', { names })}>
      <Stack align="flex-start" gap="xs" style={{ overflowWrap: 'anywhere' }}>
        {!seen.unconfirmed && <Text size="sm">{t('apis.unconfirmed_help')}</Text>}
        {labels.map((label, i) => (next[i] || now[i] || seen.unconfirmed) && (
          <Text key={label} size="sm"><b>{label}:</b> {next[i] || '–'}{now[i] !== next[i] && ` (${t('apis.until_now', { value: now[i] || '–' })})`}</Text>
        ))}
        {admin && seen.unconfirmed && <AccessPreview of={[id, seen.generation]} ask={() => tryCall('post', '/admin/v1/apis/{id}/confirmation', { path, body: {} })} />}
        {admin && <Text size="sm">{t('apis.confirm_help')}{names && ` ${t('apis.confirm_there', { names })}`}</Text>}
        {admin && !cluster && confirm.isSuccess && <Text size="sm">{t('apis.confirm_global')}</Text>}
        <Failure error={confirm.error} />
        {admin && <Button size="xs" loading={confirm.isPending} onClick={() => confirm.mutate()}>{t('apis.confirm')}</Button>}
      </Stack>
    </Alert>
  )
}
