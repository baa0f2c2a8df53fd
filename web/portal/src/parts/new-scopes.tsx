import { Button, Group, Text } from '@mantine/core'
import { useEffect, useState } from 'react'
import { onNewScopes } from '../api/client'
import { useText } from '../text/text'
import { Dialog } from './dialog'

type Open = { scopes: string; operation: string; answer: (grants?: boolean) => void }

/** NewScopesQuestion asks whether an API's approved subscribers get the scopes that a write brings. The shell renders it once. */
export const NewScopesQuestion = () => {
  const t = useText()
  const [open, setOpen] = useState<Open>()
  useEffect(() => {
    onNewScopes(async ({ members }) => {
      const about = { scopes: String(members.scopes), operation: String(members.operation ?? '') }
      const grants = await new Promise<boolean | undefined>((answer) => setOpen({ ...about, answer }))
      setOpen(undefined)
      if (grants === undefined) throw null
      return grants ? 'grant_new_scopes' : 'withhold_new_scopes'
    })
    return () => onNewScopes(undefined)
  }, [])
  return (
    open && (
      <Dialog opened title={t('new_scopes.title')} onClose={() => open.answer()}>
        <Text size="sm">
          {t('new_scopes.question', { scopes: open.scopes })} {open.operation && t('new_scopes.needed', { operation: open.operation })}
        </Text>
        <Group justify="flex-end">
          <Button variant="default" data-autofocus onClick={() => open.answer()}>
            {t('common.cancel')}
          </Button>
          <Button variant="default" onClick={() => open.answer(false)}>
            {t('new_scopes.withhold')}
          </Button>
          <Button onClick={() => open.answer(true)}>{t('new_scopes.grant')}</Button>
        </Group>
      </Dialog>
    )
  )
}
