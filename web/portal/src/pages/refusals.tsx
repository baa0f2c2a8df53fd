import { SimpleGrid, TextInput } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { keepPreviousData } from '@tanstack/react-query'
import { useState } from 'react'
import { useSearch } from 'wouter'
import { useGet } from '../api/queries'
import { Failure } from '../parts/failure'
import { Loading, Page } from '../parts/parts'
import { Picker } from '../parts/picker'
import { RefusalRows } from '../parts/usage'
import { useText } from '../text/text'

/** Refusals lists the tenant's recently refused requests. ?request_id and ?client_id fill in the filters. */
const Refusals = () => {
  const search = useSearch()
  return <List given={new URLSearchParams(search)} key={search} />
}
export default Refusals

const List = ({ given }: { given: URLSearchParams }) => {
  const t = useText()
  const [typed, setTyped] = useState({ request: given.get('request_id') ?? '', client: given.get('client_id') ?? '' })
  const [asked] = useDebouncedValue(typed, 300)
  const query = {
    request_id: asked.request.trim() || undefined,
    client_id: asked.client.trim() || undefined,
    consistency: 'stale' as const,
  }
  const found = useGet(['refusals', query], '/admin/v1/refusals', { query }, { placeholderData: keepPreviousData, refetchInterval: 10_000 })
  return (
    <Page title={t('refusals.title')} intro={t('refusals.intro')}>
      <SimpleGrid cols={{ base: 1, sm: 2 }}>
        <TextInput
          label={t('refusals.request_id')}
          value={typed.request}
          onChange={(e) => setTyped({ ...typed, request: e.currentTarget.value })}
        />
        <Picker of="clients" label={t('refusals.client_id')} value={typed.client} onChange={(client) => setTyped({ ...typed, client })} />
      </SimpleGrid>
      <Failure error={found.error} />
      {found.isPending && <Loading />}
      {found.data && <RefusalRows rows={found.data.items} complete={found.data.complete} />}
    </Page>
  )
}
