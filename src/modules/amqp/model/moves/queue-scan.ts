import { MqError } from '../../../../base/errors.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../../base/work-slices.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { VhostPermit } from '../access/vhost-permit.ts'
import type { MessageSelection, ScanRange } from '../types/vhost-reports.ts'
import { type LastDeath, lastDeathOf } from './last-death.ts'

/** A scan ends after this time, so that its request gets a response in time. */
const SCAN_MS_MAX = 1000

/** The most ids that a search for new messages passes at once. Those of other queues count too. */
const ARRIVALS_PER_STEP = 256

/** A tail gets a message that is no longer ready only up to this age, so that it cannot read the queue's history. */
const ARRIVAL_AGE_MS_MAX = 60_000

/** Gets a selected message. @returns false to end the scan before this message */
export type Visitor = (message: QueueMessage, death: LastDeath | undefined) => boolean

/**
 * Visits the selected messages that a user may get, oldest first. Each is ready while the visitor runs, unless the
 * selection is of `arrivals` and the message is recent.
 * @returns the range that remains, and the number of arrivals that were neither
 */
export async function scanQueue(
  permit: VhostPermit,
  queue: Queue,
  selection: MessageSelection,
  visit: Visitor,
): Promise<ScanRange & { readonly missed: number }> {
  const { clock, engine } = permit.host.state.parts
  const { epoch, readableEnd } = engine
  const [reader, slices, startMs] = [engine.reader(), new WorkSlices(clock), clock.monoMs()]
  const isTail = selection.scope === 'arrivals'
  const end = Math.min(selection.end ?? readableEnd, readableEnd)
  let next = selection.next ?? (isTail ? end : 0)
  let missed = 0
  const offer = (id: number, message: QueueMessage): boolean => {
    if (engine.epoch !== epoch || !engine.isServing)
      throw new MqError('notMaster', 'the broker has stopped serving its queues, or has loaded them again')
    if (queue.isDeleted) throw new MqError('notFound', `queue '${queue.name}' was deleted`)
    if (permit.readable?.(message) === false) return true
    const isRecent = isTail && engine.nowMs - message.storedMs <= ARRIVAL_AGE_MS_MAX
    // Check again, because a consumer or another scan can have taken the message during the read.
    if (!isRecent && engine.nextReadyId(queue, id) !== id) {
      missed += Number(isTail)
      return true
    }
    const death = selection.scope === 'letters' ? lastDeathOf(permit.host, queue, message) : undefined
    return !isSelected(permit, message, death, selection) || visit(message, death)
  }
  while (next < end && clock.monoMs() - startMs < SCAN_MS_MAX) {
    const stepEnd = isTail ? Math.min(next + ARRIVALS_PER_STEP, end) : end
    const id = isTail ? await reader.firstSentTo(queue.id, next, stepEnd) : engine.nextReadyId(queue, next)
    const message = id < stepEnd && (await reader.copyOf(id))
    if (message && !offer(id, message)) return { next: id, end, missed }
    next = Math.min(id + 1, stepEnd)
    if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
  }
  return { next: Math.min(next, end), end, missed }
}

function isSelected(
  { host }: VhostPermit,
  message: QueueMessage,
  death: LastDeath | undefined,
  { cause, fromMs = 0, grep, key, origin, scope, toMs = Number.POSITIVE_INFINITY }: MessageSelection,
): boolean {
  const { engine, formats } = host.state.parts
  const storedMs = message.storedMs + engine.state.shiftMs
  const routingKey = death?.key ?? message.key
  if ((scope === 'letters' && !death) || storedMs < fromMs || storedMs >= toMs) return false
  if ((origin ?? death?.origin) !== death?.origin || (cause ?? death?.cause) !== death?.cause) return false
  if ((key ?? routingKey) !== routingKey) return false
  if (grep === undefined || routingKey.includes(grep) || death?.reason?.includes(grep)) return true
  const { body, bodyAt, bodyEnd } = formats.toDefaultFormat(message)
  return body.subarray(bodyAt, bodyEnd).includes(grep)
}
