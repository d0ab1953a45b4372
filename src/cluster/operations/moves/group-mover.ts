import { messageOf } from '../../../base/errors.ts'
import type { Catalogue } from '../../../broker/tables/catalogue/catalogue.ts'
import type { GroupReport, GroupState } from '../../../protocol/catalogue/group-report.ts'
import type { MemberChanges } from '../../cluster.ts'
import { type RecordedMove, recordedMoves } from './move-plan.ts'
import { cancelledMembers, nextAction } from './move-rules.ts'

interface GroupMoverParts {
  readonly catalogue: Pick<Catalogue, 'all' | 'group' | 'position'>
  readonly changes: Pick<MemberChanges, 'remove' | 'renouncePreference' | 'transfer'>
  /** Returns the Raft group's state. @throws MqError busy unless this member leads */
  readonly state: () => GroupState
}

/** Runs at a Raft group's leader, and carries out the group's member moves from its copy of the catalogue. */
export class GroupMover {
  readonly #parts: GroupMoverParts
  #cachedMoves: { readonly revision: number; readonly moves: readonly RecordedMove[] } | undefined
  #waitReason = ''

  constructor(parts: GroupMoverParts) {
    this.#parts = parts
  }

  /** Requests the next change of the group, if there is one. */
  tick(): void {
    const { changes, state } = this.#parts
    try {
      const action = this.#moves.length > 0 ? nextAction(this.#moves, state()) : undefined
      this.#waitReason = action?.kind === 'wait' ? action.reason : ''
      if (!action || action.kind === 'wait') return
      if (action.isLeaving) changes.renouncePreference()
      changes[action.kind](action.name)
    } catch (error) {
      this.#waitReason = messageOf(error)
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
    return { ...state, cancelled: cancelledMembers(this.#moves, state), waitsFor: this.#waitReason }
  }

  get #moves(): readonly RecordedMove[] {
    const { catalogue } = this.#parts
    const { revision } = catalogue.position
    if (this.#cachedMoves?.revision !== revision)
      this.#cachedMoves = { revision, moves: recordedMoves(catalogue, catalogue.group) }
    return this.#cachedMoves.moves
  }
}
