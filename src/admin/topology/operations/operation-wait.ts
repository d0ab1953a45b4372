import { messageOf } from '../../../base/errors.ts'
import { sizeText } from '../../../base/written/amounts.ts'
import { ClientError } from '../../../client/client-error.ts'
import {
  hasEnded,
  type OperationProgress,
  type OperationStatus,
} from '../../../protocol/catalogue/operations.ts'
import { done, type Output, pause, type VerbContext } from '../../verb.ts'
import { OperationCalls } from './operation-calls.ts'

const POLL_MS = 300

/** How long to tolerate an outage: the keeper group can change its leader or restart during an operation. */
const OUTAGE_MS_MAX = 60_000

/** If an operation makes no progress for this long, it may need the operator's attention. */
const STALLED_MS = 10_000

/** Shows the progress of an operation until it ends or the user interrupts. Any other state than `wanted` is a failure. */
export async function awaitOperation(
  context: VerbContext,
  id: number,
  wanted: 'done' | 'cancelled',
): Promise<Output> {
  const { clock, cluster, signal } = context
  const [calls, show] = [new OperationCalls(cluster), progressDisplay(context)]
  for (let heardMs = clock.monoMs(); !signal.aborted; await pause(context, POLL_MS)) {
    const operations = await calls.list().catch((error) => {
      if (clock.monoMs() - heardMs > OUTAGE_MS_MAX) throw error
      show({ doneCount: 0, totalCount: 1, waitsFor: [messageOf(error)] })
      return undefined
    })
    if (!operations) continue
    heardMs = clock.monoMs()
    const { progress, state, title } = operationIn(operations, id)
    if (progress) show(progress)
    if (hasEnded({ state }))
      return {
        ...done(`Operation ${id} (${title}) is ${state}.`, { id, state }),
        failure: state === wanted ? undefined : `It was not ${wanted}.`,
      }
  }
  return { ...done(runningText(id), { id }), failure: 'The wait was interrupted.' }
}

/** @throws ClientError notFound */
export function operationIn(operations: readonly OperationStatus[], id: number): OperationStatus {
  const operation = operations.find((each) => each.id === id)
  if (operation) return operation
  throw new ClientError('notFound', `Operation ${id} does not exist. See ternmq cluster operations`)
}

export function runningText(id: number): string {
  return `Operation ${id} runs in the cluster. To follow it: ternmq cluster wait ${id}`
}

function progressDisplay(context: VerbContext): (progress: OperationProgress) => void {
  let warningsMs = new Map<string, number>()
  return ({ bytesLeft, doneCount, totalCount, waitsFor }) => {
    context.progress(doneCount, totalCount, bytesLeft ? `steps, ${sizeText(bytesLeft)} left` : 'steps')
    const nowMs = context.clock.monoMs()
    warningsMs = new Map(waitsFor.map((text) => [text, warningsMs.get(text) ?? nowMs + STALLED_MS]))
    for (const [text, dueMs] of warningsMs) {
      if (nowMs < dueMs) continue
      context.warn(`still waiting: ${text}`)
      warningsMs.set(text, Number.POSITIVE_INFINITY)
    }
  }
}
