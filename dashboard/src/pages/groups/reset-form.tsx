import { NativeSelect, SimpleGrid, TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import type { Input } from '../../api/http.ts'
import { ChangeForm } from '../../parts/change-form.tsx'
import { NameInput } from '../../parts/name-input.tsx'
import { TimeInput } from '../../parts/time-input.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { t } from '../../text/language.ts'
import { QueueInputs } from '../messages/queue-inputs.tsx'
import { type Move, MovesDone, MovesPreview } from './moves.tsx'

interface ResetFormProps {
  readonly group: string
  /** The topics of the group. The first one is proposed. */
  readonly topics: readonly string[]
}

export function ResetForm({ group, topics }: ResetFormProps): ReactNode {
  const fields = useFields({
    topic: topics[0] ?? '',
    target: 'time',
    time: '',
    broker: '',
    queue: '',
    offset: '',
  })
  const { topic, target, time, broker, queue, offset } = fields.values
  const place: Input =
    target === 'offset' ? { broker, queue, offset } : { to: target === 'time' ? time : target }
  const targets = [
    { value: 'time', label: t('A time') },
    { value: 'earliest', label: t('The oldest message: consume all again') },
    { value: 'latest', label: t('The end: skip all unread messages') },
    { value: 'offset', label: t('An offset of one queue') },
  ]
  return (
    <ChangeForm<Move>
      verb="offset reset"
      input={{ group, topic, ...place }}
      action={t('Reset')}
      preview={(job) => <MovesPreview job={job} />}
      result={(job) => <MovesDone job={job} names={{ group, topic }} />}
    >
      <SimpleGrid cols={{ base: 1, sm: 2 }}>
        <NameInput kind="topic" names={topics} {...fields.choice('topic')} />
        <NativeSelect data-autofocus label={t('Move to')} data={targets} {...fields.text('target')} />
        {target === 'time' && <TimeInput label={t('Time')} isRequired isStart {...fields.choice('time')} />}
        {target === 'offset' && (
          <>
            <QueueInputs topic={topic} fields={fields} />
            <TextInput label={t('Offset')} type="number" min={0} required {...fields.text('offset')} />
          </>
        )}
      </SimpleGrid>
    </ChangeForm>
  )
}
