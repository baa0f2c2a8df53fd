import { Alert, Anchor, Badge, Button, Code, Group, PasswordInput, Stack, TagsInput, Text, TextInput } from '@mantine/core'
import { useEffect, useState } from 'react'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Steps } from '../parts/check'
import { awaitReturn, checkReturnURI } from '../parts/check-return'
import { Failure } from '../parts/failure'
import { useForm } from '../parts/form'
import { Rows } from '../parts/listing'
import { isObject } from '../parts/merge'
import { WriteButton } from '../parts/offer'
import { Hint, Section } from '../parts/parts'
import { useWork } from '../parts/work'
import { useText } from '../text/text'

type Finding = components['schemas']['Finding']
type SignIn = components['schemas']['CheckSignIn']
type Patch = Record<string, unknown>

/** merge joins two merge patches that delete nothing. */
const merge = (a: Patch, b: Patch): Patch =>
  Object.entries(b).reduce((all, [name, value]) => {
    const old = all[name]
    return { ...all, [name]: isObject(old) && isObject(value) ? merge(old, value) : value }
  }, a)

/** outcomeOf tells a limitation, which keeps no token from working, from a fault. */
const outcomeOf = (s: Finding) => (s.works === 'no' && s.ok ? 'limited' : (s.works ?? 'untested'))

const colours = { yes: 'green', no: 'red', limited: 'yellow', untested: 'gray' }

type Props = { id: string; version: string; isNew: boolean; mayChange: boolean; hasSignIn: boolean }

