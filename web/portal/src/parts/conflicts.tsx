import { Alert } from '@mantine/core'
import { useLayoutEffect, useRef, useState } from 'react'
import { useText } from '../text/text'
import { Differences, nameField } from './differences'
import type { Conflict } from './form'
import { labelsIn, type Labels } from './labels'

type Props = {
  of: Conflict
  /** those of the fields that the form had when it was sent */
  labels?: Labels
  onDrop: () => void
}

/** Conflicts shows a colleague's changes. Where one of them takes away a field or a row that the user has edited, her input goes too. */
export const Conflicts = ({ of, labels, onDrop }: Props) => {
  const t = useText()
  const box = useRef<HTMLDivElement>(null)
  const [dropped, setDropped] = useState<string[]>([])

  // Only the page can tell which fields the merged form has.
  useLayoutEffect(() => {
    const now = labelsIn(box.current!.closest('form')!)
    const hidden = of.edits.filter(({ name }) => labels?.has(name) && !now.has(name))
    for (const edit of hidden) edit.drop()

    const names = of.edits.filter((edit) => edit.isCut || hidden.includes(edit)).map((edit) => edit.name)
    setDropped(names)
    if (names.length > 0) onDrop()
  }, [of, labels, onDrop])

  const fields = new Intl.ListFormat(t.language).format(dropped.map((name) => t('common.quoted', { text: nameField(t, name, labels) })))
  return (
    <Alert ref={box} color="yellow" role="alert" className="conflicts">
      {t(dropped.length > 0 ? 'common.merged_in_part' : 'common.merged', { fields })}
      <Differences of={of.changes} labels={labels} />
    </Alert>
  )
}
