// Helpers for copying records between broker groups, shared by remote feeds and outboxes.
import { MqError, messageOf } from '../../../../base/errors.ts'
import type { BridgeParts } from '../types/bridge-parts.ts'

/** How long the source broker group keeps a long poll for new records open. */
export const LONG_POLL_MS = 3000
export const CALL_TIMEOUT_MS = 8000

const RETRY_MS = { first: 20, max: 1000 } as const

/**
 * Waits until all readable records are synced or replicated, so that a crash cannot reassign their offsets.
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

/** Repeats a copy step while `isWanted` is true, with exponential backoff after failures. It never rejects. */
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
