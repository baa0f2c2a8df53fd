import { NativeSelect, SimpleGrid, Stack, Switch, TagsInput, TextInput } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { Link, useLocation } from 'wouter'
import { call, collect, versionOf } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { useEdit } from '../parts/form'
import { Listing } from '../parts/listing'
import { idOf } from '../parts/mapping'
import { ForWriters, WriteButton } from '../parts/offer'
import { wholeOf } from '../parts/parse'
import { Hint, Page, Section, To, type Back } from '../parts/parts'
import { describeLimits, limitKinds } from '../parts/plans'
import { Delete, isLoaded, RecordPage, refs, settingsTab, Unloaded } from '../parts/record'
import { Routes } from '../parts/routes'
import { Form, Submit } from '../parts/submit'
import { moment, useText } from '../text/text'

const lists = ['plans'] as const
const back: Back = { to: '/plans', label: 'plans.title' }
type Plan = components['schemas']['Plan']

const pageOf = (name: string) => `/plans/named/${idOf(name)}`

const Plans = () => <Routes of={{ '/plans/new': New, '/plans/named/:id': One }} list={All} />
export default Plans

const All = () => {
  const t = useText()
  return (
    <Page
      title={t('plans.title')}
      intro={t('plans.intro')}
      actions={
        <WriteButton component={Link} href="/plans/new">
          {t('plans.new')}
        </WriteButton>
      }
    >
      <Listing
        of={['plans', 'list']}
        ask={(page, signal) => call('get', '/admin/v1/plans', { query: page, signal })}
        search={t('common.search_names')}
        rowKey={(p) => p.name}
        empty={t('plans.empty')}
        columns={[
          {
            head: t('common.name'),
            cell: (p) => <To page={pageOf(p.name)}>{p.name}</To>,
          },
          { head: t('plans.limits'), cell: (p) => describeLimits(t, p) },
          { head: t('common.description'), cell: (p) => p.description },
        ]}
      />
    </Page>
  )
}

const New = () => {
  const t = useText()
  return (
    <Page title={t('plans.new')} intro={t('plans.intro')} back={back}>
      <Edit now={{}} />
    </Page>
  )
}

/** findOffering returns the names of the APIs that offer a plan. */
const findOffering = async (plan: string, signal: AbortSignal) => {
  const apis = await collect((cursor) => call('get', '/admin/v1/apis', { query: { cursor, limit: 1000 }, signal }))
  return apis.filter((api) => api.plans?.includes(plan)).map((api) => api.name)
}

const One = ({ id }: { id: string }) => {
  const t = useText()
  const path = { id }
  const plan = useGet(['plans', 'one', id], '/admin/v1/plans/{id}', { path })
  const name = plan.data?.name
  const offering = useQuery({
    queryKey: ['apis', 'offering', name],
    enabled: Boolean(name),
    queryFn: ({ signal }) => findOffering(name!, signal),
  })
  if (!isLoaded(plan)) return <Unloaded query={plan} title={id} back={back} />
  const p = plan.data
  const isOffered = Boolean(offering.data?.length)
  return (
    <RecordPage
      title={p.name}
      intro={p.description}
      back={back}
      actions={
        !offering.isPending &&
        !isOffered && (
          <Delete
            back={back}
            title={p.name}
            text={t('plans.delete_help')}
            changes={lists}
            act={() => call('delete', '/admin/v1/plans/{id}', { path, match: versionOf(p) })}
          />
        )
      }
      facts={[
        [t('plans.limits'), describeLimits(t, p)],
        [
          t('common.used_by'),
          isOffered && (
            <>
              {refs('apis', offering.data)}
              <ForWriters>
                <Hint>{t('plans.in_use')}</Hint>
              </ForWriters>
            </>
          ),
        ],
        [t('common.created'), moment(t, p.created_at)],
      ]}
      tabs={[settingsTab(<Edit now={p} exists />)]}
    />
  )
}

const periods = {
  rate: ['second', 'minute', 'hour'],
  quota: ['day', 'month'],
  model_tokens: ['day', 'month'],
  model_token_rate: ['minute'],
} as const

const limitOf = <P,>(field: string, text: string, per: P) => (text.trim() ? { limit: wholeOf(field, text, true)!, per } : undefined)

const Edit = ({ now, exists }: { now: Partial<Plan>; exists?: boolean }) => {
  const t = useText()
  const [, go] = useLocation()
  const form = useEdit(now, (now) => ({
    name: now.name ?? '',
    description: now.description ?? '',
    per_user: now.per_user ?? false,
    rate: String(now.rate?.limit ?? ''),
    rate_per: now.rate?.per ?? 'second',
    quota: String(now.quota?.limit ?? ''),
    quota_per: now.quota?.per ?? 'day',
    model_tokens: String(now.model_tokens?.limit ?? ''),
    model_tokens_per: now.model_tokens?.per ?? 'month',
    model_token_rate: String(now.model_token_rate?.limit ?? ''),
    model_token_rate_per: 'minute' as const,
    models: now.models ?? [],
  }))
  const v = form.values
  const bodyOf = (x: typeof v) => ({
    name: x.name,
    description: x.description,
    per_user: x.per_user,
    rate: limitOf('rate', x.rate, x.rate_per),
    quota: limitOf('quota', x.quota, x.quota_per),
    model_tokens: limitOf('model_tokens', x.model_tokens, x.model_tokens_per),
    model_token_rate: limitOf('model_token_rate', x.model_token_rate, x.model_token_rate_per),
    models: x.models.length ? x.models : undefined,
  })
  const save = useAct(
    () =>
      exists
        ? call('patch', '/admin/v1/plans/{id}', { path: { id: idOf(v.name) }, ...form.edit(bodyOf) })
        : call('post', '/admin/v1/plans', { body: bodyOf(v) }),
    [...lists, 'subscriptions', 'apis'],
    () => exists || go(pageOf(v.name)),
  )
  return (
    <Form of={form} act={save}>
      <Section title={t('plans.plan')}>
        <Stack>
          <TextInput label={t('common.name')} required disabled={exists} autoFocus={!exists} {...form.text('name')} />
          <TextInput label={t('common.description')} description={t('plans.description_help')} {...form.text('description')} />
        </Stack>
      </Section>
      <Section title={t('plans.limits')} intro={t('plans.limits_help')}>
        <Stack>
          {limitKinds.map((kind) => (
            <SimpleGrid key={kind} cols={2} maw={560}>
              <TextInput label={t(`plans.${kind}`)} inputMode="numeric" placeholder={t('plans.unlimited')} {...form.text(kind)} />
              <NativeSelect
                label={t('plans.per')}
                aria-label={`${t(`plans.${kind}`)}: ${t('plans.per')}`}
                {...form.text(`${kind}_per`)}
                data={periods[kind].map((value) => ({ value, label: t(`plans.per.${value}`) }))}
              />
            </SimpleGrid>
          ))}
          <Switch label={t('plans.per_user')} description={t('plans.per_user_help')} {...form.flag('per_user')} />
          <TagsInput label={t('plans.models')} description={t('plans.models_help')} maw={560} {...form.pick('models')} />
        </Stack>
      </Section>
      <Submit />
    </Form>
  )
}
