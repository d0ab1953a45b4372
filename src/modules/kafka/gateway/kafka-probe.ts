/**
 * What `ternmq doctor` sends to the address for Kafka clients: ApiVersions, which needs no user. Its client id has a
 * mark, which the broker shows in its runtime info.
 *
 *     size:int32  key:int16 = 18  version:int16 = 0  correlationId:int32  length:int16  clientId
 */
const PREFIX = 'ternmq-doctor-'
const CLIENT_ID = /^ternmq-doctor-([\da-f]{16})$/
const API_VERSIONS = 18
const HEADER_BYTES = 14

/** @param mark 16 hex digits */
export function encodeKafkaProbe(mark: string): Buffer {
  const probe = Buffer.concat([Buffer.alloc(HEADER_BYTES), Buffer.from(PREFIX + mark)])
  probe.writeInt32BE(probe.length - 4, 0)
  probe.writeInt16BE(API_VERSIONS, 4)
  probe.writeInt16BE(probe.length - HEADER_BYTES, 12)
  return probe
}

/** Returns the mark, if a request with this key and client id is a probe. */
export function markOfKafkaProbe(key: number, clientId: string): string | undefined {
  return key === API_VERSIONS ? CLIENT_ID.exec(clientId)?.[1] : undefined
}
