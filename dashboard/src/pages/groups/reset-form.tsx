import { NativeSelect, SimpleGrid, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import type { Input } from '../../api/http.ts'
import type { Maybe } from '../../api/rows.ts'
import { ChangeForm } from '../../parts/change-form.tsx'
import { DataTable } from '../../parts/data-table.tsx'
import { NameInput } from '../../parts/name-input.tsx'
import { Notice, Notices } from '../../parts/notice.tsx'
import { TimeInput } from '../../parts/time-input.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { isKnown, numberText, sumOf, UNKNOWN } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { QueueInputs } from '../messages/queue-inputs.tsx'
import { Undo, type UndoCall } from './undo.tsx'

/** The change of one queue. */
interface Move {
  readonly broker: string
  readonly queue: number
  readonly before: Maybe<number>
  readonly now: number
  /** Positive: consumed again. Negative: skipped. */
  readonly messages: Maybe<number>
  readonly undoId?: Maybe<number>
}

interface ResetFormProps {
  readonly group: string
  /** The topics of the group. The first one is proposed. */
  readonly topics: readonly string[]
}

export function ResetForm({ group, topics }: ResetFormProps): ReactNode {
  const fields = useFields({
    topic: topics[0] ?? '',
    target: 'time',
    time: '',
    broker: '',
    queue: '',
    offset: '',
  })
  const { topic, target, time, broker, queue, offset } = fields.values
  const place: Input =
    target === 'offset' ? { broker, queue, offset } : { to: target === 'time' ? time : target }
  const targets = [
    { value: 'time', label: t('A time') },
    { value: 'earliest', label: t('The oldest message: consume all again') },
    { value: 'latest', label: t('The end: skip all unread messages') },
    { value: 'offset', label: t('An offset of one queue') },
  ]
  return (
    <ChangeForm<Move>
      verb="offset reset"
      input={{ group, topic, ...place }}
      action={t('Reset')}
      preview={({ result }) => (
        <>
          <Notices tone="warning" lines={result?.notes} />
          <Moves moves={result?.rows ?? []} isPreview />
        </>
      )}
      result={({ result }) => (
        <>
          <Moves moves={result?.rows ?? []} isPreview={false} />
          <Undo calls={undoCallsOf(result?.rows ?? [], { group, topic })} />
        </>
      )}
    >
      <SimpleGrid cols={{ base: 1, sm: 2 }}>
        <NameInput kind="topic" names={topics} {...fields.choice('topic')} />
        <NativeSelect data-autofocus label={t('Move to')} data={targets} {...fields.text('target')} />
        {target === 'time' && <TimeInput label={t('Time')} isRequired {...fields.choice('time')} />}
        {target === 'offset' && (
          <>
            <QueueInputs topic={topic} fields={fields} />
            <TextInput label={t('Offset')} type="number" min={0} required {...fields.text('offset')} />
          </>
        )}
      </SimpleGrid>
    </ChangeForm>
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
