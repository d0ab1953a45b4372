import { messageOf } from '../../../base/errors.ts'
import type { Catalogue } from '../../../broker/tables/catalogue/catalogue.ts'
import type { GroupReport, GroupState } from '../../../protocol/catalogue/group-report.ts'
import type { MemberChanges } from '../../cluster.ts'
import { type RecordedMove, recordedMoves } from './move-plan.ts'
import { cancelledMembers, nextAction } from './move-rules.ts'

interface Parts {
  readonly catalogue: Pick<Catalogue, 'all' | 'group' | 'position'>
  readonly changes: Pick<MemberChanges, 'remove' | 'renounce' | 'transfer'>
  /** @throws MqError busy unless this member leads */
  readonly state: () => GroupState
}

/** The part of moves that the leader of each Raft group does, from its own copy of the catalogue. */
export class GroupMover {
  readonly #parts: Parts
  #read: { readonly revision: number; readonly moves: readonly RecordedMove[] } | undefined
  #waitsFor = ''

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Requests the next change of the group, if there is one. */
  tick(): void {
    const { changes, state } = this.#parts
    try {
      const action = this.#moves.length > 0 ? nextAction(this.#moves, state()) : undefined
      this.#waitsFor = action?.kind === 'wait' ? action.reason : ''
      if (!action || action.kind === 'wait') return
      if (action.isLeaving) changes.renounce()
      changes[action.kind](action.name)
    } catch (error) {
      this.#waitsFor = messageOf(error)
    }
  }

  /** The name of the member that a move is adding. */
  get newMember(): string | undefined {
    return this.#moves.find(
      ({ kind, phase, state }) => kind !== 'leader' && phase === 'running' && state === 'running',
    )?.to.name
  }

  report(): Omit<GroupReport, 'bytesLeft' | 'traits'> {
    const state = this.#parts.state()
    return { ...state, cancelled: cancelledMembers(this.#moves, state), waitsFor: this.#waitsFor }
  }

  get #moves(): readonly RecordedMove[] {
    const { catalogue } = this.#parts
    const { revision } = catalogue.position
    if (this.#read?.revision !== revision)
      this.#read = { revision, moves: recordedMoves(catalogue, catalogue.group) }
    return this.#read.moves
  }
}
