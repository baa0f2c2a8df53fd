import { Button, Group } from '@mantine/core'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { useAct } from '../parts/act'
import { Danger } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { Rows } from '../parts/listing'
import { WriteButton } from '../parts/offer'
import { Section, Small } from '../parts/parts'
import { Ref } from '../parts/record'
import { moment, useText } from '../text/text'

const debts = ['pending-changes'] as const

/** PendingChanges lists the pending changes that key managers have not yet received. It renders nothing if there are none. */
export const PendingChanges = () => {
  const t = useText()
  const [limit, setLimit] = useState(100)
  const pending = useQuery({
    queryKey: [...debts, limit],
    queryFn: ({ signal }) => call('get', '/admin/v1/pending-changes', { query: { limit }, signal }),
    placeholderData: keepPreviousData,
    refetchInterval: (now) => (now.state.data?.items.length ? 5000 : false), // the server retries in the background
  }).data
  if (!pending?.items.length) return null
  return (
    <Section title={t('managers.pending')} intro={t('managers.pending_help')}>
      <Rows
        rows={pending.items}
        rowKey={(e) => `${e.application} ${e.key}`}
        columns={[
          { head: t('managers.pending_to'), cell: (e) => <Ref of="managers" value={e.key_manager} /> },
          {
            head: t('managers.pending_what'),
            cell: (e) => (
              <>
                {t('managers.pending_delete')}
                <Small>{e.client_name || e.consumer_key}</Small>
              </>
            ),
          },
          {
            head: t('common.status'),
            cell: (e) => (
              <>
                {e.given_up ? t('managers.pending_given_up') : t('managers.pending_next', { time: moment(t, e.next_at) })}
                <Small>{e.error}</Small>
              </>
            ),
          },
          { cell: (e) => <Settle of={e} /> },
        ]}
      />
      {pending.next_cursor && limit < 1000 && (
        <Group justify="center" mt="md">
          <Button variant="default" onClick={() => setLimit(1000)}>
            {t('common.more')}
          </Button>
        </Group>
      )}
    </Section>
  )
}

const Settle = ({ of: e }: { of: components['schemas']['PendingChange'] }) => {
  const t = useText()
  const path = { id: e.application, key: e.key }
  const retry = useAct(() => call('post', '/admin/v1/pending-changes/{id}/{key}/retry', { path }), debts, undefined, false)
  return (
    <>
      <Group gap={4} justify="flex-end">
        <WriteButton variant="subtle" size="compact-sm" {...retry.button()}>
          {t('managers.pending_retry')}
        </WriteButton>
        <Danger
          subtle
          label={t('managers.pending_forget')}
          title={e.client_name || e.consumer_key || e.key}
          text={t('managers.pending_forget_help')}
          act={() => call('delete', '/admin/v1/pending-changes/{id}/{key}', { path })}
          changes={debts}
        />
      </Group>
      <Failure error={retry.error} />
    </>
  )
}
