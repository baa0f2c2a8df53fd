import { useQuery } from '@tanstack/react-query'
import type { components } from '../api/schema'
import { count, useText } from '../text/text'
import { refs } from './record'

type Usage = components['schemas']['Usage']

const linked = { api: 'apis', scope: 'scopes', client: 'clients' } as const // keys have only IDs, not readable names

/** Uses lists the records that depend on a record: in its summary, and in the dialogs that end it. */
export const Uses = ({ of, ask }: { of: readonly string[]; ask: (signal: AbortSignal) => Promise<Usage> }) => {
  const t = useText()
  const found = useQuery({ queryKey: [...of, 'usage'], queryFn: ({ signal }) => ask(signal), retry: false }).data
  const used = (['api', 'key', 'subscription', 'scope', 'client'] as const).filter((kind) => found?.counts[kind])
  return (
    <div className="uses" aria-live="polite" data-title={used.length ? t('common.used_by') : undefined}>
      {used.map((kind) => {
        const n = found!.counts[kind]
        const names = found!.used_by.filter((u) => u.kind === kind).map((u) => u.name)
        const links = kind !== 'key' && kind !== 'subscription' && refs(linked[kind], names)
        return (
          <div key={kind}>
            {t(`common.uses.${kind}`, { n: count(t, n) })}
            {links && (
              <>
                : {links}
                {n > names.length && ' …'}
              </>
            )}
          </div>
        )
      })}
    </div>
  )
}
