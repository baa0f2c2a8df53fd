import { Anchor, Badge, Checkbox, NativeSelect, Stack } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { Link } from 'wouter'
import { call, collect } from '../api/client'
import type { components } from '../api/schema'
import { count, useText, type Text as Texts } from '../text/text'
import { Failure } from './failure'
import type { useForm } from './form'
import { Rows } from './listing'
import { Hint, Section } from './parts'
import { useRights } from './session'

type Schemas = components['schemas']
export type Limits = Schemas['PlanLimits'] & { description?: string }
type Offer = Pick<Schemas['API'], 'plans' | 'default_plan'>

export const limitKinds = ['rate', 'quota', 'model_tokens', 'model_token_rate'] as const

/** describeLimits says what a plan allows, such as "5 calls per minute, 1,000 calls per day". */
export const describeLimits = (t: Texts, plan: Limits) =>
  limitKinds
    .flatMap((kind) => {
      const l = plan[kind]
      return l
        ? t(kind.startsWith('model_') ? 'plans.tokens_per' : 'plans.calls_per', { n: count(t, l.limit), per: t(`plans.per.${l.per}`) })
        : []
    })
    .concat(plan.per_user ? t('plans.for_each_user') : [])
    .concat(plan.models?.length ? t('plans.only_models', { models: plan.models.join(', ') }) : [])
    .join(', ') || t('plans.unlimited')

export const usePlans = () =>
  useQuery({
    queryKey: ['plans', 'all'],
    queryFn: ({ signal }) => collect((cursor) => call('get', '/admin/v1/plans', { query: { cursor }, signal })),
  })

/** OfferedPlans shows developers the plans of an API. */
export const OfferedPlans = ({ plans, usual }: { plans: Limits[]; usual?: string }) => {
  const t = useText()
  return (
    <Section title={t('plans.title')} intro={t('plans.catalogue_help')}>
      <Rows
        rows={plans}
        rowKey={(p) => p.name}
        columns={[
          {
            head: t('common.name'),
            cell: (p) => (
              <>
                {p.name}
                {p.name === usual && <Badge ml="xs">{t('plans.is_default')}</Badge>}
              </>
            ),
          },
          { head: t('plans.limits'), cell: (p) => describeLimits(t, p) },
          { head: t('common.description'), cell: (p) => p.description },
        ]}
      />
    </Section>
  )
}

/** PlanFields chooses the plans that an API offers, and its default. */
export const PlanFields = ({ form }: { form: Pick<ReturnType<typeof useForm<Required<Offer>>>, 'values' | 'text' | 'pick'> }) => {
  const t = useText()
  const { admin } = useRights()
  const all = usePlans()
  const v = form.values
  const offer = (names: string[]) => {
    form.pick('plans').onChange(names)
    if (!names.includes(v.default_plan)) form.pick('default_plan').onChange(names[0] ?? '')
  }
  return (
    <Section title={t('plans.title')} intro={t('plans.api_help')}>
      <Stack>
        <Failure error={all.error} />
        {all.data?.length === 0 && (
          <Hint>
            {t('plans.none_yet')}{' '}
            {admin && (
              <Anchor component={Link} href="/plans/new" underline="always" inherit>
                {t('plans.new')}
              </Anchor>
            )}
          </Hint>
        )}
        {Boolean(all.data?.length) && (
          <Checkbox.Group label={t('plans.offered')} value={v.plans} onChange={offer} error={form.pick('plans').error}>
            <Stack gap="xs" mt="xs">
              {all.data?.map((p) => (
                <Checkbox key={p.name} value={p.name} label={p.name} description={describeLimits(t, p)} />
              ))}
            </Stack>
          </Checkbox.Group>
        )}
        {v.plans.length > 1 && (
          <NativeSelect label={t('plans.default')} description={t('plans.default_help')} data={v.plans} {...form.text('default_plan')} />
        )}
      </Stack>
    </Section>
  )
}

/** PlanSelect picks one of an API's plans for a subscription. The value '' follows the API's default. */
export const PlanSelect = ({ api, ...input }: { api: Offer } & Parameters<typeof NativeSelect>[0]) => {
  const t = useText()
  const all = usePlans().data
  const describe = (name: string) => {
    const plan = all?.find((p) => p.name === name)
    return plan ? `${name}: ${describeLimits(t, plan)}` : name
  }
  const choices = [
    { value: '', label: t('plans.follow_default', { name: api.default_plan ?? '' }) },
    ...(api.plans ?? []).map((value) => ({ value, label: describe(value) })),
  ]
  return <NativeSelect label={t('plans.plan')} data={choices} {...input} />
}
