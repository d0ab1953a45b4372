import type { Disk } from '../../base/host.ts'
import { StoreFile } from '../../base/store-file.ts'
import { putInt64 } from '../../protocol/bytes/big-endian.ts'

const CHECKPOINT_BYTES = 4096

/** Times stored by RocketMQ's StoreCheckpoint. */
export interface CheckpointTimes {
  /** Store time of the newest durable record. */
  readonly physicMsgTimestamp: number
  /** Store time of the newest record whose queue entry is durable. */
  readonly logicsMsgTimestamp: number
  /** End time of the newest index file that is full. */
  readonly indexMsgTimestamp: number
}

export const CHECKPOINT_FILE = new StoreFile('checkpoint', {
  about: 'times of the last sync, for RocketMQ',
  detectedBy: 'nothing',
  repairedFrom: 'scratch',
  backup: 'leftOut',
})

/**
 * Writes RocketMQ's `checkpoint` file, in case a RocketMQ broker opens this store: after a crash, it begins at a file
 * whose first message is older than these times. TernMQ's own recovery does not read the file.
 */
export function writeCheckpoint(disk: Disk, path: string, times: CheckpointTimes): void {
  const bytes = Buffer.alloc(CHECKPOINT_BYTES)
  putInt64(bytes, 0, times.physicMsgTimestamp)
  putInt64(bytes, 8, times.logicsMsgTimestamp)
  putInt64(bytes, 16, times.indexMsgTimestamp)
  const file = disk.openSync(path, 'create')
  try {
    file.writeSync([bytes], 0)
  } finally {
    file.closeSync()
  }
}
