import { PropertyName } from '../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../../protocol/message/sys-flag.ts'
import { neededWalk } from '../../store/damage/needed-walk.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { UnmarkedCopies } from './unmarked-copies.ts'

/**
 * Finds records of `topic` that were already copied to another queue, such as delayed messages that
 * were delivered before a crash. Walks the log from `from` on and calls `visit` for the original of
 * each copy, together with the properties of the copy. A copy refers to its original in the field
 * for the prepared transaction, which holds the offset of the original plus one.
 * @param unmarked gets the copies that RocketMQ has made, which have no such reference
 * @throws the disk's error
 */
export function forEachCopied(
  store: MessageStore,
  topic: string,
  from: number,
  visit: (origin: RecordScan, copied: PropertyScan) => void,
  unmarked: UnmarkedCopies,
): void {
  const walk = neededWalk(store, from, store.confirmedEnd)
  const properties = new PropertyScan()
  const origin = new RecordScan()
  while (walk.end < store.confirmedEnd && walk.next()) {
    const { record } = walk
    const originOffset = record.preparedTransactionOffset - 1
    const isMarked = originOffset >= 0
    if (isMarked && (record.sysFlag & MessageSysFlag.TRANSACTION_MASK) !== 0) continue
    properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    if (properties.find(PropertyName.REAL_TOPIC) < 0) continue
    if (!isMarked) {
      unmarked.add(record, properties)
      continue
    }
    const bytes = store.recordAt(originOffset)
    if (!bytes || origin.read(bytes, 0, bytes.length, originOffset) !== 'message') continue
    if (origin.topic === topic) visit(origin, properties)
  }
}
