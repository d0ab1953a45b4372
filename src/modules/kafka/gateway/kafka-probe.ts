/**
 * `ternmq doctor` probes the Kafka address with ApiVersions, which needs no login. The client id is this prefix plus a
 * random mark, which the broker shows in its runtime info.
 *
 *     size:int32  key:int16 = 18  version:int16 = 0  correlationId:int32  length:int16  clientId
 */
const PROBE_CLIENT_ID_PREFIX = 'ternmq-doctor-'
const CLIENT_ID = /^ternmq-doctor-([\da-f]{16})$/
const API_VERSIONS = 18
const HEADER_BYTES = 14

/** Builds the probe request. @param mark 16 hex digits that identify the probe */
export function encodeKafkaProbe(mark: string): Buffer {
  const probe = Buffer.concat([Buffer.alloc(HEADER_BYTES), Buffer.from(PROBE_CLIENT_ID_PREFIX + mark)])
  probe.writeInt32BE(probe.length - 4, 0)
  probe.writeInt16BE(API_VERSIONS, 4)
  probe.writeInt16BE(probe.length - HEADER_BYTES, 12)
  return probe
}

/** Returns the probe's identifying mark, if a request with this API key and client id is a doctor probe. */
export function markOfKafkaProbe(key: number, clientId: string): string | undefined {
  return key === API_VERSIONS ? CLIENT_ID.exec(clientId)?.[1] : undefined
}
