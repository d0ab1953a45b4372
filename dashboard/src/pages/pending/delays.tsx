import { type ReactNode, useEffect } from 'react'
import { useVerb } from '../../api/queries.ts'
import type { Maybe } from '../../api/rows.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { DestinationLink } from '../../parts/destinations.tsx'
import { NameLink } from '../../parts/links.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { numberText } from '../../text/format.ts'
import { t } from '../../text/language.ts'

interface Waiting {
  readonly broker: string
  readonly topic: Maybe<string>
  readonly kind: string
  readonly exchange?: string
  readonly vhost?: string
}

interface Count extends Waiting {
  readonly level: Maybe<number>
  readonly pending: Maybe<number>
  readonly nextDueMs: Maybe<number>
}

interface Delayed extends Waiting {
  readonly id: string
  readonly keys: string
  readonly dueMs: number
  readonly storedMs: number
}

export function Delays(): ReactNode {
  const counts = useVerb<Count>('delay summary')
  const next = useVerb<Delayed>('delay list', {}, { refreshMs: false })
  // the list does not refresh itself, and must not say "none" below a count
  const isStale = next.data?.rows?.length === 0 && (counts.data?.rows?.length ?? 0) > 0
  const { refetch } = next
  useEffect(() => void (isStale && refetch()), [isStale, refetch])
  return (
    <>
      <VerbPanel title={t('Pending messages')} query={counts}>
        {(rows) => (
          <DataTable
            label={t('Pending messages')}
            empty={t('No delayed messages are pending.')}
            rows={rows}
            pageSize={10}
            columns={[
              { title: t('Broker'), key: 'broker' },
              { title: t('Type'), key: 'kind', cell: kindOf },
              { title: t('Topic'), key: 'topic', cell: topicOf },
              { title: t('Messages'), key: 'pending', kind: 'number' },
              { title: t('Next due'), key: 'nextDueMs', kind: 'time' },
            ]}
          />
        )}
      </VerbPanel>
      <VerbPanel title={t('Due next')} query={next}>
        {(rows) => (
          <DataTable
            label={t('Due next')}
            empty={t('No delayed messages are pending.')}
            rows={rows}
            searched={['topic', 'keys', 'id']}
            pageSize={20}
            columns={[
              { title: t('Due'), key: 'dueMs', kind: 'time' },
              { title: t('Topic'), key: 'topic', cell: topicOf },
              { title: t('Keys'), key: 'keys', kind: 'long' },
              { title: t('Message id'), key: 'id', kind: 'code' },
              { title: t('Stored'), key: 'storedMs', kind: 'time' },
              { title: t('Broker'), key: 'broker' },
            ]}
          />
        )}
      </VerbPanel>
    </>
  )
}

function kindOf({ kind, level }: Count): string {
  return kind === 'timer' ? t('Timer') : t('Delay level {level}', { level: numberText(level) })
}

function topicOf({ exchange, topic, vhost }: Waiting): ReactNode {
  if (exchange)
    return (
      <>
        {t('Exchange')} <DestinationLink to={{ kind: 'exchange', name: exchange, vhost }} />
      </>
    )
  return topic && <NameLink page="topic" name={topic} />
}
