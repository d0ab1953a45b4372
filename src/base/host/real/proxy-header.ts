// The header of HAProxy's PROXY protocol. A load balancer sends it before the bytes of its client.
//
//   version 1  "PROXY TCP4|TCP6 source destination sourcePort destinationPort\r\n", or "PROXY UNKNOWN...\r\n"
//   version 2  signature:12 version:4bit command:4bit family:4bit transport:4bit length:uint16
//              source:4|16 destination:4|16 sourcePort:uint16 destinationPort:uint16 extensions
import { isIP, SocketAddress } from 'node:net'
import { MqError } from '../../errors.ts'
import type { Endpoint } from '../../host.ts'
import { PROXY_V1, PROXY_V2 } from '../../proxy-signature.ts'
import { plainAddress } from './socket-ends.ts'

/** Maximum size of a version 1 header, as set by the PROXY protocol. */
const V1_BYTES_MAX = 107

/** Maximum size of a version 2 header. The protocol allows 64 KiB, but real extensions have a few hundred bytes. */
const V2_BYTES_MAX = 4096
const V2_HEAD_BYTES = 16
const V2_LOCAL = 0x20
const V2_PROXY = 0x21

/** Bytes of one address, for TCP over IPv4 and IPv6. */
const V2_ADDRESS_BYTES: ReadonlyMap<number, number> = new Map([
  [0x11, 4],
  [0x21, 16],
])

const V1_LINE = /^PROXY TCP([46]) ([\da-fA-F.:]+) ([\da-fA-F.:]+) (\d{1,5}) (\d{1,5})$/

export interface ProxyHeader {
  readonly bytes: number
  /** The client's address. Undefined for a health check, and for a client without an IP address. */
  readonly client: Endpoint | undefined
}

/**
 * Reads the first bytes of a connection.
 * @returns `none` if they are not a header
 * @throws MqError badFrame
 */
export function readProxyHeader(first: Buffer): ProxyHeader | 'none' | 'incomplete' {
  const signature = first[0] === PROXY_V1[0] ? PROXY_V1 : PROXY_V2
  const length = Math.min(first.length, signature.length)
  if (first.compare(signature, 0, length, 0, length) !== 0) return 'none'
  return signature === PROXY_V1 ? readVersion1(first) : readVersion2(first)
}

function readVersion1(first: Buffer): ProxyHeader | 'incomplete' {
  const end = first.subarray(0, V1_BYTES_MAX).indexOf('\r\n')
  if (end < 0 && first.length < V1_BYTES_MAX) return 'incomplete'
  if (end < 0) throw invalidHeaderError(`its line has more than ${V1_BYTES_MAX} bytes`)
  const [line, bytes] = [first.toString('latin1', 0, end), end + 2]
  if (/^PROXY UNKNOWN( |$)/.test(line)) return { bytes, client: undefined }
  const [, version, source = '', destination = '', ...ports] = V1_LINE.exec(line) ?? []
  const areAddresses = [source, destination].every((each) => isIP(each) === Number(version))
  if (!areAddresses || ports.some((port) => Number(port) > 65_535))
    throw invalidHeaderError('its line does not have TCP4 or TCP6, two addresses of that kind and two ports')
  return { bytes, client: { host: canonical(source), port: Number(ports[0]) } }
}

function readVersion2(first: Buffer): ProxyHeader | 'incomplete' {
  if (first.length < V2_HEAD_BYTES) return 'incomplete'
  const command = first.readUInt8(12)
  if (command !== V2_LOCAL && command !== V2_PROXY)
    throw invalidHeaderError('its version or command is unknown')
  const bytes = V2_HEAD_BYTES + first.readUInt16BE(14)
  if (bytes > V2_BYTES_MAX)
    throw invalidHeaderError(`it has ${bytes} bytes, and the limit is ${V2_BYTES_MAX}`)
  if (first.length < bytes) return 'incomplete'
  const addressBytes = V2_ADDRESS_BYTES.get(first.readUInt8(13))
  if (command === V2_LOCAL || addressBytes === undefined) return { bytes, client: undefined }
  const portAt = V2_HEAD_BYTES + 2 * addressBytes
  if (bytes < portAt + 4) throw invalidHeaderError('it is too short for its addresses')
  const source = first.subarray(V2_HEAD_BYTES, V2_HEAD_BYTES + addressBytes)
  const text = addressBytes === 4 ? source.join('.') : source.toString('hex').replace(/.{4}(?!$)/g, '$&:')
  return { bytes, client: { host: canonical(text), port: first.readUInt16BE(portAt) } }
}

/** Normalizes an IP address to the form that a socket reports. */
function canonical(address: string): string {
  return isIP(address) === 4 ? address : plainAddress(new SocketAddress({ address, family: 'ipv6' }).address)
}

function invalidHeaderError(reason: string): MqError {
  return new MqError('badFrame', reason)
}
