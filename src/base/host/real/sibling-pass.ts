// Siblings begin a plain connection with a pass, which a port that enforces TLS accepts instead of a
// handshake. It is the HMAC of both ends of the connection, so it is of no use on another one.
import { createHmac, timingSafeEqual } from 'node:crypto'
import type { Endpoint, Siblings } from '../../host.ts'
import { isLoopback } from '../../written/address.ts'
import type { Ends } from './socket-ends.ts'

/** First byte of a pass. Frames, TLS and the PROXY protocol begin with other ones. */
const MARK = Buffer.of(0xfe)

/** Returns the first bytes for a new connection; undefined if it does not lead to a sibling. */
export function passFor({ ports, secret }: Siblings, { local, remote }: Ends): Buffer | undefined {
  const isHere = remote.host === local.host || isLoopback(remote.host)
  return isHere && ports.includes(remote.port) ? passOf(secret, local, remote) : undefined
}

/** Returns the size of the pass with which an accepted connection begins; 0 without a valid one. */
export function passBytesIn(first: Buffer, { secret }: Siblings, { local, remote }: Ends): number {
  if (first[0] !== MARK[0]) return 0
  const pass = passOf(secret, remote, local)
  // one small write within a machine arrives in one piece
  const given = first.subarray(0, pass.length)
  return given.length === pass.length && timingSafeEqual(given, pass) ? pass.length : 0
}

function passOf(secret: string, from: Endpoint, to: Endpoint): Buffer {
  const place = `${from.host} ${from.port} ${to.host} ${to.port}`
  return Buffer.concat([MARK, createHmac('sha256', secret).update(place).digest()])
}
