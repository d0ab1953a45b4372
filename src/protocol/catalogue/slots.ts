// Which broker group coordinates which Kafka ids (src/modules/kafka/gateway/slots/README.md), by `KAFKA_GROUPS` number.

import { MqError } from '../../base/errors.ts'
import { type JsonFields, readInteger } from '../json/json-fields.ts'
import type { EntryKind } from './entry.ts'

export const SLOT_COUNT = 1024

/** Placeholder owner of a removed broker group's slots, until other groups take them. */
export const NO_OWNER = -1

export type SlotOwnership = { readonly owner: number; readonly epoch: number }

/** Slots whose coordinator state must be moved away from the broker group `from`. No group serves them meanwhile. */
export type SlotTransfer = { readonly from: number; readonly slots: readonly number[] }

/** A transfer of slots to the broker group `to`. `serial` differs for each attempt. */
export type SlotMove = SlotTransfer & { readonly to: number; readonly serial: number }

export type SlotMap = {
  /** The owners of all slots, run-length encoded from slot 0. */
  readonly runs: readonly (SlotOwnership & { readonly count: number })[]
  /** The moves in progress, at most one for each target group. */
  readonly moves: readonly SlotMove[]
  /** State that broker groups had before they joined the Kafka cluster, and must hand to the slots' owners. */
  readonly merges: readonly SlotTransfer[]
  /** The broker groups that have added their pre-cluster state to `merges`, or have no such state. */
  readonly declared: readonly number[]
  /** The serial number of the last move. */
  readonly serial: number
}

/** The slot map while the catalogue has none, and for a broker group that is alone: group 0 owns all slots. */
export const FIRST_SLOT_MAP: SlotMap = {
  runs: [{ count: SLOT_COUNT, owner: 0, epoch: 0 }],
  moves: [],
  merges: [],
  declared: [0],
  serial: 0,
}

/** The slot map in the catalogue. Has one entry, with the empty key. */
export const SLOTS: EntryKind<SlotMap> = {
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

/** Hashes a Kafka group or transactional id to a slot: FNV-1a over UTF-16, then Fibonacci hashing. Must not change. */
export function slotOf(id: string): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < id.length; at++) hash = Math.imul(hash ^ id.charCodeAt(at), 0x01000193)
  return Math.imul(hash ^ (hash >>> 16), 0x9e3779b1) >>> 22
}

/** Returns the owner and epoch of each slot, by slot. */
export function slotOwnersOf({ runs }: SlotMap): SlotOwnership[] {
  return ([] as SlotOwnership[]).concat(...runs.map((run) => Array<SlotOwnership>(run.count).fill(run)))
}

export function slotsInTransferOf({ merges, moves }: SlotMap): Set<number> {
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

function readTransfer(fields: JsonFields): SlotTransfer {
  return { from: fields.integer('from'), slots: fields.list('slots', readInteger) }
}
