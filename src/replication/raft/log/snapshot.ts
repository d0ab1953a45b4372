import { MqError } from '../../../base/errors.ts'
import { int32At, putInt32 } from '../../../protocol/bytes/big-endian.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import type { EntryEnd } from './entry.ts'
import { NO_ROSTER, type Roster, readRoster } from './roster.ts'

/** The group's state after a committed entry. Its messages are the commit log up to `logEnd`. */
export interface Snapshot extends EntryEnd {
  readonly roster: Roster
  /** All tables, in the format of `encodeChanges`. */
  readonly tables: Buffer
}

/** The empty snapshot of a member that has just joined. */
export const NO_SNAPSHOT: Snapshot = {
  index: 0,
  term: 0,
  logEnd: 0,
  roster: NO_ROSTER,
  tables: Buffer.alloc(0),
}

/** Encodes a snapshot as `jsonBytes:int32 json tables`. */
export function encodeSnapshot({ index, logEnd, roster, tables, term }: Snapshot): Buffer[] {
  const json = Buffer.from(JSON.stringify({ index, term, logEnd, roster }))
  const head = Buffer.allocUnsafe(4)
  putInt32(head, 0, json.length)
  return [head, json, tables]
}

/**
 * The returned tables are a view of `bytes`.
 * @throws MqError badBody
 */
export function decodeSnapshot(bytes: Buffer): Snapshot {
  const end = 4 + (int32At(bytes, 0) >>> 0)
  if (end > bytes.length) throw new MqError('badBody', 'the snapshot is incomplete')
  const fields = JsonFields.ofBody(bytes.subarray(4, end), 'snapshot')
  return {
    index: fields.integer('index'),
    term: fields.integer('term'),
    logEnd: fields.integer('logEnd'),
    roster: readRoster(fields.object('roster')),
    tables: bytes.subarray(end),
  }
}
