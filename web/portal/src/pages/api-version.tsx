import { Text, TextInput } from '@mantine/core'
import { useState } from 'react'
import { useLocation } from 'wouter'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { titleIn } from '../parts/catalogue'
import { Dialog } from '../parts/dialog'
import { useForm } from '../parts/form'
import { mayDiscard } from '../parts/guards'
import { idOf } from '../parts/mapping'
import { WriteButton } from '../parts/offer'
import { Form, Submit } from '../parts/submit'
import { useText } from '../text/text'
import { AddressFields } from './api-backend'

type API = components['schemas']['API']

/** NewVersion is the button that publishes a new version of an API. */
export const NewVersion = ({ of }: { of: API }) => {
  const t = useText()
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      <WriteButton variant="light" onClick={() => mayDiscard(t) && setOpen(true)}>
        {t('apis.new_version')}
      </WriteButton>
      {isOpen && <NewVersionDialog of={of} onClose={() => setOpen(false)} />}
    </>
  )
}

/** suggest returns a name and a context for a version of the API. */
const suggest = (of: API, version: string) => {
  const suffix = `-${of.version}`
  const stem = of.version && of.name.endsWith(suffix) ? of.name.slice(0, -suffix.length) : of.name

  let context = of.context ?? ''
  const segments = context.split('/')
  if (of.version && segments.includes(of.version)) {
    context = segments.map((segment) => (segment === of.version ? version : segment)).join('/')
  } else if (context && !context.includes('{version}')) {
    context = `/${version}${context}`
  }
  return { name: `${stem}-${version}`, context }
}

const NewVersionDialog = ({ of, onClose }: { of: API; onClose: () => void }) => {
  const t = useText()
  const [, go] = useLocation()
  const isMCP = of.kind === 'mcp'
  const form = useForm({
    version: '',
    name: '',
    context: '',
    audience: '',
    backend: of.backend ?? '',
    sandbox_backend: of.sandbox_backend ?? '',
  })
  const { audience, context, ...values } = form.values

  const setVersion = (version: string) => {
    const before = suggest(of, values.version)
    const after = suggest(of, version)
    if (!values.name || values.name === before.name) form.set('name', after.name)
    if (!context || context === before.context) form.set('context', after.context)
    form.set('version', version)
  }

  const body = isMCP ? { ...values, audience } : { ...values, context }
  const save = useAct(
    () => call('post', '/admin/v1/apis/{id}/versions', { path: { id: idOf(of.name) }, body }),
    ['apis', 'subscriptions'],
    () => {
      onClose()
      go(`/apis/${idOf(values.name)}`)
    },
  )
  return (
    <Dialog opened title={t('apis.new_version')} onClose={onClose}>
      <Form of={form} act={save}>
        <Text size="sm">{t('apis.new_version_help', { name: titleIn(of) })}</Text>
        <TextInput
          label={t('cluster.version')}
          placeholder="v2"
          required
          data-autofocus
          {...form.text('version')}
          onChange={(e) => setVersion(e.currentTarget.value)}
        />
        <TextInput label={t('common.name')} required {...form.text('name')} />
        {isMCP ? (
          <TextInput
            label={t('apis.address')}
            required
            {...form.text('audience')}
            error={form.errorOf('audience') ?? form.errorOf('context')}
          />
        ) : (
          <TextInput label={t('apis.context')} description={t('apis.new_context_help')} {...form.text('context')} />
        )}
        <AddressFields backend={form.text('backend')} sandbox={form.text('sandbox_backend')} />
        <Submit label={t('apis.new_version')} />
      </Form>
    </Dialog>
  )
}
