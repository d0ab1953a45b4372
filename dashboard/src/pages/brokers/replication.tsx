import type { ReactNode } from 'react'
import { useVerb } from '../../api/queries.ts'
import type { Maybe } from '../../api/rows.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { Notices, Pill } from '../../parts/notice.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { isKnown } from '../../text/format.ts'
import { t } from '../../text/language.ts'

interface Replica {
  readonly broker: string
  /** Its name in a Raft group. */
  readonly member?: Maybe<string>
  /** Unknown for a master that does not respond. */
  readonly role: Maybe<string>
  readonly term?: Maybe<number>
  readonly address: Maybe<string>
  readonly version: Maybe<string>
  readonly featureLevel: Maybe<number>
  readonly behind: Maybe<number>
  readonly behindSeconds: Maybe<number>
  readonly isInSync: Maybe<boolean>
  readonly problem: Maybe<string>
}

/** Masters with their slaves, and Raft groups. */
export function Replication(): ReactNode {
  const query = useVerb<Replica>('broker replication')
  return (
    <VerbPanel title={t('Replication')} query={query}>
      {(rows, { notes }) => (
        <>
          <DataTable
            label={t('Replication')}
            empty={t('No broker is registered.')}
            rows={rows}
            columns={[
              {
                title: t('Broker'),
                key: 'broker',
                cell: ({ broker, member }) => (member ? `${broker} ${member}` : broker),
              },
              { title: t('State'), key: 'isInSync', cell: stateOf },
              { title: t('Role'), key: 'role', kind: 'constant' },
              { title: t('Address'), key: 'address' },
              { title: t('Version'), key: 'version' },
              { title: t('Feature level'), key: 'featureLevel', kind: 'number' },
              ...(rows.some(({ term }) => isKnown(term))
                ? [{ title: t('Term'), key: 'term', kind: 'number' } as const]
                : []),
              { title: t('Lag'), key: 'behind', kind: 'bytes' },
              { title: t('Lag in time'), key: 'behindSeconds', kind: 'seconds' },
              { title: t('Problem'), key: 'problem', kind: 'long' },
            ]}
          />
          <Notices tone="warning" lines={notes} />
        </>
      )}
    </VerbPanel>
  )
}

function stateOf({ behind, isInSync, role }: Replica): ReactNode {
  if (role === 'DOWN' || !isKnown(role)) return <Pill tone="bad">{t('Down')}</Pill>
  if (role === 'REFUSED_MASTER') return <Pill tone="bad">{t('Refused')}</Pill>
  if (role === 'LEADER') return <Pill tone="plain">{t('Leader')}</Pill>
  if (role === 'SYNC_MASTER' || role === 'ASYNC_MASTER') return <Pill tone="plain">{t('Master')}</Pill>
  if (!isKnown(isInSync)) return undefined
  if (isInSync) return <Pill tone="good">{t('In sync')}</Pill>
  return <Pill tone="bad">{behind ? t('Behind') : t('Not in sync')}</Pill>
}
