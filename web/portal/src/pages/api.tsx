import { Button } from '@mantine/core'
import { Link } from 'wouter'
import { call, versionOf } from '../api/client'
import { useGet } from '../api/queries'
import { AccessPreview, tryCall } from '../parts/access-changes'
import { APIUsage } from '../parts/calls-of-api'
import { entryPage, titleIn } from '../parts/catalogue'
import { Decisions } from '../parts/decisions'
import { APIState, Deprecate, OwnersDeprecationNotice } from '../parts/deprecation'
import { NextStep } from '../parts/next-step'
import { ReadOnly } from '../parts/offer'
import { Hint } from '../parts/parts'
import { Delete, isLoaded, RecordPage, refs, settingsTab, Toggle, Unloaded } from '../parts/record'
import { useOwns, useRights } from '../parts/session'
import { WaitingNotice } from '../parts/waiting'
import { count, useText } from '../text/text'
import { apiList, Policy } from './api-access'
import { Confirmation } from './api-confirmation'
import { APIForm } from './api-form'
import type { API } from './api-operations'
import { AccessReport } from './api-report'
import { NewVersion } from './api-version'
import { MCPForm, Setup } from './mcp'

export const Managers = ({ of }: { of: API }) => {
  const t = useText()
  return typeof of.key_managers === 'string' ? t('managers.all_grants') : refs('managers', of.key_managers)
}

export const OneAPI = ({ id }: { id: string }) => {
  const t = useText()
  const { admin, developer } = useRights()
  const owns = useOwns()
  const path = { id }
  const api = useGet(['apis', id], '/admin/v1/apis/{id}', { path })
  if (!isLoaded(api)) return <Unloaded query={api} title={id} back={apiList} />
  const a = api.data
  const { name } = a
  const isMCP = a.kind === 'mcp'
  const isHeldOff = !admin && Boolean(a.warnings?.some((w) => w.startsWith('enabled:'))) // an administrator has disabled it

  const scopes = [...new Set([...(a.scopes ?? []), ...(a.operations ?? []).flatMap((r) => r.scope_sets?.flat() ?? r.scopes ?? [])])]
  return (
    <RecordPage
      title={a.title ?? name}
      intro={isOneLine(a.description) ? a.description : undefined}
      back={apiList}
      state={
        <>
          {a.title && a.title !== name && <Hint>{name}</Hint>}
          <APIState of={a} />
        </>
      }
      actions={
        <>
          <Button component={Link} href={`/explain?${new URLSearchParams({ api: name })}`} variant="light">
            {t('apis.try')}
          </Button>
          {a.enabled && !a.unconfirmed && (
            <Button component={Link} href={entryPage(name)} variant="light">
              {t('catalogue.view')}
            </Button>
          )}
          {owns(a) && (
            <>
              <NewVersion of={a} />
              <Deprecate of={a} />
              <ReadOnly when={isHeldOff}>
                <Toggle
                  enabled={a.enabled}
                  title={titleIn(a)}
                  changes={['apis']}
                  set={(enabled) => call('patch', '/admin/v1/apis/{id}', { path, body: { enabled } })}
                  text={
                    <>
                      {t('apis.delete_help')}
                      <AccessPreview
                        of={['disable', id]}
                        ask={() => tryCall('patch', '/admin/v1/apis/{id}', { path, body: { enabled: false } })}
                      />
                    </>
                  }
                />
              </ReadOnly>
              <Delete
                toBin
                back={apiList}
                title={titleIn(a)}
                word={name}
                changes={['apis', 'subscriptions']}
                act={() => call('delete', '/admin/v1/apis/{id}', { path, match: versionOf(a) })}
                text={
                  <>
                    {t('apis.delete_help')} {t('apis.delete_usage')}
                    <AccessPreview of={['delete', id]} ask={() => tryCall('delete', '/admin/v1/apis/{id}', { path })} />
                  </>
                }
              />
            </>
          )}
        </>
      }
      notices={
        <>
          <OwnersDeprecationNotice of={a} />
          <Confirmation id={id} isOwner={owns(a)} />
        </>
      }
      facts={[
        [t('apis.address'), a.address],
        [t('apis.backend_url'), a.backend],
        [t('apis.sandbox_backend'), a.sandbox_backend],
        [t('apis.context'), a.context],
        [t('cluster.version'), a.version],
        [t('catalogue.audience'), a.audience?.join(', ')],
        [t('apis.succeeds'), a.succeeds && refs('apis', [a.succeeds])],
        [t('managers.title'), <Managers of={a} />],
        [t('subs.policy'), <Policy of={a} />],
        [t('subs.sandbox'), t(a.sandbox ? 'common.yes' : 'common.no')],
        [
          t('catalogue.visibility'),
          a.visibility === 'roles' ? refs('roles', a.visible_roles) : t(`catalogue.visibility.${a.visibility ?? 'all'}`),
        ],
        [t('catalogue.partners'), a.partners && t('common.yes')],
        [t('catalogue.public_docs'), a.public_docs && t('common.yes')],
        [t('plans.title'), a.plans?.map((plan) => (plan === a.default_plan ? `${plan} (${t('plans.is_default')})` : plan)).join(', ')],
        [t('apis.operations'), !isMCP && count(t, a.operations?.length ?? 0)],
        [
          t('apis.scopes'),
          scopes.length > 0 && (
            <>
              {refs('scopes', scopes.slice(0, mostScopes))}
              {scopes.length > mostScopes && ' …'}
            </>
          ),
        ],
      ]}
      tabs={[
        owns(a) && { id: 'subscriptions', label: 'subs.title', content: <Decisions api={name} /> },
        admin && { id: 'callers', label: 'report.title', content: <AccessReport id={id} name={name} /> },
        owns(a) && { id: 'usage', label: 'calls.title', content: <APIUsage name={name} /> },
        !isMCP && {
          id: 'operations',
          label: 'apis.operations',
          content: (
            <>
              <APIForm now={a} part="operations" />
              {owns(a) && (
                <NextStep
                  text={t('import.intro')}
                  label={t('import.title')}
                  to={`/apis/new/import?${new URLSearchParams({ name, ...(a.owner && { owner: a.owner }) })}`}
                />
              )}
            </>
          ),
        },
        !isMCP && { id: 'access', label: 'catalogue.access', content: <APIForm now={a} part="access" /> },
        settingsTab(isMCP ? <MCPForm now={a} /> : <APIForm now={a} part="settings" />),
      ]}
    >
      {owns(a) && <WaitingNotice api={name} />}
      {isMCP ? (
        <Setup api={a} />
      ) : (
        a.enabled &&
        !a.unconfirmed &&
        !a.deprecated &&
        developer && <NextStep text={t('next.key')} label={t('catalogue.get_key')} to={`${entryPage(name)}&key`} />
      )}
    </RecordPage>
  )
}

/** isOneLine reports whether a description fits below a title. The catalogue shows longer ones. */
const isOneLine = (text = '') => text.length <= 200 && !text.includes('\n')

const mostScopes = 12 // in the summary
