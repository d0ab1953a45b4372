import { DISTANCE_BYTES_MAX, sharedAtOf } from '../../broker/queues/journal/shared-bodies.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import { passAll } from '../../store/commit-log/log-gap.ts'
import { LogWalk } from '../../store/commit-log/log-walk.ts'
import type { LogBytes } from '../../store/commit-log/whole-records.ts'

/** A body in a batch can be larger than its record, by this much. */
const BODY_BYTES_MAX = 16 * 1024 * 1024

/**
 * Finds the records of one log file whose bodies queues share. Without them, a restore would lose those messages.
 * They are from before the store had a local topic.
 */
export class SharedBodies {
  readonly #logEnd: number
  /** Log positions of messages. */
  readonly #shared = new Set<number>()
  /** All records from `#from` up to `#end` were read. */
  #from = Number.POSITIVE_INFINITY
  #end = 0

  constructor(logEnd: number) {
    this.#logEnd = logEnd
  }

  /** It reads the log ahead of the record. Ask in the order of the log. @throws the disk's error */
  has({ bytes, count, physicalOffset }: RecordScan, log: LogBytes): boolean {
    if (physicalOffset < this.#from || physicalOffset > this.#end) {
      this.#from = physicalOffset
      this.#end = physicalOffset
    }
    const reach = physicalOffset + bytes + BODY_BYTES_MAX + DISTANCE_BYTES_MAX
    // reading further than needed saves a walk for each record
    if (this.#end < Math.min(reach, this.#logEnd))
      this.#readUpTo(Math.min(reach + BODY_BYTES_MAX, this.#logEnd), log)
    for (let index = 0; index < count && this.#shared.size > 0; index++)
      if (this.#shared.has(physicalOffset + index)) return true
    return false
  }

  #readUpTo(end: number, log: LogBytes): void {
    const walk = new LogWalk(log, this.#end, passAll(end))
    while (walk.end < end && walk.next()) {
      const sharedAt = sharedAtOf(walk.record)
      if (sharedAt >= 0) this.#shared.add(sharedAt)
    }
    // a walk that ends early has reached the end of the file
    this.#end = walk.end < end ? Number.POSITIVE_INFINITY : walk.end
  }
}
