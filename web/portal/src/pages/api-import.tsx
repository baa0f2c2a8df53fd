import { Button, Checkbox, FileInput, Group, List, SimpleGrid, Stack, TagsInput, Text, TextInput } from '@mantine/core'
import { useState } from 'react'
import { useLocation, useSearch } from 'wouter'
import { call, Problem } from '../api/client'
import type { components } from '../api/schema'
import { AccessChanges, askToConfirm, gistOf, optionsOf } from '../parts/access-changes'
import { isOvertaken, useAct } from '../parts/act'
import { Failure } from '../parts/failure'
import { useForm } from '../parts/form'
import { Rows } from '../parts/listing'
import { idOf } from '../parts/mapping'
import { textOf } from '../parts/parse'
import { Page, Section } from '../parts/parts'
import { ListPicker, Picker } from '../parts/picker'
import { useResultOf } from '../parts/result'
import { useRights } from '../parts/session'
import { Form, Submit } from '../parts/submit'
import { useText } from '../text/text'
import { apiList } from './api-access'

type Import = components['schemas']['APIImport']

/** startOf shortens a value, such as a description, for the table of changes. */
const startOf = (text = '–') => (text.length > 500 ? `${text.slice(0, 500)}…` : text)

/** schemeOf splits NAME=SCOPE. A name alone undoes an earlier choice. */
const schemeOf = (text: string) => {
  const [name, ...scope] = text.split('=')
  return [name, scope.length ? scope.join('=') : null] as const
}

/** isRefusal reports whether the server has judged an import, and found fault with it. */
const isRefusal = (error: unknown) => isOvertaken(error) || (error instanceof Problem && [400, 403].includes(error.status))

const tryImport = (body: Import) => call('post', '/admin/v1/api-imports', { body: { ...body, dry_run: true } })

