import { Button, CloseButton, Group, Input, Stack, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import { useText } from '../text/text'
import type { Pair } from './mapping'
import { Picker } from './picker'

export type Bound<T> = { value: T[]; onChange: (rows: T[]) => void; error?: string }
type Props<T> = Bound<T> & {
  label?: string
  add: string
  /** the row that the button adds; without it there is no button */
  blank?: T
  /** draws a frame around each row, for rows of several lines */
  framed?: boolean
  children: (row: T, change: (part: Partial<T>) => void) => ReactNode
}

/** RowsInput edits a list whose entries have several fields. */
export const RowsInput = <T,>({ value, onChange, error, label, add, blank, framed, children }: Props<T>) => {
  const t = useText()
  return (
    <Stack gap="xs" role="group" aria-label={label}>
      {label && <Input.Label labelElement="div">{label}</Input.Label>}
      {value.map((row, i) => (
        <Group
          key={i}
          align={framed ? 'flex-start' : 'flex-end'}
          gap="xs"
          wrap={framed ? 'nowrap' : 'wrap'}
          className={framed ? 'framed' : undefined}
        >
          {children(row, (part) => onChange(value.with(i, { ...row, ...part })))}
          <CloseButton size="lg" aria-label={t('common.remove_row', { n: i + 1 })} onClick={() => onChange(value.toSpliced(i, 1))} />
        </Group>
      ))}
      {error && <Input.Error role="alert">{error}</Input.Error>}
      {blank && (
        <Group>
          <Button variant="default" onClick={() => onChange([...value, blank])}>
            {add}
          </Button>
        </Group>
      )}
    </Stack>
  )
}

/** RoleMappingInput edits which external groups or roles give which roles. */
export const RoleMappingInput = ({ label, value, onChange, error }: Bound<Pair> & { label: string }) => {
  const t = useText()
  return (
    <RowsInput<Pair> label={label} value={value} onChange={onChange} error={error} add={t('mapping.add')} blank={{ remote: '', local: '' }}>
      {(row, change) => (
        <>
          <TextInput
            label={t('mapping.remote')}
            required
            flex="2 1 11rem"
            value={row.remote}
            onChange={(e) => change({ remote: e.currentTarget.value })}
          />
          <Picker
            of="roles"
            label={t('mapping.role')}
            required
            flex="1 1 11rem"
            value={row.local}
            onChange={(local) => change({ local })}
          />
        </>
      )}
    </RowsInput>
  )
}
