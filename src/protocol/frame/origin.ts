// TERN_STATE_ORIGIN: the first request of a tool on a connection (docs/reference/tools.md#addresses-in-the-audit-log).

import { createHmac, timingSafeEqual } from 'node:crypto'
import type { Endpoint } from '../../base/host.ts'
import type { StatedOrigin } from '../../base/peer.ts'
import type { HeaderScan } from './header-scan.ts'
import type { CommandParts } from './remoting-command.ts'
import { RequestCode } from './request-code.ts'

const TEXT_LENGTH_MAX = 64

/** Derives the key with which tools sign their users' addresses. Equal internal credentials give the same key. */
export function originKeyOf(innerSecret: string): string {
  return createHmac('sha256', innerSecret).update('origin of a connection').digest('base64')
}

/**
 * Signs the claim that a tool's connection acts for a user's address.
 * @param from the client's end of the connection, so that the proof is useless on another one
 */
export function originProof(key: string, address: string, from: Endpoint): string {
  return createHmac('sha256', key).update(`${address} ${from.host} ${from.port}`).digest('base64')
}

/** Whether a tool's claim to act for a user's address was signed with this key. Compares in constant time. */
export function isProven({ address, proof }: StatedOrigin, key: string, from: Endpoint): boolean {
  if (address === undefined || proof === undefined) return false
  const [given, expected] = [Buffer.from(proof), Buffer.from(originProof(key, address, from))]
  return given.length === expected.length && timingSafeEqual(given, expected)
}

export function originRequest({
  address,
  proof,
  via,
}: StatedOrigin): Pick<CommandParts, 'code' | 'extFields'> {
  return {
    code: RequestCode.TERN_STATE_ORIGIN,
    extFields: { via, ...(address !== undefined && { address }), ...(proof !== undefined && { proof }) },
  }
}

/** Reads the user address that a tool claims to act for. No validation: an invalid address matches no policy. */
export function statedOriginOf(header: HeaderScan): StatedOrigin {
  const text = (name: string): string | undefined => header.optionalText(name)?.slice(0, TEXT_LENGTH_MAX)
  return { via: text('via') ?? '', address: text('address'), proof: text('proof') }
}
