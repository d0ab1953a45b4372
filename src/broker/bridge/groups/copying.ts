// What the copies in both directions share.
import { MqError, messageOf } from '../../../base/errors.ts'
import type { QueueView } from '../../view/queue-view.ts'
import type { BridgeParts } from '../model/bridge-parts.ts'

/** How long a source holds a poll, and how long a caller waits for any result. */
export const HOLD_MS = 3000
export const CALL_MS = 8000

const RETRY_MS = { first: 20, max: 1000 } as const

/** Reads the next records of a queue into a buffer of their own. */
export async function readFrom(
  { log, views: { ranges } }: BridgeParts,
  view: QueueView,
  from: number,
): Promise<{ readonly records: Buffer; readonly next: number }> {
  let next = Math.max(from, view.start)
  if (next > from)
    log.warn(
      { topic: view.queue.topic, count: next - from },
      'a topic has deleted messages before another group got them',
    )
  while (next < view.end) {
    const loading = ranges.read(view, { from: next, bytesMax: Number.POSITIVE_INFINITY })
    next = Math.max(ranges.next, next)
    if (!loading) return { records: Buffer.from(ranges.buffer.subarray(0, ranges.bytes)), next }
    await loading
  }
  return { records: Buffer.alloc(0), next }
}

/**
 * Waits until all readable records are synced or on a replica. After a loss, other records would get their offsets.
 * @throws MqError notWritable
 */
export async function makeDurable(
  { clock, confirmations, store }: BridgeParts,
  copies = confirmations.usualCopies,
): Promise<void> {
  const dueMs = clock.monoMs() + store.settings.syncFlushTimeoutMs
  const outcome = await new Promise((ended) =>
    confirmations.wait({
      end: store.confirmedEnd,
      copies,
      needsSync: copies === 1,
      dueMs,
      isWanted: () => true,
      ended,
    }),
  )
  if (outcome !== 'stored')
    throw new MqError('notWritable', `the messages to copy are not durable yet: ${outcome}`)
}

/** Repeats a step while it is wanted, with growing pauses after failures. It never rejects. */
export async function keepCopying(
  { log, scope }: BridgeParts,
  group: string,
  isWanted: () => boolean,
  step: () => Promise<void>,
): Promise<void> {
  let pauseMs = 0
  while (!scope.isClosed && isWanted()) {
    try {
      await step()
      pauseMs = 0
    } catch (error) {
      pauseMs = Math.min(2 * pauseMs || RETRY_MS.first, RETRY_MS.max)
      if (pauseMs === RETRY_MS.max)
        log.warn(
          { group, error: messageOf(error) },
          'could not copy the messages of bindings between groups; retrying',
        )
      await scope.sleep(pauseMs)
    }
  }
}
