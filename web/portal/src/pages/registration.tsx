import { Button, Checkbox, CloseButton, Group, Input, NativeSelect, SimpleGrid, Stack, TagsInput, TextInput } from '@mantine/core'
import { useState } from 'react'
import { call } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Danger, Dialog, Once } from '../parts/dialog'
import { DurationInput } from '../parts/duration'
import { Failure } from '../parts/failure'
import { useEdit, useForm } from '../parts/form'
import { fewRows, Listing } from '../parts/listing'
import { NoneYet, WriteButton } from '../parts/offer'
import { numberOf, wholeOf } from '../parts/parse'
import { Loading, Page, Section } from '../parts/parts'
import { ListPicker } from '../parts/picker'
import { isLoaded } from '../parts/record'
import { Form, Submit } from '../parts/submit'
import { count, duration, moment, useText } from '../text/text'

const lists = ['registration'] as const
type Policy = components['schemas']['RegistrationPolicy']
type Issuer = components['schemas']['StatementIssuer']

/** Registration is the page for dynamic client registration (RFC 7591). */
const Registration = () => {
  const t = useText()
  const [making, setMaking] = useState(false)
  const [token, setToken] = useState<string>()
  const policy = useGet(lists, '/admin/v1/registration-policy')
  return (
    <Page title={t('registration.title')} intro={t('registration.intro')}>
      <Section
        title={t('registration.tokens')}
        intro={t('registration.tokens_help')}
        actions={
          <WriteButton size="xs" onClick={() => setMaking(true)}>
            {t('registration.new')}
          </WriteButton>
        }
      >
        <Listing
          of={[...lists, 'tokens']}
          ask={(page, signal) => call('get', '/admin/v1/initial-access-tokens', { query: { ...page, limit: fewRows }, signal })}
          rowKey={(x) => x.id}
          empty={<NoneYet text="registration.empty" next="registration.empty_next" />}
          columns={[
            { head: t('tenants.id'), cell: (x) => x.id },
            { head: t('registration.left'), cell: (x) => (x.uses_left === undefined ? t('registration.any') : count(t, x.uses_left)) },
            { head: t('registration.ends'), cell: (x) => moment(t, x.expires_at) },
            {
              cell: (x) => (
                <Danger
                  subtle
                  label={t('common.delete')}
                  title={x.id}
                  text={t('registration.delete_help')}
                  act={() => call('delete', '/admin/v1/initial-access-tokens/{id}', { path: { id: x.id } })}
                  changes={lists}
                />
              ),
            },
          ]}
        />
      </Section>
      {isLoaded(policy) ? <Rules now={policy.data} /> : policy.isPending ? <Loading /> : <Failure error={policy.error} />}
      {making && <New onClose={() => setMaking(false)} done={setToken} />}
      {token && (
        <Once
          title={t('registration.new')}
          values={[{ label: t('registration.token'), value: token }]}
          onClose={() => setToken(undefined)}
        />
      )}
    </Page>
  )
}
export default Registration

const day = 86_400

const New = ({ onClose, done }: { onClose: () => void; done: (token: string) => void }) => {
  const t = useText()
  const form = useForm({ uses: '1', ttl: String(day) })
  const v = form.values
  const make = useAct(
    () => call('post', '/admin/v1/initial-access-tokens', { body: { uses: wholeOf('uses', v.uses, true), ttl: Number(v.ttl) } }),
    lists,
    (x) => {
      onClose()
      done(x.token)
    },
  )
  return (
    <Dialog opened title={t('registration.new')} onClose={onClose}>
      <Form of={form} act={make}>
        <TextInput
          label={t('registration.uses')}
          description={t('registration.uses_help')}
          inputMode="numeric"
          required
          data-autofocus
          {...form.text('uses')}
        />
        <NativeSelect
          label={t('registration.ttl')}
          data={[1, 7, 30].map((days) => ({ value: String(days * day), label: duration(t, days * day) }))}
          {...form.text('ttl')}
        />
        <Submit label={t('common.create')} />
      </Form>
    </Dialog>
  )
}

/** keysOf parses the field for an issuer's keys, which holds either a JWKS URL or the key set itself. */
const keysOf = (text: string): Pick<Issuer, 'jwks' | 'jwks_uri'> => {
  try {
    return { jwks: JSON.parse(text) }
  } catch {
    return { jwks_uri: text }
  }
}
const issuerTo = ({ issuer, jwks, jwks_uri, alg, software_ids }: Issuer) => ({
  issuer,
  keys: jwks ? JSON.stringify(jwks) : (jwks_uri ?? ''),
  alg: alg ?? '',
  software_ids: software_ids ?? [],
})
type Written = ReturnType<typeof issuerTo>
const issuerOf = ({ issuer, keys, alg, software_ids }: Written): Issuer => ({
  issuer,
  ...keysOf(keys.trim()),
  alg: (alg as Issuer['alg']) || undefined,
  software_ids,
})

