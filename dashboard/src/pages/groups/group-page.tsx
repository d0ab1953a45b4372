import type { ReactNode } from 'react'
import { isMissing } from '../../api/http.ts'
import { useVerb } from '../../api/queries.ts'
import type { GroupRow, Maybe } from '../../api/rows.ts'
import { ChangeForm } from '../../parts/change-form.tsx'
import { DataTable } from '../../parts/data-table.tsx'
import { DeletionLosses } from '../../parts/deletion-losses.tsx'
import { ChangeButton } from '../../parts/dialog.tsx'
import { Link, NameLink } from '../../parts/links.tsx'
import { ErrorNotice, Notice } from '../../parts/notice.tsx'
import { Figures, Page, PageTabs } from '../../parts/page.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { go, useRoute } from '../../shell/route.ts'
import { isKnown, numberText, secondsText } from '../../text/format.ts'
import { type Phrase, t } from '../../text/language.ts'
import { Letters } from '../dead-letters/group-letters-page.tsx'
import { HistoryPanel } from '../history/history-panel.tsx'
import { GroupSettings } from './group-settings.tsx'
import { GroupState } from './group-state.tsx'
import { Members } from './members.tsx'
import { OffsetChanges } from './offset-changes.tsx'
import { RescueForm } from './rescue-form.tsx'
import { ResetForm } from './reset-form.tsx'

interface QueueRow {
  readonly topic: string
  readonly broker: string
  readonly queue: number
  readonly committed: Maybe<number>
  readonly maxOffset: Maybe<number>
  readonly lag: Maybe<number>
  readonly lagSeconds: Maybe<number>
  readonly member: Maybe<string>
}

const adviceByState: Readonly<Record<string, Phrase>> = {
  noMembers:
    'No consumer of this group is connected. Start one. If the backlog is too large, rescue it or reset the offsets.',
  stuck:
    'Consumers are connected, but the offset of at least one queue does not move. Look at its next message, and at the log of its member.',
  disabled: 'This group may not consume. Allow it in its settings.',
}

export function GroupPage(): ReactNode {
  const { name: group = '' } = useRoute().params
  const { data, error } = useVerb<GroupRow>('group summary', { group })
  if (isMissing(error))
    return (
      <Page kind={t('Group')} title={group}>
        <ErrorNotice error={error} />
      </Page>
    )
  const summary = data?.rows?.[0]
  const advice = adviceByState[summary?.state ?? '']
  return (
    <Page
      kind={t('Group')}
      title={group}
      state={summary && <GroupState group={summary} />}
      actions={summary && <Actions summary={summary} />}
    >
      {advice && <Notice tone="warning">{t(advice)}</Notice>}
      <Figures
        figures={[
          [t('Lag'), numberText(summary?.lag)],
          [t('Lag in time'), secondsText(summary?.lagSeconds)],
          ...(summary?.inFlight ? [[t('Not acknowledged'), numberText(summary.inFlight)] as const] : []),
          [t('Members'), numberText(summary?.members)],
          [t('Out per second'), numberText(summary?.outPerSecond)],
          [t('Retries'), numberText(summary?.retryLag)],
          [t('Dead letters'), numberText(summary?.deadLetters)],
        ]}
      />
      <HistoryPanel subject={{ kind: 'group', group }} />
      <PageTabs
        tabs={[
          { name: 'queues', title: t('Queues'), content: <Queues group={group} /> },
          { name: 'members', title: t('Members'), content: <Members group={group} /> },
          { name: 'letters', title: t('Dead letters'), content: <Letters name={group} /> },
          { name: 'changes', title: t('Offset changes'), content: <OffsetChanges group={group} /> },
          { name: 'settings', title: t('Settings'), content: <GroupSettings group={group} /> },
        ]}
      />
    </Page>
  )
}

function Actions({ summary }: { readonly summary: GroupRow }): ReactNode {
  const { group, lag, deadLetters, topicList } = summary
  const topics = (topicList ?? [])
    .toSorted((one, other) => (other.lag ?? 0) - (one.lag ?? 0))
    .map(({ topic }) => topic)
  return (
    <>
      <ChangeButton
        look="main"
        isWide
        label={t('Reset offsets')}
        title={t('Reset the offsets of {group}', { group })}
      >
        <ResetForm group={group} topics={topics} />
      </ChangeButton>
      <ChangeButton isWide label={t('Rescue backlog')} title={t('Rescue the backlog of {group}', { group })}>
        <RescueForm group={group} topics={topics} />
      </ChangeButton>
      <ChangeButton label={t('Delete')} title={t('Delete group {group}', { group })}>
        <ChangeForm
          verb="group delete"
          input={{ group, offsets: true }}
          confirm={group}
          action={t('Delete')}
          onDone={() => go('groups')}
        >
          <Notice tone="warning">
            {t(
              'This deletes the group with its offsets, retries and dead letters, and cannot be undone. Unread messages: {lag}. Dead letters: {letters}.',
              {
                lag: numberText(lag),
                letters: numberText(deadLetters),
              },
            )}
          </Notice>
          <DeletionLosses verb="group delete" input={{ group, offsets: true }} />
        </ChangeForm>
      </ChangeButton>
    </>
  )
}

function Queues({ group }: { readonly group: string }): ReactNode {
  const query = useVerb<QueueRow>('group queues', { group })
  return (
    <VerbPanel title={t('Queues')} query={query}>
      {(rows) => (
        <DataTable
          label={t('Queues')}
          empty={t('The group has no offsets yet.')}
          rows={rows.toSorted(byUrgency)}
          keyOf={({ broker, queue, topic }) => `${topic} ${broker} ${queue}`}
          searched={['topic', 'broker', 'member']}
          columns={[
            { title: t('Topic'), key: 'topic', cell: ({ topic }) => <NameLink page="topic" name={topic} /> },
            { title: t('Broker'), key: 'broker' },
            { title: t('Queue'), key: 'queue', kind: 'number' },
            { title: t('Committed offset'), key: 'committed', kind: 'number' },
            { title: t('End offset'), key: 'maxOffset', kind: 'number' },
            { title: t('Lag'), key: 'lag', kind: 'number' },
            { title: t('Lag in time'), key: 'lagSeconds', kind: 'seconds' },
            { title: t('Member'), key: 'member', kind: 'long' },
            { title: t('Actions'), kind: 'actions', cell: nextMessageOf },
          ]}
        />
      )}
    </VerbPanel>
  )
}

/** The queue with the oldest unread message is first, and idle retry queues are last. */
function byUrgency(one: QueueRow, other: QueueRow): number {
  const waitOf = ({ lag, lagSeconds }: QueueRow): number => (lag ? (lagSeconds ?? 0) : -1)
  return waitOf(other) - waitOf(one) || Number(isRetry(one)) - Number(isRetry(other))
}

function isRetry({ topic }: QueueRow): boolean {
  return topic.startsWith('%RETRY%')
}

function nextMessageOf({ topic, broker, queue, committed, lag }: QueueRow): ReactNode {
  if (!lag || !isKnown(committed)) return null
  return (
    <Link page="message" params={{ topic, broker, queue, offset: committed }}>
      {t('Next message')}
    </Link>
  )
}
