import { Alert, SimpleGrid, Stack, Text, Textarea } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { call } from '../api/client'
import type { components } from '../api/schema'
import { useText } from '../text/text'
import { Failure } from './failure'
import { partsOf } from './jwt'
import { Copyable, Hint } from './parts'

type Rules = Omit<components['schemas']['ClaimsPreviewRequest'], 'claims'>

/**
 * ClaimsTrial previews how claim rules, including unsaved rules, apply to a token. The browser decodes the token and
 * sends only its claims. The server evaluates them as a gateway would.
 */
export const ClaimsTrial = ({ rules }: { rules: Rules }) => {
  const t = useText()
  const [token, setToken] = useState('')
  const payload = partsOf(token)?.payload
  const [asked] = useDebouncedValue(payload ? JSON.stringify({ ...rules, claims: payload }) : '', 250)
  const read = useQuery({
    queryKey: ['claims', asked],
    enabled: asked !== '',
    placeholderData: keepPreviousData,
    queryFn: ({ signal }) => call('post', '/admin/v1/claims/preview', { body: JSON.parse(asked), signal }),
  })
  return (
    <Stack>
      <Textarea
        label={t('managers.try_token')}
        description={t('managers.try_token_help')}
        autosize
        minRows={2}
        maxRows={6}
        spellCheck={false}
        value={token}
        onChange={(e) => setToken(e.currentTarget.value)}
        error={token && !payload ? t('decode.not') : undefined}
      />
      {payload && <Failure error={read.error} />}
      {payload && read.data && !read.error && (
        <Stack gap="xs" role="status">
          <SimpleGrid cols={{ base: 1, sm: 3 }}>
            {(
              [
                ['explain.client', read.data.client_id],
                ['explain.subject', read.data.sub],
                ['clients.scope', read.data.scope],
              ] as const
            ).map(([label, value]) => (
              <div key={label}>
                <Hint>{t(label)}</Hint>
                <Text size="sm" fw={600} style={{ overflowWrap: 'anywhere' }}>
                  {value || '–'}
                </Text>
              </div>
            ))}
          </SimpleGrid>
          {read.data.refusal ? (
            <Alert color="red" role="note" title={t('managers.would_refuse')}>
              {read.data.refusal}
            </Alert>
          ) : (
            <Text size="sm">{t(read.data.for_user ? 'managers.for_user' : 'managers.not_for_user')}</Text>
          )}
          <Copyable label={t('managers.read_as')} value={JSON.stringify(read.data.claims, null, 2)} />
        </Stack>
      )}
    </Stack>
  )
}
