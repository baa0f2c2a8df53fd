import { Alert, Anchor, Badge, Group, Text, TextInput } from '@mantine/core'
import { useState } from 'react'
import { Link } from 'wouter'
import { call } from '../api/client'
import { moment, useText } from '../text/text'
import { AccessPreview, tryCall } from './access-changes'
import { useAct } from './act'
import { entryPage, titleIn, useEntry, useTitle } from './catalogue'
import { Dialog } from './dialog'
import { Failure } from './failure'
import { useEdit } from './form'
import { idOf } from './mapping'
import { WriteButton } from './offer'
import { State } from './parts'
import { Form, Submit } from './submit'
import { localTime, secondsOf } from './time'

type Retiring = { deprecated?: boolean; sunset_at?: number }

export const hasEnded = (of: Retiring) => of.sunset_at !== undefined && of.sunset_at * 1000 <= Date.now()

/** takesNewCallers reports whether a further application can get an API. An open one takes them until its sunset. */
export const takesNewCallers = (of: Retiring & { subscription: string }) => !hasEnded(of) && (!of.deprecated || of.subscription === 'open')

/** APIState says whether an API is enabled, waits for an administrator or is going to end. One that has ended is only retired. */
export const APIState = ({ of }: { of: Retiring & { enabled: boolean; unconfirmed?: boolean } }) => {
  const t = useText()
  if (of.enabled && hasEnded(of)) return <State on={false} no={t('sunset.retired')} />
  return (
    <span>
      <State on={of.enabled} />
      {of.unconfirmed && (
        <Badge color="yellow" ml="xs">
          {t('apis.waits')}
        </Badge>
      )}
      <DeprecatedBadge of={of} />
    </span>
  )
}

/** DeprecatedBadge marks an API that is being retired. */
export const DeprecatedBadge = ({ of }: { of: Retiring }) => {
  const t = useText()
  if (!of.deprecated) return null
  const label = hasEnded(of) ? 'sunset.retired' : of.sunset_at ? 'sunset.ends' : 'sunset.deprecated'
  return (
    <Badge color={hasEnded(of) ? 'gray' : 'orange'} ml="xs">
      {t(label, { time: moment(t, of.sunset_at) })}
    </Badge>
  )
}

const APITitle = ({ name }: { name: string }) => useTitle(name)

/** DeprecationNotice says what a deprecation means for the API's callers, and where they can go. */
export const DeprecationNotice = ({ of }: { of: Retiring & { successor?: string } }) => {
  const t = useText()
  if (!of.deprecated) return null
  const text = hasEnded(of) ? 'sunset.notice_retired' : of.sunset_at ? 'sunset.notice_ends' : 'sunset.notice'
  return (
    <Alert color="orange" role="status">
      {t(text, { time: moment(t, of.sunset_at) })}
      {of.successor && (
        <>
          {' '}
          {t('sunset.successor')}{' '}
          <Anchor component={Link} href={entryPage(of.successor)} size="sm" c="inherit" fw={600} underline="always">
            <APITitle name={of.successor} />
          </Anchor>
        </>
      )}
    </Alert>
  )
}

/** OwnersDeprecationNotice is DeprecationNotice for a record of the admin API. The catalogue knows its successor. */
export const OwnersDeprecationNotice = ({ of }: { of: Retiring & { name: string } }) => {
  const entry = useEntry(of.deprecated ? of.name : null).data
  return <DeprecationNotice of={{ ...of, successor: entry?.successor }} />
}

/** Deprecate is the button with which an API's owner deprecates it, moves its sunset, or takes both back. */
export const Deprecate = ({ of }: { of: Retiring & { name: string } }) => {
  const t = useText()
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      <WriteButton variant="default" onClick={() => setOpen(true)}>
        {t(of.deprecated ? 'sunset.change' : 'sunset.deprecate')}
      </WriteButton>
      {isOpen && <DeprecateDialog of={of} onClose={() => setOpen(false)} />}
    </>
  )
}

const DeprecateDialog = ({ of, onClose }: { of: Retiring & { name: string }; onClose: () => void }) => {
  const t = useText()
  const form = useEdit(of, (of) => ({ deprecated: Boolean(of.deprecated), sunset_at: of.sunset_at ? localTime(of.sunset_at) : '' }))
  const patch = (body: Record<string, unknown>) =>
    call('patch', '/admin/v1/apis/{id}', { path: { id: idOf(of.name) }, body, seen: form.seen })
  const sunset = form.values.sunset_at === form.base.sunset_at ? undefined : secondsOf(form.values.sunset_at) || null // the input has no seconds
  const save = useAct(() => patch({ deprecated: true, sunset_at: sunset }), ['apis'], onClose)
  const undo = useAct(() => patch({ deprecated: false, sunset_at: null }), ['apis'], onClose)
  return (
    <Dialog opened title={titleIn(of)} onClose={onClose}>
      <Form of={form} act={save}>
        <Text size="sm">{t('sunset.help')}</Text>
        <TextInput
          label={t('sunset.time')}
          description={t('sunset.time_help')}
          type="datetime-local"
          max="9999-12-30T23:59"
          data-autofocus
          {...form.text('sunset_at')}
        />
        {sunset && hasEnded({ sunset_at: sunset }) && (
          <Alert color="red" role="alert">
            {t('sunset.has_passed')}
          </Alert>
        )}
        <AccessPreview
          of={['deprecate', of.name, sunset]}
          ask={() =>
            tryCall('patch', '/admin/v1/apis/{id}', { path: { id: idOf(of.name) }, body: { deprecated: true, sunset_at: sunset } })
          }
        />
        <Submit label={of.deprecated ? undefined : t('sunset.deprecate')} />
        <Failure error={undo.error} />
        {of.deprecated && (
          <Group>
            <WriteButton variant="default" {...undo.button()}>
              {t('sunset.undo')}
            </WriteButton>
          </Group>
        )}
      </Form>
    </Dialog>
  )
}
