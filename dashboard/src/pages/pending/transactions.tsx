import { Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { useVerb } from '../../api/queries.ts'
import type { Maybe } from '../../api/rows.ts'
import { ChangeForm } from '../../parts/change-form.tsx'
import type { Column } from '../../parts/columns.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { NameLink } from '../../parts/links.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { t } from '../../text/language.ts'

interface Transaction {
  readonly topic: string
  readonly group: string
  readonly id: string
  readonly keys: string
  readonly storedMs: number
}

interface Pending extends Transaction {
  readonly ageSeconds: Maybe<number>
  readonly checks: Maybe<number>
  readonly kind: string
  readonly queue: Maybe<number>
  readonly offset: Maybe<number>
}

interface Parked extends Transaction {
  readonly offsetId: string
}

export function Transactions(): ReactNode {
  const pending = useVerb<Pending>('transaction pending', {}, { refreshMs: false })
  const parked = useVerb<Parked>('transaction parked', {}, { refreshMs: false })
  return (
    <>
      <VerbPanel title={t('Waiting for commit or rollback')} query={pending}>
        {(rows) => (
          <DataTable
            label={t('Waiting for commit or rollback')}
            empty={t('No transactions are pending.')}
            rows={rows}
            pageSize={20}
            columns={[
              ...columnsOf<Pending>(),
              ...(rows.some(({ kind }) => kind === 'kafka') ? kafkaColumns() : []),
              { title: t('Age'), key: 'ageSeconds', kind: 'seconds' },
              { title: t('Checks'), key: 'checks', kind: 'number' },
            ]}
          />
        )}
      </VerbPanel>
      <VerbPanel title={t('Parked after the last check')} query={parked}>
        {(rows) => (
          <DataTable
            label={t('Parked after the last check')}
            empty={t('No transactions are parked.')}
            rows={rows}
            pageSize={20}
            keyOf={({ offsetId }) => offsetId}
            columns={[...columnsOf<Parked>(), { title: t('Actions'), kind: 'actions', cell: resumeButtonOf }]}
          />
        )}
      </VerbPanel>
    </>
  )
}

function columnsOf<Row extends Transaction>(): Column<Row>[] {
  return [
    { title: t('Stored'), key: 'storedMs', kind: 'time' },
    { title: t('Topic'), key: 'topic', cell: ({ topic }) => <NameLink page="topic" name={topic} /> },
    { title: t('Producer group'), key: 'group', kind: 'long' },
    { title: t('Keys'), key: 'keys', kind: 'long' },
    { title: t('Message id'), key: 'id', kind: 'code' },
  ]
}

/** Where a Kafka transaction holds up consumers. */
function kafkaColumns(): Column<Pending>[] {
  return [
    { title: t('Protocol'), key: 'kind' },
    { title: t('Queue'), key: 'queue', kind: 'number' },
    { title: t('Offset'), key: 'offset', kind: 'number' },
  ]
}

function resumeButtonOf({ group, offsetId }: Parked): ReactNode {
  return (
    <ChangeButton look="row" label={t('Check again')}>
      <ChangeForm verb="transaction resume" input={{ id: offsetId }} action={t('Check again')}>
        <Text size="sm">
          {t('The broker asks a producer of {group} again whether to commit this message.', { group })}
        </Text>
      </ChangeForm>
    </ChangeButton>
  )
}
