import { MqError } from '../../../base/errors.ts'
import { javaInteger } from '../../../protocol/bytes/java-integer.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { PropertyScan } from '../../../protocol/message/property-scan.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../../../protocol/message/sys-flag.ts'
import { SystemTopic } from '../../../protocol/model/names.ts'
import type { StoreClock } from '../../../store/append/store-clock.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { BrokerSettings } from '../../broker-settings.ts'
import type { TopicTable } from '../../tables/metadata/topic-table.ts'
import type { Divert } from '../../topics/message/diversion.ts'
import type { IncomingMessage } from '../../topics/message/incoming-message.ts'
import { type TimerEntry, TimerKind } from './index/timer-entry.ts'
import type { TimerCountChange } from './timer-counts.ts'

/** RocketMQ's `timerPrecisionMs`: TIMER_OUT_MS is the second before the one in which a message is due. */
export const TIMER_PRECISION_MS = 1000

/** Common prefix of the properties that request a timer. One search rules out most messages. */
const REQUEST_PREFIX = 'TIMER_DEL'

/**
 * Diverts messages with an arbitrary delay or delivery time to the timer topic (RocketMQ's
 * HookUtils; docs/protocol/semantics.md#delay-levels).
 */
export function timerDiversion(settings: BrokerSettings, store: MessageStore, topics: TopicTable): Divert {
  return (message, properties) => {
    const { scan } = properties
    if (!scan.hasPrefix(REQUEST_PREFIX) || !isOutsideOpenTransaction(message)) return undefined
    // A message with TIMER_OUT_MS has already waited, and is not delayed again.
    if (scan.find(PropertyName.TIMER_OUT_MS) >= 0) return undefined
    store.renewStoreTime()
    const nowMs = store.time.wallMs(store.nextStoreTimestampMs)
    const timerOutMs = timerOutMsOf(scan, nowMs, settings.timerMaxDelaySec)
    if (timerOutMs === undefined) return undefined
    properties.set([
      [PropertyName.TIMER_OUT_MS, String(timerOutMs)],
      [PropertyName.REAL_TOPIC, message.topicName],
      [PropertyName.REAL_QID, String(message.queueId)],
    ])
    const topic = topics.require(SystemTopic.TIMER)
    return { topic: topic.queues, queueId: 0, countedFor: topic, timerOutMs }
  }
}

/** Whether the message does not belong to an open transaction. */
function isOutsideOpenTransaction({ sysFlag }: IncomingMessage): boolean {
  const transaction = sysFlag & MessageSysFlag.TRANSACTION_MASK
  return transaction === 0 || transaction === MessageSysFlag.TRANSACTION_COMMIT
}

/**
 * Returns the second before the one in which a new message is due.
 * @returns undefined if no delay is requested or the time has passed
 * @throws MqError messageIllegal
 */
function timerOutMsOf(scan: PropertyScan, nowMs: number, maxDelaySec: number): number | undefined {
  const deliverMs = deliverMsOf(scan, nowMs)
  if (deliverMs === undefined) return undefined
  if (!Number.isSafeInteger(deliverMs) || deliverMs - nowMs > maxDelaySec * 1000)
    throw new MqError(
      'messageIllegal',
      `the delivery time is too far in the future: timerMaxDelaySec is ${maxDelaySec}`,
    )
  if (deliverMs > nowMs) return timerOutMsAt(deliverMs)
  if (scan.find(PropertyName.TIMER_DEL_UNIQKEY) < 0) return undefined
  throw new MqError('messageIllegal', 'the message to delete is already due')
}

/** Returns the TIMER_OUT_MS of a message that is due at this time. */
export function timerOutMsAt(deliverMs: number): number {
  return Math.ceil(deliverMs / TIMER_PRECISION_MS - 1) * TIMER_PRECISION_MS
}

