import { Badge, Code, Stack, Text, TextInput } from '@mantine/core'
import { useState } from 'react'
import { alternativesOf, type EntryPage, type Operation } from '../parts/catalogue'
import { Markdown } from '../parts/markdown'
import { Rows, Section } from '../parts/parts'
import { useText } from '../text/text'

const mostShown = 100

/** Operations lists what one can do at an API. Each operation opens to its description and parameters. */
export const Operations = ({ api }: { api: EntryPage }) => {
  const t = useText()
  const [search, setSearch] = useState('')
  const all = api.operations
  const shown = all.filter((o) => `${o.method} ${o.target} ${o.summary ?? ''}`.toLowerCase().includes(search.toLowerCase())).slice(0, mostShown)
  return (
    <Section title={t('apis.operations')} intro={t(api.kind === 'mcp' ? 'catalogue.all_scopes' : 'catalogue.one_scope')}>
      {all.length > mostShown / 4 && <TextInput type="search" mb="sm" label={t('apis.find')} description={t('apis.shown', { shown: shown.length, count: all.length })} value={search} onChange={(e) => setSearch(e.currentTarget.value)} />}
      {shown.map((o) => <One key={`${o.method} ${o.target}`} o={o} />)}
    </Section>
  )
}

const One = ({ o }: { o: Operation }) => {
  const t = useText()
  const [isOpen, setOpen] = useState(false)
  const needs = o.public ? t('apis.public') : alternativesOf(o).join(', ')
  return (
    <details className="operation" onToggle={(e) => setOpen(e.currentTarget.open)}>
      <summary>
        <Text span inherit fw={600} mr="xs">{o.method} {o.target}</Text> {o.summary}{' '}
        {o.deprecated && <Badge component="span" variant="light" color="yellow" autoContrast>{t('catalogue.deprecated')}</Badge>}{' '}
        <Text span inherit c="dimmed">{[needs, o.users_only && t('apis.users_only')].filter(Boolean).map((note) => `· ${note}`).join(' ')}</Text>
      </summary>
      {isOpen && (
        <Stack gap="xs" pb="sm">
          {o.description && <Markdown text={o.description} />}
          {o.body && <Text size="sm">{t('catalogue.body')} <Code>{o.body}</Code></Text>}
          {o.parameters ? (
            <Rows rows={o.parameters} rowKey={(p) => `${p.in} ${p.name}`} columns={[
              { head: t('catalogue.parameter'), cell: (p) => <>{p.name}{p.required && <Text size="xs" c="dimmed">{t('catalogue.required')}</Text>}</> },
              { head: t('catalogue.in'), cell: (p) => p.in },
              { head: t('catalogue.type'), cell: (p) => p.type ?? '' },
              { head: t('common.description'), cell: (p) => <>{p.description && <Markdown text={p.description} />}{p.example && <Text size="xs" c="dimmed">{t('catalogue.example', { value: p.example })}</Text>}</> },
            ]} />
          ) : !o.description && !o.body && <Text size="sm" c="dimmed">{t('catalogue.no_details')}</Text>}
        </Stack>
      )}
    </details>
  )
}
