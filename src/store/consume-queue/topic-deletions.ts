import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import type { ConsumeQueueTable } from './consume-queue-table.ts'
import type { QueueEnds } from './queue-ends.ts'
import type { QueueInventory } from './queue-inventory.ts'

interface Parts {
  /** Called before topics are deleted. */
  readonly before: () => void
  /** Returns the log offset before which topic deletions can be forgotten. */
  readonly deletionsFrom: () => number
  readonly log: CommitLog
  readonly damage: LogDamage
  readonly queues: ConsumeQueueTable
  readonly inventory: QueueInventory
  readonly queueEnds: QueueEnds
}

/**
 * Deletes the queues of topics. Their records stay in the log until they expire, and a topic of the
 * same name begins at 0.
 */
export class TopicDeletions {
  /** Called when a log rollback has moved the log offsets of topic deletions back to the new log end. */
  onLowered: () => void = () => undefined
  /** Called with topics that this slave has deleted although its master has them. The store must be reopened. */
  onUndeleted: (topics: readonly string[]) => void = () => undefined
  readonly #parts: Parts
  /** Topics that the master has deleted at a log offset that this slave has not reached yet, with that offset. */
  readonly #deletionsAhead = new Map<string, number>()
  /** The highest log offset among the master's topic deletions that this slave has not reached yet. */
  #deletionsAheadEnd = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Deleted topics whose messages can still be in the log, with the end of the log at that time. */
  get all(): ReadonlyMap<string, number> {
    return this.#parts.inventory.deletedTopics
  }

  /**
   * Saves all deletions with one sync.
   * @throws the disk's error
   */
  delete(...topics: string[]): void {
    this.#deleteAll(topics.map((topic) => [topic, this.#parts.log.end]))
  }

  /**
   * Applies the master's topic deletions on this slave. Older messages that arrive later get no queue entry.
   * @param deletions topics, and the end of the master's log when they were deleted
   * @returns the topics that were newly deleted
   * @throws the disk's error
   */
  copy(deletions: ReadonlyMap<string, number>): string[] {
    const { log } = this.#parts
    const isNew = ([topic, before]: readonly [string, number]): boolean =>
      before > Math.max(this.all.get(topic) ?? 0, log.minOffset) && !this.#hasMessagesFrom(topic, before)
    this.#saveDeletionsBeforeLog(deletions)
    const missed = [...deletions].filter(isNew)
    if (missed.length > 0) this.#deleteAll(missed)
    for (const [topic, before] of missed) {
      if (before <= log.end) continue
      this.#deletionsAhead.set(topic, before)
      this.#deletionsAheadEnd = Math.max(this.#deletionsAheadEnd, before)
    }
    return missed.map(([topic]) => topic)
  }

  /**
   * Undoes or moves back the topic deletions that the master lacks, when a slave connects. A master can lose its last
   * deletions in a crash, and a promoted slave may never have got them.
   * @param knownFrom log offset from which `known` is complete. Default: the end of this log
   * @throws the disk's error
   */
  correct(known: ReadonlyMap<string, number>, knownFrom = Number.POSITIVE_INFINITY): void {
    const { damage, inventory, log } = this.#parts
    const undeleted: string[] = []
    const corrected = [...this.all].flatMap(([topic, before]) => {
      const end = Math.max(known.get(topic) ?? 0, Math.min(knownFrom, log.end))
      if (before <= end) return []
      // Keep the deletion if it affects no local message, or if newer messages show that it really happened.
      if (end >= log.end || this.#hasMessagesFrom(topic, before)) return [[topic, end] as const]
      undeleted.push(topic)
      // Use an earlier deletion's offset: one at `knownFrom` would hide older segments and expired queues' ends.
      return [[topic, known.get(topic) ?? inventory.earlierDeletion(topic, knownFrom)] as const]
    })
    if (corrected.length === 0) return
    if (undeleted.length > 0) {
      // Save the wrongly deleted topics first: once their deletions are undone, nothing else shows the missing queues.
      damage.undeleted = [...new Set([...damage.undeleted, ...undeleted])]
      damage.save()
    }
    inventory.deleteTopics(corrected)
    for (const [topic, end] of corrected) this.#deletionsAhead.set(topic, end)
  }

  /** Takes the topics that the master no longer has off the list of wrongly deleted topics to rebuild. */
  settleUndeleted(isTopic: (name: string) => boolean): void {
    const { damage } = this.#parts
    if (damage.undeleted.length === 0) return
    damage.undeleted = damage.undeleted.filter(isTopic)
    damage.tryToSave()
    if (damage.undeleted.length > 0) this.onUndeleted(damage.undeleted)
  }

  /**
   * Called when a failed write has removed the end of a master's log. New records take that place, and must not count
   * as deleted.
   */
  rolledBack(logger: Logger): void {
    const { inventory, log } = this.#parts
    if (!inventory.lowerDeletions(log.end)) return
    this.onLowered()
    try {
      inventory.append([])
    } catch (error) {
      logger.warn(
        { error: messageOf(error) },
        'could not save the deleted topics; the next checkpoint retries',
      )
    }
  }

  /**
   * Moves topic deletions that recovery has clamped to the log end back to their original offsets, because the lost end
   * of the log may still be fetched from a replica. The store restarts before it accepts messages.
   * @throws the disk's error
   */
  expectLostEnd(): void {
    const { inventory } = this.#parts
    if (inventory.beyondLog.length > 0) inventory.deleteTopics(inventory.beyondLog)
  }

  /** Whether the master has deleted the topic of this replicated record after storing the record. */
  isDeleted(record: RecordScan): boolean {
    if (this.#deletionsAhead.size === 0) return false
    // Compare with `writtenEnd`: unwritten records can be rolled back and then arrive a second time.
    if (this.#parts.log.writtenEnd >= this.#deletionsAheadEnd) this.#deletionsAhead.clear()
    return record.physicalOffset < (this.#deletionsAhead.get(record.topic) ?? 0)
  }

  /** Saves topic deletions from before a new replica's log start. They still apply to timer messages in segments. */
  #saveDeletionsBeforeLog(deletions: ReadonlyMap<string, number>): void {
    const { deletionsFrom, inventory, log } = this.#parts
    const unknown = [...deletions].filter(
      ([topic, end]) => end <= log.minOffset && end > (this.all.get(topic) ?? 0),
    )
    const from = unknown.length > 0 ? deletionsFrom() : 0
    const needed = unknown.filter(([, end]) => end > from)
    if (needed.length > 0) inventory.deleteTopics(needed)
  }

  #deleteAll(deletions: readonly (readonly [topic: string, logEnd: number])[]): void {
    const { before, inventory, queueEnds, queues } = this.#parts
    before()
    inventory.deleteTopics(deletions)
    const errors: unknown[] = []
    for (const [topic, logEnd] of deletions) {
      queueEnds.forgetTopic(topic, logEnd)
      try {
        queues.deleteTopic(topic)
      } catch (error) {
        // Continue after an error: the other topics are already saved as deleted, so their queues must go too.
        errors.push(error)
      }
    }
    if (errors.length > 0) throw errors[0]
  }

  /** Whether the topic has messages at or after a log offset. */
  #hasMessagesFrom(topic: string, logOffset: number): boolean {
    const { log, queues } = this.#parts
    if (logOffset >= log.end) return false
    return queues.allOf(topic).some(({ lastRecordAt }) => lastRecordAt >= logOffset)
  }
}
