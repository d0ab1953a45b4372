/**
 * What `ternmq doctor` sends to the address for gRPC: the preface of HTTP/2, an empty SETTINGS frame, and a PING
 * (RFC 9113, sections 3.4 and 6.7). The data of the PING is a mark, which the broker shows in its runtime info.
 */
const BEFORE_MARK = Buffer.from(
  'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0\0\0\x08\x06\0\0\0\0\0',
  'latin1',
)

export const MARK_BYTES = 8

export const PROBE_BYTES = BEFORE_MARK.length + MARK_BYTES

/** @param mark in hex */
export function encodeGrpcProbe(mark: string): Buffer {
  return Buffer.concat([BEFORE_MARK, Buffer.from(mark, 'hex')])
}

/** Returns the mark in hex, if the first `PROBE_BYTES` of a connection are a probe. */
export function markOfProbe(first: Buffer): string | undefined {
  const isProbe = BEFORE_MARK.equals(first.subarray(0, BEFORE_MARK.length))
  return isProbe ? first.toString('hex', BEFORE_MARK.length, PROBE_BYTES) : undefined
}
