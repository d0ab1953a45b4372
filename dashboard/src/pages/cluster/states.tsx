import type { ReactNode } from 'react'
import { Pill, type Tone } from '../../parts/notice.tsx'
import { type Phrase, t } from '../../text/language.ts'

const looks: Readonly<Record<string, readonly [Phrase, Tone]>> = {
  up: ['Up', 'good'],
  degraded: ['Degraded', 'warning'],
  behind: ['Behind', 'warning'],
  noLeader: ['No leader', 'bad'],
  waiting: ['Waits for the catalogue', 'bad'],
  down: ['Down', 'bad'],
  unreachable: ['Unreachable', 'bad'],
  unknown: ['Unknown', 'plain'],
  active: ['Active', 'plain'],
  draining: ['Draining', 'warning'],
  drained: ['Drained', 'plain'],
  unsupervised: ['No supervisor', 'plain'],
  running: ['Running', 'warning'],
  cancelling: ['Cancelling', 'warning'],
  done: ['Done', 'good'],
  cancelled: ['Cancelled', 'plain'],
}

const TONES: readonly Tone[] = ['bad', 'warning', 'plain', 'good']

/** The health or state of a machine, group, member or operation. */
export function StatePill({ state }: { readonly state: string }): ReactNode {
  const look = looks[state]
  return <Pill tone={look?.[1] ?? 'plain'}>{look ? t(look[0]) : state}</Pill>
}

/** So that the first page of a large cluster shows what is missing. */
export function worstFirst<Row extends { readonly health: string }>(rows: readonly Row[]): Row[] {
  const rankOf = ({ health }: Row): number => TONES.indexOf(looks[health]?.[1] ?? 'plain')
  return rows.toSorted((one, other) => rankOf(one) - rankOf(other))
}
