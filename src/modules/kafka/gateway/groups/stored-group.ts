import type { StoredKafkaGroup } from '../../model/kafka-groups.ts'
import { decodeValue, encodeValue } from '../codec/flexible-value.ts'
import { array, bytes, int32, nullable, string, struct } from '../codec/schema.ts'
import { subscribedTopics } from './consumer-protocol.ts'
import type { ClassicGroupSnapshot } from './group-requests.ts'
import type { StoredMembers } from './live-group.ts'

/** The schema of `StoredKafkaGroup.members` for a classic group. It is part of the store format. */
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

export function storedFormOf(group: ClassicGroupSnapshot): StoredMembers {
  const { generation, leaderId, protocol, protocolType } = group
  const members = group.members.map(({ assignment, declared, id }) => ({ ...declared, id, assignment }))
  const sessionMs = members.reduce((longest, each) => Math.max(longest, each.sessionTimeoutMs), 0)
  if (members.length === 0) return { protocolType, generation, sessionMs, members: '' }
  const encoded = encodeValue(layout, { protocol, leaderId, members })
  return { protocolType, generation, sessionMs, members: encoded.toString('base64') }
}

/** Decodes a stored classic group with its members. @throws MqError badBody */
export function decodeClassicGroup({
  generation,
  members: text,
  protocolType,
}: StoredKafkaGroup): ClassicGroupSnapshot {
  const { leaderId, members, protocol } =
    text === '' ? layout.fallback : decodeValue(layout, Buffer.from(text, 'base64'))
  return {
    ...{ generation, protocolType, protocol, leaderId },
    members: members.map(({ assignment, id, ...declared }) => ({
      id,
      assignment,
      declared: { ...declared, topics: subscribedTopics(protocolType, declared.protocols) },
    })),
  }
}
