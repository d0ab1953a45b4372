import { PropertyName } from '../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../../protocol/message/sys-flag.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import { recordsAndTraces } from '../../store/damage/strict-walk.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { mayBeUnmarkedCopy, type UnmarkedCopies } from './unmarked-copies.ts'

const scannedProperties = new PropertyScan()

/**
 * Finds records of `topic` that were already copied to another queue, such as delayed messages delivered before a
 * crash. Scans the log from `from`, and calls `visit` with each copy's original and the copy's properties. A copy
 * stores the offset of its original, plus one, in the prepared transaction field.
 * @param unmarked collects the copies that RocketMQ has made, which have no such reference
 * @throws the disk's error
 */
export function forEachCopied(
  store: MessageStore,
  topic: string,
  from: number,
  visit: (origin: RecordScan, copied: PropertyScan) => void,
  unmarked: UnmarkedCopies,
): void {
  const properties = new PropertyScan()
  const origin = new RecordScan()
  for (const record of recordsAndTraces(store, from, store.confirmedEnd)) {
    const originOffset = record.preparedTransactionOffset - 1
    const isMarked = originOffset >= 0
    if (isMarked && (record.sysFlag & MessageSysFlag.TRANSACTION_MASK) !== 0) continue
    properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    if (properties.find(PropertyName.REAL_TOPIC) < 0) continue
    if (!isMarked) {
      unmarked.add(record, properties)
      continue
    }
    const bytes = store.localRecordAt(originOffset)
    if (!bytes || origin.read(bytes, 0, bytes.length, originOffset) !== 'message') continue
    if (origin.topic === topic) visit(origin, properties)
  }
}

/** Whether a record can show that a delayed, timer or half message no longer waits. */
export function mayBeCopy(record: RecordScan): boolean {
  const isCommit = (record.sysFlag & MessageSysFlag.TRANSACTION_MASK) === MessageSysFlag.TRANSACTION_COMMIT
  if (isCommit || record.topic === SystemTopic.TRANS_CHECK_MAX_TIME) return true
  scannedProperties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
  if (scannedProperties.find(PropertyName.REAL_TOPIC) < 0) return false
  return record.preparedTransactionOffset > 0 || mayBeUnmarkedCopy(record, scannedProperties)
}
