import { NativeSelect, useComputedColorScheme, useMantineColorScheme } from '@mantine/core'
import { languages, useText, type Language } from '../text/text'
import { Sun } from './icons'
import { IconButton } from './parts'

export const LanguageChoice = ({ choose }: { choose: (l: Language) => void }) => {
  const t = useText()
  return (
    <NativeSelect
      size="xs"
      aria-label={t('app.language')}
      value={t.language}
      onChange={(e) => choose(e.currentTarget.value as Language)}
      data={Object.entries(languages).map(([value, label]) => ({ value, label }))}
    />
  )
}

export const Theme = () => {
  const t = useText()
  const { setColorScheme } = useMantineColorScheme()
  const now = useComputedColorScheme('light')
  return (
    <IconButton label={t('app.theme')} onClick={() => setColorScheme(now === 'dark' ? 'light' : 'dark')}>
      <Sun />
    </IconButton>
  )
}
