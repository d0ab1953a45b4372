import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../../../../protocol/message/sys-flag.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'
import { neededRecords } from '../../../../store/damage/needed-walk.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import type { Ending } from './endings.ts'
import { type HalfMessage, halfMessageOf, originOf, unmarkedCopyOf } from './half-message.ts'
import type { HalfMessages } from './half-messages.ts'
import { listedOffsets, type OpQueue, opKindOf } from './op-queue.ts'
import type { TransactionTable } from './transaction-table.ts'

/** Identity of a transaction. Shared by its copies, so that it can change for all of them. */
interface Name {
  origin: number
}

/**
 * Restores the open transactions, and how the last ones ended, from the log at a start. Begins with
 * all half messages that are not finished according to the offsets. Removes those that op messages
 * list, and those that ended in the log but have no op message because the broker crashed in
 * between.
 */
export class TransactionRecovery {
  readonly #store: MessageStore
  readonly #halves: HalfMessages
  readonly #table: TransactionTable
  readonly #ops: OpQueue
  /** Transactions by the queue offsets of their half messages. */
  readonly #names = new Map<number, Name>()
  /** RocketMQ transactions by their unique keys. */
  readonly #namesByKey = new Map<string, Name>()
  #originsByKey: ReadonlyMap<string, number> | undefined
  readonly #properties = new PropertyScan()
  #queue: ConsumeQueue | undefined

  constructor(parts: { store: MessageStore; halves: HalfMessages; table: TransactionTable; ops: OpQueue }) {
    this.#store = parts.store
    this.#halves = parts.halves
    this.#table = parts.table
    this.#ops = parts.ops
  }

  /**
   * Reads all half messages from this offset on as prepared.
   * @returns the offset after the last one
   */
  readHalves(queue: ConsumeQueue, from: number): number {
    this.#queue = queue
    for (let offset = Math.max(from, queue.localStart); offset < queue.maxOffset; offset++) {
      const record = this.#halves.recordOf(queue, offset)
      const half = record && halfMessageOf(record, this.#store.time)
      if (!half) continue
      this.#names.set(offset, this.#nameOf(half, record))
      const copied = this.#table.prepared(half)
      if (copied) this.#ops.add('COPIED', copied.queueOffset)
    }
    return queue.maxOffset
  }

  /**
   * Identifies RocketMQ's copies by their unique keys. The newest copy becomes the origin of the
   * transaction.
   */
  #nameOf(half: HalfMessage, record: RecordScan): Name {
    const copy = unmarkedCopyOf(record)
    if (!copy) return { origin: half.origin }
    const known = half.checks > 0 ? this.#namesByKey.get(copy.uniqueKey) : undefined
    const name = known ?? { origin: half.origin }
    this.#namesByKey.set(copy.uniqueKey, name)
    if (copy.firstQueueOffset !== undefined) this.#names.set(copy.firstQueueOffset, name)
    if (name.origin !== half.origin) {
      const older = this.#table.renamed(name.origin, half.origin)
      if (older) this.#ops.add('COPIED', older.queueOffset)
      name.origin = half.origin
    }
    return name
  }

  /** Ends all transactions that op messages from this offset on list. */
  readOps(from: number): void {
    const { queue } = this.#ops
    for (let offset = Math.max(from, queue.localStart); offset < queue.maxOffset; offset++) {
      const op = this.#halves.recordOf(queue, offset)
      if (!op) continue
      const listed = listedOffsets(op.buffer.toString('latin1', op.bodyAt, op.bodyEnd))
      this.#ops.found(
        offset,
        listed.map((queueOffset) => ({ queueOffset })),
      )
      const kind = opKindOf(op.flag)
      // RocketMQ does not record whether a listed transaction was committed or rolled back; it has
      // ended and is never resumed
      if (kind !== 'COPIED') for (const half of listed) this.#endListed(half, kind ?? 'ROLLED_BACK')
    }
  }

  /**
   * Ends all transactions that ended in the log from this offset on, and adds their missing ops.
   */
  readLog(from: number): void {
    const { confirmedEnd } = this.#store
    const oldest = this.#table
      .halves()
      .reduce((min, half) => Math.min(min, half.physicalOffset), confirmedEnd)
    for (const record of neededRecords(this.#store, Math.max(from, oldest), confirmedEnd)) {
      if (record.topic === SystemTopic.TRANS_CHECK_MAX_TIME)
        this.#endInLog(this.#originOfParked(record), 'PARKED', record)
      else if ((record.sysFlag & MessageSysFlag.TRANSACTION_MASK) === MessageSysFlag.TRANSACTION_COMMIT)
        this.#endInLog(this.#originOfCommitted(record), 'COMMITTED', record)
      if (this.#table.count === 0) return
    }
  }

  #endListed(queueOffset: number, ending: Ending): void {
    // if the listed half message was skipped, one of its copies may be known
    const origin = this.#names.get(queueOffset)?.origin ?? this.#originAt(queueOffset)
    if (origin !== undefined) this.#table.ended(origin, ending)
  }

  #originAt(queueOffset: number): number | undefined {
    const entry = this.#queue && this.#store.entryAudit.entry(this.#queue, queueOffset)
    return entry && this.#halves.at(entry.physicalOffset)?.origin
  }

  #endInLog(origin: number | undefined, ending: Ending, { physicalOffset }: RecordScan): void {
    if (origin === undefined || !this.#table.find(origin)) return
    const half = this.#table.ended(origin, ending)
    if (half) this.#ops.add(ending, half.queueOffset, physicalOffset)
  }

  /**
   * Returns the transaction of a parked message. RocketMQ writes no reference to it, and no op: then
   * it is the one with the same unique key, unless that was prepared later.
   */
  #originOfParked(record: RecordScan): number | undefined {
    const copy = unmarkedCopyOf(record)
    if (!copy) return originOf(record)
    const origin = this.#originOfKey(copy.uniqueKey)
    const half = origin === undefined ? undefined : this.#table.find(origin)
    return half && half.physicalOffset < record.physicalOffset ? origin : undefined
  }

  /**
   * Returns the transaction that a committed message ends; undefined if the message only looks like
   * one.
   */
  #originOfCommitted(record: RecordScan): number | undefined {
    const key = this.#uniqueKeyOf(record)
    const half = this.#halves.at(record.preparedTransactionOffset)
    // if the half message is damaged, another copy may be valid
    if (!half) return key === undefined ? undefined : this.#originOfKey(key)
    const halfRecord = half && this.#halves.recordAt(half.physicalOffset)
    return halfRecord && this.#uniqueKeyOf(halfRecord) === key ? half.origin : undefined
  }

  /** Returns the open transaction with this unique key. */
  #originOfKey(uniqueKey: string): number | undefined {
    this.#originsByKey ??= new Map(
      this.#table.halves().flatMap(({ origin, physicalOffset }) => {
        const record = this.#halves.recordAt(physicalOffset)
        const key = record && this.#uniqueKeyOf(record)
        return key === undefined ? [] : [[key, origin] as const]
      }),
    )
    return this.#originsByKey.get(uniqueKey)
  }

  #uniqueKeyOf(record: RecordScan): string | undefined {
    this.#properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    return this.#properties.optionalText(PropertyName.UNIQ_KEY)
  }
}
