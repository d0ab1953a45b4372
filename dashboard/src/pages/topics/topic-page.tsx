import { Button } from '@mantine/core'
import type { ReactNode } from 'react'
import { isMissing } from '../../api/http.ts'
import { useVerb } from '../../api/queries.ts'
import type { GroupRow, Maybe, TopicRow } from '../../api/rows.ts'
import { ChangeForm } from '../../parts/change-form.tsx'
import { DataTable } from '../../parts/data-table.tsx'
import { DeletionLosses } from '../../parts/deletion-losses.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { Link } from '../../parts/links.tsx'
import { ErrorNotice, Notice, Pill } from '../../parts/notice.tsx'
import { Figures, Page } from '../../parts/page.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { go, hrefOf, useRoute } from '../../shell/route.ts'
import { constantText } from '../../text/constants.ts'
import { bytesText, isKnown, numberText, UNKNOWN } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { groupColumns } from '../groups/group-columns.tsx'
import { HistoryPanel } from '../history/history-panel.tsx'
import { SendButton } from '../messages/send-form.tsx'
import { retentionTexts } from './retention-text.ts'
import { TopicForm } from './topic-form.tsx'
import { TopicSettings, useTopicSettings } from './topic-settings.tsx'

interface QueueRow {
  readonly broker: string
  readonly queue: number
  readonly minOffset: number
  readonly maxOffset: number
  readonly messages: number
  readonly lastStoredMs: Maybe<number>
}

export function TopicPage(): ReactNode {
  const { name: topic = '' } = useRoute().params
  const { data, error } = useVerb<TopicRow>('topic summary', { topic })
  const summary = data?.rows?.[0]
  const groups = useVerb<GroupRow>('group summary', { topic })
  const settings = useTopicSettings(topic)
  const cleanup = settings.data?.rows?.find(({ config }) => config === 'cleanup.policy')?.value
  const type = cleanup && summary?.type === 'UNSPECIFIED' ? cleanup : summary?.type
  if (isMissing(error))
    return (
      <Page kind={t('Topic')} title={topic}>
        <ErrorNotice error={error} />
      </Page>
    )
  return (
    <Page
      kind={t('Topic')}
      title={topic}
      state={type && type !== 'UNSPECIFIED' && <Pill tone="plain">{constantText(type)}</Pill>}
      actions={<Actions topic={topic} summary={summary} />}
    >
      <Figures
        figures={[
          [t('Messages'), numberText(summary?.messages)],
          [t('Size'), bytesText(summary?.sizeBytes)],
          ...(isKnown(summary?.remoteBytes)
            ? ([
                [t('On disk'), bytesText(summary.localBytes)],
                [t('Only in the bucket'), bytesText(summary.remoteBytes)],
              ] as const)
            : []),
          [t('Retention'), retentionTexts(summary).join(', ')],
          [t('In per second'), numberText(summary?.inPerSecond)],
          [t('Queues'), numberText(summary?.queues)],
          [t('Permissions'), summary?.perm ?? UNKNOWN],
        ]}
      />
      <VerbPanel title={t('Groups')} query={groups}>
        {(rows) => (
          <DataTable
            label={t('Groups')}
            empty={t('No group consumes this topic.')}
            rows={rows}
            columns={groupColumns()}
            order={{ key: 'lag', direction: 'descending' }}
            pageSize={20}
          />
        )}
      </VerbPanel>
      <HistoryPanel subject={{ kind: 'topic', topic }} />
      <Queues topic={topic} />
      <TopicSettings query={settings} />
    </Page>
  )
}

function Actions({
  topic,
  summary,
}: {
  readonly topic: string
  readonly summary: TopicRow | undefined
}): ReactNode {
  return (
    <>
      <Button component="a" href={hrefOf('messages', { topic })}>
        {t('Show messages')}
      </Button>
      <SendButton topic={topic} />
      {summary && (
        <ChangeButton label={t('Edit')} title={t('Edit topic {topic}', { topic })}>
          <TopicForm topic={summary} />
        </ChangeButton>
      )}
      <ChangeButton label={t('Purge')} title={t('Purge topic {topic}', { topic })}>
        <ChangeForm verb="topic purge" input={{ topic }} confirm={topic} action={t('Purge')}>
          <Notice tone="warning">
            {t(
              'This deletes the messages for all groups, and cannot be undone. Delayed messages and retries stay. Messages: {messages}.',
              { messages: numberText(summary?.messages) },
            )}
          </Notice>
        </ChangeForm>
      </ChangeButton>
      <ChangeButton label={t('Delete')} title={t('Delete topic {topic}', { topic })}>
        <ChangeForm
          verb="topic delete"
          input={{ topic }}
          confirm={topic}
          action={t('Delete')}
          onDone={() => go('topics')}
        >
          <Notice tone="warning">
            {t(
              'This deletes the topic and cannot be undone. Messages: {messages}. Groups that consume it: {groups}.',
              {
                messages: numberText(summary?.messages),
                groups: numberText(summary?.groupList?.length),
              },
            )}
          </Notice>
          <DeletionLosses verb="topic delete" input={{ topic }} />
        </ChangeForm>
      </ChangeButton>
    </>
  )
}

function Queues({ topic }: { readonly topic: string }): ReactNode {
  const query = useVerb<QueueRow>('topic status', { topic })
  const messagesOf = ({ broker, queue, messages }: QueueRow): ReactNode => (
    <Link page="messages" params={{ topic, tab: 'offset', broker, queue }}>
      {numberText(messages)}
    </Link>
  )
  return (
    <VerbPanel title={t('Queues')} query={query}>
      {(rows) => (
        <DataTable
          label={t('Queues')}
          empty={t('The topic has no queues.')}
          rows={rows}
          columns={[
            { title: t('Broker'), key: 'broker' },
            { title: t('Queue'), key: 'queue', kind: 'number' },
            { title: t('First offset'), key: 'minOffset', kind: 'number' },
            { title: t('End offset'), key: 'maxOffset', kind: 'number' },
            { title: t('Messages'), key: 'messages', kind: 'number', cell: messagesOf },
            { title: t('Last message'), key: 'lastStoredMs', kind: 'time' },
          ]}
        />
      )}
    </VerbPanel>
  )
}
