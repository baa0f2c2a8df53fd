import { Anchor, Group, Text } from '@mantine/core'
import { Link, Route, Switch as Routes } from 'wouter'
import { call } from '../api/client'
import { BinLink } from '../parts/bin'
import { DeletedAPIUsage } from '../parts/calls-of-api'
import { DeprecatedBadge } from '../parts/deprecation'
import { Listing } from '../parts/listing'
import { idOf } from '../parts/mapping'
import { WriteButton } from '../parts/offer'
import { Page, State } from '../parts/parts'
import { useRights } from '../parts/session'
import { WaitingNotice } from '../parts/waiting'
import { useText } from '../text/text'
import { Managers, OneAPI } from './api'
import { apiList, Policy, Yours } from './api-access'
import { Unconfirmed } from './api-confirmation'
import { APIForm } from './api-form'
import { APIImport } from './api-import'
import { MCPForm } from './mcp'

const APIs = () => (
  <Routes>
    <Route path="/apis/new">
      <New />
    </Route>
    <Route path="/apis/new/mcp">
      <New mcp />
    </Route>
    <Route path="/apis/new/import">
      <APIImport />
    </Route>
    <Route path="/apis/:id">{({ id }) => <OneAPI id={decodeURIComponent(id)} />}</Route>
    <Route>
      <All />
    </Route>
  </Routes>
)
export default APIs

const All = () => {
  const t = useText()
  const { admin } = useRights()
  return (
    <Page
      title={t('apis.title')}
      intro={t('apis.intro')}
      actions={
        <>
          <WriteButton component={Link} href="/apis/new/import" variant="light">
            {t('import.title')}
          </WriteButton>
          <WriteButton component={Link} href="/apis/new/mcp" variant="light">
            {t('mcp.new')}
          </WriteButton>
          <WriteButton component={Link} href="/apis/new">
            {t('apis.new')}
          </WriteButton>
        </>
      }
    >
      <WaitingNotice />
      <Listing
        of={['apis']}
        ask={(page, signal) => call('get', '/admin/v1/apis', { query: page, signal })}
        search={t('common.search_names')}
        rowKey={(a) => a.name}
        empty={t('apis.empty')}
        columns={[
          {
            head: t('common.name'),
            cell: (a) => (
              <>
                <Anchor component={Link} href={`/apis/${idOf(a.name)}`}>
                  {a.name}
                </Anchor>
                <Yours of={a} />
              </>
            ),
          },
          { head: t('apis.context'), cell: (a) => (a.kind === 'mcp' ? `${t('mcp.server')}: ${a.audience?.[0]}` : (a.context ?? '')) },
          { head: t('managers.title'), cell: (a) => <Managers of={a} /> },
          { head: t('subs.policy'), cell: (a) => <Policy of={a} /> },
          {
            head: t('common.status'),
            cell: (a) => (
              <>
                <State on={a.enabled} />
                <Unconfirmed of={a} />
                <DeprecatedBadge of={a} />
              </>
            ),
          },
        ]}
      />
      <BinLink kind="api" />
      <DeletedAPIUsage />
      {admin && (
        <Group gap="xs">
          <Text size="sm" c="dimmed">
            {t('apis.others')}
          </Text>
          <Anchor component={Link} href="/users" size="sm">
            {t('users.title')}
          </Anchor>
        </Group>
      )}
    </Page>
  )
}

const New = ({ mcp }: { mcp?: boolean }) => {
  const t = useText()
  if (mcp)
    return (
      <Page title={t('mcp.new')} intro={t('mcp.intro')} back={apiList}>
        <MCPForm />
      </Page>
    )
  return (
    <Page title={t('apis.new')} back={apiList}>
      <APIForm now={{ name: '', key_managers: 'all', enabled: true }} />
    </Page>
  )
}
