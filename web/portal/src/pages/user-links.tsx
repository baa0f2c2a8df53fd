import { SimpleGrid, Stack, TextInput } from '@mantine/core'
import { call } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Danger } from '../parts/dialog'
import { useForm } from '../parts/form'
import { Rows } from '../parts/listing'
import { Section } from '../parts/parts'
import { Picker } from '../parts/picker'
import { Form, Submit } from '../parts/submit'
import { moment, useText } from '../text/text'

type User = components['schemas']['User']
type Link = components['schemas']['Credential']

const linking = (id: string, body: { provider: string; subject: string }) =>
  call('post', '/admin/v1/users/{id}/links', { path: { id }, body })

const LinkRows = ({ user, links }: { user: User; links: Link[] }) => {
  const t = useText()
  const confirm = (link: Link) => (
    <Danger
      subtle
      plain
      label={t('users.confirm_link')}
      title={t('users.factor.external')}
      text={t('users.confirm_link_help', { name: link.name ?? '' })}
      act={() => linking(user.id, { provider: link.name ?? '', subject: link.subject ?? '' })}
      changes={['users']}
    />
  )
  const remove = (link: Link) => (
    <Danger
      subtle
      label={t('common.delete')}
      title={t('users.factor.external')}
      text={t(user.identity_provider ? 'users.unlink_joins_again' : 'users.unlink_help', { name: link.name ?? '' })}
      act={() => call('delete', '/admin/v1/users/{id}/credentials/{credential}', { path: { id: user.id, credential: link.id } })}
      changes={['users']}
    />
  )
  return (
    <Rows
      rows={links}
      rowKey={(link) => link.id}
      columns={[
        { head: t('users.provider'), cell: (link) => link.name },
        { head: t('users.provider_subject'), cell: (link) => link.subject },
        { head: t('common.created'), cell: (link) => moment(t, link.created_at) },
        { cell: (link) => !link.confirmed && !user.identity_provider && confirm(link) },
        { cell: remove },
      ]}
    />
  )
}

/** Links lists the accounts at identity providers with which a user signs in, and gives her another. */
export const Links = ({ id, links }: { id: string; links: Link[] }) => {
  const t = useText()
  const user = useGet(['users', id], '/admin/v1/users/{id}', { path: { id } }).data
  const hasProviders = Boolean(useGet(['providers', 'any'], '/admin/v1/identity-providers', { query: { limit: 1 } }).data?.items.length)
  const form = useForm({ provider: '', subject: '' })
  const save = useAct(() => linking(id, { provider: form.values.provider, subject: form.values.subject.trim() }), ['users'])
  if (!user || (links.length === 0 && !hasProviders)) return null
  return (
    <Section title={t('users.linked')} intro={t('users.link_help')}>
      <Stack>
        {links.length > 0 && <LinkRows user={user} links={links} />}
        <Form of={form} act={save}>
          <SimpleGrid cols={{ base: 1, sm: 2 }}>
            <Picker of="providers" label={t('users.provider')} required {...form.pick('provider')} />
            <TextInput label={t('users.provider_subject')} required {...form.text('subject')} />
          </SimpleGrid>
          <Submit label={t('users.link')} />
        </Form>
      </Stack>
    </Section>
  )
}
