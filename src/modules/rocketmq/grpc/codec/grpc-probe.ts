/**
 * What `ternmq doctor` sends to the address for gRPC: the preface of HTTP/2, an empty SETTINGS frame, and a PING
 * (RFC 9113, sections 3.4 and 6.7). The data of the PING is a mark, which the broker shows in its runtime info.
 */
export const GRPC_PROBE_PREFIX: Buffer = Buffer.from(
  'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0\0\0\x08\x06\0\0\0\0\0',
  'latin1',
)

/** Builds the port probe of `ternmq doctor`. @param mark identifies the probe, in hex */
export function encodeGrpcProbe(mark: string): Buffer {
  return Buffer.concat([GRPC_PROBE_PREFIX, Buffer.from(mark, 'hex')])
}
