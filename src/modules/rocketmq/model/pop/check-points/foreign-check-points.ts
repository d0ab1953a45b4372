import { MqError, messageOf } from '../../../../../base/errors.ts'
import type { Logger } from '../../../../../base/host.ts'
import type { TopicTable } from '../../../../../broker/tables/metadata/topic-table.ts'
import type { ConsumerOffsets } from '../../../../../broker/topics/offsets/consumer-offsets.ts'
import { decodePopAck, decodePopCheckPoint, PopTag } from '../../../../../protocol/body/pop-check-point.ts'
import { SystemGroup } from '../../../../../protocol/model/names.ts'
import type { Arrivals } from '../../../../../store/consume-queue/arrivals.ts'
import type { InFlight } from './in-flight.ts'
import type { ReviveLog, ReviveRecord } from './revive-log.ts'

/** Extra time to wait for an imported check point's acks, which RocketMQ's timer may deliver after the check point. */
const ACK_WAIT_MS = 3000

interface RocketmqCheckPointParts {
  readonly topics: TopicTable
  readonly offsets: ConsumerOffsets
  readonly arrivals: Arrivals
  readonly inFlight: InFlight
  readonly reviveLog: ReviveLog
  readonly log: Logger
  /** Called after an import has put messages in flight. */
  readonly onImported: () => void
}

/**
 * Imports check points that a RocketMQ broker has left in its timer in this store. The timer
 * delivers them to the revive log when they are due. If RocketMQ has never used the store, the
 * revive topic is not in the topic table, and there is nothing to import.
 */
export class RocketmqCheckPoints {
  readonly #parts: RocketmqCheckPointParts
  /** Next offset to read, by revive queue id. */
  readonly #next = new Map<number, number>()

  constructor(parts: RocketmqCheckPointParts) {
    this.#parts = parts
  }

  /**
   * Imports existing records, and later ones as they arrive. Skips the existing records of queue 0, which TernMQ also
   * uses and recovery has already read.
   */
  start(): void {
    const { arrivals, offsets, reviveLog, topics } = this.#parts
    const queueNums = topics.get(reviveLog.topic)?.config.readQueueNums ?? 0
    const group = queueNums > 0 ? offsets.of(SystemGroup.REVIVE, reviveLog.topic) : undefined
    for (let queueId = 0; queueId < queueNums; queueId++) {
      const queue = reviveLog.queue(queueId)
      const from = queueId === 0 ? queue.maxOffset : (group?.get(queueId) ?? -1) + 1
      this.#next.set(queueId, from)
      arrivals.follow(queue, () => this.#read(queueId))
      this.#read(queueId)
    }
  }

  #read(queueId: number): void {
    const { log, offsets, reviveLog } = this.#parts
    for (const record of reviveLog.records(this.#next.get(queueId) ?? 0, queueId)) {
      this.#next.set(queueId, record.reviveOffset + 1)
      if (!record.isFromTimer) continue
      // Commit the offset: an imported check point is in TernMQ's own records, and need not be read again.
      const imported = (): void => {
        if (queueId > 0) offsets.of(SystemGroup.REVIVE, reviveLog.topic).commit(queueId, record.reviveOffset)
      }
      try {
        this.#import(record, imported)
      } catch (error) {
        if (!(error instanceof MqError)) throw error
        log.error({ queueId, error: messageOf(error) }, 'cannot import a RocketMQ check point')
      }
    }
  }

  #import({ body, tag }: ReviveRecord, imported: () => void): void {
    if (tag === PopTag.CHECK_POINT) this.#importPoint(body, imported)
    else if (tag === PopTag.ACK || tag === PopTag.BATCH_ACK) this.#importAck(body)
  }

  #importPoint(body: Buffer, imported: () => void): void {
    const { inFlight, offsets, onImported, reviveLog } = this.#parts
    const { group, topic, queueId, ...given } = decodePopCheckPoint(body)
    const known = offsets.find(group, topic)
    const point = known && inFlight.restore(inFlight.queue(known, queueId), given, -1)
    if (!point) return
    inFlight.postpone(point, point.dueMs + ACK_WAIT_MS)
    reviveLog.putPoint(point, (isStored, reviveOffset) => {
      if (!isStored) return
      inFlight.moved(point, reviveOffset)
      imported()
    })
    onImported()
  }

  #importAck(body: Buffer): void {
    const { inFlight, offsets, reviveLog } = this.#parts
    const { group, popTimeMs, queueId, queueOffsets, topic } = decodePopAck(body)
    const known = offsets.find(group, topic)
    for (const offset of queueOffsets) {
      const point = inFlight.openCheckPointOf(known, queueId, offset)
      if (point?.popTimeMs !== popTimeMs || !point.settle(offset)) continue
      reviveLog.settle(point, offset, (isStored) => {
        if (isStored) inFlight.settled(point, offset)
        else point.reopen(offset)
      })
    }
  }
}
