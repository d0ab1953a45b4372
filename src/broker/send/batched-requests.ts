import { MqError } from '../../base/errors.ts'
import { javaInteger } from '../../protocol/bytes/java-integer.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import type { PropertyScan } from '../../protocol/message/property-scan.ts'
import { checkNumbers } from '../topics/message/number-properties.ts'

/**
 * Parts of the property names that need a check: DELAY, TIMER_DEL… and INNER_NUM. Most batches contain none of them,
 * so one search per batch is enough. A search stops at each first letter, so ids and the usual names lack these.
 */
const REQUESTS = ['LAY\u0001', 'R_DEL', 'R_NUM\u0001'].map((text) => Buffer.from(text))

const TIMER_REQUESTS = [
  PropertyName.TIMER_DELAY_SEC,
  PropertyName.TIMER_DELAY_MS,
  PropertyName.TIMER_DELIVER_MS,
  PropertyName.TIMER_DEL_UNIQKEY,
]

/**
 * Whether messages in this range may have properties that batches do not support, or that are
 * invalid.
 */
export function mayNeedCheck(batch: Buffer, at: number, end: number): boolean {
  const bytes = batch.subarray(at, end)
  return REQUESTS.some((name) => bytes.includes(name))
}

/**
 * Checks a message of a batch. Batches are stored directly, so a message with a delay would be
 * delivered at once.
 * @throws MqError messageIllegal if the properties request a delay
 */
export function checkBatched(scan: PropertyScan): void {
  checkNumbers(scan)
  const isDelayed = javaInteger(scan.optionalText(PropertyName.DELAY) ?? '0') > 0
  // a message that was already delayed is not delayed again
  const isTimed =
    scan.find(PropertyName.TIMER_OUT_MS) < 0 && TIMER_REQUESTS.some((name) => scan.find(name) >= 0)
  if (isDelayed || isTimed) refuseBatched()
}

export function refuseBatched(): never {
  throw new MqError('messageIllegal', 'messages of a batch cannot be delayed or part of a transaction')
}
