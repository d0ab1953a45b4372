import { MqError } from '../../base/errors.ts'
import { RequestCode } from '../frame/request-code.ts'
import { JsonFields } from '../json/json-fields.ts'
import type { PeerCall } from '../peer/peer-call.ts'
import { type GroupTraits, readTraits } from './machines.ts'
import { readSafeguards, type Safeguards } from './safeguards.ts'

/** A Raft member that is in the group's configuration, or is connected to the leader. */
export interface ReportedMember {
  readonly name: string
  readonly peerAddress: string
  readonly isSeated: boolean
  readonly isUp: boolean
  /** Whether the member votes. False while it is down. */
  readonly isVoting: boolean
  /** Whether the member votes, and has the whole log and all segments. */
  readonly isInSync: boolean
  readonly problem: string
}

/** A Raft group, as its leader sees it. */
export interface GroupState {
  readonly leader: string
  /** The members that the setting `preferredLeaderId` names. */
  readonly preferred: readonly string[]
  readonly members: readonly ReportedMember[]
}

/** What cluster operations, such as moving a member, need to know about a Raft group. */
export interface GroupReport extends GroupState {
  readonly traits: GroupTraits
  /** The leader's current durability and security settings. */
  readonly safeguards?: Safeguards | undefined
  /** The durability and security settings that were changed at run time, which new members copy. */
  readonly copied?: Safeguards | undefined
  /** Bytes that a joining member must still copy. If no member is joining, the size of the leader's messages. */
  readonly bytesLeft: number
  /** The members that were joining in a member move that has been cancelled, as far as this leader knows. */
  readonly cancelled: readonly string[]
  /** What the current member move waits for. Empty if there is none. */
  readonly waitsFor: string
}

export const GROUP_REPORT: PeerCall<undefined, GroupReport> = {
  code: RequestCode.TERN_GET_GROUP_REPORT,
  encode: () => ({}),
  decode: () => undefined,
  encodeResult: (report) => Buffer.from(JSON.stringify(report)),
  decodeResult(body) {
    const fields = JsonFields.ofBody(body, 'group report')
    return {
      leader: fields.text('leader'),
      preferred: fields.texts('preferred'),
      members: fields.objects('members', readMember),
      traits: readTraits(fields.object('traits')),
      safeguards: readSafeguards(fields, 'safeguards'),
      copied: readSafeguards(fields, 'copied'),
      bytesLeft: fields.integer('bytesLeft'),
      cancelled: fields.texts('cancelled'),
      waitsFor: fields.text('waitsFor'),
    }
  },
  unserved() {
    throw new MqError('busy', 'this broker does not lead a Raft group of a catalogue now')
  },
}

/** Returns the named member if it is in the Raft group's configuration. */
export function rosterMemberOf({ members }: GroupState, name: string): ReportedMember | undefined {
  return members.find((member) => member.name === name && member.isSeated)
}

function readMember(fields: JsonFields): ReportedMember {
  return {
    name: fields.text('name'),
    peerAddress: fields.text('peerAddress'),
    isSeated: fields.flag('isSeated'),
    isUp: fields.flag('isUp'),
    isVoting: fields.flag('isVoting'),
    isInSync: fields.flag('isInSync'),
    problem: fields.text('problem'),
  }
}
