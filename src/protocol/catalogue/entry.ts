import type { JsonFields } from '../json/json-fields.ts'

/** A type of catalogue entry, such as topics. Values are plain JSON objects, and are immutable once written. */
export interface EntryKind<Value> {
  /** The kind's stored name. It contains no colon. */
  readonly name: string
  /** Whether its tombstones are never pruned, as a broker that missed a deletion would grant access. Default: false. */
  readonly keepsDeletions?: boolean
  /** @throws MqError badBody */
  read(fields: JsonFields): Value
}

export type EntryWrite = {
  readonly kind: string
  readonly key: string
  /** The value as JSON. Undefined in a tombstone. */
  readonly text: string | undefined
  /** Whether this tombstone is never pruned, because its entry kind has `keepsDeletions`. */
  readonly isKept?: true | undefined
}

/** The last write of a key. Each write has its own revision, from 1. */
export type Entry = EntryWrite & { readonly revision: number }

/** How far a copy of the catalogue has got, and which history it follows. */
export type CataloguePosition = {
  readonly clusterId: string
  /** The revision after which the next page begins. */
  readonly revision: number
  /**
   * The catalogue's newest revision when the page was read. A copy is a consistent snapshot only once it has reached
   * this revision.
   */
  readonly head: number
  /** Random id of the keeper group's leadership period in which `head` was written. */
  readonly epoch: string
  /** The revision up to which the catalogue's tombstones have been pruned. */
  readonly pruned: number
}

/** The position of an empty copy of the catalogue. */
export const EMPTY_POSITION: CataloguePosition = { clusterId: '', revision: 0, head: 0, epoch: '', pruned: 0 }

/** Catalogue entries in the order of their revisions. */
export type CataloguePage = {
  /** The revision that a copy must have before this page. With 0, the page replaces the copy. */
  readonly after: number
  readonly entries: readonly Entry[]
  readonly position: CataloguePosition
}

export function readWrite(fields: JsonFields): EntryWrite {
  const isKept = fields.flag('isKept', false) || undefined
  return { kind: fields.text('kind'), key: fields.text('key'), text: fields.optionalText('text'), isKept }
}

export function entryOf({ isKept, key, kind, text }: EntryWrite, revision: number): Entry {
  return { kind, key, text, isKept, revision }
}

export function readEntry(fields: JsonFields): Entry {
  return entryOf(readWrite(fields), fields.integer('revision'))
}

export function readPosition(fields: JsonFields): CataloguePosition {
  return {
    clusterId: fields.text('clusterId'),
    revision: fields.integer('revision'),
    head: fields.integer('head'),
    epoch: fields.text('epoch'),
    pruned: fields.integer('pruned'),
  }
}

export function readPage(fields: JsonFields): CataloguePage {
  const position = readPosition(fields.object('position'))
  return { after: fields.integer('after'), entries: fields.objects('entries', readEntry), position }
}
