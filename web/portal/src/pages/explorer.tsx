import { Badge, Box, Button, Group, NavLink, Paper, Stack, Text, Textarea, TextInput, Title } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Problem, send } from '../api/client'
import { useAct } from '../parts/act'
import { Failure } from '../parts/failure'
import { operations, type Operation } from '../parts/operations'
import { Copyable, Loading, Page, Section } from '../parts/parts'
import { count, useText } from '../text/text'

const colours: Record<string, string> = { get: 'blue', post: 'green', put: 'orange', patch: 'orange', delete: 'red' }
const idOf = (o: Operation) => `${o.method} ${o.path}`

const Explorer = () => {
  const t = useText()
  const [filter, setFilter] = useState('')
  const [chosen, setChosen] = useState<string>()
  const all = useQuery({ queryKey: ['operations'], queryFn: operations, staleTime: Infinity })
  const found = (all.data ?? []).filter((o) => `${idOf(o)} ${o.tag} ${o.summary}`.toLowerCase().includes(filter.toLowerCase()))
  return (
    <Page title={t('explorer.title')} intro={`${t('explorer.intro')} ${t('explorer.careful')}`}>
      <TextInput label={t('common.search')} type="search" value={filter} onChange={(e) => setFilter(e.currentTarget.value)} />
      {all.isPending && <Loading />}
      <Failure error={all.error} />
      <Paper withBorder px="md" py="xs" hidden={!found.length}>
        {[...new Set(found.map((o) => o.tag))].map((tag) => (
          <Box component="details" key={tag} open={Boolean(filter) || undefined}>
            <Box component="summary" py="xs" style={{ cursor: 'pointer' }}>
              <Title order={2} size="h6" display="inline">
                {tag}
              </Title>{' '}
              <Text span size="sm" c="dimmed">
                {count(t, found.filter((o) => o.tag === tag).length)}
              </Text>
            </Box>
            {found
              .filter((o) => o.tag === tag)
              .map((o) => {
                const id = idOf(o)
                return (
                  <NavLink
                    key={id}
                    component="button"
                    type="button"
                    aria-expanded={chosen === id}
                    opened={chosen === id}
                    onClick={() => setChosen(chosen === id ? undefined : id)}
                    leftSection={
                      <Badge w={70} color={colours[o.method]}>
                        {o.method}
                      </Badge>
                    }
                    label={
                      <Text size="sm" ff="monospace">
                        {o.path}
                      </Text>
                    }
                    description={o.summary}
                    childrenOffset={0}
                  >
                    {chosen === id && <Try of={o} />}
                  </NavLink>
                )
              })}
          </Box>
        ))}
      </Paper>
    </Page>
  )
}
export default Explorer

const Try = ({ of }: { of: Operation }) => {
  const t = useText()
  const [values, setValues] = useState<Record<string, string>>({})
  const [body, setBody] = useState(of.body)
  const ask = useAct(async () => {
    const query = new URLSearchParams(of.parameters.filter((p) => p.in === 'query' && values[p.name]).map((p) => [p.name, values[p.name]]))
    const at = of.path.replace(/\{(\w+)\}/g, (_, name: string) => encodeURIComponent(values[name] ?? ''))
    const init: RequestInit = { method: of.method.toUpperCase() }
    if (of.type) Object.assign(init, { body, headers: { 'Content-Type': of.type } })
    const answer = await send(at + (query.size ? `?${query}` : ''), init)
    const text = await answer.text()
    try {
      return `${answer.status}\n${JSON.stringify(JSON.parse(text), null, 2)}`
    } catch {
      return `${answer.status}\n${text}`
    }
  }, [])
  return (
    <Section title={of.summary || of.path} intro={of.description}>
      <form
        onSubmit={(e) => {
          e.preventDefault()
          ask.mutate()
        }}
      >
        <Stack>
          {of.parameters.map((p) => (
            <TextInput
              key={p.name}
              label={p.name}
              description={p.description}
              required={p.required}
              value={values[p.name] ?? ''}
              onChange={(e) => setValues({ ...values, [p.name]: e.currentTarget.value })}
            />
          ))}
          {of.type && (
            <Textarea
              label={t('explorer.body')}
              autosize
              minRows={3}
              spellCheck={false}
              value={body}
              onChange={(e) => setBody(e.currentTarget.value)}
            />
          )}
          <Group>
            <Button type="submit" loading={ask.isPending}>
              {t('explorer.send')}
            </Button>
          </Group>
          <Failure error={ask.error} />
          {ask.error instanceof Problem && <Copyable label={t('explorer.answer')} value={JSON.stringify(ask.error.members, null, 2)} />}
          {ask.data !== undefined && <Copyable label={t('explorer.answer')} value={ask.data} />}
        </Stack>
      </form>
    </Section>
  )
}
