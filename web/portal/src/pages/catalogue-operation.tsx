import { Code, Title } from '@mantine/core'
import { use } from 'react'
import { requestBodyOf } from '../parts/body'
import { textOf } from '../parts/json'
import { afterTitle, headline, OutsideLink } from '../parts/markdown'
import { isJSON, isXML } from '../parts/media'
import { operationsIn } from '../parts/openapi'
import { parametersOf } from '../parts/parameters'
import { sampleText } from '../parts/samples'
import { follow, listOf, membersOf, partOf, stringOf, type Part } from '../parts/schema'
import { useText, type Text } from '../text/text'
import { Field, Fold, Prose, Shown } from './catalogue-schema'

const Heading = Title.withProps({ order: 3, size: 'h5', mt: 'sm' })

type Side = 'request' | 'response'

/** Media shows a body of one media type, with the document's examples or else a sample. */
const Media = ({ type, of: { schema, example, examples }, side }: { type: string; of: Part; side: Side }) => {
  const t = useText()
  const document = use(Shown)
  const named = membersOf(examples).map(([name, one]): Part => ({ summary: name, ...follow(document, one) }))
  const only = named.length
    ? ''
    : (example ?? (isJSON(type) || isXML(type) || type === '*/*' ? sampleText(document, schema, type, side) : ''))
  return (
    <>
      {schema !== undefined && <Field schema={schema} open />}
      {(only === '' ? named : [{ value: only }]).map((one: Part, i) => (
        <Fold key={i} title={[t('reference.example'), stringOf(one.summary)].filter(Boolean).join(': ')} open={i === 0}>
          <Prose of={one.description} />
          <Code block tabIndex={0} className="answer">
            {textOf(one.value ?? one.dataValue ?? one.serializedValue ?? one.externalValue ?? null, 2)}
          </Code>
        </Fold>
      ))}
    </>
  )
}

const Content = ({ of, side }: { of: unknown; side: Side }) =>
  membersOf(of).map(([type, media], i) => (
    <Fold key={type} title={type} open={i === 0}>
      <Media type={type} of={partOf(media)} side={side} />
    </Fold>
  ))

/** schemaOf returns the schema of a parameter or a header, with what stands beside it. Swagger 2 has only the latter. */
const schemaOf = (document: Part, { schema, content, examples, ...beside }: Part) => ({
  allOf: [schema ?? partOf(membersOf(content).at(0)?.[1]).schema],
  ...beside,
  ...(examples !== undefined && { examples: membersOf(examples).map(([, one]) => follow(document, one).value) }),
})

const Response = ({ of, produces }: { of: Part; produces: string }) => {
  const t = useText()
  const document = use(Shown)
  const types = of.schema || of.examples ? [produces, ...Object.keys(partOf(of.examples))] : [] // as in Swagger 2
  const content = of.content ?? Object.fromEntries(types.map((type) => [type, { schema: of.schema, example: partOf(of.examples)[type] }]))
  return (
    <>
      {headline(stringOf(of.description)) !== stringOf(of.description).trim() && <Prose of={of.description} />}
      {membersOf(of.headers).map(([name, header]) => (
        <Field key={name} name={name} note={t('try.in.header')} schema={schemaOf(document, follow(document, header))} />
      ))}
      <Content of={content} side="response" />
    </>
  )
}

const places = ['path', 'query', 'header', 'cookie'] as const
const placeOf = (t: Text, p: Part) => t(`try.in.${places.find((place) => place === p.in) ?? 'form'}`)

/** Described shows what the document says of an operation. */
export const Described = ({ operation }: { operation: Part }) => {
  const t = useText()
  const document = use(Shown)
  const { url, description: linkText } = partOf(operation.externalDocs)
  const parameters = parametersOf(document, {}, operation).filter((p) => p.in !== 'body')
  const body = requestBodyOf(document, operation)
  const responses = membersOf(operation.responses).map(([status, one]) => [status, follow(document, one)] as const)
  const produces = listOf(operation.produces ?? document.produces).map(stringOf)
  const callbacks = membersOf(operation.callbacks).flatMap(([, callback]) => operationsIn(document, follow(document, callback)))
  return (
    <>
      {operation.summary !== operation.description && <Prose of={afterTitle(stringOf(operation.summary))} />}
      <Prose of={operation.description} />
      {stringOf(url) && <OutsideLink to={stringOf(url)}>{stringOf(linkText) || stringOf(url)}</OutsideLink>}

      {parameters.length > 0 && <Heading>{t('reference.parameters')}</Heading>}
      {parameters.map((p, i) => (
        <Field key={i} name={stringOf(p.name)} note={placeOf(t, p)} required={p.required === true} schema={schemaOf(document, p)} />
      ))}

      {body.content !== undefined && <Heading>{t('try.body')}</Heading>}
      <Prose of={body.description} />
      <Content of={body.content} side="request" />

      {responses.length > 0 && <Heading>{t('reference.responses')}</Heading>}
      {responses.map(([status, one], i) => (
        <Fold key={status} title={`${status} ${headline(stringOf(one.description))}`} open={i === 0}>
          <Response of={one} produces={produces.find((type) => type.includes('json')) ?? produces.at(0) ?? 'application/json'} />
        </Fold>
      ))}

      {callbacks.length > 0 && <Heading>{t('reference.callbacks')}</Heading>}
      {callbacks.map((one, i) => (
        <Fold key={i} title={`${one.method} ${one.target}`}>
          <Described operation={one.operation} />
        </Fold>
      ))}
    </>
  )
}
