import type { Host } from '../../base/host.ts'
import { ClientError } from '../client-error.ts'

/** Heap bytes per queue that a consumer pulls, and per queue whose end offset it requests. */
const QUEUE_BYTES = { pull: 6144, 'start at the end of': 4096 } as const

/** Thrown if the heap is too small for the queues of a consumer. */
export class QueueLimitError extends ClientError {}

/**
 * Refuses more queues than the heap can hold, so that a server cannot crash the client.
 * @throws QueueLimitError
 */
export function checkQueueCount(
  { heapBytesMax = Number.POSITIVE_INFINITY }: Pick<Host, 'heapBytesMax'>,
  work: keyof typeof QUEUE_BYTES,
  count: number,
): void {
  const countMax = Math.floor(heapBytesMax / QUEUE_BYTES[work])
  if (count <= countMax) return
  const other = work === 'pull' ? 'start more consumers in the group' : 'use fewer queues'
  throw new QueueLimitError(
    'badBody',
    `this consumer would ${work} ${count} queues, but its heap has room for ${countMax}. Raise --max-old-space-size of Node.js, or ${other}`,
  )
}
