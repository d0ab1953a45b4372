import { MqError } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { ConsumeQueue, EntryRange } from '../consume-queue/consume-queue.ts'
import type { Redispatch } from '../dispatch/redispatch.ts'

/**
 * Maximum number of log bytes read at once to restore entries of a queue: all clients wait in the
 * meantime.
 */
const RECALL_BYTES_MAX = 1024 * 1024 * 1024

interface Parts {
  readonly log: CommitLog
  readonly logger: Logger
  readonly redispatch: Redispatch
}

/** Restores entries of queues from the log while the store is open. */
export class MissingEntries {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /**
   * Restores entries that a failed sync may have lost.
   * @throws MqError internal when too much of the log must be read
   */
  recall(queue: ConsumeQueue, range: EntryRange): void {
    const { log, logger, redispatch } = this.#parts
    const { topic, queueId } = queue
    if (range.to - range.from > RECALL_BYTES_MAX) {
      throw new MqError(
        'internal',
        `entries of ${topic}/${queueId} may be lost since log offset ${range.from}; restart the broker to rebuild them`,
      )
    }
    redispatch.recall(queue, log.files, range)
    logger.warn(
      { topic, queueId, from: range.first, end: range.end },
      'entries of a queue may be lost after a failed sync; read them again from the log',
    )
  }

  /** Restores the last entries of a queue, from the records between two log offsets. */
  complete(queue: ConsumeQueue, from: number, end: number): void {
    const { log, logger, redispatch } = this.#parts
    const { topic, queueId, maxOffset } = queue
    const isWholeLog = from <= log.minOffset
    const range = { from: Math.max(from, log.minOffset), end, isWholeLog }
    const records = redispatch.complete(queue, log.files, range)
    logger.warn(
      { topic, queueId, maxOffset, records },
      'the last entries of a queue were missing; rebuilt them from the log',
    )
  }
}
