import { Progress, Stack } from '@mantine/core'
import type { ReactNode } from 'react'
import { useVerb } from '../../api/queries.ts'
import type { Maybe } from '../../api/rows.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { Notices } from '../../parts/notice.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { numberText } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { StatePill } from './states.tsx'

interface OperationRow {
  readonly id: number
  readonly operation: string
  readonly state: string
  readonly done: Maybe<number>
  readonly steps: Maybe<number>
  readonly bytesLeft: Maybe<number>
  readonly startedMs: Maybe<number>
  readonly endedMs: Maybe<number>
  readonly waitsFor: readonly string[]
}

/** Those that run come first, then the newest. */
export function Operations(): ReactNode {
  const query = useVerb<OperationRow>('cluster operations')
  return (
    <VerbPanel title={t('Cluster operations')} query={query}>
      {(rows) => (
        <>
          <DataTable
            label={t('Cluster operations')}
            empty={t('There are no operations.')}
            rows={rows.toSorted(
              (one, other) => Number(!other.endedMs) - Number(!one.endedMs) || other.id - one.id,
            )}
            pageSize={3}
            columns={[
              { title: t('Operation'), key: 'id', cell: ({ id, operation }) => `${id}: ${operation}` },
              { title: t('State'), key: 'state', cell: ({ state }) => <StatePill state={state} /> },
              { title: t('Progress'), cell: progressOf },
              { title: t('Left to copy'), key: 'bytesLeft', kind: 'bytes' },
              { title: t('Started'), key: 'startedMs', kind: 'time' },
            ]}
          />
          <Notices
            tone="plain"
            lines={rows.flatMap(({ id, waitsFor }) =>
              waitsFor.map((text) => t('Operation {id} waits: {text}', { id: String(id), text })),
            )}
          />
        </>
      )}
    </VerbPanel>
  )
}

function progressOf({ done, steps }: OperationRow): ReactNode {
  if (!steps) return undefined
  return (
    <Stack gap={2}>
      {t('{count} of {total}', { count: numberText(done), total: numberText(steps) })}
      <Progress value={(100 * (done ?? 0)) / steps} aria-label={t('Progress')} />
    </Stack>
  )
}
