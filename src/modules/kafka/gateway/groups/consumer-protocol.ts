// The subscription and assignment bytes in JoinGroup and SyncGroup. Each version only appends fields.
import { MqError } from '../../../../base/errors.ts'
import { storedTopicOf } from '../../model/names.ts'
import { array, bytes, int16, int32, nullable, string, struct, type Type } from '../codec/schema.ts'
import { WireReader } from '../codec/wire-reader.ts'
import { WireWriter } from '../codec/wire-writer.ts'
import type { AssignmentProtocol } from './group-requests.ts'

/** The protocol type of consumers, also of Kafka Streams. */
export const CONSUMER_PROTOCOL_TYPE = 'consumer'

const subscription = struct({ version: int16, topics: array(string) })
const assignedTopics = array(struct({ topic: string, partitions: array(int32) }))
const assignment = struct({ version: int16, topics: assignedTopics })
const subscriptionWithOwned = struct({ subscription, userData: nullable(bytes), owned: assignedTopics })
const assignmentWithUserData = struct({ assignment, userData: nullable(bytes) })

/** The user data in assignments. Empty, not null, because @platformatic/kafka fails to describe null user data. */
const USER_DATA = Buffer.alloc(0)

/** Partitions by the Kafka names of their topics. */
export type NamedPartitions = readonly { readonly topic: string; readonly partitions: readonly number[] }[]

/** Returns the stored names of the topics that a member subscribes to, sorted. */
export function subscribedTopics(protocolType: string, protocols: readonly AssignmentProtocol[]): string[] {
  const first = protocolType === CONSUMER_PROTOCOL_TYPE ? protocols[0] : undefined
  const names = (first && readOpaque(subscription, first.metadata)?.topics) ?? []
  return [...new Set(names.flatMap((name) => storedTopicOf(name) ?? []))].sort()
}

export function assignedPartitions(protocolType: string, encoded: Buffer): NamedPartitions {
  return (protocolType === CONSUMER_PROTOCOL_TYPE ? readOpaque(assignment, encoded)?.topics : undefined) ?? []
}

/** The partitions that a cooperative consumer keeps reading while it rejoins. */
export function ownedPartitions([first]: readonly AssignmentProtocol[]): NamedPartitions {
  const read = first && readOpaque(subscriptionWithOwned, first.metadata)
  return read && read.subscription.version >= 1 ? read.owned : []
}

/** Whether a consumer's assignment holds user data besides its partitions. */
export function hasUserData(encoded: Buffer): boolean {
  const read = readOpaque(assignmentWithUserData, encoded)
  return ((read ? read.userData : encoded)?.length ?? 0) > 0
}

export function encodeSubscription(topics: readonly string[]): Buffer {
  return encode(subscription, { version: 0, topics })
}

export function encodeAssignment(topics: NamedPartitions): Buffer {
  return encode(assignment, { version: 0, topics })
}

function encode<Value>(type: Type<Value>, value: Value): Buffer {
  const writer = new WireWriter().begin()
  type.write(writer, value, 0)
  bytes.write(writer, USER_DATA, 0)
  return writer.take()
}

/** Decodes member metadata. Undefined if it has a custom format, which Kafka's protocol allows. */
function readOpaque<Value>(type: Type<Value>, encoded: Buffer): Value | undefined {
  if (encoded.length === 0) return undefined
  try {
    return type.read(new WireReader().begin(encoded, 0, encoded.length), 0)
  } catch (error) {
    if (error instanceof MqError) return undefined
    throw error
  }
}
