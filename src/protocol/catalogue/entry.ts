import type { JsonFields } from '../json/json-fields.ts'

/** A family of entries, such as topics. Its values are plain JSON objects, and never change after they are written. */
export interface Kind<Value> {
  /** Stored. It has no colon. */
  readonly name: string
  /** Whether its tombstones are never pruned, because a broker that missed one would grant access. Default: false. */
  readonly keepsDeletions?: boolean
  /** @throws MqError badBody */
  read(fields: JsonFields): Value
}

export type Write = {
  readonly kind: string
  readonly key: string
  /** The value as JSON. Undefined in a tombstone. */
  readonly text: string | undefined
  /** Marks a tombstone of a kind with `keepsDeletions`. */
  readonly isKept?: true | undefined
}

/** The last write of a key. Each write has its own revision, from 1. */
export type Entry = Write & { readonly revision: number }

/** How much of which history a copy has. */
export type Position = {
  readonly clusterId: string
  /** The revision after which the next page begins. */
  readonly revision: number
  /** The keeper's last revision at that time. Below it, the copy can lack older values of keys that changed again. */
  readonly head: number
  /** A random name for the run of the keeper's leader that wrote `head`. */
  readonly epoch: string
  /** Tombstones up to this revision are gone. */
  readonly pruned: number
}

/** The position of an empty copy. */
export const NOWHERE: Position = { clusterId: '', revision: 0, head: 0, epoch: '', pruned: 0 }

/** Entries in the order of their revisions. */
export type Page = {
  /** The revision that a copy must have before this page. With 0, the page replaces the copy. */
  readonly after: number
  readonly entries: readonly Entry[]
  readonly position: Position
}

export function readWrite(fields: JsonFields): Write {
  const isKept = fields.flag('isKept', false) || undefined
  return { kind: fields.text('kind'), key: fields.text('key'), text: fields.optionalText('text'), isKept }
}

export function entryOf({ isKept, key, kind, text }: Write, revision: number): Entry {
  return { kind, key, text, isKept, revision }
}

export function readEntry(fields: JsonFields): Entry {
  return entryOf(readWrite(fields), fields.integer('revision'))
}

export function readPosition(fields: JsonFields): Position {
  return {
    clusterId: fields.text('clusterId'),
    revision: fields.integer('revision'),
    head: fields.integer('head'),
    epoch: fields.text('epoch'),
    pruned: fields.integer('pruned'),
  }
}

export function readPage(fields: JsonFields): Page {
  const position = readPosition(fields.object('position'))
  return { after: fields.integer('after'), entries: fields.objects('entries', readEntry), position }
}
