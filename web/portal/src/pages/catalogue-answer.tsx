import { Alert, Badge, Button, Code, Divider, Group, Stack, Text } from '@mantine/core'
import { useQuery } from '@tanstack/react-query'
import { useEffect, useRef, useState } from 'react'
import { call, saveBlob } from '../api/client'
import { listOpenUsage } from '../parts/calls'
import type { EntryPage } from '../parts/catalogue'
import { indent } from '../parts/json'
import { Hint } from '../parts/parts'
import { mayChange, type Answer } from '../parts/trial'
import { count, moment, span, useText } from '../text/text'

/** Credential is a key of one of the user's applications. It has no ID if it must be created first. */
export type Credential = {
  application: { id: string; name: string; subscription?: { id: string } }
  type: 'SANDBOX' | 'PRODUCTION'
  key?: string
}

/** QuotaLeft shows an application's quota, which an answer's headers leave out while its rate is tighter. Counts arrive a moment late. */
const QuotaLeft = ({ api, of: { application, type } }: { api: string; of: Credential }) => {
  const t = useText()
  const id = application.subscription?.id
  const usage = useQuery({
    queryKey: ['subscriptions', 'usage', 'trial', application.id, api, id],
    staleTime: 0,
    refetchInterval: 2000,
    queryFn: async ({ signal }) =>
      id
        ? call('get', '/devportal/v1/subscriptions/{id}/usage', { path: { id }, query: { by: 'hour' }, signal })
        : ((await listOpenUsage(application.id, signal, { api }))[0] ?? null),
  })
  const quota = usage.data?.limits.find((l) => l.kind === 'quota' && l.key_type === type)
  return (
    quota && (
      <Text size="sm">
        {t('try.calls_left', { left: count(t, quota.remaining), limit: count(t, quota.limit) })}{' '}
        {t('try.reset', { time: moment(t, quota.resets_at) })}
      </Text>
    )
  )
}

type Props = { api: EntryPage; credential?: Credential; method: string; answer: Answer }

/** Result shows an answer as far as it has arrived, and what is left of the plan. */
export const Result = ({ api, credential, method, answer: { status, statusText, headers, ms, text, isCut, saved } }: Props) => {
  const t = useText()
  const [now] = useState(Date.now)
  const top = useRef<HTMLDivElement>(null)
  useEffect(() => void top.current?.scrollIntoView({ block: 'nearest' }), [saved])
  if (status === 0)
    return (
      <Text size="sm" ref={top}>
        {t('try.redirect')}
      </Text>
    )

  const figure = (name: string) => Number(headers.get(`X-RateLimit-${name}`) ?? NaN)
  const left = (suffix: string) =>
    figure(`Remaining${suffix}`) >= 0 &&
    figure(`Limit${suffix}`) > 0 && { left: count(t, figure(`Remaining${suffix}`)), limit: count(t, figure(`Limit${suffix}`)) }
  const [calls, tokens] = [left(''), left('-Tokens')]
  const rate = api.plans?.find((plan) => plan.rate?.limit === figure('Limit') && figure('Reset') * 1000 < now + 3_700_000)?.rate
  return (
    <Stack gap="xs" ref={top}>
      <Divider />
      <Group gap="xs">
        <Text fw={600} size="sm">
          {t('try.answer')}
        </Text>
        <Badge variant="light" color={status < 400 ? 'green' : 'red'} autoContrast>
          {status} {statusText}
        </Badge>
        <Text size="sm" c="dimmed">
          {span(t, ms)}
        </Text>
        {saved && saved.content.size > 0 && (
          <Button size="xs" variant="light" ml="auto" onClick={() => saveBlob(saved.content, saved.name)}>
            {t(saved.isWhole ? 'try.save' : 'try.save_start')}
          </Button>
        )}
      </Group>
      {(status === 502 || status === 504) && mayChange(method) && (
        <Alert color="yellow" p="sm" role="none">
          {t('try.may_be_done')}
        </Alert>
      )}
      {rate && credential && <QuotaLeft api={api.name} of={credential} />}
      {calls && rate && <Text size="sm">{t('try.rate_left', { ...calls, per: t(`plans.per.${rate.per}`) })}</Text>}
      {calls && !rate && (
        <Text size="sm">
          {t('try.calls_left', calls)} {figure('Reset') * 1000 > now - 60_000 && t('try.reset', { time: moment(t, figure('Reset')) })}
        </Text>
      )}
      {tokens && <Text size="sm">{t('try.tokens_left', tokens)}</Text>}
      {text && (
        <Code block tabIndex={0} className="answer">
          {indent(text)}
        </Code>
      )}
      {text === undefined && <Hint>{t('try.not_text')}</Hint>}
      {saved && !saved.isWhole ? <Hint>{t('try.incomplete')}</Hint> : text && isCut && <Hint>{t('try.cut')}</Hint>}
      <details className="more">
        <summary>{t('try.headers')}</summary>
        <Code block tabIndex={0} className="answer">
          {[...headers].map(([name, value]) => `${name}: ${value}`).join('\n')}
        </Code>
      </details>
    </Stack>
  )
}