const wide = { flex: 1, minWidth: 'min(340px, 100%)' } // two fields per row, or one on a phone

/** Issuers edits the list of issuers whose software statements are trusted. */
const Issuers = ({ value, onChange, error }: { value: Written[]; onChange: (v: Written[]) => void; error?: string }) => {
  const t = useText()
  const put = (i: number, change: Partial<Written>) => onChange(value.with(i, { ...value[i], ...change }))
  return (
    <Input.Wrapper label={t('registration.issuers')} labelElement="div" description={t('registration.issuers_help')} error={error}>
      <Stack my="xs" gap="lg">
        {value.map((x, i) => (
          <Group key={i} align="flex-end">
            <TextInput
              label={t('issuers.issuer')}
              required
              value={x.issuer}
              onChange={(e) => put(i, { issuer: e.currentTarget.value })}
              style={wide}
            />
            <TextInput
              label={t('registration.issuer_keys')}
              required
              value={x.keys}
              onChange={(e) => put(i, { keys: e.currentTarget.value })}
              style={wide}
            />
            <TagsInput
              label={t('registration.software')}
              placeholder={x.software_ids.length ? '' : t('managers.all_grants')}
              value={x.software_ids}
              onChange={(software_ids) => put(i, { software_ids })}
              style={wide}
            />
            <TextInput
              label={t('keys.alg')}
              placeholder={t('common.default')}
              value={x.alg}
              onChange={(e) => put(i, { alg: e.currentTarget.value })}
              w={110}
            />
            <CloseButton size="lg" aria-label={`${t('common.delete')}: ${x.issuer}`} onClick={() => onChange(value.toSpliced(i, 1))} />
          </Group>
        ))}
        <Group>
          <Button variant="default" onClick={() => onChange([...value, issuerTo({ issuer: '' })])}>
            {t('issuers.new')}
          </Button>
        </Group>
      </Stack>
    </Input.Wrapper>
  )
}

const limits = ['max_clients', 'max_per_address'] as const
const numbers = [...limits, 'unused_lifetime'] as const

const Rules = ({ now }: { now: Policy }) => {
  const t = useText()
  const form = useEdit(now, (now) => ({
    ...now,
    statement_issuers: now.statement_issuers.map(issuerTo),
    ...(Object.fromEntries(numbers.map((name) => [name, now[name] ? String(now[name]) : ''])) as Record<(typeof numbers)[number], string>),
  }))
  const v = form.values
  const bodyOf = (of: typeof v) => ({
    ...of,
    statement_issuers: of.statement_issuers.map(issuerOf),
    ...(Object.fromEntries(
      numbers.map((name) => [name, name === 'unused_lifetime' ? numberOf(of[name]) : (wholeOf(name, of[name]) ?? 0)]),
    ) as Record<(typeof numbers)[number], number>),
  })
  const save = useAct(() => call('put', '/admin/v1/registration-policy', { body: bodyOf(v), seen: form.seen }), lists)
  return (
    <Section title={t('registration.rules')} intro={t('registration.rules_help')}>
      <Form of={form} act={save}>
        <Checkbox label={t('registration.open')} {...form.flag('open')} />
        <Checkbox label={t('registration.statement')} {...form.flag('require_software_statement')} />
        <Checkbox
          label={t('registration.endpoint_audience')}
          description={t('registration.endpoint_audience_help')}
          {...form.flag('assertion_audience_token_endpoint')}
        />
        <Issuers {...form.pick('statement_issuers')} />
        <TagsInput
          label={t('clients.grants')}
          placeholder={v.grant_types.length ? '' : 'authorization_code, refresh_token'}
          {...form.pick('grant_types')}
        />
        <TagsInput label={t('clients.origins')} description={t('registration.origins_help')} {...form.pick('allowed_origins')} />
        <ListPicker of="scopes" label={t('clients.scope')} description={t('registration.scopes_help')} {...form.pick('scopes')} />
        <SimpleGrid cols={{ base: 1, sm: 3 }}>
          {limits.map((name) => (
            <TextInput
              key={name}
              label={t(`registration.${name}`)}
              inputMode="numeric"
              placeholder={t('common.default')}
              {...form.text(name)}
            />
          ))}
          <DurationInput label={t('registration.unused_lifetime')} unit="day" {...form.pick('unused_lifetime')} />
        </SimpleGrid>
        <Submit />
      </Form>
    </Section>
  )
}
