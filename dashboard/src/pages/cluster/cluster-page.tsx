import type { ReactNode } from 'react'
import { useVerb } from '../../api/queries.ts'
import type { Maybe } from '../../api/rows.ts'
import type { Column } from '../../parts/columns.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { Notices } from '../../parts/notice.tsx'
import { Page, PageTabs } from '../../parts/page.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { numberText } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { Operations } from './operations.tsx'
import { StatePill, worstFirst } from './states.tsx'

/** A machine, a group or a member. */
interface Row {
  readonly health: string
  readonly machine: Maybe<string>
  readonly problem: Maybe<string>
  readonly state?: string
  readonly zone?: Maybe<string>
  readonly broker?: string
  readonly brokers?: string
  readonly member?: Maybe<string>
  readonly members?: number
  readonly up?: number
  readonly address?: string
  readonly leader?: Maybe<string>
  readonly leaders?: number
  readonly isLeader?: boolean
  readonly isKeeper?: boolean
  readonly applied?: Maybe<number>
}

interface List {
  /** Of its verb. */
  readonly name: string
  readonly title: string
  readonly columns: readonly Column<Row>[]
}

export function ClusterPage(): ReactNode {
  return (
    <Page title={t('Cluster')}>
      <Operations />
      <PageTabs tabs={lists().map((list) => ({ ...list, content: <ListPanel {...list} /> }))} />
    </Page>
  )
}

function lists(): List[] {
  const group: Column<Row> = { title: t('Broker group'), key: 'broker' }
  const machine: Column<Row> = { title: t('Machine'), key: 'machine' }
  const health: Column<Row> = {
    title: t('Health'),
    key: 'health',
    cell: (row) => <StatePill state={row.health} />,
  }
  const applied: Column<Row> = { title: t('Applied revision'), key: 'applied', kind: 'number' }
  const states: Column<Row>[] = [
    health,
    { title: t('State'), key: 'state', cell: ({ state = '' }) => <StatePill state={state} /> },
    {
      title: t('Members up'),
      key: 'up',
      cell: ({ members, up }) =>
        t('{count} of {total}', { count: numberText(up), total: numberText(members) }),
    },
  ]
  return [
    {
      name: 'machines',
      title: t('Machines'),
      columns: [
        machine,
        { title: t('Zone'), key: 'zone' },
        ...states,
        { title: t('Leaders'), key: 'leaders', kind: 'number' },
        { title: t('Brokers'), key: 'brokers' },
      ],
    },
    {
      name: 'groups',
      title: t('Broker groups'),
      columns: [
        group,
        ...states,
        { title: t('Leader'), key: 'leader' },
        machine,
        { title: t('Keeper'), key: 'isKeeper' },
        applied,
      ],
    },
    {
      name: 'members',
      title: t('Members'),
      columns: [
        group,
        { title: t('Member'), key: 'member' },
        health,
        { title: t('Leader'), key: 'isLeader' },
        machine,
        { title: t('Address'), key: 'address' },
        applied,
      ],
    },
  ]
}

function ListPanel({ columns, name, title }: List): ReactNode {
  const query = useVerb<Row>(`cluster ${name}`)
  return (
    <VerbPanel title={title} query={query}>
      {(rows, { notes }) => (
        <>
          <Notices
            tone="warning"
            lines={rows.flatMap(({ broker, machine, problem }) =>
              problem ? `${broker ?? machine}: ${problem}` : [],
            )}
          />
          <DataTable
            label={title}
            empty={t('No running broker reports a catalogue. A single broker needs none.')}
            rows={worstFirst(rows)}
            searched={['broker', 'brokers', 'machine', 'zone', 'health', 'state', 'address', 'leader']}
            pageSize={20}
            columns={columns}
          />
          {rows.length > 0 && <Notices tone="plain" lines={notes} />}
        </>
      )}
    </VerbPanel>
  )
}
