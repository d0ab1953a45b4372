import { Button, Fieldset, Group, Progress, Stack, Text, TextInput } from '@mantine/core'
import { type ReactNode, useEffect, useRef, useState } from 'react'
import type { Input } from '../api/http.ts'
import { refreshAll } from '../api/queries.ts'
import { type Job, type JobState, useJob } from '../api/use-job.ts'
import { numberText } from '../text/format.ts'
import { t } from '../text/language.ts'
import { visibleText } from '../text/visible-text.ts'
import { ActionButton } from './action-button.tsx'
import { Command } from './command.tsx'
import { useDialogs } from './dialog.tsx'
import { Form } from './form.tsx'
import { ErrorNotice, Notice, Notices } from './notice.tsx'

interface ChangeFormProps<Row, Fields> {
  readonly verb: string
  readonly input: Input
  /** Label of the button that makes the change. */
  readonly action: string
  /** Shows what would happen. With it, the change is possible only after a preview of the same input. */
  readonly preview?: (job: JobState<Row, Fields>) => ReactNode
  /** Default: "Preview". */
  readonly previewLabel?: string
  /** Default: the sentence of the verb. */
  readonly result?: (job: JobState<Row, Fields>) => ReactNode
  /** Why the change is not possible with this input. */
  readonly obstacle?: string | undefined
  /** The name that the user must type, for a change that cannot be undone. */
  readonly confirm?: string
  /** Called when the user closes the dialog after the change. It must be the same function each time. */
  readonly onDone?: () => void
  readonly children?: ReactNode
}

/** The way of each change: input, preview, confirmation, progress, result. */
export function ChangeForm<Row = never, Fields = never>(props: ChangeFormProps<Row, Fields>): ReactNode {
  const { verb, input, action, preview, confirm, obstacle, children } = props
  const dialog = useDialogs()
  const trial = useJob<Row, Fields>(verb)
  const job = useJob<Row, Fields>(verb)
  const [typed, setTyped] = useState('')
  const button = useRef<HTMLButtonElement>(null)
  if (job.phase === 'done') return <Outcome job={job} result={props.result} onDone={props.onDone} />

  const trialInput = { ...input, preview: true }
  const isTrialCurrent = JSON.stringify(trial.input) === JSON.stringify(trialInput)
  const isPreviewed = isTrialCurrent && trial.phase === 'done'
  const isRunning = job.phase === 'running'
  const needsPreview = preview !== undefined && !isPreviewed
  const submit = async (): Promise<void> => {
    if (needsPreview) return trial.start(trialInput)
    // the fields are disabled now
    button.current?.focus()
    dialog.setBusy(true)
    await job.start({ ...input, confirm })
    dialog.setBusy(false)
    // also after a failure: a part of the change may have been made
    refreshAll()
  }
  return (
    <Form
      onSubmit={() => {
        if (!isRunning) void submit()
      }}
    >
      <Stack>
        <Fieldset variant="unstyled" disabled={isRunning}>
          <Stack gap="sm">
            {children}
            {confirm !== undefined && (
              <TextInput
                data-autofocus
                label={t('Type {name} to confirm', { name: confirm })}
                autoComplete="off"
                value={typed}
                onChange={({ target }) => setTyped(target.value)}
              />
            )}
          </Stack>
        </Fieldset>
        {obstacle !== undefined && job.phase === 'new' && <Notice tone="warning">{obstacle}</Notice>}
        {isPreviewed && job.phase === 'new' && preview?.(trial)}
        {isTrialCurrent && <JobNotices job={trial} />}
        <JobProgress job={job} />
        <JobNotices job={job} />
        <Group justify="flex-end" gap="xs">
          <Button variant="default" onClick={isRunning ? job.stop : dialog.close}>
            {isRunning ? t('Stop') : t('Cancel')}
          </Button>
          <ActionButton
            ref={button}
            {...(confirm !== undefined && { color: 'red' })}
            disabled={
              obstacle !== undefined ||
              (confirm !== undefined && ![confirm, visibleText(confirm)].includes(typed.trim()))
            }
            isRunning={isRunning || trial.phase === 'running'}
          >
            {needsPreview ? (props.previewLabel ?? t('Preview')) : action}
          </ActionButton>
        </Group>
      </Stack>
    </Form>
  )
}

function JobProgress<Row, Fields>({
  job: { phase, progress },
}: {
  readonly job: Job<Row, Fields>
}): ReactNode {
  if (phase === 'new' || !progress) return null
  const { done, total } = progress
  return (
    <Stack gap={4}>
      <Progress value={(100 * done) / Math.max(total, done, 1)} aria-label={t('Progress')} />
      <Text size="sm">{t('{count} of {total}', { count: numberText(done), total: numberText(total) })}</Text>
    </Stack>
  )
}

function JobNotices<Row, Fields>({ job }: { readonly job: JobState<Row, Fields> }): ReactNode {
  return (
    <>
      <Notices tone="warning" lines={[...job.warnings, ...(job.result?.warnings ?? [])]} />
      <ErrorNotice error={job.error} />
      {job.phase === 'stopped' && (
        <Notice tone="warning">
          {t('Stopped. What was done until now stays. Start again to continue.')}
        </Notice>
      )}
      {job.result?.failure !== undefined && <Notice tone="bad">{job.result.failure}</Notice>}
    </>
  )
}

interface OutcomeProps<Row, Fields> {
  readonly job: JobState<Row, Fields>
  readonly result: ChangeFormProps<Row, Fields>['result'] | undefined
  readonly onDone: (() => void) | undefined
}

function Outcome<Row, Fields>({ job, result, onDone }: OutcomeProps<Row, Fields>): ReactNode {
  const dialog = useDialogs()
  // called when this is removed, however the dialog is closed
  useEffect(() => onDone, [onDone])
  return (
    <Stack>
      {result ? result(job) : <Notice tone="good">{job.result?.text ?? t('Done.')}</Notice>}
      <JobNotices job={job} />
      {job.result && <Command text={job.result.command} />}
      <Group justify="flex-end">
        <Button autoFocus onClick={dialog.close}>
          {t('Close')}
        </Button>
      </Group>
    </Stack>
  )
}
