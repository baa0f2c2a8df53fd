import { Stack } from '@mantine/core'
import { Link } from 'wouter'
import { base, call } from '../api/client'
import { BinLink } from '../parts/bin'
import { fewRows, Listing } from '../parts/listing'
import { idOf } from '../parts/mapping'
import { WriteButton } from '../parts/offer'
import { Copyable, Page, Section, State, To } from '../parts/parts'
import { Routes } from '../parts/routes'
import { useText } from '../text/text'
import { NewProvider, OneProvider } from './identity-provider'
import { at } from './provider-list'
import { NewService, OneService } from './service-provider'

const Elsewhere = () => (
  <Routes
    of={{
      [`${at}/new`]: NewProvider,
      [`${at}/new-application`]: NewService,
      [`${at}/provider/:id`]: OneProvider,
      [`${at}/application/:id`]: OneService,
    }}
    list={All}
  />
)
export default Elsewhere

const All = () => {
  const t = useText()
  return (
    <Page title={t('providers.title')} intro={t('providers.intro')}>
      <Section
        title={t('providers.providers')}
        intro={t('providers.providers_help')}
        actions={
          <WriteButton size="xs" component={Link} href={`${at}/new`}>
            {t('providers.new_provider')}
          </WriteButton>
        }
      >
        <Listing
          of={['providers']}
          ask={(page, signal) => call('get', '/admin/v1/identity-providers', { query: { ...page, limit: fewRows }, signal })}
          search={t('common.search_names')}
          rowKey={(p) => p.name}
          empty={t('providers.no_provider')}
          columns={[
            {
              head: t('common.name'),
              cell: (p) => <To page={`${at}/provider/${idOf(p.name)}`}>{p.display_name || p.name}</To>,
            },
            { head: t('providers.kind'), cell: (p) => (p.kind === 'saml' ? 'SAML 2.0' : 'OpenID Connect') },
            { head: t('issuers.issuer'), cell: (p) => p.issuer ?? '' },
            { head: t('common.status'), cell: (p) => <State on={p.enabled ?? true} /> },
          ]}
        />
        <BinLink kind="identity-provider" />
      </Section>
      <Section
        title={t('providers.services')}
        intro={t('providers.services_help')}
        actions={
          <WriteButton size="xs" component={Link} href={`${at}/new-application`}>
            {t('providers.new_service')}
          </WriteButton>
        }
      >
        <Stack>
          <Listing
            of={['services']}
            ask={(page, signal) => call('get', '/admin/v1/service-providers', { query: { ...page, limit: fewRows }, signal })}
            search={t('common.search_names')}
            rowKey={(s) => s.entity_id}
            empty={t('providers.no_service')}
            columns={[
              {
                head: t('common.name'),
                cell: (s) => <To page={`${at}/application/${idOf(s.entity_id)}`}>{s.display_name || s.entity_id}</To>,
              },
              { head: t('providers.entity'), cell: (s) => s.entity_id },
              { head: t('common.status'), cell: (s) => <State on={s.enabled ?? true} /> },
            ]}
          />
          <Copyable label={t('providers.our_metadata')} value={`${location.origin}${base}/saml/metadata`} />
        </Stack>
      </Section>
    </Page>
  )
}
