import { Anchor, Group } from '@mantine/core'
import { Link } from 'wouter'
import { call } from '../api/client'
import { BinLink } from '../parts/bin'
import { DeletedAPIUsage } from '../parts/calls-of-api'
import { titleIn } from '../parts/catalogue'
import { APIState } from '../parts/deprecation'
import { Listing } from '../parts/listing'
import { idOf } from '../parts/mapping'
import { WriteButton } from '../parts/offer'
import { Hint, Page, Small, To } from '../parts/parts'
import { Routes } from '../parts/routes'
import { useRights } from '../parts/session'
import { WaitingNotice } from '../parts/waiting'
import { useText } from '../text/text'
import { Managers, OneAPI } from './api'
import { apiList, Policy, Yours } from './api-access'
import { APIForm } from './api-form'
import { APIImport } from './api-import'
import { MCPForm } from './mcp'

const APIs = () => (
  <Routes of={{ '/apis/new': New, '/apis/new/mcp': NewMCP, '/apis/new/import': APIImport, '/apis/:id': OneAPI }} list={All} />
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
                <To page={`/apis/${idOf(a.name)}`}>{a.name}</To>
                <Yours of={a} />
                {a.title && <Small>{titleIn(a)}</Small>}
              </>
            ),
          },
          { head: t('apis.context'), cell: (a) => (a.kind === 'mcp' ? `${t('mcp.server')}: ${a.audience?.[0]}` : (a.context ?? '')) },
          { head: t('managers.title'), cell: (a) => <Managers of={a} /> },
          { head: t('subs.policy'), cell: (a) => <Policy of={a} /> },
          {
            head: t('common.status'),
            cell: (a) => <APIState of={a} />,
          },
        ]}
      />
      <BinLink kind="api" />
      <DeletedAPIUsage />
      {admin && (
        <Group gap="xs">
          <Hint>{t('apis.others')}</Hint>
          <Anchor component={Link} href="/users" size="sm">
            {t('users.title')}
          </Anchor>
        </Group>
      )}
    </Page>
  )
}

const NewMCP = () => {
  const t = useText()
  return (
    <Page title={t('mcp.new')} intro={t('mcp.intro')} back={apiList}>
      <MCPForm />
    </Page>
  )
}

const New = () => {
  const t = useText()
  return (
    <Page title={t('apis.new')} back={apiList}>
      <APIForm now={{ name: '', key_managers: 'all', enabled: true }} />
    </Page>
  )
}
