import { Badge, Group } from '@mantine/core'
import { Link, useSearch } from 'wouter'
import { call } from '../api/client'
import { BinLink } from '../parts/bin'
import { Listing } from '../parts/listing'
import { builtIn } from '../parts/mapping'
import { WriteButton } from '../parts/offer'
import { Page, State } from '../parts/parts'
import { isLoaded, Ref, Unloaded } from '../parts/record'
import { Routes } from '../parts/routes'
import { useText } from '../text/text'
import { back, OneManager, useConnectors } from './key-manager'
import { NewManagerForm } from './key-manager-form'
import { PendingChanges } from './key-manager-pending'

const KeyManagers = () => <Routes of={{ '/key-managers/new': New, '/key-managers/:id': OneManager }} list={All} />
export default KeyManagers

const All = () => {
  const t = useText()
  const products = useConnectors().data
  return (
    <Page
      title={t('managers.title')}
      intro={t('managers.intro')}
      actions={
        <WriteButton component={Link} href="/key-managers/new">
          {t('managers.new')}
        </WriteButton>
      }
    >
      <Listing
        of={['managers']}
        ask={(page, signal) => call('get', '/admin/v1/key-managers', { query: page, signal })}
        search={t('common.search_names')}
        rowKey={(m) => m.name}
        empty=""
        columns={[
          { head: t('common.name'), cell: (m) => <Ref of="managers" value={m.name} name={m.display_name} /> },
          {
            head: t('managers.type'),
            cell: (m) =>
              m.type === builtIn
                ? t('managers.own_product')
                : (t.connector(products?.find((c) => c.type === m.type)?.display_name) ?? m.type),
          },
          { head: t('issuers.issuer'), cell: (m) => m.issuer ?? '' },
          {
            head: t('common.status'),
            cell: (m) => (
              <Group gap={4}>
                <State on={m.enabled} />
                {m.global && <Badge>{t('managers.global')}</Badge>}
              </Group>
            ),
          },
        ]}
      />
      <BinLink kind="key-manager" />
      <PendingChanges />
    </Page>
  )
}

/** New adds a key manager. ?name suggests a name. */
const New = () => {
  const t = useText()
  const name = new URLSearchParams(useSearch()).get('name') ?? ''
  const connectors = useConnectors()
  if (!isLoaded(connectors)) return <Unloaded query={connectors} title={t('managers.new')} back={back} />
  return (
    <Page title={t('managers.new')} intro={t('managers.url_intro')} back={back}>
      <NewManagerForm name={name} connectors={connectors.data.filter((c) => c.type !== builtIn)} />
    </Page>
  )
}
