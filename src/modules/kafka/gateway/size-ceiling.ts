import type { Broker } from '../../../broker/broker.ts'
import { SIZE_LIMIT_BYTES_MAX } from '../../../protocol/model/body-limits.ts'

/** Space reserved in a log file for a message's fields and properties, including those added by a retry. */
const SPARE_BYTES = 64 * 1024

/** The highest `max.message.bytes` that a broker honours. */
export function sizeCeilingOf({ settings, store }: Broker): number {
  const fittingBytes = Math.min(SIZE_LIMIT_BYTES_MAX, store.log.files.fileBytes - SPARE_BYTES)
  return Math.max(fittingBytes, settings.maxMessageSize)
}
