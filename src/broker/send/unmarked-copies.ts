import { int32At } from '../../protocol/bytes/big-endian.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../../protocol/message/sys-flag.ts'
import { SystemTopic } from '../../protocol/model/names.ts'

/**
 * Copies of delayed messages that RocketMQ has made. They do not refer to their originals, so they are recognised by
 * the fields that both have in common.
 */
export class UnmarkedCopies {
  /** Number of copies, keyed by the fields that they share with their originals. */
  readonly #counts = new Map<string, number>()
  readonly #properties = new PropertyScan()

  get isEmpty(): boolean {
    return this.#counts.size === 0
  }

  /**
   * Adds a record if it can be a copy that RocketMQ has made.
   * @param properties properties of the record
   */
  add(record: RecordScan, properties: PropertyScan): void {
    if (!mayBeUnmarkedCopy(record, properties)) return
    const rollTimes = record.topic === SystemTopic.TIMER ? rollTimesOf(properties) : 0
    const identity = identityOf(record, properties, rollTimes)
    this.#counts.set(identity, (this.#counts.get(identity) ?? 0) + 1)
  }

  /**
   * Whether RocketMQ has made a copy of this record. Each copy matches only once.
   * @param isRolled whether to look for a copy that was stored again to wait longer, instead of a delivered one
   */
  claimCopyOf(record: RecordScan, isRolled = false): boolean {
    const properties = this.#properties
    properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    const identity = identityOf(record, properties, isRolled ? rollTimesOf(properties) + 1 : 0)
    const count = this.#counts.get(identity) ?? 0
    if (count > 1) this.#counts.set(identity, count - 1)
    else this.#counts.delete(identity)
    return count > 0
  }

  clear(): void {
    this.#counts.clear()
  }
}

/** Whether a record may be RocketMQ's copy of a delayed message: a rolled timer, or one in its target topic. */
export function mayBeUnmarkedCopy({ topic }: RecordScan, properties: PropertyScan): boolean {
  const isRolled = topic === SystemTopic.TIMER && rollTimesOf(properties) !== 0
  return isRolled || topic === properties.optionalText(PropertyName.REAL_TOPIC)
}

function rollTimesOf(properties: PropertyScan): number {
  return Number(properties.optionalText(PropertyName.TIMER_ROLL_TIMES) ?? 0) || 0
}

function identityOf(record: RecordScan, properties: PropertyScan, rollTimes: number): string {
  const { at, bornHostAt, bornTimestampMs, buffer, reconsumeTimes, sysFlag } = record
  const bornHostBytes = (sysFlag & MessageSysFlag.BORN_HOST_V6) !== 0 ? 20 : 8
  return [
    properties.optionalText(PropertyName.REAL_TOPIC),
    properties.optionalText(PropertyName.REAL_QID),
    properties.optionalText(PropertyName.UNIQ_KEY),
    bornTimestampMs,
    buffer.toString('latin1', bornHostAt, bornHostAt + bornHostBytes),
    reconsumeTimes,
    // The CRC of the body is at this position of the record.
    int32At(buffer, at + 8),
    rollTimes,
  ].join('\u0001')
}
