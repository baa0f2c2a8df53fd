import { Alert, Badge, NativeSelect, SimpleGrid, Stack, Switch, Textarea, TextInput } from '@mantine/core'
import { useContext, type ReactNode } from 'react'
import type { components } from '../api/schema'
import type { useForm } from '../parts/form'
import { MissingNames } from '../parts/missing'
import { ReadOnly } from '../parts/offer'
import { Section, type Back } from '../parts/parts'
import { ListPicker, Picker } from '../parts/picker'
import { PlanFields } from '../parts/plans'
import { SessionContext, useOwns, useRights } from '../parts/session'
import { useText } from '../text/text'

// These are the parts that the forms for APIs and MCP servers share: who may call an API, and who may change it.

type Schemas = components['schemas']
type API = Schemas['API']

export const apiList: Back = { to: '/apis', label: 'apis.title' }

const policies = ['approval', 'self_service', 'open'] as const
const visibilities = ['all', 'roles', 'subscribers'] as const

/** accessOf returns the values of AccessFields for an API. */
export const accessOf = (api: Partial<API> = {}) => ({
  subscription: api.subscription ?? 'approval',
  subscription_role: api.subscription_role ?? '',
  open_to: api.open_to ?? [],
  any_audience: api.any_audience ?? false,
  sandbox: api.sandbox ?? false,
  owner: api.owner ?? '',
  visibility: api.visibility ?? 'all',
  visible_roles: api.visible_roles ?? [],
  partners: api.partners ?? false,
  public_docs: api.public_docs ?? false,
  plans: api.plans ?? [],
  default_plan: api.default_plan ?? '',
})
type Access = ReturnType<typeof accessOf>

/** isForAllPartners reports whether every partner finds the API. Only then can it be public. */
const isForAllPartners = (v: Pick<Access, 'subscription' | 'visibility' | 'partners'>) =>
  v.partners && (v.subscription === 'open' || v.visibility === 'all')

/** accessBody reverses accessOf. */
export const accessBody = ({
  subscription,
  subscription_role,
  open_to,
  any_audience,
  sandbox,
  owner,
  visibility,
  visible_roles,
  partners,
  public_docs,
  plans,
  default_plan,
}: Access) => ({
  partners,
  public_docs: public_docs && isForAllPartners({ subscription, visibility, partners }),
  plans,
  default_plan: default_plan || undefined,
  subscription,
  subscription_role: (subscription === 'self_service' && subscription_role) || undefined,
  open_to: subscription === 'open' && open_to.length > 0 ? open_to : undefined,
  any_audience: (subscription === 'open' && open_to.length > 0 && any_audience) || undefined,
  sandbox,
  owner: owner || undefined,
  visibility: subscription === 'open' ? ('all' as const) : visibility,
  visible_roles: subscription !== 'open' && visibility === 'roles' ? visible_roles : undefined,
})

/** isClient reports whether an API's owner is a program, not a user. */
export const isClient = (owner: string) => owner.startsWith('client ')

const groupOwner = 'group '

type AccessForm = Pick<ReturnType<typeof useForm<Access>>, 'values' | 'text' | 'flag' | 'pick'>

