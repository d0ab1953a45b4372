import { STEPS_PER_CLOCK_READ, type WorkSlices } from '../../../base/work-slices.ts'
import { NO_ID } from '../model/id-ranges.ts'
import type { Queue } from '../model/queue.ts'
import type { QueueStatus } from '../model/queue-counts.ts'
import type { QueueMessage } from '../model/queue-message.ts'
import type { QueueRules } from '../model/queue-rules.ts'
import type { Dispatcher } from './dispatcher.ts'
import { firstCursor, ignoresPriorityFor, type QueueCursor } from './queue-cursor.ts'

export interface BrowseRequest {
  readonly skip: number
  readonly countMax: number
  /** Size limit of the heads and bodies. The message that reaches it is the last one returned. */
  readonly bytesMax: number
}

export interface BrowsedMessage {
  readonly id: number
  readonly message: QueueMessage
  readonly isRedelivered: boolean
}

interface BrowseParts {
  readonly rules: QueueRules
  readonly slices: WorkSlices
  read(id: number): Promise<QueueMessage | undefined>
}

export function statusOf(queue: Queue, dispatcher: Dispatcher | undefined): QueueStatus {
  let [count, bytes] = [0, 0]
  for (const list of queue.lists()) {
    count += list.count
    bytes += list.bytes
  }
  const readyBytes = dispatcher?.readyBytes ?? bytes
  return {
    ready: dispatcher?.readyCount ?? count,
    readyBytes,
    unacked: dispatcher?.unackedCount ?? 0,
    unackedBytes: Math.max(bytes - readyBytes, 0),
    deadLettersHeld: dispatcher?.heldDeadLetters.count ?? 0,
    consumers: dispatcher?.consumers.count ?? 0,
    published: queue.published,
    delivered: queue.delivered,
    acked: queue.acked,
  }
}

/** The lowest id of a ready message from `from` on, or `NO_ID`. */
export function nextReadyId(queue: Queue, dispatcher: Dispatcher | undefined, from: number): number {
  let next = NO_ID
  for (const list of queue.lists())
    next = Math.min(next, dispatcher?.cursorOf(list).nextFrom(from) ?? list.rangesFrom(from, 1)[0] ?? NO_ID)
  return next
}

/** Reads the ready messages of a queue's cursors, and changes nothing. */
export async function browse(
  cursors: readonly QueueCursor[],
  { bytesMax, countMax, skip }: BrowseRequest,
  { read, rules, slices }: BrowseParts,
): Promise<BrowsedMessage[]> {
  const found: BrowsedMessage[] = []
  let [passed, bytes] = [0, 0]
  for (const { id, isRedelivered } of readyMessagesOf(cursors, rules)) {
    if (found.length >= countMax || bytes >= bytesMax) break
    if (slices.isDue(passed < skip ? 1 / 64 : STEPS_PER_CLOCK_READ)) await slices.pause()
    if (passed++ < skip) continue
    const message = await read(id)
    if (message) found.push({ id, message, isRedelivered })
    bytes += message ? message.head.length + message.bodyBytes : 0
  }
  return found
}

function* readyMessagesOf(
  cursors: readonly QueueCursor[],
  rules: QueueRules,
): Generator<Omit<BrowsedMessage, 'message'>> {
  const positions = new Map<QueueCursor, number>()
  const headOf = (cursor: QueueCursor): number => cursor.nextFrom(positions.get(cursor) ?? 0)
  for (;;) {
    const cursor = firstCursor(cursors, ignoresPriorityFor(rules), headOf, NO_ID)
    if (!cursor) return
    const id = headOf(cursor)
    positions.set(cursor, id + 1)
    yield { id, isRedelivered: cursor.isRedelivered(id) }
  }
}
