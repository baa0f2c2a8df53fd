import { Alert, Badge, Button, Code, CopyButton, Group, Paper, Stack, TextInput, Title } from '@mantine/core'
import { useEffect, useMemo, useRef, useState } from 'react'
import { useLocation } from 'wouter'
import { base } from '../api/client'
import { alternativesOf, entryPage } from '../parts/catalogue'
import { Boundary } from '../parts/failure'
import { headline, titleOf } from '../parts/markdown'
import { nameOf, operationsIn, type Operation } from '../parts/openapi'
import { Hint } from '../parts/parts'
import { listOf, partOf, stringOf, type Part } from '../parts/schema'
import { useText, type Text } from '../text/text'
import { Described } from './catalogue-operation'
import { Fold, Prose, Shown } from './catalogue-schema'

/** needsOf says who may call an operation. */
const needsOf = (t: Text, o: Operation) => {
  const scopes = new Intl.ListFormat(t.language, { type: 'disjunction' }).format(
    alternativesOf(o).map((scope) => t('catalogue.quoted', { text: scope })),
  )
  const needs = o.public ? t('apis.public') : scopes ? t('catalogue.needs_scope', { scopes }) : t('catalogue.needs_no_scope')
  return [needs, o.users_only && t('apis.users_only'), o.method === '*' && t('catalogue.any_method')].filter(Boolean).join(' · ')
}

/** entriesOf returns the operations and webhooks. A webhook has no rule, since nobody calls it here. */
const entriesOf = (t: Text, document: Part, operations: Operation[]) => {
  const entry = (method: string, target: string, operation: Part, rule?: Operation) => {
    const tag = rule ? stringOf(listOf(operation.tags)[0]) : t('reference.webhooks')
    const title = titleOf(stringOf(operation.summary)) || headline(stringOf(operation.description)) || target
    return { id: `${rule ? '' : 'webhook '}${method} ${target}`, method, target, title, tag, operation, rule }
  }
  const listed = operations.filter((o) => o.described || o.target !== '/*')
  return [
    ...listed.map((o) => entry(o.method, o.target, o.described?.operation ?? { summary: o.summary }, o)),
    ...operationsIn(document, document.webhooks).map((o) => entry(o.method, o.target, o.operation)),
  ]
}

/** operationPage returns the path of an API's page with one operation open. */
export const operationPage = (api: string, operation: string) => `${entryPage(api)}&${new URLSearchParams({ operation })}`

type Props = {
  api: string
  document: Part
  operations: Operation[]
  /** the operation in the page's address, by its method and path or by its operationId */
  chosen: string | null
  onTry?: (operation: string) => void
}

/** Reference lists an API's operations, and shows one of them. React builds every element, so no text of the document becomes HTML. */
export const Reference = ({ api, document, operations, chosen, onTry }: Props) => {
  const t = useText()
  const [, go] = useLocation()
  const [typed, setTyped] = useState('')
  const article = useRef<HTMLDivElement>(null)
  const entries = useMemo(() => entriesOf(t, document, operations), [t, document, operations])
  const named = entries.find((one) => one.id === chosen) ?? entries.find((one) => one.operation.operationId === chosen)
  const current = named ?? entries.at(0)
  const isUnknown = chosen && !named && !operations.some((o) => nameOf(o) === chosen)

  // A link to an operation shows it, also far down a long list, or below the list on a phone.
  const list = useRef<HTMLElement>(null)
  const [isLinked] = useState(Boolean(chosen))
  useEffect(() => {
    if (!isLinked) return
    list.current?.querySelector('[aria-current=true]')?.scrollIntoView({ block: 'nearest' })
    article.current?.querySelector('h2')?.scrollIntoView({ block: 'center' })
  }, [isLinked])
  if (!current) return null

  const { rule } = current
  const search = t('reference.search')
  const found = entries.filter((one) => `${one.id} ${one.title} ${one.tag}`.toLowerCase().includes(typed.trim().toLowerCase()))
  const about = partOf(listOf(document.tags).find((tag) => partOf(tag).name === current.tag)).description
  const show = (id: string) => {
    go(operationPage(api, id), { replace: id === current.id })
    article.current!.focus({ preventScroll: true })
    article.current!.scrollIntoView({ block: 'start' })
  }
  return (
    <Paper withBorder component="section" className="reference" fz="sm" aria-label={t('catalogue.reference')}>
      <nav aria-label={t('apis.operations')} ref={list}>
        <TextInput type="search" size="xs" aria-label={search} placeholder={search} onChange={(e) => setTyped(e.currentTarget.value)} />
        {[...Map.groupBy(found, (one) => one.tag)].map(([tag, group]) => (
          <div key={tag}>
            {tag && (
              <Title order={2} size="h6" mt="md" px="xs">
                {tag}
              </Title>
            )}
            {group.map((one) => (
              <button key={one.id} type="button" aria-current={one === current} title={one.target} onClick={() => show(one.id)}>
                <small>{one.method}</small> <span>{one.title}</span>
              </button>
            ))}
          </div>
        ))}
      </nav>
      <Stack component="article" gap="xs" p="lg" ref={article} tabIndex={-1} aria-label={current.title}>
        {isUnknown && (
          <Alert color="yellow" role="status" p="sm" style={{ overflowWrap: 'anywhere' }}>
            {t('reference.unknown', { operation: chosen })}
          </Alert>
        )}
        <Group justify="space-between" gap="xs">
          <Title order={2} size="h4">
            {current.operation.summary ? current.title : current.target}{' '}
            {Boolean(rule?.deprecated || current.operation.deprecated) && <Badge color="yellow">{t('reference.deprecated')}</Badge>}
          </Title>
          {rule && onTry && (
            <Button size="xs" onClick={() => onTry(nameOf(rule))}>
              {t('catalogue.try')}
            </Button>
          )}
        </Group>
        <Group gap="xs">
          <Code>{`${current.method} ${current.target}`}</Code>
          <CopyButton value={`${location.origin}${base}/portal${operationPage(api, current.id)}`}>
            {({ copied, copy }) => (
              <Button size="compact-xs" variant="subtle" onClick={copy}>
                {t(copied ? 'common.copied' : 'reference.copy_link')}
              </Button>
            )}
          </CopyButton>
        </Group>
        {rule && <Hint>{needsOf(t, rule)}</Hint>}
        <Shown value={document} key={current.id}>
          <Boundary>
            <Described operation={current.operation} />
            {stringOf(about) && (
              <Fold title={t('reference.about', { tag: current.tag })}>
                <Prose of={about} />
              </Fold>
            )}
          </Boundary>
        </Shown>
      </Stack>
    </Paper>
  )
}
