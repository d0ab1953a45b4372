import { isBusy, MqError, messageOf } from '../../../base/errors.ts'
import type { Logger } from '../../../base/host.ts'
import { lowestOf } from '../../../base/lists.ts'
import type { Scope } from '../../../base/scope.ts'
import type { StepRunner, Steps } from '../../../base/steps.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../base/work-slices.ts'
import { recordsIn } from '../../../protocol/message/record-scan.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { bytesBelow } from '../../../store/retention/reclaim-plan.ts'
import type { CompactionRound } from '../../../store/retention/retention-rules.ts'
import { SPACE_FACTOR } from '../../../store/segments/segment-format.ts'
import type { TopicTable } from '../../tables/metadata/topic-table.ts'
import type { Replication } from '../../topics/replication/replication.ts'
import { writableBytesOf } from '../compaction/compaction-rules.ts'
import { SegmentOutput } from '../compaction/segment-output.ts'
import { usedQueuesOf } from '../retained-queues.ts'
import { BlockReader } from './block-reader.ts'
import type { CarriedPart } from './retained-format.ts'
import type { RetainedRecords } from './retained-records.ts'

const MIB = 1024 * 1024

interface PartMigrationParts {
  readonly store: MessageStore
  readonly scope: Scope
  readonly log: Logger
  readonly role: { readonly isSlave: boolean }
  readonly topics: TopicTable
  readonly retained: RetainedRecords
}

/** A queue that still has carried parts to migrate. */
interface CarriedQueue {
  readonly queue: ConsumeQueue
  readonly parts: readonly CarriedPart[]
  /** The lowest log offset of the queue's carried parts. */
  readonly logAt: number
}

/**
 * Moves carried records into segments, at each replica. One commit lowers a queue's `localStart` to cover all its
 * parts, which makes them obsolete. There is no other state, so a crash, a late replica or a restored backup only finds
 * parts that are still needed.
 */
export class PartMigration {
  readonly #parts: PartMigrationParts
  readonly #steps: StepRunner
  readonly #blocks: BlockReader
  readonly #slices: WorkSlices
  /** A store time after which no record was carried forward. */
  #carryingEndedMs: number | undefined

  constructor(parts: PartMigrationParts) {
    this.#parts = parts
    this.#steps = parts.scope.runner()
    this.#blocks = new BlockReader(parts, { awaitsRepairs: false })
    this.#slices = new WorkSlices(parts.store.clock)
  }

