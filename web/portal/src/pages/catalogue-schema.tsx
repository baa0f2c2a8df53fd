import { Code, Group } from '@mantine/core'
import { createContext, use, useState, type ReactNode } from 'react'
import { isComposite, textOf } from '../parts/json'
import { Markdown } from '../parts/markdown'
import { alternativesIn, flatten, isNull, listOf, membersOf, nameIn, stringOf, typesOf, type Part } from '../parts/schema'
import { useText, type Text } from '../text/text'

/** Shown holds the document in which references are looked up. */
export const Shown = createContext<Part>({})

/** Fold builds its content only while it is open, so a schema may contain itself. */
export const Fold = ({ title, open: first = false, children }: { title: ReactNode; open?: boolean; children: ReactNode }) => {
  const [open, setOpen] = useState(first)
  return (
    <details className="more" open={open} onToggle={(e) => e.target === e.currentTarget && setOpen(e.currentTarget.open)}>
      <summary>{title}</summary>
      {open && children}
    </details>
  )
}

export const Prose = ({ of }: { of: unknown }) => stringOf(of) && <Markdown text={stringOf(of)} />

/** keywords are shown under their own names, which developers know. */
const keywords =
  `const enum x-extensible-enum default example x-example examples pattern minimum exclusiveMinimum maximum exclusiveMaximum multipleOf minLength
  maxLength minItems maxItems uniqueItems minProperties maxProperties contentMediaType contentEncoding discriminator style explode
  collectionFormat nullable x-nullable readOnly writeOnly deprecated`.split(/\s+/)

const mostLists = 5 // within each other

/** layersOf returns a schema and, for a list, the schemas of its items. */
const layersOf = (document: Part, schema: unknown, depth = 0): Part[] => {
  const flat = flatten(document, schema)
  return [
    { ...flat, title: stringOf(flat.title) || nameIn(schema) },
    ...(flat.items && depth < mostLists ? layersOf(document, flat.items, depth + 1) : []),
  ]
}

const mostUnions = 2 // within each other

/** typeOf names the type of a schema's layers. A union has the types of its alternatives. */
const typeOf = (t: Text, document: Part, [schema, ...items]: Part[], depth = 0): string => {
  const named = typesOf(schema)
  const types = named.length
    ? named.map((type) => {
        if (type === 'array' && items.length) return t('reference.list', { of: typeOf(t, document, items, depth) || '*' })
        return type !== 'null' && stringOf(schema.format) ? `${type} (${schema.format})` : type
      })
    : (depth < mostUnions ? alternativesIn(schema) : []).map((one) => typeOf(t, document, layersOf(document, one), depth + 1) || '*')
  const others = [...new Set(types)].filter((type) => type !== 'null').join(' | ')
  return [[others, schema.title].filter(Boolean).join(' '), types.includes('null') && 'null'].filter(Boolean).join(' | ')
}

const lettersOf = (text: string) => text.toLowerCase().replace(/[\s_-]/g, '')

/** typeOfField names the type of a field. It leaves out a title that only repeats the field's name, as some generators write one. */
export const typeOfField = (t: Text, document: Part, schema: unknown, name = '') => {
  const [first, ...items] = layersOf(document, schema)
  const title = lettersOf(stringOf(first.title)) === lettersOf(name) ? nameIn(schema) : first.title
  return typeOf(t, document, [{ ...first, title }, ...items])
}

type FieldProps = { name?: string; note?: string; schema: unknown; required?: boolean; open?: boolean }

/** fieldsOf returns what a schema consists of: its properties, the values of a map, and its alternatives. */
const fieldsOf = (t: Text, schema: Part): FieldProps[] => [
  ...membersOf(schema.properties).map(([name, field]) => ({ name, schema: field, required: listOf(schema.required).includes(name) })),
  ...membersOf(schema.patternProperties).map(([pattern, field]) => ({ note: t('reference.names_like', { pattern }), schema: field })),
  ...(schema.additionalProperties ? [{ note: t('reference.any_name'), schema: schema.additionalProperties }] : []),
  ...listOf(schema.prefixItems).map((item, i) => ({ name: `[${i}]`, schema: item })),
  ...alternativesIn(schema)
    .filter((one) => !isNull(one))
    .map((one, i) => ({ note: t('reference.alternative', { n: i + 1 }), schema: one })),
  ...['not', 'if', 'then', 'else'].filter((name) => isComposite(schema[name])).map((note) => ({ note, schema: schema[note] })),
]

/** Field shows a parameter, a header or a schema, with its fields one level below. */
export const Field = ({ name, note, schema, required, open }: FieldProps) => {
  const t = useText()
  const document = use(Shown)
  const layers = layersOf(document, schema)
  const fields = layers.flatMap((layer) => fieldsOf(t, layer))
  const facts = layers.flatMap((layer) => keywords.filter((word) => layer[word] !== undefined).map((word) => [word, layer[word]] as const))
  return (
    <div className="field">
      <Group gap="0.1rem 0.75rem" className="head">
        {name !== undefined && <b>{name}</b>}
        {note && <i>{note}</i>}
        <span>{typeOfField(t, document, schema, name)}</span>
        {required && <strong>{t('reference.required')}</strong>}
      </Group>
      {[...new Set(layers.map((layer) => layer.description))].map((text, i) => (
        <Prose key={i} of={text} />
      ))}
      <Group gap="0.1rem 0.75rem" className="head">
        {facts.map(([word, value], i) => (
          <span key={i}>
            {word}: <Code>{textOf(value)}</Code>
          </span>
        ))}
      </Group>
      {fields.length > 0 && (
        <Fold title={t('reference.fields', { n: fields.length })} open={open}>
          {fields.map((field, i) => (
            <Field key={i} {...field} />
          ))}
        </Fold>
      )}
    </div>
  )
}
