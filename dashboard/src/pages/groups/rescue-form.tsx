import { Checkbox, SimpleGrid, Text, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import { ChangeForm } from '../../parts/change-form.tsx'
import { DataTable } from '../../parts/data-table.tsx'
import { NameLink } from '../../parts/links.tsx'
import { NameInput } from '../../parts/name-input.tsx'
import { Notice, Notices } from '../../parts/notice.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { numberText, sumOf } from '../../text/format.ts'
import { t } from '../../text/language.ts'

/** The unread messages of one queue. A preview has `messages`, a result `moved`. */
interface Backlog {
  readonly broker: string
  readonly queue: number
  readonly from: number
  readonly to: number
  readonly messages?: number
  readonly moved?: number
}

const SUFFIX = '-rescue'

export function RescueForm({
  group,
  topics,
}: {
  readonly group: string
  readonly topics: readonly string[]
}): ReactNode {
  const { values, text, choice, flag } = useFields({
    // after an interruption, the new topic may have the larger lag
    topic: topics.find((name) => !name.endsWith(SUFFIX)) ?? topics[0] ?? '',
    into: '',
    queues: '32',
    rate: '',
    force: 'false',
  })
  const into = values.into.trim() || values.topic + SUFFIX
  return (
    <ChangeForm<Backlog>
      verb="group rescue"
      input={{
        ...values,
        group,
        into: values.into.trim() || undefined,
        force: values.force === 'true' || undefined,
      }}
      action={t('Move the messages')}
      preview={({ result }) => <Plan backlogs={result?.rows ?? []} into={into} />}
      result={({ result }) => {
        const moved = sumOf(result?.rows?.map((row) => row.moved))
        if (!moved) return <Notices tone="plain" lines={result?.notes} />
        return (
          <Notice tone="good">
            {t('Moved messages: {count}. Now subscribe the consumers of {group} to this topic, too:', {
              count: numberText(moved),
              group,
            })}{' '}
            <NameLink page="topic" name={into} />
          </Notice>
        )
      }}
    >
      <Text size="sm">
        {t(
          'A group can use only as many consumers as its topic has queues. This moves the unread messages to a topic with more queues. Stop the consumers first.',
        )}{' '}
        {t('Only messages with a message group, a sharding key or a Kafka key keep their order.')}
      </Text>
      <SimpleGrid cols={{ base: 1, sm: 2 }}>
        <NameInput kind="topic" names={topics} {...choice('topic')} />
        <TextInput data-autofocus label={`${t('New topic')} (--into)`} placeholder={into} {...text('into')} />
        <TextInput label={t('Queues per broker')} type="number" min={1} {...text('queues')} />
        <TextInput
          label={t('Messages per second')}
          placeholder={t('No limit')}
          type="number"
          min={1}
          {...text('rate')}
        />
      </SimpleGrid>
      <Checkbox label={`${t('Continue although consumers are connected')} (--force)`} {...flag('force')} />
    </ChangeForm>
  )
}

function Plan({
  backlogs,
  into,
}: {
  readonly backlogs: readonly Backlog[]
  readonly into: string
}): ReactNode {
  const count = numberText(sumOf(backlogs.map(({ messages }) => messages)))
  return (
    <>
      <Notice tone="warning">
        {t('Nothing is changed yet. Messages to move to {topic}: {count}.', { topic: into, count })}
      </Notice>
      <DataTable
        label={t('Queues')}
        empty={t('The topic has no queues.')}
        rows={backlogs}
        pageSize={8}
        columns={[
          { title: t('Broker'), key: 'broker' },
          { title: t('Queue'), key: 'queue', kind: 'number' },
          { title: t('Committed offset'), key: 'from', kind: 'number' },
          { title: t('End offset'), key: 'to', kind: 'number' },
          { title: t('Messages'), key: 'messages', kind: 'number' },
        ]}
      />
    </>
  )
}
