import { Alert, Button, Group, Stack, Text } from '@mantine/core'
import { useDebouncedValue } from '@mantine/hooks'
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useEffect, useRef } from 'react'
import { call } from '../api/client'
import { useText } from '../text/text'
import { useAct } from './act'
import { Failure } from './failure'
import { WriteButton } from './offer'
import { useRights } from './session'

type Kind = 'roles' | 'scopes'
/** Missing is a name that is not registered, with the registered name that was probably meant. */
type Missing = { name: string; similar?: string }

const builtInScope = /^(openid|profile|email|address|phone|offline_access|keyraft:(admin|apis|applications|cluster|read))$/
const mostTypos = 2

/** distance returns how many characters must be added, removed or replaced to turn a into b. */
const distance = (a: string, b: string) => {
  let row = Array.from({ length: b.length + 1 }, (_, i) => i)
  for (let i = 0; i < a.length; i++) {
    const next = [i + 1]
    for (let j = 0; j < b.length; j++) next.push(Math.min(next[j] + 1, row[j + 1] + 1, row[j] + (a[i] === b[j] ? 0 : 1)))
    row = next
  }
  return row[b.length]
}

const mostSimilar = (name: string, known: string[]) =>
  known
    .filter((other) => Math.abs(other.length - name.length) <= mostTypos)
    .map((other) => ({ other, typos: distance(name.toLowerCase(), other.toLowerCase()) }))
    .filter(({ typos }) => typos <= mostTypos && typos < name.length / 2)
    .sort((x, y) => x.typos - y.typos)
    .at(0)?.other

/** findMissing returns those names that are not registered in this tenant. It throws a Problem on failure. */
export const findMissing = async (of: Kind, names: string[], signal?: AbortSignal): Promise<Missing[]> => {
  const asked = [...new Set(names)].filter((name) => of !== 'scopes' || !builtInScope.test(name))
  if (!asked.length) return []
  const list = (search?: string) => call('get', `/admin/v1/${of}`, { query: { limit: 1000, search }, signal })
  const first = await list()
  const known = first.items.map((x) => x.name)
  for (const name of first.next_cursor ? asked : []) {
    if (!known.includes(name)) known.push(...(await list(name)).items.map((x) => x.name))
  }
  return asked.filter((name) => !known.includes(name)).map((name) => ({ name, similar: mostSimilar(name, known) }))
}

type Props = {
  of: Kind
  names: string[]
  /** replace puts `by` in the place of `name`. It gets the same name twice when that name has been created. */
  replace: (name: string, by: string) => void
  /** show only names that look like a typing mistake */
  onlyTypos?: boolean
  /** the API to which a new scope belongs; '' while it has no name */
  api?: string
}

/** MissingNames points out roles or scopes that do not exist. The user can correct or create them without leaving the form. */
export const MissingNames = ({ of, names, replace, onlyTypos, api }: Props) => {
  const t = useText()
  const rights = useRights()
  const mayCreate = api === undefined ? rights.admin : rights.apis && api !== ''
  const [rested] = useDebouncedValue(JSON.stringify(names), 400)
  const found = useQuery({
    queryKey: [of, 'missing', rested],
    placeholderData: keepPreviousData,
    queryFn: ({ signal }) => findMissing(of, JSON.parse(rested) as string[], signal),
  })
  const create = useAct(
    (name: string) => call('post', `/admin/v1/${of}`, { body: { name, api } }),
    [of],
    (_, name) => replace(name, name),
    `missing.${of}.created`,
  )
  const missing = (found.data ?? []).filter((m) => names.includes(m.name) && (m.similar || !onlyTypos))
  const note = useRef<HTMLDivElement>(null)
  useEffect(() => {
    // The note appears below the field that is being edited, which may be at the window's edge.
    const below = note.current!.getBoundingClientRect().top - (document.activeElement?.getBoundingClientRect().bottom ?? 0)
    if (missing.length && below >= 0 && below < innerHeight / 3) note.current!.scrollIntoView({ block: 'nearest' })
  }, [missing.length])
  return (
    <div aria-live="polite" ref={note}>
      {missing.length > 0 && (
        <Alert color="yellow" role="note" mt="xs" p="sm">
          <Stack gap="xs">
            {missing.map(({ name, similar }) => (
              <Group key={name} gap="xs">
                <Text size="sm">
                  {t(`missing.${of}`, { name })}
                  {similar && ` ${t('missing.similar', { name: similar })}`}
                </Text>
                {similar && (
                  <Button size="compact-sm" variant="default" onClick={() => replace(name, similar)}>
                    {t('missing.use', { name: similar })}
                  </Button>
                )}
                {mayCreate && (
                  <WriteButton size="compact-sm" variant="default" {...create.button(name)}>
                    {t(`missing.${of}.create`, { name })}
                  </WriteButton>
                )}
              </Group>
            ))}
            <Failure error={create.error} />
          </Stack>
        </Alert>
      )}
    </div>
  )
}

/** replaceWord replaces one word in a list of words that are separated by spaces. */
export const replaceWord = (list: string, word: string, by: string) =>
  list
    .split(/(\s+)/)
    .map((part) => (part === word ? by : part))
    .join('')
