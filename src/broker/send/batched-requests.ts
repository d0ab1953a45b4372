import { MqError } from '../../base/errors.ts'
import { javaInteger } from '../../protocol/bytes/java-integer.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import type { PropertyScan } from '../../protocol/message/property-scan.ts'
import { checkNumericProperties } from '../topics/message/number-properties.ts'

/**
 * Fragments of the property names DELAY, TIMER_DEL… and INNER_NUM, for one quick search through a whole batch. They
 * begin with letters that ids and usual names lack, so that the search rarely stops.
 */
const SPECIAL_PROPERTY_HINTS = ['LAY\u0001', 'R_DEL', 'R_NUM\u0001'].map((text) => Buffer.from(text))

const TIMER_PROPERTIES = [
  PropertyName.TIMER_DELAY_SEC,
  PropertyName.TIMER_DELAY_MS,
  PropertyName.TIMER_DELIVER_MS,
  PropertyName.TIMER_DEL_UNIQKEY,
]

/** Whether messages in this range may have properties that batches do not support, or that are invalid. */
export function mayNeedCheck(batch: Buffer, at: number, end: number): boolean {
  const bytes = batch.subarray(at, end)
  return SPECIAL_PROPERTY_HINTS.some((name) => bytes.includes(name))
}

/**
 * Checks a message of a batch. Batches are stored directly, so a message with a delay would be
 * delivered at once.
 * @throws MqError messageIllegal if the properties request a delay
 */
export function checkBatched(scan: PropertyScan): void {
  checkNumericProperties(scan)
  const isDelayed = javaInteger(scan.optionalText(PropertyName.DELAY) ?? '0') > 0
  // A message with TIMER_OUT_MS has already been delayed, and is not delayed again.
  const isTimed =
    scan.find(PropertyName.TIMER_OUT_MS) < 0 && TIMER_PROPERTIES.some((name) => scan.find(name) >= 0)
  if (isDelayed || isTimed) refuseBatched()
}

export function refuseBatched(): never {
  throw new MqError('messageIllegal', 'messages of a batch cannot be delayed or part of a transaction')
}
