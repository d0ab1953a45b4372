import { Button, Text } from '@mantine/core'
import type { ReactNode } from 'react'
import type { Input } from '../api/http.ts'
import { useJob } from '../api/use-job.ts'
import { numberText } from '../text/format.ts'
import { t } from '../text/language.ts'
import { ErrorNotice, Notices, Pill } from './notice.tsx'
import { Panel } from './panel.tsx'
import { SearchForm } from './search-form.tsx'

interface TailProps<Row> {
  readonly verb: string
  readonly input: Input
  readonly table: (props: { readonly rows: readonly Row[]; readonly empty: string }) => ReactNode
  /** The fields of the form. */
  readonly children: ReactNode
}

/** Starts and stops an endless verb, and shows its newest messages. */
export function Tail<Row>({ verb, input, table, children }: TailProps<Row>): ReactNode {
  const tail = useJob<Row>(verb)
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
      <SearchForm action={t('Start')} tools={stop} onSubmit={() => void tail.start(input)}>
        {children}
      </SearchForm>
      {tail.phase !== 'new' && (
        <Panel title={t('Newest messages')} actions={state}>
          <ErrorNotice error={tail.error} />
          <Notices tone="warning" lines={tail.warnings} />
          {table({
            rows: tail.rows.toReversed(),
            empty: isRunning ? t('Waiting for messages.') : t('No messages have arrived.'),
          })}
        </Panel>
      )}
    </>
  )
}
