import { Group } from '@mantine/core'
import type { ReactNode } from 'react'
import type { GroupRow } from '../../api/rows.ts'
import { Pill, type Tone } from '../../parts/notice.tsx'
import { UNKNOWN } from '../../text/format.ts'
import { type Phrase, t } from '../../text/language.ts'

const states: Readonly<Record<string, readonly [Tone, Phrase]>> = {
  ok: ['good', 'OK'],
  idle: ['plain', 'Idle'],
  behind: ['warning', 'Behind'],
  noMembers: ['bad', 'No members'],
  stuck: ['bad', 'Stuck'],
  disabled: ['warning', 'Disabled'],
}

export function GroupState({
  group: { state, hasContradiction },
}: {
  readonly group: Pick<GroupRow, 'state' | 'hasContradiction'>
}): ReactNode {
  const known = states[state ?? '']
  // such a group loses messages although it keeps up
  const isHidden = hasContradiction && state === 'ok'
  return (
    <Group gap={4}>
      {!isHidden && (known ? <Pill tone={known[0]}>{t(known[1])}</Pill> : (state ?? UNKNOWN))}
      {hasContradiction && <Pill tone="bad">{t('Contradiction')}</Pill>}
    </Group>
  )
}
