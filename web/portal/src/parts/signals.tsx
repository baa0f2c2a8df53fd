import { Alert, Checkbox, Group, NativeSelect, PasswordInput, SimpleGrid, TagsInput, Text, TextInput } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { moment, useText } from '../text/text'
import { useAct } from './act'
import { DurationInput } from './duration'
import { Failure } from './failure'
import { useEdit } from './form'
import { numberOf } from './parse'
import { Copyable, Section, State } from './parts'
import { Form, Submit } from './submit'

type Props = {
  /** the name of the record, as in a path */
  id: string
  of: 'providers' | 'managers'
  now: Pick<components['schemas']['IdentityProvider'], 'signals' | 'recheck_after' | 'recheck_disables' | 'max_unconfirmed'>
}

/** Signals sets and shows how an identity provider or a key manager ends access here. */
export const Signals = ({ id, of, now }: Props) => {
  const t = useText()
  const path = { id }
  const isProvider = of === 'providers'
  const s = now.signals ?? {}
  const status = useQuery({
    queryKey: [of, id, 'signals'],
    refetchInterval: s.delivery ? 3000 : false,
    queryFn: ({ signal }) =>
      isProvider
        ? call('get', '/admin/v1/identity-providers/{id}/signals', { path, signal })
        : call('get', '/admin/v1/key-managers/{id}/signals', { path, signal }),
  })
  const form = useEdit(now, ({ signals: s = {}, ...now }) => ({
    delivery: s.delivery ?? '',
    client_id: s.client_id ?? '',
    client_secret: '',
    scope: s.scope ?? '',
    bearer_token: '',
    issuer: s.issuer ?? '',
    audience: s.audience ?? '',
    poll_url: s.poll_url ?? '',
    logout_audiences: s.logout_audiences ?? [],
    recheck_after: String(now.recheck_after ?? ''),
    max_unconfirmed: String(now.max_unconfirmed ?? ''),
    recheck_disables: now.recheck_disables ?? false,
  }))
  const v = form.values
  const pollsByHand = (of: Pick<typeof v, 'delivery' | 'audience'>) => of.delivery === 'poll' && of.audience !== ''
  const bodyOf = ({ recheck_after, recheck_disables, max_unconfirmed, ...stream }: typeof v) => ({
    signals: {
      ...stream,
      ...(stream.client_id ? { bearer_token: '' } : { client_secret: '' }),
      poll_url: pollsByHand(stream) ? stream.poll_url : '',
    },
    recheck_after: recheck_after ? numberOf(recheck_after) : null,
    max_unconfirmed: max_unconfirmed ? numberOf(max_unconfirmed) : null,
    recheck_disables,
  })
  const save = useAct(async () => {
    if (isProvider) await call('patch', '/admin/v1/identity-providers/{id}', { path, ...form.edit(bodyOf) })
    else await call('patch', '/admin/v1/key-managers/{id}', { path, ...form.edit(bodyOf) })
  }, [of])
  const secret = (name: 'client_secret' | 'bearer_token') => (
    <PasswordInput
      label={t(`signals.${name}`)}
      autoComplete="off"
      placeholder={s[name] ? t('managers.secret_kept') : ''}
      {...form.text(name)}
    />
  )
  return (
    <Section title={t('signals.title')} intro={t('signals.intro')}>
      <Form of={form} act={save}>
        <Failure error={status.error} />
        {status.data && <Copyable label={t('signals.logout_url')} value={status.data.logout_url} />}
        {isProvider ? (
          <DurationInput
            label={t('signals.recheck')}
            description={t('signals.recheck_help')}
            preset={15 * 60}
            {...form.pick('recheck_after')}
          />
        ) : (
          <TagsInput label={t('signals.logout_audiences')} description={t('signals.logout_help')} {...form.pick('logout_audiences')} />
        )}
        {isProvider && (
          <DurationInput
            label={t('signals.unconfirmed')}
            description={t('signals.unconfirmed_help')}
            preset={24 * 3600}
            {...form.pick('max_unconfirmed')}
          />
        )}
        {isProvider && v.recheck_after !== '0' && (
          <Checkbox label={t('signals.disables')} description={t('signals.disables_help')} {...form.flag('recheck_disables')} />
        )}
        <NativeSelect
          label={t('signals.delivery')}
          {...form.text('delivery')}
          data={[
            { value: '', label: t('signals.off') },
            { value: 'poll', label: t('signals.poll') },
            { value: 'push', label: t('signals.push') },
          ]}
        />
        {v.delivery && (
          <SimpleGrid cols={{ base: 1, sm: 2 }}>
            <TextInput label={t('signals.client_id')} {...form.text('client_id')} />
            {secret(v.client_id ? 'client_secret' : 'bearer_token')}
            {v.client_id && <TextInput label={t('signals.scope')} placeholder="ssf.read ssf.manage" {...form.text('scope')} />}
            <TextInput label={t('signals.issuer')} type="url" {...form.text('issuer')} />
            <TextInput label={t('signals.audience')} {...form.text('audience')} />
            {pollsByHand(v) && <TextInput label={t('signals.poll_url')} required {...form.text('poll_url')} />}
          </SimpleGrid>
        )}
        {v.delivery === 'push' && status.data && <Copyable label={t('signals.push_url')} value={status.data.push_url} />}
        {s.delivery && status.data && <Stream status={status.data} />}
        <Submit label={t('signals.save')} />
      </Form>
    </Section>
  )
}

const Stream = ({ status }: { status: components['schemas']['SignalStatus'] }) => {
  const t = useText()
  const state = (['off', 'starting', 'failing'] as const).find((name) => name === status.state) ?? 'paused'
  return (
    <>
      <Group>
        <State on={status.state === 'enabled'} no={t(`signals.${state}`)} />
        <Text size="sm">{t('signals.times', { verified: moment(t, status.verified_at), event: moment(t, status.last_event_at) })}</Text>
      </Group>
      {status.error && <Alert color="red">{status.error}</Alert>}
      {status.last_refusal && (
        <Alert color="yellow" title={t('signals.last_refusal')}>
          {status.last_refusal}
        </Alert>
      )}
    </>
  )
}
