import { List, Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { useText } from '../text/text'
import { useAct } from './act'
import { Failure } from './failure'
import { WriteButton } from './offer'
import { Hint, Section } from './parts'
import { useResultOf } from './result'

type Step = { step: string; ok: boolean; detail?: string; fix?: string }

/** mark gives a tick only to a step that is proven. A step that is ok but has advice is untested or needs attention. */
const mark = (s: Step) => (!s.ok ? '✗' : s.fix ? '!' : '✓')

/** Steps lists the results of a check. */
export const Steps = ({ of }: { of: Step[] }) => {
  const t = useText()
  return (
    <div>
      <List role="status" listStyleType="none">
        {of.map((s, n) => (
          <List.Item key={n}>
            <Text span size="sm" fw={600}>
              {mark(s)} {s.step}
            </Text>{' '}
            <Text span size="sm">
              {s.detail}
            </Text>
            {s.fix && <Hint>{s.fix}</Hint>}
          </List.Item>
        ))}
      </List>
      {of.every((s) => s.ok) && of.some((s) => s.fix) && (
        <Text size="sm" mt="xs">
          {t('check.notes')}
        </Text>
      )}
    </div>
  )
}

type Props = { of: unknown; intro: string; act: () => Promise<Step[]>; children?: ReactNode }

/** Check asks the server to test an external service, and shows each step's result with advice, until `of` changes. */
export const Check = ({ of, intro, act, children }: Props) => {
  const t = useText()
  const check = useAct<void, Step[]>(act, [])
  useResultOf(check, of)
  return (
    <Section
      title={t('managers.check')}
      intro={intro}
      actions={
        <WriteButton variant="light" {...check.button()}>
          {t('managers.check_do')}
        </WriteButton>
      }
    >
      {children}
      <Failure error={check.error} />
      {check.data && <Steps of={check.data} />}
    </Section>
  )
}
