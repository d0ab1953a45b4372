import { Breadcrumbs } from '@mantine/core'
import type { ReactNode } from 'react'
import type { Input } from '../../api/http.ts'
import { Link } from '../../parts/links.tsx'
import { PagedList } from '../../parts/paged-list.tsx'
import { useRoute } from '../../shell/route.ts'
import { t } from '../../text/language.ts'

interface BranchRow {
  readonly topicName: string
  readonly branch: string
  readonly messages: number
  readonly bodyBytes?: number
}

/** Shows one level at a time, because a level can have a million names. */
export function RetainedTree(): ReactNode {
  const { branch = '', broker } = useRoute().params
  const link = (text: string, params: Input): ReactNode => (
    <Link key={JSON.stringify(params)} page="mqtt" params={{ ...params, broker }}>
      {text || '""'}
    </Link>
  )
  const levelOf = (row: BranchRow): ReactNode =>
    link(
      row.branch.slice(branch.length),
      row.branch === row.topicName ? { tab: 'retained', filter: row.topicName } : { branch: row.branch },
    )
  const levels = branch.split('/').slice(0, -1)
  return (
    <>
      <Breadcrumbs style={{ flexWrap: 'wrap' }}>
        {link(t('All'), {})}
        {levels.map((level, index) => link(level, { branch: `${levels.slice(0, index + 1).join('/')}/` }))}
      </Breadcrumbs>
      <PagedList<BranchRow>
        title={t('Tree of retained messages')}
        verb="retained tree"
        input={{ branch, broker }}
        refreshMs={false}
        empty={t('No retained messages were found.')}
        keyOf={({ topicName }) => topicName}
        columns={[
          { title: t('Name'), key: 'branch', cell: levelOf },
          { title: t('Messages'), key: 'messages', kind: 'number' },
          { title: t('Size'), key: 'bodyBytes', kind: 'bytes' },
          {
            title: t('Actions'),
            kind: 'actions',
            cell: ({ topicName }) => link(t('Show'), { tab: 'retained', filter: `${topicName}/#` }),
          },
        ]}
      />
    </>
  )
}
