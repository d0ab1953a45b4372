import { Button, Text } from '@mantine/core'
import type { ReactNode } from 'react'
import type { MessageRow } from '../../api/rows.ts'
import { useJob } from '../../api/use-job.ts'
import { ErrorNotice, Notices, Pill } from '../../parts/notice.tsx'
import { Panel } from '../../parts/panel.tsx'
import { SearchForm } from '../../parts/search-form.tsx'
import { useFields } from '../../parts/use-fields.ts'
import { numberText } from '../../text/format.ts'
import { t } from '../../text/language.ts'
import { FilterInputs } from './filter-inputs.tsx'
import { MessageTable } from './message-table.tsx'

/** Shows new messages as they arrive. It uses no group, so it moves no offsets. */
export function LiveTail({
  topic,
  topicInput,
}: {
  readonly topic: string
  readonly topicInput: ReactNode
}): ReactNode {
  const fields = useFields({ tags: '', sql: '', grep: '' })
  const tail = useJob<MessageRow>('tail')
  const isRunning = tail.phase === 'running'
  const state = (
    <>
      <Text size="xs" c="dimmed">
        {t('Received: {count}. Left out: {dropped}.', {
          count: numberText(tail.rowCount),
          dropped: numberText(tail.droppedCount),
        })}
      </Text>
      {isRunning ? <Pill tone="good">{t('Live')}</Pill> : <Pill tone="plain">{t('Stopped')}</Pill>}
    </>
  )
  const stop = (
    <Button variant="default" disabled={!isRunning} onClick={tail.stop}>
      {t('Stop')}
    </Button>
  )
  return (
    <>
      <SearchForm
        action={t('Start')}
        tools={stop}
        onSubmit={() => void tail.start({ ...fields.values, topic })}
      >
        {topicInput}
        <FilterInputs fields={fields} />
      </SearchForm>
      {tail.phase !== 'new' && (
        <Panel title={t('Newest messages')} actions={state}>
          <ErrorNotice error={tail.error} />
          <Notices tone="warning" lines={tail.warnings} />
          <MessageTable
            rows={tail.rows.toReversed()}
            empty={isRunning ? t('Waiting for messages.') : t('No messages have arrived.')}
          />
        </Panel>
      )}
    </>
  )
}
