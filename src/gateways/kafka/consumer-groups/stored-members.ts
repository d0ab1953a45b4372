// `StoredKafkaGroup.members` of a consumer group is a list of records, each in base64 and followed by a space. A change
// appends the records of its members, and the last record of an id counts. It is part of the store's format.
import { array, bool, bytes, int32, nullable, optional, string, struct } from '../codec/schema.ts'
import { WireReader } from '../codec/wire-reader.ts'
import { WireWriter } from '../codec/wire-writer.ts'
import { fromWire, topicPartitions, toWire } from './consumer-api.ts'
import type { SavedMember } from './consumer-member.ts'

/** In Kafka's flexible encoding. A member that has left has no state. */
const layout = struct({
  id: string,
  state: optional(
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
  ),
})

export function recordsOf(members: Iterable<readonly [id: string, SavedMember | undefined]>): string {
  const writer = new WireWriter()
  let text = ''
  for (const [id, member] of members) {
    const state = member && {
      ...member,
      assigned: toWire(member.assigned),
      revoking: toWire(member.revoking),
    }
    layout.write(writer.begin(true), { id, state }, 0)
    text += `${writer.take().toString('base64')} `
  }
  return text
}

/** @throws MqError badBody */
export function membersIn(text: string): SavedMember[] {
  const members = new Map<string, SavedMember>()
  for (const record of text.split(' ').slice(0, -1)) {
    const encoded = Buffer.from(record, 'base64')
    const { id, state } = layout.read(new WireReader().begin(encoded, 0, encoded.length, true), 0)
    if (state)
      members.set(id, {
        ...state,
        id,
        assigned: fromWire(state.assigned),
        revoking: fromWire(state.revoking),
      })
    else members.delete(id)
  }
  return [...members.values()]
}
