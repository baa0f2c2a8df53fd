import { Group, NativeSelect, PasswordInput, Stack, Text, TextInput } from '@mantine/core'
import { useState } from 'react'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { duration, moment, useText } from '../text/text'
import { useAct } from './act'
import { Danger, Dialog, Once } from './dialog'
import { useEdit, useForm } from './form'
import { EndLeakedSecret } from './leaked-secret'
import { WriteButton } from './offer'
import { Section } from './parts'
import { Receipt } from './receipt'
import { Form, Submit } from './submit'
import { localTime, secondsOf } from './time'

type Client = {
  client_id: string
  client_name?: string
  generation: number
  shared_by?: string
  client_secret_expires_at?: number
  previous_secret_valid?: boolean
  previous_secret_expires_at?: number
}

const lists = ['clients'] as const

/** ClientSecret shows which secrets of a client work and for how long, and lets an administrator change that. */
export const ClientSecret = ({ client: c }: { client: Client }) => {
  const t = useText()
  const [dialog, setDialog] = useState<'rotate' | 'expiry'>()
  const [generated, setGenerated] = useState<string>()
  const endPrevious = () =>
    call('patch', '/admin/v1/clients/{id}', { path: { id: c.client_id }, match: `"${c.generation}"`, body: { previous_secret_keep: 0 } })
  const [receipt, setReceipt] = useState<components['schemas']['Revocation']>()
  const endLeaked = async () =>
    setReceipt(await call('post', '/admin/v1/clients/{id}/end-leaked-secret', { path: { id: c.client_id }, query: { wait: 'gateways' } }))
  const close = () => setDialog(undefined)
  return (
    <Section title={t('secret.title')}>
      <Stack>
        <Text size="sm">
          {c.client_secret_expires_at ? t('secret.until', { when: moment(t, c.client_secret_expires_at) }) : t('secret.endless')}
        </Text>
        {c.previous_secret_valid && (
          <Text size="sm">
            {c.previous_secret_expires_at
              ? t('secret.previous_until', { when: moment(t, c.previous_secret_expires_at) })
              : t('secret.previous_endless')}
          </Text>
        )}
        {!c.shared_by && (
          <Group>
            <WriteButton variant="light" onClick={() => setDialog('rotate')}>
              {t('clients.rotate')}
            </WriteButton>
            <WriteButton variant="default" onClick={() => setDialog('expiry')}>
              {t('secret.set_expiry')}
            </WriteButton>
            {c.previous_secret_valid && (
              <Danger
                label={t('secret.end_previous')}
                title={c.client_name || c.client_id}
                text={t('secret.end_previous_help')}
                act={endPrevious}
                changes={lists}
              />
            )}
            <EndLeakedSecret title={c.client_name || c.client_id} act={endLeaked} changes={lists} />
          </Group>
        )}
        {receipt && <Receipt of={receipt} waiting={false} />}
      </Stack>
      <Dialog title={t('clients.rotate')} opened={dialog === 'rotate'} onClose={close}>
        <Rotate
          client={c}
          done={(secret) => {
            close()
            setReceipt(undefined)
            setGenerated(secret)
          }}
        />
      </Dialog>
      <Dialog title={t('secret.set_expiry')} opened={dialog === 'expiry'} onClose={close}>
        <Expiry client={c} done={close} />
      </Dialog>
      {generated && (
        <Once
          title={t('clients.secret')}
          values={[{ label: t('clients.secret'), value: generated }]}
          onClose={() => setGenerated(undefined)}
        />
      )}
    </Section>
  )
}

const Rotate = ({ client, done }: { client: Client; done: (generated?: string) => void }) => {
  const t = useText()
  const form = useForm({ client_secret: '', client_secret_expires_at: '', keep: '604800' })
  const v = form.values
  const body = {
    client_secret: v.client_secret.trim() || undefined,
    client_secret_expires_at: secondsOf(v.client_secret_expires_at) || undefined,
    keep: Number(v.keep),
  }
  const path = { id: client.client_id }
  const rotate = useAct(
    () => call('post', '/admin/v1/clients/{id}/secret', { path, body }),
    lists,
    (c) => done(c.client_secret),
  )
  const overlaps = [
    ...[2_592_000, 604_800, 86_400, 3600].map((seconds) => ({ value: String(seconds), label: duration(t, seconds) })),
    { value: '0', label: t('secret.keep_none') },
  ]
  return (
    <Form of={form} act={rotate}>
      <PasswordInput
        label={t('secret.chosen')}
        description={t('secret.chosen_help')}
        autoComplete="new-password"
        data-autofocus
        {...form.text('client_secret')}
      />
      <TextInput
        label={t('secret.expiry')}
        description={t('secret.expiry_help')}
        type="datetime-local"
        {...form.text('client_secret_expires_at')}
      />
      <NativeSelect label={t('secret.keep')} data={overlaps} {...form.text('keep')} />
      <Submit />
    </Form>
  )
}

const Expiry = ({ client, done }: { client: Client; done: () => void }) => {
  const t = useText()
  const form = useEdit(client, (client) => ({
    client_secret_expires_at: client.client_secret_expires_at ? localTime(client.client_secret_expires_at) : '',
  }))
  const body = { client_secret_expires_at: secondsOf(form.values.client_secret_expires_at) }
  const save = useAct(() => call('patch', '/admin/v1/clients/{id}', { path: { id: client.client_id }, body, seen: form.seen }), lists, done)
  return (
    <Form of={form} act={save}>
      <TextInput
        label={t('secret.expiry')}
        description={t('secret.expiry_help')}
        type="datetime-local"
        data-autofocus
        {...form.text('client_secret_expires_at')}
      />
      <Submit />
    </Form>
  )
}
