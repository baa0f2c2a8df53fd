import { Box, Group } from '@mantine/core'
import { Link, useSearch } from 'wouter'
import { Brand } from '../parts/brand'
import { useEntry } from '../parts/catalogue'
import { Loading } from '../parts/parts'
import { LanguageChoice, Theme } from '../parts/preferences'
import { SessionContext, type Session } from '../parts/session'
import type { Language } from '../text/text'
import Catalogue from './catalogue'
import { SignIn } from './sign-in'

/** Visitor shows the catalogue to somebody who is not signed in. For an API that she cannot read so, it asks her to sign in. */
const Visitor = ({ visitor, language }: { visitor: Session; language: (l: Language) => void }) => {
  const entry = useEntry(new URLSearchParams(useSearch()).get('api'))
  if (entry.isLoading) return <Loading />
  if (entry.data === null) return <SignIn visitor={visitor} language={language} />
  return (
    <SessionContext value={visitor}>
      <Box component="header" className="visitor">
        <Group gap="xs" h={56} maw={1200} mx="auto" wrap="nowrap">
          <Link href="/catalogue" className="brand">
            <Brand />
          </Link>
          <Group gap="xs" ml="auto" wrap="nowrap" flex="none">
            <LanguageChoice choose={language} />
            <Theme />
          </Group>
        </Group>
      </Box>
      <Box component="main" id="content" mih="calc(100vh - 57px)" p={{ base: 'md', sm: 'lg' }}>
        <Box maw={1200} mx="auto">
          <Catalogue />
        </Box>
      </Box>
    </SessionContext>
  )
}
export default Visitor
