import { Stack } from '@mantine/core'
import { useState } from 'react'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { useText } from '../text/text'
import { useAct } from './act'
import { Danger, Dialog } from './dialog'
import { useForm } from './form'
import { Rows } from './listing'
import { useNewest } from './meanwhile'
import { WriteButton } from './offer'
import { Empty, Section } from './parts'
import { Picker } from './picker'
import { Receipt } from './receipt'
import { Ref } from './record'
import { Form, Submit } from './submit'

type Hop = components['schemas']['Hop']
type Client = { client_id: string; generation: number; hops?: Hop[] }

const lists = ['clients'] as const

const saveHops = (c: Client, hops: Hop[]) =>
  call('patch', '/admin/v1/clients/{id}', { path: { id: c.client_id }, match: `"${c.generation}"`, body: { hops } })

/** ClientHops lists the exchanges by which a client may widen its callers' tokens, and lets an administrator change them. */
export const ClientHops = ({ client: c }: { client: Client }) => {
  const t = useText()
  const [isAdding, setAdding] = useState(false)
  const [receipt, setReceipt] = useState<components['schemas']['Revocation']>()
  const hops = c.hops ?? []
  const remove = async (gone: Hop) => {
    await saveHops(c, hops.toSpliced(hops.indexOf(gone), 1))
    setReceipt(await call('get', '/admin/v1/receipt', {}))
  }
  return (
    <Section
      title={t('hops.title')}
      intro={t('hops.intro')}
      actions={
        <WriteButton size="xs" variant="light" onClick={() => setAdding(true)}>
          {t('hops.new')}
        </WriteButton>
      }
    >
      <Stack>
        {hops.length === 0 ? (
          <Empty>{t('hops.empty')}</Empty>
        ) : (
          <Rows
            rows={hops}
            rowKey={(h) => JSON.stringify(h)}
            columns={[
              { head: t('hops.from'), cell: (h) => h.from },
              { head: t('hops.from_api'), cell: (h) => <Ref of="apis" value={h.from_api!} /> },
              { head: t('hops.to'), cell: (h) => h.to },
              { head: t('hops.to_api'), cell: (h) => <Ref of="apis" value={h.to_api!} /> },
              {
                cell: (h) => (
                  <Danger
                    subtle
                    label={t('hops.remove')}
                    title={`${h.from} → ${h.to}`}
                    text={t('hops.remove_help')}
                    act={() => remove(h)}
                    changes={lists}
                  />
                ),
              },
            ]}
          />
        )}
        {receipt && <Receipt of={receipt} waiting={false} />}
      </Stack>
      <Dialog title={t('hops.new')} opened={isAdding} onClose={() => setAdding(false)}>
        <NewHop client={c} done={() => setAdding(false)} />
      </Dialog>
    </Section>
  )
}

const NewHop = ({ client, done }: { client: Client; done: () => void }) => {
  const t = useText()
  const form = useForm({ from: '', to: '', from_api: '', to_api: '' })
  const v = form.values
  const hop = { from: v.from.trim(), to: v.to.trim(), from_api: v.from_api.trim() || undefined, to_api: v.to_api.trim() || undefined }
  const newest = useNewest(client)
  const create = useAct(() => saveHops(newest, [...(newest.hops ?? []), hop]), lists, done)
  return (
    <Form of={form} act={create}>
      <Picker of="scopes" label={t('hops.from')} description={t('hops.from_help')} required data-autofocus {...form.pick('from')} />
      <Picker of="scopes" label={t('hops.to')} description={t('hops.to_help')} required {...form.pick('to')} />
      <Picker of="apis" label={t('hops.from_api')} description={t('hops.api_help')} {...form.pick('from_api')} />
      <Picker of="apis" label={t('hops.to_api')} description={t('hops.api_help')} {...form.pick('to_api')} />
      <Submit label={t('common.create')} />
    </Form>
  )
}
