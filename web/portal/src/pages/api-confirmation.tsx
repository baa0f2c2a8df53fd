import { Alert, Group, Stack, Text } from '@mantine/core'
import { call } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { AccessPreview, tryCall } from '../parts/access-changes'
import { useAct } from '../parts/act'
import { Danger } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { labelOf } from '../parts/labels'
import { Rows } from '../parts/listing'
import { WriteButton } from '../parts/offer'
import { managerName } from '../parts/references'
import { useRights } from '../parts/session'
import { useText } from '../text/text'

/** Difference sets what is in force beside what waits. Of a new API, nothing is in force. */
const Difference = ({ of, isNew }: { of: components['schemas']['APIChange'][]; isNew: boolean }) => {
  const t = useText()
  type Change = (typeof of)[number]
  const textOf = (c: Change, value: string) =>
    c.name === 'key_managers' ? value.replace(/[^\s,"[\]]+/g, (name) => managerName(t, name)) : value
  return (
    <div className="difference">
      <Rows
        rows={of}
        rowKey={(c) => c.kind + c.name}
        columns={[
          {
            head: t('draft.setting'),
            cell: (c) => <b>{labelOf(t, c.name) ?? c.name}</b>,
          },
          ...(isNew ? [] : [{ head: t('draft.before'), cell: (c: Change) => (c.before ? <del>{textOf(c, c.before)}</del> : '–') }]),
          {
            head: t(isNew ? 'draft.value' : 'draft.after'),
            cell: (c) => (!c.after ? '–' : isNew ? textOf(c, c.after) : <ins>{textOf(c, c.after)}</ins>),
          },
        ]}
      />
    </div>
  )
}

/** Confirmation shows what of an API waits for an administrator. She can confirm it, and its developer can withdraw a draft. */
export const Confirmation = ({ id, isOwner }: { id: string; isOwner: boolean }) => {
  const t = useText()
  const { admin, cluster } = useRights()
  const path = { id }
  const seen = useGet(['apis', id, 'confirmation'], '/admin/v1/apis/{id}/confirmation', { path }).data
  const match = `"${seen?.generation}"`
  const confirm = useAct(() => call('post', '/admin/v1/apis/{id}/confirmation', { path, match, body: {} }), ['apis', 'subscriptions'])

  const warnings = confirm.data?.warnings?.map((text) => (
    <Text key={text} size="sm" lang="en">
      {text}
    </Text>
  ))
  if (!seen?.unconfirmed && !seen?.waiting_for.length)
    return (
      warnings && (
        <Alert color="yellow" role="status">
          {warnings}
        </Alert>
      )
    )

  const names = seen.waiting_for.join(', ')
  const help = seen.has_draft ? 'apis.draft_help' : seen.unconfirmed ? 'apis.new_help' : 'apis.unconfirmed_help'
  return (
    <Alert
      color="yellow"
      role="status"
      styles={{ body: { minWidth: 0 } }}
      title={t(seen.unconfirmed ? 'apis.to_confirm' : 'apis.unconfirmed', { names })}
    >
      <Stack align="flex-start" gap="xs" style={{ overflowWrap: 'anywhere' }}>
        <Text size="sm">{t(help)}</Text>
        {seen.changes.length > 0 && <Difference of={seen.changes} isNew={!seen.has_draft} />}
        {!seen.unconfirmed && (
          <>
            <Text size="sm">
              <b>{t('catalogue.audience')}:</b> {seen.audience.join(', ') || '–'}
            </Text>
            <Text size="sm">
              <b>{t('apis.scopes')}:</b> {seen.scopes.join(', ') || '–'}
            </Text>
          </>
        )}
        {warnings}
        {admin && seen.unconfirmed && (
          <AccessPreview of={[id, seen.generation]} ask={() => tryCall('post', '/admin/v1/apis/{id}/confirmation', { path, body: {} })} />
        )}
        {admin && (
          <Text size="sm">
            {t('apis.confirm_help')}
            {names && ` ${t('apis.confirm_there', { names })}`}
          </Text>
        )}
        {admin && !cluster && confirm.isSuccess && <Text size="sm">{t('apis.confirm_global')}</Text>}
        <Failure error={confirm.error} />
        <Group gap="xs">
          {admin && (
            <WriteButton size="xs" {...confirm.button()}>
              {t('apis.confirm')}
            </WriteButton>
          )}
          {isOwner && seen.has_draft && (
            <Danger
              plain
              small
              label={t('apis.withdraw')}
              title={t('apis.withdraw')}
              act={() => call('delete', '/admin/v1/apis/{id}/draft', { path, match })}
              changes={['apis']}
              text={t('apis.withdraw_help', { names: seen.changes.map((c) => labelOf(t, c.name) ?? c.name).join(', ') })}
            />
          )}
        </Group>
      </Stack>
    </Alert>
  )
}
