import { array, bytes, int32, nullable, string, struct } from '../codec/schema.ts'
import { WireReader } from '../codec/wire-reader.ts'
import { WireWriter } from '../codec/wire-writer.ts'
import type { StoredKafkaGroup } from '../state/kafka-groups.ts'
import { subscribedTopics } from './consumer-protocol.ts'
import type { SettledGroup } from './group-requests.ts'
import type { StoredMembers } from './live-group.ts'

/** The layout of `StoredKafkaGroup.members`, in Kafka's flexible encoding. It is part of the store's format. */
const layout = struct({
  protocol: nullable(string),
  leaderId: string,
  members: array(
    struct({
      id: string,
      instanceId: nullable(string),
      clientId: string,
      address: string,
      software: struct({ name: string, version: string }),
      sessionTimeoutMs: int32,
      rebalanceTimeoutMs: int32,
      protocols: array(struct({ name: string, metadata: bytes })),
      assignment: bytes,
    }),
  ),
})

export function storedFormOf(group: SettledGroup): StoredMembers {
  const { generation, leaderId, protocol, protocolType } = group
  const members = group.members.map(({ assignment, declared, id }) => ({ ...declared, id, assignment }))
  const sessionMs = members.reduce((longest, each) => Math.max(longest, each.sessionTimeoutMs), 0)
  if (members.length === 0) return { protocolType, generation, sessionMs, members: '' }
  const writer = new WireWriter().begin(true)
  layout.write(writer, { protocol, leaderId, members }, 0)
  return { protocolType, generation, sessionMs, members: writer.take().toString('base64') }
}

/** @throws MqError badBody */
export function settledGroupOf({ generation, members: text, protocolType }: StoredKafkaGroup): SettledGroup {
  const encoded = Buffer.from(text, 'base64')
  const { leaderId, members, protocol } =
    text === '' ? layout.fallback : layout.read(new WireReader().begin(encoded, 0, encoded.length, true), 0)
  return {
    ...{ generation, protocolType, protocol, leaderId },
    members: members.map(({ assignment, id, ...declared }) => ({
      id,
      assignment,
      declared: { ...declared, topics: subscribedTopics(protocolType, declared.protocols) },
    })),
  }
}