export const AccessFields = ({ form, intro }: { form: AccessForm; intro?: string }) => {
  const t = useText()
  const { admin } = useRights()
  const { groups = [] } = useContext(SessionContext)
  const v = form.values
  const group = v.owner.startsWith(groupOwner) ? v.owner.slice(groupOwner.length) : ''
  const setGroup = (name: string) => form.pick('owner').onChange(name && groupOwner + name)
  return (
    <>
      <Section title={t('subs.who')} intro={intro}>
        <Stack>
          <NativeSelect
            label={t('subs.policy')}
            description={t(`subs.policy_help.${v.subscription}`)}
            data={policies.map((value) => ({ value, label: t(`subs.policy.${value}`) }))}
            {...form.text('subscription')}
          />
          {v.subscription === 'self_service' && (
            <div>
              <Picker of="roles" label={t('subs.role')} description={t('subs.role_help')} {...form.pick('subscription_role')} />
              <MissingNames
                of="roles"
                names={v.subscription_role ? [v.subscription_role] : []}
                replace={(_, by) => form.pick('subscription_role').onChange(by)}
              />
            </div>
          )}
          {v.subscription !== 'open' && (
            <>
              <NativeSelect
                label={t('catalogue.visibility')}
                description={t('catalogue.visibility_help')}
                data={visibilities.map((value) => ({ value, label: t(`catalogue.visibility.${value}`) }))}
                {...form.text('visibility')}
              />
              {v.visibility === 'roles' && (
                <div>
                  <ListPicker of="roles" label={t('catalogue.visible_roles')} {...form.pick('visible_roles')} />
                  <MissingNames
                    of="roles"
                    names={v.visible_roles}
                    replace={(name, by) => form.pick('visible_roles').onChange(v.visible_roles.map((role) => (role === name ? by : role)))}
                  />
                </div>
              )}
            </>
          )}
          {v.subscription === 'open' && (
            <ListPicker of="managers" label={t('subs.open_to')} description={t('subs.open_to_help')} {...form.pick('open_to')} />
          )}
          {v.subscription === 'open' && v.open_to.length > 0 && (
            <Switch label={t('subs.any_audience')} description={t('subs.any_audience_help')} {...form.flag('any_audience')} />
          )}
          {(v.subscription === 'open' || v.visibility !== 'subscribers') && (
            <Switch label={t('catalogue.partners')} description={t('catalogue.partners_help')} {...form.flag('partners')} />
          )}
          {isForAllPartners(v) && (
            <Switch label={t('catalogue.public_docs')} description={t('catalogue.public_docs_help')} {...form.flag('public_docs')} />
          )}
          <Switch label={t('subs.sandbox')} description={t('subs.sandbox_help')} {...form.flag('sandbox')} />
          {admin && !group && (
            <Picker
              of="users"
              label={t('apps.owner')}
              description={t('subs.owner_help')}
              placeholder={t('subs.no_owner')}
              known={isClient(v.owner) ? v.owner : undefined}
              {...form.pick('owner')}
            />
          )}
          {admin ? (
            <Picker
              of="groups"
              label={t('subs.owner_group')}
              description={t('subs.owner_group_help')}
              value={group}
              onChange={setGroup}
              error={group && form.pick('owner').error}
            />
          ) : (
            groups.length > 0 && (
              <NativeSelect
                label={t('subs.owner_group')}
                description={t('subs.owner_group_help')}
                value={group}
                onChange={(e) => setGroup(e.currentTarget.value)}
                error={form.pick('owner').error}
                data={[{ value: '', label: '–', disabled: Boolean(group) }, ...groups]}
              />
            )
          )}
        </Stack>
      </Section>
      <PlanFields form={form} />
    </>
  )
}

/** aboutOf returns the values of AboutFields for an API. */
export const aboutOf = (api: Partial<API> = {}) => ({
  title: api.title ?? '',
  description: api.description ?? '',
  documentation_url: api.documentation_url ?? '',
  contact_name: api.contact_name ?? '',
  contact_email: api.contact_email ?? '',
  contact_url: api.contact_url ?? '',
})
type About = ReturnType<typeof aboutOf>

/** aboutBody reverses aboutOf. */
export const aboutBody = (v: About) => ({
  title: v.title.trim() || undefined,
  description: v.description || undefined,
  documentation_url: v.documentation_url.trim() || undefined,
  contact_name: v.contact_name || undefined,
  contact_email: v.contact_email.trim() || undefined,
  contact_url: v.contact_url.trim() || undefined,
})

/** AboutFields edits what developers read about an API in the catalogue. */
export const AboutFields = ({ form }: { form: Pick<ReturnType<typeof useForm<About>>, 'text'> }) => {
  const t = useText()
  return (
    <>
      <TextInput label={t('catalogue.api_title')} description={t('catalogue.api_title_help')} {...form.text('title')} />
      <Textarea
        label={t('common.description')}
        description={t('catalogue.markdown_help')}
        autosize
        maxRows={16}
        {...form.text('description')}
      />
      <SimpleGrid cols={{ base: 1, sm: 2 }}>
        <TextInput label={t('catalogue.contact_name')} {...form.text('contact_name')} />
        <TextInput label={t('catalogue.contact_email')} placeholder="orders@example.com" {...form.text('contact_email')} />
        <TextInput label={t('catalogue.contact_url')} placeholder="https://example.com/support" {...form.text('contact_url')} />
        <TextInput label={t('catalogue.documentation')} placeholder="https://example.com/docs" {...form.text('documentation_url')} />
      </SimpleGrid>
    </>
  )
}

/** Policy says how callers get a subscription. That they need none stands out. */
export const Policy = ({ of }: { of: Pick<API, 'subscription'> }) => {
  const t = useText()
  const policy = of.subscription ?? 'approval'
  return policy === 'open' ? <Badge color="yellow">{t('subs.short.open')}</Badge> : t(`subs.short.${policy}`)
}

/** Yours marks an API developer's own API or scope in a list. */
export const Yours = ({ of }: { of: { owner?: string } }) => {
  const t = useText()
  const { admin } = useRights()
  return useOwns()(of) && !admin && <Badge ml="xs">{t('subs.yours')}</Badge>
}

/** OwnerOnly disables an API's form, and says why, unless `isOwner` is true. */
export const OwnerOnly = ({ isOwner, children }: { isOwner: boolean; children: ReactNode }) => {
  const t = useText()
  return (
    <ReadOnly when={!isOwner}>
      {!isOwner && (
        <Alert color="blue" role="note">
          {t('subs.not_yours')}
        </Alert>
      )}
      {children}
    </ReadOnly>
  )
}
