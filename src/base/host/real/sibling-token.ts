// Processes started by one command begin a plain connection with a token, which a port that enforces TLS accepts
// instead of a handshake. It is the HMAC of both endpoints, so it is useless on another connection.
import { createHmac, timingSafeEqual } from 'node:crypto'
import type { Endpoint, Siblings } from '../../host.ts'
import { isLoopback } from '../../written/address.ts'
import type { SocketEnds } from './socket-ends.ts'

/** First byte of a sibling token. Frames, TLS and the PROXY protocol begin with other bytes. */
const TOKEN_MARKER = Buffer.of(0xfe)

/** Returns the token to send first on a new connection; undefined if the target is no sibling process. */
export function siblingTokenFor(
  { ports, secret }: Siblings,
  { local, remote }: SocketEnds,
): Buffer | undefined {
  const isHere = remote.host === local.host || isLoopback(remote.host)
  return isHere && ports.includes(remote.port) ? computeToken(secret, local, remote) : undefined
}

/** Returns the size of the sibling token with which an accepted connection begins; 0 without a valid one. */
export function siblingTokenBytesIn(
  first: Buffer,
  { secret }: Siblings,
  { local, remote }: SocketEnds,
): number {
  if (first[0] !== TOKEN_MARKER[0]) return 0
  const pass = computeToken(secret, remote, local)
  // The token is never split: one small write within a machine arrives in one piece.
  const given = first.subarray(0, pass.length)
  return given.length === pass.length && timingSafeEqual(given, pass) ? pass.length : 0
}

function computeToken(secret: string, from: Endpoint, to: Endpoint): Buffer {
  const place = `${from.host} ${from.port} ${to.host} ${to.port}`
  return Buffer.concat([TOKEN_MARKER, createHmac('sha256', secret).update(place).digest()])
}
