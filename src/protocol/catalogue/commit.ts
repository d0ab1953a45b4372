import type { JsonFields } from '../json/json-fields.ts'
import { type CataloguePosition, type EntryKind, type EntryWrite, readPosition, readWrite } from './entry.ts'

export const COMMIT_WRITES_MAX = 1000

/** A key that a commit depends on, and the revision of its entry or tombstone when read. 0 if it had neither. */
export type KeyRead = { readonly kind: string; readonly key: string; readonly revision: number }

/** A catalogue transaction: writes that happen together, and only if nothing that was read has changed. */
export type Commit = {
  /** Position of the catalogue copy from which `reads` were made. */
  readonly position: CataloguePosition
  readonly reads: readonly KeyRead[]
  readonly writes: readonly EntryWrite[]
}

/** Result of a commit, with the catalogue's newest revision. After a conflict, nothing was written. */
export type CommitResult = { readonly revision: number; readonly isConflict: boolean }

/** Builds the write of one catalogue key. @param value undefined for a deletion */
export function writeOf<Value>(kind: EntryKind<Value>, key: string, value: Value | undefined): EntryWrite {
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

export function readCommitResult(fields: JsonFields): CommitResult {
  return { revision: fields.integer('revision'), isConflict: fields.flag('isConflict') }
}
