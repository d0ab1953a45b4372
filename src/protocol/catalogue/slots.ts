// Which group coordinates which ids (docs/internals/kafka-slots.md). Groups are given by their numbers in `KAFKA_GROUPS`.

import { MqError } from '../../base/errors.ts'
import { type JsonFields, readInteger } from '../json/json-fields.ts'
import type { Kind } from './entry.ts'

export const SLOT_COUNT = 1024

/** Owns the slots of a removed group, until others take them. */
export const NOBODY = -1

export type Tenure = { readonly owner: number; readonly epoch: number }

/** Slots whose state is at `from` and must leave it. No group serves them. */
export type Transfer = { readonly from: number; readonly slots: readonly number[] }

/** `serial` differs for each attempt. */
export type Move = Transfer & { readonly to: number; readonly serial: number }

export type SlotMap = {
  /** Consecutive slots, from slot 0. */
  readonly runs: readonly (Tenure & { readonly count: number })[]
  /** At most one for each target. */
  readonly moves: readonly Move[]
  /** The state that groups had before they entered. It goes to the owners. */
  readonly merges: readonly Transfer[]
  /** The groups that have recorded their merge, or need none. */
  readonly declared: readonly number[]
  /** Of the last move. */
  readonly serial: number
}

/** Holds while the catalogue has no entry, and for a group that is alone. */
export const FIRST_SLOT_MAP: SlotMap = {
  runs: [{ count: SLOT_COUNT, owner: 0, epoch: 0 }],
  moves: [],
  merges: [],
  declared: [0],
  serial: 0,
}

/** Has one entry, with the empty key. */
export const SLOTS: Kind<SlotMap> = {
  name: 'slots',
  read: (fields) => ({
    runs: readRuns(fields),
    moves: fields.objects('moves', (move) => ({
      ...readTransfer(move),
      to: move.integer('to'),
      serial: move.integer('serial'),
    })),
    merges: fields.objects('merges', readTransfer),
    declared: fields.list('declared', readInteger),
    serial: fields.integer('serial'),
  }),
}

/** FNV-1a over the UTF-16 units, folded to ten bits by Fibonacci hashing. It is part of the stored format. */
export function slotOf(id: string): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < id.length; at++) hash = Math.imul(hash ^ id.charCodeAt(at), 0x01000193)
  return Math.imul(hash ^ (hash >>> 16), 0x9e3779b1) >>> 22
}

/** By slot. */
export function tenuresOf({ runs }: SlotMap): Tenure[] {
  return ([] as Tenure[]).concat(...runs.map((run) => Array<Tenure>(run.count).fill(run)))
}

export function sealedSlotsOf({ merges, moves }: SlotMap): Set<number> {
  return new Set([...moves, ...merges].flatMap(({ slots }) => slots))
}

function readRuns(fields: JsonFields): SlotMap['runs'] {
  const runs = fields.objects('runs', (run) => ({
    count: run.integer('count'),
    owner: run.integer('owner'),
    epoch: run.integer('epoch'),
  }))
  if (runs.every(({ count }) => count > 0) && runs.reduce((sum, { count }) => sum + count, 0) === SLOT_COUNT)
    return runs
  throw new MqError('badBody', `the runs must cover ${SLOT_COUNT} slots`)
}

function readTransfer(fields: JsonFields): Transfer {
  return { from: fields.integer('from'), slots: fields.list('slots', readInteger) }
}
