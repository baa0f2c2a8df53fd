import { Alert, Group, SimpleGrid, Stack, Text, Textarea } from '@mantine/core'
import { useState } from 'react'
import { WouldPass } from '../parts/carried'
import { bare, bytes, partsOf } from '../parts/jwt'
import { Copyable, Page } from '../parts/parts'
import { moment, span, useText } from '../text/text'

/** endOf returns the expiry of a Keyraft opaque token, in seconds. The token begins with its expiry minute. */
const endOf = (token: string) => {
  try {
    const b = bytes(token.slice(4, 12))
    return new DataView(b.buffer).getUint32(0) * 60
  } catch {
    return 0
  }
}

const Decode = () => {
  const t = useText()
  const [pasted, setPasted] = useState('')
  const token = bare(pasted)
  const read = partsOf(token)
  const exp = Number(read?.payload.exp ?? 0)
  const left = exp * 1000 - Date.now()
  return (
    <Page title={t('decode.title')} intro={t('decode.intro')}>
      <Textarea
        label={t('decode.token')}
        autosize
        minRows={4}
        spellCheck={false}
        value={pasted}
        onChange={(e) => setPasted(e.currentTarget.value)}
        styles={{ input: { fontFamily: 'var(--mantine-font-family-monospace)' } }}
      />
      {(read || token.startsWith('kr1_')) && (
        <Group>
          <WouldPass token={token} />
        </Group>
      )}
      {token.startsWith('kr1_') && <Alert>{t('decode.opaque', { time: moment(t, endOf(token)) })}</Alert>}
      {token && !read && !token.startsWith('kr1_') && (
        <Alert color="yellow" role="status">
          {t('decode.not')}
        </Alert>
      )}
      {read && (
        <Stack>
          {exp > 0 && (
            <Text role="status">
              {left > 0 ? t('decode.valid', { time: span(t, left) }) : t('decode.expired', { time: span(t, -left) })}
            </Text>
          )}
          <SimpleGrid cols={{ base: 1, md: 2 }}>
            <Copyable label={t('decode.header')} value={JSON.stringify(read.header, null, 2)} />
            <Copyable label={t('decode.payload')} value={JSON.stringify(read.payload, null, 2)} />
          </SimpleGrid>
        </Stack>
      )}
    </Page>
  )
}
export default Decode
