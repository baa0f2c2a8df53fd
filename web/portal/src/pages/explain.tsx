import { Alert, NativeSelect, SimpleGrid, Text, Textarea, TextInput } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { useQuery } from '@tanstack/react-query'
import { useSearch } from 'wouter'
import { call } from '../api/client'
import { useAct } from '../parts/act'
import { useCarried } from '../parts/carried'
import { methods, useForm } from '../parts/form'
import { bare } from '../parts/jwt'
import { Page, Section } from '../parts/parts'
import { Picker } from '../parts/picker'
import { Ref } from '../parts/record'
import { useResultOf } from '../parts/result'
import { Form, Submit } from '../parts/submit'
import { useText } from '../text/text'

/** Explain shows why a token is accepted or rejected. The URL can preselect the API, as in ?api=orders. */
const Explain = () => {
  const t = useText()
  const form = useForm({
    token: useCarried(),
    api: new URLSearchParams(useSearch()).get('api') ?? '',
    method: 'GET',
    url: '',
    tool: '',
    address: '',
  })
  const v = form.values
  const [search] = useDebouncedValue(v.api, 200)
  const mcp = useQuery({
    queryKey: ['apis', 'is MCP', search],
    enabled: search !== '',
    queryFn: async ({ signal }) =>
      (await call('get', '/admin/v1/apis', { query: { search }, signal })).items.some((a) => a.name === search && a.kind === 'mcp'),
  }).data
  const ask = useAct(
    () =>
      call('post', '/admin/v1/explain', {
        body: {
          token: bare(v.token),
          api: v.api || undefined,
          address: v.address || undefined,
          ...(v.url && { method: v.method, url: v.url }),
          ...(mcp && v.tool && { tool: v.tool }),
        },
      }),
    [],
  )
  useResultOf(ask, v)
  const answer = ask.data
  return (
    <Page title={t('explain.title')} intro={t('explain.intro')}>
      <Form reads of={form} act={ask}>
        <Textarea label={t('decode.token')} required autosize minRows={3} maxRows={10} spellCheck={false} {...form.text('token')} />
        <SimpleGrid cols={{ base: 1, sm: 3 }}>
          <Picker
            of="apis"
            label={t('explain.api')}
            description={t('explain.api_help')}
            placeholder={t('common.optional')}
            {...form.pick('api')}
          />
          <NativeSelect label={t('apis.method')} description={t('explain.method_help')} data={methods} {...form.text('method')} />
          <TextInput label={t('apis.path')} description={t('explain.path_help')} placeholder="/orders/7" {...form.text('url')} />
          {bare(v.token).startsWith('krk1_') && (
            <TextInput label={t('api_keys.address')} placeholder="192.0.2.7" {...form.text('address')} />
          )}
        </SimpleGrid>
        {mcp && <TextInput label={t('mcp.tool')} description={t('mcp.explain_help')} {...form.text('tool')} />}
        <Submit label={t('explain.do')} />
      </Form>
      {answer && (
        <Section title={answer.accepted ? t('explain.accepted') : t('explain.refused', { reason: answer.reason })}>
          <Alert role="status" color={answer.accepted ? 'green' : 'red'}>
            {answer.detail}
          </Alert>
          {answer.scope && (
            <Text size="sm" mt="sm">
              {t('explain.enough')}: {answer.scope}
            </Text>
          )}
          <Text size="sm" mt="sm">
            {t('explain.rule')}: {answer.rule}
          </Text>
          {answer.key_manager && (
            <Text size="sm">
              {t('explain.key_manager')}: <Ref of="managers" value={answer.key_manager} />
            </Text>
          )}
        </Section>
      )}
    </Page>
  )
}
export default Explain
