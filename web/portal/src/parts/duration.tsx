import { TextInput, type TextInputProps } from '@mantine/core'
import { useId, useState } from 'react'
import { duration, unitOf, units, useText, type Unit } from '../text/text'

/** toSeconds converts what was typed. The server judges anything but a plain number: it knows 8h, and -1 for "never". */
const toSeconds = (amount: string, unit: Unit) => {
  const text = amount.trim()
  return /^(\d+\.?\d*|\.\d+)$/.test(text) ? String(Number((Number(text) * units[unit]).toFixed(6))) : text
}

const fromSeconds = (seconds: string, fallback: Unit) => {
  if (!(Number(seconds) > 0)) return { amount: seconds, unit: fallback }
  const unit = unitOf(Number(seconds))
  return { amount: String(Number(seconds) / units[unit]), unit }
}

type Props = Omit<TextInputProps, 'value' | 'onChange'> & {
  /** in seconds, or empty for the default */
  value: string
  onChange: (seconds: string) => void
  /** the default in seconds, if it is known */
  preset?: number
  /** the unit that an empty field starts with */
  unit?: Unit
}

/** DurationInput is the field for every duration: a number and its unit. */
export const DurationInput = ({ value, onChange, preset, unit: usual = preset ? unitOf(preset) : 'minute', ...rest }: Props) => {
  const t = useText()
  const id = useId()
  const [typed, setTyped] = useState(fromSeconds(value, usual))
  const { amount, unit } = toSeconds(typed.amount, typed.unit) === value ? typed : fromSeconds(value, usual)
  const change = (amount: string, unit: Unit) => {
    setTyped({ amount, unit })
    onChange(toSeconds(amount, unit))
  }
  const choice = (
    <select
      className="unit"
      aria-label={t('unit.label')}
      aria-describedby={`${id}-label`}
      disabled={rest.disabled}
      value={unit}
      onChange={(e) => change(amount, e.currentTarget.value as Unit)}
    >
      {(Object.keys(units) as Unit[]).map((name) => (
        <option key={name} value={name}>
          {t(`unit.${name}`)}
        </option>
      ))}
    </select>
  )
  return (
    <TextInput
      id={id}
      maw={580}
      inputMode="decimal"
      autoComplete="off"
      rightSection={choice}
      rightSectionWidth={112}
      rightSectionPointerEvents="all"
      placeholder={preset ? t('policy.default', { n: duration(t, preset) }) : t('common.default')}
      value={amount}
      onChange={(e) => change(e.currentTarget.value, unit)}
      {...rest}
    />
  )
}
