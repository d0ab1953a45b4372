import type { JsonFields } from '../json/json-fields.ts'
import { type Kind, type Position, readPosition, readWrite, type Write } from './entry.ts'

export const COMMIT_WRITES_MAX = 1000

/** The revision of a key, or of its tombstone, when it was read. 0 if it had none. */
export type Read = { readonly kind: string; readonly key: string; readonly revision: number }

/** Writes that happen together, and only if nothing that was read has changed. */
export type Commit = {
  /** Of the copy that was read. */
  readonly position: Position
  readonly reads: readonly Read[]
  readonly writes: readonly Write[]
}

/** `revision` is the keeper's last one. After a conflict, nothing was written. */
export type Committed = { readonly revision: number; readonly isConflict: boolean }

/** @param value undefined for a deletion */
export function writeOf<Value>(kind: Kind<Value>, key: string, value: Value | undefined): Write {
  if (value !== undefined) return { kind: kind.name, key, text: JSON.stringify(value) }
  return { kind: kind.name, key, text: undefined, isKept: kind.keepsDeletions || undefined }
}

export function readCommit(fields: JsonFields): Commit {
  return {
    position: readPosition(fields.object('position')),
    reads: fields.objects('reads', (read) => ({
      kind: read.text('kind'),
      key: read.text('key'),
      revision: read.integer('revision'),
    })),
    writes: fields.objects('writes', readWrite),
  }
}

export function readCommitted(fields: JsonFields): Committed {
  return { revision: fields.integer('revision'), isConflict: fields.flag('isConflict') }
}
