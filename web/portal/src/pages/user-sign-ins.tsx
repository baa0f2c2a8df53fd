import { call } from '../api/client'
import { useGet } from '../api/queries'
import type { components } from '../api/schema'
import { Danger } from '../parts/dialog'
import { Failure } from '../parts/failure'
import { Rows } from '../parts/listing'
import { Hint, Section } from '../parts/parts'
import { Ref } from '../parts/record'
import { moment, useText } from '../text/text'
import { Links } from './user-links'

/** browserOf returns the browser's name from a User-Agent. Most agents name several browsers, so the first match wins. */
const browserOf = (agent: string) => {
  const first = (names: string[]) =>
    names
      .map((n) => n.split('='))
      .find(([mark]) => agent.includes(mark))
      ?.at(-1)
  const browser = first(['Edg=Edge', 'OPR/=Opera', 'Firefox', 'FxiOS=Firefox', 'CriOS=Chrome', 'Chrome', 'Safari'])
  return browser
    ? [browser, first(['Android', 'iPhone', 'iPad', 'Windows', 'CrOS=ChromeOS', 'Mac OS X=macOS', 'Linux'])].filter(Boolean).join(', ')
    : agent
}

type Credential = components['schemas']['Credential']

const Credentials = ({ of: id, username, title, rows }: { of: string; username: string; title: string; rows: Credential[] }) => {
  const t = useText()
  const effectOf = (c: Credential) => {
    if (c.kind === 'recovery') return t('users.delete_codes', { username })
    const isLast = !rows.some((other) => other !== c && other.kind !== 'recovery')
    return `${t('users.delete_factor', { username })} ${t(isLast ? 'users.no_factor_left' : 'users.other_factors_stay')}`
  }
  if (rows.length === 0) return null
  return (
    <Section title={title}>
      <Rows
        rows={rows}
        rowKey={(c) => c.id}
        columns={[
          { head: t('common.name'), cell: (c) => c.name || t(`users.factor.${c.kind}`) },
          { head: t('common.created'), cell: (c) => moment(t, c.created_at) },
          {
            cell: (c) => (
              <Danger
                subtle
                label={t('common.delete')}
                title={`${username} · ${c.name || t(`users.factor.${c.kind}`)}`}
                text={effectOf(c)}
                act={() => call('delete', '/admin/v1/users/{id}/credentials/{credential}', { path: { id, credential: c.id } })}
                changes={['users']}
              />
            ),
          },
        ]}
      />
    </Section>
  )
}

/** Grants lists the access that outlasts a user's sessions. */
const Grants = ({ of: id, username }: { of: string; username: string }) => {
  const t = useText()
  const grants = useGet(['users', id, 'grants'], '/admin/v1/users/{id}/grants', { path: { id }, query: { limit: 1000 } })
  if (!grants.error && !grants.data?.items.length) return null
  return (
    <Section title={t('users.grants')} intro={t('users.grants_help')}>
      <Failure error={grants.error} />
      <Rows
        rows={(grants.data?.items ?? []).toSorted((a, b) => b.created_at - a.created_at)}
        rowKey={(g) => g.id}
        columns={[
          { head: t('common.created'), cell: (g) => moment(t, g.created_at) },
          { head: t('explain.client'), cell: (g) => <Ref of="clients" value={g.client_id} /> },
          { head: t('clients.scope'), cell: (g) => g.scopes.join(' ') },
          {
            cell: (g) => (
              <Danger
                subtle
                label={t('app.sign_out')}
                title={t('app.sign_out')}
                text={t('users.end_grant', { username, client: g.client_id, time: moment(t, g.created_at) })}
                act={() => call('delete', '/admin/v1/users/{id}/grants/{grant}', { path: { id, grant: g.id } })}
                changes={['users']}
              />
            ),
          },
        ]}
      />
    </Section>
  )
}

/** SignIns lists a user's sessions, devices, second factors, linked accounts and consents. */
export const SignIns = ({ id, username }: { id: string; username: string }) => {
  const t = useText()
  const path = { id }
  const sessions = useGet(['users', id, 'sessions'], '/admin/v1/users/{id}/sessions', { path })
  const consents = useGet(['users', id, 'consents'], '/admin/v1/users/{id}/consents', { path })
  const credentials = useGet(['users', id, 'credentials'], '/admin/v1/users/{id}/credentials', { path }).data?.items ?? []
  return (
    <>
      <Section
        title={t('users.sessions')}
        actions={
          <Danger
            subtle
            label={t('users.end_sessions')}
            title={username}
            text={t('users.end_sessions_help')}
            act={() => call('delete', '/admin/v1/users/{id}/logins', { path })}
            changes={['users']}
          />
        }
      >
        <Failure error={sessions.error} />
        {sessions.data?.items.length === 0 ? (
          <Hint>{t('users.no_sessions')}</Hint>
        ) : (
          <Rows
            rows={(sessions.data?.items ?? []).toSorted((a, b) => b.created_at - a.created_at)}
            rowKey={(s) => s.id}
            columns={[
              { head: t('common.created'), cell: (s) => moment(t, s.created_at) },
              { head: t('cluster.address'), cell: (s) => s.address ?? '' },
              { head: t('users.browser'), cell: (s) => <span title={s.user_agent}>{browserOf(s.user_agent ?? '')}</span> },
              {
                cell: (s) => (
                  <Danger
                    subtle
                    label={t('app.sign_out')}
                    title={t('app.sign_out')}
                    text={t('users.end_session', { username, browser: browserOf(s.user_agent ?? s.id), time: moment(t, s.created_at) })}
                    act={() => call('delete', '/admin/v1/users/{id}/sessions/{sid}', { path: { id, sid: s.id } })}
                    changes={['users']}
                  />
                ),
              },
            ]}
          />
        )}
      </Section>
      <Grants of={id} username={username} />
      <Credentials of={id} username={username} title={t('users.credentials')} rows={credentials.filter((c) => c.kind !== 'external')} />
      <Links id={id} links={credentials.filter((c) => c.kind === 'external')} />
      {Boolean(consents.data?.items.length) && (
        <Section title={t('users.consents')}>
          <Rows
            rows={consents.data!.items}
            rowKey={(c) => c.client_id}
            columns={[
              { head: t('explain.client'), cell: (c) => <Ref of="clients" value={c.client_id} /> },
              { head: t('clients.scope'), cell: (c) => c.scopes.join(' ') },
              {
                cell: (c) => (
                  <Danger
                    subtle
                    label={t('common.delete')}
                    title={c.client_id}
                    text={t('users.end_consent', { username, client: c.client_id, scopes: c.scopes.join(', ') })}
                    act={() => call('delete', '/admin/v1/users/{id}/consents/{client}', { path: { id, client: c.client_id } })}
                    changes={['users']}
                  />
                ),
              },
            ]}
          />
        </Section>
      )}
    </>
  )
}
