import { MqError } from '../../../base/errors.ts'
import { javaInteger } from '../../../protocol/bytes/java-integer.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { PropertyScan } from '../../../protocol/message/property-scan.ts'

const SHORT_MAX = 2 ** 15 - 1
const INT_MAX = 2 ** 31 - 1

/**
 * Numeric properties that this broker, or a RocketMQ broker with the same store, reads, and the
 * largest values that RocketMQ accepts.
 */
const NUMERIC_PROPERTIES: readonly (readonly [name: string, max: number])[] = [
  [PropertyName.DELAY, INT_MAX],
  [PropertyName.TIMER_DELAY_SEC, INT_MAX],
  [PropertyName.TIMER_DELAY_MS, Number.MAX_SAFE_INTEGER],
  [PropertyName.TIMER_DELIVER_MS, Number.MAX_SAFE_INTEGER],
  [PropertyName.TIMER_OUT_MS, Number.MAX_SAFE_INTEGER],
  [PropertyName.TIMER_ROLL_TIMES, INT_MAX],
  [PropertyName.CHECK_IMMUNITY_TIME_IN_SECONDS, Number.MAX_SAFE_INTEGER],
  [PropertyName.TRANSACTION_CHECK_TIMES, INT_MAX],
  [PropertyName.RECONSUME_TIME, INT_MAX],
  [PropertyName.MAX_RECONSUME_TIMES, INT_MAX],
  [PropertyName.REAL_QID, INT_MAX],
  // If INNER_NUM or INNER_BASE is not a number, RocketMQ treats the record as damaged and truncates its log there.
  [PropertyName.INNER_NUM, SHORT_MAX],
  [PropertyName.INNER_BASE, Number.MAX_SAFE_INTEGER],
]

/** Whether a message has a numeric property, even an empty one. Depends only on the property names' layout. */
export function hasNumericProperties(scan: PropertyScan): boolean {
  return NUMERIC_PROPERTIES.some(([name]) => scan.find(name) >= 0 || scan.isEmpty(name))
}

/**
 * Checks all numeric properties. An invalid delay must not be ignored, because the message would be
 * delivered at once.
 * @throws MqError messageIllegal if one of these properties is not an integer as Java parses it, or
 *   is too large
 */
export function checkNumericProperties(scan: PropertyScan): void {
  for (const [name, max] of NUMERIC_PROPERTIES) {
    // Refuse an empty property. RocketMQ ignores it and delivers the message at once.
    const text = scan.isEmpty(name) ? '' : scan.optionalText(name)
    if (text === undefined || Math.abs(javaInteger(text)) <= max) continue
    throw new MqError(
      'messageIllegal',
      `property ${name} ${numberProblemText(text, max)}: ${JSON.stringify(text.slice(0, 40))}`,
    )
  }
}

function numberProblemText(text: string, max: number): string {
  if (!/^[+-]?\d+$/.test(text)) return 'is not an integer'
  return text.startsWith('-') ? `is too small, less than -${max}` : `is too large, more than ${max}`
}