/** ManagerCheck lives one key's life at a key manager, shows what that server can do, and offers to save the proposed settings. */
export const ManagerCheck = ({ id, version, isNew, mayChange, hasSignIn }: Props) => {
  const t = useText()
  const path = { id }
  const form = useForm({
    client_id: '',
    client_secret: '',
    user_client_id: '',
    user_client_secret: '',
    redirect_uri: checkReturnURI(),
    token: '',
    id_token: '',
    refresh_token: '',
    scopes: [] as string[],
    audience: [] as string[],
    fields: [] as string[],
  })
  const { fields, redirect_uri, token, id_token, refresh_token, ...shared } = form.values
  const options = { ...shared, additional_properties: Object.fromEntries(fields.map((pair) => pair.split(/=(.*)/, 2))) }
  // The report may name a client that was left behind, so it must outlast a visit to another page.
  const work = useWork(
    `check of ${id}`,
    async (body: components['schemas']['KeyManagerCheck'], tell: (report: { steps: Finding[]; version: string }) => void) => {
      tell({ version, steps: await call('post', '/admin/v1/key-managers/{id}/check', { path, body }) })
    },
    [],
  )
  const signIn = useAct<void, SignIn>(
    () => call('post', '/admin/v1/key-managers/{id}/check/sign-in', { path, body: { ...options, redirect_uri } }),
    [],
  )
  const [address, setAddress] = useState('')
  const told = work.told && work.told.version === version ? work.told.steps : undefined
  const verdict = told?.find((s) => s.step === 'verdict')
  const steps = told?.filter((s) => s !== verdict) ?? []
  const commandOf = (s: Finding) => !s.settings && steps.find((other) => other.command === s.command) === s && s.command
  const issuer = steps.find((s) => s.step === 'trusted_issuer')
  const life = steps.filter((s) => s.works)
  const proposed = steps.reduce<Patch>((all, s) => merge(all, s.settings ?? {}), {})
  const save = useAct(() => call('patch', '/admin/v1/key-managers/{id}', { path, body: proposed }), ['managers'])
  const run = (redirected_to = '') => {
    const user = signIn.data ? { ticket: signIn.data.ticket, redirected_to } : { token, id_token, refresh_token }
    save.reset()
    signIn.reset()
    setAddress('')
    void work.begin({ ...options, ...user })
  }
  useEffect(() => signIn.data && awaitReturn(signIn.data.url, run))
  const actions = !signIn.data && (
    <Group gap="xs">
      {hasSignIn && (
        <WriteButton variant="default" loading={signIn.isPending} disabled={work.running} onClick={() => signIn.mutate()}>
          {t('managers.check_user')}
        </WriteButton>
      )}
      <WriteButton variant={isNew ? 'filled' : 'light'} loading={work.running} onClick={() => run()}>
        {t('managers.check_do')}
      </WriteButton>
    </Group>
  )
  return (
    <Section title={t('managers.check')} intro={t('managers.check_help')} actions={actions}>
      <Stack>
        {isNew && !work.told && (
          <Alert color="blue" role="note">
            {t('managers.check_offer')}
          </Alert>
        )}
        <details>
          <summary>{t('managers.check_more')}</summary>
          <Stack mt="xs">
            <TextInput label={t('managers.check_client')} description={t('managers.check_client_help')} {...form.text('client_id')} />
            <PasswordInput label={t('managers.check_secret')} autoComplete="off" {...form.text('client_secret')} />
            <TextInput label={t('managers.check_user_client')} {...form.text('user_client_id')} />
            <PasswordInput label={t('managers.check_user_secret')} autoComplete="off" {...form.text('user_client_secret')} />
            <TextInput
              label={t('managers.check_redirect')}
              description={t('managers.check_redirect_help')}
              {...form.text('redirect_uri')}
            />
            <PasswordInput
              label={t('managers.check_token')}
              description={t('managers.check_token_help')}
              autoComplete="off"
              {...form.text('token')}
            />
            <PasswordInput label={t('managers.check_id_token')} autoComplete="off" {...form.text('id_token')} />
            <PasswordInput label={t('managers.check_refresh_token')} autoComplete="off" {...form.text('refresh_token')} />
            <TagsInput label={t('managers.check_scopes')} {...form.pick('scopes')} />
            <TagsInput label={t('managers.check_audience')} {...form.pick('audience')} />
            <TagsInput label={t('managers.check_fields')} {...form.pick('fields')} />
          </Stack>
        </details>
        <Failure error={signIn.error} />
        {signIn.data && (
          <Stack gap="xs">
            <Anchor href={signIn.data.url} target="_blank" rel="noreferrer">
              {t('managers.check_sign_in')}
            </Anchor>
            {redirect_uri !== checkReturnURI() && (
              <TextInput
                label={t('managers.check_address')}
                description={t('managers.check_address_help')}
                autoComplete="off"
                value={address}
                onChange={(e) => setAddress(e.currentTarget.value)}
              />
            )}
            <Group gap="xs">
              {redirect_uri !== checkReturnURI() && (
                <Button disabled={!address.trim()} onClick={() => run(address)}>
                  {t('managers.check_do')}
                </Button>
              )}
              <Button variant="default" onClick={() => run()}>
                {t('managers.check_give_up')}
              </Button>
            </Group>
          </Stack>
        )}
        <Failure error={work.error} />
        {verdict && (
          <Alert color={verdict.ok ? 'green' : 'red'} role="status">
            {verdict.detail}
          </Alert>
        )}
        {work.told && !told && <Alert role="note">{t('managers.check_outdated')}</Alert>}
        {told && <Steps of={steps.filter((s) => !s.works)} />}
        {issuer && <Code block>{issuer.command}</Code>}
        {life.length > 0 && (
          <Rows
            rows={life}
            rowKey={(s) => s.step}
            columns={[
              { head: t('managers.check_step'), cell: (s) => s.step },
              {
                head: t('managers.check_works'),
                cell: (s) => (
                  <Badge color={colours[outcomeOf(s)]} miw="max-content">
                    {t(`managers.check_${outcomeOf(s)}`)}
                  </Badge>
                ),
              },
              {
                head: t('managers.check_seen'),
                cell: (s) => (
                  <>
                    {s.detail}
                    {s.fix && <Hint>{s.fix}</Hint>}
                    {commandOf(s) && <Code>{s.command}</Code>}
                  </>
                ),
              },
            ]}
          />
        )}
        {life.some((s) => outcomeOf(s) === 'limited') && <Text size="sm">{t('managers.check_limited_help')}</Text>}
        {Object.keys(proposed).length > 0 && !save.isSuccess && (
          <Alert color="blue" role="note" title={t('managers.check_proposed')}>
            <Code block>{JSON.stringify(proposed, null, 2)}</Code>
            <Failure error={save.error} />
            {mayChange && (
              <Group mt="xs">
                <WriteButton size="xs" {...save.button()}>
                  {t('managers.check_save')}
                </WriteButton>
              </Group>
            )}
          </Alert>
        )}
      </Stack>
    </Section>
  )
}
