import { Anchor, CloseButton, Text, Textarea, TextInput } from '@mantine/core'
import { useEffect, useId, useRef, useState, type ReactNode } from 'react'
import { anyFields } from '../parts/body'
import { anyBytes, covers, typeOfFile } from '../parts/media'
import type { Parameter } from '../parts/parameters'
import { stringOf, type Part } from '../parts/schema'
import { rest, valueOf, type Values } from '../parts/serialize'
import { useText } from '../text/text'
import { typeOfField } from './catalogue-schema'

type Common = { label: string; required?: boolean; description: ReactNode }
type FilesProps = Common & { of: Parameter; files: File[]; disabled: boolean; onChange: (files: File[]) => void }

const Files = ({ of: p, files, onChange, ...common }: FilesProps) => {
  const t = useText()
  const input = useRef<HTMLInputElement>(null)

  // The files outlive this element, as when the user looks at another operation.
  useEffect(() => {
    const shown = new DataTransfer()
    for (const file of files) shown.items.add(file)
    input.current!.files = shown.files
  }, [files])

  const allowed = p.fileTypes ?? []
  const odd = files.find((file) => file.type && allowed.length && !allowed.some((type) => type === anyBytes || covers(type, file.type)))
  return (
    <>
      <TextInput
        {...common}
        ref={input}
        type="file"
        multiple={p.kind === 'files'}
        classNames={{ input: 'file' }}
        onChange={(e) => onChange([...e.currentTarget.files!])}
        rightSection={
          files.length > 0 && (
            <CloseButton
              aria-label={t('try.remove_file', { name: common.label })}
              disabled={common.disabled}
              onClick={() => onChange([])}
            />
          )
        }
      />
      {odd && (
        <Text size="xs" role="status" mt={4} style={{ overflowWrap: 'anywhere' }}>
          {t('try.other_type', { name: odd.name, own: odd.type, allowed: allowed.join(', ') })}
        </Text>
      )}
    </>
  )
}

type TypedProps = Common & { of: Parameter; value: string; readOnly: boolean; onChange: (text: string) => void }

const Typed = ({ of: p, onChange, ...common }: TypedProps) => {
  const t = useText()
  const list = useId()
  const typed = { ...common, spellCheck: false, onChange: (e: { currentTarget: { value: string } }) => onChange(e.currentTarget.value) }
  if (p.in === 'body') return <Textarea {...typed} autosize minRows={3} maxRows={12} classNames={{ input: 'code' }} />

  const problem = p.in === 'header' && /\P{ASCII}/u.test(common.value) ? 'try.not_ascii' : 'rules.not_json'
  const error = valueOf(p, common.value) === undefined && t(problem)
  if (p.kind === 'object') return <Textarea {...typed} autosize maxRows={8} classNames={{ input: 'code' }} error={error} />

  const choices = [...new Set(p.choices)]
  return (
    <>
      <TextInput {...typed} autoComplete="off" list={choices.length ? list : undefined} error={error} />
      {choices.length > 0 && (
        <datalist id={list}>
          {choices.map((choice) => (
            <option key={choice} value={choice} />
          ))}
        </datalist>
      )}
    </>
  )
}

const noFiles: File[] = []

type Props = { of: Parameter; document?: Part; value: Values[string]; readOnly: boolean; onChange: (value: string | File[]) => void }

/** Input takes the value of a parameter, of a form's field, or of the whole body. */
export const Input = ({ of: p, document = {}, value, readOnly, onChange }: Props) => {
  const t = useText()
  const isFile = value === undefined ? p.kind.startsWith('file') : Array.isArray(value)
  const files = Array.isArray(value) ? value : noFiles

  // What was typed comes back if the user changes her mind.
  const [other, setOther] = useState<Values[string]>()
  const swap = () => {
    setOther(value)
    onChange(other ?? (isFile ? (p.example ?? '') : []))
  }

  const bodyType = isFile ? (files.length ? typeOfFile(files[0], p.fileTypes) : p.fileTypes?.[0]) : p.type
  const name = p.name === rest ? t('try.rest') : p.name === anyFields ? t('try.fields') : p.name
  const label = p.in === 'body' ? [t('try.body'), bodyType && `(${bodyType})`].join(' ').trim() : name
  const type = p.in !== 'body' && !isFile && typeOfField(t, document, p.schema, p.name)
  const facts = [
    p.in !== 'body' && t(`try.in.${p.in}`),
    !(p.kind === 'object' && type === 'object') && type,
    p.in !== 'body' && isFile && p.fileTypes?.join(', '),
    (p.kind === 'list' || p.kind === 'object') && t(`try.as.${p.kind}`),
    isFile && p.encoding && t('try.encoded', { encoding: p.encoding }),
  ]
  const common = { of: p, label, required: p.required, description: facts.filter(Boolean).join(', ') }
  return (
    <div style={p.kind === 'object' ? { gridColumn: '1 / -1' } : undefined}>
      {isFile ? (
        <Files {...common} files={files} disabled={readOnly} onChange={onChange} />
      ) : (
        <Typed {...common} value={stringOf(value)} readOnly={readOnly} onChange={onChange} />
      )}
      {p.takesEither && (
        <Anchor component="button" type="button" size="xs" py={4} underline="always" disabled={readOnly} onClick={swap}>
          {t(isFile ? 'try.use_text' : 'try.use_file')}
        </Anchor>
      )}
    </div>
  )
}
