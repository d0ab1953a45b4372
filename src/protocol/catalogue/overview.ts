import type { JsonFields } from '../json/json-fields.ts'
import { GROUPS, type GroupEntry } from './groups.ts'
import type { SlotCounts } from './slot-plan.ts'

const LIVENESS = ['live', 'waiting', 'down', 'unreachable'] as const

/**
 * Whether a broker group or watcher is running.
 * - `live`: it responds, and may serve clients
 * - `waiting`: it runs, and serves no clients before it has caught up
 * - `down`: all its members refuse connections
 * - `unreachable`: it does not respond, so it may be running
 */
export type Liveness = (typeof LIVENESS)[number]

/** The last known state of a broker group or watcher that follows the catalogue. It is not stored. */
export type FollowerState = {
  readonly name: string
  readonly liveness: Liveness
  /** The catalogue revision that the follower has applied; 0 if it is unknown. */
  readonly applied: number
  readonly problem: string
}

export type CatalogueOverview = {
  readonly clusterId: string
  readonly keeper: string
  readonly revision: number
  /** Why the keeper group did not provide this overview, if another broker has responded instead. Otherwise empty. */
  readonly problem: string
  /** The cluster's broker groups. `leader` is `host:port`, or empty. Only groups in a Kafka cluster have `slots`. */
  readonly groups: readonly (GroupEntry &
    FollowerState & { readonly leader: string; readonly slots?: SlotCounts })[]
  readonly watchers: readonly (FollowerState & { readonly address: string })[]
}

export function readOverview(fields: JsonFields): CatalogueOverview {
  return {
    clusterId: fields.text('clusterId'),
    keeper: fields.text('keeper'),
    revision: fields.integer('revision'),
    problem: fields.text('problem'),
    groups: fields.objects('groups', (each) => ({
      ...GROUPS.read(each),
      ...readState(each),
      leader: each.text('leader'),
      ...(each.has('slots') && { slots: readSlots(each.object('slots')) }),
    })),
    watchers: fields.objects('watchers', (each) => ({ ...readState(each), address: each.text('address') })),
  }
}

function readSlots(fields: JsonFields): SlotCounts {
  return { owned: fields.integer('owned'), share: fields.integer('share'), moving: fields.integer('moving') }
}

function readState(fields: JsonFields): FollowerState {
  return {
    name: fields.text('name'),
    liveness: fields.word('liveness', LIVENESS),
    applied: fields.integer('applied'),
    problem: fields.text('problem'),
  }
}
