import { array, bool, bytes, int32, nullable, string, struct } from '../codec/schema.ts'
import { MemberRecords } from '../groups/member-records.ts'
import { fromWire, topicPartitions, toWire } from './consumer-api.ts'
import type { SavedMember } from './consumer-member.ts'

/** The codec for stored consumer group members. Its layout is part of the store format. */
const records = new MemberRecords(
  struct({
    declared: struct({
      instanceId: nullable(string),
      rackId: nullable(string),
      clientId: string,
      address: string,
      software: struct({ name: string, version: string }),
      sessionTimeoutMs: int32,
      rebalanceTimeoutMs: int32,
      protocols: array(struct({ name: string, metadata: bytes })),
      names: array(string),
      pattern: string,
      topics: array(string),
      assignor: nullable(string),
    }),
    epoch: int32,
    knownEpoch: int32,
    isAway: bool,
    assigned: topicPartitions,
    revoking: topicPartitions,
  }),
)

export function recordsOf(members: Iterable<readonly [id: string, SavedMember | undefined]>): string {
  return Array.from(members, ([id, member]) =>
    records.encode(
      id,
      member && { ...member, assigned: toWire(member.assigned), revoking: toWire(member.revoking) },
    ),
  ).join('')
}

/** Decodes the stored members of a consumer group. @throws MqError badBody */
export function membersIn(text: string): SavedMember[] {
  return Array.from(records.decode(text), ([id, state]) => ({
    ...state,
    id,
    assigned: fromWire(state.assigned),
    revoking: fromWire(state.revoking),
  }))
}
