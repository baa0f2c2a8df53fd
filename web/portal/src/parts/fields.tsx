import { Button, Checkbox, MultiSelect, NativeSelect, PasswordInput, Stack, TagsInput, Text, TextInput } from '@mantine/core'
import { useEffect, useState } from 'react'
import type { components } from '../api/schema'
import { useText } from '../text/text'
import { DurationInput } from './duration'
import { PemInput } from './server-tls'

export type Field = components['schemas']['ConnectorField']
/** Values holds a connector's field values. A secret that the server has stored appears as { set: true }. */
export type Values = Record<string, unknown>

const list = (v: unknown) => (Array.isArray(v) ? v.map(String) : v === undefined || v === '' ? [] : [String(v)])

/** FewFields shows the main fields. If there are many optional fields, it collapses them. */
export const FewFields = (of: Parameters<typeof Fields>[0]) => {
  const t = useText()
  const [waiting] = useState(() => {
    const empty = of.fields.filter((f) => !f.required && list(of.values[f.name]).length === 0).map((f) => f.name)
    return empty.length > 3 ? empty : []
  })
  const [open, setOpen] = useState(false)
  const wrong = waiting.some((name) => of.errorOf?.(name))
  useEffect(() => {
    if (wrong) setOpen(true)
  }, [wrong])
  return (
    <>
      <Fields {...of} fields={of.fields.filter((f) => !waiting.includes(f.name))} />
      {waiting.length > 0 && (
        <details open={open} onToggle={(e) => setOpen(e.currentTarget.open)}>
          <summary style={{ cursor: 'pointer' }}>
            <Text span size="sm" fw={500}>
              {t('common.advanced')}
            </Text>
          </summary>
          <Stack mt="sm">
            <Fields {...of} fields={of.fields.filter((f) => waiting.includes(f.name))} />
          </Stack>
        </details>
      )}
    </>
  )
}

/** Fields renders a form from the fields that a connector declares, so a new connector needs no portal code. */
export const Fields = ({
  fields,
  values,
  onChange,
  errorOf,
  exists,
}: {
  fields: Field[]
  values: Values
  onChange: (v: Values) => void
  errorOf?: (name: string) => string | undefined
  exists?: boolean
}) => {
  const t = useText()
  const set = (name: string, value: unknown) => onChange({ ...values, [name]: value })
  return fields.map((f) => {
    const kept = typeof values[f.name] === 'object' && !Array.isArray(values[f.name])
    const common = {
      key: f.name,
      label: t.connector(f.label),
      description: t.connector(f.help),
      required: f.required && !(f.secret && kept),
      disabled: exists && f.fixed_after_creation,
      error: errorOf?.(f.name),
    }
    const value = kept ? '' : (list(values[f.name] ?? f.default)[0] ?? '')
    const text = { ...common, value, onChange: (e: { currentTarget: { value: string } }) => set(f.name, e.currentTarget.value) }
    if (f.secret) {
      const Input = f.name === 'private_key' ? PemInput : PasswordInput
      return (
        <div key={f.name}>
          <Input {...text} key={f.name} autoComplete="off" placeholder={kept ? t('managers.secret_kept') : ''} />
          {kept && !f.required && (
            <Button variant="subtle" size="compact-sm" onClick={() => set(f.name, '')}>
              {t('managers.secret_remove')}
            </Button>
          )}
        </div>
      )
    }
    if (f.unit === 'seconds') return <DurationInput {...common} key={f.name} value={value} onChange={(seconds) => set(f.name, seconds)} />
    if (f.kind === 'flag')
      return <Checkbox {...common} key={f.name} checked={value === 'true'} onChange={(e) => set(f.name, String(e.currentTarget.checked))} />
    if (f.multiple && f.values?.length)
      return (
        <MultiSelect {...common} key={f.name} data={f.values} value={list(values[f.name] ?? f.default)} onChange={(v) => set(f.name, v)} />
      )
    if (f.multiple) return <TagsInput {...common} key={f.name} value={list(values[f.name] ?? f.default)} onChange={(v) => set(f.name, v)} />
    if (f.values?.length) return <NativeSelect {...text} key={f.name} data={f.required ? f.values : ['', ...f.values]} />
    return (
      <TextInput {...text} key={f.name} type={f.kind === 'url' ? 'url' : 'text'} inputMode={f.kind === 'number' ? 'numeric' : undefined} />
    )
  })
}
