import { NativeSelect, SimpleGrid, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import type { Input } from '../../api/http.ts'
import { useVerb } from '../../api/queries.ts'
import type { BrokerRow, TopicRow } from '../../api/rows.ts'
import { ChangeForm } from '../../parts/change-form.tsx'
import { useNames } from '../../parts/name-input.tsx'
import { Notice } from '../../parts/notice.tsx'
import { useBrokerGroups } from '../../parts/use-broker-groups.ts'
import { useFields } from '../../parts/use-fields.ts'
import { constantText } from '../../text/constants.ts'
import { t } from '../../text/language.ts'
import { SettingInputs } from './topic-settings.tsx'

const TYPES = ['UNSPECIFIED', 'NORMAL', 'FIFO', 'DELAY', 'TRANSACTION']

/** No broker has this name. */
const SPREAD = '*'

/** Creates a topic, or changes the given one. */
export function TopicForm({ topic }: { readonly topic?: TopicRow }): ReactNode {
  const first = fieldsOf(topic)
  const { values, text } = useFields(first)
  const names = useNames('topic', values.topic)
  const changes = useFields<string>({})
  const places = usePlaces(topic === undefined)
  const isSpread = values.broker === SPREAD
  const broker = isSpread ? '' : values.broker
  const input: Input = {
    topic: values.topic.trim(),
    broker,
    spread: isSpread,
    // what the user has not touched may differ between brokers, and stays so
    queues: topic && values.queues === first.queues ? undefined : values.queues,
    perm: values.perm === first.perm ? undefined : values.perm,
    attributes: values.type === first.type ? undefined : `+message.type=${values.type}`,
    retention: values.retention.trim() || undefined,
    retentionSize: values.retentionSize.trim() || undefined,
    config: Object.entries(changes.values)
      .map(([name, value]) => `${name}=${value.trim()}`)
      .join(','),
  }
  // the verb would change it
  const isTaken = !topic && names?.includes(values.topic.trim())
  const perms = [
    { value: 'RW', label: t('Read and write') },
    { value: 'R', label: t('Only read') },
    { value: 'W', label: t('Only write') },
  ]
  return (
    <ChangeForm
      obstacle={isTaken ? t('This topic exists. Open it to change its settings.') : undefined}
      verb="topic create"
      input={input}
      action={topic ? t('Save') : t('Create')}
    >
      {!topic && <TextInput data-autofocus label={t('Name')} required {...text('topic')} />}
      <SimpleGrid cols={{ base: 1, xs: 2 }}>
        <TextInput label={t('Queues per broker')} type="number" min={1} {...text('queues')} />
        <NativeSelect
          label={t('Type')}
          data={[...new Set([...TYPES, first.type])].map((value) => ({ value, label: constantText(value) }))}
          {...text('type')}
        />
        <NativeSelect
          label={t('Permissions')}
          data={perms.some(({ value }) => value === first.perm) ? perms : [...perms, first.perm]}
          {...text('perm')}
        />
        <NativeSelect label={t('Brokers')} data={places} {...text('broker')} />
        <TextInput label={t('Keep for')} placeholder="30d, forever, default" {...text('retention')} />
        <TextInput
          label={t('Size limit per queue')}
          placeholder="10GiB, unlimited"
          {...text('retentionSize')}
        />
        {topic && <SettingInputs broker={broker} topic={topic.topic} changes={changes} />}
      </SimpleGrid>
      {topic && isSpread && <Notice tone="warning">{t('More queues move keys to other queues.')}</Notice>}
      {topic && values.queues !== '' && Number(values.queues) < Number(first.queues) && (
        <Notice tone="warning">
          {t('With fewer queues, producers stop using the others. Consumers still get what is in them.')}
        </Notice>
      )}
    </ChangeForm>
  )
}

function usePlaces(isNew: boolean): (string | { value: string; label: string })[] {
  const brokers = useVerb<BrokerRow>('broker summary', {}, { refreshMs: false }).data?.rows ?? []
  const groups = useBrokerGroups()
  const names = new Set(brokers.map(({ broker }) => broker))
  if (groups.length === 0) return [{ value: '', label: t('All brokers') }, ...names]
  for (const { broker, state, takesTopics } of groups)
    if (isNew && !(takesTopics && state === 'active')) names.delete(broker)
  return [
    { value: '', label: isNew ? t('Automatic') : t('Those that have the topic') },
    { value: SPREAD, label: t('Spread over all broker groups') },
    ...names,
  ]
}

function fieldsOf(
  topic: TopicRow | undefined,
): Record<'topic' | 'queues' | 'type' | 'perm' | 'broker' | 'retention' | 'retentionSize', string> {
  return {
    topic: topic?.topic ?? '',
    queues: String(topic ? (topic.writeQueues ?? '') : 8),
    type: topic?.type ?? 'UNSPECIFIED',
    perm: topic?.perm ?? 'RW',
    broker: '',
    retention: '',
    retentionSize: '',
  }
}
