import { Stack, Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { isForbidden } from '../../api/http.ts'
import { useVerb } from '../../api/queries.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { Notices } from '../../parts/notice.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { timeText } from '../../text/format.ts'
import { type Phrase, t } from '../../text/language.ts'
import { Undo } from './undo.tsx'

/** A change on one broker. */
interface BrokerChange {
  readonly broker: string
  readonly id: number
  readonly kind: string
  readonly topic: string
  readonly queues: number
  readonly atMs: number
}

/** The changes that one command has made on all brokers. */
interface Change extends BrokerChange {
  readonly parts: BrokerChange[]
}

/** A command changes its brokers within this time. */
const TOGETHER_MS = 3000

const kinds: Readonly<Record<string, Phrase>> = { reset: 'Reset', undo: 'Undo', clone: 'Copy' }

export function OffsetChanges({ group }: { readonly group: string }): ReactNode {
  const query = useVerb<BrokerChange>('offset changes', { group })
  // the list needs a right to the cluster
  if (isForbidden(query.error)) return null
  return (
    <VerbPanel title={t('Offset changes')} query={query}>
      {(rows, { warnings }) => (
        <DataTable
          label={t('Offset changes')}
          empty={t('The offsets of this group were never reset.')}
          rows={joined(rows)}
          keyOf={({ broker, id }) => `${broker} ${id}`}
          columns={[
            { title: t('Time'), key: 'atMs', kind: 'time' },
            { title: t('Change'), key: 'kind', cell: ({ kind }) => (kinds[kind] ? t(kinds[kind]) : kind) },
            { title: t('Topic'), key: 'topic' },
            {
              title: t('Brokers'),
              cell: ({ parts }) =>
                parts
                  .map(({ broker }) => broker)
                  .sort()
                  .join(', '),
            },
            {
              title: t('Queues'),
              kind: 'number',
              cell: ({ parts }) => parts.reduce((sum, { queues }) => sum + queues, 0),
            },
            {
              title: t('Actions'),
              kind: 'actions',
              cell: (change) => <UndoButton change={change} warnings={warnings} />,
            },
          ]}
        />
      )}
    </VerbPanel>
  )
}

/** @param props.warnings name the brokers whose part of the change is unknown */
function UndoButton({
  change: { atMs, parts, topic },
  warnings,
}: {
  readonly change: Change
  readonly warnings: readonly string[]
}): ReactNode {
  return (
    <ChangeButton look="row" label={t('Undo')}>
      <Stack>
        <Text size="sm">
          {t(
            'This restores the offsets that the group had in {topic} before {time}. You can undo that, too.',
            { topic, time: timeText(atMs) },
          )}
        </Text>
        <Notices tone="warning" lines={warnings} />
        <Undo calls={parts.map(({ broker, id }) => ({ verb: 'offset undo', input: { broker, id } }))} />
      </Stack>
    </ChangeButton>
  )
}

/** The newest first. */
function joined(rows: readonly BrokerChange[]): Change[] {
  const changes: Change[] = []
  for (const row of rows.toSorted((one, other) => other.atMs - one.atMs)) {
    const last = changes.at(-1)
    const isSame = last?.kind === row.kind && last.topic === row.topic && last.atMs - row.atMs < TOGETHER_MS
    if (isSame && last.parts.every(({ broker }) => broker !== row.broker)) last.parts.push(row)
    else changes.push({ ...row, parts: [row] })
  }
  return changes
}
