import { NativeSelect, TagsInput, TextInput } from '@mantine/core'
import type { components } from '../api/schema'
import { DurationInput } from '../parts/duration'
import type { Field } from '../parts/fields'
import { wholeOf } from '../parts/parse'
import { RowsInput, type Bound } from '../parts/rows-input'
import { useText } from '../text/text'

type Manager = components['schemas']['KeyManager']

const wide = '1 1 11rem'

const examples = { reference: 'corp_', custom: '[0-9a-f]{32}' }
type Handling = { kind: keyof typeof examples; value: string; order: string }

export const handlingToRows = (rules: Manager['token_handling'] = []) =>
  rules.map(({ kind, value, order }): Handling => ({ kind, value, order: String(order ?? '') }))
export const handlingOf = (rows: Handling[]) => rows.map((row) => ({ ...row, order: wholeOf('token_handling', row.order, true) }))

/** HandlingInput edits the rules that recognise a key manager's opaque tokens. */
export const HandlingInput = (bound: Bound<Handling>) => {
  const t = useText()
  const kinds = (Object.keys(examples) as Handling['kind'][]).map((value) => ({ value, label: t(`managers.handling.${value}`) }))
  return (
    <RowsInput<Handling> {...bound} add={t('managers.handling_add')} blank={{ kind: 'reference', value: '', order: '' }}>
      {(row, change) => (
        <>
          <NativeSelect
            label={t('managers.handling_kind')}
            data={kinds}
            value={row.kind}
            onChange={(e) => change({ kind: e.currentTarget.value as Handling['kind'] })}
          />
          <TextInput
            label={t('apps.value')}
            required
            flex={wide}
            placeholder={examples[row.kind]}
            value={row.value}
            onChange={(e) => change({ value: e.currentTarget.value })}
          />
          <TextInput
            label={t('stores.order')}
            inputMode="numeric"
            w={110}
            value={row.order}
            onChange={(e) => change({ order: e.currentTarget.value })}
          />
        </>
      )}
    </RowsInput>
  )
}

type Limit = { field: string; kind: NonNullable<Manager['constraints']>[string]['kind']; values: string[] }

export const limitsToRows = (limits: Manager['constraints'] = {}) =>
  Object.entries(limits).map(([field, { kind, values }]): Limit => ({ field, kind, values: values.map(String) }))

/** limitsOf returns the merge patch (RFC 7396) that turns `before` into the rows. */
export const limitsOf = (rows: Limit[], before: Manager['constraints'] = {}) =>
  Object.fromEntries([...Object.keys(before).map((field) => [field, null]), ...rows.map(({ field, ...limit }) => [field, limit])])

/** LimitsInput edits the limits on what developers enter in a connector's fields. Each field can have one. */
export const LimitsInput = ({ fields, ...bound }: Bound<Limit> & { fields: Field[] }) => {
  const t = useText()
  const fieldOf = (name: string) => fields.find((f) => f.name === name)
  const blankFor = (field: string): Limit => ({ field, kind: fieldOf(field)?.kind === 'number' ? 'max' : 'enum', values: [] })
  const free = fields.filter((f) => !bound.value.some((row) => row.field === f.name)).map((f) => f.name)
  const kinds = (['max', 'min', 'range', 'enum', 'regex'] as const).map((value) => ({ value, label: t(`managers.limit.${value}`) }))
  return (
    <RowsInput<Limit> {...bound} add={t('managers.limit_add')} blank={free.length ? blankFor(free[0]) : undefined}>
      {(row, change) => (
        <>
          <NativeSelect
            label={t('managers.limit_field')}
            flex="2 1 11rem"
            value={row.field}
            onChange={(e) => change(blankFor(e.currentTarget.value))}
            data={[row.field, ...free].sort().map((value) => ({ value, label: t.connector(fieldOf(value)?.label) ?? value }))}
          />
          <NativeSelect
            label={t('managers.limit_kind')}
            data={kinds}
            value={row.kind}
            onChange={(e) => change({ kind: e.currentTarget.value as Limit['kind'], values: [] })}
          />
          <LimitValues limit={row} field={fieldOf(row.field)} onChange={(values) => change({ values })} />
        </>
      )}
    </RowsInput>
  )
}

const LimitValues = ({ limit, field, onChange }: { limit: Limit; field?: Field; onChange: (values: string[]) => void }) => {
  const t = useText()
  if (limit.kind === 'enum') {
    const label = t('managers.limit_values') + (field?.unit ? ` (${t('unit.second')})` : '')
    const data = field?.kind === 'flag' ? ['true', 'false'] : field?.values
    return <TagsInput label={label} flex={wide} data={data} value={limit.values} onChange={onChange} />
  }
  const labels = limit.kind === 'range' ? [t('audit.since'), t('audit.until')] : [t('managers.limit_value')]
  const values = labels.map((_, i) => limit.values[i] ?? '')
  return labels.map((label, i) => {
    const common = { label, required: true, flex: wide, placeholder: '', value: values[i] }
    return field?.unit && limit.kind !== 'regex' ? (
      <DurationInput key={label} {...common} onChange={(seconds) => onChange(values.with(i, seconds))} />
    ) : (
      <TextInput key={label} {...common} onChange={(e) => onChange(values.with(i, e.currentTarget.value))} />
    )
  })
}
