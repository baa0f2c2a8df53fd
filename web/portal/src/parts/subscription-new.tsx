import { NativeSelect, TextInput } from '@mantine/core'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { useText } from '../text/text'
import { useAct } from './act'
import { Dialog } from './dialog'
import { useForm } from './form'
import { builtIn } from './mapping'
import { Picker } from './picker'
import { finder } from './references'
import { withReceipt, type Report } from './review'
import { useOwns } from './session'
import { Form, Submit } from './submit'
import { subscriptionLists } from './subscriptions'

/** applicationOf names an application by its ID, or by the name that was typed. An API developer may not list them, so no picker helps her. */
const applicationOf = (text: string) => (/^a[a-z2-7]{16}$/.test(text) ? { application: text } : { application_name: text })

export const NewSubscription = ({ api, report, onClose }: { api?: string; report: Report; onClose: () => void }) => {
  const t = useText()
  const owns = useOwns()
  const form = useForm({
    api: api ?? '',
    kind: 'application',
    application: '',
    client_id: '',
    key_manager: '',
    gives: 'PRODUCTION' as 'PRODUCTION' | 'SANDBOX' | 'blocked',
  })
  const v = form.values
  const findOwn = finder(
    (r) => call('get', '/admin/v1/apis', r),
    (a) => (owns(a) ? { value: a.name, name: a.name } : []),
  )
  const isOurs = [builtIn, ''].includes(v.key_manager)
  const create = useAct(
    async () => {
      const who =
        v.kind === 'application'
          ? applicationOf(v.application.trim())
          : { client_id: v.client_id.trim(), key_manager: isOurs ? undefined : v.key_manager }
      const body = { api: v.api, ...who, ...(v.gives === 'blocked' ? { state: v.gives } : { key_type: v.gives }) }
      const made = await call('post', '/admin/v1/subscriptions', {
        body,
        ...(v.gives === 'blocked' && { query: withReceipt }),
      })
      report(v.gives === 'blocked' ? (made as components['schemas']['Revocation']) : undefined)
    },
    subscriptionLists,
    onClose,
  )
  const gives = [
    { value: 'PRODUCTION', label: t('subs.keys.PRODUCTION') },
    { value: 'SANDBOX', label: t('subs.keys.SANDBOX') },
    { value: 'blocked', label: t('subs.gives_nothing') },
  ]
  return (
    <Dialog opened title={t('subs.new')} onClose={onClose}>
      <Form of={form} act={create}>
        {!api && <Picker of="apis" find={findOwn} label={t('api_keys.api')} required data-autofocus {...form.pick('api')} />}
        <NativeSelect
          label={t('subs.subscriber')}
          data={[
            { value: 'application', label: t('subs.application') },
            { value: 'client', label: t('subs.lone_client') },
          ]}
          {...form.text('kind')}
        />
        {v.kind === 'application' ? (
          <Picker
            key="application"
            of="applications"
            label={t('subs.application')}
            description={t('subs.application_help')}
            required
            data-autofocus
            {...form.pick('application')}
          />
        ) : (
          <>
            <Picker of="managers" label={t('explain.key_manager')} placeholder={t('managers.built_in')} {...form.pick('key_manager')} />
            {isOurs ? (
              <Picker of="clients" label={t('clients.id')} required {...form.pick('client_id')} />
            ) : (
              <TextInput label={t('clients.id')} required spellCheck={false} {...form.text('client_id')} />
            )}
          </>
        )}
        <NativeSelect label={t('subs.keys')} data={gives} {...form.text('gives')} />
        <Submit label={t('common.create')} />
      </Form>
    </Dialog>
  )
}
