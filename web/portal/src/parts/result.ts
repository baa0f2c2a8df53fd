import { useEffect, useEffectEvent } from 'react'

/** useResultOf drops an act's result, also one under way, when its input changes or its tab is left for one that can change it. */
export const useResultOf = (act: { reset: () => void }, ...input: unknown[]) => {
  const drop = useEffectEvent(() => act.reset())
  const written = JSON.stringify(input)
  useEffect(() => () => drop(), [written])
}
