import { runToEnd, type Steps } from '../../../base/steps.ts'
import { int32At, int64At, putInt32, putInt64 } from '../../../protocol/bytes/big-endian.ts'
import { crc32Of, crc32OfAll } from '../../../protocol/bytes/crc32.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { bytesOf } from '../../../protocol/json/sliced-json.ts'
import type { EngineEntry, LogPosition } from '../engine/engine.ts'
import { decodeSnapshot, encodeSnapshot, type Snapshot } from './snapshot.ts'

/** A Raft member's persistent state, apart from its log. */
export interface NodeState {
  /** A random id that distinguishes this group from an earlier one of the same name. */
  readonly groupId: string
  readonly name: string
  readonly node: number
  readonly term: number
  readonly vote: number
  /**
   * The member votes for no log that ends before this position, not even its own: it has acknowledged entries up to
   * there that it may have lost.
   */
  readonly positionMin: LogPosition
  /** Whether the member may have lost acknowledged entries, and does not know yet up to which position. */
  readonly isInDoubt: boolean
  /** The machine's boot id if the member has acknowledged entries before syncing them; otherwise undefined. */
  readonly unsyncedBoot: string | undefined
}

/** The decoded content of a Raft journal file. */
export interface JournalContent {
  readonly state: NodeState
  readonly snapshot: Snapshot
  /** The entries after the snapshot. */
  readonly entries: readonly EngineEntry[]
  /** Index of the last entry that was known to be durable, including its commit log range. */
  readonly durable: number
  /** Index of the last entry that was known to be applied and durable. */
  readonly applied: number
  /** Whether synced records are missing, because the file is damaged, truncated or an old copy. */
  readonly hasLost: boolean
}

/** Identifies a journal's last record at some time, by file number, offset and CRC. */
export interface JournalEnd {
  readonly journal: number
  readonly at: number
  readonly crc: number
}

/** The journal's end as recorded in the seal file, which detects truncation, with the durable and applied indexes. */
export interface SealedEnd extends Pick<JournalContent, 'durable' | 'applied'> {
  readonly end: JournalEnd
}

/**
 * A journal begins with SNAPSHOT and the entries after it, STATE anywhere among them, and then OPENED. A record,
 * big-endian:
 *
 *     bytes:int32  crc:int32  kind:uint8  content     size and CRC-32 of kind and content
 */
const RecordKind = {
  /** `NodeState` as JSON. */
  STATE: 1,
  SNAPSHOT: 2,
  /** `index:int64 term:int64 changeKind:uint8 node:int32 data` */
  ENTRY: 3,
  /** Marks the journal's initial records as complete, so older journals are no longer needed. */
  OPENED: 4,
  /** `index:int64`: the entries after this one are removed. */
  CUT: 5,
  /** `durable:int64 applied:int64 syncedBytes:int64`: two entry indexes, and the synced size of this journal. */
  MARK: 6,
} as const

const HEAD_BYTES = 8
const ENTRY_HEAD_BYTES = 21
const MARK_BYTES = 24

/** Large parts of a journal are read, checked and written in steps of this size. */
const PIECE_BYTES = 256 * 1024

/** Number of entries that are encoded or decoded in one step. */
export const ENTRIES_PER_STEP = 256

const CHANGE_KINDS = [undefined, 'addLearner', 'addVoter', 'remove'] as const

/** Returns the initial records of a journal. `snapshot` is undefined if the file already has its record. */
export function beginningRecords(
  state: NodeState,
  snapshot: Snapshot | undefined,
  entries: readonly EngineEntry[],
): Buffer[] {
  return [
    stateRecord(state),
    ...(snapshot ? runToEnd(snapshotRecord(snapshot)) : []),
    ...entries.map(entryRecord),
    recordOf(RecordKind.OPENED, 0, () => undefined),
  ]
}

/** Returns the record of a snapshot in pieces. Its tables can be large, and are not copied. */
export function* snapshotRecord(snapshot: Snapshot): Steps<Buffer[]> {
  const pieces = [Buffer.of(RecordKind.SNAPSHOT), ...encodeSnapshot(snapshot)].flatMap(piecesOf)
  const crc = yield* crcInSteps(pieces)
  const head = Buffer.allocUnsafe(HEAD_BYTES)
  putInt32(head, 0, bytesOf(pieces))
  putInt32(head, 4, crc)
  return [head, ...pieces]
}

export function stateRecord(state: NodeState): Buffer {
  const json = Buffer.from(JSON.stringify(state))
  return recordOf(RecordKind.STATE, json.length, (bytes, at) => json.copy(bytes, at))
}

export function entryRecord({ change, data, index, term }: EngineEntry): Buffer {
  return recordOf(RecordKind.ENTRY, ENTRY_HEAD_BYTES + data.length, (bytes, at) => {
    putInt64(bytes, at, index)
    putInt64(bytes, at + 8, term)
    bytes[at + 16] = CHANGE_KINDS.indexOf(change?.kind)
    putInt32(bytes, at + 17, change?.node ?? 0)
    data.copy(bytes, at + ENTRY_HEAD_BYTES)
  })
}

export function cutRecord(index: number): Buffer {
  return recordOf(RecordKind.CUT, 8, (bytes, at) => putInt64(bytes, at, index))
}

export function markRecord(durable: number, applied: number, syncedBytes: number): Buffer {
  return recordOf(RecordKind.MARK, MARK_BYTES, (bytes, at) => {
    putInt64(bytes, at, durable)
    putInt64(bytes, at + 8, applied)
    putInt64(bytes, at + 16, syncedBytes)
  })
}

export function crcOfRecord(bytes: Buffer, at = 0): number {
  return int32At(bytes, at + 4)
}

