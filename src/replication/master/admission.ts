import { changedBytes } from '../../store/checksums/changed-byte.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { usesSegments } from '../../store/segments/segment-files.ts'
import { supportsReplicaCalls } from '../calls/replica-calls.ts'
import { commonEnd, type Epoch, lastWrittenEpoch } from '../epochs.ts'
import { storeBytesOf } from '../segments/copy-start.ts'
import type { HaIdentity, Refusal, SlaveHello } from '../stream/handshake.ts'
import { crcOfRecord } from '../stream/record-mark.ts'

/** The largest record that is checked for one flipped bit. A larger one would too often match by chance. */
const FLIP_SEARCH_BYTES = 32 * 1024

/** The master's identity, epochs and store, against which a connecting slave is checked. */
export interface MasterState {
  readonly self: HaIdentity
  readonly epochs: readonly Epoch[]
  readonly store: MessageStore
}

/** Why the master refuses a TernMQ slave; undefined if the slave may continue its log. */
export function refusalOf(hello: SlaveHello, own: MasterState): Refusal | undefined {
  const reason = settingsConflictOf(hello, own)
  if (reason !== undefined) return { reason, isDiverged: false, commonEnd: undefined }
  if (hello.end === 0) return undefined
  return divergenceOf(hello, own) ?? lagRefusalOf(hello, own)
}

/** Why the slave's settings conflict with the master's; undefined if they do not. */
function settingsConflictOf(hello: SlaveHello, { self, store }: MasterState): string | undefined {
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

/** Returns a refusal if the slave has messages that the master lacks. */
function divergenceOf(hello: SlaveHello, { epochs, store }: MasterState): Refusal | undefined {
  const { storedEnd } = store
  // without a common epoch, only the last records can be compared
  const same = commonEnd(hello, { epochs, end: storedEnd })
  // A longer slave log is not ahead if its only extra bytes are the padding at the end of a file.
  const hasMore = same !== undefined && same !== hello.end && (hello.lastRecord?.at ?? same) >= same
  const isAhead = hello.end > storedEnd || hasMore
  if (!isAhead && hasSlavesLastRecord(hello, store, same !== undefined)) return undefined
  const since = isAhead && same !== undefined ? ` after log offset ${same}` : ''
  // A master with an empty disk must not overwrite the last copy of its former messages.
  const isNew = same === undefined && hello.epochs.length > 0
  const last = lastWrittenEpoch(hello.epochs, hello.end)
  const isOfOther = last !== undefined && !epochs.some(({ id }) => id === last.id)
  const advice = isNew
    ? adviceForOnlyCopy(hello.address)
    : isOfOther
      ? adviceForOtherMaster(hello.address)
      : `Run: ternmq broker rebuild ${hello.address}`
  return {
    reason: `it has messages${since} that this master does not have. ${advice}`,
    isDiverged: true,
    commonEnd: isAhead ? same : undefined,
  }
}

/** Advice for the operator if the master has none of a slave's messages. */
export function adviceForOnlyCopy(slave: string): string {
  return (
    `If the master has lost its disk, stop it and run: ternmq broker promote ${slave}. ` +
    `If the messages of this slave are not needed, run: ternmq broker rebuild ${slave} --force`
  )
}

/** Advice for the operator if a slave has another master's messages. The newest may never have been confirmed. */
function adviceForOtherMaster(slave: string): string {
  return (
    `If the present master was started on an old copy of its store, or after another broker had replaced it, stop the master and its other slaves, and run: ternmq broker promote ${slave} --force. ` +
    'Then rebuild the stopped brokers as slaves, and send their saved messages with ternmq store restore. ' +
    `Otherwise run: ternmq broker rebuild ${slave}`
  )
}

function lagRefusalOf(hello: SlaveHello, { epochs, store }: MasterState): Refusal | undefined {
  const { end } = hello
  const { log, storedEnd } = store
  if (end >= log.minOffset) return undefined
  // The master has deleted the slave's last message, so only epochs can show a common history.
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
 * Whether the slave's last record is in this log too, or has already been deleted here.
 * @param hasCommonEpoch returned if that record is damaged in either log
 */
function hasSlavesLastRecord(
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
  // Accept records that differ in one flipped bit: that is damage, which the later log comparison handles.
  const bytes =
    crc >= 0 && supportsReplicaCalls(release) ? Math.min(end - lastRecord.at, FLIP_SEARCH_BYTES) : 0
  return changedBytes(crc ^ lastRecord.crc, bytes).some(({ isOneBit }) => isOneBit)
}
