import { Combobox, TagsInput, TextInput, useCombobox, type TagsInputProps, type TextInputProps } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useEffect, useId, useState, type KeyboardEvent } from 'react'
import { useText } from '../text/text'
import { builtIn } from './mapping'
import { MissingNames, replaceWord } from './missing'
import { words } from './parse'
import { findAudiences, kinds, managerName, type Choice, type Finder, type Of } from './references'
import { useRights } from './session'

const mostOffered = 30

/** useChoices searches a kind's records, if the user may list them. `isWhole` means that it has all matches of this very text. */
const useChoices = (of: Of, text: string, wanted: boolean, find?: Finder) => {
  const t = useText()
  const [search] = useDebouncedValue(text, 200)
  const field = useId()
  const mayList = useRights()[kinds[of].needs]
  const found = useQuery({
    queryKey: [of, 'choices', find && field, search],
    enabled: wanted && mayList,
    placeholderData: keepPreviousData,
    queryFn: ({ signal }) => (find ?? kinds[of].find)(search, mostOffered, signal, t),
  })
  const choices = found.data ?? []
  return { choices, isWhole: search === text && !found.isPlaceholderData && choices.length < mostOffered }
}

export const ChoiceLine = ({ name, detail }: Omit<Choice, 'value'>) => (
  <div className="choice">
    {name} <small>{detail}</small>
  </div>
)

type Props = Omit<TextInputProps, 'value' | 'onChange'> & {
  of: Of
  value: string
  onChange: (value: string) => void
  /** offers these records instead of all of the kind */
  find?: Finder
  /** the name of the record that the form began with, if the caller knows it */
  known?: string
  /** a typed name is not replaced by its ID, because the server takes names too */
  takesNames?: boolean
  /** the text is a list of names with spaces between them, and the last one is completed */
  several?: boolean
}

/**
 * Picker is the field for a reference to a record. It searches at the server while the user types. A text that names no record
 * is passed on as it is, because the record may be deleted or hidden from this user; the server judges it.
 */
export const Picker = ({ of, value, onChange, find, known, takesNames, several, ...rest }: Props) => {
  const t = useText()
  const { nameOf, needs } = kinds[of]
  const [shown, show] = useState(known ? { value, text: known } : undefined)
  const [isTyping, setTyping] = useState(false)
  const [isAsked, ask] = useState(false)
  const isOwn = shown?.value === value // otherwise the form has set the value
  const name = useQuery({
    queryKey: [of, 'name of', value],
    enabled: useRights()[needs] && Boolean(nameOf && value) && !isOwn,
    retry: false,
    queryFn: ({ signal }) => nameOf!(value, signal),
  }).data
  const text = isOwn ? shown.text : of === 'managers' ? managerName(t, value) : (name ?? value)
  const search = !isTyping ? '' : several ? text.split(/\s/).at(-1)! : text.trim()
  const { choices, isWhole } = useChoices(of, search, isAsked || isTyping, find)
  const isValue = choices.some((c) => c.value === search)
  const isFinished = isTyping && (isValue || search === '')
  const store = useCombobox({ opened: isAsked && choices.length > 0 && !isFinished, onOpenedChange: ask })

  // Developers choose the names of their applications, so a name counts only if it is no ID and no other record has it.
  const similar = nameOf && !takesNames && isWhole && !isValue ? choices.filter((c) => c.name.toLowerCase() === search.toLowerCase()) : []
  const matches = similar.length > 1 ? similar.filter((c) => c.name === search) : similar
  const meant = matches.length === 1 ? matches[0].value : value
  const change = (value: string, text: string) => {
    show({ value, text })
    onChange(value)
  }
  useEffect(() => {
    if (meant !== value) change(meant, text)
  })
  const choose = (chosen: string) => {
    const next = several ? `${text.slice(0, text.length - search.length).trimEnd()} ${chosen}`.trimStart() : chosen
    change(next, nameOf || of === 'managers' ? choices.find((c) => c.value === chosen)!.name : next)
    setTyping(false)
    ask(false)
  }
  const type = (typed: string) => {
    change(several ? typed : typed.trim(), typed)
    setTyping(true)
    ask(true)
    store.resetSelectedOption()
  }
  const press = (e: KeyboardEvent) => {
    if (e.key === 'ArrowDown') ask(true)
    if (e.key === 'Enter' && several) {
      // in a list of names, people press it to end a name
      e.preventDefault()
      ask(false)
    }
  }
  return (
    <Combobox store={store} onOptionSubmit={choose} keepMounted={false} shadow="md">
      <Combobox.Target withExpandedAttribute>
        <TextInput
          autoComplete="off"
          spellCheck={false}
          inputWrapperOrder={['label', 'error', 'input', 'description']}
          rightSection={<Combobox.Chevron />}
          rightSectionPointerEvents="none"
          {...rest}
          value={text}
          onChange={(e) => type(e.currentTarget.value)}
          onClick={() => ask(true)}
          onKeyDown={press}
          onBlur={() => ask(false)}
        />
      </Combobox.Target>
      <Combobox.Dropdown>
        <Combobox.Options aria-label={t('search.matches')} mah={240} style={{ overflowY: 'auto' }}>
          {choices.map((c) => (
            <Combobox.Option key={c.value} value={c.value}>
              <ChoiceLine name={c.name} detail={c.detail} />
            </Combobox.Option>
          ))}
        </Combobox.Options>
      </Combobox.Dropdown>
    </Combobox>
  )
}

/** ScopesPicker edits scopes that are separated by spaces. A missing scope can be created in place. */
export const ScopesPicker = (props: Omit<Props, 'of'>) => (
  <div>
    <Picker of="scopes" several {...props} />
    <MissingNames of="scopes" names={words(props.value)} replace={(name, by) => props.onChange(replaceWord(props.value, name, by))} />
  </div>
)

export const AudiencePicker = (props: Omit<Props, 'of'>) => {
  const t = useText()
  return <Picker of="catalogue" find={findAudiences} label={t('audience.default')} description={t('audience.default_help')} {...props} />
}

/** ListPicker is the field for a list of references. A missing role or scope can be created in place. */
export const ListPicker = ({ of, find, value = [], onChange, ...rest }: TagsInputProps & { of: Of; find?: Finder }) => {
  const t = useText()
  const [typed, setTyped] = useState('')
  const { choices } = useChoices(of, typed.trim(), true, find)
  const toTag = (name: string) => (of === 'managers' ? managerName(t, name) : name)
  const toName = (tag: string) => (tag === toTag(builtIn) ? builtIn : tag)
  const byTag = new Map(choices.map((c) => [toTag(c.value), c]))
  const input = (
    <TagsInput
      data={[...byTag.keys()]}
      filter={({ options }) => options}
      searchValue={typed}
      onSearchChange={setTyped}
      renderOption={({ option }) => (
        <ChoiceLine name={byTag.get(option.value)?.name ?? option.value} detail={byTag.get(option.value)?.detail} />
      )}
      value={value.map(toTag)}
      onChange={(tags) => onChange?.(tags.map(toName))}
      {...rest}
    />
  )
  if (of !== 'roles' && of !== 'scopes') return input
  return (
    <div>
      {input}
      <MissingNames of={of} names={value} replace={(name, by) => onChange?.([...new Set(value.map((n) => (n === name ? by : n)))])} />
    </div>
  )
}
