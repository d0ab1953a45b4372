import { MqError } from '../../../base/errors.ts'
import type { Steps } from '../../../base/steps.ts'
import { int32At, int64At, putInt32, putInt64 } from '../../../protocol/bytes/big-endian.ts'
import { bytesOf } from '../../../protocol/json/sliced-json.ts'
import type { EncodedTable } from '../../replica-tables.ts'
import type { EngineEntry, LogPosition } from '../engine/engine.ts'

/** An entry's position in the Raft log, and the commit log offset after its messages. */
export interface EntryEnd extends LogPosition {
  readonly logEnd: number
}

/** A Raft entry with its commit log range. The range is empty in a leader's first entry and in membership changes. */
export interface RaftEntry extends EngineEntry, EntryEnd {
  readonly logFrom: number
}

/** A table's whole content or, under the name `CHANGE_LINES`, incremental table changes. */
export type TableChange = readonly [name: string, content: Buffer]

export const CHANGE_LINES = ''

const HEAD_BYTES = 16
const CHANGE_HEAD_BYTES = 5

/**
 * Encodes the data of an entry. Big-endian:
 *
 *     bytes:int32  logEnd:int64  crc:int32    a range of the commit log
 *     changes                                 of tables; they follow the messages of the range
 */
export function encodeEntry(
  range: { readonly from: number; readonly end: number; readonly crc: number },
  changes: readonly TableChange[],
): Buffer {
  const head = Buffer.allocUnsafe(HEAD_BYTES)
  putInt32(head, 0, range.end - range.from)
  putInt64(head, 4, range.end)
  putInt32(head, 12, range.crc)
  return changes.length === 0 ? head : Buffer.concat([head, encodeChanges(changes)])
}

/** Adds the commit log range to an entry. `logFrom` is where the previous entry's range ends. */
export function withRange({ change, data, index, term }: EngineEntry, logFrom: number): RaftEntry {
  const logEnd = change || data.length === 0 ? logFrom : int64At(data, 4)
  return { index, term, change, data, logFrom, logEnd }
}

/** The CRC-32 of an entry's commit log range. The entry must have a range. */
export function crcOf({ data }: RaftEntry): number {
  return int32At(data, 12) >>> 0
}

export function changesOf({ change, data }: EngineEntry): readonly TableChange[] {
  return change || data.length <= HEAD_BYTES ? NO_CHANGES : decodeChanges(data.subarray(HEAD_BYTES))
}

const NO_CHANGES: readonly TableChange[] = []

/** Each change is `nameBytes:uint8 contentBytes:int32 name content`. */
export function encodeChanges(changes: readonly TableChange[]): Buffer {
  return Buffer.concat(changes.flatMap(([name, content]) => [changeHead(name, content.length), content]))
}

/** Encodes whole tables as a list of table changes, in steps, because they can be large. */
export function* joinTables(tables: readonly EncodedTable[]): Steps<Buffer> {
  const parts = tables.flatMap(([name, pieces]) => [changeHead(name, bytesOf(pieces)), ...pieces])
  const bytes = Buffer.allocUnsafe(bytesOf(parts))
  let at = 0
  for (const part of parts) {
    at += part.copy(bytes, at)
    yield
  }
  return bytes
}

function changeHead(name: string, contentBytes: number): Buffer {
  const head = Buffer.allocUnsafe(CHANGE_HEAD_BYTES + name.length)
  head[0] = name.length
  putInt32(head, 1, contentBytes)
  head.write(name, CHANGE_HEAD_BYTES, 'latin1')
  return head
}

/** @throws MqError badBody if the bytes are incomplete */
export function decodeChanges(bytes: Buffer): TableChange[] {
  const changes: TableChange[] = []
  for (let at = 0; at < bytes.length; ) {
    const nameEnd = at + CHANGE_HEAD_BYTES + (bytes[at] as number)
    const end = nameEnd + (int32At(bytes, at + 1) >>> 0)
    if (end > bytes.length) throw new MqError('badBody', 'the changes of an entry are incomplete')
    changes.push([bytes.toString('latin1', at + CHANGE_HEAD_BYTES, nameEnd), bytes.subarray(nameEnd, end)])
    at = end
  }
  return changes
}

/** Whether a Raft log that ends at `one` is less up to date than one that ends at `other`. */
export function isBefore(one: LogPosition, other: LogPosition): boolean {
  return one.term < other.term || (one.term === other.term && one.index < other.index)
}

/** The more up to date of two positions. */
export function laterOf(one: LogPosition, other: LogPosition): LogPosition {
  const { index, term } = isBefore(one, other) ? other : one
  return { index, term }
}

export const NO_POSITION: LogPosition = { index: 0, term: 0 }
