import { JsonFields } from '../../../protocol/json/json-fields.ts'

export interface RosterMember {
  /** The member's dLegerSelfId. While its store is being replaced, two roster members have this name. */
  readonly name: string
  /** The member's Raft node id. An empty store picks a new id, so it never votes in place of a lost store. */
  readonly node: number
  /** The `host:port` at which other members reach this one. */
  readonly address: string
  readonly isVoter: boolean
}

/** The membership of a Raft group. Each entry that changes the membership contains the whole new roster. */
export interface Roster {
  /** The members, oldest first. */
  readonly seats: readonly RosterMember[]
  /** The number of voters that a new group needs before it accepts messages; 0 once it has had that many. */
  readonly votersAwaited: number
  /** The ids of the most recently removed nodes, which may not join again. */
  readonly removed: readonly number[]
}

export const NO_ROSTER: Roster = { seats: [], votersAwaited: 0, removed: [] }

export function votersOf({ seats }: Roster): number[] {
  return seats.filter(({ isVoter }) => isVoter).map(({ node }) => node)
}

export function learnersOf({ seats }: Roster): number[] {
  return seats.filter(isLearner).map(({ node }) => node)
}

export function isLearner({ isVoter }: RosterMember): boolean {
  return !isVoter
}

/** Whether a newer store has joined under the same member name as this node. */
export function isReplaced({ seats }: Roster, node: number): boolean {
  const index = seats.findIndex((member) => member.node === node)
  return index >= 0 && seats.slice(index + 1).some(({ name }) => name === seats[index]?.name)
}

export function encodeRoster(roster: Roster): Buffer {
  return Buffer.from(JSON.stringify(roster))
}

/** @throws MqError badBody if the roster is malformed */
export function decodeRoster(content: Buffer): Roster {
  return readRoster(JsonFields.ofBody(content, 'members of the group'))
}

export function readRoster(fields: JsonFields): Roster {
  return {
    seats: fields.objects('seats', (member) => ({
      name: member.text('name'),
      node: member.integer('node'),
      address: member.text('address'),
      isVoter: member.flag('isVoter'),
    })),
    votersAwaited: fields.integer('votersAwaited'),
    removed: fields.list('removed', Number),
  }
}