/** APIImport creates or updates an API from a document, after a preview. ?name=orders names the API, and ?owner= its developer. */
export const APIImport = () => {
  const t = useText()
  const [, go] = useLocation()
  const { admin } = useRights()
  const [file, setFile] = useState<File | null>(null)
  const query = new URLSearchParams(useSearch())
  const form = useForm({
    name: query.get('name') ?? '',
    owner: query.get('owner') ?? '',
    succeeds: '',
    context: '',
    backend: '',
    audience: [] as string[],
    schemes: [] as string[],
    key_managers: [] as string[],
    overwrite: false,
  })
  const settings = JSON.stringify(form.values)
  const preview = useAct(async (chosen: unknown) => {
    const source = chosen instanceof File ? chosen : file
    if (!source) throw null
    const body: Import = {
      ...form.values,
      owner: form.values.owner || undefined,
      backend: form.values.backend.trim() || undefined,
      schemes: Object.fromEntries(form.values.schemes.map(schemeOf)),
      document: await textOf(source),
    }
    return { file: source, settings, body, report: await tryImport(body) }
  }, [])
  const save = useAct(
    async () => {
      const { body, report } = preview.data!
      const changes = report.access_changes

      // The server compares the changes with those of the preview, but not whom they concern, nor why it refuses them.
      const isOutdated = async () => {
        const now = await tryImport(body).catch((error: unknown) => {
          if (!isRefusal(error)) throw error
        })
        return !now || now.fingerprint !== report.fingerprint || gistOf(now.access_changes) !== gistOf(changes)
      }
      const outdated = new Problem(412, 'precondition_failed', '')

      try {
        return await call('post', '/admin/v1/api-imports', {
          body: { ...body, expect: report.fingerprint },
          query: optionsOf(changes),
          before: async () => {
            await askToConfirm(t, changes)
            if (await isOutdated()) throw outdated
          },
        })
      } catch (error) {
        if (error !== outdated && !(isRefusal(error) && (await isOutdated()))) throw error
        const isShown = await preview.mutateAsync(file).catch(form.setProblem)
        throw t(isShown ? 'import.outdated' : 'import.overtaken')
      }
    },
    ['apis', 'scopes', 'roles', 'subscriptions'],
    (report) => go(`/apis/${idOf(report.name)}`),
  )
  useResultOf(save, settings, file?.name, file?.lastModified)
  const previewAgain = () => {
    save.reset() // its error is about the preview before
    return preview.mutateAsync(file)
  }
  const rename = (name: string) => {
    if (form.values.owner === query.get('owner')) form.set('owner', '') // she owns the API that the link has named
    form.set('name', name)
  }
  // Only what the user has seen can be imported.
  const seen = preview.data?.file === file && preview.data?.settings === settings ? preview.data : undefined
  return (
    <Page title={t('import.title')} intro={t('import.intro')} back={apiList}>
      <Section>
        <Form of={form} act={{ ...preview, mutateAsync: previewAgain }}>
          <FileInput
            label={t('import.file')}
            placeholder={t('common.choose_file')}
            accept=".json,.yaml,.yml"
            required
            value={file}
            onChange={(chosen) => {
              setFile(chosen)
              if (chosen) preview.mutate(chosen)
            }}
          />
          <SimpleGrid cols={{ base: 1, sm: 2 }}>
            <TextInput
              label={t('common.name')}
              placeholder={t('import.from_document')}
              {...form.text('name')}
              onChange={(e) => rename(e.currentTarget.value)}
            />
            <TextInput label={t('apis.context')} placeholder={t('import.from_document')} {...form.text('context')} />
          </SimpleGrid>
          <TextInput label={t('apis.backend_url')} description={t('import.backend_help')} {...form.text('backend')} />
          <Picker of="apis" label={t('apis.succeeds')} description={t('apis.succeeds_help')} {...form.pick('succeeds')} />
          {admin && (
            <Picker
              of="users"
              label={t('apps.owner')}
              description={t('import.owner_help')}
              known={/^(client|group) /.test(form.values.owner) ? form.values.owner : undefined}
              {...form.pick('owner')}
            />
          )}
          <TagsInput label={t('apis.audience')} placeholder="https://api.example.com/orders" {...form.pick('audience')} />
          <ListPicker of="managers" label={t('managers.title')} {...form.pick('key_managers')} />
          <TagsInput label={t('import.schemes')} description={t('import.schemes_help')} {...form.pick('schemes')} />
          <Checkbox label={t('import.overwrite')} {...form.flag('overwrite')} />
          {!seen && <Failure error={save.error} />}
          {file && !seen && <Submit error={preview.error} label={t('import.preview')} />}
        </Form>
      </Section>
      {seen && (
        <Section title={seen.report.name}>
          <Stack>
            <Text role="status">
              {t(`import.${seen.report.result}`, { count: seen.report.operations, closed: seen.report.closed, public: seen.report.public })}
            </Text>
            {seen.report.notes.length > 0 && (
              <List size="sm" style={{ overflowWrap: 'anywhere' }}>
                {seen.report.notes.map((n, i) => (
                  <List.Item key={i}>
                    {n.line && `${t('import.line', { line: n.line })}, ${n.place}${n.further ? ` (+${n.further})` : ''}: `}
                    {n.detail}
                  </List.Item>
                ))}
              </List>
            )}
            {seen.report.access_changes && <AccessChanges of={seen.report.access_changes} />}
            <Failure error={save.error} />
            {seen.report.result !== 'unchanged' && (
              <Group>
                <Button {...save.button()}>{t('import.confirm')}</Button>
              </Group>
            )}
            {seen.report.changes.length > 0 && (
              <Rows
                rows={seen.report.changes}
                rowKey={(c) => `${c.kind} ${c.name}`}
                columns={[
                  { head: t('import.action'), cell: (c) => t(`import.${c.action}`) },
                  {
                    head: t('common.name'),
                    cell: (c) => (c.kind === 'scope' || c.kind === 'role' ? t(`import.${c.kind}`, { name: c.name }) : c.name),
                  },
                  { head: t('import.before'), cell: (c) => startOf(c.before) },
                  { head: t('import.after'), cell: (c) => startOf(c.after) },
                ]}
              />
            )}
          </Stack>
        </Section>
      )}
    </Page>
  )
}
