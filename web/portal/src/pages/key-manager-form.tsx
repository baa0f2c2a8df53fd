import { Alert, Button, Group, NativeSelect, SimpleGrid, Stack, Text, TextInput } from '@mantine/core'
import { useState } from 'react'
import { useLocation } from 'wouter'
import { call, Problem } from '../api/client'
import { useAct, type Sure } from '../parts/act'
import { useEdit, useForm } from '../parts/form'
import { builtIn, idOf } from '../parts/mapping'
import { isSame } from '../parts/merge'
import { Section } from '../parts/parts'
import { ask } from '../parts/question'
import { kinds } from '../parts/references'
import { tlsOf } from '../parts/server-tls'
import { Form, Submit } from '../parts/submit'
import { useText } from '../text/text'
import {
  Claims,
  columns,
  Connection,
  ConnectionFields,
  Developers,
  Endpoints,
  General,
  Limits,
  PrivateServer,
  Tokens,
} from './key-manager-fields'
import { bodyOf, valuesOf, type Connector, type Manager } from './key-manager-values'

export type Part = 'settings' | 'connection' | 'tokens' | 'developers'
type Props = { now: Manager; part: Part; connector?: Connector }

/** ManagerForm edits one part of a key manager's settings. */
export const ManagerForm = ({ now, part, connector }: Props) => {
  const form = useEdit(now, valuesOf)
  const save = useAct(
    (query: Sure) =>
      call('patch', '/admin/v1/key-managers/{id}', { path: { id: idOf(form.values.name) }, query, ...form.edit((v) => bodyOf(v, now)) }),
    ['managers'],
  )

  return (
    <Form of={form} act={save}>
      {part === 'settings' && <General form={form} external={now.type !== builtIn} />}
      {part === 'connection' && (
        <>
          <Connection form={form} fields={connector?.connection ?? []} exists />
          <Endpoints form={form} reloadsAs={now.type} />
          <PrivateServer form={form} now={now} />
        </>
      )}
      {part === 'tokens' && (
        <>
          <Tokens form={form} />
          <Claims form={form} connector={connector} />
        </>
      )}
      {part === 'developers' && (
        <>
          <Developers form={form} exists />
          <Limits form={form} connector={connector} />
        </>
      )}
      <Submit />
    </Form>
  )
}

const mainFields = 3 // of a connector's optional ones; it lists the credentials first

