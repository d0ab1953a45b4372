import { RecordDraft } from '../../protocol/message/record-draft.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import { IndexKeys } from '../index/index-keys.ts'

/** Bits of sysFlag with the transaction state of a message. */
const TRANSACTION_BITS = 0xc
const [TRANSACTION_NONE, TRANSACTION_COMMIT] = [0, 8]

/**
 * A record to append, with the data that dispatch needs. Filled by a gateway or a feature, and
 * reused for the next message.
 */
export class MessageDraft extends RecordDraft {
  /** Target queue. Its id is written to the record. */
  queue: ConsumeQueue | undefined
  /** Hash of the tag, 0 without one. For delayed messages, the time at which they are due. */
  tagsCode = 0
  /** Hash of the prefix `topic#`, from which the hashes for the key index are computed. */
  keyHash = 0
  readonly keys = new IndexKeys()
  /** With SYNC_FLUSH: whether the response waits for the disk (unless the property WAIT is "false"). */
  waitsForDisk = true
  /** Whether the record is the commit or abort marker of a Kafka transaction. */
  isMarker = false

  /** Whether the record gets an entry in its queue. Prepared and rolled-back messages of transactions do not. */
  get isQueued(): boolean {
    const transaction = this.sysFlag & TRANSACTION_BITS
    return transaction === TRANSACTION_NONE || transaction === TRANSACTION_COMMIT
  }
}
