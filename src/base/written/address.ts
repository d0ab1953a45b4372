import { MqError } from '../errors.ts'
import type { Endpoint } from '../host.ts'
import { integerOf } from './values.ts'

/** Pattern for a host name, or an IP address of either version. `10.0.0.300` is neither. */
export const HOST = String.raw`(?!(?=[\d.]+(?::|$))(?:\d+\.)*(?:25[6-9]|2[6-9]\d|[3-9]\d\d|[1-9]\d{3,})(?:\.|:|$))[^\s:/,;@]+|\[?[\da-f]*(?::[\da-f.]*){2,}(?:%[\w.-]+)?\]?`

const ADDRESS = new RegExp(`^(${HOST}):(\\d{1,5})$`, 'i')

/** Whether an address can only be reached from this machine. */
export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || /^127(\.\d{1,3}){3}$/.test(host)
}

/** Whether a listener with this host listens on all addresses. Such a host is not a valid address to connect to. */
export function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || host === '::'
}

/**
 * Parses `host:port`. An IPv6 address may have brackets.
 * @throws MqError invalidParameter
 */
export function endpointOf(address: string): Endpoint {
  const [, host = '', portText = ''] = ADDRESS.exec(address) ?? []
  const port = integerOf(portText, { min: 0, max: 65_535 })
  if (port !== undefined) return { host: host.replace(/^\[(.*)\]$/, '$1'), port }
  throw new MqError(
    'invalidParameter',
    `Invalid address "${address}": use host:port, such as localhost:9876.`,
  )
}

/**
 * Splits addresses that are joined by `;` or `,`, and leaves out repeated ones.
 * @throws MqError invalidParameter if one is not `host:port`
 */
export function addressesOf(given: string | readonly string[]): string[] {
  const texts = typeof given === 'string' ? given.split(/[;,]/) : given
  const addresses = [...new Set(texts.map((text) => text.trim()).filter((text) => text !== ''))]
  for (const address of addresses) endpointOf(address)
  return addresses
}

/** Formats `host:port`. An IPv6 address gets brackets. */
export function endpointText({ host, port }: Endpoint): string {
  return `${host.includes(':') && !host.startsWith('[') ? `[${host}]` : host}:${port}`
}