/** NewManagerForm adds a key manager. Its discovery document fills in all settings that the user has not made. */
export const NewManagerForm = ({ name, connectors }: { name: string; connectors: Connector[] }) => {
  const t = useText()
  const [, go] = useLocation()
  const form = useForm(valuesOf({ name }))
  const v = form.values
  const [chosen, setChosen] = useState<string>() // until the user chooses a type, the server's address does
  const [found, setFound] = useState<Manager & { recognised?: string }>({})
  const type = chosen ?? found.type ?? 'oidc'
  const [isOpen, setOpen] = useState(false)

  const connectorOf = (type?: string) => connectors.find((c) => c.type === type)
  const connector = connectorOf(type)
  const better = found.recognised !== type && connectorOf(found.recognised)
  const isLoaded = found.type === type && found.well_known_url === v.well_known_url

  const discover = async (wanted: string | undefined) => {
    const next = await call('post', '/admin/v1/key-managers/discover', { body: { url: v.well_known_url, type: wanted, ...tlsOf(v) } })
    const [before, after] = [found, next].map((m) => valuesOf({ ...m, name, display_name: '' }))

    const learned = (Object.keys(after) as (keyof typeof v)[]).filter(
      (key) => isSame(v[key], before[key]) && !isSame(after[key], before[key]),
    )
    const changes: Partial<typeof v> = {
      ...Object.fromEntries(learned.map((key) => [key, after[key]])),
      well_known_url: after.well_known_url,
    }
    if (!wanted && next.type !== type) {
      // keep what she has typed, as far as the other connector has it too
      const isKnown = ([field]: [string, unknown]) => connectorOf(next.type)?.connection.some((f) => f.name === field)
      changes.connection = { ...after.connection, ...Object.fromEntries(Object.entries(v.connection).filter(isKnown)) }
    }
    form.setValues((now) => ({ ...now, ...changes }))
    setFound(next)
    return { next, values: { ...v, ...changes } }
  }
  const load = useAct(discover, [], undefined, 'managers.loaded')
  const create = useAct(
    async () => {
      load.reset()
      const fresh = v.well_known_url && !isLoaded ? await discover(chosen) : undefined
      if (fresh?.next.warnings?.length) throw null // the page shows them, and the next press saves
      const values = fresh?.values ?? v
      const before = async () =>
        values.global &&
        ask({ title: t('managers.make_global'), body: <Text>{t('managers.global_warning')}</Text>, label: t('managers.global_confirm') })
      const kind = fresh?.next.type ?? type
      const body = { ...bodyOf(values, { ...(fresh?.next ?? found), type: kind }), name: v.name, type: kind }
      return call('post', '/admin/v1/key-managers', { body: body as never, before })
    },
    ['managers'],
    () => go(kinds.managers.page(v.name), { state: { isNew: true } }),
  )
  const fail = (error: unknown) => {
    const isInSight = ['', 'url', 'name', ...main.map((f) => `connection.${f.name}`)]
    if (error instanceof Problem && !isInSight.includes(error.field)) setOpen(true)
  }
  const choose = (type: string) => {
    setChosen(type)
    form.setValues((now) => ({ ...now, connection: {}, constraints: [] }))
  }
  const main = connector?.connection.filter((f, i) => f.required || i < mainFields) ?? []
  return (
    <Form of={form} act={create} onError={fail}>
      <Stack>
        {better && (
          <Alert color="blue" role="note">
            <Group justify="space-between">
              {t('managers.recognised', { type: t.connector(better.display_name) ?? better.type })}
              <Button
                size="xs"
                onClick={() => {
                  choose(better.type)
                  load.mutate(better.type)
                }}
              >
                {t('managers.switch')}
              </Button>
            </Group>
          </Alert>
        )}
        <Section>
          <Stack>
            <Group align="flex-start" gap="xs">
              <TextInput
                label={t('managers.url')}
                description={t('managers.url_help')}
                type="url"
                flex="1 1 16rem"
                autoFocus
                data-autofocus
                {...form.text('well_known_url')}
              />
              <Button
                variant="default"
                mt={{ xs: 27 }}
                disabled={!v.well_known_url}
                loading={load.isPending}
                onClick={() => {
                  create.reset()
                  load.mutate(chosen)
                }}
              >
                {t('managers.read')}
              </Button>
            </Group>
            <SimpleGrid cols={columns}>
              <TextInput label={t('common.name')} description={t('managers.name_help')} required {...form.text('name')} />
              <NativeSelect
                label={t('managers.type')}
                value={type}
                onChange={(e) => choose(e.currentTarget.value)}
                data={connectors.map((c) => ({ value: c.type, label: t.connector(c.display_name) ?? c.type }))}
              />
              <ConnectionFields key={type} form={form} fields={main} />
            </SimpleGrid>
          </Stack>
        </Section>
        <details className="fold" open={isOpen} onToggle={(e) => setOpen(e.currentTarget.open)}>
          <summary>{t('common.advanced')}</summary>
          {isOpen && (
            <Stack>
              <General form={form} external isNew />
              <Connection key={type} form={form} fields={connector?.connection.filter((f) => !main.includes(f)) ?? []} />
              <PrivateServer form={form} />
              <Endpoints form={form} />
              <Tokens form={form} />
              <Claims form={form} connector={connector} />
              <Developers form={form} />
              <Limits form={form} connector={connector} />
            </Stack>
          )}
        </details>
        <Submit error={load.error} />
      </Stack>
    </Form>
  )
}
