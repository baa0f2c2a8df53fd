import { Group, Stack } from '@mantine/core'
import { useState } from 'react'
import { call } from '../api/client'
import { useAct } from '../parts/act'
import { Danger, Dialog } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { useForm } from '../parts/form'
import { Rows } from '../parts/listing'
import { WriteButton } from '../parts/offer'
import { Section } from '../parts/parts'
import { Picker } from '../parts/picker'
import { useRights } from '../parts/session'
import { Form, Submit } from '../parts/submit'
import { useText } from '../text/text'
import { lists, readApplication, type Application } from './application-data'

/** share loads the current list of tenants that an application is shared with, and applies change to it. */
const share = async (id: string, change: (tenants: string[]) => string[]) => {
  const now = await readApplication(id)
  return call('patch', '/devportal/v1/applications/{id}', {
    path: { id },
    match: `"${now.generation}"`,
    body: { tenants: change(now.tenants ?? []) },
  })
}

/** offer shares the application with a new tenant, or again with a tenant that ended the share. */
const offer = (a: Application, tenant: string) => share(a.id, (tenants) => [...new Set([...tenants, tenant])])

export const Sharing = ({ a }: { a: Application }) => {
  const t = useText()
  const { admin } = useRights()
  const [offering, setOffering] = useState(false)
  const again = useAct((tenant: string) => offer(a, tenant), lists)
  const shares = a.shares ?? []
  const end = (label: string, title: string, left: (tenants: string[]) => string[], subtle?: boolean) => (
    <Danger subtle={subtle} label={label} title={title} text={t('apps.end_share_help')} act={() => share(a.id, left)} changes={lists} />
  )
  return (
    <Section
      title={t('apps.sharing')}
      intro={t('apps.sharing_help')}
      actions={
        admin && (
          <WriteButton size="xs" variant="light" onClick={() => setOffering(true)}>
            {t('apps.share')}
          </WriteButton>
        )
      }
    >
      <Failure error={again.error} />
      {shares.length > 0 && (
        <Stack>
          <Rows
            rows={shares}
            rowKey={(s) => s.tenant}
            columns={[
              { head: t('apps.tenant'), cell: (s) => s.tenant },
              { head: t('common.status'), cell: (s) => t(`apps.share.${s.state}`) },
              {
                cell: (s) =>
                  s.state !== 'ended'
                    ? end(t('apps.end_share'), s.tenant, (tenants) => tenants.filter((x) => x !== s.tenant), true)
                    : admin && (
                        <WriteButton size="compact-sm" variant="subtle" {...again.button(s.tenant)}>
                          {t('apps.share_again')}
                        </WriteButton>
                      ),
              },
            ]}
          />
          {(a.tenants?.length ?? 0) > 1 && <Group justify="flex-end">{end(t('apps.end_shares'), a.name, () => [])}</Group>}
        </Stack>
      )}
      {offering && <Offer a={a} onClose={() => setOffering(false)} />}
    </Section>
  )
}

const Offer = ({ a, onClose }: { a: Application; onClose: () => void }) => {
  const t = useText()
  const form = useForm({ tenants: '' })
  const save = useAct(() => offer(a, form.values.tenants.trim()), lists, onClose)
  return (
    <Dialog opened title={t('apps.share')} onClose={onClose}>
      <Form of={form} act={save}>
        <Picker
          of="tenants"
          label={t('apps.tenant')}
          description={t('apps.tenant_help')}
          required
          data-autofocus
          {...form.pick('tenants')}
        />
        <Submit label={t('apps.share')} />
      </Form>
    </Dialog>
  )
}
