import { Checkbox, SimpleGrid, Stack, TextInput } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useContext } from 'react'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Failure } from '../parts/failure'
import { useEdit } from '../parts/form'
import { wholeOf } from '../parts/parse'
import { Loading, Page, Section } from '../parts/parts'
import { isLoaded } from '../parts/record'
import { SessionContext } from '../parts/session'
import { Form, Submit } from '../parts/submit'
import { useText } from '../text/text'

const Passwords = () => {
  const t = useText()
  const { tenant: id } = useContext(SessionContext)
  const now = useQuery({ queryKey: ['tenants', id], queryFn: () => call('get', '/admin/v1/tenants/{id}', { path: { id } }) })
  return (
    <Page title={t('passwords.title')} intro={t('passwords.intro')}>
      {isLoaded(now) ? <Settings now={now.data} /> : now.isPending ? <Loading /> : <Failure error={now.error} />}
    </Page>
  )
}
export default Passwords

const Settings = ({ now }: { now: components['schemas']['Tenant'] }) => {
  const t = useText()
  const form = useEdit(now, (now) => ({
    password_min_length: String(now.password_min_length ?? ''),
    lockout_failures: String(now.lockout_failures ?? ''),
    password_help_url: now.password_help_url ?? '',
    password_help_text: now.password_help_text ?? '',
    disable_forgot_password: Boolean(now.disable_forgot_password),
  }))

  const save = useAct(
    () =>
      call('patch', '/admin/v1/tenants/{id}', {
        path: { id: now.id },
        ...form.edit((v) => ({
          ...v,
          password_min_length: wholeOf('password_min_length', v.password_min_length),
          lockout_failures: wholeOf('lockout_failures', v.lockout_failures),
          password_help_url: v.password_help_url.trim() || null,
          password_help_text: v.password_help_text.trim() || null,
        })),
      }),
    ['tenants'],
  )
  return (
    <Form of={form} act={save}>
      <Section title={t('policy.passwords')}>
        <SimpleGrid cols={{ base: 1, sm: 2 }}>
          {(['password_min_length', 'lockout_failures'] as const).map((name) => (
            <TextInput
              key={name}
              label={t(`policy.${name}`)}
              placeholder={t('policy.default', { n: now.defaults?.[name] ?? '–' })}
              inputMode="numeric"
              {...form.text(name)}
            />
          ))}
        </SimpleGrid>
      </Section>
      <Section title={t('mail.forgotten')} intro={t('mail.forgotten_help')}>
        <Stack gap="sm">
          <TextInput label={t('mail.help_url')} {...form.text('password_help_url')} />
          <TextInput label={t('mail.help_text')} {...form.text('password_help_text')} />
          <Checkbox
            label={t('policy.disable_forgot_password')}
            description={t('policy.disable_forgot_password_help')}
            {...form.flag('disable_forgot_password')}
          />
        </Stack>
      </Section>
      <Submit />
    </Form>
  )
}
