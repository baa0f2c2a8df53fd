import { Box, Input, Stack, Text, TextInput } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { useRef, useState } from 'react'
import { useText } from '../text/text'
import { words } from './parse'

// These patterns match a partly typed URL. Errors are hidden while the user types the scheme. Errors about the host
// appear only when the user pauses.
const atScheme = /^[^:/]*:?\/{0,2}$/
const atHost = /^[^:/]*:\/\/[^/]*$/

/** written trims the lines and drops empty lines. */
export const written = (lines: string[]) => lines.map((s) => s.trim()).filter(Boolean)

type Form = { errorAt: (place: string) => string | undefined; warningsAt: (place: string) => string[] }

/**
 * Callbacks edits redirect URIs, with one field per URI and an empty field for adding one. Each field shows the server's
 * validation result.
 */
export const Callbacks = ({
  value,
  onChange,
  form,
  required,
  description,
}: {
  value: string[]
  onChange: (lines: string[]) => void
  form: Form
  required?: boolean
  description?: string
}) => {
  const t = useText()
  const [typing, setTyping] = useState<number>()
  const [left, setLeft] = useState(false)
  const leaving = useRef<number>(undefined)
  const [rested] = useDebouncedValue(value, 1500)
  const shown = value.at(-1) === '' ? value : [...value, '']
  const errorOf = (line: string, i: number) => {
    if (!line) return i === 0 && left ? form.errorAt('redirect_uris') : undefined // at least one URI is required
    if (i === typing && (atScheme.test(line) || (atHost.test(line) && rested !== value))) return undefined
    return form.errorAt(`redirect_uris[${written(value.slice(0, i)).length}]`)
  }
  return (
    <Box
      component="fieldset"
      p={0}
      m={0}
      bd={0}
      miw={0}
      onFocus={() => clearTimeout(leaving.current)}
      onBlur={(e) => {
        if (e.currentTarget.contains(e.relatedTarget)) return
        leaving.current = window.setTimeout(() => {
          // delay the layout shift, so that it does not disturb a click
          setLeft(true)
          onChange(written(value)) // remove the empty fields
        }, 250)
      }}
    >
      <Box component="legend" p={0}>
        <Input.Label labelElement="div" required={required}>
          {t('clients.redirects')}
        </Input.Label>
      </Box>
      <Text size="xs" c="dimmed" mb={6}>
        {description ?? t('clients.redirects_help')}
      </Text>
      <Stack gap="xs">
        {shown.map((line, i) => {
          const error = errorOf(line, i)
          return (
            <TextInput
              key={i}
              inputMode="url"
              autoComplete="off"
              spellCheck={false}
              aria-label={t('clients.redirect', { n: i + 1 })}
              placeholder={i === 0 ? 'https://' : t('clients.redirect_more')}
              value={line}
              required={required && i === 0}
              error={error}
              description={line && !error && form.warningsAt(`redirect_uris[${written(value.slice(0, i)).length}]`).join(' ')}
              inputWrapperOrder={['input', 'description', 'error']}
              wrapperProps={{ 'aria-live': 'polite' }}
              onChange={(e) => onChange(shown.with(i, e.currentTarget.value))}
              onFocus={() => setTyping(i)}
              onBlur={() => setTyping(undefined)}
              onPaste={(e) => {
                const several = words(e.clipboardData.getData('text'))
                if (several.length < 2) return
                e.preventDefault()
                onChange(written([...shown.slice(0, i), ...several, ...shown.slice(i + 1)]))
              }}
            />
          )
        })}
      </Stack>
    </Box>
  )
}
