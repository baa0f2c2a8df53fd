import { Alert, Badge, Button, Code, Group, PasswordInput, Stack, TagsInput, Text, TextInput } from '@mantine/core'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { useForm } from '../parts/form'
import { Steps } from '../parts/check'
import { Failure, Rows, Section, useAct } from '../parts/parts'
import { useWork } from '../parts/work'
import { useText } from '../text/text'

type Finding = components['schemas']['Finding']
type Patch = Record<string, unknown>

const isPatch = (value: unknown): value is Patch => typeof value === 'object' && value !== null && !Array.isArray(value)

/** merge joins two merge patches that delete nothing. */
const merge = (a: Patch, b: Patch): Patch => Object.entries(b).reduce((all, [name, value]) => {
  const old = all[name]
  return { ...all, [name]: isPatch(old) && isPatch(value) ? merge(old, value) : value }
}, a)

const colour = (s: Finding) => (!s.ok ? 'red' : s.works === 'yes' ? 'green' : 'gray')

/** ManagerCheck lives one key's life at a key manager, shows what that server can do, and offers to save the proposed settings. */
export const ManagerCheck = ({ id, isNew, mayChange }: { id: string; isNew: boolean; mayChange: boolean }) => {
  const t = useText()
  const path = { id }
  const form = useForm({ client_id: '', client_secret: '', token: '', scopes: [] as string[], audience: [] as string[], fields: [] as string[] })
  // The report may name a client that was left behind, so it must outlast a visit to another page.
  const work = useWork(`check of ${id}`, async ({ fields, ...body }: typeof form.values, tell: (steps: Finding[]) => void) => {
    const additional_properties = Object.fromEntries(fields.map((pair) => pair.split(/=(.*)/, 2)))
    tell(await call('post', '/admin/v1/key-managers/{id}/check', { path, body: { ...body, additional_properties } }))
  }, [])
  const steps = work.told ?? []
  const life = steps.filter((s) => s.works)
  const proposed = steps.reduce<Patch>((all, s) => merge(all, s.settings ?? {}), {})
  const save = useAct(() => call('patch', '/admin/v1/key-managers/{id}', { path, body: proposed }), ['managers'])
  const run = () => { save.reset(); void work.begin(form.values) }
  return (
    <Section title={t('managers.check')} intro={t('managers.check_help')} actions={<Button variant={isNew ? 'filled' : 'light'} loading={work.running} onClick={run}>{t('managers.check_do')}</Button>}>
      <Stack>
        {isNew && !work.told && <Alert color="blue" role="note">{t('managers.check_offer')}</Alert>}
        <details>
          <summary>{t('managers.check_more')}</summary>
          <Stack mt="xs">
            <TextInput label={t('managers.check_client')} description={t('managers.check_client_help')} {...form.text('client_id')} />
            <PasswordInput label={t('managers.check_secret')} autoComplete="off" {...form.text('client_secret')} />
            <PasswordInput label={t('managers.check_token')} description={t('managers.check_token_help')} autoComplete="off" {...form.text('token')} />
            <TagsInput label={t('managers.check_scopes')} {...form.pick('scopes')} />
            <TagsInput label={t('managers.check_audience')} {...form.pick('audience')} />
            <TagsInput label={t('managers.check_fields')} {...form.pick('fields')} />
          </Stack>
        </details>
        <Failure error={work.error} />
        {work.told && <Steps of={steps.filter((s) => !s.works)} />}
        {life.length > 0 && (
          <Rows rows={life} rowKey={(s) => s.step} columns={[
            { head: t('managers.check_step'), cell: (s) => s.step },
            { head: t('managers.check_works'), cell: (s) => <Badge variant="light" color={colour(s)} miw="max-content">{t(`managers.check_${s.works ?? 'untested'}`)}</Badge> },
            { head: t('managers.check_seen'), cell: (s) => <>{s.detail}{s.fix && <Text size="sm" c="dimmed">{s.fix}</Text>}</> },
          ]} />
        )}
        {Object.keys(proposed).length > 0 && !save.isSuccess && (
          <Alert color="blue" role="note" title={t('managers.check_proposed')}>
            <Code block>{JSON.stringify(proposed, null, 2)}</Code>
            <Failure error={save.error} />
            {mayChange && <Group mt="xs"><Button size="xs" loading={save.isPending} onClick={() => save.mutate()}>{t('managers.check_save')}</Button></Group>}
          </Alert>
        )}
      </Stack>
    </Section>
  )
}