/** Whether the message requests a delay, as opposed to a delivery time. */
function asksForDelay(properties: PropertyScan): boolean {
  return (
    properties.find(PropertyName.TIMER_DELAY_SEC) >= 0 || properties.find(PropertyName.TIMER_DELAY_MS) >= 0
  )
}

/**
 * Returns the second before the one in which a stored message is due. This differs from its
 * TIMER_OUT_MS if it requested a delay and the wall clock was set since.
 * @returns NaN if the message has no TIMER_OUT_MS
 */
export function timerOutMsNow(record: RecordScan, properties: PropertyScan, time: StoreClock): number {
  const outMs = Number(properties.optionalText(PropertyName.TIMER_OUT_MS) ?? Number.NaN)
  return asksForDelay(properties) ? outMs + time.clockShiftSinceMs(record.storeTimestampMs) : outMs
}

/**
 * Creates the index entry of a timer message. It depends only on the record, so the index can be
 * rebuilt from the log.
 * @param properties properties of the record
 * @param rollWindowMs see `BrokerSettings.timerRollWindowSec`
 * @returns undefined if the message has no due time
 */
export function timerEntryOf(
  record: RecordScan,
  properties: PropertyScan,
  time: StoreClock,
  rollWindowMs: number,
): TimerEntry | undefined {
  // Read the time first, because this call may detect a jump of the wall clock.
  const storedMs = time.wallMs(record.storeTimestampMs)
  const outMs = timerOutMsNow(record, properties, time)
  if (!Number.isSafeInteger(outMs)) return undefined
  const { bytes, physicalOffset, queueOffset } = record
  const place = { queueOffset, physicalOffset, bytes }
  const waitMs = outMs - storedMs
  if (waitMs >= rollWindowMs) {
    // Store the timer again after half the roll window if, after a whole one, very little of its wait would remain.
    const isNearlyTwo = waitMs - rollWindowMs < rollWindowMs / 3
    const rollMs = isNearlyTwo ? rollWindowMs / 2 : rollWindowMs
    return { ...place, dueMs: storedMs + rollMs, kind: TimerKind.ROLL }
  }
  // A recall is due at the start of its second, so that it precedes all messages of that second.
  if (properties.find(PropertyName.TIMER_DEL_UNIQKEY) >= 0)
    return { ...place, dueMs: outMs, kind: TimerKind.DELETE }
  const latestMs = outMs + TIMER_PRECISION_MS
  const exactMs = deliverMsOf(properties, storedMs) ?? latestMs
  // Use the exact time only if it is in the due second: a rewritten or RocketMQ record's delay began earlier.
  const isOfSecond = exactMs > outMs && exactMs <= latestMs
  const kind = asksForDelay(properties) ? TimerKind.DELIVER_AFTER : TimerKind.DELIVER
  return { ...place, dueMs: isOfSecond ? exactMs : latestMs, kind }
}

/** Returns how a timer message changes the pending counts: one more, or one less for a recall. */
export function timerCountChangeOf(
  properties: PropertyScan,
  physicalOffset: number,
): TimerCountChange | undefined {
  const topic = properties.optionalText(PropertyName.REAL_TOPIC)
  return topic === undefined
    ? undefined
    : { topic, physicalOffset, weight: properties.find(PropertyName.TIMER_DEL_UNIQKEY) >= 0 ? -1 : 1 }
}

/** Returns the requested delivery time; undefined if there is none, NaN if it is invalid. */
function deliverMsOf(scan: PropertyScan, nowMs: number): number | undefined {
  const seconds = scan.optionalText(PropertyName.TIMER_DELAY_SEC)
  if (seconds !== undefined) return nowMs + javaInteger(seconds) * 1000
  const ms = scan.optionalText(PropertyName.TIMER_DELAY_MS)
  if (ms !== undefined) return nowMs + javaInteger(ms)
  const at = scan.optionalText(PropertyName.TIMER_DELIVER_MS)
  return at === undefined ? undefined : javaInteger(at)
}
