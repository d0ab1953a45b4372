// What consumers put into the bytes of JoinGroup and SyncGroup. Each version only adds fields at the end.
import { MqError } from '../../../../base/errors.ts'
import { storedTopicOf } from '../../model/names.ts'
import { array, bytes, int16, int32, nullable, string, struct, type Type } from '../codec/schema.ts'
import { WireReader } from '../codec/wire-reader.ts'
import { WireWriter } from '../codec/wire-writer.ts'
import type { Protocol } from './group-requests.ts'

/** The protocol type of consumers, also of Kafka Streams. */
export const CONSUMER = 'consumer'

const subscription = struct({ version: int16, topics: array(string) })
const assignedTopics = array(struct({ topic: string, partitions: array(int32) }))
const assignment = struct({ version: int16, topics: assignedTopics })
const ownedSince1 = struct({ subscription, userData: nullable(bytes), owned: assignedTopics })
const withUserData = struct({ assignment, userData: nullable(bytes) })

/** Empty, because @platformatic/kafka fails when it describes an assignment with null. */
const USER_DATA = Buffer.alloc(0)

/** Partitions by the Kafka names of their topics. */
export type Assigned = readonly { readonly topic: string; readonly partitions: readonly number[] }[]

/** Returns the stored names of the topics that a member subscribes to, sorted. */
export function subscribedTopics(protocolType: string, protocols: readonly Protocol[]): string[] {
  const first = protocolType === CONSUMER ? protocols[0] : undefined
  const names = (first && readOpaque(subscription, first.metadata)?.topics) ?? []
  return [...new Set(names.flatMap((name) => storedTopicOf(name) ?? []))].sort()
}

export function assignedPartitions(protocolType: string, encoded: Buffer): Assigned {
  return (protocolType === CONSUMER ? readOpaque(assignment, encoded)?.topics : undefined) ?? []
}

/** What a cooperative consumer keeps reading while it joins. */
export function ownedPartitions([first]: readonly Protocol[]): Assigned {
  const read = first && readOpaque(ownedSince1, first.metadata)
  return read && read.subscription.version >= 1 ? read.owned : []
}

/** Whether the assignment of a consumer has more than partitions. */
export function hasUserData(encoded: Buffer): boolean {
  const read = readOpaque(withUserData, encoded)
  return ((read ? read.userData : encoded)?.length ?? 0) > 0
}

export function encodeSubscription(topics: readonly string[]): Buffer {
  return encode(subscription, { version: 0, topics })
}

export function encodeAssignment(topics: Assigned): Buffer {
  return encode(assignment, { version: 0, topics })
}

function encode<Value>(type: Type<Value>, value: Value): Buffer {
  const writer = new WireWriter().begin()
  type.write(writer, value, 0)
  bytes.write(writer, USER_DATA, 0)
  return writer.take()
}

/** Undefined if they have another layout. The protocol allows that, as only the members must understand them. */
function readOpaque<Value>(type: Type<Value>, encoded: Buffer): Value | undefined {
  if (encoded.length === 0) return undefined
  try {
    return type.read(new WireReader().begin(encoded, 0, encoded.length), 0)
  } catch (error) {
    if (error instanceof MqError) return undefined
    throw error
  }
}
