import { JsonFields } from '../../../protocol/json/json-fields.ts'

/** A member of the group. */
export interface RosterMember {
  /** Its dLegerSelfId. While a member is replaced, two seats have its name. */
  readonly name: string
  /** The member's id in the engine. An empty store draws a new id, so it never votes as a lost store. */
  readonly node: number
  /** `host:port` for the other members. */
  readonly address: string
  readonly isVoter: boolean
}

/** The members of a group. Each entry that changes them has the whole new roster. */
export interface Roster {
  /** Oldest first. */
  readonly seats: readonly RosterMember[]
  /** Voters that a new group needs before it accepts messages; 0 once it has had them. */
  readonly votersAwaited: number
  /** The last nodes that were removed. They do not join again. */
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

/** Whether a newer store has the name of this node. */
export function isReplaced({ seats }: Roster, node: number): boolean {
  const index = seats.findIndex((member) => member.node === node)
  return index >= 0 && seats.slice(index + 1).some(({ name }) => name === seats[index]?.name)
}

export function encodeRoster(roster: Roster): Buffer {
  return Buffer.from(JSON.stringify(roster))
}

/** @throws MqError badBody */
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
