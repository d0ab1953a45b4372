import { DISTANCE_BYTES_MAX, sharedAtOf } from '../../broker/queues/journal/shared-bodies.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import { skipAllGaps } from '../../store/commit-log/log-gap.ts'
import { LogWalk } from '../../store/commit-log/log-walk.ts'
import type { LogBytes } from '../../store/commit-log/whole-records.ts'

/** Maximum number of bytes by which a body in a batch can be larger than its record. */
const BODY_BYTES_MAX = 16 * 1024 * 1024

/**
 * Finds the log records whose bodies are referenced by messages of AMQP or JMS queues, and so must be uploaded for a
 * restore. Such records date from before the store had a local-only topic.
 */
export class SharedBodies {
  readonly #logEnd: number
  /** Log positions of the messages whose bodies are shared. */
  readonly #shared = new Set<number>()
  /** Start of the log range that has been scanned for shared bodies. It ends at `#end`. */
  #from = Number.POSITIVE_INFINITY
  #end = 0

  constructor(logEnd: number) {
    this.#logEnd = logEnd
  }

  /** Whether later records share this record's body. Reads ahead, so call it in log order. @throws the disk's error */
  has({ bytes, count, physicalOffset }: RecordScan, log: LogBytes): boolean {
    if (physicalOffset < this.#from || physicalOffset > this.#end) {
      this.#from = physicalOffset
      this.#end = physicalOffset
    }
    const reach = physicalOffset + bytes + BODY_BYTES_MAX + DISTANCE_BYTES_MAX
    // Read further ahead than needed, to avoid a new log scan for each record.
    if (this.#end < Math.min(reach, this.#logEnd))
      this.#readUpTo(Math.min(reach + BODY_BYTES_MAX, this.#logEnd), log)
    for (let index = 0; index < count && this.#shared.size > 0; index++)
      if (this.#shared.has(physicalOffset + index)) return true
    return false
  }

  #readUpTo(end: number, log: LogBytes): void {
    const walk = new LogWalk(log, this.#end, skipAllGaps(end))
    while (walk.end < end && walk.next()) {
      const sharedAt = sharedAtOf(walk.record)
      if (sharedAt >= 0) this.#shared.add(sharedAt)
    }
    // A scan that ends early has reached the end of the file, so nothing is left to read.
    this.#end = walk.end < end ? Number.POSITIVE_INFINITY : walk.end
  }
}
