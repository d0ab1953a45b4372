import { MqError } from '../errors.ts'
import type { Endpoint } from '../host.ts'
import { integerOf } from './values.ts'

/**
 * Parses `host:port`. An IPv6 address may have brackets.
 * @throws MqError invalidParameter
 */
export function endpointOf(address: string): Endpoint {
  const [, host = '', portText = ''] = /^([^\s/;,@]+):(\d{1,5})$/.exec(address) ?? []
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
