import { BatchAt, BatchFlag, COMPRESSIONS } from '../../../protocol/batch/batch-layout.ts'
import { int32At, uint16At } from '../../../protocol/bytes/big-endian.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../../../protocol/message/sys-flag.ts'

/** Whether the body of a stored record is a Kafka batch. The other functions require that. */
export function isKafkaBatch({ isBatch, sysFlag }: RecordScan): boolean {
  return isBatch && (sysFlag & MessageSysFlag.NEED_UNWRAP) === 0
}

/** Zeros can follow the batch in its body. */
export function batchBytesOf({ bodyAt, buffer }: RecordScan): number {
  return BatchAt.LEADER_EPOCH + int32At(buffer, bodyAt + BatchAt.LENGTH)
}

export function hasZstd({ bodyAt, buffer }: RecordScan): boolean {
  return COMPRESSIONS[uint16At(buffer, bodyAt + BatchAt.ATTRIBUTES) & BatchFlag.COMPRESSION_MASK] === 'zstd'
}
