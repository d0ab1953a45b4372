import type { ReactNode } from 'react'
import type { Input } from '../../api/http.ts'
import type { Maybe } from '../../api/rows.ts'
import type { JobState } from '../../api/use-job.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { Notice, Notices } from '../../parts/notice.tsx'
import { isKnown, numberText, sumOf, UNKNOWN } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { Undo, type UndoCall } from './undo.tsx'

/** The change of one queue. */
export interface Move {
  readonly broker: string
  readonly queue: number
  readonly before: Maybe<number>
  readonly now: number
  /** Positive: consumed again. Negative: skipped. */
  readonly messages: Maybe<number>
  readonly undoId?: Maybe<number>
}

type MoveJob = JobState<Move, never>

export function MovesPreview({ job: { result } }: { readonly job: MoveJob }): ReactNode {
  return (
    <>
      <Notices tone="warning" lines={result?.notes} />
      <Moves moves={result?.rows ?? []} isPreview />
    </>
  )
}

/** `names` has the group and the topic. */
export function MovesDone({
  job: { result },
  names,
}: {
  readonly job: MoveJob
  readonly names: Input
}): ReactNode {
  return (
    <>
      <Moves moves={result?.rows ?? []} isPreview={false} />
      <Undo calls={undoCallsOf(result?.rows ?? [], names)} />
    </>
  )
}

function Moves({
  moves,
  isPreview,
}: {
  readonly moves: readonly Move[]
  readonly isPreview: boolean
}): ReactNode {
  const countOf = ({ messages }: Move, sign: number): number | undefined =>
    isKnown(messages) ? Math.max(sign * messages, 0) : undefined
  const total = (sign: number): string => {
    const sum = sumOf(moves.map((move) => countOf(move, sign)))
    if (moves.every(({ messages }) => isKnown(messages))) return numberText(sum)
    return sum ? t('at least {count}', { count: numberText(sum) }) : UNKNOWN
  }
  const counts = { again: total(1), skipped: total(-1) }
  return (
    <>
      <Notice tone={isPreview ? 'warning' : 'good'}>
        {isPreview
          ? t(
              'Nothing is changed yet. Messages to consume again: {again}. Messages to skip: {skipped}.',
              counts,
            )
          : t(
              'The offsets were reset. Messages to consume again: {again}. Skipped messages: {skipped}.',
              counts,
            )}
      </Notice>
      <DataTable
        label={t('Queues')}
        empty={t('The topic has no queues.')}
        rows={moves}
        pageSize={8}
        columns={[
          { title: t('Broker'), key: 'broker' },
          { title: t('Queue'), key: 'queue', kind: 'number' },
          { title: t('Offset before'), key: 'before', kind: 'number' },
          { title: t('Offset after'), key: 'now', kind: 'number' },
          { title: t('Again'), kind: 'number', cell: (move) => countOf(move, 1) },
          { title: t('Skipped'), kind: 'number', cell: (move) => countOf(move, -1) },
        ]}
      />
    </>
  )
}

/** Brokers of RocketMQ keep no changes, so their queues are set back one by one. */
function undoCallsOf(moves: readonly Move[], names: Input): UndoCall[] {
  const ids = new Map(
    moves.flatMap(({ broker, undoId }) => (isKnown(undoId) ? [[broker, undoId] as const] : [])),
  )
  const changed = moves.filter(({ before, now }) => before !== now)
  return [
    ...[...ids]
      // a broker on which nothing has moved names an earlier change
      .filter(([name]) => changed.some(({ broker }) => broker === name))
      .map(([broker, id]) => ({ verb: 'offset undo', input: { broker, id } })),
    ...changed.flatMap(({ broker, queue, before: offset }) =>
      ids.has(broker) || !isKnown(offset)
        ? []
        : [{ verb: 'offset reset', input: { ...names, broker, queue, offset } }],
    ),
  ]
}
