import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../../../../protocol/message/sys-flag.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'
import { recordsAndTraces } from '../../../../store/damage/strict-walk.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import { type HalfMessage, halfMessageOf, originOf, rocketmqHalfCopyOf } from './half-message.ts'
import type { HalfMessages } from './half-messages.ts'
import { listedOffsets, type OpQueue, opKindOf } from './op-queue.ts'
import type { TransactionEndState } from './recent-outcomes.ts'
import type { TransactionTable } from './transaction-table.ts'

/** Mutable id (origin) of a transaction during recovery. All copies of its half message share this object. */
interface TransactionIdentity {
  origin: number
}

/**
 * Restores the open transactions and recent outcomes from the log at startup. Begins with all half messages that the
 * offsets show as unfinished. Removes those that op messages list, and those that ended in the log but got no op
 * message because of a crash.
 */
export class TransactionRecovery {
  readonly #store: MessageStore
  readonly #halves: HalfMessages
  readonly #table: TransactionTable
  readonly #ops: OpQueue
  /** The transactions, by the queue offsets of their half messages. */
  readonly #identities = new Map<number, TransactionIdentity>()
  /** RocketMQ transactions by their unique keys. */
  readonly #identitiesByKey = new Map<string, TransactionIdentity>()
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
      this.#identities.set(offset, this.#identityOf(half, record))
      const copied = this.#table.prepared(half)
      if (copied) this.#ops.add('COPIED', copied.queueOffset)
    }
    return queue.maxOffset
  }

  /** Identifies RocketMQ's copies by their unique keys. The newest copy becomes the origin of the transaction. */
  #identityOf(half: HalfMessage, record: RecordScan): TransactionIdentity {
    const copy = rocketmqHalfCopyOf(record)
    if (!copy) return { origin: half.origin }
    const known = half.checks > 0 ? this.#identitiesByKey.get(copy.uniqueKey) : undefined
    const name = known ?? { origin: half.origin }
    this.#identitiesByKey.set(copy.uniqueKey, name)
    if (copy.firstQueueOffset !== undefined) this.#identities.set(copy.firstQueueOffset, name)
    if (name.origin !== half.origin) {
      const older = this.#table.changeOrigin(name.origin, half.origin)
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
      this.#ops.addStored(
        offset,
        listed.map((queueOffset) => ({ queueOffset })),
      )
      const kind = opKindOf(op.flag)
      // RocketMQ's op messages do not say how a transaction ended. Assume a rollback, which is just as final.
      if (kind !== 'COPIED') for (const half of listed) this.#endListed(half, kind ?? 'ROLLED_BACK')
    }
  }

  /** Ends all transactions that ended in the log from this offset on, and adds their missing ops. */
  readLog(from: number): void {
    const { confirmedEnd } = this.#store
    const oldest = this.#table
      .halves()
      .reduce((min, half) => Math.min(min, half.physicalOffset), confirmedEnd)
    for (const record of recordsAndTraces(this.#store, Math.max(from, oldest), confirmedEnd)) {
      if (record.topic === SystemTopic.TRANS_CHECK_MAX_TIME)
        this.#endInLog(this.#originOfParked(record), 'PARKED', record)
      else if ((record.sysFlag & MessageSysFlag.TRANSACTION_MASK) === MessageSysFlag.TRANSACTION_COMMIT)
        this.#endInLog(this.#originOfCommitted(record), 'COMMITTED', record)
      if (this.#table.count === 0) return
    }
  }

  #endListed(queueOffset: number, ending: TransactionEndState): void {
    // If recovery began after this half message, read its transaction id from the log: a later copy may be open.
    const origin = this.#identities.get(queueOffset)?.origin ?? this.#originAt(queueOffset)
    if (origin !== undefined) this.#table.ended(origin, ending)
  }

  #originAt(queueOffset: number): number | undefined {
    const entry = this.#queue && this.#store.entryAudit.entry(this.#queue, queueOffset)
    return entry && this.#halves.at(entry.physicalOffset)?.origin
  }

  #endInLog(origin: number | undefined, ending: TransactionEndState, { physicalOffset }: RecordScan): void {
    if (origin === undefined || !this.#table.find(origin)) return
    const half = this.#table.ended(origin, ending)
    if (half) this.#ops.add(ending, half.queueOffset, physicalOffset)
  }

  /**
   * Returns a parked message's transaction. RocketMQ writes neither a reference nor an op, so its messages are matched
   * by unique key, unless that transaction was prepared later.
   */
  #originOfParked(record: RecordScan): number | undefined {
    const copy = rocketmqHalfCopyOf(record)
    if (!copy) return originOf(record)
    const origin = this.#originOfKey(copy.uniqueKey)
    const half = origin === undefined ? undefined : this.#table.find(origin)
    return half && half.physicalOffset < record.physicalOffset ? origin : undefined
  }

  /** Returns the transaction that a committed message ends; undefined if the message only looks like one. */
  #originOfCommitted(record: RecordScan): number | undefined {
    const key = this.#uniqueKeyOf(record)
    const half = this.#halves.at(record.preparedTransactionOffset)
    // If the half message is damaged, look for a valid copy by its unique key.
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
