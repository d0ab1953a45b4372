import { decodePlannedOperation, type PlannedOperation } from '../../../protocol/catalogue/operations.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { flag, type InputOf, type Option } from '../../option.ts'
import { done, JsonOnly, type Output, type VerbContext } from '../../verb.ts'
import { OperationCalls } from './operation-calls.ts'
import { awaitOperation, runningText } from './operation-wait.ts'

/** The options shared by all commands that start a cluster operation. */
export const OPERATION_OPTIONS: Readonly<Record<'dryRun' | 'wait', Option<boolean>>> = {
  dryRun: flag('only show the plan'),
  wait: flag('show the progress until the operation has ended'),
}

/** Runs a command that starts a cluster operation, such as a drain. The command's own options are sent as JSON. */
export async function startOperation<Input extends InputOf<typeof OPERATION_OPTIONS>>(
  context: VerbContext,
  type: string,
  { dryRun, wait, ...options }: Input,
): Promise<Output> {
  const code = dryRun ? RequestCode.TERN_PLAN_OPERATION : RequestCode.TERN_START_OPERATION
  const body = await new OperationCalls(context.cluster).ask(
    code,
    { type },
    Buffer.from(JSON.stringify(options)),
  )
  const planned = decodePlannedOperation(body)
  if (!wait || planned.id === undefined) return planOutput(planned)
  if (context.isJson) for (const note of planned.notes) context.warn(note)
  else context.print({ id: planned.id }, linesOf(planned))
  return awaitOperation(context, planned.id, 'done')
}

export function planOutput(planned: PlannedOperation): Output {
  const { id, notes, steps, title } = planned
  const lines = linesOf(planned)
  if (id !== undefined) lines.push(runningText(id))
  else if (steps.length > 0) lines.push('To start it, repeat the command without --dry-run.')
  return done(lines, { id, title, steps: new JsonOnly(steps), notes: new JsonOnly(notes) })
}

function linesOf({ notes, steps, title }: PlannedOperation): string[] {
  const heading = steps.length > 0 ? `Plan to ${title}:` : `No step is needed to ${title}.`
  return [heading, ...steps.map((step) => `  ${step}`), ...notes.map((note) => `Note: ${note}`)]
}
