import type { Catalogue } from '../../../broker/tables/catalogue/catalogue.ts'
import { groupLock, OPERATIONS, type Operation } from '../../../protocol/catalogue/operations.ts'
import type { JsonFields } from '../../../protocol/json/json-fields.ts'
import { planFieldsOf } from '../operation-type.ts'

const MOVE_KINDS = ['member', 'deadMember', 'leader'] as const
const MOVE_PHASES = ['waiting', 'running', 'stopping', 'done', 'undone'] as const

/** Names of the operations whose plan is a `MovePlan`. */
export const DRAIN_MACHINE = 'drain-machine'
export const BALANCE = 'balance'

export interface MoveEndpoint {
  readonly name: string
  readonly machine: string
}

/**
 * Replaces a member of a Raft group by one with a new name, or passes on the leadership.
 *
 *     waiting -> running -> stopping (the old member has left the roster) -> done
 *        '----------'-> undone
 */
export interface Move {
  readonly kind: (typeof MOVE_KINDS)[number]
  readonly group: string
  readonly from: MoveEndpoint
  readonly to: MoveEndpoint
  readonly phase: (typeof MOVE_PHASES)[number]
  /** Whether a supervisor stops the old member. Otherwise the operator does. */
  readonly isSupervised: boolean
  /** The new member's Raft address, once it is assigned. */
  readonly peerAddress: string
  /** Size of the group's data when the plan was made. */
  readonly bytes: number
}

export interface MovePlan {
  /** The planned moves. Those of one group run in this order, one at a time. */
  readonly moves: readonly Move[]
  readonly runningMax: number
  /** Copy rate limit for each move. 0 uses the machine's setting. */
  readonly bytesPerSecond: number
}

/** A move, and the state of its operation. */
export interface RecordedMove extends Move {
  readonly state: Operation['state']
}

export function readMovePlan(fields: JsonFields): MovePlan {
  return {
    moves: fields.objects('moves', (move) => ({
      kind: move.word('kind', MOVE_KINDS),
      group: move.text('group'),
      from: readMoveEndpoint(move.object('from')),
      to: readMoveEndpoint(move.object('to')),
      phase: move.word('phase', MOVE_PHASES),
      isSupervised: move.flag('isSupervised'),
      peerAddress: move.text('peerAddress'),
      bytes: move.integer('bytes'),
    })),
    runningMax: fields.integer('runningMax'),
    bytesPerSecond: fields.integer('bytesPerSecond'),
  }
}

/** Returns the moves of all operations that are under way or were cancelled. Default: those of all groups. */
export function recordedMoves(catalogue: Pick<Catalogue, 'all'>, group?: string): RecordedMove[] {
  return [...catalogue.all(OPERATIONS)].flatMap(([, operation]) => {
    const { changes, state, type } = operation
    if (state === 'done' || (type !== DRAIN_MACHINE && type !== BALANCE)) return []
    if (group !== undefined && !changes.includes(groupLock(group))) return []
    const { moves } = readMovePlan(planFieldsOf(operation))
    return moves.filter((move) => move.group === (group ?? move.group)).map((move) => ({ ...move, state }))
  })
}

function readMoveEndpoint(fields: JsonFields): MoveEndpoint {
  return { name: fields.text('name'), machine: fields.text('machine') }
}
