import { MqError } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import { passAll } from '../commit-log/log-gap.ts'
import { LogWalk } from '../commit-log/log-walk.ts'
import type { ConsumeQueue, EntryRange } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import { CQ_ENTRY_BYTES, fillerEntries } from '../consume-queue/queue-entry.ts'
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
  readonly queues: ConsumeQueueTable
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

  /**
   * Creates the lost first files of a queue again, if it has records between two log offsets. Only the first entry is
   * written. `EntryRepair` writes the others when they are read, without blocking clients.
   */
  restoreStart(queue: ConsumeQueue, from: number, to: number): void {
    const { log, logger, queues, redispatch } = this.#parts
    const { files, queueId, topic } = queue
    const walk = new LogWalk(log.files, from, passAll(to))
    while (walk.end < to && walk.next()) {
      const { bytes, physicalOffset, queueOffset } = walk.record
      const position = queueOffset * CQ_ENTRY_BYTES
      const tagsCode = position < files.firstOffset ? redispatch.tagsCodeIn(queue, walk.record) : undefined
      if (tagsCode === undefined) continue
      files.extendBack(position)
      files.writeSync(fillerEntries(position - files.firstOffset), files.firstOffset)
      queues.writes.repair(queue, queueOffset, { physicalOffset, bytes, tagsCode })
      logger.warn(
        { topic, queueId, queueOffset },
        'the first files of a queue were missing; rebuilding them from the log',
      )
      return
    }
  }

  /** Restores the last entries of a queue, from the records between two log offsets. */
  complete(queue: ConsumeQueue, from: number, end: number): void {
    const { log, logger, queues, redispatch } = this.#parts
    const { topic, queueId, maxOffset } = queue
    const isWholeLog = from <= log.minOffset
    const range = { from: Math.max(from, log.minOffset), end, isWholeLog }
    const records = redispatch.complete(queue, log.files, range)
    queues.restoreExpiredEnd(queue)
    logger.warn(
      { topic, queueId, maxOffset, records },
      'the last entries of a queue were missing; rebuilt them from the log',
    )
  }
}
