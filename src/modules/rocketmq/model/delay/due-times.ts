import { recordsIn } from '../../../../protocol/message/record-scan.ts'
import type { ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../../store/message-store.ts'

/** The times at which the next messages of a delay queue are due. Valid until the next read of the store. */
interface DueTimes {
  readonly count: number
  at(index: number): number
}

/** @returns undefined if the entries are not in memory; call `loadDueTimes` first */
export function dueTimesOf(store: MessageStore, queue: ConsumeQueue, from: number): DueTimes | undefined {
  if (from < queue.sealedEnd) return sealedDueTimes(store, queue, from)
  const { reads } = store.queues
  if (!reads.find(queue, from)) return undefined
  const isVerified = reads.verifyFound(queue, from)
  const audited = (index: number) => (isVerified ? undefined : store.entryAudit.entry(queue, from + index))
  return { count: reads.foundCount, at: (index) => audited(index)?.tagsCode ?? reads.foundTagsCode(index) }
}

export function loadDueTimes(store: MessageStore, queue: ConsumeQueue, from: number): Promise<void> {
  if (from >= queue.sealedEnd) return store.queues.reads.load(queue, from)
  return store.segments.reads.load(queue, from, { countMax: 1, bytesMax: 1 })
}

/** Reads due times from segments. An offset without a record counts as due, so that delivery skips it. */
function sealedDueTimes({ sealed }: MessageStore, queue: ConsumeQueue, from: number): DueTimes | undefined {
  const block = sealed.reads.blockInMemory(queue, from, queue.sealedEnd)
  if (!block) return undefined
  const times = new Map<number, number>()
  for (const record of recordsIn(block.records)) times.set(record.queueOffset, sealed.tagsCodeOf(record))
  return { count: block.next - from, at: (index) => times.get(from + index) ?? 0 }
}
