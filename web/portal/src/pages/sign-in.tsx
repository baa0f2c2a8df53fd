import { Alert, Anchor, Button, Center, Divider, Group, Paper, PasswordInput, Stack, Text, Title } from '@mantine/core'
import { useEffect, useState } from 'react'
import { Link, useLocation } from 'wouter'
import { base, brand, send } from '../api/client'
import { useAct } from '../parts/act'
import { Brand } from '../parts/brand'
import { useForm } from '../parts/form'
import { LanguageChoice, Theme } from '../parts/preferences'
import type { Session } from '../parts/session'
import { Form, FormFailure } from '../parts/submit'
import { hasText, useText, type Language } from '../text/text'

/** SignIn is the page for users who are not signed in. */
export const SignIn = ({ visitor, language }: { visitor: Session; language: (l: Language) => void }) => {
  const t = useText()
  const [at] = useLocation()
  const query = new URLSearchParams(location.search)
  const wrong = `sign_in.error.${query.get('error')}`
  query.delete('error')
  const to = at === '/' ? '' : `${at}${query.size ? `?${query}` : ''}`
  const [showsToken, setShowsToken] = useState(!visitor.partners)
  useEffect(() => {
    document.title = t('sign_in.title')
  }, [t])
  return (
    <Center component="main" mih="100vh" p="md" bg={brand.background || undefined}>
      <Stack w="100%" maw={420}>
        <Paper withBorder p="xl" shadow="sm">
          <Stack>
            <div className="brand">
              <Brand />
            </div>
            <Title order={1} size="h3">
              {t('sign_in.title')}
            </Title>
            {hasText(wrong) && (
              <Alert color="yellow" role="alert">
                {t(wrong)}
              </Alert>
            )}
            <Text size="sm">{t(visitor.partners ? 'sign_in.partner_help' : 'sign_in.user_help')}</Text>
            <Button component="a" size="md" href={`${base}/portal/login?${new URLSearchParams({ to, locale: t.language })}`}>
              {t('sign_in.user')}
            </Button>
            {visitor.sign_up && (
              <Button
                component="a"
                size="md"
                variant="default"
                href={`${base}/sign-up?${new URLSearchParams({ to, ui_locales: t.language })}`}
              >
                {t('sign_in.sign_up')}
              </Button>
            )}
            {visitor.catalogue && (
              <Anchor component={Link} href="/catalogue" ta="center" underline="always">
                {t('catalogue.browse')}
              </Anchor>
            )}
            <Divider />
            {showsToken ? (
              <TokenForm help={visitor.no_users ? t('sign_in.token_help') : undefined} />
            ) : (
              <Anchor component="button" size="sm" c="dimmed" onClick={() => setShowsToken(true)}>
                {t('sign_in.operators')}
              </Anchor>
            )}
            <Group gap="xs" justify="center">
              <LanguageChoice choose={language} />
              <Theme />
            </Group>
          </Stack>
        </Paper>
      </Stack>
    </Center>
  )
}

/** TokenForm signs in with an admin token, and stays at the current address. */
export const TokenForm = ({ help }: { help?: string }) => {
  const t = useText()

  const form = useForm({ token: '' })
  const signIn = useAct(async () => {
    await send('/portal/session/token', {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ token: form.values.token.trim().replace(/^Bearer\s+/i, '') }),
    })
    location.reload() // the page's Content Security Policy depends on the user
  }, [])
  return (
    <Form reads of={form} act={signIn}>
      <PasswordInput
        label={t('sign_in.token_label')}
        description={help}
        autoComplete="off"
        autoFocus={Boolean(help)}
        required
        withAsterisk={false}
        {...form.text('token')}
      />
      <FormFailure />
      <Button type="submit" variant="default" loading={signIn.isPending || signIn.isSuccess}>
        {t('sign_in.token')}
      </Button>
    </Form>
  )
}