/**
 * Reads a journal up to its first invalid record. The result shares memory with `bytes`.
 * @param sealed an end that this journal must reach
 * @returns undefined if the initial records are incomplete
 */
export function* decodeJournal(bytes: Buffer, sealed?: SealedEnd): Steps<JournalContent | undefined> {
  const read = new JournalReader()
  let at = 0
  let isShort = sealed !== undefined
  for (let count = 1; ; count++) {
    const content = int32At(bytes, at) > PIECE_BYTES ? yield* largeContentAt(bytes, at) : contentAt(bytes, at)
    if (!content) break
    read.applyRecord(content[0] as number, content.subarray(1))
    if (at === sealed?.end.at && crcOfRecord(bytes, at) === sealed.end.crc) {
      isShort = false
      read.mark(sealed.durable, sealed.applied)
    }
    at += HEAD_BYTES + content.length
    if (count % ENTRIES_PER_STEP === 0) yield
  }
  const { applied, durable, entries, isOpened, snapshot, state } = read
  if (!isOpened || !state || !snapshot) return undefined
  const hasLost = isShort || syncedBytesAfter(bytes, at) > at
  return { state, snapshot, entries, durable, applied: Math.max(applied, snapshot.index), hasLost }
}

class JournalReader {
  state: NodeState | undefined
  snapshot: Snapshot | undefined
  readonly entries: EngineEntry[] = []
  isOpened = false
  durable = 0
  applied = 0

  mark(durable: number, applied: number): void {
    this.durable = Math.max(this.durable, durable)
    this.applied = Math.max(this.applied, applied)
  }

  applyRecord(kind: number, content: Buffer): void {
    if (kind === RecordKind.ENTRY) this.entries.push(decodeEntry(content))
    else if (kind === RecordKind.STATE) this.state = decodeState(content)
    else if (kind === RecordKind.SNAPSHOT) this.snapshot = decodeSnapshot(content)
    else if (kind === RecordKind.OPENED) this.isOpened = true
    else if (kind === RecordKind.MARK) this.mark(int64At(content, 0), int64At(content, 8))
    else if (kind === RecordKind.CUT) {
      const index = int64At(content, 0)
      this.entries.length = index - (this.snapshot?.index ?? 0)
      this.durable = Math.min(this.durable, index)
    }
  }
}

/** Returns the synced size that MARK records after an invalid record report, to tell damage from a torn write. */
function syncedBytesAfter(bytes: Buffer, from: number): number {
  const size = markRecord(0, 0, 0).subarray(0, 4)
  let syncedBytes = 0
  for (let at = bytes.indexOf(size, from); at >= 0; at = bytes.indexOf(size, at + 1)) {
    const content = contentAt(bytes, at)
    if (content?.[0] === RecordKind.MARK) syncedBytes = Math.max(syncedBytes, int64At(content, 17))
  }
  return syncedBytes
}

/** Kind and content of the record at an offset; undefined if there is no valid one. */
function contentAt(bytes: Buffer, at: number): Buffer | undefined {
  const from = at + HEAD_BYTES
  const end = from + int32At(bytes, at)
  if (end <= from || end > bytes.length) return undefined
  return crc32Of(bytes, from, end) === int32At(bytes, at + 4) >>> 0 ? bytes.subarray(from, end) : undefined
}

/** Returns the valid journal record at an offset, yielding between the pieces of a large one. */
function* largeContentAt(bytes: Buffer, at: number): Steps<Buffer | undefined> {
  const from = at + HEAD_BYTES
  const end = from + int32At(bytes, at)
  if (end > bytes.length) return undefined
  const content = bytes.subarray(from, end)
  return (yield* crcInSteps(piecesOf(content))) === int32At(bytes, at + 4) >>> 0 ? content : undefined
}

/** Splits bytes without copying them. */
export function piecesOf(bytes: Buffer): Buffer[] {
  return Array.from({ length: Math.ceil(bytes.length / PIECE_BYTES) }, (_, index) =>
    bytes.subarray(index * PIECE_BYTES, (index + 1) * PIECE_BYTES),
  )
}

function* crcInSteps(pieces: readonly Buffer[]): Steps<number> {
  let crc = 0
  for (const piece of pieces) {
    crc = crc32OfAll([piece], crc)
    yield
  }
  return crc
}

function recordOf(kind: number, contentBytes: number, put: (bytes: Buffer, at: number) => void): Buffer {
  const bytes = Buffer.allocUnsafe(HEAD_BYTES + 1 + contentBytes)
  putInt32(bytes, 0, 1 + contentBytes)
  bytes[HEAD_BYTES] = kind
  put(bytes, HEAD_BYTES + 1)
  putInt32(bytes, 4, crc32Of(bytes, HEAD_BYTES))
  return bytes
}

function decodeEntry(content: Buffer): EngineEntry {
  const kind = CHANGE_KINDS[content[16] as number]
  return {
    index: int64At(content, 0),
    term: int64At(content, 8),
    change: kind && { kind, node: int32At(content, 17) >>> 0 },
    data: content.subarray(ENTRY_HEAD_BYTES),
  }
}

function decodeState(content: Buffer): NodeState {
  const fields = JsonFields.ofBody(content, 'state of the member')
  const positionMin = fields.object('positionMin')
  return {
    groupId: fields.text('groupId'),
    name: fields.text('name'),
    node: fields.integer('node'),
    term: fields.integer('term'),
    vote: fields.integer('vote'),
    positionMin: { index: positionMin.integer('index'), term: positionMin.integer('term') },
    isInDoubt: fields.flag('isInDoubt'),
    unsyncedBoot: fields.optionalText('unsyncedBoot'),
  }
}
