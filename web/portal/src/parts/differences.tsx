import type { Key } from '../text/en'
import { moment, useText, type Text } from '../text/text'
import { labelOf, type Labels } from './labels'
import { isObject, without } from './merge'
import { secondsOf } from './time'

export type Difference = { name: string; before: unknown; after: unknown }

/** The labels of what many records have. A dialog has no field for them. */
const common: Partial<Record<string, Key>> = {
  state: 'common.status',
  status: 'common.status',
  enabled: 'common.enabled',
  name: 'common.name',
  description: 'common.description',
  key_type: 'subs.keys',
  plan: 'plans.plan',
}

/** nameField returns a field's label. `earlier` has those of the fields that may have left the page. */
export const nameField = (t: Text, name: string, earlier?: Labels) =>
  labelOf(t, name) ?? earlier?.get(name) ?? (common[name] ? t(common[name]) : name.replaceAll('_', ' '))

const describe = (value: unknown): string => {
  if (Array.isArray(value)) return value.map(describe).join('; ')
  if (!isObject(value)) return String(value ?? '')
  const members = Object.entries(value).filter(([, member]) => member)
  return members.map(([name, member]) => (member === true ? name : `${name}: ${describe(member)}`)).join(', ')
}

/** Differences shows what a colleague has changed. Of a list, it shows only the items that differ. */
export const Differences = ({ of, labels }: { of: Difference[]; labels?: Labels }) => {
  const t = useText()
  const side = (name: string, value: unknown, other: unknown) => {
    if (typeof (value ?? other) === 'boolean') return t(value ? 'common.yes' : 'common.no')
    if (typeof value === 'number' && /_(at|until)$/.test(name)) return moment(t, value)
    if (typeof value === 'string' && /^\d{4}-\d\d-\d\dT\d\d:\d\d$/.test(value)) return moment(t, secondsOf(value)) // of a date picker
    return describe(Array.isArray(value) && Array.isArray(other) ? without(value, other) : value) || '–'
  }
  return (
    <ul tabIndex={0}>
      {of.map(({ name, before, after }) => (
        <li key={name}>
          <b>{nameField(t, name, labels)}:</b> <del>{side(name, before, after)}</del> → <ins>{side(name, after, before)}</ins>
        </li>
      ))}
    </ul>
  )
}
