import { changedBytes } from '../../store/checksums/changed-byte.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { usesSegments } from '../../store/segments/segment-files.ts'
import { takesCalls } from '../calls/replica-calls.ts'
import { commonEnd, type Epoch, lastWritten } from '../epochs.ts'
import { storeBytesOf } from '../segments/copy-start.ts'
import type { Member, Refusal, SlaveHello } from '../stream/handshake.ts'
import { crcOfRecord } from '../stream/record-mark.ts'

/** In more bytes, another message would look like a flipped bit too often. */
const FLIP_SEARCH_BYTES = 32 * 1024

/** What the master compares a slave with. */
export interface Own {
  readonly self: Member
  readonly epochs: readonly Epoch[]
  readonly store: MessageStore
}

/** Why the log of a TernMQ slave cannot be continued; undefined if it can. */
export function refusalOf(hello: SlaveHello, own: Own): Refusal | undefined {
  const reason = differenceOf(hello, own)
  if (reason !== undefined) return { reason, isDiverged: false, commonEnd: undefined }
  if (hello.end === 0) return undefined
  return divergenceOf(hello, own) ?? delayOf(hello, own)
}

/** Why two brokers do not belong together. */
function differenceOf(hello: SlaveHello, { self, store }: Own): string | undefined {
  const { clusterName, brokerId, brokerName } = self
  const { fileBytes } = store.log.files
  if (hello.clusterName !== clusterName || hello.brokerName !== brokerName)
    return (
      `it belongs to ${hello.clusterName}/${hello.brokerName}, this master to ${clusterName}/${brokerName}: ` +
      'set brokerClusterName and brokerName as on the master'
    )
  if (hello.brokerId === brokerId) return 'it has the id of the master: set another brokerId'
  if (hello.fileBytes !== fileBytes)
    return `its mappedFileSizeCommitLog is ${hello.fileBytes}, that of this master ${fileBytes}: both must be the same`
  return undefined
}

/** Whether the slave has messages that the master does not have. */
function divergenceOf(hello: SlaveHello, { epochs, store }: Own): Refusal | undefined {
  const { storedEnd } = store
  // without a common epoch, only the last records can be compared
  const same = commonEnd(hello, { epochs, end: storedEnd })
  // both brokers may have ended a file there: then only the last records can be compared too
  const hasMore = same !== undefined && same !== hello.end && (hello.lastRecord?.at ?? same) >= same
  const isAhead = hello.end > storedEnd || hasMore
  if (!isAhead && hasRecord(hello, store, same !== undefined)) return undefined
  const since = isAhead && same !== undefined ? ` after log offset ${same}` : ''
  // a master with an empty disk must not be copied over the last copy of its former messages
  const isNew = same === undefined && hello.epochs.length > 0
  const last = lastWritten(hello.epochs, hello.end)
  const isOfOther = last !== undefined && !epochs.some(({ id }) => id === last.id)
  const advice = isNew
    ? adviceForOnlyCopy(hello.address)
    : isOfOther
      ? adviceForOther(hello.address)
      : `Run: ternmq broker rebuild ${hello.address}`
  return {
    reason: `it has messages${since} that this master does not have. ${advice}`,
    isDiverged: true,
    commonEnd: isAhead ? same : undefined,
  }
}

/** What to do about a slave if its master has none of its messages. */
export function adviceForOnlyCopy(slave: string): string {
  return (
    `If the master has lost its disk, stop it and run: ternmq broker promote ${slave}. ` +
    `If the messages of this slave are not needed, run: ternmq broker rebuild ${slave} --force`
  )
}

/** What to do about a slave with messages of another master. The newest message may be one that was never confirmed. */
function adviceForOther(slave: string): string {
  return (
    `If the present master was started on an old copy of its store, or after another broker had replaced it, stop the master and its other slaves, and run: ternmq broker promote ${slave} --force. ` +
    'Then rebuild the stopped brokers as slaves, and send their saved messages with ternmq store restore. ' +
    `Otherwise run: ternmq broker rebuild ${slave}`
  )
}

function delayOf(hello: SlaveHello, { epochs, store }: Own): Refusal | undefined {
  const { end } = hello
  const { log, storedEnd } = store
  if (end >= log.minOffset) return undefined
  // the last message of the slave is no longer here: only epochs can show that it was
  const same = commonEnd(hello, { epochs, end: storedEnd })
  if (same !== undefined && usesSegments(store)) {
    const mayStartOver = store.damage.problem === undefined
    const reason =
      `it is too far behind: it ends at ${end}, and the master's log begins at ${log.minOffset}. ` +
      `It copies all messages again${mayStartOver ? ', unless its disk is too full for them' : ' when the master has been repaired'}`
    return { reason, isDiverged: false, commonEnd: same, mayStartOver, storeBytes: storeBytesOf(store) }
  }
  return {
    reason:
      `it is too far behind: it ends at ${end}, and the master has deleted its log before ${log.minOffset}. ` +
      `Run: ternmq broker rebuild ${hello.address}`,
    isDiverged: false,
    commonEnd: same,
  }
}

/**
 * Whether the last record of the slave is in this log too, or is no longer there.
 * @param hasCommonEpoch decides if one of the two logs is damaged there
 */
function hasRecord(
  { end, epochs, lastRecord, release }: SlaveHello,
  store: MessageStore,
  hasCommonEpoch: boolean,
): boolean {
  if (!lastRecord) return hasCommonEpoch || epochs.length === 0
  if (lastRecord.at < store.log.minOffset) return true
  const crc = crcOfRecord(store, lastRecord.at, end)
  if (crc === lastRecord.crc) return true
  if (!hasCommonEpoch) return false
  if (store.damage.overlaps(lastRecord.at, end)) return true
  // the comparison of the logs decides about a flipped bit
  const bytes = crc >= 0 && takesCalls(release) ? Math.min(end - lastRecord.at, FLIP_SEARCH_BYTES) : 0
  return changedBytes(crc ^ lastRecord.crc, bytes).some(({ isOneBit }) => isOneBit)
}
