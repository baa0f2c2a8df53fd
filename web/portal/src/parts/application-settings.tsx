import { Box, Group, Input, MultiSelect, NativeSelect, SimpleGrid, Stack, Text, Textarea, TextInput } from '@mantine/core'
import { useContext } from 'react'
import { useLocation } from 'wouter'
import { call, Problem } from '../api/client'
import type { components } from '../api/schema'
import { useText } from '../text/text'
import { useAct } from './act'
import { useEdit } from './form'
import { Section } from './parts'
import { AudiencePicker, ListPicker, Picker } from './picker'
import { SessionContext, useRights } from './session'
import { Form, Submit } from './submit'

type Application = components['schemas']['Application']
type Attribute = { name: string; value: string }

const attributesOf = (a: Application) => Object.entries(a.attributes ?? {}).map(([name, value]) => ({ name, value }))
const written = (rows: Attribute[]) => rows.filter((r) => r.name || r.value)

/** ApplicationSettings edits an application's own settings. Each of its keys has separate settings. */
export const ApplicationSettings = ({ now }: { now: Application }) => {
  const t = useText()
  const { admin } = useRights()
  const { sub, groups: mine = [] } = useContext(SessionContext)
  const [, go] = useLocation()
  const groups = [...new Set([...mine, ...(now.groups ?? [])])]
  const form = useEdit(now, (now) => ({
    name: now.name,
    description: now.description ?? '',
    groups: now.groups ?? [],
    owner: now.owner ?? '',
    access_token_format: now.access_token_format ?? 'jwt',
    default_audience: now.default_audience ?? '',
    attributes: attributesOf(now),
  }))
  const v = form.values
  const save = useAct(
    async () => {
      const rows = written(v.attributes)
      const twice = rows.find((r, i) => rows.findIndex((other) => other.name === r.name) < i)
      if (twice) throw new Problem(400, 'invalid_request', t('apps.attribute_twice', { name: twice.name }), 'attributes')
      const gone = Object.keys(now.attributes ?? {}).map((name) => [name, null])
      const attributes = Object.fromEntries([...gone, ...rows.map((r) => [r.name, r.value])])
      return call('patch', '/devportal/v1/applications/{id}', {
        path: { id: now.id },
        seen: form.seen,
        body: { ...v, owner: v.owner || undefined, attributes },
      })
    },
    ['applications'],
    (a) => {
      if (!admin && a.owner !== sub && !a.groups?.some((g) => mine.includes(g))) go('/applications') // the user has lost access to the application
    },
  )
  return (
    <Section>
      <Form of={form} act={save}>
        <SimpleGrid cols={{ base: 1, sm: 2 }}>
          <TextInput label={t('common.name')} required {...form.text('name')} />
          <Textarea label={t('common.description')} autosize {...form.text('description')} />
          {admin ? (
            <ListPicker of="groups" label={t('apps.groups')} description={t('apps.groups_help')} {...form.pick('groups')} />
          ) : (
            <MultiSelect
              data={groups}
              disabled={!groups.length}
              label={t('apps.groups')}
              description={t(groups.length ? 'apps.groups_help' : 'apps.no_groups')}
              {...form.pick('groups')}
            />
          )}
          <NativeSelect
            label={t('clients.format')}
            description={t('apps.format_help')}
            data={['jwt', 'opaque']}
            {...form.text('access_token_format')}
          />
          <AudiencePicker {...form.pick('default_audience')} />
          {admin && (
            <Picker
              of="users"
              label={t('apps.owner')}
              placeholder={t('apps.no_owner')}
              known={now.owner_name ?? now.owner}
              {...form.pick('owner')}
            />
          )}
        </SimpleGrid>
        <Attributes {...form.pick('attributes')} />
        <Submit />
      </Form>
    </Section>
  )
}

/** Attributes edits name-value pairs, with an empty row for adding a pair. */
const Attributes = ({ value, onChange, error }: { value: Attribute[]; onChange: (rows: Attribute[]) => void; error?: string }) => {
  const t = useText()
  const last = value.at(-1)
  const shown = last && !last.name && !last.value ? value : [...value, { name: '', value: '' }]
  return (
    <Box component="fieldset" p={0} m={0} bd={0} miw={0}>
      <Box component="legend" p={0}>
        <Input.Label labelElement="div">{t('apps.attributes')}</Input.Label>
      </Box>
      <Text size="xs" c="dimmed" mb={6}>
        {t('apps.attributes_help')}
      </Text>
      <Stack gap="xs">
        {shown.map((row, i) => (
          <Group key={i} wrap="nowrap" grow>
            <TextInput
              aria-label={t('apps.attribute_name', { n: i + 1 })}
              placeholder={t('common.name')}
              autoComplete="off"
              required={Boolean(row.value)}
              error={Boolean(error && row.name)}
              value={row.name}
              onChange={(e) => onChange(shown.with(i, { ...row, name: e.currentTarget.value }))}
            />
            <TextInput
              aria-label={t('apps.attribute_value', { n: i + 1 })}
              placeholder={t('apps.value')}
              autoComplete="off"
              value={row.value}
              onChange={(e) => onChange(shown.with(i, { ...row, value: e.currentTarget.value }))}
            />
          </Group>
        ))}
      </Stack>
      <Input.Error mt={5} aria-live="polite">
        {error}
      </Input.Error>
    </Box>
  )
}