  /** Log offset of the first carried part that is still needed; infinite if there is none. */
  async carriedFrom(): Promise<number> {
    return (await this.#steps.run(this.#findCarriedQueues()))[0]?.logAt ?? Number.POSITIVE_INFINITY
  }

  /**
   * Checks for disk space to move all carried records into segments, as the log may not shrink until all have moved.
   * @throws MqError refused if the migration has not begun, and would fill the disk of a replica
   */
  async requireRoom(replication?: Replication): Promise<void> {
    const { store } = this.#parts
    if (store.retentionRules?.canSort) return
    const carried = await this.#steps.run(this.#findCarriedQueues())
    const neededBytes = sizeOf(carried.flatMap(({ parts }) => parts)) * SPACE_FACTOR
    if (neededBytes === 0) return
    const space = store.diskSpace()
    const ownBytes = Math.min(
      writableBytesOf(space),
      bytesBelow(space, store.settings.retention.warningRatio),
    )
    const others = (await replication?.roomOfOthers?.()) ?? []
    const lacking = [['this broker', Math.max(ownBytes, 0)] as const, ...others]
      .filter(([, bytes]) => bytes < neededBytes)
      .map(([name, bytes]) => `${name} has ${Math.floor(bytes / MIB)} MiB`)
    if (lacking.length === 0) return
    throw new MqError(
      'refused',
      `each replica needs ${Math.ceil(neededBytes / MIB)} MiB to move carried records into segments, but ` +
        `${lacking.join(' and ')} below diskSpaceWarningLevelRatio. Add space, or delete records or topics`,
    )
  }

  /** Migrates carried records into segments. Never rejects. @returns whether it has moved anything */
  async run(round: CompactionRound): Promise<boolean> {
    const { log, scope, store } = this.#parts
    let output: SegmentOutput | undefined
    try {
      await store.segments.exclusive(async () => {
        const carried = await this.#movableQueues()
        if (carried.length === 0) return
        await this.#continueQueues(carried)
        output = await SegmentOutput.open(store, round, 'carried')
        for (const each of carried) await this.#move(each, output)
        await output.commit()
        log.info({ queues: carried.length }, 'moved carried records into segments')
      })
    } catch (error) {
      const level = isBusy(error) ? 'info' : 'warn'
      if (!scope.isClosed)
        log[level](
          { error: messageOf(error) },
          'could not move carried records into segments; their log files stay',
        )
    }
    await output?.discard()
    return output?.hasCommitted ?? false
  }

  /** The queues to migrate now. A replica that is catching up skips those whose parts may still follow in the log. */
  async #movableQueues(): Promise<CarriedQueue[]> {
    const { role, store } = this.#parts
    const carried = store.damage.sorted.isIncomplete ? [] : await this.#steps.run(this.#findCarriedQueues())
    if (carried.length === 0 || !role.isSlave) return carried
    this.#carryingEndedMs ??= store.time.nowMs()
    const lastFileMs = await store.search.storedMs(store.log.files.startOf(store.confirmedEnd - 1))
    if ((lastFileMs ?? 0) > this.#carryingEndedMs) return this.#steps.run(this.#findCarriedQueues())
    return carried.filter(
      ({ logAt, parts, queue }) =>
        logAt >= store.log.minOffset &&
        parts.every(({ end }, index) => end >= (parts[index + 1]?.from ?? queue.localStart)),
    )
  }

  /** Finds the queues with carried parts. Those that need the oldest log files come first. */
  *#findCarriedQueues(): Steps<CarriedQueue[]> {
    const { retained } = this.#parts
    const found: CarriedQueue[] = []
    yield* retained.parts.updating()
    for (const topic of [...retained.parts.topics]) {
      for (const queue of usedQueuesOf(this.#parts, topic)) {
        const parts = retained.partsOf(queue)
        if (parts.length > 0) found.push({ queue, parts, logAt: lowestOf(parts.map(({ logAt }) => logAt)) })
        yield
      }
    }
    return found.sort((one, other) => one.logAt - other.logAt)
  }

  /** Moves each queue's end past its carried records, because a replica can have those of a queue it has never seen. */
  async #continueQueues(carried: readonly CarriedQueue[]): Promise<void> {
    const ends = carried.flatMap(({ parts, queue }) =>
      parts.slice(-1).filter(({ end }) => !queue.isDeleted && end > queue.maxOffset),
    )
    if (ends.length > 0) await this.#parts.store.expiredQueues.continueAt(ends)
  }

  async #move({ parts, queue }: CarriedQueue, output: SegmentOutput): Promise<void> {
    const end = queue.localStart
    const moved = parts.filter(({ from }) => from < end)
    const bytes = sizeOf(moved)
    if (output.isFullFor(bytes)) {
      await output.commit()
      output.checkSpaceGrowth()
    }
    if (queue.isDeleted || !moved[0]) return
    if (!output.hasRoomFor(bytes))
      throw new MqError('notWritable', `the disk has no space for ${bytes} bytes of topic ${queue.topic}`)
    output.conditions.add(() => !queue.isDeleted)
    output.writer.beginRun(queue, moved[0].from)
    for (const part of moved) await this.#copy(part, end, output)
    output.writer.endRun(queue, end)
  }

  async #copy(part: CarriedPart, end: number, output: SegmentOutput): Promise<void> {
    let block = await this.#blocks.next(part, part.firstPiece)
    for (; block; block = await this.#blocks.next(part, block.nextPiece)) {
      if (this.#slices.isDue(STEPS_PER_CLOCK_READ)) await this.#slices.pause()
      for (const record of recordsIn(block.records)) {
        if (record.queueOffset >= end) return
        if (output.add(record)) await output.writer.flush()
      }
    }
  }
}

function sizeOf(parts: readonly CarriedPart[]): number {
  return parts.reduce((sum, { logBytes }) => sum + logBytes, 0)
}
