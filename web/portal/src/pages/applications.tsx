import { Textarea, TextInput } from '@mantine/core'
import { useState } from 'react'
import { useLocation } from 'wouter'
import { call } from '../api/client'
import { useGet } from '../api/queries'
import { useAct } from '../parts/act'
import { useCreateApplication } from '../parts/application-new'
import { BinLink } from '../parts/bin'
import { Dialog } from '../parts/dialog'
import { useForm } from '../parts/form'
import { Listing, Rows } from '../parts/listing'
import { NoneYet, WriteButton } from '../parts/offer'
import { Page, Section, To } from '../parts/parts'
import { Routes } from '../parts/routes'
import { Form, Submit } from '../parts/submit'
import { moment, useText } from '../text/text'
import { OneApplication, Owner } from './application'
import { pageOf, lists, type Application } from './application-data'
import { OneKey } from './application-key'

const Applications = () => <Routes of={{ '/applications/:id/:keyId': OneKey, '/applications/:id': OneApplication }} list={All} />
export default Applications

const All = () => {
  const t = useText()
  const [, go] = useLocation()
  const [making, setMaking] = useState(false)
  return (
    <Page
      title={t('apps.title')}
      intro={t('apps.intro')}
      actions={<WriteButton onClick={() => setMaking(true)}>{t('apps.new')}</WriteButton>}
    >
      <Suspended />
      <Listing
        of={['applications']}
        ask={(page, signal) => call('get', '/devportal/v1/applications', { query: page, signal })}
        search={t('common.search_names')}
        rowKey={(a) => a.id}
        sortBy={(a) => a.name}
        empty={<NoneYet text="apps.empty" next="apps.empty_next" />}
        columns={[
          {
            head: t('common.name'),
            cell: (a) => <To page={pageOf(a.id)}>{a.name}</To>,
          },
          { head: t('common.description'), cell: (a) => a.description ?? '' },
          { head: t('apps.owner'), cell: (a) => <Owner of={a} /> },
          { head: t('common.created'), cell: (a) => moment(t, a.created_at) },
        ]}
      />
      <BinLink kind="application" />
      {making && <New onClose={() => setMaking(false)} done={(a) => go(pageOf(a.id))} />}
    </Page>
  )
}

/** Suspended lists any applications that wait for somebody to take them over. */
const Suspended = () => {
  const t = useText()
  const list = useGet(['applications', 'suspended'], '/devportal/v1/applications', { query: { suspended: true, limit: 50 } })
  const ownerless = list.data?.items.filter((a) => a.enabled !== false)
  if (!ownerless?.length) return null
  return (
    <Section title={t('apps.suspended')} intro={t('apps.suspended_help')}>
      <Rows
        rows={ownerless}
        rowKey={(a) => a.id}
        columns={[
          {
            head: t('common.name'),
            cell: (a) => <To page={pageOf(a.id)}>{a.name}</To>,
          },
          { head: t('apps.owner'), cell: (a) => <Owner of={a} /> },
        ]}
      />
    </Section>
  )
}

const New = ({ onClose, done }: { onClose: () => void; done: (a: Application) => void }) => {
  const t = useText()
  const form = useForm({ name: '', description: '' })
  const create = useCreateApplication()
  const save = useAct(() => create(form.values.name, form.values.description), lists, done)
  return (
    <Dialog opened title={t('apps.new')} onClose={onClose}>
      <Form of={form} act={save}>
        <TextInput label={t('common.name')} required data-autofocus {...form.text('name')} />
        <Textarea label={t('common.description')} autosize {...form.text('description')} />
        <Submit label={t('common.create')} />
      </Form>
    </Dialog>
  )
}
