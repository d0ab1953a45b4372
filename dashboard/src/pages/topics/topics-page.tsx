import { Checkbox, Loader, Text } from '@mantine/core'
import { type ReactNode, useState } from 'react'
import { useVerb } from '../../api/queries.ts'
import type { TopicRow } from '../../api/rows.ts'
import { DataTable } from '../../parts/data-table.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { NameLink, NameLinks } from '../../parts/links.tsx'
import { Page } from '../../parts/page.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { bytesText, numberText } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { retentionTexts } from './retention-text.ts'
import { TopicForm } from './topic-form.tsx'

export function TopicsPage(): ReactNode {
  const [system, setSystem] = useState(false)
  const topics = useVerb<TopicRow>('topic summary', { system: system || undefined })
  // the names of many topics come much sooner than their figures
  const names = useVerb<TopicRow>(
    'topic list',
    {},
    { refreshMs: false, isEnabled: topics.isPending && !system },
  )
  const isEarly = topics.isPending && !system && names.data?.rows?.some(isOrdinary) === true
  const loader = isEarly && <Loader size="xs" role="status" aria-label={t('Loading')} />
  const actions = (
    <>
      <Checkbox
        label={t('Show system topics')}
        checked={system}
        onChange={({ target }) => setSystem(target.checked)}
      />
      <ChangeButton look="main" label={t('Create topic')}>
        <TopicForm />
      </ChangeButton>
    </>
  )
  return (
    <Page title={t('Topics')} actions={actions}>
      <VerbPanel title={t('All topics')} query={isEarly ? names : topics} actions={loader}>
        {(rows) => (
          <DataTable
            label={t('Topics')}
            empty={t('No topics exist. Create the first one.')}
            rows={isEarly ? rows.filter(isOrdinary) : rows}
            searched={['topic', 'type']}
            keyOf={({ topic }) => topic}
            columns={[
              {
                title: t('Topic'),
                key: 'topic',
                cell: ({ topic }) => <NameLink page="topic" name={topic} />,
              },
              { title: t('Type'), key: 'type', kind: 'constant' },
              { title: t('Queues'), key: 'queues', kind: 'number' },
              { title: t('Messages'), key: 'messages', kind: 'number' },
              { title: t('Size'), key: 'sizeBytes', kind: 'bytes', cell: sizeOf },
              { title: t('In per second'), key: 'inPerSecond', kind: 'number' },
              { title: t('Groups and their lag'), key: 'lag', cell: groupsOf },
              { title: t('Last message'), key: 'lastStoredMs', kind: 'time' },
            ]}
          />
        )}
      </VerbPanel>
    </Page>
  )
}

function isOrdinary({ topic }: TopicRow): boolean {
  return !/^%(RETRY|DLQ)%/.test(topic)
}

/** The retention is below the size, because the table has no width for another column. */
function sizeOf(row: TopicRow): ReactNode {
  const limits = row.retention ? retentionTexts(row) : []
  return (
    <>
      {bytesText(row.sizeBytes)}
      {Boolean(row.remoteBytes) && (
        <Text size="xs">{t('{size} on disk', { size: bytesText(row.localBytes) })}</Text>
      )}
      {limits.map((limit) => (
        <Text key={limit} size="xs" title={t('Retention')}>
          {limit}
        </Text>
      ))}
    </>
  )
}

function groupsOf({ groupList }: TopicRow): ReactNode {
  if (groupList?.length === 0) return t('None')
  const items = groupList
    ?.toSorted((one, other) => (other.lag ?? 0) - (one.lag ?? 0))
    .map(({ group, lag }) => ({ name: group, remark: numberText(lag) }))
  return items && <NameLinks page="group" items={items} />
}
